//! Why topics, and the metadata at large, were not changed.

use jackdaw_broker_core::metadata::growth::OverLimit;
use jackdaw_broker_core::metadata::record_versions::Unread;
use jackdaw_broker_core::metadata::{NotChanged, NotChangedCause};
use jackdaw_quorum::ProposeError;

use super::store::MetadataError;

/// Why a topic was not deleted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeleteTopicError {
    #[error("This server does not host this topic ID.")]
    UnknownTopicId,
    #[error(transparent)]
    Storage(#[from] NotChanged),
}

/// Why the metadata was not changed.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    /// Another node decides, or nobody at the moment.
    #[error("this node is not the active controller{}", leader.map_or(String::new(), |id| format!("; the active controller is node {id}")))]
    NotController {
        /// Who is, if that is known.
        leader: Option<i32>,
    },
    /// Another voter decides as soon as it leads: this one has no room for the change, which may be carried out yet.
    #[error(transparent)]
    GivesWay(ProposeError),
    /// Some node could not read the change.
    #[error(transparent)]
    Unread(#[from] Unread),
    /// The change would grow the metadata above a limit.
    #[error(transparent)]
    OverLimit(#[from] OverLimit),
    /// The record could not be made durable.
    #[error(transparent)]
    Storage(#[from] MetadataError),
}

impl ChangeError {
    /// The error of a commit, for another change that was part of it.
    pub(super) fn duplicate(&self) -> ChangeError {
        match self {
            ChangeError::NotController { leader } => ChangeError::NotController { leader: *leader },
            ChangeError::GivesWay(error) => ChangeError::GivesWay(error.clone()),
            ChangeError::Storage(MetadataError::Propose(error)) => MetadataError::Propose(error.clone()).into(),
            ChangeError::Storage(MetadataError::Refused(reason)) => MetadataError::Refused(reason.clone()).into(),
            other => MetadataError::Refused(other.to_string()).into(),
        }
    }

    /// What a client can do about it.
    pub fn cause(&self) -> NotChangedCause {
        match self {
            ChangeError::NotController { .. } | ChangeError::GivesWay(_) => NotChangedCause::NotController,
            ChangeError::Unread(_) => NotChangedCause::Unread,
            // Where this node's part has ended, another one decides, or this one again when it has started.
            ChangeError::Storage(
                MetadataError::Stopped
                | MetadataError::Propose(
                    ProposeError::NotLeader { .. } | ProposeError::Deposed { .. } | ProposeError::Fatal(_),
                ),
            ) => NotChangedCause::NotController,
            ChangeError::Storage(MetadataError::Propose(ProposeError::TimedOut { .. })) => NotChangedCause::TimedOut,
            ChangeError::OverLimit(_) | ChangeError::Storage(MetadataError::Propose(ProposeError::TooLarge { .. })) => {
                NotChangedCause::TooLarge
            }
            ChangeError::Storage(_) => NotChangedCause::Disk,
        }
    }
}

impl From<ChangeError> for NotChanged {
    fn from(error: ChangeError) -> NotChanged {
        NotChanged { cause: error.cause(), message: error.to_string() }
    }
}

/// Why configs were not changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AlterConfigsError<E> {
    /// The caller's own check.
    #[error("{0}")]
    Refused(E),
    #[error(transparent)]
    Storage(NotChanged),
}
