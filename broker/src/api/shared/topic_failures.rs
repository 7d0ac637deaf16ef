//! Which errors of a partition count as failures in its topic's metrics.

use jackdaw_protocol::messages::ResponseError::{self, *};

use crate::partition::traffic::{Flow, Traffic};

/// Errors of normal operation: the client only has to refresh its metadata or reset its offset.
const ROUTINE: [ResponseError; 7] = [
    NotLeaderOrFollower,
    UnknownTopicOrPartition,
    UnknownTopicId,
    FencedLeaderEpoch,
    UnknownLeaderEpoch,
    OffsetOutOfRange,
    OffsetNotAvailable,
];

/// Adds one to `failures`, unless the error code is routine.
#[cold]
pub(crate) fn count(traffic: &Traffic, failures: Flow, code: i16) {
    if ROUTINE.iter().all(|error| error.code() != code) {
        traffic.add(failures, 1);
    }
}
