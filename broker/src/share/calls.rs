//! This broker's commands for other share coordinators, while they wait to be sent. `share::state` sends them.

use std::collections::HashMap;
use std::mem::Discriminant;
use std::sync::Arc;

use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The commands that are not sent yet. Each has a waiting caller, which bounds their number.
#[derive(Default)]
pub(crate) struct ShareCalls {
    pub(crate) queued: Mutex<HashMap<Destination, Vec<Call>>>,
    /// Held while `__share_group_state` is being created.
    pub(crate) creating_topic: Arc<tokio::sync::Mutex<()>>,
}

/// What the commands of one request have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Destination {
    pub(crate) node: i32,
    pub(crate) group: Arc<str>,
    pub(crate) kind: Discriminant<Command>,
}

/// A command and its caller.
pub(crate) struct Call {
    pub(crate) key: ShareKey,
    pub(crate) command: WithHistory<Command>,
    pub(crate) result: oneshot::Sender<Result<WithHistory<State>, StateError>>,
}

/// A command or its result. An initialization or a read can store the history of the log, and a read returns the stored one.
#[derive(Clone, Default)]
pub(crate) struct WithHistory<T> {
    pub(crate) value: T,
    pub(crate) history: Option<EpochHistory>,
}

impl<T> From<T> for WithHistory<T> {
    fn from(value: T) -> WithHistory<T> {
        WithHistory { value, history: None }
    }
}
