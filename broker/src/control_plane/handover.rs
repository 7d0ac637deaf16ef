//! A leader that still works is replaced only when its successor has its records, even those of acks=1.
//!
//! The leader lets acks=1 wait for the ISR (`partition/handover.rs`), until the ISR has all earlier records. The controller
//! requests that with PrepareHandover before it commits a reassignment or an election, and leaves out the partitions whose
//! followers are still catching up. A broker that steps down does it by itself first: for a shutdown, a degraded or full disk, or
//! to be fenced.
//!
//! Only a failure overrides this: a leader that does not respond, or followers that are silent or behind by `replica.lag.time.max.ms`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::log_election::{PartitionId, locate};
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::PrepareHandoverRequest;
use jackdaw_protocol::messages::prepare_handover_request::HandoverPartition;

use super::members;
use crate::broker::Broker;
use crate::errors::reason;
use crate::partition::Partition;
use crate::partition::leader::HandoverState;
use crate::spawn;

/// How long a leader waits for its followers before it responds.
pub(crate) const RESPOND_AFTER: Duration = Duration::from_secs(2);
/// How long the controller waits for that response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an election or a reassignment waits for followers. By then, one that has failed no longer counts.
pub(crate) const PATIENCE: Duration = limits::HANDOVER_SILENCE.saturating_add(RESPOND_AFTER);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The leaderships whose handover was requested, and whether their followers are still catching up.
#[derive(Default)]
pub(crate) struct Prepared(BTreeMap<Leadership, bool>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Leadership {
    leader: i32,
    partition: PartitionId,
    epoch: i32,
}

impl Prepared {
    /// Whether `record` replaces no running leader, or one whose handover has ended.
    pub(crate) fn allows(&self, image: &Image, record: &Record) -> bool {
        replaced_by(image, record).is_none_or(|it| self.0.get(&it) == Some(&false))
    }

    /// Whether `record` replaces a leader whose followers are still catching up.
    pub(crate) fn is_catching_up(&self, image: &Image, record: &Record) -> bool {
        replaced_by(image, record).is_some_and(|it| self.0.get(&it) == Some(&true))
    }
}

/// On the active controller, prepares the leaders that the records of `decide` would replace, and repeats that for `patience`
/// while followers are catching up. Blocks, without the command lock, so the caller decides again afterwards.
pub(crate) fn prepare(broker: &Broker, patience: Duration, decide: impl FnOnce(&Image) -> Vec<Record>) -> Prepared {
    let Ok(catalog) = broker.topics.store().active_catalog() else { return Prepared::default() };
    prepare_for(broker, patience, catalog.image(), &decide(catalog.image()))
}

/// [`prepare`] for records that were decided on `image`.
pub(crate) fn prepare_for(broker: &Broker, patience: Duration, image: &Image, records: &[Record]) -> Prepared {
    let leaderships = BTreeSet::from_iter(records.iter().filter_map(|record| replaced_by(image, record)));
    let deadline = broker.clock.monotonic() + patience;
    loop {
        // All of them, so that no handover expires while another one lasts.
        let catching_up = request_handovers(broker, image, &leaderships);
        if catching_up.is_empty() || broker.clock.monotonic() >= deadline {
            return Prepared(leaderships.into_iter().map(|it| (it, catching_up.contains(&it.partition))).collect());
        }
    }
}

/// Returns the partitions whose followers are still catching up.
fn request_handovers(broker: &Broker, image: &Image, leaderships: &BTreeSet<Leadership>) -> BTreeSet<PartitionId> {
    let call = |(leader, request): (i32, PrepareHandoverRequest)| {
        let address = members::address(broker, leader, image.brokers.get(&leader)?.registration.epoch)?;
        // Not a shared connection: the response waits, and an earlier release closes it.
        let peer = broker.channel.unshared(leader, address);
        Some(async move {
            let error = match peer.call(&request, 0, REQUEST_TIMEOUT).await {
                Ok(response) if response.error_code == 0 => return response.field(fields::CATCHING_UP),
                Ok(response) => reason(response.error_code, None),
                Err(error) => error.to_string(),
            };
            tracing::warn!(leader, error, "moving leadership without a handover; the last acks=1 records may be lost");
            None
        })
    };
    let calls: Vec<_> = requests(leaderships).into_iter().filter_map(call).collect();
    if calls.is_empty() {
        return BTreeSet::new();
    }
    // The panic hook reports a panic.
    let responses = tokio::runtime::Handle::current().block_on(spawn::task(join_all(calls))).unwrap_or_default();
    responses.into_iter().flatten().flatten().collect()
}

/// The running leader that this record replaces.
fn replaced_by(image: &Image, record: &Record) -> Option<Leadership> {
    let Record::PartitionChanged { id, partition, state } = record else { return None };
    let (_, before) = locate(image, (*id, *partition))?;
    let is_planned = before.leader != state.leader && image.is_active(before.leader);
    is_planned.then_some(Leadership { leader: before.leader, partition: (*id, *partition), epoch: before.leader_epoch })
}

/// The request for each leader.
fn requests(leaderships: &BTreeSet<Leadership>) -> BTreeMap<i32, PrepareHandoverRequest> {
    let mut requests = BTreeMap::<_, PrepareHandoverRequest>::new();
    for &Leadership { leader, partition: (id, index), epoch } in leaderships {
        let partition = HandoverPartition::default().with_topic_id(id).with_partition_index(index);
        requests.entry(leader).or_default().partitions.push(partition.with_leader_epoch(epoch));
    }
    requests
}

/// On a leader, begins or prolongs the handover of these partitions. Removes and returns those whose followers are catching up.
pub(crate) fn take_catching_up(partitions: &mut Vec<Arc<Partition>>) -> Vec<Arc<Partition>> {
    let mut failed = 0;
    let is_catching_up = |partition: &mut Arc<Partition>| {
        let state = partition.hand_over();
        failed += usize::from(state == HandoverState::Failed);
        state == HandoverState::CatchingUp
    };
    let catching_up = partitions.extract_if(.., is_catching_up).collect();
    if failed > 0 {
        tracing::warn!(
            partitions = failed,
            "followers did not catch up before a change of leader; the last acks=1 records may be lost"
        );
    }
    catching_up
}

/// On a leader, begins the handover of these partitions at once. The result waits for their followers for at most `limit`, and has
/// the partitions where they are still catching up.
pub(crate) fn begin(
    mut partitions: Vec<Arc<Partition>>,
    limit: Duration,
) -> impl Future<Output = Vec<Arc<Partition>>> + Send {
    let mut pending = take_catching_up(&mut partitions);
    async move {
        let caught_up = async {
            while !pending.is_empty() {
                tokio::time::sleep(POLL_INTERVAL).await;
                pending = take_catching_up(&mut pending);
            }
        };
        // The caller learns of a timeout from the result.
        let _ = tokio::time::timeout(limit, caught_up).await;
        pending
    }
}
