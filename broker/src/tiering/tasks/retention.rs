//! `retention.ms` and `retention.bytes` of tiered partitions, which only the leader applies: it commits a higher log start
//! offset to the head. The replicas follow the head, and the sweeper deletes the objects.
//!
//! Only committed objects count, and records that await their upload never expire. The rounds are separate from those of
//! local retention, which must not wait for the object store.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::{StreamExt, stream};
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::controller::tiered::{Advance, Change};
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_storage::{History, Hold, Outlook, Span, StorageError};
use uuid::Uuid;

use crate::broker::Broker;
use crate::coordinator::CommittedOffsets;
use crate::partition::Partition;
use crate::tasks::retention::round::{Round, committed_offsets, hold};
use crate::tiering::heads;
use crate::tiering::{self, Tiering};

const CONCURRENT_LOOKUPS: usize = 8;

/// The partitions in which nothing was nearly due, each with the time until which that holds if it does not change.
#[derive(Default)]
pub(crate) struct Idle(HashMap<(Uuid, i32), (State, i64)>);

/// What the retention of a partition depends on, besides the time.
#[derive(Clone, PartialEq)]
struct State {
    head: Head,
    high_watermark: i64,
    config: Arc<TopicConfig>,
}

/// A led partition that has to be checked.
struct Led {
    partition: Arc<Partition>,
    leader_epoch: i32,
    state: State,
}

/// A partition with its records in both tiers.
struct Checked {
    led: Led,
    history: History,
    outlook: Outlook,
}

impl Checked {
    /// The size of the objects that remain if the log starts at `offset`.
    fn remote_bytes(&self, offset: i64) -> u64 {
        let remains = |span: &&Span| span.end_offset > offset && span.end_offset <= self.led.state.head.end;
        self.history.spans.iter().filter(remains).map(|span| span.bytes).sum()
    }

    fn is_near(&self) -> bool {
        self.outlook.near_until > self.history.log_start
    }

    /// DeleteRecords does not read the manifest, and so leaves the head with too large a size.
    fn has_stale_size(&self) -> bool {
        self.remote_bytes(self.history.log_start) != self.led.state.head.bytes
    }
}

/// Runs one round. Returns false if the groups are not loaded yet.
pub(crate) async fn run(round: &mut Round<'_>, tiering: &Tiering, idle: &mut Idle) -> bool {
    static LOG: LogThrottle = LogThrottle::new();
    let (broker, now_ms) = (round.broker, round.now_ms);
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    let mut checks = stream::iter(changed(broker, idle, now_ms))
        .map(|led| check(tiering, led, now_ms))
        .buffer_unordered(CONCURRENT_LOOKUPS);
    while let Some(checked) = checks.next().await {
        match checked {
            Ok(checked) if checked.is_near() || checked.has_stale_size() => found.push(checked),
            Ok(Checked { led, outlook, .. }) => {
                idle.0.insert((led.partition.topic_id(), led.partition.index()), (led.state, outlook.look_at_ms));
            }
            Err(failure) => failures.push(failure),
        }
    }
    let near: Vec<_> = found.iter().filter(|it| it.is_near()).map(|it| it.led.partition.clone()).collect();
    let committed = committed_offsets(broker, &near).await;
    if let Some(committed) = &committed {
        failures.extend(expire(round, tiering, &found, committed).await);
    }
    if let Some((partition, error)) = failures.first()
        && LOG.is_due(broker.clock.coarse_ms())
    {
        tracing::warn!(
            topic = %partition.topic(), partition = partition.index(), partitions = failures.len(), %error,
            "cannot enforce retention in tiered storage"
        );
    }
    committed.is_some()
}

/// The led tiered partitions that have changed, or whose time has come. Reads only memory.
fn changed(broker: &Broker, idle: &mut Idle, now_ms: i64) -> Vec<Led> {
    let (registry, mut before) = (broker.topics.registry(), std::mem::take(&mut idle.0));
    let tiered = &registry.image.tiered;
    let mut found = Vec::new();
    if tiered.owner.fenced {
        return found;
    }
    for partition in tiered.topics().filter_map(|id| registry.topic_by_id(id)).flat_map(|topic| topic.partitions()) {
        let (key, leader_epoch) = ((partition.topic_id(), partition.index()), partition.leader_epoch());
        let (config, head) = (partition.topic_config(), tiered.head(key.0, key.1).cloned().unwrap_or_default());
        let is_limited = config.delete && (config.retention_ms >= 0 || config.retention_bytes >= 0);
        if !config.remote.enabled || !partition.is_leader() || (!is_limited && head.log_start == 0) {
            continue;
        }
        let state = State { head, high_watermark: partition.log().high_watermark(), config };
        match before.remove(&key).filter(|(known, until_ms)| *known == state && now_ms < *until_ms) {
            Some(unchanged) => drop(idle.0.insert(key, unchanged)),
            None => found.push(Led { partition: partition.clone(), leader_epoch, state }),
        }
    }
    found
}

