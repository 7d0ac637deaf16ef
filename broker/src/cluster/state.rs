//! The state of the exchanges between this broker and the cluster. `lifecycle`, `members`, `auto_create` and
//! `producer_ids` in `control_plane` use it.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use jackdaw_balancer::status::Status;
use jackdaw_broker_core::controller::balancer::loads::Loads;
use jackdaw_broker_core::controller::disks::{Full, Offline};
use jackdaw_broker_core::controller::liveness::Liveness;
use jackdaw_broker_core::controller::log_election::LogElections;
use jackdaw_broker_core::health::node::{Node, Peers};
use jackdaw_broker_core::health::reports::Reports;
use jackdaw_broker_core::metadata::write_times::WriteTimes;
use jackdaw_protocol::delay_report::{DegradedDirectory, DelayReport};
use parking_lot::{Condvar, Mutex};
use tokio::sync::{Notify, watch};

/// Why the broker cannot be part of the cluster. It must end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this broker cannot join or stay in the cluster: {reason}")]
pub struct Refused {
    /// In the controller's words, where it says so.
    pub reason: String,
}

/// Where the broker stands.
pub struct Lifecycle {
    pub(crate) epoch: AtomicI64,
    pub(crate) stopping: AtomicBool,
    /// Something happened that the controller should hear of now.
    pub(crate) news: Notify,
    pub(crate) refused: watch::Sender<Option<Refused>>,
    /// Counts the heartbeats: not each can name every partition on a failed or full disk.
    pub(crate) turn: AtomicUsize,
    /// The version of the controller's metadata, by the last response that had it.
    pub(crate) controller_version: AtomicU64,
    /// Locked before `delays`.
    pub(crate) health: Mutex<Node>,
    pub(crate) delays: Mutex<Delays>,
    /// It serves no clients, because it was replaced as a leader and cannot apply that change.
    pub(crate) wants_fence: AtomicBool,
    /// The last heartbeat has left something out, because followers are still catching up.
    pub(crate) awaits_followers: AtomicBool,
}

/// How long this broker and the others delay commits.
#[derive(Default)]
pub(crate) struct Delays {
    /// For the next heartbeat; none until the first sample.
    pub(crate) own: Option<DelayReport>,
    pub(crate) peers: Peers,
    /// The degraded log directories of all brokers, by the last response.
    pub(crate) degraded: Vec<DegradedDirectory>,
    /// While a directory has slow samples: when they began, and the bytes that the broker had written by then.
    pub(crate) slow_since: Option<(Duration, u64)>,
    /// The last verdict on each of its directories that is no longer degraded, and when that ended.
    pub(crate) recovered: Vec<(Duration, DegradedDirectory)>,
}

impl Delays {
    /// The verdict on a directory of this broker, if it is degraded.
    pub(crate) fn own_directory(&self, path: &str) -> Option<&DegradedDirectory> {
        self.own.as_ref()?.degraded.iter().find(|it| it.path == path)
    }
}

impl Default for Lifecycle {
    /// Not registered yet, in a life of its own.
    fn default() -> Self {
        Lifecycle {
            epoch: AtomicI64::new(-1),
            stopping: AtomicBool::new(false),
            news: Notify::new(),
            refused: watch::Sender::new(None),
            turn: AtomicUsize::new(0),
            controller_version: AtomicU64::new(0),
            wants_fence: AtomicBool::new(false),
            awaits_followers: AtomicBool::new(false),
            health: Mutex::default(),
            delays: Mutex::default(),
        }
    }
}

impl Lifecycle {
    /// The broker's epoch, -1 while it is not registered. Its requests to controllers and leaders carry it.
    pub fn epoch(&self) -> i64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// The next heartbeat goes out now.
    pub(crate) fn hurry(&self) {
        self.news.notify_one();
    }

    /// This broker cannot go on in the cluster: it hands over what it leads, and ends.
    pub(crate) fn give_up(&self, reason: String) {
        self.refused.send_replace(Some(Refused { reason }));
    }

