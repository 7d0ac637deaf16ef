//! Checks a history for anomalies. A history records what the clients of a log did and observed while faults were injected.
//!
//! A history is text with one JSON object per line ([`entry::Entry`]; tools/checker/HISTORY.md describes the format).
//! [`read()`] packs it into a [`History`], and [`check`] returns a [`Report`] on that. This crate does not connect to a
//! broker, read a clock or open a file, and nothing in it is specific to Jackdaw: it also checks histories of Apache
//! Kafka. It has no task and shares no code with the broker; `tests/cargo/tidy` checks this. `jackdaw chaos check` is
//! its command.
//!
//! The definitions are those of Jepsen's Kafka workload (`jepsen.tests.kafka`, restated at each check), plus a few that are marked
//! as ours. Anomalies that Kafka's guarantees allow are reported but do not fail a history: see [`Weight`].
//!
//! **Memory**: 80 bytes for each operation, 24 for each record sent and again for each time that it is polled; during the check, up
//! to 100 for each distinct record and about 150 for each operation in the dependency graph. Measured: a million operations, which
//! sent and polled a million records, took 417 MiB at the peak. Only one line of the text is held at a time.
//!
//! Reading order: `entry` (one line), `read` (the parser), `history`, `quiet_periods` (the time without faults),
//! `versions` (the version order of each log: the value at each offset, as far as any client saw it), `anomalies` (one
//! file for each family), `exercised` (which checks had input), `report` and `render`.

mod anomalies;
pub mod entry;
mod exercised;
mod history;
pub mod ledger;
mod quiet_periods;
mod read;
mod render;
mod report;
mod versions;

pub use exercised::Missing;
pub use history::History;
pub use read::{Cause, HistoryError, read};
pub use report::{Anomaly, Finding, Kind, Report, Summary, Weight};

use report::Findings;
use versions::Versions;

/// What to allow, and how much to tell.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// How many anomalies of a kind are shown; all are counted.
    pub shown_max: usize,
    /// A poll that misses records acknowledged longer ago than this is an anomaly. Nanoseconds, without the time of faults if the
    /// history says when all was whole again; none: the worst is only told.
    pub realtime_lag_max: Option<i64>,
    /// A last stable offset that stands still below the high watermark for longer is an anomaly. Nanoseconds, without the time of
    /// faults if the history says when all was whole again.
    pub lso_wait_max: i64,
    /// For so long after a client gave a request up, it may still take effect: it is on its way, or with a broker that stood
    /// still. Nanoseconds.
    pub request_max: i64,
}

impl Default for Limits {
    /// Shows 8 of a kind; a transaction may hold the last stable offset for 75 s: Kafka's default transaction timeout, the
    /// interval at which the coordinator looks for those that are over it, and 5 s to abort them. A request may be late by 30 s,
    /// for which Kafka's clients wait.
    fn default() -> Limits {
        Limits { shown_max: 8, realtime_lag_max: None, lso_wait_max: 75_000_000_000, request_max: 30_000_000_000 }
    }
}

/// Judges a history. Fails if a value was sent to one key twice: then it cannot be judged.
pub fn check(history: &History, limits: &Limits) -> Result<Report, HistoryError> {
    let versions = Versions::new(history)?;
    let mut findings = Findings::new(history, limits.shown_max);
    anomalies::offsets::check(history, &versions, &mut findings);
    anomalies::reads::check(history, &versions, &mut findings);
    anomalies::lost::check(history, &versions, &mut findings);
    anomalies::polls::check(history, &versions, &mut findings);
    anomalies::consumed::check(history, &mut findings);
    anomalies::sends::check(history, &versions, &mut findings);
    anomalies::cycles::check(history, &versions, &mut findings);
    let worst_lag = anomalies::lag::check(history, &versions, limits.realtime_lag_max, &mut findings);
    anomalies::commits::check(history, limits.request_max, &mut findings);
    anomalies::groups::check(history, &versions, &mut findings);
    anomalies::owners::check(history, &mut findings);
    anomalies::share::check(history, &versions, &mut findings);
    let longest_wait = anomalies::ends::check(history, limits.lso_wait_max, &mut findings);
    let mut summary = Summary::new(history);
    summary.worst_realtime_lag_ms = millis(worst_lag.unwrap_or(0));
    summary.longest_lso_wait_ms = millis(longest_wait);
    Ok(findings.report(summary, exercised::missing(history, worst_lag.is_some())))
}

fn millis(nanos: i64) -> u64 {
    u64::try_from(nanos / 1_000_000).unwrap_or(0)
}

impl Summary {
    fn new(history: &History) -> Summary {
        let mut summary = Summary {
            lines: history.lines,
            operations: history.ops.len() as u64,
            keys: history.keys.len() as u64,
            groups: history.groups.len() as u64,
            faults: history.faults,
            has_final_phase: history.final_phase.is_some(),
            ..Summary::default()
        };
        let mut processes = std::collections::HashSet::new();
        for (_, op) in history.ops() {
            processes.insert(op.process);
            match op.outcome {
                history::Outcome::Ok => summary.ok += 1,
                history::Outcome::Fail => summary.failed += 1,
                history::Outcome::Info => summary.unknown += 1,
            }
            if op.is_ok() {
                summary.acknowledged_sends += u64::from(op.sends.end - op.sends.start);
                summary.polled += u64::from(op.reads.end - op.reads.start);
            }
        }
        summary.processes = processes.len() as u64;
        let first = history.ops.first().map_or(0, |op| op.invoked.time);
        summary.duration_ms = millis(history.last_time.saturating_sub(first));
        summary
    }
}
