//! An immutable snapshot of a log's list of segments.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use crate::segment::Segment;

/// The segments of a log: never empty, and ordered by base offset. The last one is the active segment.
pub(super) struct Segments {
    all: Vec<Arc<Segment>>,
    /// The indexes in `all` of the rolled segments that may have aborted transactions. This can be cached, because only the
    /// active segment gains aborted transactions.
    with_aborts: OnceLock<Box<[usize]>>,
}

impl Segments {
    /// The list indexes of the segments that may have an abort marker at or after `offset`, ascending.
    pub(super) fn with_aborts_from(&self, offset: i64) -> impl Iterator<Item = usize> {
        let active = self.all.len() - 1;
        let rolled = if offset >= self.all[active].base() { &[][..] } else { self.rolled_with_aborts_from(offset) };
        rolled.iter().copied().chain([active])
    }

    fn rolled_with_aborts_from(&self, offset: i64) -> &[usize] {
        // Avoid `has_txns` here, because it would block while a transaction index is being rebuilt.
        let find = || (0..self.all.len() - 1).filter(|at| self.all[*at].txns_need_loading().is_some()).collect();
        let positions = self.with_aborts.get_or_init(find);
        &positions[positions.partition_point(|at| self.all[at + 1].base() <= offset)..]
    }
}

impl From<Vec<Arc<Segment>>> for Segments {
    fn from(all: Vec<Arc<Segment>>) -> Segments {
        debug_assert!(!all.is_empty(), "a log has no active segment");
        debug_assert!(all.is_sorted_by(|one, next| one.base() < next.base()), "the base offsets do not increase");
        Segments { all, with_aborts: OnceLock::new() }
    }
}

impl Deref for Segments {
    type Target = Vec<Arc<Segment>>;

    fn deref(&self) -> &Vec<Arc<Segment>> {
        &self.all
    }
}
