//! The arguments and results of a log's appends and reads.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, Header};

use crate::error::AppendError;
use crate::producers::{Origin, TxnCheck};
use crate::segment::Segment;

/// One batch to append.
#[derive(Debug, Clone)]
pub struct Append<'a> {
    /// The batch as received. Its base offset and leader epoch are replaced in a copy of the header; these bytes are not
    /// modified.
    pub batch: &'a Batch,
    /// Epoch of the leader that appends.
    pub leader_epoch: i32,
    /// The source of the batch.
    pub origin: Origin,
}

/// Can reject a client's batch whose producer the log does not know. It is called under the append lock, with the batch's header,
/// the number of the log's producers, and whether an earlier batch of this call was rejected by the gate or for its size.
pub type Gate<'a> = &'a (dyn Fn(&Header<'_>, usize, bool) -> Result<(), AppendError> + Sync);

/// The options of [`Log::append`](super::Log::append). By default, it checks no transaction, admits every producer, and writes to
/// the file immediately.
#[derive(Clone, Copy)]
pub struct AppendOptions<'a> {
    /// How the transactions of the batches are checked.
    pub check: TxnCheck,
    /// What admits unknown producers.
    pub gate: Option<Gate<'a>>,
    /// How small batches reach the file.
    pub buffering: Buffering,
}

impl Default for AppendOptions<'_> {
    fn default() -> Self {
        AppendOptions { check: TxnCheck::None, gate: None, buffering: Buffering::Off }
    }
}

/// How a small append reaches its segment file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Buffering {
    /// The append is written to the file immediately.
    Off,
    /// The append is written to the file immediately, and a copy stays in the log's buffer for the next journal sync.
    Copied,
    /// The append may stay in the log's buffer, to be written later with others. Until it is
    /// [durable](super::Log::durable_offset), a process crash can lose it, so it must be neither acknowledged nor committed
    /// before then.
    Deferred,
}

/// The result of one appended batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the batch's first record.
    pub base_offset: i64,
    /// The offset of the batch's last record.
    pub last_offset: i64,
    /// The timestamp assigned to the batch's records, in ms; -1 unless the topic uses LogAppendTime.
    pub log_append_time: i64,
    /// The log start offset at the time of the append.
    pub log_start_offset: i64,
    /// Whether the batch duplicates an earlier one. If so, nothing was written, and the offsets are those of the original.
    pub duplicate: bool,
}

/// How a batch relates to the earlier ones of its producer: see [`Log::preview`](super::Log::preview).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Preview {
    /// The log does not know the producer.
    First,
    /// It follows the producer's last batch.
    Next,
    /// The log has it already.
    Duplicate(Appended),
}

/// A record found by its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampOffset {
    /// The record's offset.
    pub offset: i64,
    /// The record's timestamp, in ms.
    pub timestamp: i64,
    /// The leader epoch of the record's batch; -1 if the batch has none.
    pub leader_epoch: i32,
}

/// Whole batches of one segment. The bytes point into the segment's memory map or tail buffer, and keep it alive.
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
    /// Loads the slice's pages into memory, so that sending the bytes does not wait for the disk. Blocks. It loads all pages that
    /// [`Log::probably_cold`](super::Log::probably_cold) checks for the same read. A read error takes the log directory offline.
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
