//! Compares the replicas of a topic before its tiering is disabled.
//!
//! Disabling leaves each replica with its local log, and all replicas follow the log start offset of whichever leads. So one
//! that lacks records would delete them everywhere. The change is rejected until no replica does (`rule`).
//!
//! The broker that receives the request compares, because a dedicated controller may have no access to the brokers' listeners.
//! It forwards the partitions that have passed, with their partition epochs, and the controller commits the change only in
//! those epochs. That suffices: a replica that stays in the ISR deletes only records that are past the local limits.

mod rule;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::extensions::values::{LocalLog, PartitionInEpoch};
use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_storage::Log;
use uuid::Uuid;

use crate::broker::Broker;
use crate::spawn;
use rule::Obstacle;

const PARTITIONS_PER_REQUEST: usize = 500;
const TIMEOUT: Duration = Duration::from_secs(5);
/// A failed comparison is repeated once after this pause, because a broker may not have applied the latest metadata yet.
const PAUSE: Duration = Duration::from_millis(200);

tokio::task_local! {
    /// What came in the Envelope of the request that is being handled.
    static FORWARDED: Vec<PartitionInEpoch>;
}

/// Why the tiering of a topic cannot be disabled now.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "Topic {topic}: remote.storage.enable=false could lose local records in {count} of its partitions. In partition \
     {partition}, {obstacle}"
)]
pub(crate) struct Rejected {
    topic: Arc<str>,
    count: usize,
    partition: i32,
    obstacle: Obstacle,
}

/// The results of the comparisons for one request.
#[derive(Default)]
pub(crate) struct Comparison {
    passed: HashSet<PartitionInEpoch>,
    rejected: BTreeMap<Uuid, Rejected>,
}

impl Comparison {
    /// Calls the handler of a forwarded request, in which [`Comparison::forwarded`] has `passed`.
    pub(crate) fn with_forwarded<T>(passed: Vec<PartitionInEpoch>, handle: impl FnOnce() -> T) -> T {
        FORWARDED.sync_scope(passed, handle)
    }

    /// What the broker that forwarded the current request has compared, if anything.
    pub(crate) fn forwarded() -> Comparison {
        let passed = FORWARDED.try_with(|passed| passed.iter().copied().collect()).unwrap_or_default();
        Comparison { passed, rejected: BTreeMap::new() }
    }

    /// The value of [`fields::COMPARED`], if all topics have passed.
    pub(crate) fn into_passed(mut self) -> Result<Vec<PartitionInEpoch>, Rejected> {
        match self.rejected.pop_first() {
            Some((_, rejected)) => Err(rejected),
            None => Ok(self.passed.into_iter().collect()),
        }
    }

    /// Checks that the partitions of the topic have passed as they are in `image`.
    pub(crate) fn check(&self, image: &Image, topic: &TopicImage) -> Result<(), Rejected> {
        let pending = self.pending(image, topic);
        let Some(&(partition, _)) = pending.first() else { return Ok(()) };
        let changed =
            || Rejected { topic: topic.name.clone(), count: pending.len(), partition, obstacle: Obstacle::Changed };
        Err(self.rejected.get(&topic.id).cloned().unwrap_or_else(changed))
    }

