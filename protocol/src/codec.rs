//! Generates the structs, the codec and the guard's shape of a message from one description.
//!
//! [`structs!`](crate::structs) describes structures, such as the records of an internal topic. `api!` describes the
//! request and response of an API, for [`crate::messages`].
//!
//! ```text
//! structs! {
//!     versions 0..=2, flexible 1;
//!     pub struct Member {
//!         id: StrBytes,
//!         epoch: i32 [since 1, ignorable] = -1,
//!         rack: Option<StrBytes> [since 2, tag 0] = None,
//!     }
//! }
//! ```
//!
//! Fields are listed in wire order. The type determines the encoding ([`Value`]), and the words in brackets are the
//! methods of [`Spec`]. As in Kafka's schemas, the default is zero or empty unless one is given, for an `Option` too.
//! A structure that is nested in another is encoded in the version of the outermost, so messages can share it.
//!
//! These decoders are safe without the guard: a claimed count reserves little memory until its elements have arrived.

mod macros;
pub mod packed;
mod spec;
mod value;

pub(crate) use macros::api;
pub use spec::{Spec, TagWriter, keep_unknown_tag, read_tag};
pub use value::{Format, Nullable, Sink, Value, read_varint};

pub use kafka_protocol::protocol::StrBytes;

use crate::guard::shape;
use crate::messages::{ByteBuf, Message};

/// What the macros' expansions need, so that other crates do not have to depend on it.
pub mod support {
    pub use std::collections::BTreeMap;

    pub use anyhow::Result;
    pub use bytes::Bytes;
    pub use pastey::paste;

    pub use crate::guard::shape::{Field, Holds};
    pub use crate::messages::{ByteBuf, ByteBufMut, Decodable, Encodable, Message, VersionRange};
}

/// A structure that [`structs!`](crate::structs) has generated.
pub trait Described: Value + Message {
    /// The first version with compact lengths and tagged fields.
    const FLEXIBLE: i16;
    /// The shapes of its fields.
    const FIELDS: &'static [shape::Field];
    /// Its shape as a whole message.
    const SHAPE: shape::Message = shape::Message {
        oldest: Self::VERSIONS.min,
        newest: Self::VERSIONS.max,
        flexible: Self::FLEXIBLE,
        fields: Self::FIELDS,
    };
}

/// Why a structure could not be decoded or encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{} {problem}", .field.unwrap_or("the message"))]
pub struct CodecError {
    /// The innermost field with the problem.
    pub field: Option<&'static str>,
    /// What is wrong with it.
    pub problem: Problem,
}

/// What is wrong with the field that a [`CodecError`] names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Problem {
    #[error("has no version {0}")]
    UnknownVersion(i16),
    #[error("reaches past the end")]
    Truncated,
    #[error("has an invalid length")]
    BadLength,
    #[error("must not be null")]
    Null,
    #[error("is not UTF-8")]
    NotUtf8,
    #[error("is too long to encode")]
    TooLong,
    #[error("is not valid for version {0}")]
    NotInVersion(i16),
}

impl From<Problem> for CodecError {
    #[inline]
    fn from(problem: Problem) -> CodecError {
        CodecError { field: None, problem }
    }
}

#[inline]
fn format<T: Described>(version: i16) -> Result<Format, CodecError> {
    if !(T::VERSIONS.min..=T::VERSIONS.max).contains(&version) {
        return Err(Problem::UnknownVersion(version).into());
    }
    Ok(Format { version, is_flexible: version >= T::FLEXIBLE })
}

/// Decodes a structure from the front of `buf`. Its `StrBytes` and `Bytes` share the memory of a [`bytes::Bytes`], and
/// are copied from a `&[u8]`.
#[inline]
pub fn decode<T: Described>(buf: &mut impl ByteBuf, version: i16) -> Result<T, CodecError> {
    T::read(buf, format::<T>(version)?)
}

/// Appends a structure to `out`.
#[inline]
pub fn encode<T: Described>(value: &T, out: &mut impl Sink, version: i16) -> Result<(), CodecError> {
    value.write(out, format::<T>(version)?)
}

/// The number of bytes that [`encode`] appends.
pub fn encoded_size<T: Described>(value: &T, version: i16) -> Result<usize, CodecError> {
    value::size(value, format::<T>(version)?)
}

#[cfg(test)]
mod tests;
