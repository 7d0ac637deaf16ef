//! Finds the copy that is to replace a log of `__consumer_offsets` or `_schemas`, and converts it to records.

use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::checkpoint::offsets::OffsetsCopy;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::{backups, losses, tiered};
use jackdaw_schemas::registry::Registry;
use jackdaw_tiered::checkpoint::OffsetsId;
use jackdaw_tiered::ownership::{Claim, Standing};
use jackdaw_tiered::schemas::SchemasId;
use jackdaw_tiered::{Error, Store, owner};

use crate::broker::Broker;
use crate::partition::Partition;

pub(super) type KeyAndValue = (Vec<u8>, Option<Vec<u8>>);

/// The end offset of a log with the epoch of its last batch, or that of a copy with the epoch of its uploader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEnd {
    pub(super) leader_epoch: i32,
    pub(super) offset: i64,
}

#[derive(Clone, Copy)]
enum CopyId {
    Offsets(OffsetsId),
    Schemas(SchemasId),
}

/// The key and the records of the newest intact copy that has more than a log with this `end`.
pub(super) async fn newer_than(
    broker: &Broker,
    store: &Store,
    partition: &Partition,
    end: Option<LogEnd>,
) -> Result<Option<(String, Vec<KeyAndValue>)>, Error> {
    let tiered::Owner { number, token, .. } = broker.topics.image().tiered.owner;
    let mut copies = CopyId::list(store, partition, Claim { number, token }).await?;
    copies.sort_unstable_by_key(|copy| copy.end());
    // Each leader uploads a copy, even if it has appended nothing.
    let is_newer = |copy: &mut CopyId| end.is_none_or(|end| end < copy.end() && end.offset != copy.end().offset);
    while let Some(copy) = copies.pop_if(is_newer) {
        match copy.records(broker, store, end.is_none()).await {
            Ok(records) => return Ok(Some((copy.key(), records))),
            Err(error @ Error::Corrupt { .. }) => tracing::error!(
                topic = %partition.topic(), partition = partition.index(), %error,
                "skipping a corrupt copy in the bucket: the group offsets or schemas that only it has are lost"
            ),
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

impl CopyId {
    /// The copies that this cluster has uploaded, under any of its owner numbers.
    async fn list(store: &Store, partition: &Partition, cluster: Claim) -> Result<Vec<CopyId>, Error> {
        let owners = owner::list(store).await?;
        if owners.standing(cluster) == Standing::Unclaimed {
            return Err(Error::Invalid(format!(
                "{} lacks this cluster: check the URL, or mount the directory",
                store.url()
            )));
        }
        let wanted = (partition.topic_id(), partition.index());
        Ok(if &**partition.topic() == CONSUMER_OFFSETS {
            let all = OffsetsId::list(store).await?.into_iter();
            all.filter(|id| (id.topic_id, id.partition) == wanted && owners.is_written_by(id.owner, cluster))
                .map(CopyId::Offsets)
                .collect()
        } else {
            let all = SchemasId::list(store).await?.into_iter().map(|(id, _)| id);
            all.filter(|id| (id.topic_id, 0) == wanted && owners.is_written_by(id.owner, cluster))
                .map(CopyId::Schemas)
                .collect()
        })
    }

    fn key(self) -> String {
        match self {
            CopyId::Offsets(id) => id.key(),
            CopyId::Schemas(id) => id.key(),
        }
    }

    fn end(self) -> LogEnd {
        let (CopyId::Offsets(OffsetsId { leader_epoch, end_offset, .. })
        | CopyId::Schemas(SchemasId { leader_epoch, end_offset, .. })) = self;
        LogEnd { leader_epoch, offset: end_offset }
    }

    async fn records(self, broker: &Broker, store: &Store, is_log_lost: bool) -> Result<Vec<KeyAndValue>, Error> {
        let parsed = match self {
            CopyId::Offsets(id) => {
                let bytes = id.get(store).await?;
                broker.blocking(|| offset_records(&bytes, &broker.topics.image(), is_log_lost, broker.clock.now_ms()))
            }
            CopyId::Schemas(id) => {
                let bytes = id.get(store).await?;
                broker.blocking(|| schema_records(&bytes))
            }
        };
        parsed.map_err(|error| Error::Invalid(format!("cannot parse {}: {error}", self.key())))
    }
}

fn schema_records(copy: &[u8]) -> Result<Vec<KeyAndValue>, String> {
    Ok(Registry::from_backup(copy)?.snapshot().map(|record| (record.key, record.value)).collect())
}

fn offset_records(copy: &[u8], image: &Image, is_log_lost: bool, now_ms: i64) -> Result<Vec<KeyAndValue>, String> {
    let copy = OffsetsCopy::decode(copy).map_err(|error| error.to_string())?;
    Ok(copy
        .records()
        .filter_map(|record| reloaded(record, image, is_log_lost, now_ms))
        .map(|it| (it.key(), it.value()))
        .collect())
}

/// The offset as committed at `now_ms`, so that it does not expire before its group returns. If its partition may have lost
/// records too, it is lowered to the end of those in the bucket, or the group would skip new ones. `None` for a deleted topic.
fn reloaded(mut record: Record, image: &Image, is_log_lost: bool, now_ms: i64) -> Option<Record> {
    let Record::Offset { topic, partition, value: Some(value), .. } = &mut record else { return None };
    let topic = image.topic(topic).filter(|topic| !value.is_of_another(Some(topic.id)))?;
    let state = topic.partitions.get(usize::try_from(*partition).ok()?)?;
    let election = losses::last_uncertain_election(image, topic.id, *partition);
    let is_in_bucket = tiered::is_enabled(&topic.configs) || backups::exist(&image.tiered, topic.id);
    // Without records in the bucket the offset becomes 0, which is wrong if the disks have survived, or while an eligible
    // replica may return.
    let may_lose_records = state.leader == PartitionImage::NO_LEADER && (is_in_bucket || state.elr().is_empty());
    if (is_in_bucket || is_log_lost) && (may_lose_records || election >= Some(value.leader_epoch)) {
        return Restore { image, node: 0, brokers: &[] }.group_offset(record, now_ms);
    }
    value.commit_timestamp_ms = now_ms;
    Some(record)
}
