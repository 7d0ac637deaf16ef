//! DescribeClients, 0: the connections of this node, its findings of misuse, and the clients that wait for its disks. The API is
//! specific to Jackdaw.
//!
//! The response is built on a blocking thread. A finding or a wait names its topic or group only if the principal may describe it.

use std::sync::Arc;

use jackdaw_protocol::disk_wait_report::{DiskWait, DiskWaitReport};
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::describe_clients_response::{ClientConnection, Measure, MisuseFinding};
use jackdaw_protocol::messages::{DescribeClientsRequest, DescribeClientsResponse, ResponseError, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::group::wire;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};
use crate::clients::activity::Summary;
use crate::clients::disk_waits::{Access, Key, Recent};
use crate::clients::findings::Finding;
use crate::errors;
use crate::net::Software;

/// The most connections in a response.
const MAX_CONNECTIONS: usize = 10_000;

impl Handler for DescribeClientsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeClientsResponse> {
        let failed = |error: ResponseError| DescribeClientsResponse::default().with_error_code(error.code());
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(failed(denied.error));
        }
        let max_connections = usize::try_from(self.max_connections).unwrap_or(0).min(MAX_CONNECTIONS);
        let response = ctx.offload(move |ctx| describe(ctx, max_connections));
        Reply::later(async move { response.await.unwrap_or_else(|| failed(errors::job_failed())) })
    }
}

fn describe(ctx: &Context<'_>, max_connections: usize) -> DescribeClientsResponse {
    let (broker, mut limit) = (ctx.broker, ResponseLimit::new(ctx));
    let response = DescribeClientsResponse::default().with_node_id(broker.node_id());
    let findings = match limit.collect(broker.clients.findings().iter().map(|found| finding(found, ctx))) {
        Ok(findings) => findings,
        Err(too_large) => {
            let message = StrBytes::from_string(too_large.message());
            return response.with_error_code(too_large.error().code()).with_error_message(Some(message));
        }
    };
    let (open, now_ms) = (broker.connections.all(), broker.clients.now_ms());
    let mut summaries: Vec<_> = open
        .iter()
        .filter_map(|(id, vitals)| Some((*id, vitals.activity.summary(now_ms)?, vitals.software.get())))
        .collect();
    summaries.sort_unstable_by(|a, b| b.1.rate.requests.total_cmp(&a.1.rate.requests).then(a.0.cmp(&b.0)));
    let busiest = summaries.iter().take(max_connections);
    let with_old_password = broker.authentication.scram_sessions.with_old_password();
    let describe = |(id, summary, software): &(u64, Summary, Option<&Software>)| {
        connection(*id, summary, *software).with_field(fields::OLD_PASSWORD, with_old_password.contains(id))
    };
    let connections: Vec<_> = busiest.map_while(|it| limit.admit(|| describe(it)).ok()).collect();
    let omitted = i32::try_from(open.len() - connections.len()).unwrap_or(i32::MAX);
    let response = response.with_field(fields::DISK_WAITS, Json::of(&disk_waits(ctx)));
    response.with_connections(connections).with_omitted_connections(omitted).with_findings(findings)
}

fn disk_waits(ctx: &Context<'_>) -> DiskWaitReport {
    let Recent { window_ms, waited_ms, is_truncated } = ctx.broker.clients.recent_disk_waits();
    let wait = |(key, waited_ms): (Key, u64)| DiskWait {
        client_id: key.client_id.to_string(),
        principal: key.principal.to_string(),
        host: key.host.to_string(),
        topic: ctx
            .would_be_allowed(Operation::Describe, ResourceType::Topic, &key.topic)
            .then(|| key.topic.to_string()),
        is_read: key.access == Access::Read,
        waited_ms,
    };
    DiskWaitReport { window_ms, waits: waited_ms.into_iter().map(wait).collect(), is_truncated }
}

fn connection(id: u64, summary: &Summary, software: Option<&Software>) -> ClientConnection {
    let Summary { identity, age_ms, total, rate } = summary;
    ClientConnection::default()
        .with_connection_id(id.cast_signed())
        .with_principal(wire(&identity.principal))
        .with_client_id(wire(&identity.client_id))
        .with_host(StrBytes::from_string(identity.address.ip().to_string()))
        .with_port(identity.address.port())
        .with_listener(wire(&identity.listener))
        .with_software_name(software.map(|software| wire(&software.name)))
        .with_software_version(software.map(|software| wire(&software.version)))
        .with_is_node(identity.is_node)
        .with_age_ms(age_ms.cast_signed())
        .with_requests(total.requests.cast_signed())
        .with_bytes_in(total.bytes_in.cast_signed())
        .with_bytes_out(total.bytes_out.cast_signed())
        .with_requests_per_second(rate.requests)
        .with_bytes_in_per_second(rate.bytes_in)
        .with_bytes_out_per_second(rate.bytes_out)
}

fn finding(finding: &Finding, ctx: &Context<'_>) -> MisuseFinding {
    let Finding { client, observation, first_seen_ms, last_seen_ms } = finding;
    let visible = |resource_type, name: Option<&Arc<str>>| {
        name.filter(|name| ctx.would_be_allowed(Operation::Describe, resource_type, name)).map(|name| wire(name))
    };
    let measure = |(name, value): &(&'static str, u64)| {
        Measure::default().with_name(StrBytes::from_static_str(name)).with_value(value.cast_signed())
    };
    let started_ms = ctx.broker.clock.now_ms() - ctx.broker.clients.now_ms().cast_signed();
    MisuseFinding::default()
        .with_kind(StrBytes::from_static_str(observation.kind.name()))
        .with_client_id(wire(&client.client_id))
        .with_principal(wire(&client.principal))
        .with_host(StrBytes::from_string(client.address.ip().to_string()))
        .with_topic(visible(ResourceType::Topic, observation.topic.as_ref()))
        .with_group(visible(ResourceType::Group, observation.group.as_ref()))
        .with_evidence(wire(&observation.evidence))
        .with_measures(observation.measures.iter().map(measure).collect())
        .with_first_seen_ms(started_ms + first_seen_ms.cast_signed())
        .with_last_seen_ms(started_ms + last_seen_ms.cast_signed())
}
