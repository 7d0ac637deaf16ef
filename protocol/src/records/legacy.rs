//! Message sets of magic 0 and 1, which clients and brokers used before Kafka 0.11. Logs hold only magic 2, so a set is
//! converted up when it is produced or imported, and batches are converted down for Fetch 0 to 3.
//!
//! ```text
//! offset i64 | size i32 | CRC-32 of the rest u32 | magic i8 | attributes i8 | timestamp i64 (magic 1)
//! | key length i32, key | value length i32, value
//! attributes: 0-2 codec, 3 timestamp type (magic 1)
//! ```
//!
//! A compressed message is a *wrapper*: its value is a set of uncompressed messages, and its offset is that of the last
//! one. Their offsets are absolute with magic 0, and relative to the first with magic 1 (KIP-31).

mod codecs;
mod down;
mod up;

use thiserror::Error;

use super::batch::{CODEC_MASK, LENGTH_END, LOG_APPEND_TIME, MAGIC, MAGIC_AT};
use super::compression::{Codec, CompressionError};

pub use down::DownConverter;
pub use up::{Converted, LogConverter, convert_produced};

const NO_TIMESTAMP: i64 = -1;

/// The format of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Magic {
    /// Kafka 0.8 and 0.9: no timestamps.
    V0 = 0,
    /// Kafka 0.10.
    V1 = 1,
}

/// Why a message set cannot be converted.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LegacyError {
    /// The set ends within a message.
    #[error("the last message is truncated after {0} bytes")]
    Truncated(usize),
    /// The size of a message is not that of its fields.
    #[error("the size of a message, {0}, does not match its fields")]
    BadSize(i32),
    /// A format other than 0 and 1.
    #[error("a message set contains a message with magic {0}")]
    BadMagic(u8),
    /// Both formats in one set.
    #[error("a message set mixes magic 0 and magic 1")]
    MixedMagic,
    /// The checksum does not match.
    #[error("a message's CRC is {stored:08x}, computed {computed:08x}")]
    BadCrc {
        /// The CRC in the message.
        stored: u32,
        /// The CRC of its bytes.
        computed: u32,
    },
    /// A codec that these formats do not have, which includes zstd.
    #[error("compression codec {0} does not exist in message formats 0 and 1")]
    UnknownCodec(u8),
    /// A wrapper within a wrapper.
    #[error("a compressed message contains a compressed message")]
    Nested,
    /// A set or a wrapper without messages.
    #[error("a message set has no messages")]
    Empty,
    /// A produced message exceeds the limit.
    #[error("a message has {size} bytes, max.message.bytes is {max}")]
    TooLarge {
        /// Its size, including offset and size field.
        size: usize,
        /// The limit.
        max: usize,
    },
    /// The offsets of stored messages do not rise, or are too far apart for one batch.
    #[error("offset {offset} cannot follow offset {previous}")]
    BadOffset {
        /// The offset of the message.
        offset: i64,
        /// The offset of the message before it.
        previous: i64,
    },
    /// A wrapper cannot be decompressed within the limit, or the batch cannot be compressed.
    #[error(transparent)]
    Compression(#[from] CompressionError),
}

/// Whether `records` do not begin with a batch of magic 2.
#[must_use]
pub fn is_message_set(records: &[u8]) -> bool {
    records.get(MAGIC_AT) != Some(&(MAGIC as u8))
}

/// One message, borrowed from its set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Message<'a> {
    offset: i64,
    magic: Magic,
    codec: Codec,
    is_log_append_time: bool,
    timestamp: i64,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
}

impl<'a> Message<'a> {
    /// Takes one message off the front of `set`, and checks its CRC.
    #[inline]
    fn read(set: &mut &'a [u8]) -> Result<Message<'a>, LegacyError> {
        let available = set.len();
        let (Some(offset), Some(size)) = (take(set).map(i64::from_be_bytes), take(set).map(i32::from_be_bytes)) else {
            return Err(LegacyError::Truncated(available));
        };
        let bad_size = || LegacyError::BadSize(size);
        let length = usize::try_from(size).map_err(|_| bad_size())?;
        let mut fields = set.split_off(..length).ok_or(LegacyError::Truncated(available))?;
        let stored = u32::from_be_bytes(take(&mut fields).ok_or_else(bad_size)?);
        let checked = fields;
        let [magic, attributes] = take(&mut fields).ok_or_else(bad_size)?;
        let magic = match magic {
            0 => Magic::V0,
            1 => Magic::V1,
            other => return Err(LegacyError::BadMagic(other)),
        };
        let computed = crc32fast::hash(checked);
        if computed != stored {
            return Err(LegacyError::BadCrc { stored, computed });
        }
        let id = attributes & CODEC_MASK as u8;
        let codec = Codec::from_id(id).filter(|&codec| codec != Codec::Zstd).ok_or(LegacyError::UnknownCodec(id))?;
        let timestamp = match magic {
            Magic::V0 => NO_TIMESTAMP,
            Magic::V1 => i64::from_be_bytes(take(&mut fields).ok_or_else(bad_size)?),
        };
        let (Some(key), Some(value), []) = (take_sized(&mut fields), take_sized(&mut fields), fields) else {
            return Err(bad_size());
        };
        let is_log_append_time = magic == Magic::V1 && attributes & LOG_APPEND_TIME as u8 != 0;
        Ok(Message { offset, magic, codec, is_log_append_time, timestamp, key, value })
    }

    /// The bytes that [`Message::write`] appends.
    #[inline]
    fn size(&self) -> usize {
        let fixed = if self.magic == Magic::V0 { 26 } else { 34 };
        fixed + self.key.map_or(0, <[u8]>::len) + self.value.map_or(0, <[u8]>::len)
    }

    #[inline]
    fn write(&self, out: &mut Vec<u8>) {
        let (start, size) = (out.len(), self.size());
        out.reserve(size);
        let mut head = [0; 18];
        head[..8].copy_from_slice(&self.offset.to_be_bytes());
        head[8..LENGTH_END].copy_from_slice(&((size - LENGTH_END) as i32).to_be_bytes());
        head[MAGIC_AT] = self.magic as u8;
        let is_stamped = self.is_log_append_time && self.magic == Magic::V1;
        head[MAGIC_AT + 1] = self.codec as u8 | if is_stamped { LOG_APPEND_TIME as u8 } else { 0 };
        out.extend_from_slice(&head);
        if self.magic == Magic::V1 {
            out.extend_from_slice(&self.timestamp.to_be_bytes());
        }
        for field in [self.key, self.value] {
            out.extend_from_slice(&field.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
            out.extend_from_slice(field.unwrap_or_default());
        }
        let crc = crc32fast::hash(&out[start + MAGIC_AT..]);
        out[start + LENGTH_END..start + MAGIC_AT].copy_from_slice(&crc.to_be_bytes());
    }
}

#[inline]
fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*taken)
}

/// Takes a length and that many bytes. As in Kafka, any negative length means null.
#[inline]
fn take_sized<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match usize::try_from(i32::from_be_bytes(take(bytes)?)) {
        Ok(length) => bytes.split_off(..length).map(Some),
        Err(_) => Some(None),
    }
}

#[cfg(test)]
mod tests;
