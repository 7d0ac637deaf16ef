//! The balancer's settings in effect.

use std::time::Duration;

use crate::config::Config;
use crate::config::balancer::Mode;
use crate::controller::election_defaults;
use crate::metadata::codec::is_new_cluster;
use crate::metadata::image::Image;
use crate::metadata::record::ElectionDefaults;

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
        let own = &config.balancer;
        Settings {
            mode: own.mode.unwrap_or(if is_new_cluster(image) { Mode::Heal } else { Mode::Plan }),
            is_paused: own.paused,
            disk_threshold: own.disk_max_percent as f64 / 100.0,
            load_window: Duration::from_millis(own.load_window_ms),
            report_interval: Duration::from_millis(own.report_interval_ms),
            is_restored: now_ms < config.log_deletion_hold_until_ms,
            lost_timeout: Duration::from_millis(own.broker_lost_timeout_ms),
            stabilization: Duration::from_millis(own.stabilization_ms),
            tolerance: own.tolerance_percent as f64 / 100.0,
            moves_per_broker: own.max_moves_per_broker,
            elections: election_defaults(config),
        }
    }

    /// Whether the balancer does not heal only because the cluster is not marked as new.
    pub fn plans_by_default(config: &Config, image: &Image) -> bool {
        config.balancer.mode.is_none() && !is_new_cluster(image)
    }

    /// Whether the balancer may change anything.
    pub fn may_move(&self) -> bool {
        self.mode >= Mode::Heal && !self.is_paused && !self.is_restored
    }
}
