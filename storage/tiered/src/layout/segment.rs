//! The segment object: the record batches unchanged, then three sealed sections.
//!
//! | section | contents |
//! |---|---|
//! | index | the blocks (end offset, length, largest timestamp, CRC-32C), and every aborted transaction that overlaps the object |
//! | state | the leader epochs and the producer snapshot at the end of the object |
//! | trailer | the object's entry in the manifest, so that the object can be read without one |

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use jackdaw_protocol::crc::crc32c;
use jackdaw_storage::AbortedTxn;
use jackdaw_storage::inspect::EpochStart;

use super::envelope::{ENVELOPE_LEN, Malformed, decode, get_list, put_list, seal};
use super::names::ObjectId;
use crate::error::{Error, Result};

const INDEX_MAGIC: [u8; 4] = *b"JDIX";
const STATE_MAGIC: [u8; 4] = *b"JDST";
const TRAILER_MAGIC: [u8; 4] = *b"JDSG";

/// The size of the trailer.
pub(crate) const TRAILER_LEN: usize = ENVELOPE_LEN + 76;

/// A segment object, as a manifest lists it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentRef {
    /// Its name.
    pub id: ObjectId,
    /// The first offset that it covers.
    pub base_offset: i64,
    /// The offset after the last one that it covers.
    pub end_offset: i64,
    /// The size of its record batches.
    pub bytes: u64,
    /// The largest timestamp of its records in ms, or -1.
    pub max_timestamp: i64,
    /// When the local segment was last written, in ms.
    pub written_ms: i64,
    /// The leader epoch of its last batch, or -1.
    pub last_epoch: i32,
    /// The size of its index section.
    pub index_len: u32,
    /// The size of its state section.
    pub state_len: u32,
}

impl SegmentRef {
    /// The size of the whole object.
    pub fn object_len(&self) -> u64 {
        self.trailer_range().end
    }

    pub(crate) fn index_range(&self) -> Range<u64> {
        self.bytes..self.bytes.saturating_add(self.index_len.into())
    }

    pub(crate) fn state_range(&self) -> Range<u64> {
        let start = self.index_range().end;
        start..start.saturating_add(self.state_len.into())
    }

    pub(crate) fn trailer_range(&self) -> Range<u64> {
        let start = self.state_range().end;
        start..start.saturating_add(TRAILER_LEN as u64)
    }

    pub(crate) fn trailer(&self) -> Bytes {
        let mut body = Vec::new();
        self.put(&mut body);
        seal(TRAILER_MAGIC, &body)
    }

    pub(crate) fn from_trailer(key: &str, sealed: Bytes) -> Result<SegmentRef> {
        decode(TRAILER_MAGIC, key, sealed, SegmentRef::get)
    }

    pub(crate) fn put(&self, body: &mut Vec<u8>) {
        self.id.put(body);
        body.put_i64(self.base_offset);
        body.put_i64(self.end_offset);
        body.put_u64(self.bytes);
        body.put_i64(self.max_timestamp);
        body.put_i64(self.written_ms);
        body.put_i32(self.last_epoch);
        body.put_u32(self.index_len);
        body.put_u32(self.state_len);
    }

    pub(crate) fn get(body: &mut Bytes) -> Result<SegmentRef, Malformed> {
        Ok(SegmentRef {
            id: ObjectId::get(body)?,
            base_offset: body.try_get_i64()?,
            end_offset: body.try_get_i64()?,
            bytes: body.try_get_u64()?,
            max_timestamp: body.try_get_i64()?,
            written_ms: body.try_get_i64()?,
            last_epoch: body.try_get_i32()?,
            index_len: body.try_get_u32()?,
            state_len: body.try_get_u32()?,
        })
    }
}

/// Consecutive whole batches: the unit of checksums and of the cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Block {
    /// Where it begins in the object. This is derived from the lengths and not stored.
    pub(crate) position: u64,
    pub(crate) len: u32,
    pub(crate) crc: u32,
    /// The offset after its last batch.
    pub(crate) end_offset: i64,
    pub(crate) max_timestamp: i64,
}

impl Block {
    /// Checks downloaded bytes against the block's checksum.
    pub(crate) fn verify(&self, key: &str, bytes: &[u8]) -> Result<()> {
        if crc32c(bytes) == self.crc {
            return Ok(());
        }
        Err(Error::corrupt(key, format!("the checksum of the block at byte {} does not match", self.position)))
    }
}

