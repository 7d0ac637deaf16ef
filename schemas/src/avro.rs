//! Avro. Apache Avro's Java library defines which schemas parse, how they are printed, and which ones are compatible.
//!
//! A schema is a graph of [`Type`]s, which [`parse`] builds, [`mod@print`] writes and [`compatibility`] compares. [`check`]
//! and [`decode`] read payloads through [`binary`], and [`encode`] writes them.

mod binary;
mod check;
mod compatibility;
mod decimal;
mod decode;
mod defaults;
mod encode;
mod fault;
mod parse;
mod print;
mod scalar;
mod syntax;
mod time;

use std::collections::HashMap;
use std::fmt;

use crate::error::excerpt;
use decimal::Decimal;
use syntax::{Json, Members};
use time::Time;

/// The most levels of JSON in a schema, and of records, arrays, maps and unions in a value. It protects the stack.
const MAX_DEPTH: usize = 300;
/// What a string or a JSON value occupies apart from its text: its slot in a half-empty collection, and an allocation.
const ITEM_BYTES: usize = 96;

pub(crate) struct Schema {
    types: Vec<Type>,
    root: TypeId,
    /// The types before this one belong to dependencies.
    first_own: TypeId,
}

/// An index into [`Schema::types`].
type TypeId = usize;

#[derive(Default)]
struct Type {
    kind: Kind,
    /// The full name, or the keyword of a type without a name. It identifies a branch of a union.
    name: String,
    /// The index of each field, symbol or branch, by its name.
    positions: HashMap<String, usize>,
    decimal: Option<Decimal>,
    time: Option<&'static Time>,
    attributes: Attributes,
}

#[derive(Default)]
#[repr(u8)] // A plain tag is faster to dispatch on than a niche.
enum Kind {
    #[default]
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum {
        symbols: Vec<String>,
        default: Option<String>,
    },
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record {
        fields: Vec<Field>,
        is_error: bool,
    },
}

struct Field {
    name: String,
    ty: TypeId,
    /// Parsing does not validate it: many registered schemas have a default of the wrong type.
    default: Option<Json>,
    /// `None` is ascending.
    order: Option<&'static str>,
    attributes: Attributes,
}

/// What both types and fields can have.
#[derive(Default)]
struct Attributes {
    doc: Option<String>,
    /// The aliases of a type are full names.
    aliases: Vec<String>,
    properties: Members,
}

impl Schema {
    pub(crate) fn record_name(&self) -> Option<String> {
        let root = &self.types[self.root];
        root.is_named().then(|| root.name.clone())
    }

    /// Confluent's serializers write the type `bytes` without its length if that is the whole schema.
    fn is_raw(&self) -> bool {
        matches!(self.types[self.root].kind, Kind::Bytes)
    }

    pub(crate) fn footprint(&self) -> usize {
        size_of::<Schema>() + self.types.iter().map(Type::footprint).sum::<usize>()
    }
}

impl Type {
    fn is_named(&self) -> bool {
        matches!(self.kind, Kind::Record { .. } | Kind::Enum { .. } | Kind::Fixed(_))
    }

    fn footprint(&self) -> usize {
        let mut bytes = 2 * size_of::<Type>() + self.name.len() + self.attributes.footprint();
        bytes += self.positions.keys().map(|name| 2 * (ITEM_BYTES + name.len())).sum::<usize>();
        if let Kind::Record { fields, .. } = &self.kind {
            bytes += fields.capacity() * size_of::<Field>();
            for field in fields {
                bytes += field.attributes.footprint() + field.default.as_ref().map_or(0, Json::footprint);
            }
        }
        bytes
    }
}

/// For a message, such as `long` or `record shop.Order`.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.keyword())?;
        if self.is_named() { write!(f, " {}", excerpt(&self.name)) } else { Ok(()) }
    }
}

impl Kind {
    fn primitive(keyword: &str) -> Option<Kind> {
        let all =
            [Kind::Null, Kind::Boolean, Kind::Int, Kind::Long, Kind::Float, Kind::Double, Kind::Bytes, Kind::String];
        all.into_iter().find(|it| it.keyword() == keyword)
    }

    fn keyword(&self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Fixed(_) => "fixed",
            Kind::Enum { .. } => "enum",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Record { .. } => "record",
        }
    }
}

impl Attributes {
    fn footprint(&self) -> usize {
        let texts = self.doc.iter().chain(&self.aliases).map(|it| ITEM_BYTES + it.len());
        texts.chain(self.properties.iter().map(|(key, value)| ITEM_BYTES + key.len() + value.footprint())).sum()
    }
}

/// The namespace, which may be empty, and the simple name.
fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

#[cfg(test)]
mod tests;
