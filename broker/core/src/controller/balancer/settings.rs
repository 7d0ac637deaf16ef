//! The balancer's settings in effect.

use std::time::Duration;

use crate::config::Config;
use crate::controller::election_defaults;
use crate::metadata::codec::is_new_cluster;
use crate::metadata::image::Image;
use crate::metadata::record::ElectionDefaults;

/// `balancer.mode`
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mode {
    Off,
    Plan,
    Heal,
    On,
}

impl Mode {
    pub fn name(self) -> &'static str {
        ["off", "plan", "heal", "on"][self as usize]
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Settings {
    pub mode: Mode,
    pub is_paused: bool,
    pub disk_threshold: f64,
    pub load_window: Duration,
    pub report_interval: Duration,
    /// The metadata may be outdated, so nothing is deleted.
    pub(super) is_restored: bool,
    pub(super) lost_timeout: Duration,
    pub(super) stabilization: Duration,
    pub(super) tolerance: f64,
    pub(super) moves_per_broker: usize,
    pub(super) elections: ElectionDefaults,
}

impl Settings {
    pub fn of(config: &Config, image: &Image, now_ms: i64) -> Settings {
        let text = |name| config.get(name).unwrap_or_default().trim();
        let number = |name| text(name).parse::<u64>().unwrap_or(0);
        let mode =
            [Mode::Off, Mode::Plan, Mode::Heal, Mode::On].into_iter().find(|it| it.name() == text("balancer.mode"));
        Settings {
            mode: mode.unwrap_or(if is_new_cluster(image) { Mode::Heal } else { Mode::Plan }),
            is_paused: text("balancer.paused").eq_ignore_ascii_case("true"),
            disk_threshold: number("balancer.disk.max.percent") as f64 / 100.0,
            load_window: Duration::from_millis(number("balancer.load.window.ms")),
            report_interval: Duration::from_millis(number("balancer.report.interval.ms")),
            is_restored: now_ms < config.deletion_hold_until_ms(),
            lost_timeout: Duration::from_millis(number("balancer.broker.lost.timeout.ms")),
            stabilization: Duration::from_millis(number("balancer.stabilization.ms")),
            tolerance: number("balancer.tolerance.percent") as f64 / 100.0,
            moves_per_broker: number("balancer.max.moves.per.broker") as usize,
            elections: election_defaults(config),
        }
    }

    /// Whether the balancer does not heal only because the cluster is not marked as new.
    pub fn plans_by_default(config: &Config, image: &Image) -> bool {
        config.get("balancer.mode").is_none_or(|mode| mode.trim().is_empty()) && !is_new_cluster(image)
    }

    /// Whether the balancer may change anything.
    pub fn may_move(&self) -> bool {
        self.mode >= Mode::Heal && !self.is_paused && !self.is_restored
    }
}
