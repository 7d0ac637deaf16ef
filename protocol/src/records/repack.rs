//! The same records in another codec.

use super::batch::{ATTRIBUTES_AT, Batch, CODEC_MASK, CRC_AT, HEADER_LEN, LENGTH_END, MAX_TIMESTAMP_AT};
use super::compression::{Codec, CompressionError};
use super::decode::Decoded;
use crate::crc::crc32c;

/// The records of `decoded` in a batch of `codec`, whose largest timestamp is `max_timestamp`.
///
/// The records' bytes stay as they are, and so does the head but for the codec, the length, the largest timestamp and
/// the CRC: offsets, timestamps, headers and the producer's identity are those of the batch that came. `level` is in
/// the codec's own numbers, `None` for its default.
pub fn repack(
    decoded: &Decoded,
    codec: Codec,
    level: Option<i32>,
    max_timestamp: i64,
) -> Result<Batch, CompressionError> {
    let packed = match codec {
        Codec::None => None,
        codec => Some(codec.compress(decoded.body(), level)?),
    };
    let body = packed.as_deref().unwrap_or(decoded.body());
    let length = i32::try_from(HEADER_LEN - LENGTH_END + body.len())
        .map_err(|_| CompressionError::TooLarge { codec, cap: i32::MAX as usize })?;
    let header = decoded.batch().header();
    let mut out = Vec::with_capacity(HEADER_LEN + body.len());
    out.extend_from_slice(header.bytes());
    out.extend_from_slice(body);
    let attributes = (header.attributes() & !CODEC_MASK) | codec as i16;
    out[LENGTH_END - 4..LENGTH_END].copy_from_slice(&length.to_be_bytes());
    out[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.to_be_bytes());
    out[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8].copy_from_slice(&max_timestamp.to_be_bytes());
    let crc = crc32c(&out[ATTRIBUTES_AT..]);
    out[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    Ok(Batch::proven(out.into()))
}

#[cfg(test)]
mod tests;
