//! What the work on one log means for its partition.

use std::sync::Arc;

use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::progress::Copied;

use crate::mirror::led::Led;
use crate::mirror::replica::MirrorError;

/// How a partition continues.
pub(super) enum Next {
    /// From the position after the reply.
    Continue,
    /// The log does not end where the request assumed.
    Superseded,
    /// The partition has a new position.
    Moved,
    /// The log is a prefix of the source's, which ends a rewind or a comparison.
    Rewound,
    /// Once an audit from the source's log start offset has shown that a gap hides nothing.
    Audit { source_start: i64 },
    /// Once the open transactions are compared with the source's, whose log starts at this offset.
    CheckTransactions { source_start: i64 },
    /// The replicas have not acknowledged earlier records.
    Stalled,
    /// After a pause, for this reason.
    Retry(String),
    /// The same, but only a few times.
    Corrupt(String),
    /// The local leader epoch must be raised above this one.
    EpochAhead(i32, String),
    /// The topic needs an operator.
    Fail { cause: Cause, reason: String, diverged_at: Option<i64> },
}

/// The result of the work on one log.
pub(super) struct Outcome {
    pub(super) led: Arc<Led>,
    /// With the source's log start offset.
    pub(super) copied: Option<(Copied, i64)>,
    pub(super) next: Next,
}

impl From<MirrorError> for Next {
    fn from(error: MirrorError) -> Next {
        match error {
            MirrorError::Superseded => Next::Superseded,
            MirrorError::Append(error) => Next::Retry(format!("cannot write to the local log: {error}")),
        }
    }
}
