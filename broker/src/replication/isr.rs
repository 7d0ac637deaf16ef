//! Sends the ISR changes that this broker's partitions propose to the controller: many in one AlterPartition request, one request
//! at a time.
//!
//! One race remains, as in Kafka. A request to add a follower is delayed, and its retry is rejected because the follower is fenced. If
//! the follower is unfenced in the same broker epoch before the first request arrives, that request adds it to the ISR, where it lacks
//! the records committed meanwhile until its next fetch. Those records are lost only if the whole remaining ISR also fails within that
//! time. Proposing the unchanged ISR after each rejection would close the race, because that makes the first request stale.

mod summary;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::alter_partition_request::{BrokerState, PartitionData, TopicData};
use jackdaw_protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, BrokerId, ResponseError};
use uuid::Uuid;

use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::errors::reason;
use crate::partition::leader::{Answer, Proposal};
use crate::partition::{IsrRequest, Partition};
use crate::topics::Removal;
use summary::Summary;

/// The timeout of one AlterPartition request. After it, a new request is built from all pending proposals.
const WITHIN: Duration = Duration::from_secs(5);
/// The pause before a request is retried.
const PAUSE: Duration = Duration::from_millis(50);
/// Limits the size of a request. After a broker is fenced, the leader of each of its partitions must confirm the smaller ISR, and
/// the partitions with uncommitted records must not wait for the proposals of the idle ones.
const PROPOSALS_PER_REQUEST: usize = 1_000;

type PendingProposals = HashMap<PartitionId, (Arc<Partition>, Proposal)>;

/// Sends ISR proposals to the controller until its task is dropped.
pub(super) async fn run(broker: Arc<Broker>) {
    let (mut waiting, mut summary, view) = (PendingProposals::new(), Summary::default(), broker.topics.view());
    loop {
        let requests = match summary.log_if_due(broker.clock.monotonic()) {
            _ if !waiting.is_empty() => view.isr_requests_now(),
            Some(wait) => tokio::time::timeout(wait, view.isr_requests()).await.unwrap_or_default(),
            None => view.isr_requests().await,
        };
        take(&mut waiting, requests);
        // Drop the proposals that a metadata update has already resolved.
        waiting.retain(|_, (partition, proposal)| partition.is_proposed(proposal));
        if waiting.is_empty() {
            continue;
        }
        let mut batch = next_batch(&mut waiting);
        let request = request(&broker, &batch);
        match call_controller(&broker, &request, WITHIN).await {
            Ok(response) if response.error_code == 0 => {
                answer(&broker, &mut batch, &response, &mut summary);
                if !batch.is_empty() {
                    tokio::time::sleep(PAUSE).await;
                }
            }
            Ok(response) => {
                // Most likely this broker's epoch is stale, which a metadata update will resolve.
                tracing::debug!(error = %reason(response.error_code, None), "the controller rejected an AlterPartition request to change the ISR");
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => {
                tracing::debug!(%error, partitions = waiting.len(), "ISR changes are waiting for the active controller");
                tokio::time::sleep(PAUSE).await;
            }
        }
        waiting.extend(batch);
    }
}

fn next_batch(waiting: &mut PendingProposals) -> PendingProposals {
    let is_urgent = |partition: &Partition| partition.log().high_watermark() < partition.log().log_end_offset();
    let mut batch: PendingProposals =
        waiting.extract_if(|_, (it, _)| is_urgent(it)).take(PROPOSALS_PER_REQUEST).collect();
    batch.extend(waiting.extract_if(|_, _| true).take(PROPOSALS_PER_REQUEST - batch.len()));
    batch
}

fn take(waiting: &mut PendingProposals, requests: Vec<IsrRequest>) {
    for IsrRequest { partition, proposal } in requests {
        if let Some(partition) = partition.upgrade() {
            waiting.insert((partition.topic_id(), partition.index()), (partition, proposal));
        }
    }
}

fn request(broker: &Broker, waiting: &PendingProposals) -> AlterPartitionRequest {
    let mut topics: HashMap<Uuid, Vec<PartitionData>> = HashMap::new();
    for ((id, index), (_, proposal)) in waiting {
        let state =
            |(id, epoch): &(i32, i64)| BrokerState::default().with_broker_id(BrokerId(*id)).with_broker_epoch(*epoch);
        topics.entry(*id).or_default().push(
            PartitionData::default()
                .with_partition_index(*index)
                .with_leader_epoch(proposal.leader_epoch)
                .with_partition_epoch(proposal.partition_epoch)
                .with_new_isr_with_epochs(proposal.isr.iter().map(state).collect())
                .with_field(fields::MIN_ISR, i32::try_from(proposal.min_isr).unwrap_or(i32::MAX)),
        );
    }
    let topic = |(id, partitions)| TopicData::default().with_topic_id(id).with_partitions(partitions);
    AlterPartitionRequest::default()
        .with_broker_id(BrokerId(broker.node_id()))
        .with_broker_epoch(broker.topics.view().node_epoch())
        .with_topics(topics.into_iter().map(topic).collect())
}

/// Applies the controller's response to the proposals. Those that must be resent to another controller stay in `waiting`.
fn answer(broker: &Broker, waiting: &mut PendingProposals, response: &AlterPartitionResponse, summary: &mut Summary) {
    let mut again = PendingProposals::new();
    for topic in &response.topics {
        for data in &topic.partitions {
            let key = (topic.topic_id, data.partition_index);
            let Some((partition, proposal)) = waiting.remove(&key) else { continue };
            let answer = match ResponseError::try_from_code(data.error_code) {
                // The controller's metadata is older than this leader's. Nothing changed, so no metadata update will resolve the
                // proposal: retry it.
                Some(ResponseError::NotController) => {
                    again.insert(key, (partition, proposal));
                    continue;
                }
                None if data.error_code == 0 => Answer::Committed {
                    isr: data.isr.iter().map(|id| id.0).collect(),
                    partition_epoch: data.partition_epoch,
                },
                // The controller changed nothing, and this leader's partition state is up to date.
                Some(ResponseError::IneligibleReplica | ResponseError::OperationNotAttempted) => Answer::Refused,
                _ => Answer::Unknown,
            };
            tracing::debug!(
                topic = %partition.topic(), partition = partition.index(), ?answer, error = data.error_code,
                joining = ?proposal.added, leaving = ?proposal.removed, "requested an ISR change"
            );
            if matches!(answer, Answer::Committed { .. }) {
                let is_silent = partition.with_leader(|leader| leader.is_for_silence(&proposal)) == Some(true);
                let reason = if is_silent { Removal::Silent } else { Removal::Behind };
                broker.topics.changes().count_removals(reason, proposal.removed.len());
                proposal.removed.iter().for_each(|id| summary.add(*id, Some(reason), &partition));
                proposal.added.iter().for_each(|id| summary.add(*id, None, &partition));
            }
            partition.isr_answered(&proposal, answer);
        }
    }
    // A proposal that the response omits is not retried.
    *waiting = again;
}

#[cfg(test)]
mod tests;
