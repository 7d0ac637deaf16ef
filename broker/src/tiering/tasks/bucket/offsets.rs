//! Uploads the committed offsets of the groups that this broker coordinates: one object for each partition of
//! `__consumer_offsets` that has changed.
//!
//! Each offset gets the time of its copy. Its own time can precede the output of its transaction, and old clients choose it.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::checkpoint;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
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
    let (topic_id, store, mut is_checked) = (topic.id, tiering.remote.store(), false);
    for (partition, state) in (0..).zip(&topic.partitions) {
        if state.leader != broker.node_id() {
            continue;
        }
        let (groups, clock, previous) =
            (broker.groups.clone(), broker.clock.clone(), uploaded.get(&partition).copied());
        let copy = move || {
            let name = |leader_epoch, end_offset| {
                let id = OffsetsId { topic_id, partition, owner: owner.number, leader_epoch, end_offset };
                (Some(id) != previous).then_some(id)
            };
            let (id, mut records) = groups.offset_records(partition, name)?;
            let now_ms = clock.now_ms();
            for record in &mut records {
                if let Record::Offset { value: Some(value), .. } = record {
                    value.commit_timestamp_ms = now_ms;
                }
            }
            Some((id, checkpoint::encode_offsets(&records)))
        };
        if let Some((id, offsets)) = spawn::blocking(copy).await.map_err(|error| error.to_string())? {
            // A restore would take the offsets of a copy of the cluster for the owner's.
            if !std::mem::replace(&mut is_checked, true)
                && renewal::is_behind(broker, store, owner).await.map_err(|error| error.to_string())?
            {
                return Ok(());
            }
            id.put(store, &offsets).await.map_err(|error| error.to_string())?;
            uploaded.insert(partition, id);
            if let Some(led) = broker.topics.partition_by_id(topic_id, partition) {
                tiering.timelines.with(&led, |timeline| timeline.copied_ms = broker.clock.now_ms());
                tiering.timelines.set_copied(&led, id.leader_epoch, id.end_offset);
            }
        }
    }
    Ok(())
}
