//! The checker: which records each cluster must have, and which ones each group has received.
//!
//! A cluster *owes* the records that it has acknowledged, and those that it has taken over in a promotion or a failover.
//! Only an announced loss ends that. So a former primary still owes the records that never reached the standby.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jackdaw_checker::ledger::expect_none;
pub(crate) use jackdaw_checker::ledger::{Record, Records};

use crate::run::report::loss;

/// The index of one of the two clusters.
pub(super) type Site = usize;
pub(super) const SITE_NAMES: [&str; 2] = ["a", "b"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Lost,
    Skipped,
    /// An aborted record, a deleted key or a denied topic was readable.
    Exposed,
    /// A cluster without a fault does not serve its clients.
    Unavailable,
    Panic,
    /// The sweeper has left an unused object.
    Orphan,
    /// Clients are affected, and `doctor` does not name the cause.
    Undiagnosed,
}

#[derive(Debug)]
pub(crate) struct Violation {
    pub(super) kind: Kind,
    pub(super) message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Lost | Kind::Skipped | Kind::Exposed => formatter.write_str(&loss::mark(&self.message)),
            Kind::Unavailable | Kind::Panic | Kind::Orphan | Kind::Undiagnosed => formatter.write_str(&self.message),
        }
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    owed: [Records; 2],
    /// The keys of transactions, and whether their commit was requested.
    transactional: BTreeMap<u64, bool>,
    /// The record that each tombstone or new value of the compacted topic replaces.
    replaced: BTreeMap<Record, Record>,
    received: BTreeSet<(&'static str, u64)>,
}

impl Ledger {
    pub(super) fn owed(&self, site: Site) -> &Records {
        &self.owed[site]
    }

    pub(super) fn acknowledge(&mut self, site: Site, records: impl IntoIterator<Item = Record>) {
        self.owed[site].extend(records);
    }

    pub(super) fn transact(&mut self, key: u64, may_commit: bool) {
        self.transactional.insert(key, may_commit);
    }

    /// A command has announced that one cluster loses these records.
    pub(super) fn announce_loss(&mut self, site: Site, is_lost: impl Fn(&Record) -> bool) {
        self.owed[site].retain(|record| !is_lost(record));
    }

    /// These records of a cluster are deleted in a way that mirrors follow. Other records at their offsets are not.
    pub(super) fn announce_deletion(&mut self, site: Site, is_deleted: impl Fn(&Record) -> bool) {
        let deleted: Records = self.owed[site].iter().copied().filter(is_deleted).collect();
        self.owed.iter_mut().for_each(|owed| owed.retain(|record| !deleted.contains(record)));
    }

    /// `new` has the key of `old`, which compaction may now remove.
    pub(super) fn replace(&mut self, site: Site, old: Record, new: Records) {
        self.announce_deletion(site, |record| *record == old);
        self.replaced.extend(new.iter().map(|new| (*new, old)));
        self.acknowledge(site, new);
    }

    /// A restore ends before these records, so the ones that they replaced are their keys' latest values again.
    pub(super) fn roll_back(&mut self, site: Site, is_lost: impl Fn(&Record) -> bool) {
        let lost = self.owed[site].iter().filter(|record| is_lost(record));
        let current: Records = lost.filter_map(|record| self.replaced.get(record)).copied().collect();
        self.acknowledge(site, current);
        self.announce_loss(site, is_lost);
    }

    /// A failover announces the loss of the end of each partition, and of open transactions, but not of a gap.
    pub(super) fn fail_over(&mut self, to: Site, found: &Records) {
        let source = &self.owed[1 - to];
        let ends: BTreeMap<_, _> = source.intersection(found).map(|it| ((it.topic, it.partition), it.offset)).collect();
        let is_copied = |it: &Record| {
            let is_before_end = ends.get(&(it.topic, it.partition)).is_some_and(|end| it.offset < *end);
            found.contains(it) || is_before_end && !it.is_tombstone && !self.transactional.contains_key(&it.key)
        };
        let copied: Vec<Record> = source.iter().copied().filter(is_copied).collect();
        self.acknowledge(to, copied);
    }

    /// Checks all that a `read_committed` consumer has found in a cluster.
    pub(super) fn check(&self, site: Site, found: &Records) -> Result<(), Violation> {
        self.check_committed(site, found)?;
        let (tombstones, lost): (Records, Records) = self.owed[site].difference(found).partition(|it| it.is_tombstone);
        forbid(Kind::Lost, site, "acknowledged records are missing, and no command announced it", lost.iter())?;
        let revived = found.iter().filter(|it| !it.is_tombstone && tombstones.iter().any(|gone| gone.key == it.key));
        forbid(Kind::Exposed, site, "deleted keys are readable without their tombstones", revived)
    }

    pub(super) fn check_committed(&self, site: Site, found: &Records) -> Result<(), Violation> {
        let aborted = found.iter().filter(|it| self.transactional.get(&it.key) == Some(&false));
        forbid(Kind::Exposed, site, "aborted records were read", aborted)
    }

    pub(super) fn has_received(&self, group: &'static str, record: &Record) -> bool {
        self.received.contains(&(group, record.key))
    }

    /// A group has reached the end of `log`, and has received `read` on the way. After a reset, earlier reads do not count.
    pub(super) fn consume(
        &mut self,
        site: Site,
        group: &'static str,
        log: &Records,
        read: &Records,
        was_reset: bool,
    ) -> Result<(), Violation> {
        self.check_committed(site, read)?;
        self.received.extend(read.iter().map(|record| (group, record.key)));
        let is_skipped = |it: &&Record| if was_reset { !read.contains(*it) } else { !self.has_received(group, it) };
        let what = format!("group {group} skipped records{}", if was_reset { " after its reset" } else { "" });
        forbid(Kind::Skipped, site, &what, self.owed[site].intersection(log).filter(is_skipped))
    }
}

fn forbid<'a>(kind: Kind, site: Site, what: &str, records: impl Iterator<Item = &'a Record>) -> Result<(), Violation> {
    let violation = |ranges| Violation { kind, message: format!("cluster {}: {what}: {ranges}", SITE_NAMES[site]) };
    expect_none(records).map_err(violation)
}

#[cfg(test)]
mod tests;
