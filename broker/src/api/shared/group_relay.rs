//! Relays version 0 of OffsetCommit and OffsetFetch to the group's coordinator.
//!
//! Kafka stored those offsets in ZooKeeper, so their clients send them to any broker and never look for a coordinator.
//! The receiving broker authorizes the client, and sends version 1 with its own principal.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::{Decodable, Request, ResponseError};
use jackdaw_protocol::placement::partition_for;

use super::local_dispatch;
use crate::api::Context;
use crate::broker::Broker;

/// The first version that clients send to the coordinator.
const COORDINATED_SINCE: i16 = 1;
/// Below the socket timeout of old clients, which is 30 s.
const TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// Whether the request is of version 0, and this broker is not the coordinator or is still loading the group.
pub(crate) fn is_needed(ctx: &Context<'_>, group: &str) -> bool {
    let groups = &ctx.broker.groups;
    ctx.api_version < COORDINATED_SINCE && (groups.coordinates(group).is_err() || groups.is_loading(group))
}

/// Whether the error means that the client must find the coordinator again, or wait for it.
pub(crate) fn is_coordinator_error(code: i16) -> bool {
    use ResponseError::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
    matches!(
        ResponseError::try_from_code(code),
        Some(CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator)
    )
}

/// Sends the request until a coordinator's response is final; `None` after the timeout.
pub(crate) async fn call<R: Request>(
    broker: &Arc<Broker>,
    group: &str,
    request: &R,
    is_final: fn(&R::Response) -> bool,
) -> Option<R::Response> {
    let retrying = async {
        loop {
            match attempt(broker, group, request).await {
                Ok(response) if is_final(&response) => return response,
                Ok(_) => {}
                Err(error) => tracing::debug!(?group, %error, "cannot relay a request to the group's coordinator"),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    };
    tokio::time::timeout(TIMEOUT, retrying).await.ok()
}

async fn attempt<R: Request>(broker: &Arc<Broker>, group: &str, request: &R) -> Result<R::Response, String> {
    let node = coordinator(&broker.topics.image(), group).ok_or("__consumer_offsets does not exist yet")?;
    if node == broker.node_id() {
        let mut body = BytesMut::new();
        request.encode(&mut body, COORDINATED_SINCE).map_err(|error| error.to_string())?;
        let mut response = local_dispatch::answer(broker.clone(), R::KEY, COORDINATED_SINCE, body.freeze()).await?;
        return R::Response::decode(&mut response, COORDINATED_SINCE).map_err(|error| error.to_string());
    }
    let peer =
        broker.channel.broker_for_offsets(&broker.topics.image(), node).ok_or("the group has no live coordinator")?;
    let is_coordinator = |image: &Image| coordinator(image, group) == Some(node);
    let response = broker.topics.call_while(is_coordinator, peer.call(request, COORDINATED_SINCE, TIMEOUT)).await;
    response.ok_or("the coordinator changed")?.map_err(|error| error.to_string())
}

fn coordinator(image: &Image, group: &str) -> Option<i32> {
    let partitions = &image.topic(CONSUMER_OFFSETS)?.partitions;
    Some(partitions.get(partition_for(group, partitions.len()))?.leader)
}
