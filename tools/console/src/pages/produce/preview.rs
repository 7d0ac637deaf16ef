//! What a record that is produced again differs in from its original.
//!
//! It reads the new record's bytes as it reads the original's, and not the form, so it shows what consumers will get.

use jackdaw_admin::records::NewRecord;
use jackdaw_admin::schemas::diff;
use jackdaw_client::Topic;
use jackdaw_client::human::indent_json;
use jackdaw_client::partitioner::{librdkafka_partition_of_key, partition_of_key};
use jackdaw_client::registry::{Part, Registry, RegistryError, optional};
use serde::de::IgnoredAny;

use super::compose::label;
use super::entry::{Entry, Format, looks_like_json};
use super::original::{Opened, Original, data, header_row, id_header};
use crate::decoding::OPTIONAL_TIMEOUT;
use crate::pages::change::digest;
use crate::pages::schemas::diff_lines;
use crate::show::Number;
use crate::visit::Visit;

#[derive(Default)]
pub(super) struct Preview {
    pub(super) rows: Vec<Comparison>,
    pub(super) warnings: Vec<String>,
    /// For each edited part, its name, and the CSS classes and lines of its comparison.
    pub(super) diffs: Vec<(&'static str, Vec<(&'static str, String)>)>,
    /// Identifies the new record and its destination.
    pub(super) digest: String,
}

pub(super) struct Comparison {
    pub(super) name: String,
    pub(super) old: String,
    /// `None` if it is unchanged.
    pub(super) new: Option<String>,
}

impl Preview {
    pub(super) async fn new(visit: &Visit, original: &Original, topic: &Topic, record: &NewRecord) -> Preview {
        let mut preview = Preview::default();
        preview.compare("Topic", original.topic.clone(), topic.name.clone());
        let partition = preview.compare_partition(original, topic, record);
        preview.compare("Timestamp", original.timestamp.time(), "The current time".to_owned());
        for part in [Part::Key, Part::Value] {
            let (old, is_same) = (original.opened(part), data(record, part) == data(&original.record, part));
            let is_same_id = id_header(record, part) == id_header(&original.record, part);
            let reopened = if is_same && is_same_id { None } else { Some(Opened::of(visit, record, part).await) };
            let new = reopened.as_ref().unwrap_or(old);
            let [before, after] = [(&original.record, old), (record, new)].map(|(record, opened)| {
                let summary = |data: &[u8]| format!("{}, {}", opened.entry.format.label(), data.len().size());
                data(record, part).map_or("Null".to_owned(), summary)
            });
            preview.add(label(part), before, (!is_same).then_some(after));
            if [old, new].iter().any(|it| it.schema.is_some() || it.lookup_failure.is_some()) {
                preview.compare(&format!("{} schema", label(part)), schema_text(old), schema_text(new));
            }
            if let Some(registry) = visit.registry.as_ref().filter(|_| data(record, part).is_some()) {
                let subject = format!("{}-{}", topic.name, part.name());
                // A registry that fails is reported with the record's own schema.
                let is_foreign = tokio::time::timeout(OPTIONAL_TIMEOUT, is_foreign_to(registry, &subject, new)).await;
                if matches!(is_foreign, Ok(Ok(true))) {
                    preview.warnings.push(format!(
                        "{}: it has no schema of the subject {subject}, so the topic's consumers may fail to read it.",
                        label(part)
                    ));
                }
            }
            if !is_same {
                preview.compare_entries(label(part), &old.entry, &new.entry);
            }
        }
        preview.compare_headers(&original.record, record);
        preview.digest = digest((&topic.name, partition, &record.key, &record.value, &record.headers));
        preview
    }

    fn add(&mut self, name: &str, old: String, new: Option<String>) {
        self.rows.push(Comparison { name: name.to_owned(), old, new });
    }

    fn compare(&mut self, name: &str, old: String, new: String) {
        let new = (new != old).then_some(new);
        self.add(name, old, new);
    }

    /// Returns the partition, unless it is random.
    fn compare_partition(&mut self, original: &Original, topic: &Topic, record: &NewRecord) -> Option<i32> {
        let count = topic.partitions.len() as i32;
        let hashed = record.key.as_deref().map(|key| partition_of_key(key, count));
        let partition = record.partition.or(hashed);
        let new = match (record.partition, hashed) {
            (Some(partition), _) => partition.to_string(),
            (None, Some(partition)) => format!("{partition}, by the key's murmur2 hash"),
            (None, None) => "Random, because there is no key".to_owned(),
        };
        self.compare("Partition", original.partition.to_string(), new);
        let by_crc = record.key.as_deref().and_then(|key| librdkafka_partition_of_key(key, count));
        if let (Some(java), Some(librdkafka)) = (hashed, by_crc)
            && (record.partition.is_none() || record.key != original.record.key)
            && [hashed, by_crc] != [partition; 2]
        {
            self.warnings.push(format!(
                "Java clients put this key in partition {java}, and librdkafka's default partitioner in partition \
                 {librdkafka}. To keep the order of the key's records, enter the partition that the topic's producers use."
            ));
        }
        partition
    }

    fn compare_entries(&mut self, name: &'static str, old: &Entry, new: &Entry) {
        if new.format == Format::Text
            && looks_like_json(&new.text)
            && let Err(error) = serde_json::from_str::<IgnoredAny>(&new.text)
        {
            self.warnings.push(format!("{name}: the text begins like JSON, but is invalid: {error}."));
        }
        let indented = |it: &Entry| if it.format == Format::Json { indent_json(&it.text) } else { it.text.clone() };
        // Indentation hides an edit of the layout.
        if !self.add_diff(name, &indented(old), &indented(new)) {
            self.add_diff(name, &old.text, &new.text);
        }
    }

    fn compare_headers(&mut self, old: &NewRecord, new: &NewRecord) {
        let count = |record: &NewRecord| record.headers.len().to_string();
        self.add("Headers", count(old), (old.headers != new.headers).then(|| format!("{}, edited", count(new))));
        let text = |record: &NewRecord| {
            let rows = record.headers.iter().map(header_row);
            String::from_iter(rows.map(|it| format!("{} ({}): {}\n", it.name, it.value.format.label(), it.value.text)))
        };
        self.add_diff("Headers", &text(old), &text(new));
    }

    /// Returns whether the texts differ in a line.
    fn add_diff(&mut self, name: &'static str, old: &str, new: &str) -> bool {
        let mut lines = diff_lines(diff(old, new));
        if let Some(("warn", omission)) = lines.last_mut() {
            "The rest is not shown.".clone_into(omission);
        }
        let differs = !lines.is_empty();
        self.diffs.extend(differs.then_some((name, lines)));
        differs
    }
}

/// Whether the subject exists, and does not have the schema of this key or value.
async fn is_foreign_to(registry: &Registry, subject: &str, opened: &Opened) -> Result<bool, RegistryError> {
    if opened.lookup_failure.is_some() || optional(registry.versions(subject, false).await)?.is_none() {
        return Ok(false);
    }
    let Some((id, _)) = &opened.schema else { return Ok(true) };
    Ok(registry.lookup(subject, &registry.by_id(*id, "").await?, false).await?.is_none())
}

fn schema_text(opened: &Opened) -> String {
    match &opened.schema {
        Some((id, _)) if opened.entry.message.is_empty() => format!("Id {id}"),
        Some((id, _)) => format!("Id {id}, message {}", opened.entry.message),
        None if opened.lookup_failure.is_some() => "Unknown".to_owned(),
        None => "None".to_owned(),
    }
}
