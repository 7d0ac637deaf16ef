//! The JSON of schemas and of lists.

use std::borrow::Cow;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;

use super::{Call, Code, Operation, Request, Result};
use crate::registry::Version;
use crate::registry::definition::Definition;
use crate::registry::record::to_json;
use crate::registry::subject::Subject;
use crate::schema::Format;

/// The most bytes in a list.
pub const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// How a request has named a schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NamedBy {
    Subject,
    Id,
    Guid,
}

pub(super) struct SchemaResponse<'a> {
    version: &'a Version,
    named_by: NamedBy,
    has_strict_client: bool,
    pub(super) definition: Cow<'a, Definition>,
    pub(super) max_id: Option<i32>,
    pub(super) aliases: Option<&'a Vec<&'a Subject>>,
    pub(super) subjects: Option<Box<RawValue>>,
}

impl Serialize for SchemaResponse<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let Version { subject, number, schema, is_deleted, timestamp_ms } = self.version;
        let mut out = out.serialize_map(None)?;
        let has_names = self.named_by == NamedBy::Subject || (self.named_by == NamedBy::Id && !self.has_strict_client);
        if has_names {
            out.serialize_entry("subject", &**subject)?;
            out.serialize_entry("version", number)?;
        }
        if self.named_by == NamedBy::Subject {
            out.serialize_entry("id", &schema.id)?;
        }
        if !self.has_strict_client {
            out.serialize_entry("guid", &schema.guid)?;
        }
        // Every client gets metadata and rules: Java 7.4 has the headers of an old client, and must not miss a rule that encrypts.
        self.definition.write(&mut out)?;
        if has_names && !self.has_strict_client {
            timestamp_ms.iter().try_for_each(|it| out.serialize_entry("ts", it))?;
            if *is_deleted || self.named_by == NamedBy::Id {
                out.serialize_entry("deleted", is_deleted)?;
            }
        }
        self.max_id.iter().try_for_each(|id| out.serialize_entry("maxId", id))?;
        self.aliases.iter().try_for_each(|it| out.serialize_entry("aliases", it))?;
        self.subjects.iter().try_for_each(|it| out.serialize_entry("subjects", it))?;
        out.end()
    }
}

impl Call<'_> {
    /// The definition in the requested `format` and `referenceFormat`.
    pub(super) fn formatted<'v>(&mut self, version: &'v Version) -> Result<Cow<'v, Definition>> {
        let mut definition = Cow::Borrowed(&version.schema.definition);
        let converted = match definition.format {
            Format::Protobuf if self.request.has("format", "serialized") => {
                self.registry.parse_version(version, &mut self.budget)?.serialized()
            }
            Format::Protobuf if self.request.has("format", "ignore_extensions") => {
                self.registry.parse_version(version, &mut self.budget)?.without_extensions()
            }
            Format::Avro if self.request.has("format", "resolved") => {
                for (_, referenced) in self.registry.dependencies(&version.subject, &definition)? {
                    self.authorize(Operation::Read, &referenced.subject)?;
                }
                self.registry.parse_version(version, &mut self.budget)?.resolved()
            }
            _ => None,
        };
        if let Some(text) = converted {
            definition.to_mut().text = text;
        }
        if self.request.has("referenceFormat", "qualified") && !version.subject.context_prefix().is_empty() {
            for reference in definition.to_mut().references.iter_mut().filter(|it| !it.subject.starts_with(":.")) {
                reference.subject.insert_str(0, version.subject.context_prefix());
            }
        }
        Ok(definition)
    }

    pub(super) fn response<'v>(&mut self, version: &'v Version, named_by: NamedBy) -> Result<SchemaResponse<'v>> {
        let (definition, has_strict_client) = (self.formatted(version)?, self.request.has_strict_client);
        Ok(SchemaResponse {
            version,
            named_by,
            has_strict_client,
            definition,
            max_id: None,
            aliases: None,
            subjects: None,
        })
    }

    pub(super) fn describe(&mut self, version: &Version) -> Result<String> {
        Ok(to_json(&self.response(version, NamedBy::Subject)?))
    }

    /// A JSON array with the items that `offset` and `limit` select.
    pub(super) fn page<T>(&self, items: &[T], json: fn(&T) -> String) -> Result<String> {
        try_page(self.request, items, &mut |item| Ok(json(item)))
    }
}

/// Like [`Call::page`], for items whose conversion can fail.
pub(super) fn try_page<T>(
    request: &Request,
    items: &[T],
    json: &mut dyn FnMut(&T) -> Result<String>,
) -> Result<String> {
    let (offset, limit) = (request.count("offset")?, request.count("limit")?.filter(|it| *it > 0));
    let mut out = String::from("[");
    for (index, item) in items.iter().skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)).enumerate() {
        let item = json(item)?;
        if out.len() + item.len() + 2 > MAX_RESPONSE_BYTES {
            return Err(Code::TooLarge.because(format!(
                "The list has more than {MAX_RESPONSE_BYTES} bytes: request pages with offset and limit={index}."
            )));
        }
        out.extend([if index == 0 { "" } else { "," }, &item]);
    }
    Ok(out + "]")
}
