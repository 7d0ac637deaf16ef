//! Explains the misuse that the brokers have detected.

use std::collections::BTreeMap;

use jackdaw_client::human;
use jackdaw_protocol::misuse::Misuse;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::clients::Misused;

/// What the client does, the consequence, and the fix.
fn advice(kind: &str) -> [&'static str; 3] {
    match Misuse::from_name(kind) {
        Some(Misuse::ConnectionPerMessage) => [
            "opens a new connection for each message",
            "Each message costs a handshake and a metadata request, and nothing is batched.",
            "Create one producer when the application starts, and share it between threads and requests.",
        ],
        Some(Misuse::MetadataLoop) => [
            "requests the metadata of all topics in a loop",
            "The broker encodes and sends every partition of the cluster each time.",
            "Request only the topics that the client uses, and cache the result: metadata.max.age.ms=300000 \
             (librdkafka: topic.metadata.refresh.interval.ms=300000).",
        ],
        Some(Misuse::TinyBatches) => [
            "produces tiny batches at a high rate",
            "Each record pays for its own request and batch header, and compression has no effect.",
            "Set linger.ms=10 and batch.size=65536 in the producer, and do not flush or wait after each record.",
        ],
        Some(Misuse::CommitPerRecord) => [
            "commits its offset after each record",
            "Each record causes a replicated write to __consumer_offsets, which limits the consumer's throughput.",
            "Commit once for each poll, or set enable.auto.commit=true in the consumer.",
        ],
        Some(Misuse::SmallFetchSize) => [
            "fetches with a size limit below the topic's batches",
            "Each fetch returns at most one batch, so the consumer is slow.",
            "Raise max.partition.fetch.bytes and fetch.max.bytes in the consumer to several times the size of a batch. \
             Their defaults are 1048576 and 52428800.",
        ],
        Some(Misuse::EndlessRebalances) => [
            "makes its group rebalance again and again",
            "The members stop consuming during each rebalance, and may process records twice.",
            "Keep the consumer open. If it processes slowly, raise max.poll.interval.ms or lower max.poll.records. If it \
             restarts often, set group.instance.id.",
        ],
        Some(Misuse::HotKey) => [
            "produces most of its records with one key",
            "One partition, and thus one broker and one consumer, gets most of the load.",
            "Use a key with more distinct values. If the order of records does not matter, send no key, or set \
             partitioner.ignore.keys=true in the producer.",
        ],
        Some(Misuse::InFlightLimit) => [
            "is limited by its five requests in flight",
            "With idempotence, librdkafka sends each partition in a request of its own, and only five at a time to a broker. \
             Partitions wait for their turn, so the latency grows with their number.",
            "Write to fewer partitions from each producer, or spread the records over several producers. If duplicates and \
             reordering after a retry are acceptable, set enable.idempotence=false.",
        ],
        None => [
            "was reported by a broker of a later release",
            "The client wastes the cluster's capacity.",
            "Run `jackdaw doctor` of the broker's release for the fix.",
        ],
    }
}

/// One finding for each kind, client and topic or group, however many brokers and hosts it was seen on.
pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut merged: BTreeMap<_, Vec<&Misused>> = BTreeMap::new();
    for it in &facts.misuse {
        merged.entry((&it.kind, &it.client_id, &it.principal, &it.topic, &it.group)).or_default().push(it);
    }
    merged.values().filter_map(|reports| finding(reports)).collect()
}

fn finding(reports: &[&Misused]) -> Option<Finding> {
    let it = reports.iter().max_by_key(|it| it.last_seen_ms)?;
    let [behavior, consequence, fix] = advice(&it.kind);
    let topic = it.topic.as_ref().map(|topic| format!(", topic {topic}")).unwrap_or_default();
    let group = it.group.as_ref().map(|group| format!(", group {group}")).unwrap_or_default();
    let more = if reports.len() > 1 { format!("; {} more reports", reports.len() - 1) } else { String::new() };
    let client = if it.client_id.is_empty() { "without an id" } else { it.client_id.as_str() };
    let evidence = format!(
        "{} ({} at {}{topic}{group}; last seen by broker {} at {}{more})",
        it.evidence,
        it.principal,
        it.host,
        it.broker,
        human::time_text(it.last_seen_ms / 1000 * 1000)
    );
    // A client with default settings reaches that limit.
    let severity = if it.kind == Misuse::InFlightLimit.name() { Severity::Advice } else { Severity::Warning };
    let finding = Finding::new(severity, &it.kind, format!("client {client} {behavior}"));
    Some(finding.with_evidence(evidence).with_consequence(consequence).with_fix(fix))
}
