//! Replaces error codes that the clients of an old API version do not know.

use jackdaw_protocol::messages::ResponseError::{self, *};

use super::unexpected::too_new;

/// A release of Kafka whose clients send an old API version, with the highest error code that they know.
#[derive(Clone, Copy)]
pub(crate) enum Release {
    V0_8_1 = 12,
    V0_9 = 31,
    V0_10_1 = 43,
    V0_10_2 = 44,
}

impl Release {
    /// The code itself if the release has it, or else the nearest that it has.
    pub(crate) fn code(self, code: i16) -> i16 {
        let knows = |code: i16| code <= self as i16;
        let nearest = match ResponseError::try_from_code(code) {
            _ if knows(code) => return code,
            // As in Kafka: no older code reports a missing permission.
            Some(TopicAuthorizationFailed | GroupAuthorizationFailed) => return code,
            Some(CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator) => RequestTimedOut,
            Some(InvalidCommitOffsetSize) => OffsetMetadataTooLarge,
            Some(PolicyViolation) if knows(InvalidRequest.code()) => InvalidRequest,
            _ => too_new(code),
        };
        nearest.code()
    }
}
