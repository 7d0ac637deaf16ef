//! Reads the lag of the groups that this broker coordinates: their offsets, then the high watermarks from the leaders, then
//! the timestamps of the oldest unread records.
//!
//! A timestamp is read from the log once and kept while a group stays at that offset, so an idle log is not read again.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::coordinator::State;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::timeout;
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::coordinator::summaries::{GroupSummaries, GroupSummary};
use crate::metrics::scrape::{Labels, MAX_SERIES};
use crate::replication::leader_offsets::{
    ByPartition, Leaders, MAX_RECORD_TIMES, NO_RECORD, led_here, record_time, remote_record_time,
};
use crate::share::state::lag::{lag as share_lag, summaries};
use crate::spawn;
use crate::tiering::reads::is_remote;

/// How long each step waits for other brokers or for a disk. What is missing then is unknown.
const STEP_TIMEOUT: Duration = Duration::from_secs(2);

/// A partition and an offset in it.
type Position = ((Uuid, i32), i64);

/// One reading.
pub(super) struct Lag {
    /// When it began, on the monotonic clock.
    pub(super) read_at: Duration,
    pub(super) groups: Vec<GroupLag>,
    pub(super) omitted_groups: usize,
    pub(super) omitted_partitions: usize,
    /// The timestamps that exceeded [`MAX_RECORD_TIMES`].
    pub(super) omitted_lookups: usize,
    times: HashMap<Position, RecordTime>,
}

pub(super) struct GroupLag {
    pub(super) id: GroupId,
    pub(super) labels: Labels,
    pub(super) is_share_group: bool,
    pub(super) members: usize,
    pub(super) topics: Vec<TopicLag>,
}

pub(super) struct TopicLag {
    id: Uuid,
    pub(super) labels: Labels,
    pub(super) partitions: Vec<PartitionLag>,
}

pub(super) struct PartitionLag {
    pub(super) labels: Labels,
    /// The committed offset, or the start offset of a share group.
    pub(super) position: Position,
    pub(super) records: Option<i64>,
    pub(super) seconds: Option<f64>,
}

/// What is known of the oldest unread record at a position.
#[derive(Clone, Copy)]
struct RecordTime {
    /// A result of [`record_time`]; `None` if it was not looked up.
    timestamp: Option<i64>,
    high_watermark: i64,
}

impl RecordTime {
    /// The timestamp, unless records that were appended since may change it.
    fn still_valid(self, high_watermark: i64) -> Option<i64> {
        self.timestamp.filter(|time| (0..NO_RECORD).contains(time) || high_watermark == self.high_watermark)
    }
}

impl Lag {
    pub(super) fn partition_count(&self) -> usize {
        self.groups.iter().flat_map(|group| &group.topics).map(|topic| topic.partitions.len()).sum()
    }

    fn partitions_mut(&mut self) -> impl Iterator<Item = &mut PartitionLag> {
        self.groups.iter_mut().flat_map(|group| &mut group.topics).flat_map(|topic| &mut topic.partitions)
    }

    /// Takes the timestamps that `previous` has, and returns the offsets whose timestamps are to be looked up.
    fn plan_lookups(&mut self, ends: &ByPartition<i64>, previous: Option<&Lag>) -> ByPartition<Vec<i64>> {
        let lagging = self.partitions_mut().filter(|partition| partition.records.is_some_and(|records| records > 0));
        let positions: Vec<Position> = lagging.map(|partition| partition.position).collect();
        let mut missing = Vec::new();
        for position in positions {
            let Some(&high_watermark) = ends.get(&position.0) else { continue };
            let before = previous.and_then(|previous| previous.times.get(&position));
            let timestamp = before.and_then(|before| before.still_valid(high_watermark));
            if self.times.insert(position, RecordTime { timestamp, high_watermark }).is_none() && timestamp.is_none() {
                missing.push((Reverse((before.is_some(), high_watermark - position.1)), position));
            }
        }
        // Groups that have not moved since the previous reading come first, and then those that lag most.
        missing.sort_unstable();
        self.omitted_lookups = missing.len().saturating_sub(MAX_RECORD_TIMES);
        let mut lookups = ByPartition::<Vec<i64>>::new();
        for (_, (partition, offset)) in missing.into_iter().take(MAX_RECORD_TIMES) {
            lookups.entry(partition).or_default().push(offset);
        }
        lookups
    }

