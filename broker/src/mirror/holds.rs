//! Holds back the first member of a group while a mirror that forwards may still run that group at its source.
//!
//! The member joins only after a reading of the source that began after its first attempt, and that does not hold the group.
//! The offset copier publishes one each second (`offsets/moving.rs`). Times are on the monotonic clock.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::metadata::image::Image;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::coordinator::Groups;

/// A join counts as a first attempt after this time without one. Clients retry sooner.
const ATTEMPTS_END: Duration = Duration::from_secs(10);
/// A group that has waited this long is logged, because no client reports its wait.
const LOG_AFTER: Duration = Duration::from_secs(10);

/// The groups that wait on this coordinator, and the latest readings.
#[derive(Default)]
pub(crate) struct Holds {
    state: Mutex<State>,
    hasher: RandomState,
    published: Notify,
}

#[derive(Default)]
struct State {
    /// The first and the latest attempt to join, by a hash of the group's name.
    attempts: HashMap<u64, (Duration, Duration)>,
    /// When each mirror's latest reading began, and the groups that it holds.
    readings: HashMap<String, (Duration, HashSet<GroupId>)>,
}

impl Holds {
    /// Records an attempt to join a group. Returns why it has to wait, if it does. An admitted join ends the attempts, so that
    /// the next first member waits for a reading of its own, unless this one only `asks_for_id`.
    pub(crate) fn check(
        &self,
        config: &Config,
        image: &Image,
        groups: &Groups,
        group: &str,
        asks_for_id: bool,
        now: Duration,
    ) -> Result<(), String> {
        let mirrors = image.mirrors.by_name.iter();
        let mut mirrors =
            mirrors.filter(|(name, it)| it.matches_group(group) && image.mirrors.is_forwarding(name)).peekable();
        if mirrors.peek().is_none() {
            return Ok(());
        }
        // The join itself reports an error.
        let is_running = groups.inspect(group, |shard| Ok(shard.has_members(group))).unwrap_or(true);
        let (key, mut state) = (self.hasher.hash_one(group), self.state.lock());
        let earlier = state.attempts.remove(&key).filter(|(_, latest)| now < *latest + ATTEMPTS_END);
        if is_running {
            return Ok(());
        }
        let first = earlier.map_or(now, |(first, _)| first);
        let admits =
            |mirror: &str| state.readings.get(mirror).is_some_and(|(at, held)| first < *at && !held.contains(group));
        let holder = mirrors.find(|(name, _)| !admits(name));
        if holder.is_some() || asks_for_id {
            state.attempts.insert(key, (first, now));
        }
        let log_at = first + LOG_AFTER.min(config.timer_caps.mirror_hold_warning);
        if let Some((mirror, _)) = holder
            && earlier.is_some_and(|(_, latest)| (latest..now).contains(&log_at))
        {
            tracing::warn!(
                mirror,
                group,
                "a member waits until its group has no members at the source, and the offsets are copied; see `jackdaw mirror describe`"
            );
        }
        match holder {
            None => Ok(()),
            Some((name, _)) => Err(format!(
                "The group starts here once it has no members at the source of mirror {name}, and its offsets are copied."
            )),
        }
    }

    /// Completes with the next reading.
    pub(crate) fn next_reading(&self) -> Notified<'_> {
        self.published.notified()
    }

    /// The groups that a mirror's latest reading holds.
    pub(super) fn held(&self, mirror: &str) -> HashSet<GroupId> {
        self.state.lock().readings.get(mirror).map(|(_, held)| held.clone()).unwrap_or_default()
    }

    pub(super) fn publish(&self, mirror: &str, began_at: Duration, held: HashSet<GroupId>) {
        self.state.lock().readings.insert(mirror.to_owned(), (began_at, held));
        self.published.notify_waiters();
    }

    /// Forgets the attempts that have ended, and the readings of deleted mirrors.
    pub(super) fn expire(&self, image: &Image, now: Duration) {
        let mut state = self.state.lock();
        state.attempts.retain(|_, (_, latest)| now < *latest + ATTEMPTS_END);
        state.readings.retain(|name, _| image.mirrors.get(name).is_some());
    }
}
