//! GetTelemetrySubscriptions, 0: a client gets its instance id, and the metrics that it is to push (KIP-714).
//!
//! Unlike Kafka, the response requests cumulative sums. They are what Prometheus stores, and stay correct when a push is
//! lost or goes to another broker.

use jackdaw_protocol::messages::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, StrBytes};
use jackdaw_protocol::records::Codec;
use uuid::Uuid;

use super::shared::telemetry;
use super::{Context, Handler, Reply, errors};

/// In the order of preference, which is Kafka's.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

impl Handler for GetTelemetrySubscriptionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<GetTelemetrySubscriptionsResponse> {
        let instance_id = if self.client_instance_id.is_nil() { Uuid::new_v4() } else { self.client_instance_id };
        let (request, clients) = (telemetry::request(ctx, instance_id), ctx.broker.clients.clone());
        Reply::later(async move {
            let (response, shared) = (GetTelemetrySubscriptionsResponse::default(), clients.clone());
            match clients.offload(move || shared.telemetry.subscribe(&request)).await {
                Some(Ok(subscription)) => response
                    .with_client_instance_id(instance_id)
                    .with_subscription_id(subscription.id)
                    .with_accepted_compression_types(CODECS.map(|codec| codec as i8).to_vec())
                    .with_push_interval_ms(subscription.interval_ms)
                    .with_telemetry_max_bytes(i32::try_from(clients.telemetry.max_bytes).unwrap_or(i32::MAX))
                    .with_delta_temporality(false)
                    .with_requested_metrics(subscription.metrics.into_iter().map(StrBytes::from_string).collect()),
                Some(Err(error)) => response.with_error_code(errors::telemetry(error).code()),
                None => response.with_error_code(errors::job_failed().code()),
            }
        })
    }
}