    fn set_seconds(&mut self, found: Vec<(Position, i64)>, now_ms: i64) {
        let mut times = std::mem::take(&mut self.times);
        for (position, timestamp) in found {
            times.entry(position).and_modify(|time| time.timestamp = Some(timestamp));
        }
        for partition in self.partitions_mut() {
            let timestamp = match partition.records {
                Some(0) => Some(NO_RECORD),
                _ => times.get(&partition.position).and_then(|time| time.timestamp),
            };
            // A timestamp in the future, and so `NO_RECORD`, is an age of 0.
            partition.seconds = timestamp.filter(|time| *time >= 0).map(|time| (now_ms - time).max(0) as f64 / 1000.0);
        }
        self.times = times;
    }
}

impl GroupLag {
    /// `states` are those of a share group's partitions.
    fn new(group: GroupSummary, states: &ByPartition<State>, ends: &ByPartition<i64>, image: &Image) -> GroupLag {
        let GroupSummary { id, is_share_group, members, offsets, share_partitions } = group;
        let labels = Labels::new(&[(if is_share_group { "sharegroup" } else { "consumergroup" }, &id)]);
        let mut group = GroupLag { id, labels, is_share_group, members, topics: Vec::new() };
        for (topic, index, offset) in offsets {
            let records = ends.get(&(topic, index)).map(|end| end.saturating_sub(offset).max(0));
            group.push(image, ((topic, index), offset), records);
        }
        for (topic, indexes) in share_partitions {
            for key in indexes.into_iter().map(|index| (topic, index)) {
                let Some(state) = states.get(&key).filter(|state| state.start_offset >= 0) else { continue };
                group.push(image, (key, state.start_offset), ends.get(&key).and_then(|end| share_lag(state, *end)));
            }
        }
        group
    }

    /// The partitions of a topic must be pushed one after the other.
    fn push(&mut self, image: &Image, position: Position, records: Option<i64>) {
        let ((id, index), _) = position;
        if self.topics.last().is_none_or(|topic| topic.id != id) {
            let Some(topic) = image.topic_by_id(id) else { return };
            self.topics.push(TopicLag { id, labels: self.labels.with("topic", &topic.name), partitions: Vec::new() });
        }
        if let Some(topic) = self.topics.last_mut() {
            let labels = topic.labels.with("partition", &index);
            topic.partitions.push(PartitionLag { labels, position, records, seconds: None });
        }
    }
}

/// Takes readings of the lag.
#[derive(Clone)]
pub(super) struct LagReader {
    broker: Arc<Broker>,
    /// The runtime of the request workers.
    workers: Handle,
    /// Held by the thread that reads local logs, so that a hung disk occupies only one.
    reading_logs: Arc<Mutex<()>>,
}

impl LagReader {
    pub(super) fn new(broker: Arc<Broker>, workers: Handle) -> LagReader {
        LagReader { broker, workers, reading_logs: Arc::default() }
    }

