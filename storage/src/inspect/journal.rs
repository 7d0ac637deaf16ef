//! Checks a journal file without replaying it.

use std::io;

use super::ReadAt;
use crate::journal::{JournalFlaw, Scanned, scan};

/// The first unreadable part of a journal file of `len` bytes; `None` if all of its frames are intact.
///
/// # Errors
/// The file cannot be read, or a later release wrote it.
pub fn journal_flaw(file: &impl ReadAt, len: u64) -> io::Result<Option<JournalFlaw>> {
    match scan(len, |buffer, position| file.read_at(buffer, position), |_, _| Ok(()))? {
        Scanned::Intact => Ok(None),
        Scanned::Flawed(flaw) => Ok(Some(flaw)),
        Scanned::OtherFormat(format) => Err(io::Error::other(format!("journal format {format} is not supported"))),
    }
}
