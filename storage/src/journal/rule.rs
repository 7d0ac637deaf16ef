//! Decides which journal entries are replayed after a crash, for startup and for the log tools. No IO.

use std::collections::HashMap;

use super::frame::{Creation, Entry, Location};
use super::scan::FrameId;
use crate::checkpoint::{Offsets, decode_offsets};
use crate::names::partition_of;

/// Selects the entries to replay. All entries of both files must be [noted](ReplayRule::note) first, in any order.
pub(crate) struct ReplayRule {
    recovery_points: Offsets,
    /// The frame of each log's last `Forget` entry.
    forgotten: HashMap<String, FrameId>,
    created: HashMap<String, (FrameId, Creation)>,
}

impl ReplayRule {
    /// `recovery_points` is the content of the recovery point checkpoint. If it is corrupt, no record is known to be synced.
    pub(crate) fn new(recovery_points: &[u8]) -> ReplayRule {
        let recovery_points = decode_offsets(recovery_points).unwrap_or_default();
        ReplayRule { recovery_points, forgotten: HashMap::new(), created: HashMap::new() }
    }

    pub(crate) fn note(&mut self, frame: FrameId, entry: Entry<'_>) {
        match entry {
            Entry::Records(..) => {}
            Entry::Create(directory, ids) => {
                let last = self.created.entry(directory.to_owned()).or_insert((frame, ids));
                *last = (frame, ids).max(*last);
            }
            Entry::Forget(directory) => {
                let last = self.forgotten.entry(directory.to_owned()).or_insert(frame);
                *last = frame.max(*last);
            }
        }
    }

    /// Whether replay writes this entry to its segment. Entries below the recovery point are skipped, because a program that
    /// ignores the journal may have changed the log since.
    pub(crate) fn applies(&self, frame: FrameId, location: Location<'_>) -> bool {
        let is_unsynced = |(topic, partition): (&str, i32)| {
            self.recovery_points.get(&(topic.to_owned(), partition)).is_none_or(|point| *point < location.end_offset)
        };
        self.valid_log(frame, location.directory).is_some_and(is_unsynced)
    }

    /// The topic, the partition and the ids of each log whose creation is in the journal.
    pub(crate) fn created(&self) -> impl Iterator<Item = (&str, i32, Creation)> {
        self.created.iter().filter_map(|(directory, (frame, ids))| {
            self.valid_log(*frame, directory).map(|(topic, partition)| (topic, partition, *ids))
        })
    }

    /// The topic and the partition of an entry, unless it is void or names no log.
    fn valid_log<'a>(&self, frame: FrameId, directory: &'a str) -> Option<(&'a str, i32)> {
        let is_void = self.forgotten.get(directory).is_some_and(|last| frame < *last);
        partition_of(directory).filter(|_| !is_void && !directory.contains('/'))
    }
}
