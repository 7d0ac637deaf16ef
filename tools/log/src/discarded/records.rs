//! Prints the records of an entry. A first pass finds the outcome of each transaction, because its marker follows its records.

use std::collections::HashMap;
use std::io::{self, BufWriter, IsTerminal as _, Write};
use std::path::Path;

use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, records};
use jackdaw_records::consume::{Message, print_json};
use jackdaw_storage::inspect::{BatchAt, Check, Item};
use jackdaw_terminal::output;

use super::entry::Found;
use super::{OpenTransactions, Outcome};
use crate::files::{self, FileError};

const MAX_DECOMPRESSED: usize = 1 << 30;
/// The largest control batch that is decoded; a marker has a few bytes.
const MAX_MARKER: usize = 1 << 16;

/// Which records are printed.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    pub(super) from_offset: i64,
    pub(super) open: Option<OpenTransactions>,
}

/// Calls `visit` with each intact batch, or with the description of what is unreadable in its place.
fn for_each_batch(
    found: &Found,
    mut visit: impl FnMut(&Path, Result<&Batch, String>) -> Result<(), FileError>,
) -> Result<(), FileError> {
    let mut next_offset = None;
    for (base, path) in &found.segments {
        // Otherwise compaction has left the gap.
        if let Some(next) = next_offset.filter(|next| next < base && found.missing_bytes() > 0) {
            visit(path, Err(format!("offsets {next} to {} before it are missing", base - 1)))?;
        }
        let mut reader = files::segment(path, *base)?;
        let mut position = 0;
        while let Some(item) = reader.next().map_err(FileError::new("read", path))? {
            let reason = match &item {
                Item::Batch(BatchAt { check: Check::Whole(batch), .. }) => Ok(batch),
                Item::Batch(BatchAt { check: Check::Bad(error), .. }) => Err(error.to_string()),
                Item::Batch(_) => Err("the batch is too large".to_owned()),
                Item::Legacy(_) => Err("the message has format 0 or 1".to_owned()),
                Item::Damage(damage) => Err(damage.reason.clone()),
            };
            let end = reader.position();
            visit(
                path,
                reason.map_err(|reason| format!("skipped the unreadable bytes {position} to {}: {reason}", end - 1)),
            )?;
            position = end;
        }
        next_offset = Some(reader.next_offset());
    }
    Ok(())
}

/// Whether the transaction was committed, by the base offset of each transactional batch whose marker is in the entry.
fn decisions(found: &Found) -> Result<HashMap<i64, bool>, FileError> {
    let (mut decided, mut open) = (HashMap::new(), HashMap::<i64, Vec<i64>>::new());
    for_each_batch(found, |_, batch| {
        let Ok(batch) = batch else {
            // This may have been an abort marker, and the next commit marker is then another transaction's.
            open.clear();
            return Ok(());
        };
        let header = batch.header();
        if header.is_control() {
            let (batches, is_commit) = (open.remove(&header.producer_id()).unwrap_or_default(), is_commit(batch));
            decided.extend(batches.into_iter().filter_map(|offset| Some((offset, is_commit?))));
        } else if header.is_transactional() {
            open.entry(header.producer_id()).or_default().push(header.base_offset());
        }
        Ok(())
    })?;
    Ok(decided)
}

/// `None` unless the batch is a transaction marker.
fn is_commit(batch: &Batch) -> Option<bool> {
    let decoded = records(batch, MAX_MARKER).ok()?;
    let record = decoded.iter().next()?.ok()?;
    match ControlRecord::parse(&record).ok()?.kind? {
        ControlType::Commit => Some(true),
        ControlType::Abort => Some(false),
        _ => None,
    }
}

pub(super) fn print(found: &Found, selection: Selection, outcome: &mut Outcome) -> Result<(), FileError> {
    let (entry, decisions) = (&found.entry, decisions(found)?);
    let wanted = entry.kept_from.max(selection.from_offset)..entry.end_offset;
    let first = entry.first_offset.max(selection.from_offset);
    if first < wanted.start.min(wanted.end) {
        outcome.incomplete(&found.path, &format!("offsets {first} to {} are not kept", wanted.start - 1));
    }
    if selection.from_offset >= entry.end_offset.max(1) {
        outcome.incomplete(&found.path, &format!("--from-offset is beyond its last offset, {}", entry.end_offset - 1));
    }
    let (is_terminal, mut out) = (io::stdout().is_terminal(), BufWriter::new(io::stdout().lock()));
    let unwritten = |error| FileError::new("write to", Path::new("standard output"))(error);
    let (mut aborted, mut open) = (0_u64, 0_u64);
    for_each_batch(found, |path, batch| {
        let batch = match batch {
            Ok(batch) => batch,
            Err(what) => {
                outcome.incomplete(path, &what);
                return Ok(());
            }
        };
        let header = batch.header();
        if header.is_control() || header.last_offset() < wanted.start || header.base_offset() >= wanted.end {
            return Ok(());
        }
        let count = u64::from(header.record_count().unsigned_abs());
        match if header.is_transactional() { decisions.get(&header.base_offset()).copied() } else { Some(true) } {
            Some(false) => aborted += count,
            None if selection.open != Some(OpenTransactions::Print) => open += count,
            _ => {
                let printed =
                    print_batch(found, batch, wanted.start, |message| print_json(message, is_terminal, &mut out));
                if let Err(reason) = printed.map_err(unwritten)? {
                    outcome.incomplete(path, &format!("the batch at offset {}: {reason}", header.base_offset()));
                }
            }
        }
        Ok(())
    })?;
    out.flush().map_err(unwritten)?;
    if aborted > 0 {
        output::complain(&format_args!("{}: skipped {aborted} records of aborted transactions", found.path.display()));
    }
    if open > 0 && selection.open.is_none() {
        let what = format!(
            "skipped {open} records of transactions whose marker is not in this entry; decide with \
             `--open-transactions print` or `--open-transactions skip`"
        );
        outcome.incomplete(&found.path, &what);
    }
    Ok(())
}

/// Prints the records from `from_offset` on. The inner error says why they are not all printed as they were.
fn print_batch(
    found: &Found,
    batch: &Batch,
    from_offset: i64,
    mut print: impl FnMut(&Message<'_>) -> io::Result<()>,
) -> io::Result<Result<(), String>> {
    let decoded = match records(batch, MAX_DECOMPRESSED) {
        Ok(decoded) => decoded,
        Err(error) => return Ok(Err(format!("skipped it: {error}"))),
    };
    let mut result = Ok(());
    for record in &decoded {
        let record = match record {
            Ok(record) => record,
            Err(error) => return Ok(Err(format!("skipped the rest of it: {error}"))),
        };
        let message = Message {
            topic: &found.entry.topic,
            partition: found.entry.partition,
            offset: decoded.offset(&record),
            timestamp: decoded.timestamp(&record),
            log_append_time: batch.header().is_log_append_time(),
            leader_epoch: batch.header().leader_epoch(),
            broker: -1,
            key: record.key,
            value: record.value,
            headers: record.headers().map(|header| (header.key, header.value)).collect(),
            contents: Default::default(),
        };
        if message.offset < from_offset {
            continue;
        }
        if message.headers.iter().any(|(name, _)| std::str::from_utf8(name).is_err()) {
            result = Err("replaced invalid UTF-8 in the name of a header".to_owned());
        }
        print(&message)?;
    }
    Ok(result)
}
