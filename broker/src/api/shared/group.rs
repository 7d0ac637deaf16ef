//! Conversions between the wire types and the types of the group coordinator.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::{ResponseError, StrBytes};

use crate::api::{Context, Reply};
use crate::broker::Broker;
use crate::control_plane::auto_create;
use crate::coordinator::Outcome;
use crate::errors::{self, Failure};

/// Text that outlives the request: a slice would keep the whole frame in memory.
pub(crate) fn owned(text: &StrBytes) -> Arc<str> {
    Arc::from(text.as_str())
}

/// The same for text that may be missing.
pub(crate) fn owned_or_none(text: Option<&StrBytes>) -> Option<Arc<str>> {
    text.map(owned)
}

/// Bytes that outlive the request.
pub(crate) fn owned_bytes(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Text for an answer.
pub(crate) fn wire(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Text that may be missing, for an answer.
pub(crate) fn wire_or_null(text: Option<&Arc<str>>) -> Option<StrBytes> {
    text.map(|text| wire(text))
}

/// Checks that a mirror does not hold back a member that joins `group`. The error is the reason.
pub(crate) fn check_hold(broker: &Broker, group: &str, asks_for_id: bool) -> Result<(), String> {
    broker.mirror_holds.check(
        &broker.config(),
        &broker.topics.glance().image,
        &broker.groups,
        group,
        asks_for_id,
        broker.clock.monotonic(),
    )
}

/// [`check_hold`] for a heartbeat, which joins with epoch 0. Clients retry this error without telling their application.
pub(crate) fn check_heartbeat_hold(broker: &Broker, group: &str, member_epoch: i32) -> Result<(), Failure> {
    let checked = if member_epoch == 0 { check_hold(broker, group, false) } else { Ok(()) };
    checked.map_err(|reason| Failure::with(ResponseError::CoordinatorLoadInProgress, reason))
}

/// The coordinator's answer in the words of an API.
pub(crate) fn reply<T: Send + 'static, R>(
    outcome: Outcome<T>,
    words: impl FnOnce(T) -> R + Send + 'static,
) -> Reply<R> {
    match outcome {
        Outcome::Now(answer) => Reply::Now(words(answer)),
        Outcome::Later(coming) => Reply::Later(Box::pin(async move { words(coming.await) })),
    }
}

/// The error code and message of a failed heartbeat of a consumer, share or Streams group.
pub(crate) fn error_fields(error: &GroupError) -> (i16, Option<StrBytes>) {
    (errors::group(error).error.code(), Some(StrBytes::from_string(error.to_string())))
}

/// Checks that `id` can name a consumer, share or Streams group. Only a classic group can have an empty id.
pub(crate) fn check_id(id: &str) -> Result<(), Failure> {
    if id.is_empty() { Err(ResponseError::InvalidGroupId.into()) } else { Ok(()) }
}

/// The failure of describing the group `id`. Kafka's tools print the message.
pub(crate) fn describe_failure(id: &str, error: &GroupError) -> Failure {
    match error {
        GroupError::GroupIdNotFound => Failure::with(
            ResponseError::GroupIdNotFound,
            format!("Group {} not found.", &id[..id.floor_char_boundary(256)]),
        ),
        other => errors::group(other),
    }
}

/// Makes `__consumer_offsets` before the first group is served.
pub(crate) fn ensure_open(ctx: &Context<'_>) -> Result<(), GroupError> {
    if ctx.broker.groups.topic_id().is_some() {
        return Ok(());
    }
    ensure_topic(ctx)
}

/// Makes `__consumer_offsets`, if this broker may, and opens what it leads of it; else the controller is asked for it, and
/// the client comes again.
pub(crate) fn ensure_topic(ctx: &Context<'_>) -> Result<(), GroupError> {
    let broker = ctx.broker;
    auto_create::check_coordinators_topic(broker, CONSUMER_OFFSETS).map_err(GroupError::NotAvailable)?;
    broker.blocking(|| broker.groups.ensure_open(&broker.topics, broker.cluster.is_alone()))
}
