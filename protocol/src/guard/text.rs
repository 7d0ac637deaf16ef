//! Requests of clients that write another text encoding than UTF-8.
//!
//! Apache Kafka reads such text with U+FFFD in the place of what is no UTF-8, and goes on: a topic of that name cannot be, which
//! is its own error beside good ones, and a group may have it. So does the codec, once the body is written again.

use bytes::{BufMut, Bytes, BytesMut};

use super::error::Fault;
use super::walk::{self, Found, OddText};
use super::{GuardError, check_request, tables};
use crate::wire::put_varint;

/// Checks the body of a request as [`check_request`] does, and returns what its decoder may read: the body itself, or a copy
/// where text in it is not UTF-8.
#[inline]
pub fn readable_request(api_key: i16, version: i16, body: Bytes) -> Result<Bytes, GuardError> {
    match check_request(api_key, version, &body) {
        Ok(()) => Ok(body),
        Err(error) if error.fault == Fault::NotUtf8 => {
            with_text_replaced(api_key, version, &body).unwrap_or(Err(error))
        }
        Err(error) => Err(error),
    }
}

/// `None` if more is wrong with the body than its text.
#[cold]
fn with_text_replaced(api_key: i16, version: i16, body: &[u8]) -> Option<Result<Bytes, GuardError>> {
    let message = &tables::find(api_key)?.request;
    let is_flexible = version >= message.flexible;
    let mut found = Found::odd_texts_of(api_key, body);
    if is_flexible {
        walk::structure::<true>(message.fields, version, body, &mut found)?;
    } else {
        walk::structure::<false>(message.fields, version, body, &mut found)?;
    }
    let (mut written, mut done) = (BytesMut::with_capacity(body.len() + body.len() / 8), 0);
    for OddText { prefix, text } in found.odd_texts?.all {
        written.put_slice(body.get(done..prefix)?);
        done = text.end;
        let text = String::from_utf8_lossy(body.get(text)?);
        if is_flexible {
            put_varint(text.len() + 1, &mut written);
        } else {
            written.put_i16(i16::try_from(text.len()).ok()?);
        }
        written.put_slice(text.as_bytes());
    }
    written.put_slice(body.get(done..)?);
    let written = written.freeze();
    Some(check_request(api_key, version, &written).map(|()| written))
}
