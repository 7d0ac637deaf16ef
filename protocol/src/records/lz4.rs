//! LZ4 frames as Kafka's Java clients read them: blocks that need no other (what is linked, they refuse), one frame, and
//! no look at the checksum of the content nor at what follows the end mark.
//!
//! ```text
//! magic u32 le | flags u8 | block size u8 | content size u64, if the flags say so | checksum of these but the magic u8
//! block: length u32 le, whose highest bit says "not compressed" | data | checksum u32, if the flags say so
//! end mark: a length of 0 | checksum of the content u32, if the flags say so
//! ```

use std::hash::Hasher;

use twox_hash::XxHash32;

use super::compression::{Codec, CompressionError};

const MAGIC: [u8; 4] = 0x184d_2204u32.to_le_bytes();
const VERSION: u8 = 0b0100_0000;
const VERSION_MASK: u8 = 0b1100_0000;
const INDEPENDENT: u8 = 1 << 5;
const BLOCK_CHECKSUMS: u8 = 1 << 4;
const CONTENT_SIZE: u8 = 1 << 3;
const CONTENT_CHECKSUM: u8 = 1 << 2;
const RESERVED: u8 = 0b11;
const NOT_COMPRESSED: u32 = 1 << 31;
/// A byte of a block gives at most so many.
const MAX_RATIO: usize = 255;

/// One frame, read block by block.
pub(super) struct Frame<'a> {
    rest: &'a [u8],
    flags: u8,
    block_max: usize,
    has_ended: bool,
    /// Whether it must be readable for Java clients. Stored batches need not be.
    is_strict: bool,
}

impl<'a> Frame<'a> {
    /// Reads the head of a frame. An error says what is wrong with it.
    pub(super) fn open(data: &'a [u8]) -> Result<Frame<'a>, String> {
        let frame = Frame::open_any(data)?;
        if frame.flags & INDEPENDENT == 0 {
            return Err(
                "the frame has linked blocks, which Kafka clients cannot read: write independent blocks".to_owned()
            );
        }
        Ok(Frame { is_strict: true, ..frame })
    }

    fn open_any(data: &'a [u8]) -> Result<Frame<'a>, String> {
        let short = || "the frame header is truncated".to_owned();
        let body = data.strip_prefix(&MAGIC).ok_or("not an lz4 frame")?;
        let (&[flags, sizes], _) = body.split_first_chunk::<2>().ok_or_else(short)?;
        if flags & VERSION_MASK != VERSION || flags & RESERVED != 0 {
            return Err(format!("unknown frame flags {flags:#010b}"));
        }
        let block_max = match sizes {
            0x40 => 64 << 10,
            0x50 => 256 << 10,
            0x60 => 1 << 20,
            0x70 => 4 << 20,
            _ => return Err(format!("unknown frame block size {sizes:#04x}")),
        };
        let described = if flags & CONTENT_SIZE == 0 { 2 } else { 10 };
        let (head, rest) = body.split_at_checked(described).ok_or_else(short)?;
        let (&checksum, rest) = rest.split_first().ok_or_else(short)?;
        if (xxh32(head) >> 8) as u8 != checksum {
            return Err("the checksum of the frame header is wrong".to_owned());
        }
        Ok(Frame { rest, flags, block_max, has_ended: false, is_strict: false })
    }

    /// Puts the next block at the front of `out`, which grows as far as it must; the block's length, 0 at the end.
    pub(super) fn next(&mut self, out: &mut Vec<u8>) -> Result<usize, String> {
        self.next_after(&[], out)
    }

    /// As [`Frame::next`]. A linked block may refer to the `earlier` output.
    fn next_after(&mut self, earlier: &[u8], out: &mut Vec<u8>) -> Result<usize, String> {
        let mut is_after_empty = false;
        loop {
            if self.has_ended {
                return Ok(0);
            }
            let claimed = u32::from_le_bytes(self.take()?);
            if claimed == 0 {
                self.has_ended = true;
                if self.flags & CONTENT_CHECKSUM != 0 {
                    self.take::<4>()?;
                }
                return Ok(0);
            }
            let length = (claimed & !NOT_COMPRESSED) as usize;
            if length > self.block_max {
                return Err(format!("a block of {length} bytes is larger than the frame allows"));
            }
            let (block, rest) = self.rest.split_at_checked(length).ok_or("a block is truncated")?;
            self.rest = rest;
            if self.flags & BLOCK_CHECKSUMS != 0 && xxh32(block) != u32::from_le_bytes(self.take()?) {
                return Err("the checksum of a block is wrong".to_owned());
            }
            let is_packed = claimed & NOT_COMPRESSED == 0;
            let room = if is_packed { self.block_max.min(length * MAX_RATIO) } else { length };
            if out.len() < room {
                out.resize(room, 0);
            }
            let unpacked = if is_packed && self.flags & INDEPENDENT == 0 {
                lz4_flex::block::decompress_into_with_dict(block, &mut out[..room], earlier)
                    .map_err(|e| e.to_string())?
            } else if is_packed {
                lz4_flex::block::decompress_into(block, &mut out[..room]).map_err(|e| e.to_string())?
            } else {
                out[..length].copy_from_slice(block);
                length
            };
            match unpacked {
                0 => is_after_empty = true,
                _ if is_after_empty && self.is_strict => {
                    return Err("data follows an empty block, at which Java clients stop reading".to_owned());
                }
                _ => return Ok(unpacked),
            }
        }
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let (taken, rest) = self.rest.split_first_chunk::<N>().ok_or("the frame has no end mark")?;
        self.rest = rest;
        Ok(*taken)
    }
}

/// Decompresses a frame, which may have linked blocks, into the empty `out`. The frame decoder of `lz4_flex` would
/// allocate up to 16 MiB for the block size that a header claims.
pub(super) fn decompress(data: &[u8], cap: usize, out: &mut Vec<u8>) -> Result<(), CompressionError> {
    let corrupt = |reason: String| Codec::Lz4.corrupt(&reason);
    let mut frame = Frame::open_any(data).map_err(corrupt)?;
    let first = frame.next(out).map_err(corrupt)?;
    out.truncate(first);
    let mut block = Vec::new();
    while out.len() <= cap {
        match frame.next_after(out, &mut block).map_err(corrupt)? {
            0 => return Ok(()),
            len => out.extend_from_slice(&block[..len]),
        }
    }
    Err(CompressionError::TooLarge { codec: Codec::Lz4, cap })
}

/// What the checksum of a frame header covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderChecksum {
    /// The frame descriptor.
    Standard,
    /// The frame's magic number too, as Kafka's clients compute it for message format 0 (KIP-57).
    WithMagic,
}

/// Replaces the checksum in the header of `frame`, unless that is truncated.
pub(super) fn set_header_checksum(frame: &mut [u8], covers: HeaderChecksum) {
    let has_size = frame.get(MAGIC.len()).is_some_and(|flags| flags & CONTENT_SIZE != 0);
    let at = MAGIC.len() + if has_size { 10 } else { 2 };
    let from = if covers == HeaderChecksum::Standard { MAGIC.len() } else { 0 };
    if at < frame.len() {
        frame[at] = (xxh32(&frame[from..at]) >> 8) as u8;
    }
}

fn xxh32(bytes: &[u8]) -> u32 {
    let mut hasher = XxHash32::with_seed(0);
    hasher.write(bytes);
    hasher.finish() as u32
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
