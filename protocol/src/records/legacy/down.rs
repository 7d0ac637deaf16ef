//! Down-conversion: batches become a message set of bounded size.
//!
//! Offsets are kept. Headers, control batches and records before the fetch offset are dropped. A compressed batch becomes
//! several wrappers, so that the client's fetch size has to hold a message and not a batch. zstd becomes gzip.

use super::codecs::{Decompressor, Purpose, compress};
use super::{Magic, Message, NO_TIMESTAMP};
use crate::records::batch::{BatchError, HEADER_LEN, Header, verify_stored};
use crate::records::compression::{Codec, CompressionError};
use crate::records::decode::DecodeError;
use crate::records::lz4::{HeaderChecksum, set_header_checksum};
use crate::records::record::RecordIter;

/// The uncompressed size of a wrapper, unless it holds a single larger message.
const WRAPPER_BYTES: usize = 64 << 10;

/// Builds the message set for one partition of a Fetch response.
pub struct DownConverter {
    set: SetWriter,
    decompressor: Decompressor,
    next_offset: i64,
    decompressed_bytes: usize,
}

impl DownConverter {
    /// Begins a set of the records from `fetch_offset` on. Only its first message can take it above `max_bytes`.
    #[must_use]
    pub fn new(magic: Magic, fetch_offset: i64, max_bytes: usize) -> DownConverter {
        DownConverter {
            set: SetWriter { magic, max_bytes, bytes: Vec::new(), is_full: false, compressed: Vec::new() },
            decompressor: Decompressor::default(),
            next_offset: fetch_offset,
            decompressed_bytes: 0,
        }
    }

    /// Converts whole batches off the front of `batches`, until they end or the set is full. Each may decompress to `cap` bytes.
    ///
    /// After an error, `batches` begins with the batch that failed. If it exceeded `cap`, a call with a larger one continues.
    pub fn push(&mut self, batches: &mut &[u8], cap: usize) -> Result<(), DecodeError> {
        while !batches.is_empty() && !self.set.is_full {
            let size = Header::parse(batches)?.size_in_bytes();
            let truncated = BatchError::BadLength { claimed: size as i64, have: batches.len() };
            let (batch, rest) = batches.split_at_checked(size).ok_or(truncated)?;
            // The messages get new checksums, so the client could not detect corruption.
            let header = verify_stored(batch)?;
            if !header.is_control() && header.record_count() > 0 && header.last_offset() >= self.next_offset {
                self.set.bytes.reserve(batches.len().min(self.set.max_bytes).saturating_sub(self.set.bytes.len()));
                self.convert(&header, &batch[HEADER_LEN..], cap)?;
            }
            self.next_offset = self.next_offset.max(header.last_offset().saturating_add(1));
            *batches = rest;
        }
        Ok(())
    }

    /// As [`DownConverter::push`], for a large `cap`. It stops after the first batch with a record for the client, and releases
    /// the memory of the decompression.
    pub fn push_large(&mut self, batches: &mut &[u8], cap: usize) -> Result<(), DecodeError> {
        let mut pushed = Ok(());
        while pushed.is_ok() && !batches.is_empty() && self.set.bytes.is_empty() {
            let size = Header::parse(batches)?.size_in_bytes().min(batches.len());
            pushed = self.push(&mut batches.split_off(..size).unwrap_or_default(), cap);
        }
        (self.decompressor, self.set.compressed) = Default::default();
        pushed
    }

    fn convert(&mut self, header: &Header<'_>, body: &[u8], cap: usize) -> Result<(), DecodeError> {
        let (set, codec) = (&mut self.set, header.codec()?);
        let body = if codec == Codec::None { body } else { self.decompressor.decompress(codec, body, cap)? };
        self.decompressed_bytes += body.len();
        let (base_offset, base_timestamp) = (header.base_offset(), header.base_timestamp());
        let append_time = header.is_log_append_time().then(|| header.max_timestamp());
        let mut wrapper = Wrapper::new(if codec == Codec::Zstd { Codec::Gzip } else { codec }, append_time.is_some());
        for (index, record) in RecordIter::new(body).enumerate() {
            let record = record.map_err(|error| DecodeError::Record { index, error })?;
            let message = Message {
                offset: base_offset.wrapping_add(record.offset_delta.into()),
                magic: set.magic,
                codec: Codec::None,
                is_log_append_time: append_time.is_some(),
                timestamp: append_time.unwrap_or(base_timestamp.wrapping_add(record.timestamp_delta)),
                key: record.key,
                value: record.value,
            };
            if message.offset < self.next_offset {
                continue;
            }
            if codec == Codec::None {
                set.push(&message);
            } else {
                if wrapper.inner.len() + message.size() > WRAPPER_BYTES.min(set.max_bytes) {
                    set.push_wrapper(&mut wrapper)?;
                }
                wrapper.push(message);
            }
            if set.is_full {
                return Ok(());
            }
        }
        Ok(set.push_wrapper(&mut wrapper)?)
    }

