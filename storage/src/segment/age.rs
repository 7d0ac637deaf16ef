//! When the youngest record of a segment was written: what retention by time goes by.

use std::sync::atomic::Ordering;

use jackdaw_protocol::records::HEADER_LEN;

use super::scan::scan_headers;
use super::{Header, Segment};
use crate::error::StorageError;
use crate::index::{TimeEntry, TimeIndex};
use crate::times::newest_known;

/// No record is younger than the last write to its segment by more: so far ahead may a producer's clock be.
const CLOCKS_AHEAD_MS: i64 = 60_000;

/// What was found out, so that it is looked up once.
#[derive(Default)]
pub(super) struct Age {
    /// In ms, for a segment of this size.
    pub(super) newest: Option<(u32, i64)>,
    /// The last entry of the time index file, once that was written or validated. Changes under the lock of the index.
    pub(super) last_entry: Option<Option<TimeEntry>>,
    /// When it was last written to, where damage hides some of its batches.
    pub(super) hidden_ms: Option<i64>,
    /// It was told that it lies in the future.
    told: bool,
}

impl Segment {
    /// When its youngest record was written, in ms: by its timestamp, or where none has one, by the time of the last
    /// write to the file. The disk is asked once, if at all.
    pub(crate) fn newest_ms(&self) -> Result<i64, StorageError> {
        let hidden = self.age.lock().hidden_ms;
        Ok(self.indexed_newest_ms()?.max(hidden.unwrap_or(i64::MIN)))
    }

    /// The same for a decision that goes by whether the answer lies below `horizon_ms`: a time index that may lack
    /// younger batches is completed first.
    pub(crate) fn surely_newest_ms(&self, horizon_ms: i64) -> Result<i64, StorageError> {
        let knows_times = self.knows_times();
        let newest = self.newest_ms()?;
        if knows_times || newest >= horizon_ms || !self.may_reach(horizon_ms)? {
            return Ok(newest);
        }
        self.complete_times()?;
        self.newest_ms()
    }

    /// Whether something was written to it so late that a record may have this timestamp.
    pub(super) fn may_reach(&self, timestamp: i64) -> Result<bool, StorageError> {
        let written = self.modified_ms()?;
        Ok(written.saturating_add(CLOCKS_AHEAD_MS) >= timestamp)
    }

    fn indexed_newest_ms(&self) -> Result<i64, StorageError> {
        let knows_times = self.knows_times();
        let times = self.times.lock(); // to the end: the file is not made again while it is read
        if let Some(largest) = times.as_ref().and_then(TimeIndex::largest) {
            return Ok(largest.timestamp);
        }
        let size = self.end().size;
        if let Some((of_size, newest)) = self.age.lock().newest
            && of_size == size
        {
            return Ok(newest);
        }
        let newest = match self.stored_largest()? {
            Some(timestamp) => timestamp,
            None => self.modified_ms()?,
        };
        let mut age = self.age.lock();
        // A time index that was completed meanwhile says something else by now.
        if self.knows_times() == knows_times {
            age.newest = Some((size, newest));
        }
        Ok(newest)
    }

    /// The last entry of a sealed segment's time index; `None` where no record has a timestamp, or none can be told.
    fn stored_largest(&self) -> Result<Option<i64>, StorageError> {
        if !self.sealed.load(Ordering::Acquire) {
            return Ok(None); // its index is in memory, and empty
        }
        let mut head = [0; HEADER_LEN];
        self.open_read()?.read_at(&mut head, 0)?;
        let first = Header::parse(&head).map_or(-1, |header| newest_known(&header));
        let stored = match self.disk.open_read(&self.path("timeindex")) {
            Ok(file) => TimeIndex::last_in(&file)?,
            Err(error) if error.io_kind() == Some(std::io::ErrorKind::NotFound) => None,
            Err(error) => return Err(error),
        };
        if stored.is_some_and(|stored| stored >= first) || (stored.is_none() && first < 0) {
            return Ok(stored);
        }
        // The index cannot be this file's: records must not go by what it says.
        match scan_headers(self, &self.open_read()?, self.end().size, u64::MAX) {
            Ok(scan) => Ok(scan.times.largest().map(|largest| largest.timestamp)),
            // Damage hides some of its batches. An error would keep the whole log from ever dropping anything.
            Err(StorageError::Corrupt { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether nobody has been told yet that it holds timestamps of the future.
    pub(crate) fn tell_future_once(&self) -> bool {
        !std::mem::replace(&mut self.age.lock().told, true)
    }
}
