//! The types that a field can have, and their encodings.
//!
//! The codecs of strings are not inlined: a copy for each of hundreds of fields takes long to compile.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use uuid::Uuid;

use super::{CodecError, Problem};
use crate::guard::shape::{Holds, Scalar};
use crate::messages::{BrokerId, ByteBuf, GroupId, ProducerId, StrBytes, TopicName, TransactionalId};

/// The most elements that an array reserves memory for before it has decoded them.
const MAX_RESERVED: usize = 1024;

/// How the outermost structure is encoded.
#[derive(Debug, Clone, Copy)]
pub struct Format {
    /// Its version.
    pub version: i16,
    /// Whether lengths are compact and structures end with tagged fields.
    pub is_flexible: bool,
}

/// The destination of an encoder.
pub trait Sink {
    /// Appends bytes. A bytes field arrives as one slice, which [`crate::splice::Parts`] relies on.
    fn append(&mut self, bytes: &[u8]);
}

impl<B: BufMut> Sink for B {
    #[inline]
    fn append(&mut self, bytes: &[u8]) {
        self.put_slice(bytes);
    }
}

struct Counter(usize);

impl Sink for Counter {
    #[inline]
    fn append(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }
}

pub(super) fn size(value: &impl Value, format: Format) -> Result<usize, CodecError> {
    let mut counter = Counter(0);
    value.write(&mut counter, format)?;
    Ok(counter.0)
}

/// The type of a field.
pub trait Value: Default + PartialEq {
    /// Its shape, for the guard.
    const HOLDS: Holds;
    /// Whether it can be null.
    const IS_NULLABLE: bool = false;

    /// The value of a field whose description has no default.
    #[inline]
    fn initial() -> Self {
        Self::default()
    }

    /// Decodes a value from the front of `buf`.
    fn read<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Self, CodecError>;

    /// Appends the value to `out`.
    fn write<S: Sink>(&self, out: &mut S, format: Format) -> Result<(), CodecError>;
}

/// A type that a field can have in an `Option`. The provided methods are those of a structure, which follows a marker byte.
pub trait Nullable: Value {
    /// Decodes a value or null.
    fn read_nullable<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Option<Self>, CodecError> {
        if i8::read(buf, format)? > 0 { Self::read(buf, format).map(Some) } else { Ok(None) }
    }

    /// Appends a value or null.
    fn write_nullable<S: Sink>(value: Option<&Self>, out: &mut S, format: Format) -> Result<(), CodecError> {
        out.append(&[if value.is_some() { 1 } else { 0xff }]);
        value.map_or(Ok(()), |value| value.write(out, format))
    }
}

impl<T: Nullable> Value for Option<T> {
    const HOLDS: Holds = T::HOLDS;
    const IS_NULLABLE: bool = true;

    #[inline]
    fn initial() -> Self {
        Some(T::default())
    }

    #[inline]
    fn read<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Self, CodecError> {
        T::read_nullable(buf, format)
    }

    #[inline]
    fn write<S: Sink>(&self, out: &mut S, format: Format) -> Result<(), CodecError> {
        T::write_nullable(self.as_ref(), out, format)
    }
}

macro_rules! scalars {
    ($($type:ty: $scalar:ident, $get:ident, $from_wire:expr, $to_wire:expr;)*) => {$(
        impl Value for $type {
            const HOLDS: Holds = Holds::Scalar(Scalar::$scalar);

            #[inline]
            fn read<B: ByteBuf>(buf: &mut B, _: Format) -> Result<Self, CodecError> {
                buf.$get().map($from_wire).map_err(|_| Problem::Truncated.into())
            }

            #[inline]
            fn write<S: Sink>(&self, out: &mut S, _: Format) -> Result<(), CodecError> {
                out.append(&$to_wire(*self).to_be_bytes());
                Ok(())
            }
        }
    )*};
}

scalars! {
    bool: Bool, try_get_u8, |byte| byte != 0, u8::from;
    i8: Int8, try_get_i8, i8::from, i8::from;
    i16: Int16, try_get_i16, i16::from, i16::from;
    u16: Uint16, try_get_u16, u16::from, u16::from;
    i32: Int32, try_get_i32, i32::from, i32::from;
    i64: Int64, try_get_i64, i64::from, i64::from;
    f64: Float64, try_get_f64, f64::from, f64::from;
    Uuid: Uuid, try_get_u128, Uuid::from_u128, uuid_bits;
    BrokerId: Int32, try_get_i32, BrokerId, i32::from;
    ProducerId: Int64, try_get_i64, ProducerId, i64::from;
}

#[inline]
fn uuid_bits(uuid: Uuid) -> u128 {
    uuid.as_u128()
}

/// The methods of [`Value`] for a type whose length can mean null.
macro_rules! not_null {
    () => {
        #[inline]
        fn read<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Self, CodecError> {
            Self::read_nullable(buf, format)?.ok_or(Problem::Null.into())
        }

        #[inline]
        fn write<S: Sink>(&self, out: &mut S, format: Format) -> Result<(), CodecError> {
            Self::write_nullable(Some(self), out, format)
        }
    };
}

