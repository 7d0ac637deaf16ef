//! The leader of `_schemas` copies the registry to the bucket of tiered storage, for `jackdaw cluster restore`.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::schemas::{SchemaPolicy, TOPIC};
use jackdaw_tiered::schemas::SchemasId;

use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;
use crate::tiering::tasks::bucket::renewal;

/// A schema should reach the bucket before the records that use it.
const POLL: Duration = Duration::from_secs(1);
/// A large registry is copied less often, so that the copies take at most this rate.
const BYTES_PER_SECOND: usize = 4 << 20;
/// An unchanged copy is uploaded again after this time, in case its object was lost.
const REFRESH: Duration = Duration::from_secs(3600);

type UploadError = Box<dyn std::error::Error + Send + Sync>;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    let mut uploaded = None;
    loop {
        broker.pause(POLL).await;
        uploaded.take_if(|(_, at)| *at + REFRESH <= broker.clock.monotonic());
        let result = upload(&broker, &tiering, &mut uploaded).await;
        tiering.checkpoints.record("upload the schemas", result.map_err(|error| error.to_string()));
    }
}

/// `uploaded` is the last copy, with its monotonic time.
async fn upload(
    broker: &Broker,
    tiering: &Tiering,
    uploaded: &mut Option<(SchemasId, Duration)>,
) -> Result<(), UploadError> {
    let Some(partition) = broker.topics.partition(TOPIC, 0) else { return Ok(()) };
    let (owner, leader_epoch, store) =
        (broker.topics.image().tiered.owner, partition.leader_epoch(), tiering.remote.store());
    let is_managed = partition.with_config(|it| it.schema_policy()) == Some(SchemaPolicy::Managed);
    if !is_managed || !partition.leads_in(leader_epoch) || !tiering.checkpoints.is_confirmed(owner) {
        return Ok(());
    }
    let caps = broker.config().timer_caps;
    let snapshot = broker.schemas.current(caps).await?;
    let id = SchemasId { topic_id: snapshot.topic_id, owner: owner.number, leader_epoch, end_offset: snapshot.offset };
    let is_due = id.topic_id == partition.topic_id() && uploaded.is_none_or(|(last, _)| last != id);
    // A restore would take the schemas of a copy of the cluster for the owner's.
    if !is_due || renewal::is_behind(broker, store, owner).await? {
        return Ok(());
    }
    let copy = spawn::background(move || snapshot.registry.to_backup()).await?;
    id.put(store, &copy).await?;
    tiering.timelines.set_copied(&partition, leader_epoch, id.end_offset);
    *uploaded = Some((id, broker.clock.monotonic()));
    let pause = POLL * (copy.len() / BYTES_PER_SECOND) as u32;
    drop(copy);

    let listed = SchemasId::list(store).await?.into_iter().map(|(it, _)| it);
    let mut older = Vec::from_iter(listed.filter(|it| (it.topic_id, it.owner) == (id.topic_id, id.owner) && *it < id));
    older.sort_unstable();
    // A restore may be reading the previous one.
    older.pop();
    for superseded in older {
        store.delete(&superseded.key()).await?;
    }
    tokio::time::sleep(pause).await;
    Ok(())
}
