//! ListConfigResources, 0 to 1 (KIP-1142): what there is that settings can be asked of.
//!
//! Version 0 was for client metrics alone (KIP-714); 1 is asked for kinds, all of them if none is named.

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::list_config_resources_response::ConfigResource;
use jackdaw_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse, ResponseError, StrBytes};
use jackdaw_security::acl::Operation;

use super::incremental_alter_configs::Resource;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};

/// The version from which on kinds are named.
const NAMES_KINDS: i16 = 1;
/// Kafka's numbers of the kinds.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;
const ALL: [i8; 5] = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];

impl Handler for ListConfigResourcesRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ListConfigResourcesResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::DescribeConfigs) {
            return Reply::Now(ListConfigResourcesResponse::default().with_error_code(denied.error.code()));
        }
        let kinds = match ctx.api_version {
            NAMES_KINDS.. if self.resource_types.is_empty() => ALL.to_vec(),
            NAMES_KINDS.. => self.resource_types,
            _ => vec![CLIENT_METRICS],
        };
        Reply::Now(answer(&kinds, &ctx.broker.topics.image(), ResponseLimit::new(ctx)))
    }
}

fn answer(kinds: &[i8], image: &Image, mut limit: ResponseLimit) -> ListConfigResourcesResponse {
    if kinds.iter().any(|kind| Resource::of(*kind).is_none()) {
        return ListConfigResourcesResponse::default().with_error_code(ResponseError::UnsupportedVersion.code());
    }
    let mut found = Vec::new();
    for kind in ALL.into_iter().filter(|kind| kinds.contains(kind)) {
        let mut add = |name: String| {
            let named = ConfigResource::default().with_resource_name(StrBytes::from_string(name));
            found.push(named.with_resource_type(kind));
        };
        match kind {
            TOPIC => image.topics().for_each(|topic| add(topic.name.to_string())),
            BROKER | BROKER_LOGGER => {
                image.brokers.iter().filter(|(_, broker)| !broker.fenced).for_each(|(id, _)| add(id.to_string()));
            }
            GROUP => image.group_configs.keys().for_each(|group| add(group.clone())),
            CLIENT_METRICS => image.client_metrics.keys().for_each(|name| add(name.clone())),
            _ => {}
        }
    }
    match limit.collect(found.into_iter()) {
        Ok(found) => ListConfigResourcesResponse::default().with_config_resources(found),
        Err(too_large) => ListConfigResourcesResponse::default().with_error_code(too_large.error().code()),
    }
}

#[cfg(test)]
mod tests;
