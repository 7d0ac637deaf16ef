//! The startup options of a quorum node, and the errors of its startup.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use thiserror::Error;

use crate::directory::DirectoryId;
use crate::disk::Disk;
use crate::journal::{Directory, JournalError};

/// How a node learns the initial voters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Voters {
    /// The voters that form a new quorum, with their addresses by node id. They include this node, and all of them must
    /// be configured with the same list. A single founder becomes the leader at once.
    Founding(BTreeMap<u64, String>),
    /// The voters come from the metadata log. This node is already a member, or waits until the leader adds it.
    AsStored,
}

/// The configuration of a quorum node.
#[derive(Debug, Clone)]
pub struct Options {
    /// This node's `node.id`.
    pub id: u64,
    /// The directory of the quorum's files. It is created if it is missing.
    pub directory: PathBuf,
    /// The id that the directory gets if it is new; `None` chooses a random one. No earlier quorum directory may have
    /// had this id.
    pub directory_id: Option<DirectoryId>,
    /// The cluster id. Requests from nodes of another cluster are rejected.
    pub cluster_id: String,
    /// The initial voters, from `controller.quorum.voters`.
    pub voters: Voters,
    /// This founder has state to import into a new quorum. Once all other founders have reported empty logs, it forms
    /// the quorum alone. The application then proposes its state, and calls
    /// [`Quorum::add_founders`](crate::Quorum::add_founders). A directory that is not new ignores this option.
    pub seeds: bool,
    /// A description of what, in this node's other files, shows that a quorum has existed before. With such evidence,
    /// founders with empty logs form no new quorum.
    pub evidence: Option<String>,
    /// The `host:port` at which the other nodes reach this one. It is empty for a standalone broker.
    pub address: String,
    /// The newest version of the command format that this node can read. Every response reports it.
    pub reads: u16,
    /// A voter suspects the leader after this time without a heartbeat, and starts an election within another half of
    /// it. It starts one sooner only if the leader has resigned or [exited](crate::Quorum::leader_connection_lost).
    /// After a wrong suspicion, a voter waits up to four times as long.
    pub election_timeout: Duration,
    /// The seed of this voter's random pauses before an election. Each voter needs a different one. [`Options::new`]
    /// draws it at random, and a simulation sets it so that its elections can be replayed.
    pub election_seed: u64,
    /// The interval between the leader's heartbeats. Several of them must fit into the election timeout.
    pub heartbeat: Duration,
    /// How long a proposal or membership change may take.
    pub request_timeout: Duration,
    /// A snapshot is created after this many new entries.
    pub snapshot_entries: u64,
    /// A snapshot is also created when the log's entries, which are all held in memory, exceed this many bytes.
    pub snapshot_bytes: u64,
    /// A snapshot is also created this long after the first entry that is not in a snapshot yet.
    pub snapshot_interval: Option<Duration>,
    /// How many entries stay in the log although a snapshot covers them, so that a member that was briefly offline can
    /// catch up without the snapshot.
    pub kept_entries: u64,
}

impl Options {
    /// Returns options with Kafka's default timeouts and limits.
    pub fn new(id: u64, directory: impl Into<PathBuf>, cluster_id: &str, voters: Voters) -> Options {
        let address = match &voters {
            Voters::Founding(voters) => voters.get(&id).cloned().unwrap_or_default(),
            Voters::AsStored => String::new(),
        };
        Options {
            id,
            directory: directory.into(),
            directory_id: None,
            cluster_id: cluster_id.to_owned(),
            voters,
            seeds: false,
            evidence: None,
            address,
            reads: 0,
            election_timeout: Duration::from_millis(1_000),
            election_seed: rand::random(),
            heartbeat: Duration::from_millis(200),
            request_timeout: Duration::from_secs(10),
            snapshot_entries: 10_000,
            snapshot_bytes: 20 << 20,
            snapshot_interval: Some(Duration::from_secs(3_600)),
            kept_entries: 2_000,
        }
    }

    /// Opens [`Options::directory`] in the real file system, for [`Quorum::start`](crate::Quorum::start).
    ///
    /// # Errors
    /// The directory is missing, and cannot be created.
    pub fn open_disk(&self) -> Result<Arc<dyn Disk>, StartError> {
        let io = |error| StartError::Io { path: self.directory.clone(), error };
        Ok(Arc::new(Directory::open(&self.directory).map_err(io)?))
    }

