//! Checks the members of a request's body.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::error::{ApiError, Code};
use crate::error::excerpt;
use crate::registry::definition::{Annotation, Reference};

/// The most bytes in metadata, in a rule set, and in a configuration.
const MAX_ANNOTATION_BYTES: usize = 64 << 10;

/// Clients send back what they have read, so this also has the members that only describe a response.
const SCHEMA_MEMBERS: [&str; 13] = [
    "schema",
    "schemaType",
    "references",
    "metadata",
    "ruleSet",
    "id",
    "version",
    "guid",
    "deleted",
    "subject",
    "ts",
    "maxId",
    "aliases",
];

/// The body of a registration, a lookup or a compatibility check.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SchemaBody<'a> {
    pub(super) schema: Option<String>,
    pub(super) schema_type: Option<String>,
    #[serde(borrow)]
    references: Option<Vec<&'a RawValue>>,
    #[serde(borrow)]
    metadata: Option<&'a RawValue>,
    #[serde(borrow)]
    rule_set: Option<&'a RawValue>,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) guid: Option<String>,
    pub(super) deleted: Option<bool>,
}

impl SchemaBody<'_> {
    pub(super) fn parse(json: &RawValue) -> Result<SchemaBody<'_>, ApiError> {
        object(json, &SCHEMA_MEMBERS)
    }

    pub(super) fn references(&self) -> Result<Vec<Reference>, ApiError> {
        self.references.iter().flatten().map(|it| object(it, &["name", "subject", "version"])).collect()
    }

    /// The metadata and the rule set.
    pub(super) fn annotations(&self) -> Result<[Option<Annotation>; 2], ApiError> {
        let parse = |what: &str, json: Option<&RawValue>| {
            let Some(json) = json else { return Ok(None) };
            check_annotation_size(what, json)?;
            serde_json::from_str(json.get()).map(Some).map_err(malformed)
        };
        Ok([parse("metadata", self.metadata)?, parse("ruleSet", self.rule_set)?])
    }
}

/// Rejects a member that is not `known`, unless it is null, false or empty: clients send those for features that they do not use.
pub(super) fn object<'a, T: Deserialize<'a>>(json: &'a RawValue, known: &[&str]) -> Result<T, ApiError> {
    let is_unset = |value: &str| {
        matches!(value, "null" | "false" | "\"\"")
            || (value.starts_with(['[', '{']) && value[1..].trim_start().len() == 1)
    };
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(json.get()).map_err(malformed)?;
    match members.into_iter().find(|(name, value)| !known.contains(&name.as_str()) && !is_unset(value.get())) {
        Some((name, _)) => Err(unsupported(&name)),
        None => serde_json::from_str(json.get()).map_err(malformed),
    }
}

pub(super) fn unsupported(member: &str) -> ApiError {
    Code::BadRequest.because(format!("The member '{}' is not supported in this request: remove it.", excerpt(member)))
}

pub(super) fn malformed(error: serde_json::Error) -> ApiError {
    Code::BadRequest.because(format!("The body is not the expected JSON object: {}", excerpt(&error.to_string())))
}

pub(super) fn check_annotation_size(what: &str, json: &RawValue) -> Result<(), ApiError> {
    let bytes = json.get().len();
    if bytes <= MAX_ANNOTATION_BYTES {
        return Ok(());
    }
    Err(Code::TooLarge.because(format!("The {what} has {bytes} bytes, and the limit is {MAX_ANNOTATION_BYTES}.")))
}
