//! A parsed schema of any format.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::budget::Budget;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};
use crate::limits::{MAX_REFERENCES, MAX_RESOLVED_BYTES, MAX_SCHEMA_BYTES};
use crate::typed::Typed;
use crate::{avro, json, protobuf};

/// A `schemaType`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Format {
    #[default]
    Avro,
    Json,
    Protobuf,
}

impl Format {
    pub const ALL: [Format; 3] = [Format::Avro, Format::Json, Format::Protobuf];

    pub fn name(self) -> &'static str {
        match self {
            Format::Avro => "AVRO",
            Format::Json => "JSON",
            Format::Protobuf => "PROTOBUF",
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Format {
    type Err = Error;

    fn from_str(name: &str) -> Result<Format, Error> {
        let known = Format::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(name));
        known.ok_or_else(|| Error::invalid(format!("the schema type {} is not AVRO, JSON or PROTOBUF", excerpt(name))))
    }
}

/// A *payload* is what follows the schema id. In Protobuf, `message` is the path of its message type: the index of a message
/// in the file, then that of a nested one, and so on. Other formats ignore it.
pub struct Schema(Parsed);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Records,
    /// The schema is only printed and compared, so the patterns of its strings are not compiled.
    Comparison,
}

enum Parsed {
    Avro(Box<avro::Schema>),
    Json(Box<json::Schema>),
    Protobuf(Box<protobuf::Schema>),
}

macro_rules! in_any_format {
    ($schema:expr, $it:ident => $call:expr) => {
        match &$schema.0 {
            Parsed::Avro($it) => $call,
            Parsed::Json($it) => $call,
            Parsed::Protobuf($it) => $call,
        }
    };
}

impl Schema {
    /// `dependencies` has all direct and indirect references, each name once, and each after those that it references.
    /// Nothing else is ever read.
    pub fn parse(format: Format, text: &str, dependencies: &[Dependency<'_>]) -> Result<Schema, Error> {
        Schema::parse_for(Purpose::Records, format, text, dependencies)
    }

    pub(crate) fn parse_for(
        purpose: Purpose,
        format: Format,
        text: &str,
        dependencies: &[Dependency<'_>],
    ) -> Result<Schema, Error> {
        let resolved = text.len() + dependencies.iter().map(|it| it.text.len()).sum::<usize>();
        let sizes = [
            (text.len(), MAX_SCHEMA_BYTES, "bytes"),
            (resolved, MAX_RESOLVED_BYTES, "bytes with its references"),
            (dependencies.len(), MAX_REFERENCES, "references"),
        ];
        if let Some((size, max, unit)) = sizes.into_iter().find(|(size, max, _)| size > max) {
            return Err(Error::invalid(format!("the schema has {size} {unit}, and the limit is {max}")));
        }
        let text = without_bom(text);
        let dependencies =
            &Vec::from_iter(dependencies.iter().map(|it| Dependency { text: without_bom(it.text), ..*it }));
        Ok(Schema(match format {
            Format::Avro => Parsed::Avro(Box::new(avro::Schema::parse(text, dependencies)?)),
            Format::Json => {
                Parsed::Json(Box::new(json::Schema::parse(text, dependencies, purpose == Purpose::Records)?))
            }
            Format::Protobuf => Parsed::Protobuf(Box::new(protobuf::Schema::parse(text, dependencies)?)),
        }))
    }

    pub fn format(&self) -> Format {
        match self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Json(_) => Format::Json,
            Parsed::Protobuf(_) => Format::Protobuf,
        }
    }

    /// The text that a registry stores and returns: compact JSON, or `.proto` text. It parses to the same schema.
    pub fn canonical(&self) -> String {
        in_any_format!(self, it => it.canonical())
    }

    /// The text for `normalize=true`, without differences of spelling or of an order that has no meaning.
    pub(crate) fn normalized(&self) -> String {
        in_any_format!(self, it => it.normalized())
    }

    /// Equal for schemas that need no separate versions.
    pub fn registration_key(&self) -> String {
        match &self.0 {
            Parsed::Avro(it) => it.registration_key(),
            Parsed::Json(it) => it.normalized(),
            Parsed::Protobuf(it) => it.registration_key(),
        }
    }

    /// The text that replaces this one in a request with `normalize=true`, if its message indexes count map entries: Java's
    /// serializer still sends them as messages then, but skips them in its indexes.
    pub fn without_map_entries(&self) -> Option<String> {
        if let Parsed::Protobuf(it) = &self.0 { it.without_map_entries() } else { None }
    }

    /// A Protobuf schema without extensions, and without custom options other than Confluent's, for `format=ignore_extensions`.
    pub(crate) fn without_extensions(&self) -> Option<String> {
        if let Parsed::Protobuf(it) = &self.0 { Some(it.without_extensions()) } else { None }
    }

    /// Checks that each default of an Avro schema has the type of its field. Only a new version must pass.
    pub fn check_defaults(&self) -> Result<(), Error> {
        if let Parsed::Avro(it) = &self.0 { it.check_defaults() } else { Ok(()) }
    }

    /// Checks a Protobuf schema for mistakes that other registries store, such as a reserved number in use. Only a new version
    /// must pass.
    pub fn check_declarations(&self) -> Result<(), Error> {
        if let Parsed::Protobuf(it) = &self.0 { it.check_declarations() } else { Ok(()) }
    }

    /// Equal for schemas that a lookup need not distinguish: they read each other's payloads to the same values.
    pub fn lookup_key(&self) -> String {
        match &self.0 {
            Parsed::Avro(it) => it.lookup_key(),
            Parsed::Json(it) => it.normalized(),
            Parsed::Protobuf(it) => it.lookup_key(),
        }
    }

    /// The file descriptor of a Protobuf schema in Base64, for `format=serialized`.
    pub fn serialized(&self) -> Option<String> {
        if let Parsed::Protobuf(it) = &self.0 { Some(it.serialized()) } else { None }
    }

    /// An Avro schema with the referenced types defined in place, for `format=resolved`.
    pub(crate) fn resolved(&self) -> Option<String> {
        if let Parsed::Avro(it) = &self.0 { Some(it.resolved()) } else { None }
    }

    /// The steps of a [`Budget`] that its patterns or repairs have taken, which do not follow from the length of its text.
    pub(crate) fn compilation_steps(&self) -> u64 {
        match &self.0 {
            Parsed::Avro(_) => 0,
            Parsed::Json(it) => it.compilation_steps(),
            Parsed::Protobuf(it) => it.repair_steps,
        }
    }

    /// An estimate of the bytes that this value occupies, which errs on the high side.
    pub fn footprint(&self) -> usize {
        in_any_format!(self, it => it.footprint())
    }

    /// Why this schema cannot read the records of `writer`; empty if it can.
    pub fn incompatibilities(&self, writer: &Schema, budget: &mut Budget) -> Result<Vec<String>, Error> {
        match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.incompatibilities(writer, budget),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.incompatibilities(writer, budget),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => reader.incompatibilities(writer, budget),
            _ => Ok(vec![format!(
                "SCHEMA_TYPE_CHANGED: the reader is {}, and the writer is {}",
                self.format(),
                writer.format()
            )]),
        }
    }

