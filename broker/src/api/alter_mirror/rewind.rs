//! Checks a rewind on the broker that forwards it, because an active controller of an earlier release accepts any.
//!
//! A dedicated controller is not registered, so its release is unknown here. But an earlier one never stores the end of a
//! comparison, so that check rejects the rewind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::check_compared;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Cause, MirrorState};
use jackdaw_broker_core::metadata::record_versions::{Unread, check_rewind};
use jackdaw_protocol::messages::{AlterMirrorRequest, AlterMirrorResponse, EnvelopeRequest, ResponseError};

use super::change::Change;
use super::promote::forward;
use crate::api::errors::{self, Failure};
use crate::api::{Context, Serving};
use crate::broker::Broker;

/// How long a rewind waits for the leaders to compare their logs with the source's, and how often it checks.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(10);
const COMPARISON_POLL: Duration = Duration::from_millis(50);

/// Whether `request` is a client's rewind that another node decides.
pub(super) fn is_forwarded(request: &AlterMirrorRequest, ctx: &Context<'_>) -> bool {
    request.action.as_str() == "rewind" && ctx.connection.serving == Serving::Clients && !ctx.broker.channel.is_active()
}

/// Waits until all partitions are compared. After a timeout, the caller's own check names the partition.
pub(super) async fn await_comparison(broker: &Broker, change: &Change) {
    let compared = async {
        while check_compared(&broker.topics.image(), &change.name, &change.topics).is_err() {
            tokio::time::sleep(COMPARISON_POLL).await;
        }
    };
    let _ = tokio::time::timeout(COMPARISON_TIMEOUT, compared).await;
}

pub(super) async fn check_and_forward(
    broker: Arc<Broker>,
    change: Change,
    request: EnvelopeRequest,
    version: i16,
) -> Result<AlterMirrorResponse, Failure> {
    await_comparison(&broker, &change).await;
    let image = broker.topics.image();
    if truncates(&image, &change) {
        check_rewind(&image, broker.node_id(), BTreeMap::new()).map_err(|Unread { node }| {
            let message = format!("node {node} would not lower group offsets after a rewind: upgrade it, then retry");
            Failure::with(ResponseError::UnsupportedVersion, message)
        })?;
    }
    check_compared(&image, &change.name, &change.topics).map_err(|error| {
        Failure::with(
            errors::mirror(&error).error,
            format!("{error}; during an upgrade, upgrade the controllers first"),
        )
    })?;
    forward(&broker, &request, version).await
}

/// Whether the rewind applies to a diverged topic. The others are recreated, which every release can do.
fn truncates(image: &Image, change: &Change) -> bool {
    let is_diverged = |id| {
        let failed = image.mirrors.topic(id).filter(|topic| topic.state == MirrorState::Failed);
        failed.and_then(|topic| topic.problem.as_ref()).is_some_and(|problem| problem.cause == Cause::Diverged)
    };
    if change.topics.is_empty() {
        return image.mirrors.topics_of(&change.name).any(|(id, _)| is_diverged(id));
    }
    change.topics.iter().filter_map(|name| image.topic(name)).any(|topic| is_diverged(topic.id))
}
