//! The queued and in-flight verifications of transactions.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::TopicPartition;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_storage::Ticket;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// A transactional write that waits until the coordinator has verified or added its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PendingWrite {
    /// The transactional id of the write.
    pub transactional_id: Arc<str>,
    /// The producer id of the write.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// The partitions of the write, without duplicates.
    pub partitions: Vec<TopicPartition>,
    /// Whether the coordinator adds the partitions to the transaction (KIP-890). Otherwise the producer must have added them.
    pub adds: bool,
}

/// One result for each partition of a [`PendingWrite`], in order.
pub(crate) type Verdicts = Vec<Result<(), ResponseError>>;

pub(crate) struct Waiting {
    pub(crate) write: PendingWrite,
    pub(crate) response: oneshot::Sender<Verdicts>,
}

/// This broker's state for the verification of transactional writes.
#[derive(Default)]
pub struct Verification {
    tickets: AtomicU64,
    /// The writes that wait for the next request to each coordinator. A coordinator has an entry while a request to it is in
    /// flight.
    pub(crate) nodes: Mutex<HashMap<i32, Vec<Waiting>>>,
}

impl Verification {
    /// Returns a new, unique verification ticket.
    pub fn ticket(&self) -> Ticket {
        Ticket::new(self.tickets.fetch_add(1, Ordering::Relaxed) + 1)
    }
}
