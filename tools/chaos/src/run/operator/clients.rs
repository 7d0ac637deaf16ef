//! Writes and reads the records of a sequence. A record's key is its number, and its value follows from that.

use jackdaw_client::{Client, ClientError, Committed, EARLIEST, READ_COMMITTED, READ_UNCOMMITTED, topic_name};
use jackdaw_protocol::messages::FetchRequest;
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::records::{Batch, BatchBuilder, records};

use super::ledger::{Record, Records};
use crate::run::workloads::client::ChaosClient;
use crate::run::workloads::load::{Key, key_name};
use crate::run::workloads::producer::send_once;

/// The topic that the groups consume, and that is tiered, trimmed and reassigned.
pub(super) const ORDERS: &str = "orders";
pub(super) const ORDERS_PARTITIONS: i32 = 2;
/// A compacted topic.
pub(super) const STATE: &str = "state";
/// A topic that is created during a sequence.
pub(super) const LATE: &str = "late";
pub(super) const TOPICS: [&str; 3] = [ORDERS, STATE, LATE];
/// A topic that an ACL denies to all clients.
pub(super) const SECRET: &str = "secret";

const MAX_BYTES: i32 = 8 << 20;

/// A batch to produce.
#[derive(Clone, Copy)]
pub(crate) struct Write {
    pub(crate) topic: &'static str,
    pub(crate) partition: i32,
    pub(crate) count: u64,
    /// `None` for tombstones.
    pub(crate) value_bytes: Option<usize>,
    pub(crate) age_ms: i64,
    pub(crate) acks: i16,
    pub(crate) transactional_id: Option<&'static str>,
}

impl Write {
    pub(crate) fn one(topic: &'static str) -> Write {
        Write { topic, partition: 0, count: 1, value_bytes: Some(100), age_ms: 0, acks: -1, transactional_id: None }
    }

    /// Sends the batch once, and returns the acknowledged records.
    pub(crate) async fn send(
        self,
        bootstrap: &[String],
        mut builder: BatchBuilder,
        first_key: u64,
    ) -> Result<Records, ClientError> {
        let Write { topic, partition, .. } = self;
        let keys = first_key..first_key + self.count;
        let timestamp = jiff::Timestamp::now().as_millisecond() - self.age_ms;
        for key in keys.clone() {
            let value = self.value_bytes.map(|bytes| value_of(key, bytes));
            builder.push(timestamp, Some(key.to_string().as_bytes()), value.as_deref(), &[]);
        }
        let target = Key { name: key_name(topic, partition), topic: topic.to_owned(), partition };
        let mut client = ChaosClient::new(bootstrap, first_key);
        let (code, base) = send_once(&mut client, &target, self.acks, self.transactional_id, &builder.build()).await?;
        ClientError::check(target.name, code, None)?;
        Ok(keys
            .zip(base..)
            .map(|(key, offset)| Record { topic, partition, offset, key, is_tombstone: self.value_bytes.is_none() })
            .collect())
    }
}

fn value_of(key: u64, bytes: usize) -> Vec<u8> {
    format!("{key}:{bytes} ").bytes().cycle().take(bytes).collect()
}

/// All committed records of those `topics` that exist.
pub(super) async fn scan(bootstrap: &[String], topics: &[&'static str]) -> Result<Records, ClientError> {
    let client = Client::connect(bootstrap).await?;
    let mut found = Records::new();
    for &name in topics {
        let topic = match client.topic(name).await {
            Err(error) if error.is_unknown_topic() => continue,
            topic => topic?,
        };
        for &partition in topic.partitions.keys() {
            found.extend(scan_partition(&client, topic.leader(partition)?, name, partition).await?);
        }
    }
    Ok(found)
}

async fn scan_partition(
    client: &Client,
    leader: i32,
    topic: &'static str,
    partition: i32,
) -> Result<Records, ClientError> {
    let (mut starts, mut found) = (std::collections::BTreeMap::new(), Records::new());
    client.list_offsets_at(leader, topic, &[(partition, EARLIEST)], READ_UNCOMMITTED, &mut starts).await?;
    let start = *starts.get(&partition).ok_or_else(|| garbled("the log start offset is missing"))?;
    let (mut position, mut max_wait_ms) = (start, 0);
    loop {
        let wanted = FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(position)
            .with_partition_max_bytes(MAX_BYTES);
        let request = FetchRequest::default()
            .with_max_wait_ms(max_wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(MAX_BYTES)
            .with_isolation_level(READ_COMMITTED)
            .with_session_epoch(-1)
            .with_topics(vec![FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![wanted])]);
        let response = client.broker(leader).await?.send(&request).await?;
        ClientError::check("fetch", response.error_code, None)?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| garbled("the partition is missing"))?;
        ClientError::check(format!("{topic}-{partition} at offset {position}"), data.error_code, None)?;
        let aborted: Vec<_> =
            data.aborted_transactions.iter().flatten().map(|it| (it.first_offset, it.producer_id.0)).collect();
        let mut committed = Committed::new(&aborted);
        for batch in Batch::split_all(data.records.unwrap_or_default()) {
            let batch = batch.map_err(garbled)?;
            position = position.max(batch.header().last_offset() + 1);
            if committed.admits(&batch) {
                found.extend(decode(topic, partition, &batch)?.into_iter().filter(|record| record.offset >= start));
            }
        }
        if data.last_stable_offset >= 0 && position >= data.last_stable_offset {
            return Ok(found);
        }
        max_wait_ms = 200;
    }
}

/// The records of a batch. One whose value has changed is left out, so that the ledger reports it as lost.
pub(super) fn decode(topic: &'static str, partition: i32, batch: &Batch) -> Result<Records, ClientError> {
    let (decoded, mut found) = (records(batch, MAX_BYTES as usize).map_err(garbled)?, Records::new());
    for record in decoded.iter() {
        let record = record.map_err(garbled)?;
        let key = String::from_utf8_lossy(record.key.unwrap_or_default()).parse::<u64>().map_err(garbled)?;
        if record.value.is_some_and(|value| value.is_empty() || value != value_of(key, value.len())) {
            continue;
        }
        found.insert(Record {
            topic,
            partition,
            offset: decoded.offset(&record),
            key,
            is_tombstone: record.value.is_none(),
        });
    }
    Ok(found)
}

fn garbled(reason: impl ToString) -> ClientError {
    ClientError::Garbled { address: "the leader".to_owned(), api: "Fetch", reason: reason.to_string() }
}

#[cfg(test)]
mod tests;
