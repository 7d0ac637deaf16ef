//! The envelope around everything but record batches: a magic number of 4 bytes, the u16 format number, the body, and the
//! CRC-32C of all that. Later formats keep the envelope, so that a release can distinguish them from corruption.

use bytes::{BufMut, Bytes, TryGetError};
use jackdaw_protocol::crc::crc32c;

use crate::error::{Error, Result};

/// The format number of the object layout.
pub const FORMAT: u16 = 1;

/// The bytes that the envelope adds to a body.
pub(crate) const ENVELOPE_LEN: usize = 10;

/// Wraps `body` with a magic number, the format number and a checksum.
pub fn seal(magic: [u8; 4], body: &[u8]) -> Bytes {
    seal_as(magic, FORMAT, body)
}

/// Like [`seal`], for a kind of object that has a later format.
pub(crate) fn seal_as(magic: [u8; 4], format: u16, body: &[u8]) -> Bytes {
    let mut sealed = Vec::with_capacity(body.len() + ENVELOPE_LEN);
    sealed.put_slice(&magic);
    sealed.put_u16(format);
    sealed.put_slice(body);
    let crc = crc32c(&sealed);
    sealed.put_u32(crc);
    sealed.into()
}

/// Verifies what [`seal`] wrote and returns the body. `key` names the object in errors.
pub(crate) fn unseal(magic: [u8; 4], key: &str, sealed: Bytes) -> Result<Bytes> {
    unseal_up_to(magic, FORMAT, key, sealed).map(|(_, body)| body)
}

/// Like [`unseal`], for formats up to `newest`. Returns the format too.
pub(crate) fn unseal_up_to(magic: [u8; 4], newest: u16, key: &str, sealed: Bytes) -> Result<(u16, Bytes)> {
    let Some((covered, crc)) = sealed.split_last_chunk::<4>().filter(|_| sealed.len() >= ENVELOPE_LEN) else {
        return Err(Error::corrupt(key, format!("it has only {} bytes", sealed.len())));
    };
    if crc32c(covered) != u32::from_be_bytes(*crc) {
        return Err(Error::corrupt(key, "the checksum does not match"));
    }
    if covered[..4] != magic {
        return Err(Error::corrupt(key, "it has the magic number of another kind of object"));
    }
    match u16::from_be_bytes([covered[4], covered[5]]) {
        format if (FORMAT..=newest).contains(&format) => Ok((format, sealed.slice(6..covered.len()))),
        format => Err(Error::Unsupported { key: key.to_owned(), format }),
    }
}

/// Why a body with a valid checksum cannot be decoded.
pub(crate) struct Malformed(pub(crate) &'static str);

impl From<TryGetError> for Malformed {
    fn from(_: TryGetError) -> Malformed {
        Malformed("it ends within a field")
    }
}

/// Unseals a body and decodes all of it with `parse`.
pub(crate) fn decode<T>(
    magic: [u8; 4],
    key: &str,
    sealed: Bytes,
    parse: impl FnOnce(&mut Bytes) -> Result<T, Malformed>,
) -> Result<T> {
    let mut body = unseal(magic, key, sealed)?;
    let value = parse(&mut body).map_err(|Malformed(reason)| Error::corrupt(key, reason))?;
    if body.is_empty() { Ok(value) } else { Err(Error::corrupt(key, "bytes follow its last field")) }
}

/// Writes a u32 count and the items.
pub(crate) fn put_list<T>(body: &mut Vec<u8>, items: &[T], put: impl Fn(&T, &mut Vec<u8>)) {
    body.put_u32(items.len() as u32);
    items.iter().for_each(|item| put(item, body));
}

/// Reads what [`put_list`] wrote. The list grows with the items that exist, not with the count.
pub(crate) fn get_list<T>(
    body: &mut Bytes,
    mut get: impl FnMut(&mut Bytes) -> Result<T, Malformed>,
) -> Result<Vec<T>, Malformed> {
    let mut items = Vec::new();
    for _ in 0..bytes::Buf::try_get_u32(body)? {
        items.push(get(body)?);
    }
    items.shrink_to_fit();
    Ok(items)
}
