//! The pages that show records, and what they share: reading records, and positions in forms and links.
//!
//! `search` is the form of the message browser, `browser` its list and live tail, and `export` its download. `record`
//! shows one record, in the list and on its own page.

pub(super) mod browser;
pub(super) mod export;
pub(super) mod record;
mod search;

use std::time::Duration;

use jackdaw_admin::records::{self, Page, Positions, Record, Scan};
use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::filter::Undecoded;
use jackdaw_terminal::timestamp;

use crate::decoding::Decoding;
use crate::payload::Encoding;
use crate::show::Text;
use crate::visit::{Problem, Visit};

const PAGE_RECORDS: usize = 50;
/// How much of a field is shown in the list.
const LISTED_BYTES: usize = 4 << 10;
/// Only a complete field can be decoded, so this many times more is read than shown.
const DECODED_FACTOR: usize = 4;
/// Long enough for a planned leader change. A partition that stays offline delays every page by this much.
const RETRY_FOR: Duration = Duration::from_secs(1);

/// The path of a record's page.
pub(super) fn link(topic: &str, partition: i32, offset: i64) -> String {
    format!("/topics/{}/messages/{partition}/{offset}", topic.url())
}

/// Parses a form's partition, which is optional.
pub(super) fn parse_partition(text: &str) -> Result<Option<i32>, String> {
    let text = Some(text.trim()).filter(|text| !text.is_empty());
    text.map(|text| text.parse().map_err(|_| format!("Partition: {text:?} is not a number."))).transpose()
}

/// Parses the position that a form's `choice` selects. The browser and the reset form share these fields.
pub(super) fn parse_start(choice: &str, offset: &str, time: &str) -> Result<Start, String> {
    match choice {
        "" | "end" => Ok(Start::End),
        "beginning" => Ok(Start::Beginning),
        "offset" => start::parse_offset(offset.trim()).map_err(|error| format!("Offset: {error}.")),
        "time" => {
            match timestamp::parse(time).map_err(|error| format!("Time: {error}."))? {
                time if time.ambiguity.is_none() => Ok(Start::Time(time.ms)),
                _ => Err("Time: this number is not a recent time in milliseconds; write it as 2026-01-31T12:00:00Z."
                    .to_owned()),
            }
        }
        other => Err(format!("{other:?} is not a position.")),
    }
}

/// `0-17.1-4` for offset 17 in partition 0 and offset 4 in partition 1.
pub(super) fn positions_text(positions: &Positions) -> String {
    positions.iter().map(|(partition, offset)| format!("{partition}-{offset}")).collect::<Vec<_>>().join(".")
}

pub(super) fn parse_positions(text: &str) -> Result<Positions, String> {
    let position = |pair: &str| {
        let (partition, offset) = pair.split_once('-')?;
        Some((partition.parse().ok()?, offset.parse().ok().filter(|offset: &i64| *offset >= 0)?))
    };
    let positions: Option<Positions> = text.split_terminator('.').map(position).collect();
    positions.ok_or_else(|| "The position in this link is not valid.".to_owned())
}

fn bytes_to_read(decoding: Option<&Decoding<'_>>, shown: usize) -> usize {
    if decoding.is_some() { shown * DECODED_FACTOR } else { shown }
}

pub(super) fn decoding(visit: &Visit, view: Encoding, shown: usize) -> Result<Option<Decoding<'_>>, Problem> {
    let decodes = view == Encoding::Schema || visit.has_registry();
    decodes.then(|| Ok(Decoding::new(visit.registry()?, view, shown))).transpose()
}

async fn read(visit: &Visit, topic: &str, scan: &Scan<'_>) -> Result<Page, Problem> {
    let client = visit.viewer.record_client().await?;
    let _permit = visit.gate.scans.acquire().await;
    Ok(records::read(&client, topic, scan).await?)
}

/// Narrows what a filter could not decode to the records of `page`. A scan tests more records than its page covers, and the next
/// one tests them again.
fn undecoded_in(page: &Page, of_scan: Option<Undecoded>) -> Option<Undecoded> {
    of_scan.map(|it| Undecoded { count: it.count.min(page.undecoded), ..it }).filter(|it| it.count > 0)
}

/// The record at a topic's partition and offset.
pub(super) async fn read_one(
    visit: &Visit,
    (topic, partition, offset): &(String, i32, i64),
    max_field_bytes: usize,
) -> Result<Record, Problem> {
    let scan = Scan {
        partition: Some(*partition),
        start: Start::Offset(*offset),
        is_backward: false,
        resume: Positions::new(),
        until: None,
        filter: None,
        limit: 1,
        max_field_bytes,
        keeps_order: false,
        retry_for: RETRY_FOR,
    };
    let mut page = read(visit, topic, &scan).await?;
    page.records.pop().filter(|record| record.offset == *offset).ok_or_else(|| {
        let reason = match page.open_transactions.first().filter(|it| it.offset <= *offset) {
            Some(open) => format!("A transaction that began at offset {} is still open.", open.offset),
            None => "It may have been deleted or compacted, or belong to an aborted transaction.".to_owned(),
        };
        Problem::not_found(format!(
            "Partition {partition} of {topic} has no readable record at offset {offset}. {reason}"
        ))
    })
}
