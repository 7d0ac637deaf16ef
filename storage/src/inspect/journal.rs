//! Reads a journal file without replaying it.

use std::io;

use super::ReadAt;
use crate::journal::{Entry, FrameId, JournalFlaw, ReplayRule, ScanOutcome, scan};

/// The first unreadable part of a journal file of `len` bytes; `None` if all of its frames are intact.
///
/// # Errors
/// The file cannot be read, or a later release wrote it.
pub fn journal_flaw(file: &impl ReadAt, len: u64) -> io::Result<Option<JournalFlaw>> {
    for_each_entry(file, len, |_, _| {})
}

/// Passes the records that a startup would replay from these files, which come with their lengths, to `take`: the partition's
/// directory, the base offset of the segment, the position there, and the bytes. `recovery_points` is the content of that
/// checkpoint. Returns the directories whose creation is in the journal.
///
/// # Errors
/// As for [`journal_flaw`].
pub fn replayed_records(
    files: &[(impl ReadAt, u64)],
    recovery_points: &[u8],
    mut take: impl FnMut(&str, i64, u64, &[u8]),
) -> io::Result<Vec<String>> {
    let mut rule = ReplayRule::new(recovery_points);
    for (file, len) in files {
        for_each_entry(file, *len, |frame, entry| rule.note(frame, entry))?;
    }
    for (file, len) in files {
        for_each_entry(file, *len, |frame, entry| match entry {
            Entry::Records(at, bytes) if rule.applies(frame, at) => {
                take(at.directory, at.base, at.position.into(), bytes)
            }
            _ => {}
        })?;
    }
    Ok(rule.created().map(|(topic, partition, _)| format!("{topic}-{partition}")).collect())
}

fn for_each_entry(
    file: &impl ReadAt,
    len: u64,
    mut take: impl FnMut(FrameId, Entry<'_>),
) -> io::Result<Option<JournalFlaw>> {
    let take = |frame, entry: Entry<'_>| {
        take(frame, entry);
        Ok(())
    };
    match scan(len, |buffer, position| file.read_at(buffer, position), take)? {
        ScanOutcome::Intact => Ok(None),
        ScanOutcome::Flawed(flaw) => Ok(Some(flaw)),
        ScanOutcome::OtherFormat(format) => Err(io::Error::other(format!("journal format {format} is not supported"))),
    }
}
