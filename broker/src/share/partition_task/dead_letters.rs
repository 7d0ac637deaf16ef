//! Writes the dead letters of a share partition (KIP-1191).
//!
//! A record is archived only after its dead letter is durable and replicated. Until then it holds the start offset, so
//! a dead-letter topic that is missing or rejects writes delays the partition and loses nothing. A retry or a failover
//! may write a dead letter twice. Transaction markers and the gaps that compaction leaves get none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::partition::{Cause, Undeliverable};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{CreateTopicsRequest, ProduceRequest, ResponseError, StrBytes, TopicName};
use jackdaw_protocol::records::{self, Batch, BatchBuilder, Codec, HEADER_LEN, Header};
use jackdaw_storage::{Origin, ReadError, TxnCheck};

use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::partition::{Partition, Records, validation};
use crate::schemas::validation::FullValidation;
use crate::share;
use crate::share::leader::partition::LedPartition;
use crate::tiering::reads::is_remote;
use crate::topics::Topic;

const GROUP_ENABLE: &str = "errors.deadletterqueue.group.enable";
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
/// The attempts between two warnings with the same reason.
const ATTEMPTS_PER_WARNING: u32 = 60;
const PRODUCE_VERSION: i16 = 11;
/// A batch of several dead letters is at most this large.
const BATCH_BYTES: usize = 1024 * 1024;
/// An upper bound for a record's lengths, timestamp and offset, and for the lengths of one header.
const RECORD_OVERHEAD: usize = 32;
const HEADER_OVERHEAD: usize = 6;
/// The most records that are kept from one source batch at a time.
const SOURCE_RECORDS: usize = 10_000;

/// Archives the first of the records that are due, after writing their dead letters. Retries until that succeeds.
pub(super) async fn archive(broker: &Arc<Broker>, led: &LedPartition, source: &Partition, due: Vec<Undeliverable>) {
    let group = &*led.key.group;
    let (mut backoff, mut last_reason, mut attempts) = (BACKOFF, String::new(), 0u32);
    loop {
        let reason = match write(broker, group, source, &due).await {
            Ok(Some(written)) => return led.dead_letters_written(&written),
            Ok(None) => return led.drop_undeliverable(),
            Err(reason) => reason,
        };
        attempts = if reason == last_reason { (attempts + 1) % ATTEMPTS_PER_WARNING } else { 0 };
        if attempts == 0 {
            tracing::warn!(
                ?group, topic = %source.topic(), partition = source.index(), offset = due.first().map(|range| range.first),
                reason, "cannot write dead letters: the share partition's start offset stays here until a retry succeeds"
            );
        }
        last_reason = reason;
        led.verify_if_unused();
        tokio::time::sleep(backoff.next_pause(rand::random())).await;
    }
}

/// Writes one batch of dead letters, and returns the records that it covers. `None` if the group has no dead-letter topic.
async fn write(
    broker: &Arc<Broker>,
    group: &str,
    source: &Partition,
    due: &[Undeliverable],
) -> Result<Option<Vec<Undeliverable>>, String> {
    let settings = share::leader::settings(&broker.config(), &broker.topics.image(), group);
    let Some(name) = settings.config.dead_letter_topic.filter(|_| settings.limits.has_dead_letters) else {
        let (topic, partition) = (source.topic(), source.index());
        tracing::warn!(?group, %topic, partition, "archiving records without dead letters: the group no longer has a dead-letter topic");
        return Ok(None);
    };
    let topic = destination(broker, &name).await?;
    let copies = settings.config.dead_letter_copy_record;
    let mut downloaded = Bytes::new();
    if let Some(range) = due.first().filter(|range| is_remote(source, range.first)) {
        let offset = range.first.max(source.log().log_start_offset());
        let records = broker.cold_reads.tiered.read(source, offset, BATCH_BYTES).await;
        downloaded = records.map_err(|error| format!("cannot read offset {offset}: {error}"))?.bytes;
    }
    let letters = Letters {
        group,
        source,
        downloaded,
        copies,
        needs_keys: topic.config.compact,
        max_bytes: topic.config.max_message_bytes,
        now_ms: broker.clock.now_ms(),
    };
    let (batch, written) = source.on_disk_thread(|| letters.build(due)).await?;
    drop(letters);
    let Some(batch) = batch else { return Ok(Some(written)) };
    let partitions = i32::try_from(topic.image.partitions.len()).unwrap_or(i32::MAX);
    let index = source.index() % partitions.max(1);
    let within = Duration::from_millis(broker.config().request_timeout_ms);
    let result = match leader_of(&broker.topics.image(), &name, index) {
        Some(leader) if leader == broker.node_id() => append(broker, &topic, index, batch, within).await,
        Some(leader) if leader >= 0 => produce(broker, leader, (&name, index), batch, within).await,
        _ => Err("the partition has no leader".to_owned()),
    };
    result.map(|()| Some(written)).map_err(|reason| format!("{name}-{index}: {reason}"))
}

