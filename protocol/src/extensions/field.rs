//! Typed access to a tagged field of our own.
//!
//! Kafka's structures cannot get a member, because most belong to `kafka-protocol`. So a value stays encoded among their unknown
//! tagged fields until it is read, and a message without it costs nothing.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use bytes::Bytes;

use crate::codec::CodecError;
use crate::codec::packed::Packed;
use crate::guard::Kind;

/// The tagged fields of a structure. It stands for the structure if a field is in several, or in a stored record.
pub type Tags = BTreeMap<i32, Bytes>;

/// A field of type `T` in the structure `S`.
pub struct Field<S, T> {
    /// Its tag in `S`.
    pub tag: i32,
    pub(super) types: PhantomData<fn(S) -> T>,
}

impl<S, T: Packed> Field<S, T> {
    /// The tag and the content, for a codec that is written by hand.
    pub fn encode(&self, value: &T) -> (i32, Bytes) {
        (self.tag, value.to_packed())
    }

    /// Decodes the content, for a codec that is written by hand.
    pub fn decode(&self, mut content: &[u8]) -> Result<T, CodecError> {
        T::unpack(&mut content)
    }
}

/// A structure that has fields of our own.
pub trait Extended: Sized {
    /// The tagged fields that Kafka's schema does not have.
    fn tags(&self) -> &Tags;
    /// The same fields, for changing them.
    fn tags_mut(&mut self) -> &mut Tags;

    /// `None` if the field is absent or malformed.
    #[inline]
    fn field<T: Packed>(&self, field: Field<Self, T>) -> Option<T> {
        field.decode(self.tags().get(&field.tag)?).ok()
    }

    /// Whether the field is present, even if it is malformed.
    fn has_field<T>(&self, field: Field<Self, T>) -> bool {
        self.tags().contains_key(&field.tag)
    }

    /// Sets the field, unless `value` is `None`.
    #[must_use]
    fn with_field<T: Packed>(mut self, field: Field<Self, T>, value: impl Into<Option<T>>) -> Self {
        self.tags_mut().extend(value.into().map(|value| field.encode(&value)));
        self
    }

    /// Sets the field, unless `value` is empty or zero.
    #[must_use]
    fn with_nondefault<T: Packed + Default + PartialEq>(self, field: Field<Self, T>, value: T) -> Self {
        if value == T::default() { self } else { self.with_field(field, value) }
    }
}

/// The API key, the message, and the path from it to a structure.
pub type StructurePath = (i16, Kind, &'static [&'static str]);

/// A field, as the guard and the reference page see it.
pub struct Declaration {
    /// The name of its constant.
    pub name: &'static str,
    /// Its tag in the structure.
    pub tag: i32,
    /// The size of its fixed part.
    pub min_bytes: usize,
    /// Its Rust type.
    pub type_name: &'static str,
    /// Its meaning.
    pub doc: &'static str,
}

/// Generates a [`Field`] for each line, and the list `ALL`. A block begins with its structure and the paths to it.
macro_rules! tagged_fields {
    ($($owner:ident $(in $api:ident $kind:ident $(.$step:ident)*),* {
        $($name:ident: $type:ty = $tag:expr, $doc:literal;)+
    })*) => {
        $($(#[doc = $doc] pub const $name: Field<$owner, $type> = Field { tag: $tag, types: std::marker::PhantomData };)+)*
        $(tagged_fields!(@impl $owner);)*
        tagged_fields!(@impl Tags,);

        /// Every field, grouped by structure, with the paths to that structure.
        pub static ALL: &[(&[StructurePath], &[Declaration])] = &[$((
            &[$((<pastey::paste!([<$api Request>])>::KEY, $crate::guard::Kind::$kind, &[$(stringify!($step)),*])),*],
            &[$(Declaration {
                name: stringify!($name), tag: $tag, min_bytes: <$type>::MIN_BYTES, type_name: stringify!($type), doc: $doc,
            }),+],
        )),*];
    };
    (@impl Tags) => {};
    (@impl $owner:ident) => { tagged_fields!(@impl $owner, unknown_tagged_fields); };
    (@impl $owner:ident, $($member:ident)?) => {
        impl Extended for $owner {
            #[inline] fn tags(&self) -> &Tags { &(*self)$(.$member)? }
            #[inline] fn tags_mut(&mut self) -> &mut Tags { &mut (*self)$(.$member)? }
        }
    };
}

pub(super) use tagged_fields;
