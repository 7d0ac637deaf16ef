//! The records of `_schemas`, in the JSON format that Confluent's registry, Karapace and Redpanda share.
//!
//! Our only addition is the highest id of a context. Its key has the type NOOP, which carries no state in other registries.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};
use uuid::Uuid;

use super::Version;
use super::definition::{Annotation, Definition, Reference, Stored};
use super::settings::{Mode, Setting};
use super::subject::Subject;
use crate::schema::Format;

const HIGHEST_ID: &str = "__jackdaw_highest_id";
const TENANT: &str = "default";

/// A record to append. Without a value, it is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Schema(Subject, i32),
    Config(Subject),
    Mode(Subject),
    /// Soft-deletes the versions up to a number.
    DeleteSubject(Subject),
    /// Removes the soft-deleted versions.
    ClearSubject(Subject),
    /// Of a context.
    HighestId(Subject),
    Context(Subject),
}

#[derive(Deserialize)]
pub(super) struct StoredKey {
    keytype: String,
    subject: Option<String>,
    context: Option<String>,
    version: Option<i32>,
    /// Redpanda's: the offset that the writer expected. At any other, the write had lost a race.
    pub(super) seq: Option<i64>,
}

impl StoredKey {
    /// `None` for a record without state.
    pub(super) fn key(&self) -> Result<Option<Key>, String> {
        let subject = Subject::new(self.subject.as_deref().unwrap_or_default());
        Ok(Some(match &*self.keytype {
            "SCHEMA" => Key::Schema(subject, self.version.filter(|it| *it >= 0).ok_or("its key has no version")?),
            "CONFIG" => Key::Config(subject),
            "MODE" => Key::Mode(subject),
            "DELETE_SUBJECT" => Key::DeleteSubject(subject),
            "CLEAR_SUBJECT" => Key::ClearSubject(subject),
            "NOOP" if subject.unqualified() == HIGHEST_ID => Key::HighestId(subject.context()),
            "NOOP" => return Ok(None),
            "CONTEXT" => return Ok(self.context.as_deref().map(|it| Key::Context(Subject::of_context(it)))),
            other => return Err(format!("its keytype {other} is unknown")),
        }))
    }
}

impl Key {
    /// Compaction compares these bytes, so the order of the members is fixed.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let (keytype, subject) = match self {
            Key::Schema(subject, version) => {
                let subject = to_json(subject);
                return format!(r#"{{"keytype":"SCHEMA","subject":{subject},"version":{version},"magic":1}}"#).into();
            }
            Key::Context(context) => {
                let name = to_json(&context.context_name());
                return format!(r#"{{"keytype":"CONTEXT","tenant":"{TENANT}","context":{name},"magic":0}}"#).into();
            }
            Key::Config(subject) => ("CONFIG", subject),
            Key::Mode(subject) => ("MODE", subject),
            Key::DeleteSubject(subject) => ("DELETE_SUBJECT", subject),
            Key::ClearSubject(subject) => ("CLEAR_SUBJECT", subject),
            Key::HighestId(context) => ("NOOP", &context.sibling(HIGHEST_ID)),
        };
        let subject = if subject.is_empty() { "null".to_owned() } else { to_json(subject) };
        format!(r#"{{"keytype":"{keytype}","subject":{subject},"magic":0}}"#).into()
    }

    fn with_value(&self, value: String) -> Record {
        Record { key: self.encode(), value: Some(value.into_bytes()) }
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}

impl Record {
    pub(crate) fn of_version(version: &Version) -> Record {
        Key::Schema(version.subject.clone(), version.number).with_value(to_json(version))
    }

    pub(crate) fn of_setting(key: &Key, setting: &Setting) -> Record {
        let mut value = match setting {
            Setting::Config(config) => serde_json::from_str(&to_json(&**config)).unwrap_or_default(),
            Setting::Mode(mode) => json!({ "mode": mode }),
        };
        if let Key::Config(subject) | Key::Mode(subject) = key
            && !subject.is_empty()
        {
            value["subject"] = json!(subject);
        }
        key.with_value(value.to_string())
    }

    pub(crate) fn of_subject_deletion(subject: &Subject, last_version: i32) -> Record {
        let value = json!({ "subject": subject, "version": last_version });
        Key::DeleteSubject(subject.clone()).with_value(value.to_string())
    }

    pub(crate) fn of_context(context: &Subject) -> Record {
        let value = json!({ "tenant": TENANT, "context": context.context_name() });
        Key::Context(context.clone()).with_value(value.to_string())
    }

    pub(crate) fn of_highest_id(context: &Subject, id: i32) -> Record {
        Key::HighestId(context.clone()).with_value(json!({ "id": id }).to_string())
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let (mut out, Stored { id, definition, .. }) = (out.serialize_map(None)?, &*self.schema);
        out.serialize_entry("subject", &*self.subject)?;
        out.serialize_entry("version", &self.number)?;
        out.serialize_entry("id", id)?;
        let (guid, md5) = self.schema.guid_members();
        guid.iter().try_for_each(|it| out.serialize_entry("guid", it))?;
        md5.iter().try_for_each(|it| out.serialize_entry("md5", &BASE64_STANDARD.encode(it.as_bytes())))?;
        definition.write(&mut out)?;
        out.serialize_entry("deleted", &self.is_deleted)?;
        out.end()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaValue {
    id: i32,
    guid: Option<Uuid>,
    md5: Option<String>,
    schema_type: Option<Format>,
    references: Option<Vec<Reference>>,
    metadata: Option<Annotation>,
    rule_set: Option<Annotation>,
    schema: String,
    deleted: Option<bool>,
}

pub(super) fn decode_version(subject: Subject, number: i32, value: &[u8]) -> serde_json::Result<Version> {
    let value: SchemaValue = serde_json::from_slice(value)?;
    let definition = Definition {
        format: value.schema_type.unwrap_or_default(),
        text: value.schema,
        references: value.references.unwrap_or_default(),
        metadata: value.metadata,
        rule_set: value.rule_set,
    };
    let md5 = value.md5.and_then(|it| Uuid::from_slice(&BASE64_STANDARD.decode(it).ok()?).ok());
    let schema = Arc::new(Stored::new(value.id, value.guid, md5, definition));
    Ok(Version { subject, number, schema, is_deleted: value.deleted.unwrap_or(false), timestamp_ms: None })
}

pub(super) fn decode_mode(value: &[u8]) -> serde_json::Result<Mode> {
    Mode::deserialize(&serde_json::from_slice::<Value>(value)?["mode"])
}

pub(super) fn decode_number(value: &[u8], member: &str) -> serde_json::Result<i32> {
    i32::deserialize(&serde_json::from_slice::<Value>(value)?[member])
}
