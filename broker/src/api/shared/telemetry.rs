//! What GetTelemetrySubscriptions and PushTelemetry share.

use uuid::Uuid;

use crate::api::Context;
use crate::clients::activity::bounded;
use crate::clients::monitor;
use crate::clients::telemetry::Request;
use crate::clients::telemetry::subscriptions::Client;

/// Copies what the handling of a request needs on another thread, and notes that the connection uses telemetry.
pub(crate) fn request(ctx: &Context<'_>, instance_id: Uuid) -> Request {
    monitor::with(|monitor| monitor.uses_telemetry = true);
    Request {
        client: Client {
            instance_id,
            principal: bounded(&ctx.connection.principal().to_string()),
            client_id: bounded(ctx.client_id()),
            software: ctx.client_software(),
            address: ctx.connection.peer,
        },
        connection: ctx.connection.id,
        configs: ctx.broker.topics.image().client_metrics.clone(),
        received_ms: ctx.broker.clients.now_ms(),
    }
}
