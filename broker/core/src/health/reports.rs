//! What the brokers' last heartbeats have reported to the active controller: their delays, and the leaders that they cannot reach.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_protocol::delay_report::DelayReport;

use super::backoff::BrokerAndEpoch;
use crate::metadata::image::Image;

struct Report {
    epoch: i64,
    /// `None` from an earlier release.
    delays: Option<DelayReport>,
    /// The leaders that do not respond to it, and since when it has reported each.
    missed: BTreeMap<i32, Duration>,
}

/// The reports of one controller term.
#[derive(Default)]
pub struct Reports {
    by_broker: BTreeMap<i32, Report>,
}

impl Reports {
    pub fn add(&mut self, now: Duration, (broker, epoch): (i32, i64), delays: Option<DelayReport>, missed: &[i32]) {
        let before = self.by_broker.get(&broker).filter(|it| it.epoch == epoch);
        let since = |leader: &i32| (*leader, before.and_then(|it| it.missed.get(leader).copied()).unwrap_or(now));
        let missed = missed.iter().map(since).collect();
        self.by_broker.insert(broker, Report { epoch, delays, missed });
    }

    /// Whether the broker has sent a heartbeat in this term.
    pub fn contains(&self, broker: i32) -> bool {
        self.by_broker.contains_key(&broker)
    }

    /// The active brokers, each with the report of its current broker epoch.
    fn of_active<'a>(&'a self, image: &'a Image) -> impl Iterator<Item = (i32, Option<&'a Report>)> {
        let active = image.brokers.iter().filter(|(_, broker)| broker.is_active());
        active.map(|(id, broker)| (*id, self.by_broker.get(id).filter(|it| it.epoch == broker.registration.epoch)))
    }

    /// The response to a heartbeat of `broker`, against which there were these recent `verdicts`.
    pub fn for_broker(&self, image: &Image, broker: i32, verdicts: u32) -> DelayReport {
        let others = self.of_active(image).filter(|(id, _)| *id != broker);
        let delays: Option<Vec<u64>> = others.map(|(_, report)| report?.delays.as_ref()?.delay_ms).collect();
        let all = self.of_active(image).filter_map(|(_, report)| report?.delays.as_ref());
        DelayReport {
            delay_ms: delays.filter(|it| it.len() >= 2).and_then(|it| it.into_iter().max()),
            degraded: all.flat_map(|it| it.degraded.iter().cloned()).collect(),
            verdicts,
        }
    }

    /// The brokers that have a degraded log directory.
    pub fn degraded(&self, image: &Image) -> BTreeSet<i32> {
        let is_degraded = |report: &Report| report.delays.as_ref().is_some_and(|it| !it.degraded.is_empty());
        self.of_active(image).filter(|(_, report)| report.is_some_and(is_degraded)).map(|(id, _)| id).collect()
    }

    /// The active leaders that several brokers have reported since `then` or earlier, each with those brokers. If only one
    /// reports a leader, that one may have lost its links.
    pub fn unreachable(&self, image: &Image, then: Duration) -> BTreeMap<i32, BTreeSet<i32>> {
        let mut reporters = BTreeMap::<_, BTreeSet<_>>::new();
        for (id, report) in self.of_active(image) {
            for (leader, _) in report.iter().flat_map(|it| &it.missed).filter(|(_, since)| **since <= then) {
                reporters.entry(*leader).or_default().insert(id);
            }
        }
        reporters.retain(|leader, reporters| reporters.len() >= 2 && image.is_active(*leader));
        reporters
    }

    /// Those of the `replaced` leaders that automatic elections must skip, because they may still be unreachable. One that was only
    /// paused still has followers in other partitions, which do not report it.
    pub fn still_unreachable(&self, image: &Image, replaced: &BTreeSet<BrokerAndEpoch>) -> BTreeSet<i32> {
        let is_reached = |id: i32| {
            self.of_active(image).all(|(_, report)| report.is_none_or(|it| !it.missed.contains_key(&id)))
                && image.topics().flat_map(|it| &it.partitions).any(|it| it.leader == id && it.isr.len() > 1)
        };
        let running = replaced.iter().filter(|(id, epoch)| image.broker_of_epoch(*id, *epoch).is_some());
        running.map(|(id, _)| *id).filter(|id| !is_reached(*id)).collect()
    }
}

#[cfg(test)]
mod tests;
