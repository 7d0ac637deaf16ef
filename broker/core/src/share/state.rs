//! The durable state of a share partition, as its leader reads and writes it.

use std::sync::Arc;

use uuid::Uuid;

use crate::budget::OverBudget;

/// The start offset of a share partition that no consumer has fetched from. `share.auto.offset.reset` then decides.
pub const UNINITIALIZED_OFFSET: i64 = -1;

/// A share partition: one partition of a topic, as one group consumes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ShareKey {
    /// The share group.
    pub group: Arc<str>,
    /// The topic.
    pub topic_id: Uuid,
    /// The index of the partition.
    pub partition: i32,
}

/// The delivery state of a record, with Kafka's ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryState {
    /// It can be delivered.
    Available = 0,
    /// A member holds its lock. Leaders do not store this state.
    Acquired = 1,
    /// A member accepted it.
    Acknowledged = 2,
    /// It is being written to the dead-letter topic.
    Archiving = 3,
    /// It was not accepted and is never delivered again.
    Archived = 4,
}

impl DeliveryState {
    /// The state with Kafka's id `id`.
    pub fn from_id(id: i8) -> Option<DeliveryState> {
        use DeliveryState::{Acknowledged, Acquired, Archived, Archiving, Available};
        [Available, Acquired, Acknowledged, Archiving, Archived].get(usize::try_from(id).ok()?).copied()
    }
}

impl TryFrom<i8> for DeliveryState {
    type Error = StateError;

    fn try_from(id: i8) -> Result<DeliveryState, StateError> {
        DeliveryState::from_id(id).ok_or_else(|| StateError::Invalid(format!("delivery state {id} is unknown")))
    }
}

/// Consecutive offsets with the same state and delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateBatch {
    /// The first offset.
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// The state of each record.
    pub state: DeliveryState,
    /// How often each record was delivered.
    pub delivery_count: i16,
}

/// What the share coordinator stores for a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredState {
    /// Changes when the group's offsets are altered. Writes must name it.
    pub state_epoch: i32,
    /// All records below it are finished. May be [`UNINITIALIZED_OFFSET`].
    pub start_offset: i64,
    /// Ascending, disjoint, and at or above the start offset. An offset in no batch is available and was never delivered.
    pub batches: Vec<StateBatch>,
}

/// A change of a share partition's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateWrite {
    /// The state epoch that the leader read.
    pub state_epoch: i32,
    /// The leader epoch of the topic's partition.
    pub leader_epoch: i32,
    /// The new start offset. The stored one never decreases, so -1 leaves it unchanged.
    pub start_offset: i64,
    /// The number of finished records at or above the start offset, for the lag; -1 if unknown.
    pub delivery_complete_count: i32,
    /// The ranges that changed. Where one overlaps stored state, the higher delivery count wins, and then the higher state.
    pub batches: Vec<StateBatch>,
}

/// Why the share coordinator did not serve a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    /// The coordinator is replaying its partition.
    #[error("the share coordinator is still loading __share_group_state")]
    LoadInProgress,
    /// Another broker coordinates the share partition.
    #[error("this broker is not the share coordinator of the partition")]
    NotCoordinator,
    /// The coordinator is unreachable or cannot write. A write may still take effect.
    #[error("the share coordinator is not available: {0}")]
    NotAvailable(String),
    /// The state was never initialized, or it was deleted.
    #[error("the share partition is not initialized: a member of the group must subscribe to its topic first")]
    Uninitialized,
    /// A newer leader has read the state.
    #[error("the share partition has a leader with a higher leader epoch")]
    FencedLeaderEpoch,
    /// The group's offsets were altered since the state was read.
    #[error("the share partition has another state epoch")]
    FencedStateEpoch,
    /// The topic or the partition does not exist.
    #[error("the topic or partition does not exist")]
    UnknownPartition,
    /// The request is malformed or too large.
    #[error("{0}")]
    Invalid(String),
    /// New state does not fit into the memory budget.
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
}
