//! What a fenced cluster reports. It advises `abandon-bucket` only if the bucket still has the objects that it lists.

use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_tiered::owner::{self, Fenced};
use jackdaw_tiered::ownership::Standing;
use jackdaw_tiered::{Error, PartitionId, Remote};

use super::{checkpoint_interval, claim};
use crate::broker::Broker;
use crate::tiering::{Tiering, stored, view_of};

/// The number of partitions whose records must be in a store before the cluster claims it again.
const SAMPLED_PARTITIONS: usize = 100;

/// The partitions in a sample whose manifest or oldest object the store lacks; see [`Remote::swept`].
pub(super) async fn missing_records(
    broker: &Broker,
    remote: &Remote,
    may_rebuild: bool,
) -> Result<Vec<PartitionId>, Error> {
    let image = broker.topics.image();
    let views = stored::heads(&image).filter_map(|(id, head)| view_of(id, head));
    let views = views.take(SAMPLED_PARTITIONS).collect();
    remote.swept(views, may_rebuild).await
}

/// Whether some records may exist only in the store.
pub(super) fn has_tiered_records(broker: &Broker) -> bool {
    stored::tiered_partitions(&broker.topics.image()).next().is_some()
}

/// Why the cluster is fenced, and how it can get the bucket.
pub(super) async fn explain(broker: &Broker, tiering: &Tiering, owner: Owner, reason: Fenced) -> String {
    let store = tiering.remote.store();
    let (bucket, token) = (format!("--url {} --cluster-id {}", store.url(), broker.cluster_id()), owner.token);
    let reason = match reason {
        Fenced::Missing(_) => {
            let Ok(owners) = owner::list(store).await else { return reason.to_string() };
            match owners.standing(claim::claim_of(owner)) {
                Standing::Fenced(other) => other,
                _ if owners.is_empty() && !has_tiered_records(broker) => {
                    return format!(
                        "{reason}. If the bucket is new or was emptied, upload the backups again with `jackdaw cluster \
                         claim-bucket {bucket} --new-owner {token}`"
                    );
                }
                Standing::Unclaimed if !owners.is_empty() => {
                    return format!(
                        "{reason}. This is an earlier bucket of this cluster: set its latest URL, or an empty prefix"
                    );
                }
                _ => return reason.to_string(),
            }
        }
        other => other,
    };
    if let Some(topic) = outdated_topic(broker, tiering).await {
        return format!(
            "{reason}. This cluster cannot take over the bucket, which no longer has objects that it lists for topic {topic}, \
             unless you delete and purge that topic, or disable its tiering or backup"
        );
    }
    let undo = match reason {
        Fenced::Restored(_) => {
            format!(". To keep this cluster, undo a restore with `jackdaw cluster undo-restore {bucket}`")
        }
        _ => String::new(),
    };
    format!("{reason}{undo}, or abandon its data with `jackdaw cluster abandon-bucket {bucket} --new-owner {token}`")
}

pub(super) fn log_fenced(tiering: &Tiering, reason: &str) {
    let url = tiering.remote.store().url();
    tracing::error!(url, %reason, "this cluster is fenced: it stops uploading and deleting objects");
}

/// A tiered topic whose objects are missing. The store is checked once per checkpoint interval.
async fn outdated_topic(broker: &Broker, tiering: &Tiering) -> Option<String> {
    let (mut missing, now) = (tiering.checkpoints.missing_records.lock().await, broker.clock.monotonic());
    let (due, partitions) = &mut *missing;
    // After a failure, the last result stays. The command checks for itself.
    if *due <= now
        && let Ok(found) = missing_records(broker, &tiering.remote, true).await
    {
        (*due, *partitions) = (now + checkpoint_interval(broker), found);
    }
    let image = broker.topics.image();
    let is_tiered = |id: &&PartitionId| stored::head(&image, **id).is_some_and(|head| !head.is_empty());
    stored::label(&image, partitions.iter().find(is_tiered)?.topic_id)
}
