//! When the records of an append reached the partition's leader, and how a leader passes that time on to its followers.

use std::sync::atomic::Ordering;

use super::Log;
use crate::error::StorageError;

/// A copy of records that arrived less than this long ago is appended like new records, which saves a system call.
const JUST_NOW_MS: i64 = 500;

/// When appended records reached the partition's leader. Retention by time counts from then, or from their timestamps if those
/// are later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// They are new.
    Now,
    /// They are a copy of records that arrived at this time in ms, or earlier.
    At(i64),
    /// They are a copy of records that arrived after this time in ms. Their timestamps replace it if they are later.
    After(i64),
    /// They are a copy, and their timestamps replace the unknown time. Records without timestamps count as new.
    Unknown,
}

impl Arrival {
    /// The arrival time of a batch with this largest timestamp, if it is earlier than `now_ms`.
    pub(super) fn earlier_ms(self, max_timestamp: i64, now_ms: i64) -> Option<i64> {
        let arrival_ms = match self {
            Arrival::Now => return None,
            Arrival::At(arrival_ms) => arrival_ms,
            Arrival::After(earliest_ms) => earliest_ms.max(max_timestamp),
            Arrival::Unknown => max_timestamp,
        };
        (0..now_ms.saturating_sub(JUST_NOW_MS)).contains(&arrival_ms).then_some(arrival_ms)
    }
}

impl Log {
    /// Whether the records from `offset` on reached the partition's leader in the last few seconds. Makes no system call.
    pub fn has_just_arrived(&self, offset: i64) -> bool {
        self.recent.contains(offset, self.disk.period.load(Ordering::Relaxed))
            && self.with_segment_of(offset, |segment| segment.copied_arrival_ms().is_none()) == Some(true)
    }

    /// The arrival time in ms of the local segment that has the next record from `offset` on: when its last record reached the
    /// partition's leader. `None` if there is no such segment.
    pub fn arrival_ms(&self, offset: i64) -> Result<Option<i64>, StorageError> {
        self.with_segment_of(offset, |segment| segment.arrival_ms()).transpose()
    }

    /// The first readable offset of the first local segment whose arrival time is `time_ms` or later, if there is one. Blocks.
    pub fn first_arrived_since(&self, time_ms: i64) -> Result<Option<i64>, StorageError> {
        self.with_segments(|segments| {
            for segment in self.above_start(segments).iter().filter(|segment| segment.end().size > 0) {
                if segment.arrival_ms()? >= time_ms {
                    return Ok(Some(segment.base().max(self.local_start_offset())));
                }
            }
            Ok(None)
        })
    }
}
