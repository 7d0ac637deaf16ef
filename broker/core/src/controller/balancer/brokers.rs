//! How long brokers have been down, and whether the cluster is stable enough for moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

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

    /// Why no move may start. A lost broker that is not `hosting` replicas any more does not count.
    pub(super) fn obstacle(
        &self,
        image: &Image,
        hosting: &BTreeSet<i32>,
        settings: &Settings,
        now: Duration,
    ) -> Option<String> {
        let is_down = |id: &i32| !image.is_active(*id) && (hosting.contains(id) || !self.is_lost(*id, settings, now));
        let down: Vec<i32> = image.brokers.keys().copied().filter(is_down).collect();
        let rack_of = |id: &i32| image.brokers.get(id)?.registration.rack.as_ref();
        match down[..] {
            [] => {}
            [id] if !self.is_lost(id, settings, now) => {
                return Some(format!("broker {id} has been down for less than balancer.broker.lost.timeout.ms"));
            }
            [id] => {
                let is_running =
                    |rack| image.brokers.keys().any(|it| image.is_active(*it) && rack_of(it) == Some(rack));
                if let Some(rack) = rack_of(&id).filter(|rack| !is_running(*rack)) {
                    return Some(format!(
                        "rack {rack} is down; start a broker there, or run `jackdaw broker drain {id}`"
                    ));
                }
            }
            _ => {
                let ids = Vec::from_iter(down.iter().map(i32::to_string)).join(", ");
                return Some(format!("brokers {ids} are down; start them, or run `jackdaw broker drain` for each"));
            }
        }
        let (id, _) =
            self.0.iter().find(|(_, (state, since))| *state != State::Down && now < *since + settings.stabilization)?;
        Some(format!("broker {id} has not been stable for balancer.stabilization.ms"))
    }
}