    pub(crate) fn config(&self) -> Result<Config, StartError> {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let config = Config {
            cluster_name: self.cluster_id.clone(),
            // openraft uses the maximum as the leader's lease. A candidate waits for votes for a random time between
            // the two.
            election_timeout_min: millis(self.election_timeout / 2),
            election_timeout_max: millis(self.election_timeout),
            heartbeat_interval: millis(self.heartbeat),
            install_snapshot_timeout: millis(self.request_timeout),
            max_payload_entries: 256,
            replication_lag_threshold: self.snapshot_entries + self.kept_entries,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_entries),
            max_in_snapshot_log_to_keep: self.kept_entries,
            ..Config::default()
        };
        config.validate().map_err(|error| StartError::Timeouts { error: error.to_string() })
    }
}

/// Why a node of the quorum cannot be started. Nothing on the disk has been changed.
#[derive(Debug, Error)]
pub enum StartError {
    /// The journal cannot be opened.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// A file system call failed, or a file is corrupt.
    #[error("{path}: {error}")]
    Io {
        /// The affected file or directory.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// The directory belongs to another cluster.
    #[error(
        "{path} belongs to cluster {stored}, and this node is configured for cluster {configured}: \
         set log.dirs and metadata.log.dir to the directories of one cluster"
    )]
    OtherCluster {
        /// The path of the identity file.
        path: PathBuf,
        /// The cluster id in that file.
        stored: String,
        /// The cluster id that this node is configured with.
        configured: String,
    },
    /// The directory belongs to another node.
    #[error(
        "{path} holds the vote of node {stored}, and this is node {configured}: one vote under two ids may elect two \
         leaders. Set node.id={stored}, or empty the directory"
    )]
    OtherNode {
        /// The path of the identity file.
        path: PathBuf,
        /// The node id in that file.
        stored: u64,
        /// This node's `node.id`.
        configured: u64,
    },
    /// The journal is missing, so this node has lost its vote.
    #[error(
        "{path} is missing, but other files of the quorum exist: a voter that lost its vote may elect two leaders. \
         Restore the file, or remove this voter from the quorum, empty its directory, and add it again"
    )]
    NoJournal {
        /// The expected path of the journal.
        path: PathBuf,
    },
    /// Entries were purged from the log, but no snapshot covers them.
    #[error(
        "{path} holds no entries up to {purged}, and its snapshot {}: a crash may have lost a newly installed \
         snapshot. Remove this voter from the quorum, empty its directory, and add it again",
        kept.map_or_else(|| "is missing".to_owned(), |kept| format!("ends at {kept}"))
    )]
    NoSnapshot {
        /// The quorum's directory.
        path: PathBuf,
        /// The index of the last purged entry.
        purged: u64,
        /// The index of the last entry that the snapshot covers; `None` if there is no snapshot.
        kept: Option<u64>,
    },
    /// The journal exists, but the identity file that names its node is missing.
    #[error(
        "{path} holds a quorum journal, but no quorum.json that identifies its node: restore that file, or delete \
         the quorum's files from the directory"
    )]
    NoIdentity {
        /// The quorum's directory.
        path: PathBuf,
    },
    /// The configured voters match neither the quorum's founders nor its current voters.
    #[error("controller.quorum.voters names {configured}, but {}", describe_stored_voters(stored))]
    OtherVoters {
        /// The current voters, as a list of `id@address`.
        stored: String,
        /// The configured voters, as a list of `id@address`.
        configured: String,
    },
    /// This node is not among the founding voters.
    #[error(
        "controller.quorum.voters names {configured}, but not this node, {id}: a controller must be one of the voters"
    )]
    NotAVoter {
        /// This node's `node.id`.
        id: u64,
        /// The configured voters, as `id@address`.
        configured: String,
    },
    /// Two founding voters share an address.
    #[error("controller.quorum.voters gives nodes {first} and {second} the same address, {address}")]
    SameAddress {
        /// The lower of the two node ids.
        first: u64,
        /// The higher of the two node ids.
        second: u64,
        /// The address that both voters have.
        address: String,
    },
    /// openraft rejects the combination of the election timeout and the heartbeat interval.
    #[error("controller.quorum.election.timeout.ms is incompatible with the heartbeat interval: {error}")]
    Timeouts {
        /// openraft's error message.
        error: String,
    },
    /// openraft failed during its startup.
    #[error("the metadata quorum cannot be started: {error}")]
    Raft {
        /// openraft's error message.
        error: String,
    },
}

fn describe_stored_voters(stored: &str) -> String {
    // A standalone broker is a single voter without an address.
    if matches!(stored.split_once('@'), Some((_, ""))) {
        return "the data directory belongs to a standalone broker: set log.dirs to an empty directory to form a new \
                cluster, or restore the standalone configuration to keep using its data"
            .to_owned();
    }
    format!(
        "the quorum's voters are {stored}: set it to these, or unset it and change the voters with jackdaw cluster \
         add-voter and remove-voter"
    )
}
