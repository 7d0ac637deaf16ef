//! What the runtime asks of a machine that lives in one partition of an internal topic.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use jackdaw_broker_core::config::Config;
use jackdaw_protocol::records::{Batch, BatchError, Codec};

use super::shards::Cell;
use crate::partition::Partition;

/// A pure machine whose memory is the records of one partition: groups, transactions or share state.
///
/// Its verbs change memory at once and write into the effects of a step what is to happen outside.
pub(crate) trait Machine: Default + Send + 'static {
    /// The topic that its partitions are of.
    const TOPIC: &'static str;
    /// Its settings.
    type Config;
    /// What a step asks the outside to do.
    type Effects: Default;
    /// What a step may use.
    type Step<'a>;
    /// A timer's name.
    type Timer: Clone + Debug + Eq + Hash + Ord + Send;
    /// What is kept beside the machine of one partition, and goes with it.
    type PerShard: Default + Send;
    /// What the machines of all partitions share outside.
    type Outside: Send + Sync;
    /// Why a verb is refused.
    type Error: From<Unserved> + Send + 'static;

    /// A machine of a log that ends at this offset.
    fn written_up_to(end_offset: i64) -> Self;
    /// Takes in a batch of the log.
    fn apply(&mut self, batch: &Batch) -> Result<(), String>;
    /// Charges the loaded state to the budget that all partitions share.
    fn attach(&mut self, outside: &Self::Outside);
    /// Everything is loaded.
    fn resume(&mut self, step: &mut Self::Step<'_>);
    /// An answer about `key` now rests on the records below this offset.
    fn depends_on(&self, key: &str) -> i64;
    /// Removes what has expired, `most` keys behind `after`; where to go on, if that was not all.
    fn expire(&mut self, after: Option<Arc<str>>, most: usize, step: &mut Self::Step<'_>) -> Option<Arc<str>>;

    /// Whether clients treat this error as final, although a coordinator that was replaced could return it to a correct client.
    fn needs_confirmation(_error: &Self::Error) -> bool {
        false
    }

    /// The settings in force for a partition.
    fn config(config: &Arc<Config>, partition: &Partition, outside: &Self::Outside) -> Self::Config;
    /// How often [`Machine::expire`] is due, in milliseconds.
    fn expire_every_ms(config: &Config) -> u64;
    /// How long a response waits for the replicas, in milliseconds.
    fn commit_timeout_ms(config: &Config) -> u64 {
        config.offsets_commit_timeout_ms
    }
    /// The codec of its batches.
    fn codec(config: &Config) -> Codec;
    /// What a step may use, over these effects.
    fn step<'a>(now_ms: i64, config: &'a Self::Config, effects: &'a mut Self::Effects) -> Self::Step<'a>;

    /// Whether a step has records to append. Most heartbeats and reads have none.
    fn has_records(&self, effects: &Self::Effects) -> bool;
    /// The records of a step, as batches.
    fn batches(
        &mut self,
        effects: &Self::Effects,
        now_ms: i64,
        codec: Codec,
        max_batch_bytes: usize,
    ) -> Result<Vec<Batch>, BatchError>;
    /// Those records are in the log, and end at this offset; everything below `acknowledged` is committed.
    fn written(&mut self, effects: &Self::Effects, end_offset: i64, acknowledged: i64);
    /// The timers to set, or, without a time, to cancel: from now, in milliseconds.
    fn timers(effects: &mut Self::Effects) -> impl Iterator<Item = (Self::Timer, Option<u64>)>;
    /// Does what is left of the effects.
    fn release(&self, effects: Self::Effects, place: ReleaseContext<'_, Self>);
    /// Whose timer it is.
    fn owner(timer: &Self::Timer) -> &str;
    /// A timer fired.
    fn fired(&mut self, timer: &Self::Timer, step: &mut Self::Step<'_>);
}

/// Where the effects of a step are carried out.
pub(crate) struct ReleaseContext<'a, M: Machine> {
    /// Whose step it was.
    pub(crate) key: &'a str,
    pub(crate) cell: &'a Arc<Cell<M>>,
    pub(crate) per_shard: &'a mut M::PerShard,
    pub(crate) outside: &'a M::Outside,
}

/// Why a partition's machine takes no request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Unserved {
    /// It is being read.
    Loading,
    /// It cannot write now.
    Unavailable(String),
    /// It is not here.
    NotHere,
}
