//! Requests that are written field by field, for the versions that `kafka-protocol` lacks.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::{Client, wire};

/// A field of a version that is not flexible. An array is its count, followed by its elements.
#[derive(Clone, Copy, Debug)]
pub enum Field<'a> {
    I8(i8),
    I16(i16),
    I32(i32),
    I64(i64),
    Text(&'a str),
    /// A null string.
    Null,
}

pub fn encode(fields: &[Field<'_>]) -> Bytes {
    let mut out = BytesMut::new();
    for field in fields {
        match *field {
            Field::I8(value) => out.put_i8(value),
            Field::I16(value) => out.put_i16(value),
            Field::I32(value) => out.put_i32(value),
            Field::I64(value) => out.put_i64(value),
            Field::Text(text) => {
                out.put_i16(i16::try_from(text.len()).expect("a test's text is short"));
                out.put_slice(text.as_bytes());
            }
            Field::Null => out.put_i16(-1),
        }
    }
    out.freeze()
}

/// Sends a request, and returns the body of its response.
pub fn call(client: &mut Client, key: i16, version: i16, request: &[Field<'_>]) -> Bytes {
    client.send_frame(&[&wire::header(key, version, 77, 1)[..], &encode(request)].concat());
    let mut response = client.recv_frame();
    assert_eq!(response.get_i32(), 77, "the correlation id");
    response
}
