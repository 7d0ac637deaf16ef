//! Validates the records of a produced batch, and applies the topic's compression codec.
//!
//! As in Kafka, every batch is scanned, because one unreadable batch would block all consumers. The scan checks lengths
//! and decompresses incrementally. The batch is stored unchanged, except that a wrong maximum timestamp in its header
//! is corrected. It is fully decompressed only if `compression.type` names another codec, or if its offset deltas do
//! not count from 0.

use std::ops::ControlFlow;

use jackdaw_broker_core::config::{CompressionType, TopicConfig};
use jackdaw_broker_core::limits;
use jackdaw_protocol::records::{
    Batch, Codec, CompressionError, DecodeError, RecordMark, records, repack, visit_records,
};
use jackdaw_storage::TimestampType;
use parking_lot::Mutex;

pub(crate) mod legacy;

/// Why the records of a produced batch are rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum IntakeError {
    /// The records cannot be decompressed or parsed.
    #[error("{0}")]
    Malformed(DecodeError),
    /// The decompressed records exceed the size limit.
    #[error(
        "the records decompress to more than {max} bytes: send smaller batches{}",
        if *uncompressed { ", or raise max.message.bytes, which also bounds what is stored uncompressed" } else { "" }
    )]
    Unpacked {
        /// The size limit, in bytes.
        max: usize,
        /// Whether the limit on the decompressed size is `max.message.bytes`, because the topic stores its batches uncompressed.
        uncompressed: bool,
    },
    /// After recompression with the topic's codec, the batch exceeds `max.message.bytes`.
    #[error(
        "the batch has {size} bytes after its compression with {codec} (compression.type), max.message.bytes is {max}"
    )]
    Repacked {
        /// The size of the recompressed batch.
        size: usize,
        /// The topic's codec.
        codec: Codec,
        /// `max.message.bytes`.
        max: usize,
    },
    /// The codec failed.
    #[error(transparent)]
    Codec(CompressionError),
    /// Some records are invalid, so the whole batch is rejected.
    #[error("One or more records have been rejected due to {count} record errors in total; the first: {}", faults.first().map_or("", |fault| fault.reason.as_str()))]
    Records {
        /// The first invalid records, in order.
        faults: Vec<RecordFault>,
        /// The total number of invalid records.
        count: usize,
        /// Whether any record has an invalid timestamp.
        timestamps: bool,
    },
}

/// An invalid record in a produced batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordFault {
    /// The record's index in the batch.
    pub index: usize,
    /// Why the record is invalid.
    pub reason: String,
}

/// Large batches are decompressed one at a time under this lock, so that concurrent ones cannot exhaust the memory.
pub(crate) static LARGE: Mutex<()> = Mutex::new(());

/// Validates a batch on a request worker, and returns it as the topic stores it. `None` if that needs too much time or memory;
/// the caller must then run [`take_in`] on a thread that may block.
pub(crate) fn take_in_at_once(batch: &Batch, config: &TopicConfig, now_ms: i64) -> Option<Result<Batch, IntakeError>> {
    let max = limits::UNPACKED_INLINE_BYTES;
    if batch.size_in_bytes() > max
        || (target(batch, config).is_some() && batch.size_in_bytes() >= limits::HEAVY_BATCH_BYTES)
    {
        return None;
    }
    match check(batch, config, now_ms, max) {
        Err(IntakeError::Unpacked { .. }) | Ok((_, false)) => None,
        checked => Some(checked.and_then(|(batch, _)| pack(batch, config))),
    }
}

/// Validates a batch of any size, and returns it as the topic stores it.
pub(crate) fn take_in(batch: &Batch, config: &TopicConfig, now_ms: i64) -> Result<Batch, IntakeError> {
    let max = limits::UNPACKED_BATCH_BYTES.max(config.max_message_bytes);
    let (batch, is_numbered) = check(batch, config, now_ms, max)?;
    pack(if is_numbered { batch } else { renumber(&batch, max)? }, config)
}

fn own_codec(batch: &Batch) -> Codec {
    batch.header().codec().unwrap_or(Codec::None)
}

fn is_too_large(error: &DecodeError) -> bool {
    matches!(error, DecodeError::Compression(CompressionError::TooLarge { .. }))
}

/// The codec and level that the topic's `compression.type` requires, if that codec differs from the batch's.
pub(crate) fn target(batch: &Batch, config: &TopicConfig) -> Option<(Codec, Option<i32>)> {
    let (codec, level) = match config.compression_type {
        CompressionType::Producer => return None,
        CompressionType::Uncompressed => (Codec::None, None),
        // A level of -1 selects zlib's default.
        CompressionType::Gzip => (Codec::Gzip, Some(config.compression_gzip_level).filter(|&level| level >= 0)),
        CompressionType::Snappy => (Codec::Snappy, None),
        CompressionType::Lz4 => (Codec::Lz4, Some(config.compression_lz4_level)),
        CompressionType::Zstd => (Codec::Zstd, Some(config.compression_zstd_level)),
    };
    (codec != own_codec(batch)).then_some((codec, level))
}

