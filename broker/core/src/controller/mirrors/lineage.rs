//! The ids and leader epochs that relate a mirror topic to its source.
//!
//! A mirror topic gets a new id, because a returning broker would adopt the stale log of a deleted topic with the same one.
//! The id begins as that of the source, so two clusters can recognize topics that share their history.
//!
//! Batches keep the source's leader epochs, and the local epoch stays far above them. So an epoch that the source uses
//! after a failover never equals one of ours, and the usual search by epoch finds where two logs diverge.

use uuid::Uuid;

use super::error::TopicError;

/// The least distance by which a local leader epoch is raised above the source's.
pub const EPOCH_MARGIN: i32 = 1 << 16;
/// Each topic adds up to this much to the margin, so that two mirrors of one source do not write in the same epochs.
const EPOCH_SPREAD: u128 = 1 << 14;
/// Above this, too few epochs would be left for the margin and for local elections.
const MAX_SOURCE_EPOCH: i32 = i32::MAX - (1 << 24);
/// The leading bytes that a mirror topic's id shares with the source's.
const SHARED_BYTES: usize = 10;

/// The id of a new mirror topic, given a random one.
pub(super) fn derive_id(source: Uuid, random: Uuid) -> Uuid {
    if source.is_nil() {
        return random;
    }
    let mut bytes = random.into_bytes();
    bytes[..SHARED_BYTES].copy_from_slice(&source.as_bytes()[..SHARED_BYTES]);
    Uuid::from_bytes(bytes)
}

/// Whether mirrors derived both topics from one. Equal ids come from copied files, whose epochs are not kept apart.
pub(super) fn share_history(local: Uuid, source: Uuid) -> bool {
    local != source && !source.is_nil() && local.as_bytes()[..SHARED_BYTES] == source.as_bytes()[..SHARED_BYTES]
}

/// Whether half of the margin between a local leader epoch and the source's is used up, so that it has to be raised.
pub fn is_epoch_too_close(local: i32, source: i32) -> bool {
    i64::from(local) - i64::from(source) < i64::from(EPOCH_MARGIN / 2)
}

/// The local leader epoch of a partition of topic `id`, for that epoch of the source.
pub(super) fn epoch_above(id: Uuid, source: i32) -> Result<i32, TopicError> {
    if source > MAX_SOURCE_EPOCH {
        return Err(TopicError::EpochTooHigh(source));
    }
    Ok(source.max(0) + EPOCH_MARGIN + (id.as_u128() % EPOCH_SPREAD) as i32)
}