/// The index section: all that a read needs besides the batches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Index {
    pub(crate) blocks: Vec<Block>,
    pub(crate) aborted: Vec<AbortedTxn>,
}

impl Index {
    /// Encodes the index of the object `id`. The name is included, so that an object under the wrong key is detected.
    pub(crate) fn encode(&self, id: ObjectId) -> Bytes {
        let mut body = Vec::new();
        id.put(&mut body);
        put_list(&mut body, &self.blocks, |block, body| {
            body.put_i64(block.end_offset);
            body.put_u32(block.len);
            body.put_i64(block.max_timestamp);
            body.put_u32(block.crc);
        });
        put_list(&mut body, &self.aborted, |txn, body| {
            body.put_i64(txn.producer_id);
            body.put_i64(txn.first_offset);
            body.put_i64(txn.last_offset);
            body.put_i64(txn.last_stable_offset);
        });
        seal(INDEX_MAGIC, &body)
    }

    /// Decodes the index of `segment`, and checks that its blocks cover exactly the object's batches.
    pub(crate) fn decode(key: &str, segment: &SegmentRef, sealed: Bytes) -> Result<Index> {
        decode(INDEX_MAGIC, key, sealed, |body| {
            if ObjectId::get(body)? != segment.id {
                return Err(Malformed("its index belongs to another object"));
            }
            let (mut position, mut offset) = (0, segment.base_offset);
            let blocks = get_list(body, |body| {
                let block = Block {
                    position,
                    end_offset: body.try_get_i64()?,
                    len: body.try_get_u32()?,
                    max_timestamp: body.try_get_i64()?,
                    crc: body.try_get_u32()?,
                };
                if block.len == 0 || block.end_offset <= offset || block.end_offset > segment.end_offset {
                    return Err(Malformed("a block is empty or out of order"));
                }
                (position, offset) = (position + u64::from(block.len), block.end_offset);
                Ok(block)
            })?;
            if position != segment.bytes {
                return Err(Malformed("its blocks do not add up to the size in the manifest"));
            }
            let aborted = get_list(body, |body| {
                Ok(AbortedTxn {
                    producer_id: body.try_get_i64()?,
                    first_offset: body.try_get_i64()?,
                    last_offset: body.try_get_i64()?,
                    last_stable_offset: body.try_get_i64()?,
                })
            })?;
            Ok(Index { blocks, aborted })
        })
    }

    /// The blocks that end after `offset`.
    pub(crate) fn blocks_from(&self, offset: i64) -> &[Block] {
        &self.blocks[self.blocks.partition_point(|block| block.end_offset <= offset)..]
    }

    /// The aborted transactions that overlap `offsets`.
    pub(crate) fn aborted_in(&self, offsets: Range<i64>) -> Vec<AbortedTxn> {
        let overlaps = |txn: &&AbortedTxn| txn.last_offset >= offsets.start && txn.first_offset < offsets.end;
        self.aborted.iter().filter(overlaps).copied().collect()
    }

    /// The heap memory that the index occupies.
    pub(crate) fn memory(&self) -> usize {
        size_of_val(self.blocks.as_slice()) + size_of_val(self.aborted.as_slice())
    }
}

/// What a replica needs to continue the log at the end of a segment object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndState {
    /// The whole history of leader epochs up to the end of the object.
    pub epochs: Vec<EpochStart>,
    /// The producer snapshot at the end of the object. This crate does not interpret it.
    pub producers: Bytes,
}

impl EndState {
    pub(crate) fn encode(&self, id: ObjectId) -> Bytes {
        let mut body = Vec::new();
        id.put(&mut body);
        put_list(&mut body, &self.epochs, |start, body| {
            body.put_i32(start.epoch);
            body.put_i64(start.start_offset);
        });
        body.put_slice(&self.producers);
        seal(STATE_MAGIC, &body)
    }

    pub(crate) fn decode(key: &str, id: ObjectId, sealed: Bytes) -> Result<EndState> {
        decode(STATE_MAGIC, key, sealed, |body| {
            if ObjectId::get(body)? != id {
                return Err(Malformed("its state belongs to another object"));
            }
            let epochs = get_list(body, |body| {
                Ok(EpochStart { epoch: body.try_get_i32()?, start_offset: body.try_get_i64()? })
            })?;
            Ok(EndState { epochs, producers: std::mem::take(body) })
        })
    }
}
