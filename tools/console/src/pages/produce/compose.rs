//! The record that a form describes.
//!
//! An unedited part has the original's bytes. An edited one keeps the original's schema id and message type, unless the
//! form names a subject. In its own topic, a record keeps its partition, because its producer's partitioner is unknown.

use jackdaw_admin::records::NewRecord;
use jackdaw_client::registry::Part;

use super::draft::{Draft, HeaderRow, given};
use super::entry::{Entry, Format};
use super::original::{Header, Original, data, header_row};
use crate::pages::messages::parse_partition;
use crate::visit::{Problem, Visit};

pub(super) async fn record(visit: &Visit, draft: &Draft, original: Option<&Original>) -> Result<NewRecord, Problem> {
    let own_partition = original.filter(|it| it.topic == draft.topic).map(|it| it.partition);
    let partition = parse_partition(&draft.partition).map_err(Problem::invalid)?.or(own_partition);
    let mut headers = Vec::new();
    for (index, row) in draft.headers.iter().enumerate() {
        let header = header(row, original.and_then(|it| it.record.headers.get(index)));
        headers.extend(header.map_err(|reason| Problem::invalid(format!("Header {}: {reason}.", index + 1)))?);
    }
    let mut composer = Composer { visit, draft, original, headers };
    let key = composer.part(Part::Key).await?;
    let value = if draft.tombstone { None } else { composer.part(Part::Value).await? };
    Ok(NewRecord { partition, key, value, headers: composer.headers })
}

/// `None` if the row is removed or blank.
fn header(row: &HeaderRow, original: Option<&Header>) -> Result<Option<Header>, String> {
    let filled = original.map(header_row);
    if row.is_removed || row.is_blank() && filled.as_ref() != Some(row) {
        return Ok(None);
    }
    let unedited = |is_same: fn(&HeaderRow, &HeaderRow) -> bool| {
        original.filter(|_| filled.as_ref().is_some_and(|filled| is_same(filled, row)))
    };
    let name = match unedited(|filled, row| filled.name == row.name) {
        Some((name, _)) => name,
        None => given(&row.name).ok_or("the name is empty")?,
    };
    let value = match unedited(|filled, row| filled.value == row.value) {
        Some((_, value)) => value.clone(),
        None if row.value.format == Format::Schema => return Err("a header has no schema".to_owned()),
        None => row.value.bytes(original.and_then(|(_, value)| value.as_deref()))?,
    };
    Ok(Some((name.to_owned(), value)))
}

struct Composer<'a> {
    visit: &'a Visit,
    draft: &'a Draft,
    original: Option<&'a Original>,
    headers: Vec<Header>,
}

impl Composer<'_> {
    async fn part(&mut self, part: Part) -> Result<Option<Vec<u8>>, Problem> {
        let entry = if part == Part::Key { &self.draft.key } else { &self.draft.value };
        let old = self.original.and_then(|it| data(&it.record, part));
        if old.is_some() && self.original.is_some_and(|it| it.opened(part).entry == *entry) {
            return Ok(old.map(<[u8]>::to_vec));
        }
        if part == Part::Key && entry.text.is_empty() {
            return Ok(None);
        }
        match entry.bytes(old).map_err(|reason| invalid(part, &reason))? {
            Some(json) if entry.format == Format::Schema => self.encode(part, entry, &json).await.map(Some),
            bytes => Ok(bytes),
        }
    }

    async fn encode(&mut self, part: Part, entry: &Entry, json: &[u8]) -> Result<Vec<u8>, Problem> {
        let invalid = |reason: String| invalid(part, &reason);
        if let Some(opened) = self.original.map(|it| it.opened(part)).filter(|_| entry.schema.is_empty()) {
            if let Some(reason) = &opened.lookup_failure {
                return Err(invalid(format!("the record's schema cannot be looked up: {reason}")));
            }
            if let Some((_, encoder)) = &opened.schema {
                if given(&entry.message).is_some_and(|message| message != opened.entry.message) {
                    return Err(invalid("to use another Protobuf message, enter its subject too".to_owned()));
                }
                return encoder.encode(json).map_err(invalid);
            }
        }
        let default = format!("{}-{}", self.draft.topic, part.name());
        let selector = given(&entry.schema).unwrap_or(&default).parse().map_err(invalid)?;
        let encoder = self.visit.registry()?.encoder(&selector, given(&entry.message)).await?;
        // The header of a copied record would override the new schema id.
        self.headers.retain(|(name, _)| name != part.header());
        encoder.encode(json).map_err(invalid)
    }
}

pub(super) fn label(part: Part) -> &'static str {
    if part == Part::Key { "Key" } else { "Value" }
}

fn invalid(part: Part, reason: &str) -> Problem {
    Problem::invalid(format!("{}: {reason}.", label(part)))
}