async fn check(tiering: &Tiering, led: Led, now_ms: i64) -> Result<Checked, (Arc<Partition>, String)> {
    match history(tiering, &led.partition, &led.state).await {
        Ok(history) => {
            let (outlook, _) = history.expiry(&led.state.config.shared_log(), now_ms, &Hold::NONE);
            Ok(Checked { led, history, outlook })
        }
        Err(error) => Err((led.partition, error)),
    }
}

async fn history(tiering: &Tiering, partition: &Partition, state: &State) -> Result<History, String> {
    let head = &state.head;
    let mut history = History { log_start: head.log_start, ..History::default() };
    if head.is_empty() {
        history.log_start = head.log_start.max(partition.log().log_start_offset());
    } else {
        let view = tiering::view(partition.topic_id(), partition.index(), head);
        let view = view.ok_or("the manifest id in the metadata is not of this release's format")?;
        let segments = tiering.remote.segments(view).await.map_err(|error| error.to_string())?;
        history.spans.extend(segments.iter().map(|segment| Span {
            end_offset: segment.end_offset,
            bytes: segment.bytes,
            newest_ms: if segment.max_timestamp < 0 { segment.written_ms } else { segment.max_timestamp },
        }));
    }
    let added = partition.on_disk_thread(|| add_local(partition, state, &mut history)).await;
    added.map(|()| history).map_err(|error| error.to_string())
}

/// Adds the local records after the tiered ones. They may expire only if they will never be uploaded.
fn add_local(partition: &Partition, state: &State, history: &mut History) -> Result<(), StorageError> {
    let (log, from) = (partition.log(), state.head.end.max(history.log_start));
    history.later_bytes = log.untiered_bytes(from)?;
    if !state.config.remote.copy_disabled {
        return Ok(());
    }
    let segments = log.local_segments()?.into_iter().filter(|segment| segment.end_offset > from);
    for segment in segments.take_while(|segment| segment.end_offset <= state.high_watermark) {
        // The first one may be partly tiered.
        let later_bytes = log.untiered_bytes(segment.end_offset)?;
        let bytes = history.later_bytes.saturating_sub(later_bytes);
        history.spans.push(Span { end_offset: segment.end_offset, bytes, newest_ms: segment.newest_ms });
        history.later_bytes = later_bytes;
    }
    Ok(())
}

/// Commits the new log start offsets, reports what groups lose, and returns the failures.
async fn expire(
    round: &mut Round<'_>,
    tiering: &Tiering,
    found: &[Checked],
    committed: &CommittedOffsets,
) -> Vec<(Arc<Partition>, String)> {
    let offsets_of = |partition: &Partition| {
        committed.get(&(partition.topic().clone(), partition.index())).map_or(&[][..], Vec::as_slice)
    };
    let (mut advances, mut expiring) = (Vec::new(), Vec::new());
    for checked in found {
        let Checked { led: Led { partition, leader_epoch, state }, history, outlook } = checked;
        // A slow store leaves time for an operator to raise the limits.
        if partition.topic_config() != state.config {
            continue;
        }
        let hold = hold(&state.config, offsets_of(partition), history.log_start);
        let (_, retained) = history.expiry(&state.config.shared_log(), round.now_ms, &hold);
        round.note_held(partition, retained.held_bytes);
        let offset = retained.dropped.last().map_or(history.log_start, |last| last.end_offset);
        round.warn_ahead(partition, *outlook, offset, offsets_of(partition));
        if offset > history.log_start || checked.has_stale_size() {
            let bytes = Some(checked.remote_bytes(offset));
            let change = Change::LogStart { offset, generation: state.head.generation, bytes };
            let (topic, index) = (partition.topic_id(), partition.index());
            advances.push(Advance { topic, partition: index, leader_epoch: *leader_epoch, change });
            expiring.push((partition, history.log_start, retained.dropped));
        }
    }
    let results = heads::propose(round.broker, &advances).await;
    let mut failures = Vec::new();
    for ((partition, start_before, dropped), result) in expiring.into_iter().zip(results) {
        if let Err(error) = result {
            failures.push((partition.clone(), error.to_string()));
        } else if let Some(last) = dropped.last() {
            let bytes: u64 = dropped.iter().map(|span| u64::from(span.bytes)).sum();
            tiering.expired_bytes.fetch_add(bytes, Relaxed);
            tracing::info!(
                topic = %partition.topic(), partition = partition.index(), from = start_before, until = last.end_offset,
                bytes, reason = ?last.reason, "retention deleted records of a tiered partition"
            );
            round.report_lost(partition, start_before..last.end_offset, offsets_of(partition));
        }
    }
    failures
}
