//! Converts the batches that a fetch has read to message sets, for Fetch versions 0 to 3. The conversion decompresses, compresses
//! and may read from the disk, so it never runs on a request worker.

use bytes::Bytes;
use jackdaw_broker_core::fetch::session::Params;
use jackdaw_broker_core::limits;
use jackdaw_protocol::records::legacy::{DownConverter, Magic};
use jackdaw_protocol::records::{CompressionError, DecodeError};
use jackdaw_storage::copy_records;

use super::fetch_set::{FetchSet, Round};
use super::read::{Cache, ConsumerRead, Limit, PartitionRead, ReadFailure, ReadFor};
use super::validation::LARGE;

/// Once a response has records and this many bytes were decompressed for it, further partitions get none.
const DECOMPRESSED_BYTES: usize = 64 * 1024 * 1024;
/// The size of each further read, after a read that contained no record that the client can receive.
const SKIP_BYTES: usize = 256 * 1024;

/// The message format that an old client can read.
#[derive(Clone, Copy)]
pub(crate) struct Format {
    pub(crate) magic: Magic,
    /// Whether the first message of a response may exceed the fetch size (KIP-74). Otherwise such a message is truncated,
    /// which is how the client learns that its fetch size is too small.
    pub(crate) accepts_oversized: bool,
}

/// Replaces the batches of `round` with message sets of about `max_bytes` in total, serving the partitions from index `first` on.
/// Returns whether the batches of some partition had no record for the client. That partition's fetch offset in `set` is then
/// advanced, so that another round of reads can wait for new records or download the next tiered ones. If a download is needed,
/// this sets [`leaves_records`](super::fetch_wait::Progress::leaves_records).
pub(crate) fn convert(set: &mut FetchSet, round: &mut Round, format: Format, max_bytes: usize, first: usize) -> bool {
    let (mut bytes, mut decompressed, mut has_messages, mut has_skipped) = (0, 0, false, false);
    round.progress.leaves_records = false;
    let (before, after) = round.visits.split_at_mut(first);
    for visit in after.iter_mut().chain(before) {
        let Ok(read) = &mut visit.result else { continue };
        let batches = std::mem::take(&mut read.records);
        if batches.is_empty() || (has_messages && (bytes >= max_bytes || decompressed >= DECOMPRESSED_BYTES)) {
            continue;
        }
        let wanted = set.partitions.entry(visit.slot).wanted().clone();
        let fetch_size = usize::try_from(wanted.params.max_bytes).unwrap_or(0);
        let budget = max_bytes.saturating_sub(bytes);
        let mut converter = DownConverter::new(format.magic, wanted.params.fetch_offset, fetch_size.min(budget));
        if let Err(failure) = fill(&mut converter, batches, set, visit.slot, read) {
            visit.result = Err(failure);
            round.progress.is_urgent = true;
            continue;
        }
        decompressed += converter.decompressed_bytes();
        if let Some(fetch_offset) = converter.resume_offset() {
            let has_advanced = fetch_offset > wanted.params.fetch_offset;
            has_skipped |= has_advanced;
            round.progress.leaves_records |= has_advanced && read.is_remote && fetch_offset < read.bound;
            set.partitions.put(&wanted.topic, wanted.partition, Params { fetch_offset, ..wanted.params });
            continue;
        }
        has_messages = true;
        let mut messages = converter.finish();
        if !format.accepts_oversized {
            messages.truncate(fetch_size);
        }
        if bytes == 0 || messages.len() <= fetch_size.min(budget) {
            bytes += messages.len();
            messages.shrink_to_fit();
            read.records = messages.into();
        }
    }
    round.progress.bytes = bytes;
    has_skipped && !round.progress.is_urgent
}

/// Converts `batches`. An old client advances only by the offsets of messages, so this continues to read past control batches and
/// batches that compaction has emptied, until it finds a record, or reaches `read.bound` or an offset in tiered storage.
fn fill(
    converter: &mut DownConverter,
    mut batches: Bytes,
    set: &FetchSet,
    slot: usize,
    read: &mut PartitionRead,
) -> Result<(), ReadFailure> {
    let partition = set.partition(slot).ok_or(ReadFailure::Deleted)?;
    let cap = limits::UNPACKED_BATCH_BYTES.max(partition.with_config(|config| config.max_message_bytes));
    let params = set.partitions.entry(slot).wanted().params;
    while !batches.is_empty() {
        // Convert a copy: the messages get new checksums, so the source batch must not change after its checksum was verified.
        let pushed = push(converter, &copy_records(&batches).map_err(ReadFailure::Records)?, cap);
        // Records before a corrupt batch are delivered, and the next fetch gets the error.
        let Some(fetch_offset) = converter.resume_offset() else { break };
        if let Err(error) = pushed {
            let (topic, partition) = (&**partition.topic(), partition.index());
            tracing::warn!(topic, partition, offset = fetch_offset, %error, "cannot down-convert a batch for an old client");
            return Err(ReadFailure::Unconvertible);
        }
        if fetch_offset >= read.bound {
            break;
        }
        let client = ReadFor::Consumer(ConsumerRead {
            read_committed: false,
            may_use_follower: false,
            is_debugging: false,
            rack: None,
            is_isolated: false,
        });
        let limit = Limit { max_bytes: SKIP_BYTES, at_least_one: true, cache: Cache::Loaded };
        let next = partition.read(&client, &Params { fetch_offset, max_bytes: i32::MAX, ..params }, limit)?;
        // The high watermark of the response must cover its records.
        (batches, read.offsets) = (next.records, next.offsets);
    }
    Ok(())
}

/// Converts `batches`. A batch that is very large when decompressed is converted under a global lock, and ends the message set.
fn push(converter: &mut DownConverter, mut batches: &[u8], cap: usize) -> Result<(), DecodeError> {
    match converter.push(&mut batches, limits::UNPACKED_AT_ONCE_BYTES) {
        Err(DecodeError::Compression(CompressionError::TooLarge { .. })) if converter.resume_offset().is_some() => {
            let _alone = LARGE.lock();
            converter.push_large(&mut batches, cap)
        }
        pushed => pushed,
    }
}
