//! Produces the bytes of a segment object part by part, from local batches that it verifies.

use std::fmt::Display;
use std::io::Read;

use jackdaw_protocol::crc::Crc32c;
use jackdaw_protocol::records::{HEADER_LEN, Header, largest_timestamp, verify_stored};
use jackdaw_storage::AbortedTxn;

use super::names::ObjectId;
use super::segment::{Block, EndState, Index, SegmentRef, TRAILER_LEN};
use crate::error::{Error, Result};

/// The size limit of a block with more than one batch. It equals the default of `max.partition.fetch.bytes`.
pub(crate) const BLOCK_BYTES: usize = 1 << 20;

/// The limit on the decompressed size of a batch whose records are read. For a larger batch, the header is used.
pub(crate) const DECOMPRESSED_MAX: usize = 128 << 20;

/// Describes the batches of an upload.
#[derive(Debug, Clone)]
pub struct NewSegment {
    /// The first offset that the object covers. Only the first batch may begin below it.
    pub base_offset: i64,
    /// The offset after the last one that the object covers.
    pub end_offset: i64,
    /// The size of the batches.
    pub bytes: u64,
    /// When the local segment was last written, in ms.
    pub written_ms: i64,
    /// Every aborted transaction that overlaps the batches, even if its marker is in a later segment.
    pub aborted: Vec<AbortedTxn>,
    /// The state of the log at `end_offset`.
    pub state: EndState,
}

/// Reads batches from `R` and returns the object that holds them.
pub(crate) struct SegmentWriter<R> {
    source: R,
    /// Complete once the footer has been encoded.
    segment: SegmentRef,
    index: Index,
    /// `None` once the footer has been encoded.
    state: Option<EndState>,
    /// The checksum of the last block so far.
    crc: Crc32c,
    /// The bytes read from `source`.
    position: u64,
    /// The current batch or the footer, of which `returned` bytes are in a part already.
    piece: Vec<u8>,
    returned: usize,
}

impl<R: Read> SegmentWriter<R> {
    pub(crate) fn new(id: ObjectId, new: NewSegment, source: R) -> Result<SegmentWriter<R>> {
        let NewSegment { base_offset, end_offset, bytes, written_ms, aborted, state } = new;
        if base_offset < 0 || end_offset <= base_offset {
            return Err(Error::Invalid(format!("cannot upload the empty offset range {base_offset} to {end_offset}")));
        }
        Ok(SegmentWriter {
            source,
            segment: SegmentRef {
                id,
                base_offset,
                end_offset,
                bytes,
                max_timestamp: -1,
                written_ms,
                last_epoch: -1,
                index_len: 0,
                state_len: 0,
            },
            index: Index { blocks: Vec::new(), aborted },
            state: Some(state),
            crc: Crc32c::default(),
            position: 0,
            piece: Vec::new(),
            returned: 0,
        })
    }

    /// An upper bound on the bytes that have not been returned yet.
    pub(crate) fn remaining_bound(&self) -> u64 {
        let footer = self.state.as_ref().map_or(0, |state| {
            // Any two adjacent blocks together exceed the block size.
            let blocks = 2 * (self.segment.bytes as usize / BLOCK_BYTES + 1);
            let entries = blocks + self.index.aborted.len() + state.epochs.len();
            32 * entries + state.producers.len() + TRAILER_LEN + 128
        });
        self.segment.bytes - self.position + (footer + self.piece.len() - self.returned) as u64
    }

    /// Returns the next `len` bytes of the object, or fewer at its end, in the memory of `part`.
    pub(crate) fn next_part(&mut self, len: usize, mut part: Vec<u8>) -> Result<Vec<u8>> {
        part.clear();
        part.reserve_exact(len);
        while part.len() < len && self.finished().is_none() {
            if self.returned == self.piece.len() {
                self.returned = 0;
                if self.position < self.segment.bytes { self.read_batch()? } else { self.encode_footer()? }
            }
            let taken = (self.piece.len() - self.returned).min(len - part.len());
            part.extend_from_slice(&self.piece[self.returned..self.returned + taken]);
            self.returned += taken;
        }
        Ok(part)
    }

    /// The object's entry for the manifest, once all of its bytes have been returned.
    pub(crate) fn finished(&self) -> Option<SegmentRef> {
        (self.state.is_none() && self.returned == self.piece.len()).then_some(self.segment)
    }

    fn read_batch(&mut self) -> Result<()> {
        let (position, base_offset) = (self.position, self.segment.base_offset);
        let invalid = |reason: &dyn Display| {
            Error::Invalid(format!("cannot upload the batch {position} bytes after offset {base_offset}: {reason}"))
        };
        self.piece.resize(HEADER_LEN, 0);
        self.source.read_exact(&mut self.piece).map_err(|error| invalid(&error))?;
        let len = Header::parse(&self.piece).map_err(|error| invalid(&error))?.size_in_bytes();
        if len as u64 > self.segment.bytes - position {
            return Err(invalid(&format!("its {len} bytes exceed the segment")));
        }
        self.piece.resize(len, 0);
        self.source.read_exact(&mut self.piece[HEADER_LEN..]).map_err(|error| invalid(&error))?;
        let header = verify_stored(&self.piece).map_err(|error| invalid(&error))?;

        // The CRC of a batch does not cover its base offset.
        let expected = self.index.blocks.last().map_or(base_offset, |block| block.end_offset)..self.segment.end_offset;
        let least_base = if position == 0 { 0 } else { expected.start };
        if header.base_offset() < least_base || !expected.contains(&header.last_offset()) {
            return Err(invalid(&format!("its offset {} is out of order", header.base_offset())));
        }
        let timestamp = max_timestamp(&header, &self.piece);
        if self.index.blocks.last().is_none_or(|block| block.len as usize + len > BLOCK_BYTES) {
            self.index.blocks.push(Block { position, len: 0, crc: 0, end_offset: 0, max_timestamp: -1 });
            self.crc = Crc32c::default();
        }
        self.crc.update(&self.piece);
        let block = self.index.blocks.last_mut().expect("a block was added if there was none");
        block.len += len as u32;
        block.crc = self.crc.finish();
        block.end_offset = header.last_offset() + 1;
        block.max_timestamp = block.max_timestamp.max(timestamp);
        self.segment.max_timestamp = self.segment.max_timestamp.max(timestamp);
        self.segment.last_epoch = header.leader_epoch();
        self.position += len as u64;
        Ok(())
    }

    fn encode_footer(&mut self) -> Result<()> {
        let index = self.index.encode(self.segment.id);
        let state = self.state.take().unwrap_or_default().encode(self.segment.id);
        let too_large = |_| Error::Invalid("cannot upload a segment whose footer exceeds 4 GiB".to_owned());
        self.segment.index_len = index.len().try_into().map_err(too_large)?;
        self.segment.state_len = state.len().try_into().map_err(too_large)?;
        self.piece = [index, state, self.segment.trailer()].concat();
        Ok(())
    }
}

/// The largest timestamp of a batch. Some producers omit it from the header.
fn max_timestamp(header: &Header<'_>, batch: &[u8]) -> i64 {
    if !header.is_unlabelled() {
        return header.max_timestamp();
    }
    largest_timestamp(batch, DECOMPRESSED_MAX).unwrap_or(-1).max(header.base_timestamp())
}
