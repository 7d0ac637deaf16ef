//! The keys that a modern group has in the log, and the memory that their values stand for.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::usage::Totals;
use crate::group::records::{GroupType, Part};

#[derive(Debug)]
pub(crate) struct Stored {
    group_type: GroupType,
    /// The size of each key's value.
    sizes: BTreeMap<Part, usize>,
    pub(in crate::group) totals: Totals,
    /// Identifies this instance of the group. A group that is recreated or reloaded has another one.
    pub(in crate::group) identity: Arc<()>,
}

impl Stored {
    pub(in crate::group) fn new(group_type: GroupType) -> Stored {
        Stored { group_type, sizes: BTreeMap::new(), totals: Totals::default(), identity: Arc::default() }
    }

    pub(in crate::group) fn is_empty(&self) -> bool {
        self.sizes.is_empty()
    }

    pub(in crate::group) fn contains(&self, part: &Part) -> bool {
        self.sizes.contains_key(part)
    }

    /// Whether `part` is stored, or is [tombstoned before](Part::tombstoned_before) a stored member.
    pub(super) fn needs_tombstone(&self, part: &Part) -> bool {
        self.contains(part) || matches!(part, Part::Current(member) if self.contains(&Part::Member(member.clone())))
    }

    /// The keys, in the order in which they are tombstoned.
    pub(in crate::group) fn parts(&self) -> impl Iterator<Item = &Part> {
        self.sizes.keys()
    }

    pub(super) fn size_of(&self, part: &Part) -> Option<usize> {
        self.sizes.get(part).copied()
    }

    /// Records a value of `size` bytes, or a tombstone. [`Totals::settle`] must follow.
    pub(in crate::group) fn put(&mut self, group: &str, part: &Part, size: Option<usize>) {
        let old = match size {
            Some(size) => self.sizes.insert(part.clone(), size),
            None => self.sizes.remove(part),
        };
        self.totals.replace(group, self.group_type, part, old, size);
    }
}
