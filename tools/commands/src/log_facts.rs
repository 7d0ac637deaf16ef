//! The logs of topics: their sizes from any Kafka broker, and from Jackdaw also the number of their keys.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use jackdaw_admin::offsets::Topics;
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::log_facts::LogFacts;
use jackdaw_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use jackdaw_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use serde::Serialize;

/// From so many records with a key for each key on, compaction gives back half of the space or more.
const PAYS_FROM: f64 = 2.0;

/// One partition's log, at its leader.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct LogDescription {
    /// Bytes of its segments.
    pub(crate) size: Option<i64>,
    /// Offsets from the first to the last record; after compaction there are fewer records.
    pub(crate) offset_span: Option<i64>,
    /// Share of the log that a compaction would look at for the first time.
    pub(crate) cleanable_ratio: Option<f64>,
    /// Estimate, with a standard error of 0.6 %.
    pub(crate) distinct_keys: Option<i64>,
    /// Records with a key among those that the estimate has seen.
    pub(crate) keyed_records: Option<i64>,
    /// Records that the estimate has seen.
    pub(crate) seen_records: Option<i64>,
    /// Share of the log's bytes that the estimate has seen.
    pub(crate) seen_share: Option<f64>,
    /// Of those the estimate has seen.
    pub(crate) records_per_key: Option<f64>,
    /// The first offset that cannot be read because of damage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) damaged_from: Option<i64>,
    /// Whether compaction would drop at least half of the records; not known without keys.
    pub(crate) compaction_pays: Option<bool>,
}

impl LogDescription {
    fn new(size: i64, facts: Option<LogFacts>) -> LogDescription {
        let Some(facts) = facts else { return LogDescription { size: Some(size), ..LogDescription::default() } };
        let offset_span = facts.log_end_offset.zip(facts.log_start_offset).map(|(end, start)| end - start);
        // Nothing is known of the keys of records that nobody has looked at.
        let is_seen = facts.seen_records != Some(0) || offset_span.is_none_or(|span| span == 0);
        let mut described = LogDescription {
            size: Some(size),
            offset_span,
            cleanable_ratio: facts.cleanable_ratio(),
            distinct_keys: facts.distinct_keys.filter(|_| is_seen),
            keyed_records: facts.keyed_records.filter(|_| is_seen),
            seen_records: facts.seen_records,
            damaged_from: facts.damaged_from_offset,
            seen_share: facts.seen_bytes.map(|seen| if size > 0 { (seen as f64 / size as f64).min(1.0) } else { 1.0 }),
            ..LogDescription::default()
        };
        described.weigh();
        described
    }

    fn weigh(&mut self) {
        self.records_per_key = match (self.keyed_records, self.distinct_keys) {
            (Some(records), Some(keys)) if keys > 0 => Some(records as f64 / keys as f64),
            _ => None,
        };
        self.compaction_pays = self.records_per_key.map(|records| records >= PAYS_FROM);
    }

    /// All partitions as one: their keys are not each other's, as long as the partitioner goes by key.
    pub(crate) fn sum<'a>(partitions: impl Iterator<Item = &'a LogDescription>) -> LogDescription {
        let mut sum = LogDescription::default();
        let add = |sum: &mut Option<i64>, more: Option<i64>| *sum = more.map_or(*sum, |n| Some(sum.unwrap_or(0) + n));
        for partition in partitions {
            add(&mut sum.size, partition.size);
            add(&mut sum.offset_span, partition.offset_span);
            add(&mut sum.distinct_keys, partition.distinct_keys);
            add(&mut sum.keyed_records, partition.keyed_records);
            add(&mut sum.seen_records, partition.seen_records);
        }
        sum.weigh();
        sum
    }

    /// The records per key, or `None` if the broker does not report them. It gives no advice, because only the application
    /// knows whether a record supersedes the earlier ones with its key.
    pub(crate) fn verdict(&self) -> Option<String> {
        let seen = self.seen_records?;
        match self.offset_span {
            Some(span) if seen == 0 && span > 0 => {
                return Some(format!("not known yet: no record in {span} offsets has been scanned"));
            }
            _ if seen == 0 => return Some("no records, so nothing to compact".to_owned()),
            _ => {}
        }
        let keyed = self.keyed_records?;
        let Some(per_key) = self.records_per_key else {
            return Some("does not apply: no record has a key".to_owned());
        };
        let unkeyed = if keyed < seen { format!("; {} records have no key", seen - keyed) } else { String::new() };
        Some(format!("{per_key:.1} records per key{unkeyed}"))
    }
}

/// Logs by topic and partition.
pub(crate) type Logs = BTreeMap<String, BTreeMap<i32, LogDescription>>;

/// The logs of the partitions that have a leader, with one request to each. Those of a broker that does not respond are missing.
pub(crate) async fn describe(client: &Client, topics: &Topics) -> Logs {
    let mut by_leader: BTreeMap<i32, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    for (name, topic) in topics {
        for (&index, partition) in topic.partitions.iter().filter(|(_, partition)| partition.leader >= 0) {
            by_leader.entry(partition.leader).or_default().entry(name).or_default().push(index);
        }
    }
    let responses = join_all(by_leader.into_iter().map(|(leader, wanted)| request(client, leader, wanted))).await;
    let mut found = Logs::new();
    // A partition that is just moving, or whose disk failed, is described without its size.
    let directories = responses.into_iter().flatten().flat_map(|response| response.results);
    for topic in directories.filter(|directory| directory.error_code == 0).flat_map(|directory| directory.topics) {
        let logs = found.entry(topic.name.to_string()).or_default();
        for partition in topic.partitions.iter().filter(|partition| !partition.is_future_key) {
            let facts = partition.field(fields::LOG_FACTS);
            logs.insert(partition.partition_index, LogDescription::new(partition.partition_size, facts));
        }
    }
    found
}

async fn request(
    client: &Client,
    leader: i32,
    wanted: BTreeMap<&str, Vec<i32>>,
) -> Result<DescribeLogDirsResponse, ClientError> {
    let topic = |(name, all)| DescribableLogDirTopic::default().with_topic(topic_name(name)).with_partitions(all);
    let mut request = DescribeLogDirsRequest::default().with_topics(Some(wanted.into_iter().map(topic).collect()));
    let connection = client.broker(leader).await?;
    if connection.version::<DescribeLogDirsRequest>()? >= 2 {
        request = request.with_field(fields::WANTS_LOG_FACTS, ());
    }
    connection.send(&request).await
}

#[cfg(test)]
mod tests;
