//! Descriptions of Jackdaw's own monitoring APIs. Each describes only the node that receives it, and needs DESCRIBE on
//! the cluster. ApiVersions lists them only to [`OWN_SOFTWARE_NAME`](crate::extensions::OWN_SOFTWARE_NAME).
//!
//! Counters are cumulative, so a client derives rates from two responses. A number that the node cannot determine is -1.

use super::{StrBytes, TopicName};
use crate::codec::api;

api! {
    DescribeClients, key 20000, flexible 0;
    request 0..=0 {
        pub struct DescribeClientsRequest {
            /// The most connections to return; 0 for the findings alone. The node has a limit of its own.
            max_connections: i32 = 10_000,
        }
    }
    response 0..=0 {
        pub struct DescribeClientsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            node_id: i32,
            /// The open connections, those with the highest request rate first.
            connections: Vec<ClientConnection>,
            /// How many open connections are not listed.
            omitted_connections: i32,
            findings: Vec<MisuseFinding>,
        }
        pub struct ClientConnection {
            /// Unique until the node restarts.
            connection_id: i64,
            principal: StrBytes,
            client_id: StrBytes,
            host: StrBytes,
            port: u16,
            listener: StrBytes,
            /// Null unless the client has sent ApiVersions 3 or later.
            software_name: Option<StrBytes> = None,
            software_version: Option<StrBytes> = None,
            /// Whether the peer is another node of the cluster.
            is_node: bool,
            age_ms: i64,
            requests: i64,
            bytes_in: i64,
            bytes_out: i64,
            /// This and the other rates are averages over the last seconds.
            requests_per_second: f64,
            bytes_in_per_second: f64,
            bytes_out_per_second: f64,
        }
        pub struct MisuseFinding {
            /// The name of a [`Misuse`](crate::misuse::Misuse). A later release may report other kinds.
            kind: StrBytes,
            client_id: StrBytes,
            principal: StrBytes,
            host: StrBytes,
            topic: Option<StrBytes> = None,
            group: Option<StrBytes> = None,
            /// The evidence as a phrase, such as "412 connections in 10 s, with 1 Produce request each".
            evidence: StrBytes,
            /// The numbers in `evidence`.
            measures: Vec<Measure>,
            /// Milliseconds since the epoch, by the node's clock.
            first_seen_ms: i64,
            last_seen_ms: i64,
        }
        pub struct Measure {
            name: StrBytes,
            value: i64,
        }
    }
}

api! {
    DescribeNode, key 20001, flexible 0;
    request 0..=0 {
        pub struct DescribeNodeRequest {
            /// The most topics to return; 0 for none. The node has a limit of its own.
            max_topics: i32 = 100_000,
        }
    }
    response 0..=0 {
        pub struct DescribeNodeResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            node_id: i32,
            /// The release of Jackdaw.
            version: StrBytes,
            /// By the monotonic clock: the time base for rates. It decreases if the node has restarted.
            uptime_ms: i64,
            is_broker: bool,
            is_controller: bool,
            open_descriptors: i64 = -1,
            max_descriptors: i64 = -1,
            resident_memory_bytes: i64 = -1,
            /// The memory of the machine, or the limit of the container.
            total_memory_bytes: i64 = -1,
            /// User and system time of the process.
            cpu_time_ms: i64 = -1,
            cpu_count: i32 = -1,
            certificates: Vec<ListenerCertificate>,
            connections: i32,
            /// `max.connections`, as it applies on this node.
            max_connections: i32 = -1,
            /// The record traffic of clients, over all topics; replication is not included.
            bytes_in: i64,
            bytes_out: i64,
            messages_in: i64,
            /// The topics with traffic that the principal may describe, those with the most bytes first.
            topics: Vec<TopicTraffic>,
            /// How many more such topics there are.
            omitted_topics: i32,
            /// The inclusive upper bounds of the latency buckets, ascending.
            latency_bounds_us: Vec<i64>,
            /// The APIs that have had a request.
            apis: Vec<ApiStatistics>,
            /// Committed records that the broker has discarded: the first few incidents of each log directory.
            discard_incidents: Vec<DiscardIncident> [tag 0],
            /// The same for records that may have been committed, and that an uncertain election has displaced.
            unconfirmed_discards: Vec<DiscardIncident> [tag 3],
            /// One for each open log directory; none from an earlier release.
            strays: Vec<StrayPartitions> [tag 8],
        }
        pub struct StrayPartitions {
            log_dir: StrBytes,
            partitions: i32,
            bytes: i64,
        }
        pub struct DiscardIncident {
            log_dir: StrBytes,
            /// Null if the principal may not describe the topic.
            topic: Option<StrBytes> = None,
            partition: i32,
            reason: StrBytes,
            /// Milliseconds since the epoch.
            time_ms: i64,
            first_offset: i64,
            /// The offset after the last discarded record.
            end_offset: i64,
            /// The first offset that the broker still keeps.
            kept_from: i64,
        }
        pub struct ListenerCertificate {
            listener: StrBytes,
            subject: StrBytes,
            /// Milliseconds since the epoch.
            expires_ms: i64,
        }
        pub struct TopicTraffic {
            name: TopicName,
            bytes_in: i64,
            bytes_out: i64,
            messages_in: i64,
        }
        pub struct ApiStatistics {
            api_key: i16,
            name: StrBytes,
            requests: i64,
            errors: Vec<ErrorCount>,
            latency_sum_us: i64,
            /// The requests in each bucket alone. The last element counts those above the highest bound.
            latency_buckets: Vec<i64>,
        }
        pub struct ErrorCount {
            error_code: i16,
            count: i64,
        }
    }
}
