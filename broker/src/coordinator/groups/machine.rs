//! How the runtime drives the machine of groups.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use arc_swap::ArcSwap;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::group::effects::{Job, JobKind};
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::group::shard::Shard;
use jackdaw_broker_core::group::{
    Answer, Effects, Environment, GroupConfig, GroupError, GroupId, JoinRefused, Step, TimerKey, Token, limits,
};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::records::{Batch, BatchBuilder, BatchError, Codec};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::eviction::Pressure;
use super::holders::Rejections;
use crate::coordinator::batches;
use crate::coordinator::limit_warning::Full;
use crate::coordinator::load::{self, Entry};
use crate::coordinator::machine::{Machine, ReleaseContext, Unserved};
use crate::coordinator::shards::Cell;
use crate::partition::Partition;

/// The least that a new group waits for its first members, whatever `group.initial.rebalance.delay.ms` says: those that
/// start together share the first generation.
const FIRST_JOIN_MS: u64 = 25;

/// What the shards of all partitions share.
pub(crate) struct Outside {
    pub(super) full: Full,
    pub(super) rejections: Rejections,
    pub(super) pressure: Pressure,
    /// It is replaced before the shards are notified of changed topics.
    pub(super) image: ArcSwap<Image>,
    members: Arc<AtomicUsize>,
    assignments: JobQueue,
    regexes: JobQueue,
}

/// The offloaded work of one kind. A group has at most one job of each kind in flight.
#[derive(Default)]
pub(super) struct JobQueue {
    pub(super) jobs: Mutex<VecDeque<(Arc<Cell<Shard>>, Job)>>,
    pub(super) added: Notify,
}

impl Outside {
    pub(super) fn new(full: Full) -> Outside {
        Outside {
            full,
            rejections: Rejections::default(),
            pressure: Pressure::default(),
            image: ArcSwap::default(),
            members: Arc::default(),
            assignments: JobQueue::default(),
            regexes: JobQueue::default(),
        }
    }

    pub(super) fn queue(&self, kind: JobKind) -> &JobQueue {
        match kind {
            JobKind::Assignment => &self.assignments,
            JobKind::Regex => &self.regexes,
        }
    }
}

/// An answer of the machine and what must be durable before it is given.
pub(crate) struct Released {
    pub(super) answer: Answer,
    pub(super) until: i64,
}

/// Logs `error` if a limit caused it, because the client gets only a code.
pub(super) fn log_if_limit(outside: &Outside, group: &str, error: &GroupError) {
    match error {
        GroupError::TooManyGroups => outside.full.log_rejection(group, error),
        GroupError::OverBudget(error) => outside.full.log_over_budget(group, error),
        GroupError::RecordTooLarge { .. } => return outside.full.log_too_large(group, error),
        _ => return,
    }
    outside.rejections.report(group, error);
}

impl From<Unserved> for GroupError {
    fn from(why: Unserved) -> GroupError {
        match why {
            Unserved::Loading => GroupError::LoadInProgress,
            Unserved::Unavailable(why) => GroupError::NotAvailable(why),
            Unserved::NotHere => GroupError::NotCoordinator,
        }
    }
}

impl Machine for Shard {
    const TOPIC: &'static str = CONSUMER_OFFSETS;
    type Config = GroupConfig;
    type Effects = Effects;
    type Step<'a> = Step<'a>;
    type Timer = TimerKey;
    /// Requests that are parked.
    type PerShard = HashMap<Token, oneshot::Sender<Released>>;
    type Outside = Outside;
    type Error = GroupError;

    fn written_up_to(end_offset: i64) -> Shard {
        Shard::written_up_to(end_offset)
    }

    /// Records of unknown types are skipped, as in Kafka. Unreadable records are skipped with a warning, so that the other
    /// groups of the partition stay available.
    fn apply(&mut self, batch: &Batch) -> Result<(), String> {
        let header = batch.header();
        let (producer_id, is_transactional) = (header.producer_id(), header.is_transactional());
        load::each(batch, |entry| match entry {
            Entry::End(committed) => {
                let groups = self.end_transaction(producer_id, committed);
                groups.iter().for_each(|group| self.was_read(group, header.last_offset() + 1));
            }
            Entry::Record(offset, record) => match Record::decode(record.key.unwrap_or_default(), record.value) {
                Ok(Some(known)) if is_transactional => {
                    self.replay_stored_transactional(producer_id, known, record.value)
                }
                Ok(Some(known)) => {
                    let group = known.group().clone();
                    let is_modern = matches!(known, Record::Modern(_));
                    if let Err(error) = self.replay_stored(known, record.value) {
                        tracing::warn!(offset, %error, "skipping an unreadable record in __consumer_offsets");
                    }
                    if is_modern {
                        self.modern_record_was_written_at(&group, header.max_timestamp());
                    }
                    self.was_read(&group, offset + 1);
                }
                Ok(None) => {
                    if let Err(error) = self.replay_saved_offset(record.key.unwrap_or_default(), record.value) {
                        tracing::warn!(offset, %error, "skipping an unreadable record in __consumer_offsets");
                    }
                }
                Err(error) => {
                    tracing::warn!(offset, %error, "skipping an unreadable record in __consumer_offsets");
                }
            },
        })
    }