    /// The name that RecordNameStrategy uses: the full name of the Avro type or of the message, or JSON Schema's `title`.
    pub fn record_name(&self, message: &[u32]) -> Option<String> {
        match &self.0 {
            Parsed::Avro(it) => it.record_name(),
            Parsed::Json(it) => it.record_name(),
            Parsed::Protobuf(it) => it.record_name(message),
        }
    }

    /// The path of a Protobuf message, by its name with or without the package.
    pub fn message_path(&self, name: &str) -> Result<Vec<u32>, Error> {
        match &self.0 {
            Parsed::Protobuf(it) => it.message_path(name),
            _ => Err(Error::invalid(format!("only Protobuf has messages, and this schema is {}", self.format()))),
        }
    }

    /// Checks that the whole payload is one value of this schema.
    pub fn check(&self, message: &[u32], payload: &[u8], budget: &mut Budget) -> Result<(), Error> {
        match &self.0 {
            Parsed::Avro(it) => it.check(payload, budget),
            Parsed::Json(it) => it.check(payload, budget),
            Parsed::Protobuf(it) => it.check(message, payload, budget),
        }
    }

    /// The payload as one line of JSON, which [`Schema::encode`] accepts.
    pub fn decode(&self, message: &[u32], payload: &[u8]) -> Result<String, Error> {
        let budget = &mut Budget::for_bytes(payload.len());
        match &self.0 {
            Parsed::Avro(it) => it.decode(payload, budget),
            Parsed::Json(_) => json::decode(payload),
            Parsed::Protobuf(it) => it.decode(message, payload, budget),
        }
    }

    /// The payload with what the schema adds to [`Schema::decode`]: the types of values, and Protobuf's defaults.
    pub fn decode_typed(&self, message: &[u32], payload: &[u8]) -> Result<Typed, Error> {
        let budget = &mut Budget::for_bytes(payload.len());
        match &self.0 {
            Parsed::Avro(it) => it.decode_typed(payload, budget),
            Parsed::Json(_) => json::decode(payload).map(Typed::from),
            Parsed::Protobuf(it) => it.decode_typed(message, payload, budget),
        }
    }

    /// The payload of a value in JSON.
    pub fn encode(&self, message: &[u32], json: &str) -> Result<Vec<u8>, Error> {
        let budget = &mut Budget::for_bytes(json.len());
        match &self.0 {
            Parsed::Avro(it) => it.encode(json, budget),
            Parsed::Json(it) => it.encode(json, budget),
            Parsed::Protobuf(it) => it.encode(message, json),
        }
    }
}

/// The files that a `.proto` text imports, except those that need no reference.
pub fn protobuf_imports(text: &str) -> Result<Vec<String>, Error> {
    protobuf::imports(text)
}

/// A client that has read a file without removing its byte order mark sends that as part of the text.
pub(crate) fn without_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}
