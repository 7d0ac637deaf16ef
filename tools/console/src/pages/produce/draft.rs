//! The fields of the form.

use std::collections::BTreeMap;

use super::entry::{Entry, Format, with_lf};

/// The most headers that the form has rows for.
pub(super) const MAX_HEADERS: usize = 1000;

/// A submitted form.
pub(super) type Fields = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(super) struct Draft {
    /// `TOPIC/PARTITION/OFFSET` of the record that has filled the form, or empty.
    pub(super) source: String,
    /// The destination.
    pub(super) topic: String,
    pub(super) partition: String,
    pub(super) key: Entry,
    pub(super) value: Entry,
    pub(super) tombstone: bool,
    /// The first rows are those of the original's headers, in their order.
    pub(super) headers: Vec<HeaderRow>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct HeaderRow {
    pub(super) name: String,
    pub(super) value: Entry,
    pub(super) is_removed: bool,
}

impl HeaderRow {
    pub(super) fn is_blank(&self) -> bool {
        self.name.is_empty() && self.value.text.is_empty()
    }
}

impl Draft {
    /// A missing field is empty, and the destination is then `page_topic`.
    pub(super) fn parse(fields: &Fields, page_topic: &str) -> Result<Draft, String> {
        let field = |name: &str| fields.get(name).map_or("", String::as_str);
        let entry = |text: &str, encoding: &str| {
            let name = given(field(encoding)).unwrap_or(Format::Text.name());
            let format = Format::ALL.into_iter().find(|format| format.name() == name);
            format.map(|it| Entry::new(with_lf(field(text)), it)).ok_or_else(|| format!("{name:?} is not a format."))
        };
        let part = |name: &str, encoding: &str| {
            let mut entry = entry(name, encoding)?;
            if entry.format == Format::Schema {
                field(&format!("{name}_schema")).trim().clone_into(&mut entry.schema);
                field(&format!("{name}_message")).trim().clone_into(&mut entry.message);
            }
            Ok::<_, String>(entry)
        };
        let header = |index: usize| {
            let name = fields.get(&format!("header_{index}_name"))?.clone();
            let is_removed = fields.contains_key(&format!("header_{index}_remove"));
            let value = entry(&format!("header_{index}_value"), &format!("header_{index}_encoding"));
            Some(value.map(|value| HeaderRow { name, value, is_removed }))
        };
        if header(MAX_HEADERS).is_some() {
            return Err(format!("The form takes at most {MAX_HEADERS} headers."));
        }
        Ok(Draft {
            source: field("source").to_owned(),
            topic: given(field("topic")).unwrap_or(page_topic).to_owned(),
            partition: field("partition").to_owned(),
            key: part("key", "key_encoding")?,
            value: part("value", "encoding")?,
            tombstone: fields.contains_key("tombstone"),
            headers: (0..MAX_HEADERS).map_while(header).collect::<Result<_, _>>()?,
        })
    }

    pub(super) fn add_header_row(&mut self) {
        if self.headers.len() < MAX_HEADERS {
            self.headers.push(HeaderRow::default());
        }
    }
}

/// A field that is not blank.
pub(super) fn given(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}
