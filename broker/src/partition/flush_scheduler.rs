//! Selects the next job for the sync threads of a log directory from the waiting logs. No I/O.

use std::collections::VecDeque;

use jackdaw_broker_core::limits::{SYNC_THREADS, SYNC_TOGETHER};

/// The work of one thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    /// All logs that have asked go to the journal. One at a time: who asks meanwhile shares the next sync.
    Journal,
    /// One log that the journal has left is flushed.
    Flush,
    /// So many were left that one sync of the file system serves them all. No flush begins beside it: that would write the same
    /// inodes, and flush the disk, for a few logs that the next sync of all takes along.
    FlushAll,
    /// The journal gets room.
    Tend,
}

/// The logs that wait, and the turns that are under way.
pub(super) struct Turns<T> {
    asked: Vec<T>,
    left: VecDeque<T>,
    wants_tending: bool,
    /// By [`Turn`].
    under_way: [usize; 4],
}

impl<T> Default for Turns<T> {
    fn default() -> Turns<T> {
        Turns { asked: Vec::new(), left: VecDeque::new(), wants_tending: false, under_way: [0; 4] }
    }
}

impl<T> Turns<T> {
    pub(super) fn ask(&mut self, log: T) {
        self.asked.push(log);
    }

    pub(super) fn ask_for_tending(&mut self) {
        self.wants_tending = true;
    }

    /// The turns that may begin now; what somebody waits for comes first.
    fn possible(&self) -> impl Iterator<Item = Turn> {
        let count = |turn: Turn| self.under_way[turn as usize];
        let flush = if self.left.len() >= SYNC_TOGETHER { Turn::FlushAll } else { Turn::Flush };
        let turns = [
            (Turn::Journal, !self.asked.is_empty() && count(Turn::Journal) == 0),
            (Turn::Tend, self.wants_tending && count(Turn::Tend) == 0),
            (flush, !self.left.is_empty() && count(Turn::FlushAll) == 0 && count(Turn::Flush) < SYNC_THREADS),
        ];
        turns.into_iter().filter_map(|(turn, may)| may.then_some(turn))
    }

    /// How many kinds of turn may begin now.
    pub(super) fn ready(&self) -> usize {
        self.possible().count()
    }

    /// How many turns have begun and not ended.
    pub(super) fn under_way(&self) -> usize {
        self.under_way.iter().sum()
    }

    /// Begins the next turn, with its logs.
    pub(super) fn take(&mut self) -> Option<(Turn, Vec<T>)> {
        let turn = self.possible().next()?;
        self.under_way[turn as usize] += 1;
        self.wants_tending &= turn != Turn::Tend;
        let logs = match turn {
            Turn::Journal => std::mem::take(&mut self.asked),
            Turn::Flush => self.left.pop_front().into_iter().collect(),
            Turn::FlushAll => self.left.drain(..).collect(),
            Turn::Tend => Vec::new(),
        };
        Some((turn, logs))
    }

    /// Ends a turn, which has `left` these logs for a flush.
    pub(super) fn end(&mut self, turn: Turn, left: impl IntoIterator<Item = T>) {
        self.under_way[turn as usize] -= 1;
        self.left.extend(left);
    }
}

#[cfg(test)]
mod tests;
