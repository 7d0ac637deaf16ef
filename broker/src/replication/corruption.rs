//! Finds the corrupt batches that stall the followers of this broker.
//!
//! Only followers verify the batches that a leader sends, and the protocol does not let them report a failure. So the leader
//! verifies the next batches of a live follower that makes no progress. If one is corrupt, the leader's heartbeats request a
//! leader change (`control_plane/lifecycle.rs`). That must happen before the followers leave the ISR, because the leader could
//! then commit the corrupt batch without them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::broker::Broker;
use crate::partition::{Brokers, Partition};
use crate::spawn;

const INTERVAL: Duration = Duration::from_secs(1);
/// The minimum number of checks within `replica.lag.time.max.ms`.
const CHECKS_PER_LAG: u32 = 8;

/// The fetch offset of a follower that lacks records.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Position {
    partition: (Uuid, i32),
    leader_epoch: i32,
    /// The follower's broker id and broker epoch.
    follower: (i32, i64),
    offset: i64,
}

/// Runs until its task is dropped. It visits only the partitions that have changed recently or have a lagging follower.
pub(super) async fn run(broker: Arc<Broker>) {
    let view = broker.topics.view();
    let interval = (view.lag_max() / CHECKS_PER_LAG).clamp(Duration::from_millis(10), INTERVAL);
    // For how many consecutive checks each follower's fetch offset has been unchanged.
    let mut ages: HashMap<Position, u64> = HashMap::new();
    loop {
        tokio::time::sleep(interval).await;
        let before = std::mem::take(&mut ages);
        for partition in view.unsettled_partitions() {
            let positions = positions(&partition, &view.brokers());
            for position in positions {
                let age = before.get(&position).map_or(0, |age| age + 1);
                ages.insert(position, age);
                // Back off exponentially, so that a throttled follower, or one with a full disk, causes ever fewer reads.
                if age.is_power_of_two() && partition.dir_handle().is_available() {
                    let (broker, partition) = (broker.clone(), partition.clone());
                    // A disk that hangs must not stop the checks of partitions on other disks.
                    let _ =
                        tokio::time::timeout(INTERVAL, spawn::blocking(move || verify(&broker, &partition, position)))
                            .await;
                }
            }
        }
    }
}

fn positions(partition: &Partition, brokers: &Brokers) -> Vec<Position> {
    let end = partition.log().log_end_offset();
    let positions = partition.with_leader(|leader| {
        let positions = leader.followers().iter().filter_map(|follower| {
            let offset = follower.fetch_offset.filter(|offset| *offset < end)?;
            let broker = brokers.get(&follower.id)?;
            (broker.is_active && broker.epoch == follower.broker_epoch).then_some(Position {
                partition: (partition.topic_id(), partition.index()),
                leader_epoch: leader.epoch(),
                follower: (follower.id, follower.broker_epoch),
                offset,
            })
        });
        positions.collect()
    });
    positions.unwrap_or_default()
}

fn verify(broker: &Broker, partition: &Arc<Partition>, position: Position) {
    let (topic, index, follower) = (partition.topic(), partition.index(), position.follower.0);
    let largest = partition.with_config(|config| config.max_message_bytes);
    let max_bytes = broker.config().effective_replica_fetch_max_bytes(largest);
    let log = Arc::clone(&partition.log());
    match log.find_corrupt_batch(position.offset, max_bytes, position.leader_epoch) {
        Ok(None) => {}
        Ok(Some(offset)) => {
            if broker.topics.view().report_corrupt_batch(partition, position.leader_epoch, offset) {
                tracing::error!(
                    %topic, partition = index, offset, follower,
                    "a corrupt batch in the leader's log stalls a follower: stepping down if another replica has all \
                     committed records; check this broker's disk"
                );
            }
        }
        Err(error) => {
            tracing::warn!(%topic, partition = index, follower, %error, "cannot verify the next batches of a stalled follower");
        }
    }
}
