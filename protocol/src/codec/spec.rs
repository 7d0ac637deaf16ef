//! What a description states about a field other than its type, and the tagged section of a structure (KIP-482).

use std::collections::BTreeMap;

use bytes::Bytes;

use super::value::{self, Format, Sink, Value, read_varint, write_varint};
use super::{CodecError, Problem};
use crate::guard::shape::{Field, Holds};
use crate::messages::ByteBuf;

/// The name, versions and tag of a field.
#[derive(Debug, Clone, Copy)]
pub struct Spec {
    name: &'static str,
    since: i16,
    until: i16,
    null_since: i16,
    tag: i32,
    is_ignorable: bool,
}

/// The words of a description.
impl Spec {
    /// The first version that has the field.
    pub const fn since(self, since: i16) -> Spec {
        Spec { since, ..self }
    }

    /// The last version that has the field.
    pub const fn until(self, until: i16) -> Spec {
        Spec { until, ..self }
    }

    /// The first version in which the guard accepts null for an `Option`. Without it, all versions do.
    pub const fn nullable_since(self, null_since: i16) -> Spec {
        Spec { null_since, ..self }
    }

    /// The field is tagged, and is omitted when it has its default. Tagged fields must be listed by ascending tag.
    pub const fn tag(self, tag: i32) -> Spec {
        Spec { tag, ..self }
    }

    /// A version without the field drops its value. Otherwise, encoding fails unless the field has its default.
    pub const fn ignorable(self) -> Spec {
        Spec { is_ignorable: true, ..self }
    }
}

/// What the generated code calls.
impl Spec {
    /// An untagged field that every version has.
    pub const fn new(name: &'static str) -> Spec {
        Spec { name, since: 0, until: i16::MAX, null_since: 0, tag: -1, is_ignorable: false }
    }

    /// The field as the guard sees it, if its type is `T`.
    pub const fn shape<T: Value>(self) -> Field {
        assert!(T::IS_NULLABLE || self.null_since == 0, "only an Option can be null");
        let null_since = if T::IS_NULLABLE { self.null_since } else { i16::MAX };
        let Spec { name, since, until, tag, .. } = self;
        let field = Field { name, since, until, null_since, tag, holds: T::HOLDS };
        match T::HOLDS {
            Holds::Array { fields, .. } => field.of(fields),
            Holds::Object(_) if self.null_since > since => {
                panic!("a structure is nullable in all its versions or none")
            }
            _ => field,
        }
    }

    /// Fails the compilation unless the tags ascend.
    pub const fn check_tags(fields: &[Field]) {
        let (mut last, mut i) = (-1, 0);
        while i < fields.len() {
            if fields[i].tag >= 0 {
                assert!(fields[i].tag > last, "tagged fields must be listed by ascending tag");
                last = fields[i].tag;
            }
            i += 1;
        }
    }

    /// Whether the field belongs to the tagged section.
    pub const fn is_tagged(self) -> bool {
        self.tag >= 0
    }

    /// Whether every version has the field, outside the tagged section.
    pub const fn is_unconditional(self) -> bool {
        !self.is_tagged() && self.since == 0 && self.until == i16::MAX
    }

    #[inline]
    const fn is_in(self, format: Format) -> bool {
        self.since <= format.version && format.version <= self.until && (self.tag < 0 || format.is_flexible)
    }

    /// Whether this version has the field, outside the tagged section.
    #[inline]
    pub const fn is_untagged_in(self, format: Format) -> bool {
        self.tag < 0 && self.is_in(format)
    }

    /// Whether this version has the field, in the tagged section.
    #[inline]
    pub const fn is_tagged_in(self, format: Format) -> bool {
        self.tag >= 0 && self.is_in(format)
    }

    /// Whether this version lacks the field, and may not drop its value.
    #[inline]
    pub const fn must_be_default_in(self, format: Format) -> bool {
        !self.is_ignorable && !self.is_in(format)
    }

