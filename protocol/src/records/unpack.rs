//! What a batch's compressed records hold, piece by piece: it takes the memory of one piece, however much that is in all.
//!
//! Kafka's Java clients decide what is taken and what is refused, since they have to read it.

use std::cell::Cell;
use std::io::Read;
use std::sync::{Mutex, MutexGuard, PoisonError};

use zstd::zstd_safe::{DCtx, DParameter, InBuffer, OutBuffer, ResetDirective, get_error_name, get_frame_content_size};

use super::compression::{Codec, CompressionError, GzipMembers, SNAPPY_MAX_RATIO, SnappyBlocks};
use super::lz4::Frame;

/// The most that a stream gives at once.
const STREAM_PIECE: usize = 64 << 10;
/// Batches that need more memory than this at once are unpacked by one thread at a time, so that many cannot take all
/// there is.
const LARGE: usize = 8 << 20;
/// zstd looks back at most so many bytes, as a power of two: without asking, and ever.
const ZSTD_WINDOW_LOG: u32 = 23;
const ZSTD_WINDOW_LOG_MAX: u32 = 27;
/// Memory of a decompressor that a thread keeps for the next batch.
const ZSTD_KEPT: usize = 4 << 20;

const _: () = assert!(LARGE == 1 << ZSTD_WINDOW_LOG);

static ALONE: Mutex<()> = Mutex::new(());

thread_local! {
    static ZSTD: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// Compressed records on their way out.
pub(super) struct Unpacking<'a> {
    codec: Codec,
    source: Source<'a>,
    /// The most that may come out; with little, nobody is waited for.
    cap: usize,
    unpacked: usize,
    alone: Option<MutexGuard<'static, ()>>,
}

