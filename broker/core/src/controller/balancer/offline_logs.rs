//! How long the logs of running brokers have been offline, as on a failed disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::settings::Settings;
use crate::controller::disks::Offline;
use crate::controller::log_election::PartitionId;
use crate::metadata::image::Image;

/// A partition, and the broker of one of its replicas.
pub(super) type Replica = (PartitionId, i32);

/// The offline replicas outside their ISRs, and when this controller first saw each.
#[derive(Default)]
pub(super) struct OfflineLogs(BTreeMap<Replica, Duration>);

impl OfflineLogs {
    /// Returns whether they have changed.
    pub(super) fn observe(&mut self, image: &Image, offline: &Offline, now: Duration) -> bool {
        let replicas = offline.replicas(image).map(|(broker, id)| (id, broker)).filter(|it| is_outside_isr(image, *it));
        let next = replicas.map(|it| (it, self.0.get(&it).copied().unwrap_or(now))).collect();
        std::mem::replace(&mut self.0, next) != self.0
    }

    /// Those that have timed out.
    pub(super) fn lost(&self, image: &Image, settings: &Settings, now: Duration) -> BTreeSet<Replica> {
        let timed_out = self.0.iter().filter(|(_, since)| now >= **since + settings.lost_timeout);
        timed_out.map(|(it, _)| *it).filter(|it| is_outside_isr(image, *it)).collect()
    }

    /// The times at which they are lost.
    pub(super) fn deadlines(&self, settings: &Settings) -> impl Iterator<Item = Duration> {
        self.0.values().map(|since| *since + settings.lost_timeout)
    }
}

/// A broker's last heartbeat may name a replica that has since been removed, or has rejoined the ISR.
fn is_outside_isr(image: &Image, ((topic, index), broker): Replica) -> bool {
    let partition = image.topic_by_id(topic).and_then(|it| it.partitions.get(usize::try_from(index).ok()?));
    partition.is_some_and(|it| it.replicas.contains(&broker) && !it.isr.contains(&broker))
}
