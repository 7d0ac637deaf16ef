//! Reloads a partition of `__consumer_offsets` or `_schemas` from its copy in the bucket, before a replica that may lack records
//! leads it. Otherwise its state would supersede that copy.
//!
//! These partitions have no head, so only a listing shows what the bucket has. A leader needs it after an uncertain election
//! (`broker/core/src/metadata/losses.rs`), and then appends a control batch, so that later leaders do not.
//!
//! # Invariants
//!
//! - A log is dropped only after its replacement is downloaded and parsed.
//! - Reloaded records have a header, so a log that ends with one is incomplete, whether after a crash or on a follower.
//! - They have the new leader epoch, so a returning replica truncates its whole log.
//! - The Schema Registry skips ids after a control batch, because clients may know later ids than the copy.

mod copies;

use std::sync::Arc;

use jackdaw_broker_core::metadata::features::is_drill;
use jackdaw_protocol::records::{Batch, BatchBuilder, BatchError, Codec};
use jackdaw_storage::Log;
use jackdaw_storage::discard::Reason;

use crate::broker::Broker;
use crate::coordinator::batches::{self, BATCH_OVERHEAD};
use crate::coordinator::load::{self, Entry};
use crate::partition::Partition;
use crate::tiering::backup::Download;
use copies::{KeyAndValue, LogEnd};

/// The key of the header of a reloaded record.
const RELOADED: &str = "jackdaw.reloaded";
/// The type of the control record that ends a comparison with the bucket. Readers skip types that they do not know.
const COMPARED_WITH_BUCKET: i16 = 20_001;

type Result<T, E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

/// Prepares the log for the leadership in `epoch`. `intact_epoch` is the last one before the uncertain election.
pub(super) async fn step(
    broker: &Broker,
    partition: &Arc<Partition>,
    epoch: i32,
    intact_epoch: i32,
) -> Result<(), String> {
    let result = Reloader { broker, partition, epoch }.run(intact_epoch).await.map_err(|error| {
        format!(
            "the partition is offline until it is compared with its copy in the bucket: {error}. As a last resort, restart \
             this broker without remote.log.storage.url, which loses the offsets and schemas that only the bucket has. An empty \
             log also requires disabling all backups and tiering, which deletes their records"
        )
    });
    let is_current = partition.follows_in(epoch);
    partition.tier().with_backup(|state| {
        state.error = result.clone().err();
        if result.is_ok() && is_current {
            state.compared_election = Some(intact_epoch);
        }
    });
    result
}

struct Reloader<'a> {
    broker: &'a Broker,
    partition: &'a Arc<Partition>,
    epoch: i32,
}

impl Reloader<'_> {
    async fn run(&self, intact_epoch: i32) -> Result<()> {
        let Reloader { broker, partition, epoch } = *self;
        let end = partition.on_disk_thread(|| complete_end(&partition.log())).await;
        if end.is_some_and(|end| end.leader_epoch > intact_epoch) {
            return Ok(());
        }
        let (image, tiering) = (broker.topics.image(), broker.tiering.as_deref());
        let (is_fenced, has_uploads) =
            (image.tiered.owner.fenced, image.tiered.all_heads().any(|(.., head)| !head.is_empty()));
        // A fenced cluster may find the copies of its clone, and a broker without the URL finds none. Only an empty log waits then.
        let keeps_log = (is_fenced || tiering.is_none()) && (end.is_some() || !has_uploads);
        if is_drill(&image) || keeps_log {
            tracing::warn!(
                topic = %partition.topic(), partition = partition.index(),
                "the new leader may lack records, but ignores the bucket's copy: the cluster is fenced or a drill, or this \
                 broker lacks remote.log.storage.url"
            );
            return Ok(());
        }
        partition.tier().with_backup(|state| state.download = Some((epoch, Download::Unchecked)));
        let tiering = tiering.ok_or("remote.log.storage.url is not set on this broker")?;
        if !is_fenced {
            super::bucket::claim::confirm(broker, tiering).await?;
        }
        let copy = copies::newer_than(broker, tiering.remote.store(), partition, end).await?;
        partition.on_disk_thread(|| self.write(copy)).await
    }

    /// Replaces the log with the copy, if there is one, and appends the control batch. Does nothing if the role has changed.
    fn write(&self, copy: Option<(String, Vec<KeyAndValue>)>) -> Result<()> {
        let (partition, now_ms) = (self.partition, self.broker.clock.now_ms());
        let _role_stays = partition.lock_role();
        if !partition.follows_in(self.epoch) {
            return Ok(());
        }
        let log = partition.log();
        if let Some((key, records)) = copy {
            let (start, end) = (log.log_start_offset(), log.log_end_offset());
            let batches = self.pack(&records, start, now_ms)?;
            if start < end {
                log.restart_at(start, start, Reason::Diverged)?;
            }
            partition.append_as_follower(self.epoch, &batches, now_ms)?;
            if start < end || !records.is_empty() {
                tracing::warn!(
                    topic = %partition.topic(), partition = partition.index(), end, key, records = records.len(),
                    "the new leader lacks records: replaced its log with the copy in the bucket"
                );
            }
        }
        let mut marker = self.batch_at(log.log_end_offset()).control(true);
        // Some clients read every value as that of a transaction marker, so it has the same length.
        marker.push(now_ms, Some([0, COMPARED_WITH_BUCKET].map(i16::to_be_bytes).as_flattened()), Some(&[0; 6]), &[]);
        partition.append_as_follower(self.epoch, &[Batch::from_log(marker.build())?], now_ms)?;
        log.flush()?;
        Ok(())
    }

    fn pack(&self, records: &[KeyAndValue], start: i64, now_ms: i64) -> Result<Vec<Batch>, BatchError> {
        let (mut packed, max_bytes) = (Vec::<BatchBuilder>::new(), batches::max_bytes(self.partition));
        for (offset, (key, value)) in (start..).zip(records) {
            let bytes = BATCH_OVERHEAD + key.len() + value.as_ref().map_or(0, Vec::len);
            let open = packed.pop_if(|batch| batch.size() + bytes <= max_bytes);
            let mut batch = open.unwrap_or_else(|| self.batch_at(offset));
            batch.push(now_ms, Some(key), value.as_deref(), &[(RELOADED, None)]);
            packed.push(batch);
        }
        packed.into_iter().map(|batch| Batch::from_log(batch.build())).collect()
    }

    fn batch_at(&self, offset: i64) -> BatchBuilder {
        BatchBuilder::new(Codec::None).base_offset(offset).leader_epoch(self.epoch)
    }
}

/// The end of the log, unless it is empty or ends within a reload.
fn complete_end(log: &Log) -> Option<LogEnd> {
    let offset = Some(log.log_end_offset()).filter(|end| *end > log.log_start_offset())?;
    let mut is_reloading = false;
    // The coordinator reports an unreadable batch, and another replica takes over.
    let _ = load::each_batch(log, offset - 1..offset, &mut |batch| {
        load::each(batch, |entry| {
            if let Entry::Record(_, record) = entry {
                is_reloading = record.headers().any(|header| header.key == RELOADED.as_bytes());
            }
        })
    });
    (!is_reloading).then(|| LogEnd { leader_epoch: log.epoch_at(offset - 1).unwrap_or(-1), offset })
}