/// Validates the records, which may decompress to at most `max` bytes. Returns the batch with the correct maximum timestamp in
/// its header, and whether its offset deltas count up from 0.
fn check(batch: &Batch, config: &TopicConfig, now_ms: i64, max: usize) -> Result<(Batch, bool), IntakeError> {
    if own_codec(batch) != Codec::None {
        check_record_sizes(batch, config, max)?;
    }
    if is_trusted(batch, config) {
        return Ok((batch.clone(), true));
    }
    let is_stamped = config.message_timestamp_type == TimestampType::LogAppendTime;
    let times = if is_stamped {
        i64::MIN..=i64::MAX
    } else {
        let (before, after) = (config.message_timestamp_before_max_ms, config.message_timestamp_after_max_ms);
        now_ms.saturating_sub(before)..=now_ms.saturating_add(after)
    };
    let (mut faults, mut count, mut timestamps) = (Vec::new(), 0, false);
    let (mut index, mut largest, mut is_numbered) = (0, -1, true);
    let walked = visit_records(batch.bytes(), max, |record| {
        largest = largest.max(record.timestamp);
        is_numbered &= record.offset_delta == index;
        let is_in_time = times.contains(&record.timestamp) || record.timestamp == -1;
        if !is_in_time || (config.compact && !record.has_key) {
            timestamps |= !is_in_time;
            count += 1;
            if faults.len() < limits::RECORD_FAULTS {
                faults.push(RecordFault { index: index as usize, reason: reason(index, &record, &times) });
            }
        }
        index += 1;
        ControlFlow::<()>::Continue(())
    });
    match walked {
        Ok(_) if count > 0 => Err(IntakeError::Records { faults, count, timestamps }),
        Ok(_) if is_stamped || largest == batch.header().max_timestamp() => Ok((batch.clone(), is_numbered)),
        Ok(_) => Ok((batch.with_max_timestamp(largest), is_numbered)),
        Err(error) => Err(unreadable(error, max)),
    }
}

fn unreadable(error: DecodeError, max: usize) -> IntakeError {
    if is_too_large(&error) {
        IntakeError::Unpacked { max, uncompressed: false }
    } else {
        IntakeError::Malformed(error)
    }
}

/// Applies `max.decompressed.message.bytes` to records that were produced compressed. It is a scan of its own, so that only
/// topics with that limit pay for it.
fn check_record_sizes(batch: &Batch, config: &TopicConfig, max: usize) -> Result<(), IntakeError> {
    let limit = config.max_decompressed_message_bytes;
    if limit >= limits::UNPACKED_BATCH_BYTES.max(config.max_message_bytes) {
        return Ok(());
    }
    let mut index = 0;
    let too_large = visit_records(batch.bytes(), max, |record| {
        if record.size > limit {
            return ControlFlow::Break(record.size);
        }
        index += 1;
        ControlFlow::Continue(())
    });
    let Some(size) = too_large.map_err(|error| unreadable(error, max))? else { return Ok(()) };
    let reason = format!("record {index} decompresses to {size} bytes, max.decompressed.message.bytes is {limit}");
    Err(IntakeError::Records { faults: vec![RecordFault { index, reason }], count: 1, timestamps: false })
}

/// Rewrites the batch with offset deltas that count up from 0. Consumers track each record's offset: they would skip all but the
/// first of records that share an offset, and after an offset that is too large they would skip records of the next batch.
fn renumber(batch: &Batch, max: usize) -> Result<Batch, IntakeError> {
    let _alone = LARGE.lock();
    let numbered = records(batch, max).and_then(|decoded| decoded.renumbered()).map_err(IntakeError::Malformed)?;
    repack(&numbered, own_codec(batch), None, batch.header().max_timestamp()).map_err(IntakeError::Codec)
}

/// Whether the scan can be skipped: the batch is compressed, `log.check.compressed.records` is false, and no other check needs
/// its records.
fn is_trusted(batch: &Batch, config: &TopicConfig) -> bool {
    !config.check_compressed_records
        && own_codec(batch) != Codec::None
        && !config.compact
        && config.message_timestamp_before_max_ms == i64::MAX
        && !batch.header().is_unlabelled()
}

/// The error message for an invalid record.
#[cold]
fn reason(index: i32, record: &RecordMark, times: &std::ops::RangeInclusive<i64>) -> String {
    if !times.contains(&record.timestamp) && record.timestamp != -1 {
        let (time, earliest, latest) = (record.timestamp, times.start(), times.end());
        format!("record {index} has timestamp {time}, which is outside {earliest}..={latest}")
    } else {
        format!("record {index} has no key, and a compacted topic cannot keep a record without one")
    }
}

/// Recompresses the batch if the topic's `compression.type` requires another codec.
fn pack(batch: Batch, config: &TopicConfig) -> Result<Batch, IntakeError> {
    let Some((codec, level)) = target(&batch, config) else { return Ok(batch) };
    let uncompressed = codec == Codec::None;
    let max = if uncompressed {
        config.max_message_bytes
    } else {
        limits::UNPACKED_BATCH_BYTES.max(config.max_message_bytes)
    };
    let small = limits::UNPACKED_AT_ONCE_BYTES.min(max);
    let mut alone = None;
    let decoded = records(&batch, small).or_else(|error| {
        if !is_too_large(&error) || max == small {
            return Err(error);
        }
        alone = Some(LARGE.lock());
        records(&batch, max)
    });
    let decoded = decoded.map_err(|error| match error {
        error if is_too_large(&error) => IntakeError::Unpacked { max, uncompressed },
        error => IntakeError::Malformed(error),
    })?;
    let packed = repack(&decoded, codec, level, batch.header().max_timestamp()).map_err(IntakeError::Codec)?;
    let (size, max) = (packed.size_in_bytes(), config.max_message_bytes);
    if size > max { Err(IntakeError::Repacked { size, codec, max }) } else { Ok(packed) }
}

#[cfg(test)]
mod tests;
