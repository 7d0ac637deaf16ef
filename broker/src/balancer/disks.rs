//! Moves logs from a disk above `balancer.disk.max.percent` to the other disks of this broker.

use std::time::Duration;

use jackdaw_balancer::disks::relieve;
use jackdaw_balancer::status::Disk;
use jackdaw_broker_core::controller::balancer::{DISK_DELAY, Settings};
use jackdaw_broker_core::controller::reassign::is_in_progress;
use jackdaw_broker_core::metadata::balancer::is_pinned;

use crate::broker::Broker;
use crate::topics::absolute;

/// The most logs that start to move together.
const MAX_MOVES: usize = 100;

#[derive(Default)]
pub(super) struct Mover {
    /// Until this monotonic time, the disks may not show the last moves.
    paused_until: Duration,
}

impl Mover {
    /// Measures the disks, and relieves the first that needs it, unless logs are moving. Blocks.
    pub(super) fn step(self, broker: &Broker, settings: &Settings) -> Mover {
        broker.dir_handles().iter().filter(|it| it.is_available()).for_each(|it| it.measure_space());
        let (now, mut dirs) = (broker.clock.monotonic(), 0..broker.dir_handles().len());
        let is_moving = dirs.clone().any(|dir| !broker.topics.futures_in(dir).is_empty());
        let may_start = settings.may_move() && now >= self.paused_until && dirs.len() > 1;
        if is_moving || (may_start && dirs.any(|dir| start_moves(broker, dir, settings.disk_threshold))) {
            return Mover { paused_until: now + DISK_DELAY };
        }
        self
    }
}

/// Returns whether it has tried to move a log.
fn start_moves(broker: &Broker, from: usize, threshold: f64) -> bool {
    let Some(source) = broker.dir_handles()[from].space().filter(|it| it.excess(threshold).is_some()) else {
        return false;
    };
    let (image, mut logs, mut targets) = (broker.topics.image(), broker.topics.partitions_in(from), describe(broker));
    logs.retain(|it| {
        let topic = image.topic_by_id(it.topic_id()).filter(|topic| !is_pinned(topic));
        let partition = topic.and_then(|topic| topic.partitions.get(it.index() as usize));
        partition.is_some_and(|it| !is_in_progress(it)) && it.log().quarantine().is_none()
    });
    targets.retain(|disk| !disk.cordoned);
    let sizes: Vec<_> = logs.iter().map(|it| it.log().size_bytes()).collect();
    let moves = relieve(source, &sizes, &Vec::from_iter(targets.iter().map(|disk| disk.space)), threshold);
    for &(log, target) in moves.iter().take(MAX_MOVES) {
        let (topic, partition, to) = (&**logs[log].topic(), logs[log].index(), &targets[target].path);
        match broker.topics.move_partition(topic, partition, to) {
            Ok(()) => tracing::info!(topic, partition, to, "the balancer moves a log from a disk above the threshold"),
            Err(error) => tracing::warn!(topic, partition, to, %error, "the balancer cannot move a log"),
        }
    }
    !moves.is_empty()
}

/// The available log directories, as they were last measured.
pub(super) fn describe(broker: &Broker) -> Vec<Disk> {
    let dirs = broker.dir_handles().iter().enumerate();
    let disks = dirs.filter_map(|(dir, handle)| {
        Some(Disk {
            space: handle.space()?,
            path: absolute(handle.dir().path()).display().to_string(),
            cordoned: broker.topics.is_cordoned(dir),
            arriving_logs: broker.topics.futures_in(dir).len(),
        })
    });
    disks.collect()
}
