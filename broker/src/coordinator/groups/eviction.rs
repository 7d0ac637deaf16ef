//! Evicts the offsets that are kept past their retention, before they take the capacity that other groups need.
//!
//! Three limits reject groups and offsets from about 88 % on: the stored part of `group.state.max.bytes`, a group's share of that
//! part, and the number of groups in one partition of `__consumer_offsets`. Any step that ends near one of them wakes the eviction
//! task, because a burst of new groups does not wait for the next periodic check.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jackdaw_broker_core::budget::Budget;
use jackdaw_broker_core::group::shard::{Overdue, OverdueGroup, Shard};
use tokio::sync::Notify;

use super::Groups;
use crate::coordinator::limit_warning::shortened;
use crate::coordinator::machine::Unserved;

/// Eviction begins at this percentage of a limit. It is below the 80 % from which `doctor` and the alerts report a budget.
const START_PERCENT: usize = 75;
/// Eviction continues until the usage is below this percentage, so that one scan makes space for many groups.
const STOP_PERCENT: usize = 70;
/// The pause after a round that could not reach a shard.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The longest pause after a round that found too little to evict.
const EXHAUSTED_PAUSE: Duration = Duration::from_secs(10);
/// The most groups that one log line names.
const NAMED_GROUPS: usize = 20;

/// Wakes the eviction task.
#[derive(Default)]
pub(super) struct Pressure {
    is_near_limit: Notify,
    /// The size of the largest group that was near a limit since the last round. A group can grow only while as much as it holds
    /// remains free.
    headroom: AtomicUsize,
}

impl Pressure {
    /// Wakes the task if a step of `group` has ended near a limit.
    pub(super) fn check(&self, shard: &Shard, group: &str, budget: &Budget) {
        // No group is larger than the whole usage, so most steps need no lookup.
        let headroom = if budget.stored_percent(0) < START_PERCENT / 2 { 0 } else { shard.stored_bytes(group) };
        if budget.stored_percent(headroom) >= START_PERCENT || shard.group_count_percent() >= START_PERCENT {
            self.headroom.fetch_max(headroom, Ordering::Relaxed);
            self.is_near_limit.notify_one();
        }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    group: OverdueGroup,
    /// The group's partition of `__consumer_offsets`.
    partition: i32,
}

/// One round of eviction.
struct Round<'a> {
    groups: &'a Groups,
    headroom: usize,
    /// Whether the budget is still too full.
    needs_memory: bool,
    /// The partitions that still have too many groups.
    crowded: BTreeSet<i32>,
    /// Whether a shard was loading or stalled, so that some candidates may be unknown.
    has_missed_shard: bool,
    evicted_groups: usize,
    evicted_offsets: usize,
    names: Vec<String>,
}

impl Groups {
    /// The eviction task. It runs until it is dropped.
    pub(crate) async fn run_eviction(self: Arc<Self>) {
        let pressure = &self.shards.outside.pressure;
        let check_interval_ms = self.shards.with_config(|config| config.offsets_retention_check_interval_ms);
        loop {
            pressure.is_near_limit.notified().await;
            let mut round = Round::new(&self, pressure.headroom.swap(0, Ordering::Relaxed));
            round.run().await;
            round.log();
            if !round.is_done() {
                let exhausted_pause = EXHAUSTED_PAUSE.min(Duration::from_millis(check_interval_ms));
                tokio::time::sleep(if round.has_missed_shard { RETRY_PAUSE } else { exhausted_pause }).await;
            }
        }
    }
}

impl<'a> Round<'a> {
    fn new(groups: &'a Groups, headroom: usize) -> Round<'a> {
        Round {
            groups,
            headroom,
            needs_memory: groups.budget().stored_percent(headroom) >= START_PERCENT,
            crowded: BTreeSet::new(),
            has_missed_shard: false,
            evicted_groups: 0,
            evicted_offsets: 0,
            names: Vec::new(),
        }
    }

    fn is_done(&self) -> bool {
        !self.needs_memory && self.crowded.is_empty()
    }

    async fn run(&mut self) {
        let mut candidates = self.find_candidates().await;
        while let Some(Reverse(candidate)) = candidates.pop() {
            self.needs_memory &= self.groups.budget().stored_percent(self.headroom) >= STOP_PERCENT;
            // The shard that was missed may have groups without a hold.
            if self.is_done() || candidate.group.is_held && self.has_missed_shard {
                break;
            }
            if self.needs_memory || candidate.group.is_abandoned && self.crowded.contains(&candidate.partition) {
                let result = self.evict(&candidate).await;
                self.has_missed_shard |= result == Err(Unserved::Loading);
            }
        }
    }

    async fn find_candidates(&mut self) -> BinaryHeap<Reverse<Candidate>> {
        let groups = self.groups;
        let mut candidates = BinaryHeap::new();
        for cell in groups.shards.all() {
            let partition = cell.partition.index();
            let percent = groups.shards.background_step(&cell, |shard, _| shard.group_count_percent()).await;
            if percent.is_ok_and(|percent| percent >= START_PERCENT) {
                self.crowded.insert(partition);
            } else if !self.needs_memory {
                continue;
            }
            let mut found = Overdue::default();
            self.has_missed_shard |= groups.add_overdue(&cell, &mut found).await == Err(Unserved::Loading);
            candidates.extend(found.groups.into_iter().map(|group| Reverse(Candidate { group, partition })));
        }
        candidates
    }

    async fn evict(&mut self, Candidate { group, partition }: &Candidate) -> Result<(), Unserved> {
        let shards = &self.groups.shards;
        let mut percent = 0;
        let offsets = shards
            .background_step(&shards.partition(*partition)?, |shard, step| {
                let offsets = shard.evict(&group.id, step);
                percent = shard.group_count_percent();
                offsets
            })
            .await?;
        if percent < STOP_PERCENT {
            self.crowded.remove(partition);
        }
        if offsets == 0 {
            return Ok(());
        }
        self.evicted_groups += 1;
        self.evicted_offsets += offsets;
        if self.names.len() < NAMED_GROUPS {
            self.names.push(shortened(&group.id).to_owned());
        }
        if group.is_held {
            tracing::warn!(
                group = shortened(&group.id),
                offsets,
                "evicted the offsets of an inactive group that retention.hold.groups names, because the coordinator is near a \
                 limit on groups: reset its offsets before its consumers start"
            );
        }
        Ok(())
    }

    fn log(&self) {
        if self.evicted_groups > 0 {
            tracing::warn!(
                groups = self.evicted_groups,
                offsets = self.evicted_offsets,
                first_groups = ?self.names,
                "evicted committed offsets that are older than offsets.retention.minutes, because the coordinator is near \
                 group.state.max.bytes or its limit of groups in a partition of __consumer_offsets; these groups will start at \
                 auto.offset.reset: delete unused groups, or raise group.state.max.bytes"
            );
        }
    }
}
