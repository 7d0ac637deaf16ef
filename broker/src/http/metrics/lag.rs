//! Reads the lag of the groups that this broker coordinates: their offsets, then the high watermarks from the leaders, then
//! the timestamps of the oldest unread records.
//!
//! A timestamp is read from the log once and kept while a group stays at that offset, so an idle log is not read again.

mod selection;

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
use selection::{Offset, Progress, Sums};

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
    /// Each topic counts once for each of its groups, like each partition.
    pub(super) omitted_topics: usize,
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
    pub(super) labels: Labels,
    pub(super) sums: Sums,
    /// Those that fit into the limit.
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
    /// Computes the lag of all groups, and keeps the series that fit. `states` are those of the share groups' partitions.
    fn new(
        read_at: Duration,
        summaries: GroupSummaries,
        states: &HashMap<GroupId, ByPartition<State>>,
        ends: &ByPartition<i64>,
        image: &Image,
    ) -> Lag {
        let GroupSummaries { groups: mut summaries, omitted_groups, omitted_partitions } = summaries;
        // This order breaks ties, so that consecutive scrapes keep the same series.
        summaries.sort_unstable_by(|one, other| (one.members == 0, &one.id).cmp(&(other.members == 0, &other.id)));
        let (mut groups, mut topics) = (Vec::new(), Vec::new());
        for summary in summaries {
            let (id, is_share_group, members) = (summary.id.clone(), summary.is_share_group, summary.members);
            let consumed = offsets_of(summary, states.get(&id), ends).filter(|(_, partitions)| !partitions.is_empty());
            let (group, has_members) = (groups.len(), members > 0);
            topics.extend(consumed.map(|(topic, partitions)| Progress { group, has_members, topic, partitions }));
            let labels = Labels::new(&[(if is_share_group { "sharegroup" } else { "consumergroup" }, &id)]);
            groups.push(GroupLag { id, labels, is_share_group, members, topics: Vec::new() });
        }
        let mut omitted_partitions = omitted_partitions + topics.iter().map(|it| it.partitions.len()).sum::<usize>();
        let omitted_topics = topics.len().saturating_sub(MAX_SERIES);
        for (progress, sums) in selection::select(topics, MAX_SERIES) {
            omitted_partitions -= progress.partitions.len();
            let group = &mut groups[progress.group];
            group.topics.extend(TopicLag::new(&group.labels, &progress, sums, image));
        }
        let times = HashMap::new();
        Lag { read_at, groups, omitted_groups, omitted_topics, omitted_partitions, omitted_lookups: 0, times }
    }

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

impl TopicLag {
    fn new(group: &Labels, progress: &Progress, sums: Sums, image: &Image) -> Option<TopicLag> {
        let labels = group.with("topic", &image.topic_by_id(progress.topic)?.name);
        let partition = |&Offset { index, offset, records }: &Offset| PartitionLag {
            labels: labels.with("partition", &index),
            position: ((progress.topic, index), offset),
            records,
            seconds: None,
        };
        let partitions = progress.partitions.iter().map(partition).collect();
        Some(TopicLag { labels, sums, partitions })
    }
}

/// A group's offsets and their lag, by topic.
fn offsets_of(
    group: GroupSummary,
    states: Option<&ByPartition<State>>,
    ends: &ByPartition<i64>,
) -> impl Iterator<Item = (Uuid, Vec<Offset>)> {
    let committed = group.offsets.into_iter().map(move |(topic, partitions)| {
        let offset = |(index, offset): (i32, i64)| Offset {
            index,
            offset,
            records: ends.get(&(topic, index)).map(|end| end.saturating_sub(offset).max(0)),
        };
        (topic, partitions.into_iter().map(offset).collect())
    });
    let shared = group.share_partitions.into_iter().map(move |(topic, indexes)| {
        let offset = |index| {
            let state = states?.get(&(topic, index)).filter(|state| state.start_offset >= 0)?;
            let records = ends.get(&(topic, index)).and_then(|end| share_lag(state, *end));
            Some(Offset { index, offset: state.start_offset, records })
        };
        (topic, indexes.into_iter().filter_map(offset).collect())
    });
    committed.chain(shared)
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
        // The steps that visit every offset run on other threads, because this one also serves the health checks.
        let copy = move || {
            let summaries = coordinator.summaries(&metadata);
            (partitions_of(&summaries.groups), summaries)
        };
        let (partitions, summaries) = spawn::blocking(copy).await.ok()?;
        let states = self.share_states(&summaries.groups).await;
        // After the offsets, so that no offset is ahead of its high watermark.
        let leaders = Leaders { broker: &self.broker, connection: Channel::broker_for_lag, timeout: STEP_TIMEOUT };
        let ends = leaders.high_watermarks(&partitions).await;
        let compute = move || (Lag::new(read_at, summaries, &states, &ends, &image), ends);
        let (mut lag, ends) = spawn::blocking(compute).await.ok()?;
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
        for (topic, offsets) in &group.offsets {
            partitions.entry(*topic).or_default().extend(offsets.iter().map(|(index, _)| index));
        }
        for (topic, indexes) in &group.share_partitions {
            partitions.entry(*topic).or_default().extend(indexes);
        }
    }
    partitions
}
