//! A planned change of leader loses no record, even with acks=1: the leader hands over at its log end.
//!
//! Before the controller commits a reassignment or an election that replaces a running leader, it sends PrepareHandover. The
//! leader then lets acks=1 wait for the ISR (`partition/handover.rs`), and responds when the ISR has all earlier records. A broker
//! in controlled shutdown does the same by itself.
//!
//! The change never depends on that. A leader that does not respond, or a follower that does not catch up in time, has failed, and
//! acks=1 promises nothing in a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::log_election::{PartitionId, locate};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::PrepareHandoverRequest;
use jackdaw_protocol::messages::prepare_handover_request::HandoverPartition;

use super::lifecycle::reason;
use super::members;
use crate::broker::Broker;
use crate::partition::Partition;
use crate::spawn;

/// How long a leader waits for its followers.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the controller waits for a leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// When acks=1 stops waiting for the ISR if the leader has not changed.
const EXPIRY: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The leaders that were prepared.
#[derive(Default)]
pub(crate) struct Prepared(BTreeSet<Leadership>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Leadership {
    leader: i32,
    partition: PartitionId,
    epoch: i32,
}

impl Prepared {
    /// Whether `record` replaces no running leader, or one that was prepared.
    pub(crate) fn allows(&self, image: &Image, record: &Record) -> bool {
        replaced_by(image, record).is_none_or(|it| self.0.contains(&it))
    }
}

/// On the active controller, prepares the leaders that the records of `decide` would replace. Blocks, without the command lock,
/// so the caller decides again afterwards.
pub(crate) fn prepare(broker: &Broker, decide: impl FnOnce(&Image) -> Vec<Record>) -> Prepared {
    let Ok(catalog) = broker.topics.store().active_catalog() else { return Prepared::default() };
    prepare_for(broker, catalog.image(), &decide(catalog.image()))
}

/// [`prepare`] for records that were decided on `image`.
pub(crate) fn prepare_for(broker: &Broker, image: &Image, records: &[Record]) -> Prepared {
    let prepared = Prepared(records.iter().filter_map(|record| replaced_by(image, record)).collect());
    let call = |(leader, request): (i32, PrepareHandoverRequest)| {
        let address = members::address(broker, leader, image.brokers.get(&leader)?.registration.epoch)?;
        // Not a shared connection: the response waits, and an earlier release closes it.
        let peer = broker.channel.unshared(leader, address);
        Some(async move {
            let error = match peer.call(&request, 0, REQUEST_TIMEOUT).await {
                Ok(response) if response.error_code == 0 => return,
                Ok(response) => reason(response.error_code, None),
                Err(error) => error.to_string(),
            };
            tracing::warn!(leader, error, "moving leadership without a handover; the last acks=1 records may be lost");
        })
    };
    let calls: Vec<_> = requests(&prepared).into_iter().filter_map(call).collect();
    if !calls.is_empty() {
        // The panic hook reports a panic.
        let _ = tokio::runtime::Handle::current().block_on(spawn::task(join_all(calls)));
    }
    prepared
}

/// The running leader that this record replaces.
fn replaced_by(image: &Image, record: &Record) -> Option<Leadership> {
    let Record::PartitionChanged { id, partition, state } = record else { return None };
    let (_, before) = locate(image, (*id, *partition))?;
    let is_planned = before.leader != state.leader && image.is_active(before.leader);
    is_planned.then_some(Leadership { leader: before.leader, partition: (*id, *partition), epoch: before.leader_epoch })
}

/// The request for each leader.
fn requests(prepared: &Prepared) -> BTreeMap<i32, PrepareHandoverRequest> {
    let mut requests = BTreeMap::<_, PrepareHandoverRequest>::new();
    for &Leadership { leader, partition: (id, index), epoch } in &prepared.0 {
        let partition = HandoverPartition::default().with_topic_id(id).with_partition_index(index);
        requests.entry(leader).or_default().partitions.push(partition.with_leader_epoch(epoch));
    }
    requests
}

/// On a leader, begins the handover of these partitions. The result waits until their ISRs have caught up.
pub(crate) fn begin(partitions: Vec<Arc<Partition>>) -> impl Future<Output = ()> + Send {
    let mut pending: Vec<_> = partitions.into_iter().filter_map(|it| Some((it.begin_handover(EXPIRY)?, it))).collect();
    async move {
        let replicated = async {
            loop {
                pending.retain(|(end, partition)| !partition.has_isr_reached(*end));
                if pending.is_empty() {
                    return;
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(CATCH_UP_TIMEOUT, replicated).await.is_err() {
            tracing::warn!(
                partitions = pending.len(),
                "followers did not catch up before a change of leader; the last acks=1 records may be lost"
            );
        }
    }
}
