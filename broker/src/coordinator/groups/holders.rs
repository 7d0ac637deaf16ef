//! Logs which groups hold the memory, or which principals hold the groups, after a limit has rejected a request.
//!
//! That takes a scan of all groups, so it runs in the background, at most once a minute.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::budget::{Largest, Part};
use jackdaw_broker_core::group::{GroupError, GroupId};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Groups;
use crate::spawn;

const PAUSE: Duration = Duration::from_secs(60);

/// The first rejection since the last log line.
#[derive(Default)]
pub(super) struct Rejections {
    first: Mutex<Option<(GroupId, GroupError)>>,
    reported: Notify,
}

impl Rejections {
    pub(super) fn report(&self, group: &str, error: &GroupError) {
        self.first.lock().get_or_insert_with(|| (group.into(), error.clone()));
        self.reported.notify_one();
    }
}

impl Groups {
    /// Runs until it is dropped.
    pub(super) async fn log_holders(self: &Arc<Self>) {
        let rejections = &self.shards.outside.rejections;
        loop {
            rejections.reported.notified().await;
            let Some((group, error)) = rejections.first.lock().take() else { continue };
            let groups = self.clone();
            drop(spawn::blocking(move || groups.log_holders_for(&group, &error)));
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Names what fills a part of the budget. It visits all groups.
    pub(crate) fn holders(&self, part: Part) -> String {
        let (mut largest, mut groups, mut empty) = (Largest::default(), 0, 0);
        self.shards.each_available(|shard| {
            shard.usage_by_group().for_each(|(id, usage)| largest.offer(id, part.of(usage)));
            for (_, _, members, _) in shard.summaries() {
                groups += 1;
                empty += usize::from(members == 0);
            }
        });
        let principals = self.budget().holders_of(part);
        format!("{empty} of its {groups} groups have no members; largest groups in bytes: {largest}; {principals}")
    }

    fn log_holders_for(&self, group: &str, error: &GroupError) {
        if let GroupError::OverBudget(error) = error {
            let mut groups = Largest::default();
            self.shards.each_available(|shard| {
                shard.usage_by_group().for_each(|(id, usage)| groups.offer(id, error.part_of(usage)));
            });
            tracing::warn!("usage of group.state.max.bytes: largest groups in bytes: {groups}");
        } else if let Ok(principals) = self.inspect(group, |shard| Ok(shard.principals_with_most_groups())) {
            tracing::warn!("principals with the most groups in the full partition of __consumer_offsets: {principals}");
        }
    }
}
