//! A log on a disk that loses what was not synced.

use jackdaw_broker::partition::follower::EndOfLog;

/// One record: the leader epoch it was appended in, and a number that no other record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) epoch: i32,
    pub(crate) value: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) entries: Vec<Entry>,
    /// So many of them are on the disk.
    pub(crate) synced: usize,
    /// So many were deleted: nobody reads them.
    pub(crate) start: usize,
    /// How often it was cut: a sync that began before says nothing of what came after.
    pub(crate) cuts: usize,
}

/// In the place of a record that was deleted before it came here.
const GONE: Entry = Entry { epoch: -1, value: 0 };

impl Log {
    /// Cuts at an offset; a cut is on the disk before anything is appended behind it.
    pub(crate) fn truncate(&mut self, offset: i64) {
        self.entries.truncate(usize::try_from(offset).unwrap_or(0));
        self.synced = self.synced.min(self.entries.len());
        self.start = self.start.min(self.entries.len());
        self.cuts += 1;
    }

    /// Whether both have the same, but for what was deleted in one of them.
    pub(crate) fn is_like(&self, other: &Log) -> bool {
        let start = self.start.max(other.start);
        self.entries.len() == other.entries.len() && self.entries[start..] == other.entries[start..]
    }

    /// After a crash the log begins where the checkpoint file says.
    pub(crate) fn forget_start(&mut self, start: usize) {
        let first = self.entries.partition_point(|entry| *entry == GONE);
        self.start = self.start.min(start.max(first));
    }

    /// Deletes what is below an offset.
    pub(crate) fn delete_before(&mut self, offset: i64) {
        let offset = usize::try_from(offset).unwrap_or(0).min(self.entries.len());
        self.start = self.start.max(offset);
    }

    /// Goes on at an offset, with nothing before it.
    pub(crate) fn restart_at(&mut self, offset: i64) {
        let start = usize::try_from(offset).unwrap_or(0);
        *self = Log { entries: vec![GONE; start], synced: start, start, cuts: self.cuts + 1 };
    }

    /// The epoch of the last record, -1 if there is none.
    pub(crate) fn last_epoch(&self) -> i32 {
        self.entries.get(self.start..).and_then(<[Entry]>::last).map_or(-1, |entry| entry.epoch)
    }

    /// What the leader of epoch `current` says of where an epoch ended, as `Partition::epoch_end_offset` does.
    fn epoch_end_in(&self, current: i32, requested: i32) -> Option<(i32, i64)> {
        // An epoch is known for as long as the log goes on from it.
        match self.entries.last().map(|entry| entry.epoch).filter(|epoch| *epoch >= 0) {
            Some(latest) if latest >= current => self.epoch_end(requested),
            _ if requested > current => None,
            _ if requested == current => Some((current, self.end())),
            Some(latest) if requested >= latest => Some((latest, self.end())),
            Some(_) => self.epoch_end(requested),
            None => Some((requested, self.end())),
        }
    }

    /// Where the log of a follower that asks from `offset` on, its last record being of `last_epoch`, parts from this one.
    pub(crate) fn divergence(&self, current: i32, last_epoch: i32, offset: i64) -> Option<(i32, i64)> {
        if last_epoch < 0 {
            return (offset > self.end()).then(|| (current, self.end()));
        }
        self.epoch_end_in(current, last_epoch).filter(|(epoch, end)| *epoch < last_epoch || *end < offset)
    }
}

impl EndOfLog for Log {
    fn start(&self) -> i64 {
        self.start as i64
    }

    fn end(&self) -> i64 {
        self.entries.len() as i64
    }

    fn epoch_end(&self, epoch: i32) -> Option<(i32, i64)> {
        let end = self.entries.partition_point(|entry| entry.epoch <= epoch);
        let newest = self.entries.last().map_or(-1, |entry| entry.epoch);
        if epoch > newest {
            return None;
        }
        // Deleted records have no epoch any more.
        let last = end.checked_sub(1).filter(|_| end > self.start);
        last.map_or(Some((epoch, self.start())), |last| Some((self.entries[last].epoch, end as i64)))
    }
}
