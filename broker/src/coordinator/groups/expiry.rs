//! Finds the offsets that are past their retention, and removes those without unread records. The rules are in
//! `broker/core/src/group/shard/expiry.rs`, and `tasks/offset_expiry.rs` looks up the records.

use std::collections::HashSet;
use std::sync::Arc;

use jackdaw_broker_core::group::shard::{Overdue, OverdueGroup, Shard, StoredRanges};
use jackdaw_broker_core::group::{GroupError, GroupId};

use super::Groups;
use crate::coordinator::machine::Unserved;
use crate::coordinator::shards::{Cell, SCAN_BATCH};

impl Groups {
    /// The groups that have overdue offsets. A shard that is unavailable is skipped until the next call.
    pub(crate) async fn overdue(&self) -> Overdue {
        let mut found = Overdue::default();
        for cell in self.shards.all() {
            let _ = self.add_overdue(&cell, &mut found).await;
        }
        found
    }

    pub(super) async fn add_overdue(&self, cell: &Arc<Cell<Shard>>, found: &mut Overdue) -> Result<(), Unserved> {
        self.shards.scan(cell, |shard, after, step| shard.find_overdue(after, SCAN_BATCH, found, step)).await
    }

    /// Removes the overdue offsets of `groups` whose next record is outside the `stored` range of their partition.
    pub(crate) async fn expire_unless_unread(&self, groups: &[OverdueGroup], stored: &StoredRanges) {
        for group in groups {
            let Ok(cell) = self.shards.cell(&group.id) else { continue };
            let _ = self
                .shards
                .background_step(&cell, |shard, step| shard.expire_unless_unread(&group.id, stored, step))
                .await;
        }
    }

    /// The groups without members whose offsets are all past their retention. It visits the offsets of all empty groups.
    pub(crate) fn abandoned(&self) -> Result<HashSet<GroupId>, GroupError> {
        let retention_ms = self.shards.with_config(|config| i64::from(config.offsets_retention_minutes) * 60_000);
        let now_ms = self.shards.wall_ms();
        let mut found = HashSet::new();
        self.shards.each(|shard| found.extend(shard.abandoned(now_ms, retention_ms).cloned()))?;
        Ok(found)
    }
}
