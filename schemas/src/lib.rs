//! Schemas in Avro, Protobuf and JSON Schema, and the Schema Registry as a state machine. Pure.
//!
//! Reading order: [`Schema`] parses, compares, decodes and encodes, with one module for each format. [`Budget`] bounds that
//! work, and [`framing`] finds the schema of a record. [`registry`] is the state of `_schemas`, [`api`] the HTTP API over it, and
//! [`validation`] the broker's check of produced records.
//!
//! This crate is internal to the `jackdaw` binary, and has no stable interface.

#![doc(hidden)]

pub mod api;
mod avro;
mod budget;
mod error;
pub mod framing;
mod json;
mod protobuf;
pub mod registry;
mod schema;
pub mod validation;

pub use budget::Budget;
pub use error::Error;
pub use schema::{Format, Schema, protobuf_imports};

/// The most bytes in the text of one schema.
pub const MAX_SCHEMA_BYTES: usize = 1 << 20;
/// The most bytes in the texts of a schema and of all that it references, directly or not.
pub const MAX_RESOLVED_BYTES: usize = 4 << 20;
/// The most schemas that one schema references, directly or not.
pub const MAX_REFERENCES: usize = 1_000;
/// The most reasons that one comparison reports.
const MAX_REASONS: usize = 50;

/// A schema that another one references.
#[derive(Clone, Copy, Debug)]
pub struct Dependency<'a> {
    /// The name in the reference: an Avro type's full name, the path of a Protobuf import, or the URL of a `$ref`.
    pub name: &'a str,
    pub text: &'a str,
}