enum Source<'a> {
    Gzip(Box<GzipMembers<'a>>),
    Snappy(SnappyBlocks<'a>),
    Lz4(Frame<'a>),
    Zstd {
        context: ZstdContext,
        input: InBuffer<'a>,
        is_whole: bool,
    },
    /// Not compressed: never asked for, and empty.
    None,
}

impl<'a> Unpacking<'a> {
    /// Begins to unpack `data` to at most `cap` bytes.
    pub(super) fn new(codec: Codec, data: &'a [u8], cap: usize) -> Result<Unpacking<'a>, CompressionError> {
        let mut unpacking = Unpacking { codec, source: Source::None, cap, unpacked: 0, alone: None };
        unpacking.source = match codec {
            Codec::None => Source::None,
            Codec::Gzip => Source::Gzip(Box::new(GzipMembers::new(data))),
            Codec::Snappy => Source::Snappy(SnappyBlocks::new(data)),
            Codec::Lz4 => Source::Lz4(Frame::open(data).map_err(|reason| codec.corrupt(&reason))?),
            Codec::Zstd => {
                let is_large = zstd_window(data) > LARGE as u64;
                if is_large {
                    unpacking.ask_for(usize::MAX)?;
                }
                let context = ZstdContext::new(is_large).map_err(|reason| codec.corrupt(&reason))?;
                Source::Zstd { context, input: InBuffer::around(data), is_whole: false }
            }
        };
        Ok(unpacking)
    }

    /// Puts the next piece at the front of `out`, which grows as far as it must; the piece's length, 0 at the end.
    pub(super) fn next(&mut self, out: &mut Vec<u8>) -> Result<usize, CompressionError> {
        let codec = self.codec;
        if matches!(self.source, Source::Gzip(_) | Source::Zstd { .. }) && out.len() < STREAM_PIECE {
            out.resize(STREAM_PIECE, 0);
        }
        let piece = match &mut self.source {
            Source::Gzip(decoder) => decoder.read(out).map_err(|e| codec.corrupt(&e))?,
            Source::Zstd { context, input, is_whole } => {
                context.next(input, is_whole, out).map_err(|reason| codec.corrupt(&reason))?
            }
            Source::Lz4(frame) => frame.next(out).map_err(|reason| codec.corrupt(&reason))?,
            Source::Snappy(_) => self.next_of_snappy(out)?,
            Source::None => 0,
        };
        self.unpacked += piece;
        if self.unpacked > self.cap { Err(self.too_large()) } else { Ok(piece) }
    }

    fn too_large(&self) -> CompressionError {
        CompressionError::TooLarge { codec: self.codec, cap: self.cap }
    }

    /// To be called before so much memory is taken at once.
    fn ask_for(&mut self, bytes: usize) -> Result<(), CompressionError> {
        if bytes > LARGE && self.alone.is_none() {
            if self.cap <= LARGE {
                return Err(self.too_large());
            }
            // It guards nothing that a panic could have left half done.
            self.alone = Some(ALONE.lock().unwrap_or_else(PoisonError::into_inner));
        }
        Ok(())
    }

    fn next_of_snappy(&mut self, out: &mut Vec<u8>) -> Result<usize, CompressionError> {
        // An empty block is not the end: consumers read the blocks after it.
        while let Source::Snappy(blocks) = &mut self.source
            && let Some(block) = blocks.next()?
        {
            let length = self.snappy_block(block, out)?;
            if length > 0 {
                return Ok(length);
            }
        }
        Ok(0)
    }

    fn snappy_block(&mut self, block: &[u8], out: &mut Vec<u8>) -> Result<usize, CompressionError> {
        let corrupt = |reason: &dyn std::fmt::Display| Codec::Snappy.corrupt(reason);
        let claimed = snap::raw::decompress_len(block).map_err(|e| corrupt(&e))?;
        if claimed > self.cap - self.unpacked {
            return Err(self.too_large());
        }
        if claimed > block.len().saturating_mul(SNAPPY_MAX_RATIO) {
            return Err(corrupt(&format_args!("{} bytes claim to hold {claimed}", block.len())));
        }
        self.ask_for(claimed)?;
        if out.len() < claimed {
            out.resize(claimed, 0);
        }
        snap::raw::Decoder::new().decompress(block, &mut out[..claimed]).map_err(|e| corrupt(&e))
    }
}

/// How far the first frame's decompressor has to look back.
fn zstd_window(data: &[u8]) -> u64 {
    const SINGLE_SEGMENT: u8 = 1 << 5;
    match data.get(4..6) {
        Some(&[descriptor, _]) if descriptor & SINGLE_SEGMENT != 0 => {
            get_frame_content_size(data).ok().flatten().unwrap_or(0)
        }
        Some(&[_, window]) => {
            let base = 1u64 << (10 + (window >> 3));
            base + base / 8 * u64::from(window & 7)
        }
        _ => 0,
    }
}

/// A decompressor that goes back to its thread afterwards.
struct ZstdContext(Option<DCtx<'static>>);

impl ZstdContext {
    fn new(is_large: bool) -> Result<ZstdContext, &'static str> {
        let mut context = ZSTD.take().or_else(DCtx::try_create).ok_or("cannot allocate a decompressor")?;
        let log = if is_large { ZSTD_WINDOW_LOG_MAX } else { ZSTD_WINDOW_LOG };
        context
            .reset(ResetDirective::SessionOnly)
            .and_then(|_| context.set_parameter(DParameter::WindowLogMax(log)))
            .map_err(get_error_name)?;
        Ok(ZstdContext(Some(context)))
    }

    /// Frames may follow one another; `is_whole` when the last one has ended.
    fn next(&mut self, input: &mut InBuffer<'_>, is_whole: &mut bool, out: &mut [u8]) -> Result<usize, &'static str> {
        let Some(context) = &mut self.0 else { return Ok(0) };
        let mut out = OutBuffer::around(out);
        loop {
            let is_at_end = input.pos() == input.src.len();
            if is_at_end && *is_whole {
                return Ok(0);
            }
            let wanted = context.decompress_stream(&mut out, input).map_err(get_error_name)?;
            *is_whole = wanted == 0;
            if out.pos() > 0 {
                return Ok(out.pos());
            }
            if is_at_end && !*is_whole {
                return Err("the data is truncated");
            }
        }
    }
}

impl Drop for ZstdContext {
    fn drop(&mut self) {
        ZSTD.set(self.0.take().filter(|context| context.sizeof() <= ZSTD_KEPT));
    }
}

#[cfg(test)]
mod tests;
