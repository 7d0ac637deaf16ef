//! The metrics of this node's part in the metadata quorum, under the names of Kafka's Raft metrics.

use std::sync::atomic::Ordering;

use jackdaw_quorum::Quorum;

use super::rates::Rates;
use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, rates: &Rates) {
    let (quorum, node) = (broker.topics.quorum(), broker.node_id());
    let leadership = *quorum.leadership().borrow();
    let id = |id: Option<u64>| id.and_then(|id| i32::try_from(id).ok()).unwrap_or(-1);
    let (leader, vote) = (id(leadership.leader), id(quorum.as_voter().and_then(Quorum::vote)));
    let state = if quorum.as_voter().is_none() || !quorum.voters().contains_key(&node) {
        "observer"
    } else if leader == node {
        "leader"
    } else if leader >= 0 {
        "follower"
    } else if vote == node {
        "candidate"
    } else {
        "unattached"
    };
    let mut series =
        scrape.gauges("kafka_server_raftmetrics_current_state", "This node's state in the quorum; always 1");
    series.add(&Labels::new(&[("current_state", &state)]), 1);
    scrape.gauge("kafka_server_raftmetrics_current_leader", "The id of the quorum's leader; -1 if unknown", leader);
    scrape.gauge("kafka_server_raftmetrics_current_vote", "The node that this one voted for; -1 if none", vote);
    scrape.gauge("kafka_server_raftmetrics_current_epoch", "The epoch of the quorum", leadership.term);
    let help = "The offset after the last metadata entry that this node has applied";
    scrape.gauge("kafka_server_raftmetrics_high_watermark", help, quorum.high_watermark());
    let help = "The offset after the last entry in this node's metadata log";
    scrape.gauge("kafka_server_raftmetrics_log_end_offset", help, quorum.log_end_offset());

    let entries = |applies: bool| rates.metadata_entries.map(|rate| if applies { rate } else { 0.0 });
    let help = "Recent metadata entries per second that this node appended as the leader";
    scrape.gauge("kafka_server_raftmetrics_append_records_rate", help, entries(leader == node));
    let help = "Recent metadata entries per second that this node received from the leader";
    scrape.gauge("kafka_server_raftmetrics_fetch_records_rate", help, entries(leader != node));
    let help = "Recent mean time to commit a metadata change, in milliseconds";
    scrape.gauge("kafka_server_raftmetrics_commit_latency_avg", help, rates.commit_ms);

    let stats = quorum.stats();
    for (name, help, counter) in [
        ("request", "Requests that this node sent to the quorum's other nodes", &stats.requests),
        ("response", "Responses to this node's quorum requests", &stats.responses),
        ("outgoing_byte", "Bytes of this node's quorum requests", &stats.request_bytes),
        ("incoming_byte", "Bytes of the responses to this node's quorum requests", &stats.response_bytes),
    ] {
        scrape.counter(&format!("kafka_server_raftchannelmetrics_{name}_total"), help, counter.load(Ordering::Relaxed));
    }
}
