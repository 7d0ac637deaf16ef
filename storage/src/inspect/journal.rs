//! Reads a journal file without replaying it.

use std::io;

use super::ReadAt;
use crate::journal::{JournalFlaw, Place, Scanned, scan};

/// The first unreadable part of a journal file of `len` bytes; `None` if all of its frames are intact.
///
/// # Errors
/// The file cannot be read, or a later release wrote it.
pub fn journal_flaw(file: &impl ReadAt, len: u64) -> io::Result<Option<JournalFlaw>> {
    journal_entries(file, len, |_, _, _, _| {})
}

/// [`journal_flaw`], which also passes each intact entry to `take`: its partition directory, the base offset of its segment, its
/// position there, and its bytes. Internal to Jackdaw.
#[doc(hidden)]
pub fn journal_entries(
    file: &impl ReadAt,
    len: u64,
    mut take: impl FnMut(&str, i64, u64, &[u8]),
) -> io::Result<Option<JournalFlaw>> {
    let take = |place: Place<'_>, bytes: &[u8]| {
        take(place.directory, place.base, place.position.into(), bytes);
        Ok(())
    };
    match scan(len, |buffer, position| file.read_at(buffer, position), take)? {
        Scanned::Intact => Ok(None),
        Scanned::Flawed(flaw) => Ok(Some(flaw)),
        Scanned::OtherFormat(format) => Err(io::Error::other(format!("journal format {format} is not supported"))),
    }
}
