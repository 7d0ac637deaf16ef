//! The JSON of schemas and of lists.

use std::borrow::Cow;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::{Call, Code, Operation, Result};
use crate::registry::Version;
use crate::registry::record::to_json;
use crate::schema::Format;

/// The most bytes in a list.
pub const MAX_RESPONSE_BYTES: usize = 64 << 20;

pub(super) struct SchemaResponse<'a> {
    pub(super) version: &'a Version,
    pub(super) text: Cow<'a, str>,
    /// Whether it has the subject, the version and the id.
    pub(super) has_names: bool,
    pub(super) max_id: Option<i32>,
}

impl SchemaResponse<'_> {
    pub(super) fn of(version: &Version) -> SchemaResponse<'_> {
        SchemaResponse { version, text: Cow::Borrowed(&version.schema.definition.text), has_names: true, max_id: None }
    }
}

impl Serialize for SchemaResponse<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let (mut out, Version { subject, number, schema, is_deleted }) = (out.serialize_map(None)?, self.version);
        if self.has_names {
            out.serialize_entry("subject", &**subject)?;
            out.serialize_entry("version", number)?;
            out.serialize_entry("id", &schema.id)?;
        }
        out.serialize_entry("guid", &schema.guid)?;
        schema.definition.write(&self.text, &mut out)?;
        if self.has_names && *is_deleted {
            out.serialize_entry("deleted", &true)?;
        }
        self.max_id.iter().try_for_each(|id| out.serialize_entry("maxId", id))?;
        out.end()
    }
}

impl Call<'_> {
    /// The schema in the requested `format`.
    pub(super) fn text<'v>(&mut self, version: &'v Version) -> Result<Cow<'v, str>> {
        let definition = &version.schema.definition;
        let converted = match (self.request.parameter("format"), definition.format) {
            (Some("serialized"), Format::Protobuf) => {
                self.registry.parse_version(version, &mut self.budget)?.serialized()
            }
            (Some("resolved"), Format::Avro) => {
                for (_, referenced) in self.registry.dependencies(&version.subject, definition)? {
                    self.authorize(Operation::Read, &referenced.subject)?;
                }
                self.registry.parse_version(version, &mut self.budget)?.resolved()
            }
            _ => None,
        };
        Ok(converted.map_or(Cow::Borrowed(&definition.text), Cow::Owned))
    }

    pub(super) fn describe(&mut self, version: &Version) -> Result<String> {
        Ok(to_json(&SchemaResponse { text: self.text(version)?, ..SchemaResponse::of(version) }))
    }

    /// A JSON array with the items that `offset` and `limit` select.
    pub(super) fn page<T>(&self, items: &[T], json: fn(&T) -> String) -> Result<String> {
        let (offset, limit) = (self.request.count("offset")?, self.request.count("limit")?.filter(|it| *it > 0));
        let mut out = String::from("[");
        for (index, item) in items.iter().skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)).enumerate() {
            let item = json(item);
            if out.len() + item.len() + 2 > MAX_RESPONSE_BYTES {
                return Err(Code::TooLarge.because(format!(
                    "The list has more than {MAX_RESPONSE_BYTES} bytes: request pages with offset and limit={index}."
                )));
            }
            out.extend([if index == 0 { "" } else { "," }, &item]);
        }
        Ok(out + "]")
    }
}
