//! What a broker reports about its log of a partition without a leader, and the encoding of that.

use std::fmt;

use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::values::LogReport;
use serde::Serialize;

const INTACT: u8 = 0;
const RECREATED: u8 = 1;
const CORRUPT: u8 = 2;
const OFFLINE: u8 = 3;
const OUTDATED: u8 = 4;

/// Where a log ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LogEnd {
    /// The leader epoch of the last record; none if the log has no record with an epoch.
    pub last_epoch: Option<i32>,
    /// The log end offset.
    pub end_offset: i64,
}

/// What is known about a replica's log. A broker reports one of the first five.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum ReplicaState {
    /// The log is open and readable.
    Intact(LogEnd),
    /// The log was missing at startup and is empty now, which is no evidence that the partition was empty.
    Recreated,
    /// The log is open and readable, but a disk that is absent may have a newer one.
    Outdated(LogEnd),
    /// The log has unreadable records, and accepts no appends.
    Corrupt(LogEnd),
    /// Its log directory has failed or is missing.
    Offline,
    /// The broker is active, but has not reported in this broker epoch and leader epoch.
    NotReported,
    /// The broker is fenced, shutting down or unregistered.
    Absent,
    /// The broker is active, and its release does not report logs.
    EarlierRelease,
}

impl ReplicaState {
    /// Whether the replica's real log may be on a disk that only needs to be mounted.
    pub(super) fn may_be_unmounted(self) -> bool {
        matches!(self, ReplicaState::Recreated | ReplicaState::Outdated(_))
    }
}

impl fmt::Display for LogEnd {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "end offset {}", self.end_offset)?;
        self.last_epoch.map_or(Ok(()), |epoch| write!(out, " in leader epoch {epoch}"))
    }
}

impl fmt::Display for ReplicaState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicaState::Intact(end) => write!(out, "{end}"),
            ReplicaState::Recreated => out.write_str("the log was missing, and is empty"),
            ReplicaState::Outdated(end) => write!(out, "{end}, but an absent disk may have a newer log"),
            ReplicaState::Corrupt(end) => write!(out, "the log is corrupt, with {end}"),
            ReplicaState::Offline => out.write_str("the log is offline"),
            ReplicaState::NotReported => out.write_str("the log is not reported yet"),
            ReplicaState::Absent => out.write_str("the broker is not active"),
            ReplicaState::EarlierRelease => out.write_str("the broker's release does not report logs"),
        }
    }
}

/// A broker's report about one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    /// The partition.
    pub partition: PartitionId,
    /// The leader epoch in which the broker knows it to have no leader.
    pub leader_epoch: i32,
    /// The state of its log.
    pub state: ReplicaState,
}

/// The reports as they are sent. States that only the controller derives are left out.
pub fn encode_reports(reports: &[Report]) -> Vec<LogReport> {
    const NONE: LogEnd = LogEnd { last_epoch: None, end_offset: 0 };
    let encode = |&Report { partition, leader_epoch, state }| {
        let (state, LogEnd { last_epoch, end_offset }) = match state {
            ReplicaState::Intact(end) => (INTACT, end),
            ReplicaState::Recreated => (RECREATED, NONE),
            ReplicaState::Outdated(end) => (OUTDATED, end),
            ReplicaState::Corrupt(end) => (CORRUPT, end),
            ReplicaState::Offline => (OFFLINE, NONE),
            ReplicaState::NotReported | ReplicaState::Absent | ReplicaState::EarlierRelease => return None,
        };
        Some(LogReport { partition, leader_epoch, state, last_epoch, end_offset })
    };
    reports.iter().filter_map(encode).collect()
}

/// The reports of [`encode_reports`]. One with a state of a later release is left out.
pub fn decode_reports(reports: &[LogReport]) -> Vec<Report> {
    reports.iter().filter_map(decode).collect()
}

fn decode(&LogReport { partition, leader_epoch, state, last_epoch, end_offset }: &LogReport) -> Option<Report> {
    let end = LogEnd { last_epoch, end_offset };
    let state = match state {
        INTACT => ReplicaState::Intact(end),
        RECREATED => ReplicaState::Recreated,
        OUTDATED => ReplicaState::Outdated(end),
        CORRUPT => ReplicaState::Corrupt(end),
        OFFLINE => ReplicaState::Offline,
        _ => return None,
    };
    Some(Report { partition, leader_epoch, state })
}