    /// One reading; `None` if the node is shutting down.
    pub(super) async fn read(self, previous: Option<Arc<Lag>>) -> Option<Lag> {
        let (read_at, image) = (self.broker.clock.monotonic(), self.broker.topics.image());
        let (coordinator, metadata) = (self.broker.groups.clone(), image.clone());
        let GroupSummaries { groups, omitted_groups, omitted_partitions } =
            spawn::blocking(move || coordinator.summaries(&metadata, MAX_SERIES)).await.ok()?;
        let mut states = self.share_states(&groups).await;
        // After the offsets, so that no offset is ahead of its high watermark.
        let partitions = partitions_of(&groups);
        let leaders = Leaders { broker: &self.broker, connection: Channel::broker_for_lag, timeout: STEP_TIMEOUT };
        let ends = leaders.high_watermarks(&partitions).await;
        let times = HashMap::new();
        let mut lag =
            Lag { read_at, groups: Vec::new(), omitted_groups, omitted_partitions, omitted_lookups: 0, times };
        for group in groups {
            let states = states.remove(&group.id).unwrap_or_default();
            lag.groups.push(GroupLag::new(group, &states, &ends, &image));
        }
        let lookups = lag.plan_lookups(&ends, previous.as_deref());
        let found = self.record_times(lookups).await;
        lag.set_seconds(found, self.broker.clock.now_ms());
        Some(lag)
    }

    /// The state of the share groups' partitions, as far as their coordinators respond.
    async fn share_states(&self, groups: &[GroupSummary]) -> HashMap<GroupId, ByPartition<State>> {
        let mut reads = Vec::new();
        for group in groups.iter().filter(|group| !group.share_partitions.is_empty()) {
            let (broker, id, partitions) = (self.broker.clone(), group.id.clone(), group.share_partitions.clone());
            // Requests use the same connections, and a connection's task stays on the runtime that opened it.
            reads.push(self.workers.spawn(spawn::boxed(async move {
                let states = summaries(&broker, &id, &partitions);
                let states = timeout(STEP_TIMEOUT, states).await.unwrap_or_default();
                let known: ByPartition<State> =
                    states.into_iter().filter_map(|(key, it)| Some((key, it.ok()?))).collect();
                (id, known)
            })));
        }
        join_all(reads).await.into_iter().flatten().collect()
    }

    async fn record_times(&self, lookups: ByPartition<Vec<i64>>) -> Vec<(Position, i64)> {
        let (mut local, mut tiered, mut remote) = (Vec::new(), Vec::new(), ByPartition::new());
        for (key, mut offsets) in lookups {
            if let Some(partition) = led_here(&self.broker, key) {
                for offset in offsets.extract_if(.., |offset| is_remote(&partition, *offset)) {
                    let (reads, partition) = (&self.broker.cold_reads.tiered, partition.clone());
                    tiered.push(async move { ((key, offset), remote_record_time(reads, &partition, offset).await) });
                }
                local.push((key, partition, offsets));
            } else {
                remote.insert(key, offsets);
            }
        }
        let is_reading = self.reading_logs.clone().try_lock_owned().ok().filter(|_| !local.is_empty());
        let reading = is_reading.map(|is_reading| {
            spawn::blocking(move || {
                let mut found = Vec::new();
                for (key, partition, offsets) in local {
                    found.extend(offsets.into_iter().map(|offset| ((key, offset), record_time(&partition, offset))));
                }
                drop(is_reading);
                found
            })
        });
        let local = async { timeout(STEP_TIMEOUT, reading?).await.ok()?.ok() };
        let leaders =
            Leaders { broker: &self.broker, connection: Channel::broker_for_record_times, timeout: STEP_TIMEOUT };
        let (local, mut found, responses) = tokio::join!(local, join_all(tiered), leaders.record_times(&remote));
        found.extend(local.unwrap_or_default());
        for (key, times) in responses {
            found.extend(remote.get(&key).into_iter().flatten().map(|offset| (key, *offset)).zip(times));
        }
        found
    }
}

fn partitions_of(groups: &[GroupSummary]) -> Assignment {
    let mut partitions = Assignment::new();
    for group in groups {
        for (topic, index, _) in &group.offsets {
            partitions.entry(*topic).or_default().insert(*index);
        }
        for (topic, indexes) in &group.share_partitions {
            partitions.entry(*topic).or_default().extend(indexes);
        }
    }
    partitions
}
