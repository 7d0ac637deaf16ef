//! The settings of the balancer.

use super::values::Values;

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

/// The broker's settings `balancer.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerSettings {
    /// None leaves it to the cluster's default.
    pub mode: Option<Mode>,
    pub paused: bool,
    pub disk_max_percent: u64,
    pub load_window_ms: u64,
    pub report_interval_ms: u64,
    pub broker_lost_timeout_ms: u64,
    pub stabilization_ms: u64,
    pub tolerance_percent: u64,
    pub max_moves_per_broker: usize,
}

impl BalancerSettings {
    pub(super) fn from_values(v: &Values) -> BalancerSettings {
        let is_chosen = |mode: &Mode| v.given("balancer.mode") == Some(mode.name());
        BalancerSettings {
            mode: [Mode::Off, Mode::Plan, Mode::Heal, Mode::On].into_iter().find(is_chosen),
            paused: v.flag(jackdaw_balancer::PAUSED),
            disk_max_percent: v.unsigned("balancer.disk.max.percent"),
            load_window_ms: v.unsigned("balancer.load.window.ms"),
            report_interval_ms: v.unsigned("balancer.report.interval.ms"),
            broker_lost_timeout_ms: v.unsigned("balancer.broker.lost.timeout.ms"),
            stabilization_ms: v.unsigned("balancer.stabilization.ms"),
            tolerance_percent: v.unsigned("balancer.tolerance.percent"),
            max_moves_per_broker: v.size("balancer.max.moves.per.broker"),
        }
    }
}
