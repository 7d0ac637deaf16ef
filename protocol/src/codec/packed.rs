//! The encoding of [our own tagged fields](crate::extensions::fields), whose values have no lengths or counts.
//!
//! Numbers are big-endian, and a list or a text reaches to the end of its field. A reader ignores the bytes after a value, so a
//! later release may append to a structure that is not in a list.

use bytes::Bytes;
use serde::de::{DeserializeOwned, Error as _};

use super::{CodecError, Problem};

/// The type of such a field, or of a part of it.
pub trait Packed: Sized {
    /// The size of its fixed part, which the guard requires.
    const MIN_BYTES: usize = 0;

    /// Appends the encoded value to `out`.
    fn pack(&self, out: &mut Vec<u8>);
    /// Decodes a value from the front of `input`.
    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError>;

    /// The encoded value.
    fn to_packed(&self) -> Bytes {
        let mut out = Vec::with_capacity(Self::MIN_BYTES);
        self.pack(&mut out);
        out.into()
    }
}

/// Implements [`Packed`] for types of a fixed size, given their conversions from and to an array of bytes.
macro_rules! fixed {
    ($($($type:ty),+: $from:expr, $to:expr;)*) => {$($(
        impl Packed for $type {
            const MIN_BYTES: usize = size_of::<Self>();

            fn pack(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&$to(*self));
            }

            fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
                let bytes = input.split_off(..Self::MIN_BYTES).and_then(<[u8]>::first_chunk);
                bytes.copied().map($from).ok_or(Problem::Truncated.into())
            }
        }
    )+)*};
}

fixed! {
    i8, u8, u16, i32, u32, i64, u64: Self::from_be_bytes, Self::to_be_bytes;
    uuid::Uuid: Self::from_bytes, Self::into_bytes;
    bool: |[byte]: [u8; 1]| byte == 1, |is_set| [u8::from(is_set)];
    (): |[]: [u8; 0]| (), |()| [];
}

impl<A: Packed, B: Packed> Packed for (A, B) {
    const MIN_BYTES: usize = A::MIN_BYTES + B::MIN_BYTES;

    fn pack(&self, out: &mut Vec<u8>) {
        self.0.pack(out);
        self.1.pack(out);
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        Ok((A::unpack(input)?, B::unpack(input)?))
    }
}

/// `T` has a fixed size, and begins with a number that is not negative. `None` is -1 in each of its numbers.
impl<T: Packed> Packed for Option<T> {
    const MIN_BYTES: usize = T::MIN_BYTES;

    fn pack(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.pack(out),
            None => out.resize(out.len() + T::MIN_BYTES, 0xff),
        }
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        let mut bytes = input.split_off(..T::MIN_BYTES).ok_or(Problem::Truncated)?;
        Ok(if matches!(bytes, [0x80..=0xff, ..]) { None } else { T::unpack(&mut bytes).ok() })
    }
}

/// `T` has a fixed size. An entry that is incomplete or out of range is left out.
impl<T: Packed> Packed for Vec<T> {
    fn pack(&self, out: &mut Vec<u8>) {
        self.iter().for_each(|entry| entry.pack(out));
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        const { assert!(T::MIN_BYTES > 0, "the entries of a list have a fixed size") };
        Ok(std::mem::take(input).chunks_exact(T::MIN_BYTES).flat_map(|mut entry| T::unpack(&mut entry)).collect())
    }
}

impl Packed for String {
    fn pack(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_bytes());
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        Ok(String::from_utf8_lossy(std::mem::take(input)).into_owned())
    }
}

/// A value whose type is in another crate. It is parsed only if it has at most `MAX_BYTES`.
#[derive(Debug, PartialEq, Eq)]
pub struct Json<const MAX_BYTES: usize = { usize::MAX }>(Vec<u8>);

impl<const MAX_BYTES: usize> Json<MAX_BYTES> {
    /// Serializes `value`.
    pub fn of(value: &impl serde::Serialize) -> Self {
        Json(serde_json::to_vec(value).unwrap_or_default())
    }

    /// Deserializes the value. Fails if it is malformed or too long.
    pub fn parse<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        if self.0.len() > MAX_BYTES {
            return Err(serde_json::Error::invalid_length(self.0.len(), &&*format!("at most {MAX_BYTES} bytes")));
        }
        serde_json::from_slice(&self.0)
    }
}

impl<const MAX_BYTES: usize> Packed for Json<MAX_BYTES> {
    fn pack(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        Ok(Json(std::mem::take(input).to_vec()))
    }
}
