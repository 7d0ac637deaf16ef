//! Compares the brokers' clocks and retention defaults. A broker applies its own as soon as it leads, unless the others would keep
//! the records.

use std::collections::BTreeMap;

use jackdaw_client::human;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::settings::Values;
use crate::survey::{Cause, Unknown};

/// Clocks that certainly differ by more than this are reported.
const MAX_SKEW_MS: i64 = 10_000;

const RETENTION_MS: &str = "log.retention.ms";
/// The synonyms of the retention time with their units in ms. The first one that has a value applies.
const RETENTION_TIMES: [(&str, i64); 3] =
    [(RETENTION_MS, 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];
const CLEANUP_POLICY: &str = "log.cleanup.policy";
const FROM_ARRIVAL: &str = "log.retention.arrival.time.enable";
/// The defaults that decide which records a broker keeps.
const DEFAULTS: [&str; 6] = [
    RETENTION_MS,
    FROM_ARRIVAL,
    "log.retention.bytes",
    CLEANUP_POLICY,
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
];

/// How far a broker's clock is ahead of this machine's. It is a range, because the broker read it at some time during a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClockOffset {
    min_ms: i64,
    max_ms: i64,
}

impl ClockOffset {
    pub(super) fn of(broker_ms: i64, sent_ms: i64, received_ms: i64) -> ClockOffset {
        ClockOffset { min_ms: broker_ms.saturating_sub(received_ms), max_ms: broker_ms.saturating_sub(sent_ms) }
    }

    /// The time by which this clock is certainly ahead of `other`; negative if it may be behind.
    fn lead_ms(self, other: ClockOffset) -> i64 {
        self.min_ms.saturating_sub(other.max_ms)
    }
}

/// The brokers of earlier releases, which do not report their clocks.
pub(super) fn unknown_clocks(facts: &Facts) -> Vec<Unknown> {
    let silent = facts.self_reports.iter().filter(|(_, report)| report.clock.is_none());
    let unknown =
        |id| Unknown::because(format!("the clock of broker {id}"), Cause::Unsupported, "the broker does not report it");
    silent.map(|(id, _)| unknown(id)).collect()
}

pub(super) fn clocks(facts: &Facts) -> Vec<Finding> {
    let mut clocks = Vec::from_iter(facts.self_reports.iter().filter_map(|(id, report)| Some((*id, report.clock?))));
    clocks.sort_by_key(|(_, clock)| clock.min_ms);
    // The median counts as right. Of two medians, this machine's clock decides.
    let medians = [clocks.len().saturating_sub(1) / 2, clocks.len() / 2].into_iter().filter_map(|at| clocks.get(at));
    let Some(&(median_id, median)) = medians.min_by_key(|(_, clock)| clock.min_ms.unsigned_abs()) else {
        return Vec::new();
    };
    let finding = |&(id, clock): &(i32, ClockOffset)| {
        let (skew_ms, direction) = (clock.lead_ms(median), "ahead of").max((median.lead_ms(clock), "behind"));
        if skew_ms <= MAX_SKEW_MS {
            return None;
        }
        let finding = Finding::new(Severity::Warning, "clocks-differ", format!("the clock of broker {id} differs"))
            .with_evidence(format!("it is {} {direction} that of broker {median_id}", human::duration(skew_ms)))
            .with_consequence(
                "The expiry of groups and transactions follows its clock. While it leads, a clock that is behind delays retention.",
            )
            .with_fix("Synchronize the clocks of all nodes. On the broker's host, this command enables NTP.")
            .with_command("sudo timedatectl set-ntp true");
        Some(finding)
    };
    clocks.iter().filter_map(finding).collect()
}

/// The broker settings that [`retention_defaults`] reads.
pub(super) fn keys() -> Vec<&'static str> {
    DEFAULTS.into_iter().chain(RETENTION_TIMES[1..].iter().map(|(name, _)| *name)).collect()
}

/// A default in a form that is equal for all its spellings.
fn normalized(values: &Values, name: &str) -> Option<String> {
    let number = match name {
        CLEANUP_POLICY => {
            let mut policies = Vec::from_iter(values.0.get(name)?.split(',').map(str::trim));
            policies.sort_unstable();
            return Some(policies.join(","));
        }
        FROM_ARRIVAL => return Some(values.0.get(name)?.trim().to_ascii_lowercase()),
        RETENTION_MS => RETENTION_TIMES.iter().find_map(|(key, unit)| Some(values.number(key)?.saturating_mul(*unit))),
        _ => values.number(name),
    };
    number.map(|number| number.max(-1).to_string())
}

pub(super) fn retention_defaults(facts: &Facts) -> Vec<Finding> {
    let finding = |name: &str| {
        let mut brokers: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (id, values) in &facts.broker_configs {
            if let Some(value) = normalized(values, name) {
                brokers.entry(value).or_default().push(id.to_string());
            }
        }
        let rarest = brokers.values().min_by_key(|ids| ids.len()).filter(|_| brokers.len() > 1)?.first()?;
        let values = Vec::from_iter(brokers.iter().map(|(value, ids)| format!("{value} on broker {}", ids.join(", "))));
        let finding = Finding::new(
            Severity::Warning,
            "retention-defaults-differ",
            format!("{name} differs between brokers"),
        )
        .with_evidence(values.join("; "))
        .with_consequence(
            "A topic without its own value gets that of its leader, so it keeps other records after an election. A \
                     leader suspends a deletion that most other brokers would not make, and its disk may fill.",
        )
        .with_fix("Give all brokers the same value. This command shows where a broker's value comes from.")
        .with_command(format!("jackdaw config get --broker {rarest} {}", pattern_of(name)));
        Some(finding)
    };
    DEFAULTS.into_iter().filter_map(finding).collect()
}

/// The argument of `config get` that covers the synonyms of a default.
fn pattern_of(name: &str) -> &str {
    if name == RETENTION_MS { "'log.retention.*'" } else { name }
}