    /// The partitions whose replicas may differ, and that have not passed.
    fn pending<'a>(&self, image: &Image, topic: &'a TopicImage) -> Vec<(i32, &'a PartitionImage)> {
        let is_tiered = |index| image.tiered.head(topic.id, index).is_some_and(|head| !head.is_empty());
        (0..)
            .zip(&topic.partitions)
            .filter(|(index, it)| it.replicas.len() > 1 && is_tiered(*index))
            .filter(|(index, it)| !self.passed.contains(&key(topic.id, *index, it)))
            .collect()
    }

    /// Compares the replicas of those partitions of `topics` that have not passed.
    pub(crate) async fn complete(mut self, broker: &Arc<Broker>, topics: &[Uuid]) -> Comparison {
        self.compare(broker, topics).await;
        if !self.rejected.is_empty() {
            tokio::time::sleep(PAUSE).await;
            self.rejected.clear();
            self.compare(broker, topics).await;
        }
        self
    }

    async fn compare(&mut self, broker: &Arc<Broker>, topics: &[Uuid]) {
        let image = broker.topics.image();
        let (mut pending, mut by_broker) = (Vec::new(), BTreeMap::<i32, Vec<PartitionId>>::new());
        for topic in topics.iter().filter_map(|id| image.topic_by_id(*id)) {
            for (index, partition) in self.pending(&image, topic) {
                partition.isr.iter().for_each(|id| by_broker.entry(*id).or_default().push((topic.id, index)));
                pending.push((topic, index, partition));
            }
        }
        let mut requests = Vec::with_capacity(by_broker.len());
        for (id, partitions) in by_broker {
            requests.push(request_logs(broker, &image, id, partitions));
        }
        let logs: HashMap<_, _> = join_all(requests).await.into_iter().flatten().flatten().collect();
        for (topic, index, partition) in pending {
            match rule::check(partition, |id| logs.get(&(id, (topic.id, index))).copied()) {
                Ok(()) => {
                    self.passed.insert(key(topic.id, index, partition));
                }
                Err(obstacle) => {
                    let first = Rejected { topic: topic.name.clone(), count: 0, partition: index, obstacle };
                    self.rejected.entry(topic.id).or_insert(first).count += 1;
                }
            }
        }
    }
}

fn key(topic: Uuid, index: i32, partition: &PartitionImage) -> PartitionInEpoch {
    PartitionInEpoch { topic_id: topic, index, partition_epoch: partition.partition_epoch }
}

/// The logs that broker `id` reports, by broker and partition; none if it does not respond, or runs an earlier release.
async fn request_logs(
    broker: &Arc<Broker>,
    image: &Image,
    id: i32,
    partitions: Vec<PartitionId>,
) -> Option<HashMap<(i32, PartitionId), LocalLog>> {
    // A connection of its own, because the responses wait for a disk.
    let address = broker.channel.broker_address(image, id)?;
    let (peer, mut logs) = (broker.channel.unshared(id, address), HashMap::new());
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let requested = partitions.to_vec();
        let reported = if id == broker.node_id() {
            tokio::time::timeout(TIMEOUT, spawn::task(local_logs(broker.clone(), requested))).await.ok()?.ok()?
        } else {
            let request = DescribeTieringRequest::default().with_field(fields::WANTS_LOCAL_LOGS, requested);
            peer.call(&request, 0, TIMEOUT).await.ok()?.field(fields::LOCAL_LOGS)?
        };
        logs.extend(partitions.iter().zip(reported).filter_map(|(partition, log)| Some(((id, *partition), log?))));
    }
    Some(logs)
}

/// The response to [`fields::WANTS_LOCAL_LOGS`].
pub(crate) async fn local_logs(broker: Arc<Broker>, requested: Vec<PartitionId>) -> Vec<Option<LocalLog>> {
    let mut logs = Vec::new();
    for (id, index) in requested.into_iter().take(PARTITIONS_PER_REQUEST) {
        logs.push(match broker.topics.partition_by_id(id, index) {
            Some(partition) => partition.on_disk_thread(|| local_log(&partition.log(), broker.clock.now_ms())).await,
            None => None,
        });
    }
    logs
}

/// None if the log is not tiered or cannot be read. Waits for the disk.
fn local_log(log: &Log, now_ms: i64) -> Option<LocalLog> {
    let (limits, start) = (log.tiering()?, log.local_start_offset());
    let bytes = log.untiered_bytes(start).ok()?;
    let is_full = u64::try_from(limits.local_retention_bytes).is_ok_and(|limit| bytes >= limit);
    let first_recent = match limits.local_retention_ms {
        _ if bytes == 0 => i64::MAX,
        ..0 => start,
        limit_ms => first_since(log, now_ms.saturating_sub(limit_ms).max(0))?.max(start),
    };
    Some(LocalLog { start, first_recent, is_full })
}

/// The first local offset that is not older than `since_ms`, or `i64::MAX`.
fn first_since(log: &Log, since_ms: i64) -> Option<i64> {
    let segments = log.local_segments().ok()?;
    let Some(segment) = segments.iter().find(|segment| segment.newest_ms >= since_ms) else { return Some(i64::MAX) };
    let found = log.offset_for_timestamp(since_ms).ok()?.filter(|found| found.offset < segment.end_offset);
    // Records without timestamps are as old as their file.
    Some(found.map_or(segment.base_offset, |found| found.offset))
}
