//! The sizes, traffic and disks that the brokers have reported. They are only in the active controller's memory.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_balancer::status::Disk;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::controller::log_election::PartitionId;
use crate::metadata::image::Image;

/// Reported sizes and rates are capped, so that their sums cannot overflow.
const MAX_SIZE: u64 = 1 << 46;
const MAX_RATE: u64 = 1 << 34;
/// A change of less than one in so many bytes of a disk causes no new plan.
const DISK_STEPS: u64 = 500;

/// One request of a broker.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// It begins a report of all partitions that the broker leads. Other requests have only changes.
    pub is_first: bool,
    pub partitions: Vec<PartitionReport>,
    /// In the last request of a report.
    pub disks: Option<Vec<Disk>>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct PartitionReport {
    pub id: PartitionId,
    /// The local bytes of the leader's log; none if it is corrupt or offline.
    pub size: Option<u64>,
    /// The bytes that were produced and consumed since the last report.
    pub traffic: [u64; 2],
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PartitionLoad {
    pub(super) size: Option<u64>,
    /// The leader that has last reported an intact log.
    pub(super) intact_on: Option<i32>,
    /// The largest size in the last window and in the current one.
    pub(super) peaks: [u64; 2],
    /// The bytes per second that were produced and consumed in the last window.
    pub(super) rates: [u64; 2],
    /// Those bytes in the current window.
    totals: [u64; 2],
}

/// A clone shares the partitions.
#[derive(Clone, Debug, Default)]
pub struct Loads {
    /// The controller's term in which they were reported.
    term: Option<u64>,
    topics: HashMap<Uuid, Arc<Vec<PartitionLoad>>>,
    /// The epoch of each broker, and its disks once its first report is complete.
    brokers: BTreeMap<i32, (i64, Option<Vec<Disk>>)>,
    window_start: Duration,
    pub(super) has_rates: bool,
    revision: u64,
}

impl Loads {
    /// Forgets what was reported in another term, when other reports went to another controller.
    pub fn enter_term(&mut self, term: u64, now: Duration) {
        if self.term != Some(term) {
            self.forget();
            (self.term, self.window_start) = (Some(term), now);
        }
    }

    /// Forgets all reports.
    pub fn forget(&mut self) {
        *self = Loads { revision: self.revision + 1, ..Loads::default() };
    }

    /// Grows with each change that may affect a plan.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns false if the broker must begin with a full report.
    pub fn add(&mut self, image: &Image, (broker, epoch): (i32, i64), report: Report) -> bool {
        if report.is_first && image.broker_of_epoch(broker, epoch).is_some() {
            self.brokers.insert(broker, (epoch, None));
        }
        let Some((_, disks)) = self.brokers.get_mut(&broker).filter(|it| it.0 == epoch) else { return false };
        if let Some(new) = report.disks.filter(|new| disks.as_ref().is_none_or(|old| !are_alike(old, new))) {
            (*disks, self.revision) = (Some(new), self.revision + 1);
        }
        for PartitionReport { id, size, traffic } in report.partitions {
            let (Some(topic), Ok(index)) = (image.topic_by_id(id.0), usize::try_from(id.1)) else { continue };
            let Some(partition) = topic.partitions.get(index) else { continue };
            let loads = Arc::make_mut(self.topics.entry(id.0).or_default());
            loads.resize(loads.len().max(topic.partitions.len()), PartitionLoad::default());
            let load = &mut loads[index];
            load.totals = [0, 1].map(|at| load.totals[at].saturating_add(traffic[at]));
            if partition.leader == broker {
                (load.size, load.intact_on) = (size.min(Some(MAX_SIZE)).or(load.size), size.map(|_| broker));
                load.peaks[1] = load.peaks[1].max(load.size.unwrap_or(0));
                self.revision += 1;
            }
        }
        true
    }

    /// Begins the next window if the current one is complete, and then forgets deleted topics and brokers.
    pub fn advance(&mut self, image: &Image, window: Duration, now: Duration) {
        let elapsed = now.saturating_sub(self.window_start);
        if elapsed >= window || self.topics.len() > 2 * image.topics().len() {
            self.topics.retain(|id, _| image.topic_by_id(*id).is_some());
        }
        if elapsed < window {
            return;
        }
        self.brokers.retain(|id, _| image.brokers.contains_key(id));
        for load in self.topics.values_mut().flat_map(Arc::make_mut) {
            let totals = std::mem::take(&mut load.totals);
            load.rates = totals.map(|bytes| MAX_RATE.min((bytes as f64 / elapsed.as_secs_f64()) as u64));
            load.peaks = [load.peaks[1], load.size.unwrap_or(0)];
        }
        (self.window_start, self.has_rates, self.revision) = (now, true, self.revision + 1);
    }

    /// Those of a topic's partitions, followed by unknown ones without end.
    pub(super) fn of_topic(&self, id: Uuid) -> impl Iterator<Item = PartitionLoad> {
        let known = self.topics.get(&id).map_or(&[][..], |loads| loads);
        known.iter().copied().chain(std::iter::repeat(PartitionLoad::default()))
    }

    pub(super) fn size(&self, (id, index): PartitionId) -> Option<u64> {
        self.topics.get(&id)?.get(usize::try_from(index).ok()?)?.size
    }

    /// None until the broker has sent a full report in its current epoch.
    pub(super) fn disks(&self, image: &Image, broker: i32) -> Option<&[Disk]> {
        let (epoch, disks) = self.brokers.get(&broker)?;
        image.broker_of_epoch(broker, *epoch).and(disks.as_deref())
    }
}

fn are_alike(old: &[Disk], new: &[Disk]) -> bool {
    let is_alike = |(old, new): (&Disk, &Disk)| {
        (old.space.capacity, old.cordoned, old.arriving_logs) == (new.space.capacity, new.cordoned, new.arriving_logs)
            && old.space.used.abs_diff(new.space.used) <= new.space.capacity / DISK_STEPS
    };
    old.len() == new.len() && old.iter().zip(new).all(is_alike)
}
