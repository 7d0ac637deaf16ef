//! Why a mirror or one of its topics is not changed.

use crate::metadata::growth::OverLimit;
use crate::metadata::mirrors::MirrorState;

/// Why an action on a mirror is rejected as a whole.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MirrorError {
    /// No mirror has that name.
    #[error("mirror {0:?} does not exist: `jackdaw mirror list` shows the mirrors")]
    Unknown(String),
    /// The name is taken.
    #[error("mirror {0} already exists: choose another name, or change it with `jackdaw mirror alter`")]
    Exists(String),
    /// A field of the request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The mirror was promoted or failed over.
    #[error("mirror {0} is stopped, and cannot start again: delete it, and create a new one")]
    Stopped(String),
    /// A topic or partition was added while `promote` compared the others with the source.
    #[error("the mirror's partitions changed while the source was checked: retry")]
    Unchecked,
    /// Deleting the mirror would leave read-only topics behind.
    #[error(
        "mirror {mirror} has {count} topics that are not stopped, such as {topic}: to keep them, promote the mirror or \
         fail it over first; to discard them, pause the mirror and delete the topics"
    )]
    InUse {
        /// Its name.
        mirror: String,
        /// The number of such topics.
        count: usize,
        /// One of them.
        topic: String,
    },
}

/// Why one topic is not mirrored, or does not change its state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicError {
    /// The request names a topic that the mirror does not have.
    #[error("it is not a topic of this mirror")]
    Unknown,
    /// An unrelated local topic has the name.
    #[error(
        "this cluster has a topic of that name, and neither topic was mirrored from the other: delete the local topic, \
         or change the mirror's patterns"
    )]
    NameTaken,
    /// The local topic could be failed back, but the mirror does not allow it.
    #[error(
        "this cluster has a topic of that name with the same history: use --failback to make it a read-only mirror \
         topic, or change the mirror's patterns"
    )]
    NeedsFailback,
    /// Another mirror copies to the topic.
    #[error("the topic belongs to mirror {0}: promote it there first, or change the patterns of this mirror")]
    OtherMirror(String),
    /// The source lacks partitions of the local topic.
    #[error(
        "the local topic has {local} partitions, and that of the source {theirs}: add the missing partitions at the \
         source, or delete the local topic"
    )]
    MorePartitions {
        /// The count here.
        local: usize,
        /// The count at the source.
        theirs: usize,
    },
    /// No local leader epoch can be far enough above the source's.
    #[error("the source's leader epoch {0} is too high to mirror: copy the records to a new topic at the source")]
    EpochTooHigh(i32),
    /// This cluster does not accept the topic, its new partitions or its settings.
    #[error("{0}")]
    Rejected(String),
    /// The cluster has no capacity for it.
    #[error(transparent)]
    OverLimit(#[from] OverLimit),
    /// The action does not apply to the topic's state.
    #[error("the topic is {state}: {fix}")]
    State {
        /// The current state.
        state: MirrorState,
        /// What an operator can do.
        fix: &'static str,
    },
}
