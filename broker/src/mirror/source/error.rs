//! The errors of the client for a mirror's source. None contains a secret.

use jackdaw_protocol::messages::ResponseError;

use crate::peer::PeerError;

/// Why a call to the source has no usable response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SourceError {
    /// An address or a client property is invalid.
    #[error("{0}")]
    Settings(String),
    /// The connection, TLS or SASL failed, or the response is malformed.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// The broker shares no version of an API with this client.
    #[error(
        "{address} does not support {api} version {needed}; the source must serve the API versions of Kafka 2.8 or later. \
         For other brokers, such as Redpanda 24.3, use MirrorMaker 2 (docs/migrate.md#move-from-redpanda)"
    )]
    Unsupported { address: String, api: &'static str, needed: i16 },
    /// The broker belongs to another cluster than the one that the mirror was created from.
    #[error("{address} belongs to cluster {found:?}, but the source of this mirror is cluster {expected:?}")]
    OtherCluster { address: String, expected: String, found: String },
    /// The source responded with an error code.
    #[error("the source rejected {api}: {error}")]
    Rejected { api: &'static str, error: ResponseError },
    /// The source cannot serve the request at present, as when a partition has no leader.
    #[error("{0}")]
    Unavailable(String),
}

impl SourceError {
    /// Checks an error code of the source.
    pub(crate) fn check(api: &'static str, code: i16) -> Result<(), SourceError> {
        ResponseError::try_from_code(code).map_or(Ok(()), |error| Err(SourceError::Rejected { api, error }))
    }

    /// Whether another broker than the partition's leader has responded.
    pub(crate) fn is_wrong_broker(&self) -> bool {
        use ResponseError::{NotLeaderOrFollower, UnknownTopicId, UnknownTopicOrPartition};
        matches!(
            self,
            SourceError::Rejected { error: NotLeaderOrFollower | UnknownTopicOrPartition | UnknownTopicId, .. }
        )
    }

    /// Among the errors of several brokers, the one with the highest rank is reported.
    pub(super) fn rank(&self) -> u8 {
        match self {
            SourceError::OtherCluster { .. } => 2,
            SourceError::Peer(
                PeerError::Refused { .. } | PeerError::Unreachable { .. } | PeerError::TimedOut { .. },
            ) => 0,
            _ => 1,
        }
    }
}
