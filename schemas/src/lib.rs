//! Schemas in Avro, Protobuf and JSON Schema, and the Schema Registry as a state machine. Pure.
//!
//! Reading order: [`Schema`] parses, compares, decodes and encodes, with one module for each format. [`Budget`] bounds that
//! work, and [`framing`] finds the schema of a record. [`registry`] is the state of `_schemas`, [`api`] the HTTP API over it, and
//! [`validation`] the broker's check of produced records. [`typed`] is a payload as filters read it.

pub mod api;
mod avro;
mod budget;
mod dependency;
mod error;
pub mod framing;
mod json;
mod limits;
mod protobuf;
pub mod registry;
mod schema;
pub mod typed;
pub mod validation;

pub use budget::Budget;
pub use dependency::Dependency;
pub use error::Error;
pub use limits::{MAX_REFERENCES, MAX_RESOLVED_BYTES, MAX_SCHEMA_BYTES};
pub use schema::{Format, Schema, protobuf_imports};
