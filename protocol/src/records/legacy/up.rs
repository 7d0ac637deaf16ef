//! Up-conversion: message sets become batches.

use super::codecs::{Decompressor, Purpose, compress, standard_form};
use super::{LegacyError, Magic, Message, NO_TIMESTAMP};
use crate::crc::crc32c;
use crate::records::batch::{
    ATTRIBUTES_AT, BASE_TIMESTAMP_AT, Batch, CRC_AT, HEADER_LEN, LENGTH_END, LOG_APPEND_TIME, MAX_TIMESTAMP_AT,
    RECORD_COUNT_AT,
};
use crate::records::builder::{sized_len, write_sized};
use crate::records::compression::{Codec, CompressionError};
use crate::records::varint::{len_i32, len_i64, write_i32, write_i64};
use crate::records::{filler, records, repack};

/// Uncompressed messages of a log are collected in batches of about this size, the default of Kafka's producer.
const LOG_BATCH_BYTES: usize = 16 << 10;

/// The records of a produced message set.
#[derive(Debug, Clone)]
pub struct Converted {
    /// All of them, uncompressed, from offset 0. Its timestamp type is LogAppendTime if that of any message is.
    pub batch: Batch,
    /// The codec of the set's last wrapper, if it has one.
    pub codec: Codec,
}

impl Converted {
    /// The batch in the producer's codec, at a level that favors speed.
    pub fn compressed(&self) -> Result<Batch, CompressionError> {
        if self.codec == Codec::None {
            return Ok(self.batch.clone());
        }
        let (header, body) = self.batch.bytes().split_at(HEADER_LEN);
        let mut bytes = header.to_vec();
        compress(self.codec, body, Purpose::Log, &mut bytes)?;
        bytes.shrink_to_fit();
        seal(bytes, self.batch.header().attributes(), self.codec)
    }
}

/// Converts a produced set to one batch. The producer's offsets are ignored. Each message or wrapper may have
/// `max_message_bytes`, and all wrappers together may decompress to `cap` bytes.
pub fn convert_produced(mut set: &[u8], max_message_bytes: usize, cap: usize) -> Result<Converted, LegacyError> {
    let (mut writer, mut decompressor) = (BatchWriter::with_capacity(set.len()), Decompressor::default());
    let (mut magic, mut codec, mut left) = (None, Codec::None, cap);
    while !set.is_empty() {
        let message = Message::read(&mut set)?;
        if *magic.get_or_insert(message.magic) != message.magic {
            return Err(LegacyError::MixedMagic);
        }
        if message.size() > max_message_bytes {
            return Err(LegacyError::TooLarge { size: message.size(), max: max_message_bytes });
        }
        if message.codec == Codec::None {
            writer.push(writer.count.into(), &message)?;
            continue;
        }
        codec = message.codec;
        let inner = unwrap(&message, &mut decompressor, left)?;
        left -= inner.len();
        writer.bytes.reserve(inner.len());
        for_each_inner(&message, inner, |message| writer.push(writer.count.into(), message))?;
    }
    Ok(Converted { batch: writer.finish(0, -1)?, codec })
}

/// Converts the messages of a log, and keeps their offsets. A wrapper becomes one batch of its codec, and consecutive
/// uncompressed messages share one.
#[derive(Default)]
pub struct LogConverter {
    /// The leader epoch of the batches that are completed from now on.
    pub leader_epoch: i32,
    plain: BatchWriter,
    decompressor: Decompressor,
}

impl LogConverter {
    /// Converts the first message of `bytes`, and appends completed batches to `out`. A wrapper may decompress to `cap` bytes.
    pub fn push(&mut self, mut bytes: &[u8], cap: usize, out: &mut Vec<u8>) -> Result<(), LegacyError> {
        let message = Message::read(&mut bytes)?;
        if !self.plain.may_take(&message) {
            self.flush(out)?;
        }
        if message.codec == Codec::None {
            return self.plain.push(message.offset, &message);
        }
        let inner = unwrap(&message, &mut self.decompressor, cap)?;
        let mut writer = BatchWriter::with_capacity(inner.len());
        for_each_inner(&message, inner, |message| writer.push(message.offset, message))?;
        // The wrapper has the absolute offset of its last message.
        let shift = message.offset.checked_sub(writer.last_offset).filter(|&shift| shift >= 0);
        let shift = shift.ok_or(LegacyError::BadOffset { offset: message.offset, previous: writer.last_offset })?;
        let base_offset = writer.first_offset + if message.magic == Magic::V1 { shift } else { 0 };
        let batch = writer.finish(base_offset, self.leader_epoch)?;
        let decoded = records(&batch, 0).expect("an uncompressed batch needs no decompression");
        out.extend_from_slice(repack(&decoded, message.codec, None, batch.header().max_timestamp())?.bytes());
        Ok(())
    }

    /// Appends the batch that is being collected to `out`: before a batch of magic 2, and at the end of a segment.
    pub fn flush(&mut self, out: &mut Vec<u8>) -> Result<(), LegacyError> {
        if self.plain.count > 0 {
            let base_offset = self.plain.first_offset;
            out.extend_from_slice(std::mem::take(&mut self.plain).finish(base_offset, self.leader_epoch)?.bytes());
        }
        Ok(())
    }
}

