//! `.timeindex`: largest timestamp so far -> the batch that brought it. An entry is 12 bytes, big-endian: i64
//! timestamp; u32 last offset of the earliest batch with that max timestamp, relative to the segment's base.
//! Timestamps and offsets rise from entry to entry. A sealed segment's last entry holds its largest timestamp.

use super::floor_in_file;
use crate::disk::DataFile;
use crate::error::StorageError;

const ENTRY_LEN: usize = 12;

/// One entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp: i64,
    pub(crate) relative_offset: u32,
}

impl TimeEntry {
    fn decode(&[timestamp @ .., a, b, c, d]: &[u8; ENTRY_LEN]) -> TimeEntry {
        TimeEntry { timestamp: i64::from_be_bytes(timestamp), relative_offset: u32::from_be_bytes([a, b, c, d]) }
    }
}

/// The entries of one segment, and the largest timestamp seen in it, which may not be an entry yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct TimeIndex {
    entries: Vec<TimeEntry>,
    largest: Option<TimeEntry>,
}

impl TimeIndex {
    /// The largest timestamp and the earliest batch that has it; `None` before the first batch with a timestamp.
    pub(crate) fn largest(&self) -> Option<TimeEntry> {
        self.largest
    }

    /// How many entries there are.
    pub(crate) fn entries(&self) -> usize {
        self.entries.len()
    }

    /// Takes in a batch.
    pub(crate) fn observe(&mut self, max_timestamp: i64, last_relative_offset: u32) {
        if max_timestamp > self.largest.map_or(-1, |l| l.timestamp) {
            self.largest = Some(TimeEntry { timestamp: max_timestamp, relative_offset: last_relative_offset });
        }
    }

    /// Makes the largest timestamp an entry, if it is not one.
    pub(crate) fn mark(&mut self) {
        debug_assert!(
            self.entries.last().map(|last| last.timestamp) <= self.largest.map(|largest| largest.timestamp),
            "an entry is above the largest timestamp"
        );
        if let Some(largest) = self.largest
            && self.entries.last().is_none_or(|last| last.timestamp < largest.timestamp)
        {
            self.entries.push(largest);
        }
    }

    /// The last entry whose timestamp lies below `timestamp`: no record before its offset is as young.
    pub(crate) fn floor_entry(&self, timestamp: i64) -> Option<TimeEntry> {
        let after = self.entries.partition_point(|e| e.timestamp < timestamp);
        Some(self.entries[after.checked_sub(1)?])
    }

    /// [`TimeIndex::floor_entry`] in a file.
    pub(crate) fn floor_entry_in(file: &DataFile, timestamp: i64) -> Result<Option<TimeEntry>, StorageError> {
        let found = floor_in_file(file, |entry| TimeEntry::decode(entry).timestamp < timestamp)?;
        Ok(found.as_ref().map(TimeEntry::decode))
    }

    /// Whether a search for `max_timestamp` would begin behind the batch that has it, or nowhere.
    pub(crate) fn passes_over(&self, max_timestamp: i64, last_relative_offset: u32) -> bool {
        let behind = self.entries.partition_point(|e| e.relative_offset <= last_relative_offset);
        let bound = self.entries.get(behind).copied().or(self.largest);
        max_timestamp >= 0 && bound.is_none_or(|bound| bound.timestamp < max_timestamp)
    }

    /// Goes on with what `other` says of the batches from `relative_offset` on.
    pub(crate) fn go_on_with(&mut self, other: &TimeIndex, relative_offset: u32) {
        let first = other.entries.partition_point(|e| e.relative_offset < relative_offset);
        for entry in &other.entries[first..] {
            self.observe(entry.timestamp, entry.relative_offset);
            self.mark();
        }
        if let Some(largest) = other.largest.filter(|largest| largest.relative_offset >= relative_offset) {
            self.observe(largest.timestamp, largest.relative_offset);
        }
    }

    /// The index without the batches from `relative_offset` on. The caller must observe the last batches again.
    pub(crate) fn below(&self, relative_offset: u32) -> TimeIndex {
        let entries = self.entries[..self.entries.partition_point(|e| e.relative_offset < relative_offset)].to_vec();
        let largest = self.largest.filter(|largest| largest.relative_offset < relative_offset);
        TimeIndex { largest: largest.or(entries.last().copied()), entries }
    }

    /// The file's bytes.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.entries.len() * ENTRY_LEN);
        for entry in &self.entries {
            bytes.extend_from_slice(&entry.timestamp.to_be_bytes());
            bytes.extend_from_slice(&entry.relative_offset.to_be_bytes());
        }
        bytes
    }

    /// The timestamp of the last entry of a file, which is a sealed segment's largest; `None` where there is no entry.
    pub(crate) fn last_in(file: &DataFile) -> Result<Option<i64>, StorageError> {
        let len = file.len()?;
        let Some(position) = (len - len % ENTRY_LEN as u64).checked_sub(ENTRY_LEN as u64) else { return Ok(None) };
        let mut timestamp = [0; 8];
        let read = file.read_at(&mut timestamp, position)?;
        Ok((read == timestamp.len()).then(|| i64::from_be_bytes(timestamp)).filter(|&timestamp| timestamp >= 0))
    }

    /// Reads a file; `None` where it is not one: not of whole entries, or not rising.
    pub(crate) fn decode(bytes: &[u8]) -> Option<TimeIndex> {
        let (raw, rest) = bytes.as_chunks::<ENTRY_LEN>();
        if !rest.is_empty() {
            return None;
        }
        let mut entries: Vec<TimeEntry> = Vec::with_capacity(raw.len());
        for entry in raw.iter().map(TimeEntry::decode) {
            let rises = entries
                .last()
                .is_none_or(|last| last.timestamp < entry.timestamp && last.relative_offset <= entry.relative_offset);
            if !rises {
                return None;
            }
            entries.push(entry);
        }
        let largest = entries.last().copied();
        Some(TimeIndex { entries, largest })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
