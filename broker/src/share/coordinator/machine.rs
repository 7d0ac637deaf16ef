//! How the runtime drives the share coordinator's state machine.

use std::convert::Infallible;
use std::sync::Arc;

use arc_swap::ArcSwap;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::SHARE_GROUP_STATE;
use jackdaw_broker_core::share::coordinator::records::Record;
use jackdaw_broker_core::share::coordinator::{Shard, StateConfig, Step};
use jackdaw_broker_core::share::state::StateError;
use jackdaw_protocol::records::{Batch, BatchBuilder, BatchError, Codec};

use crate::coordinator::batches;
use crate::coordinator::limit_warning::Full;
use crate::coordinator::load::{self, Entry};
use crate::coordinator::machine::{Machine, ReleaseContext, Unserved};
use crate::partition::Partition;

/// What the partitions of `__share_group_state` share.
pub(crate) struct Outside {
    /// The metadata that was followed last.
    pub(super) image: ArcSwap<Image>,
    pub(super) full: Full,
}

impl From<Unserved> for StateError {
    fn from(why: Unserved) -> StateError {
        match why {
            Unserved::Loading => StateError::LoadInProgress,
            Unserved::Unavailable(why) => StateError::NotAvailable(why),
            Unserved::NotHere => StateError::NotCoordinator,
        }
    }
}

impl Machine for Shard {
    const TOPIC: &'static str = SHARE_GROUP_STATE;
    type Config = StateConfig;
    type Effects = Vec<Record>;
    type Step<'a> = Step<'a>;
    type Timer = Infallible;
    type PerShard = ();
    type Outside = Outside;
    type Error = StateError;

    fn written_up_to(end_offset: i64) -> Shard {
        Shard::written_up_to(end_offset)
    }

    /// An unreadable record stops the partition, because forgotten state would skip or repeat records.
    fn apply(&mut self, batch: &Batch) -> Result<(), String> {
        let mut result = Ok(());
        load::each(batch, |entry| {
            let Entry::Record(offset, record) = entry else { return };
            match Record::decode(record.key.unwrap_or_default(), record.value) {
                Ok(Some(known)) => self.replay(known, offset),
                Ok(None) => {}
                Err(error) => result = Err(format!("the record at offset {offset}: {error}")),
            }
        })?;
        result
    }

    fn attach(&mut self, outside: &Outside) {
        Shard::attach(self, &outside.full.budget);
    }

    fn resume(&mut self, step: &mut Step<'_>) {
        Shard::resume(self, step);
    }

    fn depends_on(&self, _: &str) -> i64 {
        self.end_offset()
    }

    /// Share state does not expire, but old snapshots are replaced. The oldest come first, so no position is needed.
    fn expire(&mut self, _: Option<Arc<str>>, most: usize, step: &mut Step<'_>) -> Option<Arc<str>> {
        self.renew_snapshots(most, step).then(Arc::default)
    }

    fn config(config: &Arc<Config>, partition: &Partition, outside: &Outside) -> StateConfig {
        StateConfig {
            updates_per_snapshot: config.share_coordinator.updates_per_snapshot,
            max_record_bytes: batches::max_bytes(partition).saturating_sub(batches::BATCH_OVERHEAD),
            image: outside.image.load_full(),
        }
    }

    fn expire_every_ms(config: &Config) -> u64 {
        config.share_coordinator.cold_snapshot_interval_ms
    }

    fn commit_timeout_ms(config: &Config) -> u64 {
        config.share_coordinator.write_timeout_ms
    }

    fn codec(config: &Config) -> Codec {
        u8::try_from(config.share_coordinator.compression_codec).ok().and_then(Codec::from_id).unwrap_or(Codec::None)
    }

    fn step<'a>(now_ms: i64, config: &'a StateConfig, records: &'a mut Vec<Record>) -> Step<'a> {
        Step { now_ms, config, records }
    }

    fn has_records(&self, records: &Vec<Record>) -> bool {
        !records.is_empty()
    }

    fn batches(
        &mut self,
        records: &Vec<Record>,
        now_ms: i64,
        codec: Codec,
        max_bytes: usize,
    ) -> Result<Vec<Batch>, BatchError> {
        batches::pack(records.iter().map(Record::encode), now_ms, &BatchBuilder::new(codec), max_bytes)
    }

    fn written(&mut self, records: &Vec<Record>, end_offset: i64, _: i64) {
        Shard::written(self, records, end_offset);
    }

    fn timers(_: &mut Vec<Record>) -> impl Iterator<Item = (Infallible, Option<u64>)> {
        std::iter::empty()
    }

    fn release(&self, _: Vec<Record>, _: ReleaseContext<'_, Shard>) {}

    fn owner(timer: &Infallible) -> &str {
        match *timer {}
    }

    fn fired(&mut self, timer: &Infallible, _: &mut Step<'_>) {
        match *timer {}
    }
}
