//! Finds in which cluster each group has members, for `promote`, `describe` and `doctor`.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState};

use super::{Copier, Reading, Report, targets_in};
use crate::mirror::source::SourceGroup;
use crate::mirror::status::ActiveGroup;

/// The time between two readings of the groups of stopped topics.
const STOPPED_INTERVAL: Duration = Duration::from_secs(5);

impl Copier<'_> {
    pub(super) fn active_groups(&self, groups: &[SourceGroup]) -> Vec<ActiveGroup> {
        let active = |group: &SourceGroup| {
            let (has_source_members, has_local_members) = (group.has_members, self.has_local_members(&group.id));
            (group.may_use_topics() && (has_source_members || has_local_members)).then(|| ActiveGroup {
                name: group.id.clone(),
                has_source_members,
                has_local_members,
                topics: group.offsets.iter().flatten().map(|offset| offset.topic.clone()).collect(),
            })
        };
        groups.iter().filter_map(active).collect()
    }

    pub(super) fn has_local_members(&self, group: &str) -> bool {
        self.broker.groups.inspect(group, |shard| Ok(shard.has_members(group))).unwrap_or(false)
    }

    /// Updates the groups of the stopped topics if that is due. Their source may be shut down, so an error is no problem.
    pub(super) async fn watch_stopped(&mut self, image: &Image, mirror: &Mirror) {
        let now = self.broker.clock.monotonic();
        if now < self.watched_at + STOPPED_INTERVAL {
            return;
        }
        self.watched_at = now;
        let (stopped, mut groups) = (targets_in(image, self.name, MirrorState::Stopped), Vec::new());
        if !stopped.is_empty() {
            groups =
                self.read(image, mirror, &stopped, Reading::Periodic, &mut Report::default()).await.unwrap_or_default();
        }
        let active = Arc::from(self.active_groups(&groups));
        self.broker.mirror_status.update(self.name, |status| status.active_groups[1] = active);
    }
}
