//! Decides from which offset an update copies the log to its backup. Pure.

use jackdaw_tiered::Manifest;

/// A backup may exceed twice its log by this much.
const SLACK_BYTES: u64 = 16 << 10;
/// A smaller object is merged with its successors once they have [`GROWTH`] times its size, so a byte is merged only a few times.
const SMALL_BYTES: u64 = 4 << 20;
const GROWTH: u64 = 8;
/// More than the small objects that can await their merge.
const SLACK_OBJECTS: u64 = 128;
const OBJECTS_PER_PAGE: usize = 256;

/// The leader's log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Local {
    pub(super) start: i64,
    /// Below it, compaction may have removed tombstones and markers.
    pub(super) removal_offset: i64,
    pub(super) bytes: u64,
    pub(super) segments: usize,
    /// The bytes that the update adds after the end of the backup.
    pub(super) new_bytes: u64,
}

/// Whether replacing the backup frees more than it uploads. So replacements at most double the uploaded bytes.
pub(super) fn is_oversized(backup_bytes: u64, local_bytes: u64) -> bool {
    backup_bytes > 2 * local_bytes + SLACK_BYTES
}

/// The offset up to which the objects of the manifest are kept; none if the whole backup is replaced.
pub(super) fn kept_until(manifest: &Manifest, log: Local) -> Option<i64> {
    let mut until = manifest.end_offset().filter(|end| *end > log.start && *end >= log.removal_offset)?;
    let mut live = manifest.clone();
    live.pages.retain(|page| page.end_offset > log.start);
    live.tail.retain(|object| object.end_offset > log.start);
    // Small objects remain where the removal offset or the end of a page prevents their merge.
    let objects = live.pages.len().saturating_sub(1) * OBJECTS_PER_PAGE + live.tail.len();
    let is_fragmented = objects as u64 > SLACK_OBJECTS + log.segments as u64 + 2 * GROWTH * log.bytes / SMALL_BYTES;
    if is_fragmented || is_oversized(live.bytes() + log.new_bytes, log.bytes) {
        return None;
    }
    let mut later_bytes = log.new_bytes;
    for object in live.tail.iter().rev() {
        if object.bytes >= SMALL_BYTES || object.base_offset < log.removal_offset.max(log.start) {
            break;
        }
        if GROWTH * object.bytes <= later_bytes {
            until = object.base_offset;
        }
        later_bytes += object.bytes;
    }
    Some(until)
}

#[cfg(test)]
mod tests;
