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

/// The state of each registered broker, and when this node first saw it.
#[derive(Default)]
pub(super) struct Brokers(BTreeMap<i32, (State, Duration)>);

impl Brokers {
    pub(super) fn observe(&mut self, image: &Image, now: Duration) {
        self.0.retain(|id, _| image.brokers.contains_key(id));
        for (&id, broker) in image.brokers.iter() {
            let state = match broker.is_active() {
                true => State::Active { epoch: broker.registration.epoch, is_cordoned: is_cordoned(image, id) },
                false => State::Down,
            };
            if self.0.get(&id).is_none_or(|(known, _)| *known != state) {
                self.0.insert(id, (state, now));
            }
        }
    }

    /// An unregistered broker is lost at once: an operator has given it up.
    pub(super) fn is_lost(&self, id: i32, settings: &Settings, now: Duration) -> bool {
        self.0.get(&id).is_none_or(|(state, since)| *state == State::Down && now >= *since + settings.lost_timeout)
    }

    /// The times at which the brokers are stable or lost, if they do not change.
    pub(super) fn deadlines(&self, settings: &Settings) -> impl Iterator<Item = Duration> {
        self.0.values().map(|(state, since)| {
            *since + if *state == State::Down { settings.lost_timeout } else { settings.stabilization }
        })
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
        self.0.iter().filter_map(|(&id, &(state, since))| Some((id, cause(id, state, since)?))).collect()
    }
}
