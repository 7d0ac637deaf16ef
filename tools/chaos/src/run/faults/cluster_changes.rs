//! The requests that faults send: changes of configs, topics and broker registrations, and their own produce and fetch requests.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_client::topics::NewTopic;
use jackdaw_client::{Client, ClientError, RESOURCE_GROUP, RESOURCE_TOPIC, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{BrokerId, FetchRequest, ProduceRequest, ResponseError, UnregisterBrokerRequest};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, records};

use crate::run::admin::Admin;
use crate::run::workloads::client::{ATTEMPT, ChaosClient, attempt};

/// Kafka's number for brokers as config resources; an empty name is all of them.
const RESOURCE_BROKER: i8 = 4;
/// Kafka's number for a value that is set on the topic itself.
const SOURCE_TOPIC: i8 = 1;
/// Of one batch, decompressed.
pub(crate) const BATCH_MAX: usize = 16 << 20;

/// Whose settings are changed.
#[derive(Debug, Clone)]
pub(crate) enum Whose {
    Topic(String),
    Group(&'static str),
    AllBrokers,
}

impl Admin {
    /// Sets or deletes settings.
    pub(crate) async fn configure(
        &mut self,
        whose: &Whose,
        settings: &[(&str, Option<String>)],
        patience: Duration,
    ) -> Result<(), ClientError> {
        let changes: Vec<_> = settings.iter().map(|(key, value)| (*key, value.as_deref())).collect();
        let (kind, name) = match whose {
            Whose::Topic(name) => (RESOURCE_TOPIC, name.as_str()),
            Whose::Group(name) => (RESOURCE_GROUP, *name),
            Whose::AllBrokers => (RESOURCE_BROKER, ""),
        };
        self.insist(patience, async |client| {
            client.get().await?.controller().await?.alter_configs((kind, name), &changes, false).await
        })
        .await
    }

    /// The value of a setting, if it is set on the topic itself.
    pub(crate) async fn own_setting(
        &mut self,
        topic: &str,
        key: &str,
        patience: Duration,
    ) -> Result<Option<String>, ClientError> {
        self.insist(patience, async |client| {
            let found = client.get().await?.topic_configs(topic, Some(&[key])).await?;
            let own = found.iter().find(|one| one.config_source == SOURCE_TOPIC);
            Ok(own.and_then(|one| one.value.as_ref().map(ToString::to_string)))
        })
        .await
    }

    /// Asks this node, and no other, for a topic whose partitions have these replicas. One attempt.
    pub(crate) async fn create_by(
        &mut self,
        node: usize,
        name: &str,
        partitions: &[Vec<usize>],
    ) -> Result<(), ClientError> {
        let ids = |replicas: &Vec<usize>| replicas.iter().filter_map(|id| i32::try_from(*id).ok()).collect();
        let topic = NewTopic { assignment: partitions.iter().map(ids).collect(), ..NewTopic::named(name) };
        let client = &mut self.each[node - 1];
        let made = attempt(async { client.get().await?.any().await?.create_topic(&topic, 3_000).await }).await;
        match made.as_ref().err().map(ClientError::code) {
            None => Ok(()),
            // An answer was lost.
            Some(Some(ResponseError::TopicAlreadyExists)) => Ok(()),
            Some(_) => {
                client.forget();
                made
            }
        }
    }

    /// Deletes topics; those that are not there are fine.
    pub(crate) async fn delete(&mut self, names: &[String], patience: Duration) -> Result<(), ClientError> {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        self.insist(patience, async |client| {
            let results = client.get().await?.controller().await?.delete_topics(&names, 3_000).await?;
            let mut errors = results.into_iter().filter_map(|(_, result)| result.err());
            errors.find(|error| !error.is_unknown_topic()).map_or(Ok(()), Err)
        })
        .await
    }

    /// Strikes a broker off the cluster.
    pub(crate) async fn unregister(&mut self, id: usize, patience: Duration) -> Result<(), ClientError> {
        let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(i32::try_from(id).unwrap_or(-1)));
        self.insist(patience, async |client| {
            let answer = client.get().await?.controller().await?.send(&request).await?;
            match ClientError::check("unregister", answer.error_code, answer.error_message.as_deref()) {
                // An answer was lost.
                Err(error) if error.code() == Some(ResponseError::BrokerIdNotRegistered) => Ok(()),
                done => done,
            }
        })
        .await
    }

    /// Sends one batch with acks=all until it is acknowledged: it may be there twice then.
    pub(crate) async fn send(
        &mut self,
        topic: &str,
        partition: i32,
        bytes: &Bytes,
        patience: Duration,
    ) -> Result<Appended, ClientError> {
        self.insist(patience, async |client| send_once(client, topic, partition, -1, bytes).await).await
    }

