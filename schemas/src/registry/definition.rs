//! What an id names: a schema's text with its references, metadata and rule set.

use std::sync::OnceLock;

use md5::{Digest, Md5};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use uuid::Uuid;

use super::{Version, digest};
use crate::error::Error;
use crate::protobuf::is_built_in;
use crate::schema::{Format, Schema};

/// The property of the metadata in which the registry stores the version's number.
const VERSION_PROPERTY: &str = "confluent:version";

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

    /// The metadata with [`VERSION_PROPERTY`] set, or removed.
    pub(crate) fn with_version(metadata: Option<&Annotation>, number: Option<i32>) -> Annotation {
        if let Some(unchanged) = metadata.filter(|it| number.is_none() && !it.text().contains(VERSION_PROPERTY)) {
            return unchanged.clone();
        }
        let mut value = metadata.map(Annotation::value).unwrap_or_default();
        merge(&mut value, json!({ "properties": { VERSION_PROPERTY: number.map(|it| it.to_string()) } }));
        Annotation::new(value)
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
        let mut md5 = self.bare_digest();
        self.metadata.iter().for_each(|it| digest::add_metadata(&mut md5, &it.value()));
        self.rule_set.iter().for_each(|it| digest::add_rule_set(&mut md5, &it.value()));
        Uuid::from_bytes(md5.finalize().into())
    }

    /// The digest of release 0.1.0, which differs if there are annotations.
    fn legacy_digest(&self) -> Option<Uuid> {
        self.annotations().next()?;
        Some(Uuid::from_bytes(self.annotations().fold(self.bare_digest(), Md5::chain_update).finalize().into()))
    }

    fn bare_digest(&self) -> Md5 {
        let mut digest = Md5::new_with_prefix(&self.text);
        for Reference { name, subject, version } in &self.references {
            digest = digest.chain_update(name).chain_update(subject).chain_update(version.to_be_bytes());
        }
        digest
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

    /// The value of [`VERSION_PROPERTY`].
    pub(crate) fn version_property(&self) -> Option<String> {
        self.properties().get(VERSION_PROPERTY).map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned))
    }

    pub(crate) fn has_rule_of_type(&self, name: &str) -> bool {
        self.rule_set.as_ref().is_some_and(|it| digest::rules(&it.value()).any(|rule| rule["type"] == name))
    }

    pub(crate) fn bytes(&self) -> usize {
        const REFERENCE_BYTES: usize = 192;
        let references = self.references.iter().map(|it| REFERENCE_BYTES + it.name.len() + it.subject.len());
        self.text.len() + references.chain(self.annotations().map(str::len)).sum::<usize>()
    }

    /// Writes the members that records and responses have in common.
    pub(crate) fn write<M: SerializeMap>(&self, out: &mut M) -> Result<(), M::Error> {
        if self.format != Format::Avro {
            out.serialize_entry("schemaType", self.format.name())?;
        }
        if !self.references.is_empty() {
            out.serialize_entry("references", &self.references)?;
        }
        for (name, annotation) in [("metadata", &self.metadata), ("ruleSet", &self.rule_set)] {
            annotation.iter().try_for_each(|it| out.serialize_entry(name, it))?;
        }
        out.serialize_entry("schema", &self.text)
    }
}

/// A definition with its names.
pub(crate) struct Stored {
    pub(crate) id: i32,
    pub(crate) guid: Uuid,
    /// It also resolves, because release 0.1.0 or Confluent's registry may have returned it.
    pub(super) other_guid: Option<Uuid>,
    pub(crate) digest: Uuid,
    pub(crate) definition: Definition,
    /// Computed by the first lookup or audit that needs them. An error is the reason why the schema does not parse.
    pub(crate) fingerprints: OnceLock<Result<Fingerprints, Error>>,
}

impl Stored {
    /// `guid` and `md5` are the members of its record. Release 0.1.0 reads only the first, and Confluent's registry only the second.
    pub(crate) fn new(id: i32, guid: Option<Uuid>, md5: Option<Uuid>, definition: Definition) -> Stored {
        let (digest, legacy) = (definition.digest(), definition.legacy_digest());
        let other_guid = match guid {
            Some(_) if guid == legacy => Some(digest),
            // It was chosen because the digests name another schema.
            Some(guid) if guid != digest => None,
            _ => legacy,
        };
        Stored {
            id,
            guid: guid.or(md5).unwrap_or(digest),
            other_guid,
            digest,
            definition,
            fingerprints: OnceLock::new(),
        }
    }

    /// The `guid` and the `md5` from which [`Stored::new`] recreates it. Not all registries accept these members, so the record
    /// of an ordinary schema has neither.
    pub(super) fn guid_members(&self) -> (Option<Uuid>, Option<Uuid>) {
        if self.guid == self.digest {
            return (self.other_guid.and(Some(self.guid)), None);
        }
        (self.other_guid.is_none_or(|it| it == self.digest).then_some(self.guid), Some(self.guid))
    }

    pub(crate) fn guids(&self) -> impl Iterator<Item = Uuid> + use<> {
        [self.guid].into_iter().chain(self.other_guid)
    }

    pub(super) fn has_guid(&self, guid: Uuid) -> bool {
        self.guids().any(|it| it == guid)
    }
}

/// How closely two spellings of a schema must agree.
#[derive(Clone, Copy)]
pub(crate) enum Match {
    /// A registration adds no version.
    Strict,
    /// A lookup finds the schema.
    Lenient,
}

/// Hashes that are equal for different spellings of a schema.
#[derive(Clone, Copy)]
pub(crate) struct Fingerprints {
    strict: u128,
    lenient: u128,
    /// `None` for Avro without references. It may define referenced types in place, as generated classes do.
    references: Option<u128>,
}

impl Fingerprints {
    pub(crate) fn of(schema: &Schema, dependencies: &[(&str, &Version)]) -> Fingerprints {
        let format = schema.format();
        // Only some clients reference the files that are built in.
        let own = dependencies.iter().filter(|(name, _)| format != Format::Protobuf || !is_built_in(name));
        let mut references = Vec::from_iter(own.map(|(name, it)| (name, &it.subject, it.number)));
        references.sort();
        Fingerprints {
            strict: secure_hash(&schema.registration_key()),
            lenient: secure_hash(&schema.lookup_key()),
            references: (format != Format::Avro || !references.is_empty())
                .then(|| secure_hash(&format!("{references:?}"))),
        }
    }

    /// Whether a request with these finds a stored schema of the same format.
    pub(crate) fn finds(&self, stored: &Fingerprints, closeness: Match) -> bool {
        let is_equal = match closeness {
            Match::Strict => self.strict == stored.strict,
            Match::Lenient => self.lenient == stored.lenient,
        };
        is_equal && (self.references.is_none() || self.references == stored.references)
    }
}

pub(crate) fn secure_hash(text: &str) -> u128 {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    u128::from_be_bytes(*digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}
