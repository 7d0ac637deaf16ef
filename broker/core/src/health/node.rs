//! All that a broker decides about itself: which of its directories are degraded or hang, whether its metadata is in doubt, and
//! whether it resigns as the active controller.

use std::time::Duration;

use super::directory::{Directory, Sample, TOLERANCE};
use super::metadata::{MetadataProgress, MetadataState, MetadataWatch};
use super::{SILENCE, backoff};
use crate::config::Config;

#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    /// `replica.stall.time.max.ms`; `None` without `replica.slow.removal.enable`.
    pub stall_max: Option<Duration>,
    pub lag_max: Duration,
    pub hang_timeout: Duration,
    pub metadata_timeout: Duration,
}

impl Settings {
    pub fn of(config: &Config) -> Settings {
        let stall_max = Duration::from_millis(config.replica_stall_time_max_ms);
        Settings {
            stall_max: config.replica_slow_removal_enable.then_some(stall_max),
            lag_max: Duration::from_millis(config.replica_lag_time_max_ms),
            hang_timeout: Duration::from_millis(config.log_dir_io_timeout_ms),
            metadata_timeout: Duration::from_millis(config.broker_metadata_stall_timeout_ms),
        }
    }
}

/// What the controller's responses to heartbeats have reported.
#[derive(Clone, Copy, Debug, Default)]
pub struct Peers {
    /// The recent delay of the slowest other broker, and when that was received.
    pub delay: Option<(Duration, Duration)>,
    /// The recent verdicts against this broker.
    pub verdicts: u32,
}

impl Peers {
    pub fn backoff(&self, settings: &Settings) -> Duration {
        backoff::period(settings.lag_max, self.verdicts)
    }
}

/// What an active controller knows when it considers a resignation.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControllerState {
    /// The other voters that respond are a majority by themselves.
    pub can_be_replaced: bool,
    /// A disk of its node is full, has failed or has lost logs, and another broker is fenced.
    pub needs_fenced_broker: bool,
}

#[derive(Default)]
pub struct Node {
    settings: Settings,
    directories: Vec<Directory>,
    metadata: MetadataWatch,
    /// The delay of the last heartbeat that was sent early.
    announced: Duration,
}

impl Node {
    /// Takes a sample of each log directory. `can_leave` returns whether the directory with this index has a replica in an ISR that
    /// does not need it.
    pub fn check_directories(
        &mut self,
        now: Duration,
        samples: &[Sample],
        (settings, peers): (Settings, Peers),
        can_leave: impl Fn(usize) -> bool,
    ) {
        self.settings = settings;
        self.directories.resize_with(samples.len(), Directory::default);
        for (index, (directory, sample)) in self.directories.iter_mut().zip(samples).enumerate() {
            directory.add(now, *sample, (&settings, peers), || can_leave(index));
        }
    }

    /// `controller` is the version of its metadata; `None` while it does not respond.
    pub fn check_metadata(&mut self, now: Duration, own: MetadataProgress, controller: Option<u64>) -> MetadataState {
        // A degraded broker expects to be replaced, and its metadata may be on the same disk.
        let doubt_after = if self.has_degraded() { SILENCE } else { 3 * SILENCE };
        self.metadata.check(now, (own, controller), (doubt_after, self.settings.metadata_timeout));
        self.metadata.state()
    }

    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    pub fn directories(&self) -> &[Directory] {
        &self.directories
    }

    pub fn has_degraded(&self) -> bool {
        self.directories.iter().any(|it| it.degraded().is_some())
    }

    /// What the other brokers are compared with. A directory that hangs is offline, so no commit waits for it.
    pub fn recent_delay(&self) -> Duration {
        self.directories.iter().filter(|it| !it.is_hung()).map(Directory::recent_delay).max().unwrap_or_default()
    }

    /// Whether the next heartbeat is due at once: the others must know this broker's `delay` within less than their threshold, and
    /// a verdict that is near needs theirs.
    pub fn take_news(&mut self, delay: Duration) -> bool {
        let has_news = self.announced.max(delay) > TOLERANCE.max(2 * self.announced.min(delay))
            || self.directories.iter().any(|it| self.is_slow(it) && it.degraded().is_none());
        if has_news {
            self.announced = delay;
        }
        has_news
    }

    fn is_slow(&self, directory: &Directory) -> bool {
        self.settings.stall_max.is_some_and(|limit| directory.slow_time() >= limit / 2)
    }

    /// Why this node must resign as the active controller, if it must.
    pub fn reason_to_resign(&self, controller: ControllerState) -> Option<&'static str> {
        let has_left_isrs = |it: &Directory| it.is_hung() || (it.degraded().is_some() && self.is_slow(it));
        if controller.can_be_replaced && self.directories.iter().any(has_left_isrs) {
            return Some("this node is much slower than the others");
        }
        // That broker may only lack its link to this node. Its partitions are unavailable until another controller reaches it.
        controller.needs_fenced_broker.then_some(
            "a disk of this node is full, has failed or has lost logs, and another controller may reach the fenced brokers",
        )
    }
}
