//! The arguments and results of a log's appends and reads.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::records::Batch;

use crate::producers::Origin;
use crate::segment::Segment;

/// One batch to append.
#[derive(Debug, Clone)]
pub struct Append<'a> {
    /// The batch as it came. Its base offset and leader epoch are replaced on the way to the disk; its bytes are not
    /// touched.
    pub batch: &'a Batch,
    /// Epoch of the leader that appends.
    pub leader_epoch: i32,
    /// The source of the batch.
    pub origin: Origin,
}

/// How a small append reaches its segment file. Internal to Jackdaw.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Buffering {
    /// It is written at once.
    Off,
    /// It is written at once, and a copy stays in memory for the sync that follows.
    Copied,
    /// It may be written later, with others. Until it is [durable](super::Log::durable_offset), it does not survive the process,
    /// so it must be neither acknowledged nor committed before that.
    Deferred,
}

/// The result of one appended batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// Offset of its first record.
    pub base_offset: i64,
    /// Offset of its last record.
    pub last_offset: i64,
    /// The time given to its records, in ms; -1 unless the topic's timestamps are LogAppendTime.
    pub log_append_time: i64,
    /// The log start offset at that moment.
    pub log_start_offset: i64,
    /// The batch had been appended before; the offsets are those it got then, and nothing was written.
    pub duplicate: bool,
}

/// A record found by its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampOffset {
    /// Its offset.
    pub offset: i64,
    /// Its timestamp, in ms.
    pub timestamp: i64,
    /// The leader epoch of its batch; -1 if the batch has none.
    pub leader_epoch: i32,
}

/// Whole batches of one segment. The bytes are those of its memory map or its tail buffer, and keep that alive.
///
/// If a page of the map cannot be read, the log directory goes offline and the bytes become zeros. So they are valid only if
/// [`LogDir::is_online`](crate::LogDir::is_online) still holds after they were used. An offline directory returns copies.
#[derive(Clone, Default)]
pub struct Slice {
    /// The concatenated batches. Empty if none is within the bounds.
    pub bytes: Bytes,
    /// The base offset of the first batch, which may be below the requested offset; that offset itself if the slice is empty.
    pub first_offset: i64,
    /// The segment, and the `offset` and `max_bytes` of the read.
    pub(crate) source: Option<(Arc<Segment>, i64, usize)>,
}

impl Slice {
    /// Reads the pages in, blocking, so that sending the bytes does not wait for the disk. That includes all pages which
    /// [`Log::probably_cold`](super::Log::probably_cold) checks for the same read. A read error takes the
    /// log directory offline.
    pub fn populate(&self) {
        if let Some((segment, offset, max_bytes)) = &self.source {
            segment.populate(*offset, self.bytes.len().max(*max_bytes));
        }
    }
}

impl std::fmt::Debug for Slice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Slice").field("first_offset", &self.first_offset).field("len", &self.bytes.len()).finish()
    }
}
