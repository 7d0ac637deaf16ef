//! Uploads the committed offsets of the groups that this broker coordinates: one object for each partition of
//! `__consumer_offsets` that has changed.
//!
//! Each offset gets the time of the first copy with its value. Its own time can precede the output of its transaction.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::checkpoint;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_tiered::Store;
use jackdaw_tiered::checkpoint::OffsetsId;

use super::{checkpoint_interval, renewal};
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;

pub(super) async fn run(broker: &Arc<Broker>, tiering: &Tiering) {
    let mut uploaded = HashMap::new();
    loop {
        tokio::time::sleep(checkpoint_interval(broker)).await;
        let result = upload(broker, tiering, &mut uploaded).await;
        tiering.checkpoints.record("upload group offsets", result);
    }
}

/// `uploaded` has the last upload of each partition.
async fn upload(broker: &Arc<Broker>, tiering: &Tiering, uploaded: &mut HashMap<i32, OffsetsId>) -> Result<(), String> {
    let image = broker.topics.image();
    let owner = image.tiered.owner;
    let Some(topic) = image.topic(CONSUMER_OFFSETS).filter(|_| tiering.checkpoints.is_confirmed(owner)) else {
        return Ok(());
    };
    let (topic_id, store, mut is_checked, mut listed) = (topic.id, tiering.remote.store(), false, None);
    for (partition, state) in (0..).zip(&topic.partitions) {
        if state.leader != broker.node_id() {
            continue;
        }
        let (groups, previous) = (broker.groups.clone(), uploaded.get(&partition).copied());
        let copy = move || {
            let name = |leader_epoch, end_offset| {
                let id = OffsetsId { topic_id, partition, owner: owner.number, leader_epoch, end_offset };
                (Some(id) != previous).then_some(id)
            };
            groups.offset_records(partition, name)
        };
        if let Some((id, records)) = spawn::blocking(copy).await.map_err(|error| error.to_string())? {
            let now_ms = broker.clock.now_ms();
            // A restore would take the offsets of a copy of the cluster for the owner's.
            if !std::mem::replace(&mut is_checked, true)
                && renewal::is_behind(broker, store, owner).await.map_err(|error| error.to_string())?
            {
                return Ok(());
            }
            // Without it, the offsets only get a later time.
            let earlier = preceding(store, id, previous, &mut listed).await;
            let offsets =
                spawn::blocking(move || encode(records, earlier, now_ms)).await.map_err(|error| error.to_string())?;
            id.put(store, &offsets).await.map_err(|error| error.to_string())?;
            uploaded.insert(partition, id);
            if let Some(led) = broker.topics.partition_by_id(topic_id, partition) {
                tiering.timelines.with(&led, |timeline| timeline.copied_ms = now_ms);
                tiering.timelines.set_copied(&led, id.leader_epoch, id.end_offset);
            }
        }
    }
    Ok(())
}

/// Downloads the copy before `id`. `own` is this broker's last one, and `listed` caches the bucket's for one round.
async fn preceding(
    store: &Store,
    id: OffsetsId,
    own: Option<OffsetsId>,
    listed: &mut Option<Vec<OffsetsId>>,
) -> Option<Bytes> {
    let mut found = own.filter(|own| OffsetsId { end_offset: id.end_offset, ..*own } == id);
    if found.is_none() {
        if listed.is_none() {
            *listed = Some(OffsetsId::list(store).await.unwrap_or_default());
        }
        let series = OffsetsId { leader_epoch: i32::MIN, ..id }..=id;
        found = listed.iter().flatten().copied().filter(|copy| series.contains(copy)).max();
    }
    found?.get(store).await.ok()
}

/// Encodes the offsets. Those that the `earlier` copy has too keep their times, so an idle group needs no older copy.
fn encode(mut records: Vec<Record>, earlier: Option<Bytes>, now_ms: i64) -> Vec<u8> {
    let earlier = earlier.and_then(|bytes| checkpoint::decode_offsets(&bytes).ok()).unwrap_or_default();
    let earlier: HashMap<_, _> = earlier.into_iter().map(|record| (record.key(), record)).collect();
    for record in &mut records {
        let before = earlier.get(&record.key());
        let Record::Offset { value: Some(value), .. } = record else { continue };
        value.commit_timestamp_ms = match before {
            Some(Record::Offset { value: Some(same), .. })
                if (same.topic_id, same.offset, &same.metadata) == (value.topic_id, value.offset, &value.metadata) =>
            {
                same.commit_timestamp_ms.min(now_ms)
            }
            _ => now_ms,
        };
    }
    checkpoint::encode_offsets(&records)
}
