//! `retention.ms` and `retention.bytes` of tiered partitions, which only the leader applies: it commits a higher log start
//! offset to the head. The replicas follow the head, and the sweeper deletes the objects.
//!
//! Only committed objects count, and records that await their upload never expire. The rounds are separate from those of
//! local retention, which must not wait for the object store.

mod oldest;

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::{StreamExt, stream};
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::controller::tiered::{Advance, Change};
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_broker_core::retention::Policy;
use jackdaw_storage::{History, Hold, LocalSegment, Outlook, Retained, Span, StorageError};
use uuid::Uuid;

use super::bucket;
use crate::broker::Broker;
use crate::coordinator::{CommittedOffset, CommittedOffsets};
use crate::partition::Partition;
use crate::tasks::retention::round::{Round, committed_offsets, hold, next_local_record};
use crate::tasks::retention::safeguards;
use crate::tasks::retention::unread_loss::{positions_in, skip_markers};
use crate::tiering::heads;
use crate::tiering::{self, Tiering};
use oldest::Oldest;

const CONCURRENT_LOOKUPS: usize = 8;

/// The led partitions as of the last round, each with the time until which nothing is nearly due if it does not change.
#[derive(Default)]
pub(crate) struct Idle(HashMap<(Uuid, i32), Known>);

struct Known {
    leader_epoch: i32,
    state: State,
    oldest: Oldest,
    until_ms: i64,
}

impl Idle {
    fn keep(&mut self, led: Led, until_ms: i64) {
        let Led { partition, leader_epoch, state, oldest } = led;
        self.0.insert((partition.topic_id(), partition.index()), Known { leader_epoch, state, oldest, until_ms });
    }
}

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
    oldest: Oldest,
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
        let Oldest { spans, later_bytes, .. } = &self.led.oldest;
        later_bytes + spans.iter().filter(|span| span.end_offset > offset).map(|span| span.bytes).sum::<u64>()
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
    let mut checks = stream::iter(changed(broker, tiering, idle, now_ms))
        .map(|led| check(tiering, led, now_ms))
        .buffer_unordered(CONCURRENT_LOOKUPS);
    while let Some(checked) = checks.next().await {
        match checked {
            Ok(checked) if checked.is_near() || checked.has_stale_size() => found.push(checked),
            Ok(Checked { led, outlook, .. }) => idle.keep(led, outlook.look_at_ms),
            Err(failure) => failures.push(failure),
        }
    }
    let near: Vec<_> = found.iter().filter(|it| it.is_near()).map(|it| it.led.partition.clone()).collect();
    let mut committed = committed_offsets(broker, &near).await;
    if let Some(committed) = &mut committed {
        let advanced: Vec<_> =
            stream::iter(Vec::from_iter(found.iter().map(|it| after_markers(tiering, it, committed))))
                .buffer_unordered(CONCURRENT_LOOKUPS)
                .collect()
                .await;
        *committed = advanced.into_iter().flatten().collect();
        failures.extend(expire(round, tiering, &found, committed).await);
    }
    found.into_iter().for_each(|checked| idle.keep(checked.led, i64::MIN));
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
fn changed(broker: &Broker, tiering: &Tiering, idle: &mut Idle, now_ms: i64) -> Vec<Led> {
    let (registry, mut before) = (broker.topics.registry(), std::mem::take(&mut idle.0));
    let tiered = &registry.image.tiered;
    let mut found = Vec::new();
    if !bucket::may_delete(broker, tiering) {
        return found;
    }
    for partition in tiered.topics().filter_map(|id| registry.topic_by_id(id)).flat_map(|topic| topic.partitions()) {
        let (key, leader_epoch) = ((partition.topic_id(), partition.index()), partition.leader_epoch());
        let (config, head) = (partition.topic_config(), tiered.head(key.0, key.1).cloned().unwrap_or_default());
        let is_limited = config.delete && (config.retention_ms >= 0 || config.retention_bytes >= 0);
        if !config.remote.enabled
            || !partition.is_leader()
            || (!is_limited && head.log_start == 0)
            || registry.image.mirrors.may_rewind(key.0, key.1)
        {
            continue;
        }
        let state = State { head, high_watermark: partition.log().high_watermark(), config };
        // Other settings or another leader may have replaced the objects.
        let is_valid =
            |known: &Known| known.leader_epoch == leader_epoch && Arc::ptr_eq(&known.state.config, &state.config);
        match before.remove(&key).filter(is_valid) {
            Some(known) if known.state == state && now_ms < known.until_ms => drop(idle.0.insert(key, known)),
            known => {
                let oldest = known.map(|known| known.oldest).unwrap_or_default();
                found.push(Led { partition: partition.clone(), leader_epoch, state, oldest });
            }
        }
    }
    found
}

async fn check(tiering: &Tiering, mut led: Led, now_ms: i64) -> Result<Checked, (Arc<Partition>, String)> {
    match history(tiering, &mut led, now_ms).await {
        Ok(history) => {
            let (outlook, _) = history.expiry(&led.state.config.shared_log(), now_ms, &Hold::NONE);
            Ok(Checked { led, history, outlook })
        }
        Err(error) => Err((led.partition, error)),
    }
}

