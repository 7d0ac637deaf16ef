//! Reads high watermarks, log start offsets and the timestamps of records from the leaders of partitions, with ListOffsets.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use jackdaw_protocol::messages::{BrokerId, ListOffsetsRequest, StrBytes, TopicName};
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::partition::Partition;
use crate::peer::Peer;
use crate::tiering::reads::TieredReads;
use crate::tiering::reads::is_remote;

/// The first ListOffsets version with tagged fields.
pub(crate) const LIST_OFFSETS_VERSION: i16 = 6;
const LATEST_TIMESTAMP: i64 = -1;
const EARLIEST_TIMESTAMP: i64 = -2;
/// A consumer's replica id, for which the latest offset is the high watermark.
const CONSUMER: BrokerId = BrokerId(-1);

/// Returned in place of a timestamp if there is no record between the requested offset and the high watermark.
pub(crate) const NO_RECORD: i64 = i64::MAX;
const UNKNOWN_TIME: i64 = -1;
/// The maximum number of record timestamps in one response.
pub(crate) const MAX_RECORD_TIMES: usize = 2_000;

/// Values by topic id and partition.
pub(crate) type ByPartition<T> = HashMap<PartitionId, T>;

/// The partitions of one request, by topic id.
type Requested = BTreeMap<Uuid, Vec<ListOffsetsPartition>>;

/// The partition, if this broker leads it.
pub(crate) fn led_here(broker: &Broker, (id, index): PartitionId) -> Option<Arc<Partition>> {
    broker.topics.partition_by_id(id, index).filter(|local| local.is_leader())
}

/// The timestamp of the first record at or after `offset`, [`NO_RECORD`], or a negative value if it is unknown. May block on the
/// disk, but does not read the object store: see [`remote_record_time`].
pub(crate) fn record_time(partition: &Partition, offset: i64) -> i64 {
    let log = partition.log();
    match log.first_record_from(offset) {
        _ if is_remote(partition, offset) => UNKNOWN_TIME,
        Ok(found) => found.filter(|it| it.offset < log.high_watermark()).map_or(NO_RECORD, |it| it.timestamp),
        Err(_) => UNKNOWN_TIME,
    }
}

/// [`record_time`] for an offset that is only in the object store.
pub(crate) async fn remote_record_time(tiered: &TieredReads, partition: &Partition, offset: i64) -> i64 {
    tiered.record_time(partition, offset).await.unwrap_or(UNKNOWN_TIME)
}

/// Sends requests to the leaders. The partitions of a leader that does not respond are missing from the results.
pub(crate) struct Leaders<'a> {
    pub(crate) broker: &'a Broker,
    /// Selects the connection to a leader.
    pub(crate) connection: fn(&Channel, &Image, i32) -> Option<Arc<Peer>>,
    pub(crate) timeout: Duration,
}

impl Leaders<'_> {
    /// The high watermarks of `partitions`, including those that this broker leads.
    pub(crate) async fn high_watermarks(&self, partitions: &Assignment) -> ByPartition<i64> {
        let (mut found, mut remote) = (ByPartition::new(), Vec::new());
        for (id, indexes) in partitions {
            for index in indexes {
                let Some(local) = led_here(self.broker, (*id, *index)) else {
                    remote.push((*id, latest(*index)));
                    continue;
                };
                // A new leader's high watermark may be below its predecessor's.
                if local.check_high_watermark().is_ok() {
                    found.insert((*id, *index), local.log().high_watermark());
                }
            }
        }
        found.extend(self.list(remote).await.into_iter().map(|(key, response)| (key, response.offset)));
        found
    }

    /// The [`record_time`] of each offset, in partitions that other brokers lead. A leader that runs an earlier release of
    /// Jackdaw returns no timestamps.
    pub(crate) async fn record_times(&self, offsets: &ByPartition<Vec<i64>>) -> ByPartition<Vec<i64>> {
        let mut requested = Vec::with_capacity(offsets.len());
        for ((id, index), offsets) in offsets {
            requested.push((*id, latest(*index).with_field(fields::WANTS_RECORD_TIMES, offsets.clone())));
        }
        let responses = self.list(requested).await.into_iter();
        responses.filter_map(|(key, it)| Some((key, it.field(fields::RECORD_TIMES)?))).collect()
    }

    /// The log start offsets of partitions that other brokers lead.
    pub(crate) async fn log_start_offsets(
        &self,
        partitions: impl IntoIterator<Item = PartitionId>,
    ) -> ByPartition<i64> {
        let earliest = |(id, index)| (id, latest(index).with_timestamp(EARLIEST_TIMESTAMP));
        let responses = self.list(partitions.into_iter().map(earliest).collect()).await;
        responses.into_iter().map(|(key, response)| (key, response.offset)).collect()
    }

    /// The offsets below which DeleteRecords has erased records, in partitions that other brokers lead.
    pub(crate) async fn deleted_ends(&self, partitions: impl IntoIterator<Item = PartitionId>) -> ByPartition<i64> {
        let request = |(id, index)| (id, latest(index).with_field(fields::WANTS_DELETED_END, ()));
        let responses = self.list(partitions.into_iter().map(request).collect()).await.into_iter();
        responses.filter_map(|(key, response)| Some((key, response.field(fields::DELETED_END)?))).collect()
    }

    async fn list(&self, partitions: Vec<(Uuid, ListOffsetsPartition)>) -> ByPartition<ListOffsetsPartitionResponse> {
        let image = self.broker.topics.image();
        let mut by_leader = BTreeMap::<i32, Requested>::new();
        for (id, partition) in partitions {
            let (topic, index) = (image.topic_by_id(id), usize::try_from(partition.partition_index));
            if let Some(state) = topic.and_then(|topic| topic.partitions.get(index.ok()?)) {
                by_leader.entry(state.leader).or_default().entry(id).or_default().push(partition);
            }
        }
        let mut requests = Vec::with_capacity(by_leader.len());
        for (leader, requested) in by_leader {
            requests.push(self.list_at(&image, leader, requested));
        }
        join_all(requests).await.into_iter().flatten().flatten().collect()
    }

    async fn list_at(
        &self,
        image: &Image,
        leader: i32,
        requested: Requested,
    ) -> Option<ByPartition<ListOffsetsPartitionResponse>> {
        let mut request = ListOffsetsRequest::default().with_replica_id(CONSUMER);
        for (id, partitions) in requested {
            let name = TopicName(StrBytes::from_string(image.topic_by_id(id)?.name.to_string()));
            request.topics.push(ListOffsetsTopic::default().with_name(name).with_partitions(partitions));
        }
        let peer = (self.connection)(&self.broker.channel, image, leader)?;
        let response = peer.call(&request, LIST_OFFSETS_VERSION, self.timeout).await.ok()?;
        let mut found = ByPartition::new();
        for topic in response.topics {
            let id = image.topic(&topic.name)?.id;
            let served = topic.partitions.into_iter().filter(|partition| partition.error_code == 0);
            found.extend(served.map(|partition| ((id, partition.partition_index), partition)));
        }
        Some(found)
    }
}

fn latest(index: i32) -> ListOffsetsPartition {
    ListOffsetsPartition::default().with_partition_index(index).with_timestamp(LATEST_TIMESTAMP)
}
