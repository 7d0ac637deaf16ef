//! Finds the replicas in log directories that were [rolled back](crate::control_plane::write_times).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use jackdaw_broker_core::controller::log_election::PartitionId;

use crate::broker::Broker;
use crate::control_plane::write_times::missed_write_time;
use crate::spawn;

/// Those replicas. Ends their suspensions, because no other replica may confirm them.
pub(super) fn find(broker: &Broker) -> BTreeSet<PartitionId> {
    let (image, mut replicas) = (broker.topics.image(), BTreeSet::new());
    let mut unreplicated = Vec::new();
    for dir in broker.flushers().iter().map(|it| it.dir()) {
        let Some(recorded_ms) = missed_write_time(broker, dir) else { continue };
        tracing::error!(
            dir = %dir.path().display(), last_write_ms = dir.write_time(), recorded_ms,
            "this log directory was rolled back, as by a snapshot: the controller has recorded a later write than its file \
             last-write-time. Its replicas are suspect. A partition without an intact replica on another broker has lost the records \
             since then"
        );
        broker.lifecycle.rolled_back_to_ms.get_or_init(|| dir.write_time());
        for log in dir.logs() {
            let Some(topic) = image.topic(log.topic()) else { continue };
            let id = (topic.id, log.partition());
            if super::partition_image(&image, id).is_some_and(|partition| partition.replicas.len() == 1) {
                unreplicated.push((format!("{}-{}", topic.name, id.1), log.log_end_offset()));
            }
            replicas.insert(id);
        }
    }
    if !unreplicated.is_empty() {
        spawn::in_place(|| broker.topics.report_losses(unreplicated));
    }
    if !replicas.is_empty() {
        broker.lifecycle.suspect_logs.lock().extend(&replicas);
        broker.lifecycle.has_lost_records.store(true, Ordering::Relaxed);
        broker.lifecycle.suspensions.lock().retain(|id, _| !replicas.contains(id));
    }
    replicas
}
