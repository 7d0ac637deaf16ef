//! What a partition keeps once it has been tiered.

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::tiered::Head;

/// The head of a partition, and the events that `tiered` derives its next step from.
#[derive(Clone, Default)]
pub(super) struct TierState {
    pub(super) head: Option<Head>,
    /// The metadata in which this broker is the leader, until it takes that role.
    pub(super) deferred: Option<PartitionImage>,
    /// The leader epoch in which the leader responded OFFSET_MOVED_TO_TIERED_STORAGE.
    pub(super) moved_in: Option<i32>,
    /// The log's remote part reaches up to this offset, and its objects were deleted when tiering was disabled; else 0.
    pub(super) disabled_until: i64,
    /// A task is running the steps, or will be.
    pub(super) has_task: bool,
    /// Something changed since that task last chose a step.
    pub(super) has_changed: bool,
}
