//! The queued and in-flight verifications of transactions.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::TopicPartition;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_storage::Ticket;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// What is asked of a coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// Whose transaction.
    pub transactional_id: Arc<str>,
    /// Its producer.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// The partitions, each once.
    pub partitions: Vec<TopicPartition>,
    /// They are added if they do not belong to it yet, as producers expect whose epoch rises with every transaction. Else they
    /// must have been added before.
    pub adds: bool,
}

/// A verdict on each partition of a question, in their order.
pub(crate) type Verdicts = Vec<Result<(), ResponseError>>;

pub(crate) struct Waiting {
    pub(crate) question: Question,
    pub(crate) answer: oneshot::Sender<Verdicts>,
}

/// The questions that are under way.
#[derive(Default)]
pub struct Verification {
    tickets: AtomicU64,
    /// What waits for the request before it, by broker: there is an entry while one is asked.
    pub(crate) nodes: Mutex<HashMap<i32, Vec<Waiting>>>,
}

impl Verification {
    /// A ticket that no question had before.
    pub fn ticket(&self) -> Ticket {
        Ticket::new(self.tickets.fetch_add(1, Ordering::Relaxed) + 1)
    }
}
