//! A segment's *arrival time*: when its last record reached the partition's leader.
//!
//! It is stored as the modification time of the data file, so it needs no file of its own, and Kafka's directories have it too. A
//! leader's append sets it by itself. Every other change of the file must restore it afterwards: a copy, a delayed write of the tail
//! buffer, a truncation, compaction and the replay of the journal. A crash in between only makes the records stay longer.

use std::sync::atomic::{AtomicI64, Ordering};

use super::Segment;
use crate::error::StorageError;

const NOT_COPIED: i64 = i64::MIN;

/// The arrival time of a segment whose last append was a copy of earlier records. It is also kept in memory, because the file
/// has the current time during each write.
pub(super) struct CopiedArrival(AtomicI64);

impl Default for CopiedArrival {
    fn default() -> CopiedArrival {
        CopiedArrival(AtomicI64::new(NOT_COPIED))
    }
}

impl Segment {
    /// The segment's arrival time in ms. It includes buffered appends.
    pub(crate) fn arrival_ms(&self) -> Result<i64, StorageError> {
        if let Some(copied_ms) = self.copied_arrival_ms() {
            return Ok(copied_ms);
        }
        let buffered_ms = self.unwritten().map_or(i64::MIN, |unwritten| unwritten.appended_ms);
        let stored_ms = self.disk.modified_ms(&self.path("log"))?;
        // A copy may have begun to write meanwhile.
        Ok(self.copied_arrival_ms().unwrap_or(stored_ms.max(buffered_ms)))
    }

    /// The arrival time, if the last append since startup was a copy of earlier records.
    pub(crate) fn copied_arrival_ms(&self) -> Option<i64> {
        Some(self.copied_arrival.0.load(Ordering::SeqCst)).filter(|ms| *ms != NOT_COPIED)
    }

    /// Prepares an append of records that arrived at `copied_ms`, or now if that is `None`. The arrival time never decreases. The
    /// caller holds the append lock, and calls [`Segment::store_copied_arrival`] after the write.
    #[inline]
    pub(crate) fn note_arrival(&self, copied_ms: Option<i64>) -> Result<(), StorageError> {
        let arrival_ms = match copied_ms {
            None if self.copied_arrival_ms().is_none() => return Ok(()),
            None => NOT_COPIED,
            Some(copied_ms) if self.end().size == 0 => copied_ms,
            Some(copied_ms) => copied_ms.max(self.arrival_ms()?),
        };
        self.copied_arrival.0.store(arrival_ms, Ordering::SeqCst);
        Ok(())
    }

    /// Stores the arrival time in the file, if the last append was a copy of earlier records.
    #[inline]
    pub(crate) fn store_copied_arrival(&self) -> Result<(), StorageError> {
        if let Some(copied_ms) = self.copied_arrival_ms() {
            self.file_for_write()?.set_modified_ms(copied_ms);
        }
        Ok(())
    }
}