    /// While the set is empty: the offset at which to continue reading, because no batch so far had a record for the client.
    #[must_use]
    pub fn resume_offset(&self) -> Option<i64> {
        self.set.bytes.is_empty().then_some(self.next_offset)
    }

    /// The uncompressed size of the batches that were converted, as a measure of the work.
    #[must_use]
    pub fn decompressed_bytes(&self) -> usize {
        self.decompressed_bytes
    }

    /// The set, of whole messages.
    #[must_use]
    pub fn finish(self) -> Vec<u8> {
        self.set.bytes
    }
}

/// The messages of the next wrapper.
struct Wrapper {
    codec: Codec,
    is_log_append_time: bool,
    inner: Vec<u8>,
    first_offset: i64,
    last_offset: i64,
    max_timestamp: i64,
}

impl Wrapper {
    fn new(codec: Codec, is_log_append_time: bool) -> Wrapper {
        let inner = Vec::new();
        Wrapper { codec, is_log_append_time, inner, first_offset: 0, last_offset: 0, max_timestamp: NO_TIMESTAMP }
    }

    fn push(&mut self, mut message: Message<'_>) {
        if self.inner.is_empty() {
            (self.first_offset, self.max_timestamp) = (message.offset, NO_TIMESTAMP);
        }
        self.last_offset = message.offset;
        self.max_timestamp = self.max_timestamp.max(message.timestamp);
        if message.magic == Magic::V1 {
            message.offset = message.offset.wrapping_sub(self.first_offset);
        }
        message.write(&mut self.inner);
    }
}

struct SetWriter {
    magic: Magic,
    max_bytes: usize,
    bytes: Vec<u8>,
    /// A message was left out, so no later one may be added.
    is_full: bool,
    /// Kept for its memory.
    compressed: Vec<u8>,
}

impl SetWriter {
    #[inline]
    fn push(&mut self, message: &Message<'_>) {
        self.is_full |= !self.bytes.is_empty() && self.bytes.len() + message.size() > self.max_bytes;
        if !self.is_full {
            message.write(&mut self.bytes);
        }
    }

    /// Adds the wrapper's messages, and empties it.
    fn push_wrapper(&mut self, wrapper: &mut Wrapper) -> Result<(), CompressionError> {
        if wrapper.inner.is_empty() {
            return Ok(());
        }
        let mut compressed = std::mem::take(&mut self.compressed);
        compressed.clear();
        compress(wrapper.codec, &wrapper.inner, Purpose::Response, &mut compressed)?;
        if (self.magic, wrapper.codec) == (Magic::V0, Codec::Lz4) {
            set_header_checksum(&mut compressed, HeaderChecksum::WithMagic);
        }
        let message = Message {
            offset: wrapper.last_offset,
            magic: self.magic,
            codec: wrapper.codec,
            is_log_append_time: wrapper.is_log_append_time,
            timestamp: wrapper.max_timestamp,
            key: None,
            value: Some(&compressed),
        };
        if message.size() < wrapper.inner.len() {
            self.push(&message);
        } else {
            // Compression does not help, and could take a message that fits the fetch size above it.
            let base = if self.magic == Magic::V1 { wrapper.first_offset } else { 0 };
            let mut inner = &wrapper.inner[..];
            while !inner.is_empty() {
                let message = Message::read(&mut inner).expect("these messages were just written");
                self.push(&Message { offset: message.offset.wrapping_add(base), ..message });
            }
        }
        wrapper.inner.clear();
        self.compressed = compressed;
        Ok(())
    }
}
