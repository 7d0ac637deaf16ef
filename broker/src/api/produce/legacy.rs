//! Support for old producers: the conversion of message sets (Produce 0 to 2), and the mapping to error codes that they know.

use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::produce::{BATCHES_SINCE, TIMESTAMPS_SINCE};
use jackdaw_protocol::records::Batch;

use crate::api::Context;
use crate::api::errors::{self, Failure};
use crate::partition::Partition;
use crate::partition::validation::legacy::{convert, convert_inline};

/// Converts and validates one partition's message set. As in Kafka 3, Produce 0 to 2 may each carry magic 0 or 1.
#[cold]
pub(super) fn admit(ctx: &Context<'_>, partition: &Partition, set: &[u8]) -> Result<Batch, Failure> {
    let (config, now_ms) = (partition.topic_config(), ctx.broker.clock.now_ms());
    let converted = convert_inline(set, &config, now_ms);
    converted.unwrap_or_else(|| ctx.broker.blocking(|| convert(set, &config, now_ms))).map_err(|error| {
        // Log the reason, because these versions of the response have no field for an error message.
        let (topic, partition) = (&**partition.topic(), partition.index());
        tracing::debug!(topic, partition, peer = %ctx.connection.peer, %error, "rejected a message set");
        errors::message_set(&error)
    })
}

/// Maps an error code for Produce 0 to 3. A storage error becomes NOT_LEADER_OR_FOLLOWER, so the producer refreshes its metadata
/// and retries.
pub(super) fn known_code(version: i16, code: i16) -> i16 {
    match ResponseError::try_from_code(code) {
        Some(ResponseError::KafkaStorageError) => ResponseError::NotLeaderOrFollower.code(),
        Some(ResponseError::InvalidTimestamp) if version < TIMESTAMPS_SINCE => ResponseError::CorruptMessage.code(),
        _ if version < BATCHES_SINCE => errors::for_message_set_client(code),
        _ => code,
    }
}