    /// Waits until the cluster refuses this broker for good, or it gives up.
    pub async fn refused(&self) -> Refused {
        let mut refused = self.refused.subscribe();
        let why = refused.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        match why {
            Some(why) => why,
            // The sender is ours, so this is never reached; were it, nobody has refused anything.
            None => std::future::pending().await,
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }
}

/// The active controller's state for the brokers: their sessions and their latest reports.
pub struct Members {
    pub(crate) liveness: Mutex<Liveness>,
    /// Brokers that are being fenced, with their epochs.
    pub(crate) fencing: Mutex<BTreeSet<(i32, i64)>>,
    pub(crate) observers: Mutex<BTreeMap<i32, Observer>>,
    /// Nodes that are being made learners of the quorum, or taken out of it.
    pub(crate) learners: Mutex<BTreeSet<i32>>,
    /// Voters that this controller has removed. They count as registered until UnregisterController names them.
    pub(crate) removed_voters: Mutex<BTreeSet<i32>>,
    pub(crate) offline: Mutex<Offline>,
    pub(crate) full: Mutex<Full>,
    pub(crate) delays: Mutex<Reports>,
    /// No other node has been the active controller since this one started, as after a restart of all.
    pub(crate) is_first_controller: AtomicBool,
    /// A heartbeat has named a leader that does not respond.
    pub(crate) leaders_missed: Notify,
    pub(crate) news: Notify,
    pub(crate) log_elections: Mutex<LogElections>,
    /// Differs after a restart, which loses those reports, and in which the only voter keeps its term.
    pub(crate) log_reports_id: u64,
    /// Notified with each report for `log_elections`.
    pub(crate) logs_reported: Condvar,
    /// A report or a change of the metadata may allow an election.
    pub(crate) elections_due: Arc<Notify>,
    /// The write times that brokers have reported, until they are committed.
    pub(crate) write_times: Mutex<WriteTimes>,
    pub(crate) write_times_due: Notify,
    /// What the brokers have reported for the balancer, and the result of its last round.
    pub(crate) loads: Mutex<Loads>,
    pub(crate) balancer_status: Mutex<Option<Arc<Status>>>,
}

/// How far a broker that does not vote has come in the log of the metadata, by its last heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observer {
    /// The offset after the last entry that it has.
    pub end: i64,
    /// When it said so, in ms.
    pub heard_ms: i64,
    /// When it last had all that there was, in ms; -1 for never.
    pub caught_up_ms: i64,
    /// The end of the log then.
    leaders_end: i64,
}

impl Observer {
    /// What is known after a heartbeat, given what was known before.
    pub(crate) fn heard(before: Option<Observer>, end: i64, leaders_end: i64, now_ms: i64) -> Observer {
        let caught_up_ms = match before {
            _ if end >= leaders_end => now_ms,
            // It has what there was when it was heard before.
            Some(before) if end >= before.leaders_end => before.heard_ms,
            Some(before) => before.caught_up_ms,
            None => -1,
        };
        Observer { end, heard_ms: now_ms, caught_up_ms, leaders_end }
    }
}

impl Members {
    /// Knows nobody. `session` is `broker.session.timeout.ms`.
    pub fn new(session: Duration) -> Members {
        Members {
            liveness: Mutex::new(Liveness::new(session)),
            fencing: Mutex::default(),
            observers: Mutex::default(),
            learners: Mutex::default(),
            removed_voters: Mutex::default(),
            offline: Mutex::default(),
            full: Mutex::default(),
            delays: Mutex::default(),
            is_first_controller: AtomicBool::new(false),
            leaders_missed: Notify::new(),
            log_elections: Mutex::default(),
            log_reports_id: rand::random(),
            logs_reported: Condvar::new(),
            elections_due: Arc::default(),
            write_times: Mutex::default(),
            write_times_due: Notify::new(),
            loads: Mutex::default(),
            balancer_status: Mutex::default(),
            news: Notify::new(),
        }
    }

    /// What brokers cannot serve, by their last heartbeats.
    pub fn offline(&self) -> Offline {
        self.offline.lock().clone()
    }

    /// How far a broker that does not vote has come, if it has told this controller.
    pub fn observer(&self, broker: i32) -> Option<Observer> {
        self.observers.lock().get(&broker).copied()
    }

    /// A connection of this process closed, at that time of the monotonic clock. It may have been a broker's.
    pub(crate) fn connection_closed(&self, now: Duration, connection: u64) {
        if self.liveness.lock().closed(now, connection) {
            self.news.notify_one();
        }
    }
}

/// Topics that the controller has been asked for and has not answered yet.
#[derive(Default)]
pub struct Creations {
    pub(crate) asked: Mutex<HashSet<String>>,
    /// What the log was told last, for clients ask again and again.
    pub(crate) told: Mutex<String>,
    /// When and why the last creation of a topic failed.
    pub(crate) failed: Mutex<HashMap<String, (Duration, String)>>,
}

/// The ids in hand that no producer has yet.
#[derive(Default)]
pub struct ProducerIds {
    pub(crate) left: tokio::sync::Mutex<Range<i64>>,
}

#[cfg(test)]
mod tests;
