//! The unreadable offset ranges of a quarantined log, with their causes.

use crate::error::StorageError;

/// A range of offsets that cannot be read because of corruption.
#[derive(Debug, Clone)]
pub(crate) struct Hole {
    pub(crate) from: i64,
    /// The first readable offset after the range; `i64::MAX` if there is none.
    pub(crate) to: i64,
    pub(crate) error: StorageError,
}

/// The unreadable offset ranges of a corrupt log: at least one, sorted by offset.
#[derive(Debug, Default)]
pub(crate) struct Damage(Vec<Hole>);

impl Damage {
    pub(crate) fn add(&mut self, hole: Hole) {
        self.0.insert(self.0.partition_point(|known| known.from <= hole.from), hole);
    }

    pub(crate) fn holes(&self) -> &[Hole] {
        &self.0
    }

    /// The error of the first unreadable range.
    pub(crate) fn error(&self) -> &StorageError {
        &self.0[0].error
    }

    /// Fails with the cause if `offset` is unreadable. Otherwise returns the next unreadable offset, or `i64::MAX`.
    pub(crate) fn at(&self, offset: i64) -> Result<i64, StorageError> {
        match self.0.iter().find(|hole| offset < hole.to) {
            Some(hole) if offset >= hole.from => Err(hole.error.clone()),
            Some(hole) => Ok(hole.from),
            None => Ok(i64::MAX),
        }
    }

    /// Formats the readable offset ranges in `start..end` for a message, such as "3 to 9, 20 to 39".
    pub(crate) fn readable(&self, start: i64, end: i64) -> String {
        let froms = std::iter::once(start).chain(self.0.iter().map(|hole| hole.to));
        let tos = self.0.iter().map(|hole| hole.from.min(end)).chain([end]);
        let ranges = froms.zip(tos).filter(|(from, to)| from < to).map(|(from, to)| format!("{from} to {}", to - 1));
        let ranges: Vec<_> = ranges.collect();
        if ranges.is_empty() { "nothing".to_owned() } else { ranges.join(", ") }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
