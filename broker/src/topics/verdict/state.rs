//! The verdicts, and the evidence that outlasts startup.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids;
use jackdaw_broker_core::metadata::write_times::DirTimes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::loss_report::LossReport;

/// What startup knows about the log of a replica.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::topics) enum Verdict {
    /// It has everything that this broker has synced, or it is new. The replica keeps its eligibility.
    Intact,
    /// It is missing, or may have lost records. The replica loses its eligibility before it is opened.
    Suspect,
    /// It may be on a disk that is absent. The replica stays offline, because an empty log would hide that.
    Absent,
}

/// What this broker remembers of the verdicts.
#[derive(Default)]
pub(in crate::topics) struct Verdicts {
    /// Until they rejoin the ISR or are in the report of possible losses.
    pub(super) suspects: Mutex<HashSet<PartitionId>>,
    /// The missing logs that no directory has synced. That proves nothing if one was rolled back.
    pub(super) never_synced: Mutex<Vec<PartitionId>>,
    pub(super) missing_logs: MissingLogs,
    pub(super) copies: Mutex<FoundCopies>,
    pub(super) recorded_write_times: Mutex<DirTimes>,
    pub(super) rolled_back_to_ms: OnceLock<i64>,
    pub(super) loss_report: LossReport,
}

/// The replicas whose current logs were not on this broker's disks at startup, until they rejoin the ISR.
#[derive(Default)]
pub(crate) struct MissingLogs {
    pub(super) partitions: Mutex<HashSet<PartitionId>>,
    /// Whether any of them is still eligible.
    pub(super) is_any_eligible: AtomicBool,
    /// The ids of the missing directories. Held across IO.
    pub(super) disks: Mutex<Vec<String>>,
    pub(super) is_store_due: AtomicBool,
    /// The missing directories, for an operator.
    pub(super) description: OnceLock<String>,
}

impl MissingLogs {
    pub(crate) fn contains(&self, id: PartitionId) -> bool {
        self.partitions.lock().contains(&id)
    }

    /// Whether a missing directory may have a newer log of this replica.
    pub(crate) fn may_be_outdated(&self, id: PartitionId) -> bool {
        self.description.get().is_some() && self.contains(id)
    }

    /// Describes the missing directories, while a replica on them is eligible.
    pub(crate) fn awaited_dirs(&self) -> Option<&String> {
        self.description.get().filter(|_| self.is_any_eligible.load(Ordering::Relaxed))
    }
}

/// What startup has found out about copies of logs.
#[derive(Default)]
pub(super) struct FoundCopies {
    /// The replicas whose current copy may be in an absent directory.
    pub(super) outdated: HashSet<PartitionId>,
    /// By path, the logs that an operator may have copied.
    pub(super) copied: HashMap<PathBuf, copy_ids::Verdict>,
    /// Of the last shutdown, if startup has needed them.
    pub(super) previous_ends: LogEnds,
}

/// What a copy must have in common with a log.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Extent {
    /// Of the local records: the metadata has the log start offset of a tiered partition.
    pub(super) start_offset: i64,
    pub(super) end_offset: i64,
    /// The leader epoch of the last record.
    pub(super) last_epoch: Option<i32>,
    pub(super) bytes: u64,
}

pub(super) type LogEnds = HashMap<PartitionId, Extent>;
