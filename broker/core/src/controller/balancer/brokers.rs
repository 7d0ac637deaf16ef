//! Which brokers are lost, and which are stable enough for moves.

use std::collections::BTreeMap;
use std::time::Duration;

use super::loads::Loads;
use super::settings::Settings;
use crate::metadata::image::Image;
use crate::metadata::placement::is_cordoned;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// A broker that registers again and again without becoming active stays in this state.
    Down,
    Active {
        epoch: i64,
        is_cordoned: bool,
    },
}

/// What this node has seen of one broker.
#[derive(Clone, Copy)]
struct History {
    state: State,
    since: Duration,
    /// The outages that have ended since the broker was last stable: their number, and their total time.
    outages: u32,
    downtime: Duration,
}

impl History {
    /// When a broker that is down has been so for the timeout, in all outages since it was last stable.
    fn lost_at(&self, settings: &Settings) -> Duration {
        self.since + settings.lost_timeout.saturating_sub(self.downtime)
    }
}

#[derive(Default)]
pub(super) struct Brokers {
    by_id: BTreeMap<i32, History>,
    /// `balancer.stabilization.ms`, as of the last round.
    pub(super) stabilization: Duration,
}

impl Brokers {
    pub(super) fn observe(&mut self, image: &Image, now: Duration) {
        self.by_id.retain(|id, _| image.brokers.contains_key(id));
        for (&id, broker) in image.brokers.iter() {
            let state = match broker.is_active() {
                true => State::Active { epoch: broker.registration.epoch, is_cordoned: is_cordoned(image, id) },
                false => State::Down,
            };
            let new = History { state, since: now, outages: 0, downtime: Duration::ZERO };
            let known = self.by_id.entry(id).or_insert(new);
            let elapsed = now.saturating_sub(known.since);
            if known.state != State::Down && elapsed >= self.stabilization {
                (known.outages, known.downtime) = (0, Duration::ZERO);
            } else if known.state == State::Down && state != State::Down {
                (known.outages, known.downtime) = (known.outages.saturating_add(1), known.downtime + elapsed);
            }
            if known.state != state {
                (known.state, known.since) = (state, now);
            }
        }
    }

    /// An active broker counts as if it had just started.
    pub(super) fn unsettle(&mut self, id: i32, now: Duration) {
        self.by_id.get_mut(&id).filter(|it| it.state != State::Down).into_iter().for_each(|it| it.since = now);
    }

    /// An unregistered broker is lost at once: an operator has given it up. One in a crash loop stays lost until it is stable.
    pub(super) fn is_lost(&self, id: i32, settings: &Settings, now: Duration) -> bool {
        self.by_id.get(&id).is_none_or(|it| match it.state {
            State::Down => now >= it.lost_at(settings),
            State::Active { .. } => it.outages > 1 && it.downtime >= settings.lost_timeout,
        })
    }

    /// The times at which the brokers are stable or lost, if they do not change.
    pub(super) fn deadlines(&self, settings: &Settings) -> impl Iterator<Item = Duration> {
        let deadline = |it: &History| match it.state {
            State::Down => it.lost_at(settings),
            State::Active { .. } => it.since + settings.stabilization,
        };
        self.by_id.values().map(deadline)
    }

    /// The brokers that are neither stable nor lost yet, each with the cause.
    pub(super) fn unstable(
        &self,
        image: &Image,
        loads: &Loads,
        settings: &Settings,
        now: Duration,
    ) -> BTreeMap<i32, &'static str> {
        let cause = |id, state, since: Duration| match state {
            State::Down if self.is_lost(id, settings, now) => None,
            State::Down => Some("has been down for less than balancer.broker.lost.timeout.ms"),
            _ if now < since + settings.stabilization => Some("has not been stable for balancer.stabilization.ms"),
            _ if loads.disks(image, id).is_none() => Some("has not reported its load yet, or runs an earlier release"),
            _ => None,
        };
        self.by_id.iter().filter_map(|(&id, it)| Some((id, cause(id, it.state, it.since)?))).collect()
    }
}
