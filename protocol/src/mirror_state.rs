//! The states of mirror topics and the causes of their problems. Messages and the metadata contain them by name.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The state of a mirror topic. Every change raises the leader epochs of its partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorState {
    /// The leaders fetch from the source.
    #[default]
    Mirroring,
    /// An operator has suspended the fetches.
    Paused,
    /// The fetches are suspended because of a problem: see [`Cause`].
    Failed,
    /// Each leader truncates what the source does not have. The topic is `Mirroring` again when all are done.
    Rewinding,
    /// Each leader aborts open transactions and resets the producer state. The topic is `Stopped` when all are done.
    Stopping,
    /// An ordinary, writable topic.
    Stopped,
}

/// What is wrong with a mirror topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The local log has records that the source does not have.
    Diverged,
    /// A compacted topic lagged for longer than `delete.retention.ms`, so it may lack tombstones and markers.
    TombstonesExpired,
    /// The source no longer has the topic.
    SourceDeleted,
    /// The source has another topic of that name.
    SourceRecreated,
    /// The source's addresses lead to another cluster.
    OtherCluster,
    /// The source sent a batch that cannot be stored: it is corrupt, or in an old format.
    BadBatch,
    /// The local leader epochs cannot stay above those of the source.
    LeaderEpochs,
    /// The source received records after the topic was promoted.
    SourceMoved,
}

impl MirrorState {
    /// Its name in responses, metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            MirrorState::Mirroring => "mirroring",
            MirrorState::Paused => "paused",
            MirrorState::Failed => "failed",
            MirrorState::Rewinding => "rewinding",
            MirrorState::Stopping => "stopping",
            MirrorState::Stopped => "stopped",
        }
    }

    /// Whether the topic is stopping or stopped, so that nothing is copied to it any more.
    pub fn is_final(self) -> bool {
        matches!(self, MirrorState::Stopping | MirrorState::Stopped)
    }
}

impl fmt::Display for MirrorState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Cause {
    /// Its name in responses, metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            Cause::Diverged => "diverged",
            Cause::TombstonesExpired => "tombstones_expired",
            Cause::SourceDeleted => "source_deleted",
            Cause::SourceRecreated => "source_recreated",
            Cause::OtherCluster => "other_cluster",
            Cause::BadBatch => "bad_batch",
            Cause::LeaderEpochs => "leader_epochs",
            Cause::SourceMoved => "source_moved",
        }
    }
}
