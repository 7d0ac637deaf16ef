//! ApiVersions, 0 to 5: what this broker serves, and the cluster's finalized features (KIP-35, KIP-511, KIP-584).
//!
//! The answer's header is always v0. Version 3 adds the client's software name and version and the features; version 4
//! may name supported features whose lowest level is 0. In version 5 a client may name the cluster and node that it
//! expects, and gets `REBOOTSTRAP_REQUIRED` if its metadata has led it to another (KIP-1242).
//!
//! The telemetry APIs are listed only with `metrics.listener`, and our monitoring APIs and features only to our own tools.

use jackdaw_broker_core::metadata::features;
use jackdaw_protocol::extensions::{MONITORING_KEYS, OWN_SOFTWARE_NAME, QUORUM_KEY};
use jackdaw_protocol::messages::api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey};
use jackdaw_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, Encodable, GetTelemetrySubscriptionsRequest, PushTelemetryRequest,
    Request, ResponseError, StrBytes,
};

use super::{Context, Handler, Reply, Serving, TABLE, supported};
use crate::net::{Outgoing, Software};

/// API key.
pub(crate) const KEY: i16 = ApiVersionsRequest::KEY;

const FEATURES_SINCE: i16 = 3;

const LEVEL_0_SINCE: i16 = 4;

const NO_NODE: i32 = -1;

impl Handler for ApiVersionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ApiVersionsResponse> {
        if ctx.connection.login.as_ref().is_some_and(|login| login.interrupt()) {
            return Reply::Now(ApiVersionsResponse::default().with_error_code(ResponseError::IllegalSaslState.code()));
        }
        if ctx.api_version >= FEATURES_SINCE
            && !(is_software_name(&self.client_software_name) && is_software_name(&self.client_software_version))
        {
            return Reply::Now(ApiVersionsResponse::default().with_error_code(ResponseError::InvalidRequest.code()));
        }
        if let Err(error) = check_destination(&self, ctx) {
            return Reply::Now(ApiVersionsResponse::default().with_error_code(error.code()));
        }
        let mut response = ApiVersionsResponse::default().with_api_keys(Vec::with_capacity(TABLE.len()));
        // librdkafka prints a line whenever it uses these APIs, so they are hidden until there is a subscription.
        let has_telemetry =
            ctx.broker.clients.telemetry.is_enabled && !ctx.broker.topics.image().client_metrics.is_empty();
        let is_own_tool = self.client_software_name.as_str() == OWN_SOFTWARE_NAME;
        response.api_keys.extend(served(ctx.connection.serving, |key| match key {
            GetTelemetrySubscriptionsRequest::KEY | PushTelemetryRequest::KEY => has_telemetry,
            key => is_own_tool || !MONITORING_KEYS.contains(&key),
        }));
        if ctx.api_version >= FEATURES_SINCE {
            if let Some(vitals) = ctx.broker.connections.vitals(ctx.connection.id) {
                vitals
                    .software
                    .get_or_init(|| Software::new(&self.client_software_name, &self.client_software_version));
            }
            let image = ctx.broker.topics.image();
            response.finalized_features_epoch = i64::try_from(image.version).unwrap_or(i64::MAX);
            let listed = if is_own_tool { features::ALL } else { features::OF_KAFKA };
            response.supported_features.reserve(listed.len());
            response.finalized_features.reserve(listed.len());
            for feature in listed.iter().filter(|feature| feature.is_supported()) {
                // Clients of version 3 do not know that there may be a level 0.
                if feature.min > 0 || ctx.api_version >= LEVEL_0_SINCE {
                    response.supported_features.push(
                        SupportedFeatureKey::default()
                            .with_name(StrBytes::from_static_str(feature.name))
                            .with_min_version(feature.min)
                            .with_max_version(feature.max),
                    );
                }
                let level = feature.level(&image);
                if level > 0 {
                    response.finalized_features.push(
                        FinalizedFeatureKey::default()
                            .with_name(StrBytes::from_static_str(feature.name))
                            .with_min_version_level(level)
                            .with_max_version_level(level),
                    );
                }
            }
        }
        Reply::Now(response)
    }
}

fn served(serving: Serving, is_listed: impl Fn(i16) -> bool) -> impl Iterator<Item = ApiVersion> {
    supported().filter(move |row| row.scope.is_served(serving) && row.key != QUORUM_KEY && is_listed(row.key)).map(
        |row| {
            ApiVersion::default().with_api_key(row.key).with_min_version(row.advertised_min).with_max_version(row.max)
        },
    )
}

/// Checks that the client has reached the node that it expects. It must name both the cluster and the node, or neither.
fn check_destination(request: &ApiVersionsRequest, ctx: &Context<'_>) -> Result<(), ResponseError> {
    match (request.cluster_id.as_deref(), request.node_id) {
        (None, NO_NODE) => Ok(()),
        (None, _) | (_, NO_NODE) => Err(ResponseError::InvalidRequest),
        (Some(cluster), node) if cluster == ctx.broker.cluster_id() && node == ctx.broker.config().node_id => Ok(()),
        (Some(_), _) => Err(ResponseError::RebootstrapRequired),
    }
}

/// KIP-511: letters, digits, dots and dashes, neither first nor last a dot or dash.
fn is_software_name(name: &str) -> bool {
    let bytes = name.as_bytes();
    let alphanumeric = |at: Option<&u8>| at.is_some_and(u8::is_ascii_alphanumeric);
    alphanumeric(bytes.first())
        && alphanumeric(bytes.last())
        && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

/// Answers a version above ours: error 35 in version 0, naming only the range of ApiVersions itself, so that the client
/// comes again with a version that both know (KIP-511).
pub(crate) fn unsupported(correlation_id: i32, out: &mut Outgoing) -> Result<(), String> {
    let own = served(Serving::Clients, |key| key == ApiKey::ApiVersions as i16).collect();
    let response =
        ApiVersionsResponse::default().with_error_code(ResponseError::UnsupportedVersion.code()).with_api_keys(own);
    out.errors.add(response.error_code);
    out.frame(correlation_id, false, |tail| response.encode(tail, 0)).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