/// The set within a wrapper.
fn unwrap<'a>(wrapper: &Message<'_>, decompressor: &'a mut Decompressor, cap: usize) -> Result<&'a [u8], LegacyError> {
    let value = standard_form(wrapper.magic, wrapper.codec, wrapper.value.ok_or(LegacyError::Empty)?);
    let inner = decompressor.decompress(wrapper.codec, &value, cap)?;
    if inner.is_empty() { Err(LegacyError::Empty) } else { Ok(inner) }
}

/// Visits the messages of a wrapper. Its timestamp type overrides theirs, and so does its timestamp with LogAppendTime.
fn for_each_inner(
    wrapper: &Message<'_>,
    mut inner: &[u8],
    mut visit: impl FnMut(&Message<'_>) -> Result<(), LegacyError>,
) -> Result<(), LegacyError> {
    while !inner.is_empty() {
        let mut message = Message::read(&mut inner)?;
        if message.magic != wrapper.magic {
            return Err(LegacyError::MixedMagic);
        }
        if message.codec != Codec::None {
            return Err(LegacyError::Nested);
        }
        message.is_log_append_time = wrapper.is_log_append_time;
        if wrapper.is_log_append_time {
            message.timestamp = wrapper.timestamp;
        }
        visit(&message)?;
    }
    Ok(())
}

/// Writes an uncompressed batch in place. Unlike those of a `BatchBuilder`, its offsets may have gaps.
#[derive(Default)]
struct BatchWriter {
    /// Space for the header, then the records.
    bytes: Vec<u8>,
    count: i32,
    first_offset: i64,
    last_offset: i64,
    base_timestamp: i64,
    max_timestamp: i64,
    is_log_append_time: bool,
}

impl BatchWriter {
    fn with_capacity(records: usize) -> BatchWriter {
        BatchWriter { bytes: Vec::with_capacity(HEADER_LEN + records), ..BatchWriter::default() }
    }

    /// Whether a stored message can join those in this batch. A batch has one timestamp type and one append time.
    fn may_take(&self, message: &Message<'_>) -> bool {
        message.codec == Codec::None
            && self.bytes.len() + message.size() <= LOG_BATCH_BYTES
            && message.is_log_append_time == self.is_log_append_time
            && (!message.is_log_append_time || message.timestamp == self.max_timestamp)
            && message.offset.saturating_sub(self.first_offset) < i32::MAX.into()
    }

    #[inline]
    fn push(&mut self, offset: i64, message: &Message<'_>) -> Result<(), LegacyError> {
        if self.count == 0 {
            self.bytes.resize(HEADER_LEN, 0);
            (self.first_offset, self.last_offset) = (offset, -1);
            (self.base_timestamp, self.max_timestamp) = (message.timestamp, NO_TIMESTAMP);
        }
        if offset <= self.last_offset || offset - self.first_offset >= i32::MAX.into() {
            return Err(LegacyError::BadOffset { offset, previous: self.last_offset });
        }
        let offset_delta = (offset - self.first_offset) as i32;
        let timestamp_delta = message.timestamp.wrapping_sub(self.base_timestamp);
        // The attributes and the header count take a byte each.
        let length =
            2 + len_i64(timestamp_delta) + len_i32(offset_delta) + sized_len(message.key) + sized_len(message.value);
        let out = &mut self.bytes;
        write_i32(out, length as i32);
        out.push(0);
        write_i64(out, timestamp_delta);
        write_i32(out, offset_delta);
        write_sized(out, message.key);
        write_sized(out, message.value);
        out.push(0);
        (self.count, self.last_offset) = (self.count + 1, offset);
        self.max_timestamp = self.max_timestamp.max(message.timestamp);
        self.is_log_append_time |= message.is_log_append_time;
        Ok(())
    }

    fn finish(mut self, base_offset: i64, leader_epoch: i32) -> Result<Batch, LegacyError> {
        let header = self.bytes.get_mut(..HEADER_LEN).ok_or(LegacyError::Empty)?;
        let last_offset = base_offset + (self.last_offset - self.first_offset);
        header.copy_from_slice(&filler(base_offset, last_offset, leader_epoch));
        header[BASE_TIMESTAMP_AT..][..8].copy_from_slice(&self.base_timestamp.to_be_bytes());
        header[MAX_TIMESTAMP_AT..][..8].copy_from_slice(&self.max_timestamp.to_be_bytes());
        header[RECORD_COUNT_AT..].copy_from_slice(&self.count.to_be_bytes());
        Ok(seal(self.bytes, if self.is_log_append_time { LOG_APPEND_TIME } else { 0 }, Codec::None)?)
    }
}

/// Sets the length, the attributes and the CRC of a batch.
fn seal(mut bytes: Vec<u8>, attributes: i16, codec: Codec) -> Result<Batch, CompressionError> {
    let length = i32::try_from(bytes.len() - LENGTH_END)
        .map_err(|_| CompressionError::TooLarge { codec, cap: i32::MAX as usize })?;
    bytes[LENGTH_END - 4..LENGTH_END].copy_from_slice(&length.to_be_bytes());
    bytes[ATTRIBUTES_AT..][..2].copy_from_slice(&(attributes | codec as i16).to_be_bytes());
    let crc = crc32c(&bytes[ATTRIBUTES_AT..]);
    bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    Ok(Batch::proven(bytes.into()))
}
