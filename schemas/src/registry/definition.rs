//! What an id names: a schema's text with its references, metadata and rule set.

use std::sync::OnceLock;

use md5::{Digest, Md5};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use uuid::Uuid;

use super::Version;
use crate::protobuf::is_built_in;
use crate::schema::{Format, Schema};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    /// Relative to the context of the schema that has this reference.
    pub(crate) subject: String,
    pub(crate) version: i32,
}

/// Metadata or a rule set, which only clients interpret: a JSON object with sorted keys and without unset members.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Annotation(Box<RawValue>);

impl Annotation {
    fn new(mut value: Value) -> Annotation {
        remove_unset(&mut value);
        value.sort_all_objects();
        Annotation(serde_json::value::to_raw_value(&value).expect("a JSON value can be written"))
    }

    pub(crate) fn text(&self) -> &str {
        self.0.get()
    }

    pub(crate) fn value(&self) -> Value {
        serde_json::from_str(self.text()).unwrap_or_default()
    }

    /// The members of all layers, of which the last is the strongest. `None` if there is no member.
    pub(crate) fn merged(layers: [Option<&Annotation>; 3]) -> Option<Annotation> {
        let mut merged = Value::Null;
        layers.into_iter().flatten().for_each(|layer| merge(&mut merged, layer.value()));
        merged.as_object().is_some_and(|it| !it.is_empty()).then(|| Annotation::new(merged))
    }
}

fn remove_unset(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_unset),
        Value::Object(members) => members.retain(|_, member| {
            remove_unset(member);
            match member {
                Value::Null | Value::Bool(false) => false,
                Value::Array(items) => !items.is_empty(),
                Value::Object(members) => !members.is_empty(),
                _ => true,
            }
        }),
        _ => {}
    }
}

/// In lists, a rule replaces one of the same name.
fn merge(weaker: &mut Value, stronger: Value) {
    match (weaker, stronger) {
        (Value::Object(weaker), Value::Object(stronger)) => {
            stronger.into_iter().for_each(|(key, value)| merge(weaker.entry(key).or_insert(Value::Null), value));
        }
        (Value::Array(weaker), Value::Array(stronger)) => {
            let name = |item: &Value| item.get("name").unwrap_or(item).to_string();
            let replaced: std::collections::BTreeSet<_> = stronger.iter().map(name).collect();
            weaker.retain(|it| !replaced.contains(&name(it)));
            weaker.extend(stronger);
        }
        (weaker, stronger) => *weaker = stronger,
    }
}

impl PartialEq for Annotation {
    fn eq(&self, other: &Annotation) -> bool {
        self.text() == other.text()
    }
}

impl<'de> Deserialize<'de> for Annotation {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Annotation, D::Error> {
        serde_json::Map::deserialize(input).map(|members| Annotation::new(members.into()))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Definition {
    pub(crate) format: Format,
    pub(crate) text: String,
    pub(crate) references: Vec<Reference>,
    pub(crate) metadata: Option<Annotation>,
    pub(crate) rule_set: Option<Annotation>,
}

impl Definition {
    /// The GUID of a schema whose record has none.
    pub(crate) fn digest(&self) -> Uuid {
        let mut digest = Md5::new_with_prefix(&self.text);
        for Reference { name, subject, version } in &self.references {
            digest = digest.chain_update(name).chain_update(subject).chain_update(version.to_be_bytes());
        }
        self.annotations().for_each(|text| digest.update(text));
        Uuid::from_bytes(digest.finalize().into())
    }

    /// Whether both are equal, apart from the spelling of JSON.
    pub(super) fn is_equivalent(&self, other: &Definition) -> bool {
        let json = |it: &Definition| serde_json::from_str::<Value>(&it.text).ok();
        (self.format, &self.references) == (other.format, &other.references)
            && self.annotations().eq(other.annotations())
            && (self.text == other.text || json(self).is_some_and(|it| Some(it) == json(other)))
    }

    pub(crate) fn annotations(&self) -> impl Iterator<Item = &str> {
        self.metadata.iter().chain(&self.rule_set).map(Annotation::text)
    }

    /// The `properties` of its metadata.
    pub(crate) fn properties(&self) -> Value {
        self.metadata.as_ref().map(|it| it.value()["properties"].take()).unwrap_or_default()
    }

    pub(crate) fn bytes(&self) -> usize {
        const REFERENCE_BYTES: usize = 192;
        let references = self.references.iter().map(|it| REFERENCE_BYTES + it.name.len() + it.subject.len());
        self.text.len() + references.chain(self.annotations().map(str::len)).sum::<usize>()
    }

    /// Writes the members that records and responses have in common, with `text` as the schema.
    pub(crate) fn write<M: SerializeMap>(&self, text: &str, out: &mut M) -> Result<(), M::Error> {
        if self.format != Format::Avro {
            out.serialize_entry("schemaType", self.format.name())?;
        }
        if !self.references.is_empty() {
            out.serialize_entry("references", &self.references)?;
        }
        for (name, annotation) in [("metadata", &self.metadata), ("ruleSet", &self.rule_set)] {
            annotation.iter().try_for_each(|it| out.serialize_entry(name, it))?;
        }
        out.serialize_entry("schema", text)
    }
}

/// A definition with its names.
pub(crate) struct Stored {
    pub(crate) id: i32,
    pub(crate) guid: Uuid,
    pub(crate) digest: Uuid,
    pub(crate) definition: Definition,
    /// Computed by the first lookup that needs them. `None` if the schema does not parse.
    pub(crate) fingerprints: OnceLock<Option<Fingerprints>>,
}

impl Stored {
    pub(crate) fn new(id: i32, guid: Option<Uuid>, definition: Definition) -> Stored {
        let digest = definition.digest();
        Stored { id, guid: guid.unwrap_or(digest), digest, definition, fingerprints: OnceLock::new() }
    }
}

/// Hashes that are equal for different spellings of a schema.
#[derive(Clone, Copy)]
pub(crate) struct Fingerprints {
    /// If this is equal, a registration adds no version.
    pub(crate) strict: u128,
    /// If this is equal, a lookup finds the schema.
    pub(crate) lenient: u128,
}

impl Fingerprints {
    pub(crate) fn of(schema: &Schema, dependencies: &[(&str, &Version)]) -> Fingerprints {
        let format = schema.format();
        // Only some clients reference the files that are built in.
        let own = dependencies.iter().filter(|(name, _)| format != Format::Protobuf || !is_built_in(name));
        let mut references = Vec::from_iter(own.map(|(name, it)| (name, &it.subject, it.number)));
        references.sort();
        let hash = |text: String| secure_hash(&format!("{format}{references:?}{text}"));
        let lenient = hash(schema.lookup_key());
        Fingerprints { strict: if format == Format::Protobuf { lenient } else { hash(schema.normalized()) }, lenient }
    }
}

pub(crate) fn secure_hash(text: &str) -> u128 {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    u128::from_be_bytes(*digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}
