//! PushTelemetry, 0: a client pushes the metrics of its subscription (KIP-714).
//!
//! The future stores them, but the API is not exclusive: no other API sees that state, and the futures of a connection run
//! in order.

use jackdaw_protocol::messages::{PushTelemetryRequest, PushTelemetryResponse};

use super::shared::telemetry;
use super::{Context, Handler, Reply, errors};
use crate::clients::telemetry::instances::Push;

impl Handler for PushTelemetryRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<PushTelemetryResponse> {
        let (request, clients) = (telemetry::request(ctx, self.client_instance_id), ctx.broker.clients.clone());
        let shared = clients.clone();
        let store = move || {
            let push = Push {
                subscription_id: self.subscription_id,
                is_terminating: self.terminating,
                compression: self.compression_type,
                metrics: &self.metrics,
            };
            shared.telemetry.push(&request, &push).map_err(|error| {
                tracing::debug!(client_id = &*request.client.client_id, %error, "PushTelemetry rejected");
                errors::telemetry(error)
            })
        };
        Reply::later(async move {
            let stored = clients.offload(store).await.unwrap_or_else(|| Err(errors::job_failed()));
            PushTelemetryResponse::default().with_error_code(stored.err().map_or(0, |error| error.code()))
        })
    }
}