    /// The end of one partition for consumers.
    pub(crate) async fn end(&mut self, topic: &str, partition: i32, patience: Duration) -> Result<i64, ClientError> {
        let wanted = [(partition, jackdaw_client::LATEST)];
        let found: BTreeMap<i32, i64> = self
            .insist(patience, async |client| {
                client.get().await?.list_offsets(topic, &wanted, jackdaw_client::READ_COMMITTED).await
            })
            .await?;
        Ok(found.get(&partition).copied().unwrap_or(0))
    }
}

/// Where a batch was appended, and when, if the topic takes the broker's time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Appended {
    pub(crate) offset: i64,
    pub(crate) at_ms: i64,
    /// Where its leader's log begins.
    pub(crate) log_start: i64,
}

/// A record of [`numbers`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Numbered {
    pub(crate) offset: i64,
    pub(crate) key: Option<i64>,
    pub(crate) value: i64,
}

/// Sends one batch. With acks=0 nobody says where it is, if anywhere: -1.
pub(crate) async fn send_once(
    client: &mut ChaosClient,
    topic: &str,
    partition: i32,
    acks: i16,
    bytes: &Bytes,
) -> Result<Appended, ClientError> {
    let data = PartitionProduceData::default().with_index(partition).with_records(Some(bytes.clone()));
    let data = TopicProduceData::default().with_name(topic_name(topic)).with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_transactional_id(None)
        .with_acks(acks)
        .with_timeout_ms(ATTEMPT.as_millis() as i32)
        .with_topic_data(vec![data]);
    let client = client.get().await?;
    let leader = client.leader(topic, partition).await?;
    let connection = client.broker(leader).await?;
    if acks == 0 {
        connection.send_unanswered(&request, [bytes.clone()]).await?;
        return Ok(Appended { offset: -1, at_ms: -1, log_start: -1 });
    }
    let answer = connection.start(&request, [bytes.clone()]).await?.wait(ATTEMPT).await?;
    let one = answer.responses.iter().flat_map(|topic| &topic.partition_responses).next();
    let one = one.ok_or_else(|| ClientError::NoLeader { what: topic.to_owned() })?;
    ClientError::check("produce", one.error_code, one.error_message.as_deref())?;
    Ok(Appended { offset: one.base_offset, at_ms: one.log_append_time_ms, log_start: one.log_start_offset })
}

/// The numbers of one partition from an offset on, as [`numbers`] wrote them, and the offset behind them.
pub(crate) async fn read_numbers(
    client: &Client,
    topic: &str,
    partition: i32,
    from: i64,
) -> Result<(Vec<Numbered>, i64), ClientError> {
    let wanted =
        FetchPartition::default().with_partition(partition).with_fetch_offset(from).with_partition_max_bytes(1 << 20);
    let request = FetchRequest::default()
        .with_max_wait_ms(100)
        .with_min_bytes(1)
        .with_max_bytes(1 << 20)
        .with_session_epoch(-1)
        .with_topics(vec![FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![wanted])]);
    let answer = client.broker(client.leader(topic, partition).await?).await?.send(&request).await?;
    ClientError::check("fetch", answer.error_code, None)?;
    let (mut found, mut next) = (Vec::new(), from);
    for data in answer.responses.into_iter().flat_map(|topic| topic.partitions) {
        ClientError::check("fetch", data.error_code, None)?;
        for batch in Batch::split_all(data.records.unwrap_or_default()) {
            let garbled = |reason: String| ClientError::Garbled { address: topic.to_owned(), api: "Fetch", reason };
            let batch = batch.map_err(|error| garbled(error.to_string()))?;
            let decoded = records(&batch, BATCH_MAX).map_err(|error| garbled(error.to_string()))?;
            for record in decoded.iter() {
                let record = record.map_err(|error| garbled(error.to_string()))?;
                let number = |bytes: Option<&[u8]>| std::str::from_utf8(bytes?).ok()?.split(' ').next()?.parse().ok();
                let value = number(record.value).ok_or_else(|| garbled("a record that no producer sent".to_owned()))?;
                let (offset, key) = (decoded.offset(&record), number(record.key));
                if offset >= from {
                    found.push(Numbered { offset, key, value });
                }
            }
            next = next.max(batch.header().last_offset() + 1);
        }
    }
    Ok((found, next))
}

/// A batch of numbers, each padded to so many bytes, all with one key or none.
pub(crate) fn numbers(values: std::ops::Range<i64>, padding: usize, key: Option<i64>) -> Bytes {
    let now = jiff::Timestamp::now().as_millisecond();
    let mut builder = BatchBuilder::new(Codec::None);
    let key = key.map(|key| key.to_string());
    for value in values {
        let text = format!("{value} {}", "·".repeat(padding / 2));
        builder.push(now, key.as_deref().map(str::as_bytes), Some(text.as_bytes()), &[]);
    }
    builder.build()
}
