//! The timestamp of a segment's newest record, which time-based retention uses.

use std::sync::atomic::Ordering;

use jackdaw_protocol::records::HEADER_LEN;

use super::scan::scan_headers;
use super::{Header, Segment};
use crate::config::LogConfig;
use crate::error::StorageError;
use crate::index::{TimeEntry, TimeIndex};
use crate::times::newest_known;

/// How far a producer's clock is assumed to be ahead at most: no record's timestamp exceeds the segment's last write time by more
/// than this.
const CLOCKS_AHEAD_MS: i64 = 60_000;

/// Cached timestamps of a segment, so that each is read from disk only once.
#[derive(Default)]
pub(super) struct TimestampCache {
    /// The segment's size, and its newest timestamp in ms at that size.
    pub(super) newest: Option<(u32, i64)>,
    /// The last entry of the time index file, once the file was written or validated. Changes only under the time index's lock.
    pub(super) last_entry: Option<Option<TimeEntry>>,
    /// The segment's last write time, if corruption makes some of its batches unreadable.
    pub(super) hidden_ms: Option<i64>,
    /// Whether the warning about timestamps in the future was logged.
    told: bool,
}

impl Segment {
    /// The timestamp of the segment's newest record in ms, or the file's modification time if no record has a timestamp. The
    /// result of a disk read is cached.
    pub(crate) fn newest_ms(&self) -> Result<i64, StorageError> {
        let hidden = self.age.lock().hidden_ms;
        Ok(self.indexed_newest_ms()?.max(hidden.unwrap_or(i64::MIN)))
    }

    /// Like `newest_ms`, but reliable for a comparison with `horizon_ms`: if the time index may omit a batch with a timestamp of
    /// at least `horizon_ms`, the index is completed first.
    pub(crate) fn surely_newest_ms(&self, horizon_ms: i64) -> Result<i64, StorageError> {
        let knows_times = self.knows_times();
        let newest = self.newest_ms()?;
        if knows_times || newest >= horizon_ms || !self.may_reach(horizon_ms)? {
            return Ok(newest);
        }
        self.complete_times()?;
        self.newest_ms()
    }

    /// The time from which `retention.ms` counts under `config`. It is exact if it is earlier than `horizon_ms`.
    pub(crate) fn retention_start_ms(&self, config: &LogConfig, horizon_ms: i64) -> Result<i64, StorageError> {
        let arrival_ms = if config.retention_from_arrival { self.arrival_ms()? } else { i64::MIN };
        let newest_ms = if arrival_ms >= horizon_ms { self.newest_ms()? } else { self.surely_newest_ms(horizon_ms)? };
        Ok(newest_ms.max(arrival_ms))
    }

    /// Whether the segment's last write is recent enough that a record may have this timestamp.
    pub(super) fn may_reach(&self, timestamp: i64) -> Result<bool, StorageError> {
        let written = self.arrival_ms()?;
        Ok(written.saturating_add(CLOCKS_AHEAD_MS) >= timestamp)
    }

    fn indexed_newest_ms(&self) -> Result<i64, StorageError> {
        let knows_times = self.knows_times();
        let times = self.times.lock(); // held to the end, so that the index file is not rebuilt during the read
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
            None => self.arrival_ms()?,
        };
        let mut age = self.age.lock();
        // If the time index was completed concurrently, `newest` is stale and must not be cached.
        if self.knows_times() == knows_times {
            age.newest = Some((size, newest));
        }
        Ok(newest)
    }

    /// The largest timestamp in a sealed segment's time index; `None` if no record has a timestamp, or corruption hides it.
    fn stored_largest(&self) -> Result<Option<i64>, StorageError> {
        if !self.sealed.load(Ordering::Acquire) {
            return Ok(None); // the time index is in memory, and empty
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
        // The time index does not match the data file. Scan the segment, so that a wrong index cannot cause records to be
        // deleted.
        match scan_headers(self, &self.open_read()?, self.end().size, u64::MAX) {
            Ok(scan) => Ok(scan.times.largest().map(|largest| largest.timestamp)),
            // Corruption hides some batches. Returning an error would block retention for the whole log.
            Err(StorageError::Corrupt { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns true only on the first call, so that the warning about future timestamps is logged once for each segment.
    pub(crate) fn tell_future_once(&self) -> bool {
        !std::mem::replace(&mut self.age.lock().told, true)
    }
}
