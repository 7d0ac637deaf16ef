//! Every `offsets.retention.check.interval.ms`, removes the committed offsets that are past their retention and have no unread
//! record. Only the partitions of such offsets are looked up, with two requests to each of their leaders.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::shard::StoredRanges;

use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::replication::leader_offsets::{ByPartition, Leaders, led_here};

const LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let interval = Duration::from_millis(broker.config().offsets_retention_check_interval_ms);
    loop {
        tokio::time::sleep(interval).await;
        let overdue = broker.groups.overdue().await;
        if !overdue.partitions.is_empty() {
            let stored = stored_ranges(&broker, &overdue.partitions).await;
            broker.groups.expire_unless_unread(&overdue.groups, &stored).await;
        }
    }
}

/// A partition is missing from the result if it has no leader, or if its leader does not respond.
async fn stored_ranges(broker: &Broker, partitions: &Assignment) -> StoredRanges {
    let mut starts = ByPartition::new();
    let mut remote = Vec::new();
    for (topic_id, indexes) in partitions {
        for partition in indexes.iter().map(|index| (*topic_id, *index)) {
            match led_here(broker, partition) {
                Some(local) if local.leadership_confirmed() => {
                    starts.insert(partition, local.log().log_start_offset());
                }
                // Another broker may lead it by now, and have records that this one lacks.
                Some(_) => {}
                None => remote.push(partition),
            }
        }
    }
    let leaders = Leaders { broker, connection: Channel::broker, timeout: LEADER_TIMEOUT };
    starts.extend(leaders.log_start_offsets(remote).await);
    // The ends are read last, so that no range lacks a record that was stored throughout.
    let ends = leaders.high_watermarks(partitions).await.into_iter().filter(|(_, end)| *end >= 0);
    ends.filter_map(|(partition, end)| Some((partition, *starts.get(&partition)?..end))).collect()
}