fn leader_of(image: &Image, topic: &str, index: i32) -> Option<i32> {
    Some(image.topic(topic)?.partitions.get(usize::try_from(index).ok()?)?.leader)
}

/// The dead-letter topic, if the cluster's and the topic's settings allow it. Creates a missing one if that is enabled.
async fn destination(broker: &Arc<Broker>, name: &str) -> Result<Arc<Topic>, String> {
    let (prefix, auto_creates) = {
        let settings = &broker.config().share_groups;
        (settings.dead_letter_topic_prefix.clone(), settings.dead_letter_auto_create_topics)
    };
    if !name.starts_with(&prefix) {
        return Err(format!("topic {name} does not begin with errors.deadletterqueue.topic.name.prefix={prefix}"));
    }
    if auto_creates && broker.topics.topic(name).is_none() {
        create(broker, name).await.map_err(|reason| format!("cannot create topic {name}: {reason}"))?;
    }
    match broker.topics.topic(name) {
        Some(topic) if broker.topics.image().mirrors.read_only(topic.id()).is_some() => {
            Err(format!("topic {name} is a read-only mirror topic: promote it, or choose another dead-letter topic"))
        }
        Some(topic) if topic.config.errors_deadletterqueue_group_enable => Ok(topic),
        Some(_) => Err(format!("topic {name} does not accept dead letters: set {GROUP_ENABLE}=true on it")),
        None if auto_creates => Err(format!("topic {name} is being created")),
        None => Err(format!("topic {name} does not exist: create it with {GROUP_ENABLE}=true")),
    }
}

async fn create(broker: &Arc<Broker>, name: &str) -> Result<(), String> {
    let setting = |name, value| {
        CreatableTopicConfig::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(StrBytes::from_static_str(value)))
    };
    let topic = CreatableTopic::default()
        .with_name(TopicName(StrBytes::from_string(name.to_owned())))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_configs(vec![setting(GROUP_ENABLE, "true"), setting("message.timestamp.type", "CreateTime")]);
    let within = Duration::from_millis(broker.config().request_timeout_ms);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(timeout_ms(within));
    let response = call_controller(broker, &request, within).await.map_err(|error| error.to_string())?;
    let topic = response.topics.into_iter().next().ok_or("the response names no topic")?;
    if topic.error_code == ResponseError::TopicAlreadyExists.code() {
        return Ok(());
    }
    check(topic.error_code, topic.error_message)
}

fn timeout_ms(within: Duration) -> i32 {
    i32::try_from(within.as_millis()).unwrap_or(i32::MAX)
}

fn check(error_code: i16, message: Option<StrBytes>) -> Result<(), String> {
    match (ResponseError::try_from_code(error_code), message) {
        (None, _) => Ok(()),
        (Some(error), Some(message)) => Err(format!("{error}: {}", message.as_str())),
        (Some(error), None) => Err(error.to_string()),
    }
}

/// Appends to a partition that this broker leads, as Produce with acks=all does.
async fn append(broker: &Broker, topic: &Topic, index: i32, batch: Bytes, within: Duration) -> Result<(), String> {
    let partition = topic.partition(index).map_err(|error| error.to_string())?;
    if !partition.has_min_isr() {
        return Err("the ISR is smaller than min.insync.replicas".to_owned());
    }
    let validate = || {
        let batch = Batch::check(batch).map_err(|error| error.to_string())?;
        validation::take_in(&batch, &topic.config, broker.clock.now_ms()).map_err(|error| error.to_string())
    };
    let (batches, mut results) = ([partition.on_disk_thread(validate).await?], Vec::with_capacity(1));
    FullValidation::default().check(broker, partition, &batches[0]).await.map_err(|failure| failure.reason())?;
    let records = Records::new(&batches, Origin::Client, TxnCheck::None);
    let epoch = partition.append_queued(records, None, &mut results).await;
    let appended = results.pop().ok_or("the append has no result")?.map_err(|error| error.to_string())?;
    let durable = tokio::time::timeout(within, partition.durable(appended.last_offset + 1, epoch)).await;
    durable.map_err(|_| "timed out waiting for the ISR")?.map_err(|error| error.to_string())
}