/// The partition's records, with single spans at least up to the first that is not nearly due.
async fn history(tiering: &Tiering, led: &mut Led, now_ms: i64) -> Result<History, String> {
    let (partition, state, oldest) = (&led.partition, &led.state, &mut led.oldest);
    let head = &state.head;
    let log_start = head.log_start.max(if head.is_empty() { partition.log().log_start_offset() } else { 0 });
    let mut local = History { log_start, ..History::default() };
    partition.on_disk_thread(|| add_local(partition, state, &mut local)).await.map_err(|error| error.to_string())?;
    if head.is_empty() {
        *oldest = Oldest::default();
        return Ok(local);
    }
    let view = tiering::view(partition.topic_id(), partition.index(), head);
    let view = view.ok_or("the manifest id in the metadata is not of this release's format")?;
    let local_bytes = local.later_bytes + local.spans.iter().map(|span| span.bytes).sum::<u64>();
    oldest.update(&tiering.remote, view).await.map_err(|error| error.to_string())?;
    while let Some(end) = oldest.end().filter(|end| *end < head.end) {
        let history = History { log_start, spans: oldest.spans.clone(), later_bytes: oldest.later_bytes + local_bytes };
        if history.expiry(&state.config.shared_log(), now_ms, &Hold::NONE).0.near_until < end {
            return Ok(history);
        }
        oldest.extend(&tiering.remote, view).await.map_err(|error| error.to_string())?;
    }
    Ok(History { spans: [oldest.spans.as_slice(), local.spans.as_slice()].concat(), ..local })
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
        let LocalSegment { end_offset, newest_ms, written_ms, .. } = segment;
        history.spans.push(Span { end_offset, bytes, newest_ms, written_ms });
        history.later_bytes = later_bytes;
    }
    Ok(())
}

/// The partition's entry of `committed`, with each offset that retention nears advanced over the markers that follow it.
async fn after_markers(
    tiering: &Tiering,
    checked: &Checked,
    committed: &CommittedOffsets,
) -> Option<(TopicPartition, Vec<CommittedOffset>)> {
    let (partition, log_start) = (&checked.led.partition, checked.history.log_start);
    let (key, committed) =
        committed.get_key_value(&TopicPartition::new(partition.topic().clone(), partition.index()))?;
    let mut next_records = HashMap::new();
    for offset in positions_in(committed, log_start..checked.outlook.near_until) {
        next_records.extend(next_record(tiering, &checked.led, offset).await.map(|next| (offset, next)));
    }
    Some((key.clone(), skip_markers(committed, log_start, &next_records)))
}

/// [`next_local_record`] over both tiers.
async fn next_record(tiering: &Tiering, Led { partition, state, .. }: &Led, offset: i64) -> Option<i64> {
    if offset < partition.log().local_start_offset() {
        let view = tiering::view(partition.topic_id(), partition.index(), &state.head)?;
        if let Some(record) = tiering.remote.first_record_from(view, offset).await.ok()? {
            return Some(record.offset);
        }
    }
    // If the objects end before the local log starts, the records in between are unknown.
    let from = offset.max(state.head.end.min(partition.log().local_start_offset()));
    let is_local = || from >= partition.log().local_start_offset();
    partition.on_disk_thread(|| next_local_record(partition, from).filter(|_| is_local())).await
}

/// Commits the new log start offsets, reports what groups lose, and returns the failures.
async fn expire(
    round: &mut Round<'_>,
    tiering: &Tiering,
    found: &[Checked],
    committed: &CommittedOffsets,
) -> Vec<(Arc<Partition>, String)> {
    let offsets_of = |partition: &Partition| {
        committed.get(&TopicPartition::new(partition.topic().clone(), partition.index())).map_or(&[][..], Vec::as_slice)
    };
    let broker = round.broker;
    let now_ms = round.now_ms;
    let others = safeguards::other_brokers(broker, now_ms, found.iter().any(|it| it.outlook.is_due)).await;
    let (mut advances, mut expiring) = (Vec::new(), Vec::new());
    let mut failures = Vec::new();
    for checked in found {
        let Checked { led: Led { partition, leader_epoch, state, .. }, history, outlook } = checked;
        // A slow store leaves time for an operator to raise the limits.
        if partition.topic_config() != state.config {
            continue;
        }
        let hold = hold(&state.config, offsets_of(partition), history.log_start);
        let (_, mut retained) = history.expiry(&state.config.shared_log(), now_ms, &hold);
        round.note_held(partition, retained.held_bytes);
        let end_of = |retained: &Retained| retained.dropped.last().map_or(history.log_start, |last| last.end_offset);
        let expired_end = |policy: Policy, now_ms| {
            Ok::<_, Infallible>(end_of(&history.expiry(&policy.log_config(), now_ms, &Hold::NONE).1))
        };
        let Ok(verdict) = others.judge(&state.config, end_of(&retained), now_ms, expired_end);
        let offset = verdict.end;
        retained.dropped.retain(|span| span.end_offset <= offset);
        match verdict.objection {
            Some(objection) => round.note_suspended(partition, objection),
            None => round.warn_ahead(partition, *outlook, offset, offsets_of(partition)),
        }
        safeguards::note_check(broker, partition, now_ms);
        let set_aside = || safeguards::set_aside(broker, partition, &state.config, offset, now_ms);
        if offset > partition.log().local_start_offset()
            && let Err(error) = partition.on_disk_thread(set_aside).await
        {
            failures.push((partition.clone(), error.to_string()));
            continue;
        }
        if offset > history.log_start || checked.has_stale_size() {
            let bytes = Some(checked.remote_bytes(offset));
            let change = Change::LogStart { offset, generation: state.head.generation, bytes };
            let (topic, index) = (partition.topic_id(), partition.index());
            advances.push(Advance { topic, partition: index, leader_epoch: *leader_epoch, change });
            expiring.push((partition, history.log_start, retained.dropped));
        }
    }
    let results = heads::propose(round.broker, &advances).await;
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