    fn attach(&mut self, outside: &Outside) {
        Shard::attach(self, &outside.full.budget);
    }

    fn resume(&mut self, step: &mut Step<'_>) {
        Shard::resume(self, step);
    }

    fn depends_on(&self, group: &str) -> i64 {
        Shard::depends_on(self, group)
    }

    fn expire(&mut self, after: Option<GroupId>, most: usize, step: &mut Step<'_>) -> Option<GroupId> {
        Shard::expire(self, after, most, step)
    }

    fn needs_confirmation(error: &GroupError) -> bool {
        error.depends_on_group_state()
    }

    fn config(config: &Arc<Config>, partition: &Partition, outside: &Outside) -> GroupConfig {
        GroupConfig {
            initial_rebalance_delay_ms: (config.group_initial_rebalance_delay_ms.max(0) as u64).max(FIRST_JOIN_MS),
            min_session_timeout_ms: config.group_min_session_timeout_ms,
            max_session_timeout_ms: config.group_max_session_timeout_ms,
            max_size: config.group_max_size.min(limits::MAX_MEMBERS),
            offset_metadata_max_bytes: config.offset_metadata_max_bytes,
            offsets_retention_ms: i64::from(config.offsets_retention_minutes) * 60_000,
            max_record_bytes: batches::max_bytes(partition).saturating_sub(batches::BATCH_OVERHEAD),
            environment: Environment {
                broker: config.clone(),
                image: outside.image.load_full(),
                members: outside.members.clone(),
                has_min_isr: partition.has_min_isr(),
            },
        }
    }

    fn expire_every_ms(config: &Config) -> u64 {
        config.offsets_retention_check_interval_ms
    }

    fn codec(config: &Config) -> Codec {
        u8::try_from(config.offsets_topic_compression_codec).ok().and_then(Codec::from_id).unwrap_or(Codec::None)
    }

    fn step<'a>(now_ms: i64, config: &'a GroupConfig, effects: &'a mut Effects) -> Step<'a> {
        Step { now_ms, config, effects }
    }

    fn has_records(&self, effects: &Effects) -> bool {
        !effects.records.is_empty() || self.has_unwritten_offsets()
    }

    fn batches(
        &mut self,
        effects: &Effects,
        now_ms: i64,
        codec: Codec,
        max_bytes: usize,
    ) -> Result<Vec<Batch>, BatchError> {
        if self.has_unwritten_offsets() {
            return batches::pack(self.take_records(&effects.records), now_ms, &BatchBuilder::new(codec), max_bytes);
        }
        let records = effects.records.iter().map(|record| (record.key(), self.stored_value(record)));
        batches::pack(records, now_ms, &BatchBuilder::new(codec), max_bytes)
    }

    fn written(&mut self, effects: &Effects, end_offset: i64, acknowledged: i64) {
        for record in &effects.records {
            Shard::written(self, record.group(), end_offset);
            if !matches!(record, Record::Offset { .. }) {
                self.stored(record.group(), end_offset);
            }
        }
        self.all_written(end_offset, acknowledged);
    }

    fn timers(effects: &mut Effects) -> impl Iterator<Item = (TimerKey, Option<u64>)> {
        effects.timers.drain(..).map(|change| (change.key, change.after_ms))
    }

    fn release(&self, effects: Effects, place: ReleaseContext<'_, Shard>) {
        place.outside.pressure.check(self, place.key, &place.outside.full.budget);
        for job in effects.jobs {
            let queue = place.outside.queue(job.kind());
            queue.jobs.lock().push_back((place.cell.clone(), job));
            queue.added.notify_one();
        }
        for (token, answer) in effects.replies {
            let until = match &answer {
                Answer::Join(_) => self.depends_on(place.key),
                Answer::Sync(_) => self.assignment_depends_on(place.key),
            };
            if let Answer::Join(Err(JoinRefused { error, .. })) | Answer::Sync(Err(error)) = &answer {
                log_if_limit(place.outside, place.key, error);
            }
            if let Some(parked) = place.per_shard.remove(&token) {
                // Nobody listens if the connection is gone.
                let _ = parked.send(Released { answer, until });
            }
        }
    }

    fn owner(timer: &TimerKey) -> &str {
        &timer.group
    }

    fn fired(&mut self, timer: &TimerKey, step: &mut Step<'_>) {
        self.timer_fired(timer, step);
    }
}