async fn produce(
    broker: &Broker,
    leader: i32,
    (name, index): (&str, i32),
    batch: Bytes,
    within: Duration,
) -> Result<(), String> {
    let peer = broker.channel.broker_for_dead_letters(&broker.topics.image(), leader);
    let peer = peer.ok_or_else(|| format!("broker {leader} has no inter-broker listener"))?;
    let data = TopicProduceData::default()
        .with_name(TopicName(StrBytes::from_string(name.to_owned())))
        .with_partition_data(vec![PartitionProduceData::default().with_index(index).with_records(Some(batch))]);
    let request =
        ProduceRequest::default().with_acks(-1).with_timeout_ms(timeout_ms(within)).with_topic_data(vec![data]);
    let is_leader = |image: &Image| leader_of(image, name, index) == Some(leader);
    let response = broker.topics.call_while(is_leader, peer.call(&request, PRODUCE_VERSION, within)).await;
    let response = response.ok_or("the leader has changed")?.map_err(|error| error.to_string())?;
    let partition = response.responses.into_iter().flat_map(|topic| topic.partition_responses).next();
    let partition = partition.ok_or("the response names no partition")?;
    check(partition.error_code, partition.error_message)
}

/// Builds dead letters with Kafka's headers.
struct Letters<'a> {
    group: &'a str,
    source: &'a Partition,
    /// The batches from the first due record on, if only the object store has that.
    downloaded: Bytes,
    /// Whether they have the key and value of their record.
    copies: bool,
    /// Whether the dead-letter topic is compacted, and so rejects records without a key.
    needs_keys: bool,
    /// `max.message.bytes` of the dead-letter topic.
    max_bytes: usize,
    now_ms: i64,
}

/// A record's key and value.
type Contents = (Option<Bytes>, Option<Bytes>);

/// What one read has found at the offsets below `end`.
#[derive(Default)]
struct SourceRecords {
    /// The records by offset. `None` if each offset counts as a record without contents.
    records: Option<BTreeMap<i64, Contents>>,
    end: i64,
}

impl SourceRecords {
    /// `None` if no data record has this offset.
    fn take(&mut self, offset: i64) -> Option<Contents> {
        self.records.as_mut().map_or(Some((None, None)), |records| records.remove(&offset))
    }
}

