//! Helpers for the tests of Avro.

mod compatibility;
mod generated;
mod payloads;
mod texts;

use serde_json::{Value, json};

use super::Schema;
use crate::{Budget, Dependency, Error};

fn parse(schema: &Value) -> Schema {
    Schema::parse(&schema.to_string(), &[]).unwrap_or_else(|error| panic!("{error}: {schema}"))
}

/// A record whose fields are the members of an object, without defaults.
fn record(name: &str, fields: Value) -> Value {
    let fields: Value =
        fields.as_object().unwrap().iter().map(|(name, ty)| json!({"name": name, "type": ty})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

fn with(mut schema: Value, key: &str, value: Value) -> Value {
    schema[key] = value;
    schema
}

/// The record `R` with the one field `f`.
fn defaulted(ty: Value, default: Value) -> Value {
    json!({"type": "record", "name": "R", "fields": [{"name": "f", "type": ty, "default": default}]})
}

fn array(items: Value) -> Value {
    json!({"type": "array", "items": items})
}

fn enumeration(symbols: &[&str]) -> Value {
    json!({"type": "enum", "name": "E", "symbols": symbols})
}

/// Records that each contain the previous one twice, beginning with an empty one.
fn doubling(levels: usize) -> Schema {
    let level = |n: usize| record(&format!("R{}", n + 1), json!({"a": format!("R{n}"), "b": format!("R{n}")}));
    let all: Value = [record("R0", json!({}))].into_iter().chain((0..levels).map(level)).collect();
    Schema::parse(&format!("\"R{levels}\""), &[Dependency { name: "all", text: &all.to_string() }]).unwrap()
}

fn reasons(reader: &Value, writer: &Value) -> Vec<String> {
    parse(reader).incompatibilities(&parse(writer), &mut Budget::for_comparisons()).unwrap()
}

fn check(schema: &Schema, payload: &[u8]) -> Result<(), Error> {
    schema.check(payload, &mut Budget::for_bytes(payload.len()))
}

fn decode(schema: &Schema, payload: &[u8]) -> Result<String, Error> {
    schema.decode(payload, &mut Budget::for_bytes(payload.len()))
}

fn encode(schema: &Schema, json: &str) -> Result<Vec<u8>, Error> {
    schema.encode(json, &mut Budget::for_bytes(json.len()))
}

#[track_caller]
fn assert_fails<T>(result: Result<T, Error>, part: &str) {
    let Err(error) = result else { panic!("no error with {part:?}") };
    assert!(error.to_string().contains(part), "{part:?} is not in: {error}");
}
