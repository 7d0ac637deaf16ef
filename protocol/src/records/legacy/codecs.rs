//! Compression for conversions, which decompress and compress every byte.

use std::borrow::Cow;
use std::cell::Cell;

use flate2::{Compress, Compression, FlushCompress, Status};

use super::Magic;
use crate::records::compression::{Codec, CompressionError};
use crate::records::lz4::{HeaderChecksum, set_header_checksum};
use crate::records::unpack::Unpacking;

/// Deflate, no flags, no time, an unknown system (RFC 1952).
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// What compressed bytes are for. The value is the gzip level: the default, 6, would take most of a conversion's time.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Response = 1,
    Log = 2,
}

thread_local! {
    /// One compressor for each [`Purpose`]. Creating one costs about as much as compressing a small batch.
    static DEFLATE: [Cell<Option<Compress>>; 2] = const { [Cell::new(None), Cell::new(None)] };
}

/// Appends `data`, compressed, to `out`.
pub(super) fn compress(codec: Codec, data: &[u8], purpose: Purpose, out: &mut Vec<u8>) -> Result<(), CompressionError> {
    if codec != Codec::Gzip {
        return codec.compress_into(data, None, out);
    }
    let slot = purpose as usize - 1;
    let kept = DEFLATE.with(|kept| kept[slot].take());
    let mut deflate = kept.unwrap_or_else(|| Compress::new(Compression::new(purpose as u32), false));
    out.extend_from_slice(&GZIP_HEADER);
    let mut status = Status::Ok;
    while status != Status::StreamEnd {
        let rest = &data[deflate.total_in() as usize..];
        // The fastest level takes up to nine bits for a byte.
        out.reserve(rest.len() + rest.len() / 8 + 1024);
        status = deflate
            .compress_vec(rest, out, FlushCompress::Finish)
            .map_err(|error| CompressionError::Failed { codec, reason: error.to_string() })?;
    }
    out.extend_from_slice(&crc32fast::hash(data).to_le_bytes());
    out.extend_from_slice(&(data.len() as u32).to_le_bytes());
    deflate.reset();
    DEFLATE.with(|kept| kept[slot].set(Some(deflate)));
    Ok(())
}

/// Buffers for decompression, which keep their memory from call to call.
#[derive(Default)]
pub(super) struct Decompressor {
    piece: Vec<u8>,
    whole: Vec<u8>,
}

impl Decompressor {
    /// Decompresses `data` to at most `cap` bytes. It accepts exactly what the validation of produced batches accepts.
    pub(super) fn decompress(&mut self, codec: Codec, data: &[u8], cap: usize) -> Result<&[u8], CompressionError> {
        let mut unpacking = Unpacking::new(codec, data, cap)?;
        self.whole.clear();
        loop {
            match unpacking.next(&mut self.piece)? {
                0 => return Ok(&self.whole),
                length => self.whole.extend_from_slice(&self.piece[..length]),
            }
        }
    }
}

/// The value of a wrapper in its codec's standard form. Like Kafka, this ignores the lz4 header checksum of magic 0 (KIP-57).
pub(super) fn standard_form(magic: Magic, codec: Codec, value: &[u8]) -> Cow<'_, [u8]> {
    let mut value = Cow::Borrowed(value);
    if (magic, codec) == (Magic::V0, Codec::Lz4) {
        set_header_checksum(value.to_mut(), HeaderChecksum::Standard);
    }
    value
}