impl Letters<'_> {
    /// One batch for the first of `due`, unless they need no letter, and the offsets that it covers. Blocks on the disk.
    fn build(&self, due: &[Undeliverable]) -> Result<(Option<Bytes>, Vec<Undeliverable>), String> {
        let (mut batch, mut written) = (BatchBuilder::new(Codec::None), Vec::new());
        let mut found = SourceRecords::default();
        let partition = self.source.index().to_string();
        for range in due {
            let delivery_count = range.delivery_count.to_string();
            let message = match range.cause {
                Cause::Rejected => "Offset rejected by client.",
                Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
            };
            for offset in range.first..=range.last {
                let finish = |batch: BatchBuilder, mut written: Vec<Undeliverable>| {
                    written.extend((offset > range.first).then_some(Undeliverable { last: offset - 1, ..*range }));
                    Ok(((!batch.is_empty()).then(|| batch.build()), written))
                };
                if offset >= found.end {
                    found = match self.read(offset) {
                        // The next batch of dead letters begins here, after a download if that is needed.
                        Err(_) if offset > due[0].first => return finish(batch, written),
                        read => read?,
                    };
                }
                let Some((mut key, mut value)) = found.take(offset) else { continue };
                let offset_text = offset.to_string();
                let headers = [
                    ("__dlq.errors.topic", &**self.source.topic()),
                    ("__dlq.errors.partition", partition.as_str()),
                    ("__dlq.errors.offset", offset_text.as_str()),
                    ("__dlq.errors.group", self.group),
                    ("__dlq.errors.delivery.count", delivery_count.as_str()),
                    ("__dlq.errors.message", message),
                ];
                let header_bytes = headers.iter().map(|(name, value)| name.len() + value.len() + HEADER_OVERHEAD);
                let mut size = RECORD_OVERHEAD + header_bytes.sum::<usize>();
                let default_key =
                    self.needs_keys.then(|| format!("{}:{}:{partition}:{offset}", self.group, self.source.topic()));
                size += default_key.as_ref().map_or(0, String::len);
                let copied = key.iter().chain(&value).map(Bytes::len).sum::<usize>();
                if copied > 0 && HEADER_LEN + size + copied > self.max_bytes {
                    self.warn_not_copied(offset, &"it exceeds max.message.bytes of the dead-letter topic");
                    (key, value) = (None, None);
                } else {
                    size += copied;
                }
                if !batch.is_empty() && batch.size() + size > self.max_bytes.min(BATCH_BYTES) {
                    return finish(batch, written);
                }
                let headers = headers.map(|(name, value)| (name, Some(value.as_bytes())));
                let key = key.as_deref().or(default_key.as_deref().map(str::as_bytes));
                batch.push(self.now_ms, key, value.as_deref(), &headers);
            }
            written.push(*range);
        }
        Ok(((!batch.is_empty()).then(|| batch.build()), written))
    }

    /// The records of one source batch from `offset` on.
    fn read(&self, offset: i64) -> Result<SourceRecords, String> {
        let bytes = match self.source.log().read_copy(offset, 1, i64::MAX) {
            Ok(batch) if !batch.is_empty() => batch,
            Ok(_) | Err(ReadError::OutOfRange { .. }) => return Ok(SourceRecords { records: None, end: offset + 1 }),
            Err(error) => {
                self.downloaded_batch(offset).ok_or_else(|| format!("cannot read offset {offset}: {error}"))?
            }
        };
        let batch = Batch::from_log(bytes).map_err(|error| format!("cannot read offset {offset}: {error}"))?;
        let (mut contents, end) = (BTreeMap::new(), batch.header().last_offset() + 1);
        if batch.header().is_control() {
            return Ok(SourceRecords { records: Some(contents), end });
        }
        let base = batch.header().base_offset();
        if !self.copies && base <= offset && i64::from(batch.header().record_count()) == end - base {
            return Ok(SourceRecords { records: None, end });
        }
        let decoded = match records::records(&batch, (4 * limits::UNPACKED_AT_ONCE_BYTES).max(self.max_bytes)) {
            Ok(decoded) => decoded,
            Err(error) => {
                self.warn_not_copied(offset, &error);
                return Ok(SourceRecords { records: None, end });
            }
        };
        let share = |bytes: Option<&[u8]>| bytes.filter(|_| self.copies).map(|bytes| decoded.body().slice_ref(bytes));
        for record in decoded.iter() {
            let Ok(record) = record else {
                self.warn_not_copied(offset, &"its batch has a malformed record");
                return Ok(SourceRecords { records: None, end });
            };
            if decoded.offset(&record) < offset {
                continue;
            }
            if contents.len() == SOURCE_RECORDS {
                return Ok(SourceRecords { records: Some(contents), end: decoded.offset(&record) });
            }
            contents.insert(decoded.offset(&record), (share(record.key), share(record.value)));
        }
        Ok(SourceRecords { records: Some(contents), end })
    }

    /// The downloaded batch that holds `offset`, or follows it.
    fn downloaded_batch(&self, offset: i64) -> Option<Bytes> {
        let mut rest = &self.downloaded[..];
        loop {
            let header = Header::parse(rest).ok()?;
            let (batch, after) = rest.split_at_checked(header.size_in_bytes())?;
            if header.last_offset() >= offset {
                return Some(self.downloaded.slice_ref(batch));
            }
            rest = after;
        }
    }

    fn warn_not_copied(&self, offset: i64, reason: &dyn std::fmt::Display) {
        let (group, topic, partition) = (self.group, self.source.topic(), self.source.index());
        tracing::warn!(?group, %topic, partition, offset, %reason, "writing a dead letter without the record's key and value");
    }
}