macro_rules! strings {
    ($($type:ty: $from_wire:expr;)*) => {$(
        impl Value for $type {
            const HOLDS: Holds = Holds::String;
            not_null!();
        }

        impl Nullable for $type {
            #[inline(never)]
            fn read_nullable<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Option<Self>, CodecError> {
                let Some(len) = read_length(buf, Width::Int16, format)? else { return Ok(None) };
                StrBytes::from_utf8(buf.get_bytes(len)).map($from_wire).map(Some).map_err(|_| Problem::NotUtf8.into())
            }

            #[inline]
            fn write_nullable<S: Sink>(value: Option<&Self>, out: &mut S, format: Format) -> Result<(), CodecError> {
                write_bytes(value.map(|text| text.as_bytes()), out, Width::Int16, format)
            }
        }
    )*};
}

strings! {
    StrBytes: StrBytes::from;
    GroupId: GroupId;
    TopicName: TopicName;
    TransactionalId: TransactionalId;
    Arc<str>: |text| Arc::from(text.as_str());
}

impl Value for Bytes {
    const HOLDS: Holds = Holds::Bytes;
    not_null!();
}

impl Nullable for Bytes {
    #[inline]
    fn read_nullable<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Option<Self>, CodecError> {
        Ok(read_length(buf, Width::Int32, format)?.map(|len| buf.get_bytes(len)))
    }

    #[inline]
    fn write_nullable<S: Sink>(value: Option<&Self>, out: &mut S, format: Format) -> Result<(), CodecError> {
        write_bytes(value.map(|bytes| &bytes[..]), out, Width::Int32, format)
    }
}

impl<T: Value> Value for Vec<T> {
    const HOLDS: Holds = match T::HOLDS {
        Holds::Scalar(scalar) => Holds::Scalars(scalar),
        Holds::String if !T::IS_NULLABLE => Holds::Strings,
        // `Spec::shape` computes `least`, which depends on the field's versions.
        Holds::Object(fields) if !T::IS_NULLABLE => Holds::Array { fields, least: 1 },
        _ => panic!("an array holds numbers, strings or structures, and no null"),
    };
    not_null!();
}

impl<T: Value> Nullable for Vec<T> {
    fn read_nullable<B: ByteBuf>(buf: &mut B, format: Format) -> Result<Option<Self>, CodecError> {
        let Some(count) = read_length(buf, Width::Int32, format)? else { return Ok(None) };
        let mut elements = Vec::with_capacity(count.min(MAX_RESERVED));
        for _ in 0..count {
            elements.push(T::read(buf, format)?);
        }
        Ok(Some(elements))
    }

    fn write_nullable<S: Sink>(value: Option<&Self>, out: &mut S, format: Format) -> Result<(), CodecError> {
        write_length(value.map(Vec::len), out, Width::Int32, format)?;
        for element in value.map_or(&[][..], Vec::as_slice) {
            element.write(out, format)?;
        }
        Ok(())
    }
}

/// The width of a length in versions that are not flexible.
#[derive(Clone, Copy)]
enum Width {
    Int16,
    Int32,
}

/// Reads a length or count, which is at most the number of bytes that remain; `None` for null.
fn read_length<B: ByteBuf>(buf: &mut B, width: Width, format: Format) -> Result<Option<usize>, CodecError> {
    let len = match width {
        _ if format.is_flexible => i64::from(read_varint(buf)?) - 1,
        Width::Int16 => i16::read(buf, format)?.into(),
        Width::Int32 => i32::read(buf, format)?.into(),
    };
    match usize::try_from(len) {
        Ok(len) if len <= buf.remaining() => Ok(Some(len)),
        Ok(_) => Err(Problem::Truncated.into()),
        Err(_) if len == -1 => Ok(None),
        Err(_) => Err(Problem::BadLength.into()),
    }
}

fn write_length<S: Sink>(len: Option<usize>, out: &mut S, width: Width, format: Format) -> Result<(), CodecError> {
    let len = len.map_or(Ok(-1), i32::try_from).map_err(|_| Problem::TooLong)?;
    match width {
        _ if format.is_flexible => write_varint(len.cast_unsigned().wrapping_add(1), out),
        Width::Int16 => out.append(&i16::try_from(len).map_err(|_| Problem::TooLong)?.to_be_bytes()),
        Width::Int32 => out.append(&len.to_be_bytes()),
    }
    Ok(())
}

#[inline(never)]
fn write_bytes<S: Sink>(bytes: Option<&[u8]>, out: &mut S, width: Width, format: Format) -> Result<(), CodecError> {
    write_length(bytes.map(<[u8]>::len), out, width, format)?;
    if let Some(bytes) = bytes {
        out.append(bytes);
    }
    Ok(())
}

/// Reads an unsigned variable-length integer of at most 32 bits.
#[inline]
pub fn read_varint<B: ByteBuf>(buf: &mut B) -> Result<u32, CodecError> {
    let mut value = 0_u64;
    for i in 0..5 {
        let byte = buf.try_get_u8().map_err(|_| Problem::Truncated)?;
        value |= u64::from(byte & 0x7f) << (7 * i);
        if byte < 0x80 {
            return u32::try_from(value).map_err(|_| Problem::BadLength.into());
        }
    }
    Err(Problem::BadLength.into())
}

#[inline]
pub(super) fn write_varint<S: Sink>(mut value: u32, out: &mut S) {
    while value >= 0x80 {
        out.append(&[value as u8 | 0x80]);
        value >>= 7;
    }
    out.append(&[value as u8]);
}