    /// Whether this is the tagged field `tag`.
    #[inline]
    pub const fn has_tag(self, tag: i32) -> bool {
        self.tag >= 0 && self.tag == tag
    }

    #[inline]
    fn locate(self, error: CodecError) -> CodecError {
        CodecError { field: error.field.or(Some(self.name)), ..error }
    }

    /// The error for a field that this version lacks.
    #[inline]
    pub fn not_in(self, format: Format) -> CodecError {
        self.locate(Problem::NotInVersion(format.version).into())
    }

    /// Decodes the field. An error names it.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn read<T: Value, B: ByteBuf>(self, buf: &mut B, format: Format) -> Result<T, CodecError> {
        T::read(buf, format).map_err(|error| self.locate(error))
    }

    /// Encodes the field. An error names it.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn write<T: Value, S: Sink>(self, value: &T, out: &mut S, format: Format) -> Result<(), CodecError> {
        value.write(out, format).map_err(|error| self.locate(error))
    }

    /// Decodes a tagged field, which must fill `content`.
    pub fn read_tagged<T: Value>(self, mut content: Bytes, format: Format) -> Result<T, CodecError> {
        if !self.is_in(format) {
            return Err(self.not_in(format));
        }
        let value = self.read(&mut content, format)?;
        if content.is_empty() { Ok(value) } else { Err(self.locate(Problem::BadLength.into())) }
    }
}

/// Reads the tag and the content of one tagged field.
pub fn read_tag<B: ByteBuf>(buf: &mut B) -> Result<(i32, Bytes), CodecError> {
    let (tag, size) = (read_varint(buf)?, read_varint(buf)?);
    Ok((tag.cast_signed(), buf.try_get_bytes(size as usize).map_err(|_| Problem::Truncated)?))
}

/// Stores a tagged field that the description does not have.
#[cold]
pub fn keep_unknown_tag(unknown: &mut BTreeMap<i32, Bytes>, tag: i32, content: Bytes) {
    unknown.insert(tag, content);
}

/// Writes a tagged section by ascending tag, merging the known fields with the unknown ones.
pub struct TagWriter<'a> {
    unknown: &'a BTreeMap<i32, Bytes>,
    unknown_written: usize,
}

impl<'a> TagWriter<'a> {
    /// Writes the number of fields, of which `known` are in the description.
    #[inline]
    pub fn begin<S: Sink>(known: usize, unknown: &'a BTreeMap<i32, Bytes>, out: &mut S) -> TagWriter<'a> {
        write_varint((known + unknown.len()) as u32, out);
        TagWriter { unknown, unknown_written: 0 }
    }

    /// Writes a known field, after the unknown ones with lower tags.
    pub fn write<T: Value, S: Sink>(
        &mut self,
        spec: Spec,
        value: &T,
        out: &mut S,
        format: Format,
    ) -> Result<(), CodecError> {
        self.write_unknown(spec.tag, out)?;
        write_head(spec.tag, value::size(value, format).map_err(|error| spec.locate(error))?, out)?;
        spec.write(value, out, format)
    }

    /// Writes the remaining unknown fields.
    #[inline]
    pub fn finish<S: Sink>(mut self, out: &mut S) -> Result<(), CodecError> {
        if self.unknown.is_empty() { Ok(()) } else { self.write_unknown(i32::MAX, out) }
    }

    #[inline(never)]
    fn write_unknown<S: Sink>(&mut self, last_tag: i32, out: &mut S) -> Result<(), CodecError> {
        for (&tag, content) in self.unknown.range(..=last_tag).skip(self.unknown_written) {
            write_head(tag, content.len(), out)?;
            out.append(content);
            self.unknown_written += 1;
        }
        Ok(())
    }
}

fn write_head<S: Sink>(tag: i32, size: usize, out: &mut S) -> Result<(), CodecError> {
    write_varint(tag.cast_unsigned(), out);
    write_varint(u32::try_from(size).map_err(|_| Problem::TooLong)?, out);
    Ok(())
}
