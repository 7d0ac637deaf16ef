//! The connections of Jackdaw brokers, the misuse that they have detected, and the clients that wait for a disk (DescribeClients).

mod disk_waits;

use std::collections::BTreeMap;

use jackdaw_client::{Client, ClientError, host_in_address};
use jackdaw_protocol::disk_wait_report::DiskWait;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeClientsRequest;
use jackdaw_protocol::messages::describe_clients_response::{ClientConnection, MisuseFinding};
use serde::Serialize;

use crate::nodes::count;
use crate::survey::{Survey, Unknown};
pub use disk_waits::{DiskWaits, Waited};

/// The connections and misuse findings of all active brokers.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Clients {
    /// The brokers that reported their connections. If it is empty, nothing is known.
    pub brokers: Vec<i32>,
    /// Those with the highest request rate first.
    pub connections: Vec<Connected>,
    /// The number of connections with lower rates that the brokers left out.
    pub omitted: u64,
    pub misuse: Vec<Misused>,
    #[serde(skip)]
    pub disk_waits: DiskWaits,
    pub unknown: Vec<Unknown>,
}

impl Clients {
    /// The largest [share](Waited::share) of the matching waits. Without one, it is zero only if all brokers have reported.
    pub fn disk_wait_share(&self, matches: impl Fn(&DiskWait) -> bool) -> Option<f64> {
        let is_complete = !self.brokers.is_empty() && self.unknown.is_empty() && self.disk_waits.unknown.is_empty();
        let shares = self.disk_waits.waits.iter().filter(|it| matches(&it.wait)).map(|it| it.share);
        shares.reduce(f64::max).or(is_complete.then_some(0.0))
    }
}

/// One open connection.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Connected {
    pub broker: i32,
    pub principal: String,
    pub client_id: String,
    pub host: String,
    pub port: u16,
    pub listener: String,
    /// Older clients do not report their software.
    pub software_name: Option<String>,
    pub software_version: Option<String>,
    /// Whether the peer is another node of the cluster.
    pub is_node: bool,
    /// Whether the SCRAM password has changed since the connection authenticated. Brokers before 0.5.0 do not report it.
    pub old_password: Option<bool>,
    pub age_ms: u64,
    pub requests: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// This and the other rates are the broker's averages over the last seconds.
    pub requests_per_second: f64,
    pub bytes_in_per_second: f64,
    pub bytes_out_per_second: f64,
}

impl Connected {
    fn new(broker: i32, it: &ClientConnection) -> Connected {
        Connected {
            broker,
            principal: it.principal.to_string(),
            client_id: it.client_id.to_string(),
            host: it.host.to_string(),
            port: it.port,
            listener: it.listener.to_string(),
            software_name: it.software_name.as_ref().map(ToString::to_string),
            software_version: it.software_version.as_ref().map(ToString::to_string),
            is_node: it.is_node,
            old_password: it.field(fields::OLD_PASSWORD),
            age_ms: count(it.age_ms),
            requests: count(it.requests),
            bytes_in: count(it.bytes_in),
            bytes_out: count(it.bytes_out),
            requests_per_second: it.requests_per_second,
            bytes_in_per_second: it.bytes_in_per_second,
            bytes_out_per_second: it.bytes_out_per_second,
        }
    }

    /// The client's `host:port`.
    pub fn address(&self) -> String {
        format!("{}:{}", host_in_address(&self.host), self.port)
    }

    /// The name and version of the client's software, such as `librdkafka/2.6.0`.
    pub fn software(&self) -> Option<String> {
        let name = self.software_name.as_ref()?;
        Some(self.software_version.as_ref().map_or_else(|| name.clone(), |version| format!("{name}/{version}")))
    }
}

/// A client that a broker has found to use it wastefully. `doctor` adds the consequence and the fix.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Misused {
    pub broker: i32,
    /// The name of a `jackdaw_protocol::misuse::Misuse`, or of a kind that a later release reports.
    pub kind: String,
    pub client_id: String,
    pub principal: String,
    pub host: String,
    pub topic: Option<String>,
    pub group: Option<String>,
    pub evidence: String,
    /// The numbers in `evidence`.
    pub(crate) measures: BTreeMap<String, i64>,
    /// Milliseconds since 1970.
    pub(crate) last_seen_ms: i64,
}

impl Misused {
    fn new(broker: i32, it: &MisuseFinding) -> Misused {
        Misused {
            broker,
            kind: it.kind.to_string(),
            client_id: it.client_id.to_string(),
            principal: it.principal.to_string(),
            host: it.host.to_string(),
            topic: it.topic.as_ref().map(ToString::to_string),
            group: it.group.as_ref().map(ToString::to_string),
            evidence: it.evidence.to_string(),
            measures: it.measures.iter().map(|measure| (measure.name.to_string(), measure.value)).collect(),
            last_seen_ms: it.last_seen_ms,
        }
    }
}

/// The connections of all active brokers, including those between nodes.
pub async fn list(client: &Client) -> Result<Clients, ClientError> {
    let brokers = client.nodes().await?;
    Ok(gather(&Survey::new(client), &brokers, &DescribeClientsRequest::default()).await)
}

/// The misuse findings and the disk waits of these brokers, without their connections.
pub(crate) async fn misuse(survey: &Survey<'_>, brokers: &[i32]) -> Clients {
    gather(survey, brokers, &DescribeClientsRequest::default().with_max_connections(0)).await
}

async fn gather(survey: &Survey<'_>, brokers: &[i32], request: &DescribeClientsRequest) -> Clients {
    let mut clients = Clients::default();
    for (node, response) in survey.send_to_each(brokers, request).await {
        let response = response
            .and_then(|it| ClientError::check("clients", it.error_code, it.error_message.as_deref()).map(|()| it));
        match response {
            Ok(response) => {
                clients.brokers.push(node);
                clients.disk_waits.add(node, &response);
                clients.connections.extend(response.connections.iter().map(|it| Connected::new(node, it)));
                clients.omitted += count(response.omitted_connections);
                clients.misuse.extend(response.findings.iter().map(|it| Misused::new(node, it)));
            }
            Err(error) => clients.unknown.push(Unknown::new(format!("the clients of broker {node}"), &error)),
        }
    }
    clients.connections.sort_by(|one, other| other.requests_per_second.total_cmp(&one.requests_per_second));
    clients
}
