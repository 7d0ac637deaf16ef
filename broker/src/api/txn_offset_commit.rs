//! TxnOffsetCommit, 0 to 6: where a group has read to, if the transaction is committed. It goes to the group's coordinator.
//!
//! Version 3 names the member (KIP-447). From 5 on the group's partition is added to the transaction by this very request;
//! before, AddOffsetsToTxn has done so (KIP-890). Version 6 identifies topics by id, and has the errors
//! `GROUP_ID_NOT_FOUND` and `STALE_MEMBER_EPOCH`, which are `ILLEGAL_GENERATION` before (KIP-1319).

use std::sync::Arc;

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::shard::{Commit, CommitOffset};
use jackdaw_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use jackdaw_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use jackdaw_protocol::messages::{ResponseError, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_storage::{AppendError, Ticket};

use super::shared::group::{ensure_open, owned, owned_or_none};
use super::shared::txn;
use super::{Context, Handler, Reply, errors};
use crate::broker::Broker;
use crate::coordinator::{TransactionalError, TransactionalProducer, Verdicts};
use crate::topics::FindError;
use crate::transactions::verification;

const LOADING_SINCE: i16 = 2;
const ABORTABLE_SINCE: i16 = 4;
const ADDS_SINCE: i16 = 5;
const TOPIC_IDS_SINCE: i16 = 6;
const GROUP_ERRORS_SINCE: i16 = 6;

impl Handler for TxnOffsetCommitRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<TxnOffsetCommitResponse> {
        let version = ctx.api_version;
        let allowed = ctx.check(Operation::Write, ResourceType::TransactionalId, &self.transactional_id);
        if let Err(denied) = allowed.and_then(|()| ctx.check(Operation::Read, ResourceType::Group, &self.group_id)) {
            return Reply::Now(answer(self.topics, &[], |_| denied.error.code()));
        }
        let (offsets, refused) = offsets(ctx, &self.topics);
        if let Err(error) = ensure_open(ctx) {
            let code = code(&TransactionalError::Group(error), version);
            return Reply::Now(answer(self.topics, &refused, |_| code));
        }
        let commit = Commit {
            group: owned(&self.group_id),
            committer: Committer {
                member_id: owned(&self.member_id),
                instance_id: owned_or_none(self.group_instance_id.as_ref()),
                generation: self.generation_id,
            },
            retention_ms: None,
            offsets,
        };
        let producer = TransactionalProducer {
            transactional_id: txn::owned(&self.transactional_id),
            id: self.producer_id.0,
            epoch: self.producer_epoch,
            adds: version >= ADDS_SINCE,
        };
        let (broker, connection, topics) = (ctx.broker.clone(), ctx.connection.clone(), self.topics);
        Reply::later(async move {
            match commit_in_transaction(&broker, &connection.principal().name, commit, &producer).await {
                Ok(verdicts) => {
                    let code_of = |verdict: Result<(), GroupError>| {
                        verdict.map_or_else(|error| code(&TransactionalError::Group(error), version), |()| 0)
                    };
                    let codes: Vec<i16> = verdicts.into_iter().map(code_of).collect();
                    answer(topics, &refused, |at| codes.get(at).copied().unwrap_or_default())
                }
                Err(error) => {
                    let code = code(&error, version);
                    answer(topics, &refused, |_| code)
                }
            }
        })
    }
}

/// Commits once the transaction's coordinator has confirmed the partition of the group, or has added it.
async fn commit_in_transaction(
    broker: &Arc<Broker>,
    principal: &str,
    commit: Commit,
    producer: &TransactionalProducer,
) -> Result<Verdicts, TransactionalError> {
    let ticket = match broker.groups.to_confirm(&commit.group, producer, broker.verification.ticket())? {
        None => Ticket::NONE,
        Some((ticket, write)) => match verification::verify(broker, &write).await.pop() {
            Some(Ok(())) => ticket,
            Some(Err(error)) => return Err(TransactionalError::Transaction(refusal(error))),
            None => return Err(TransactionalError::Transaction(ResponseError::CoordinatorNotAvailable)),
        },
    };
    broker.groups.commit_in_transaction(principal, commit, producer, ticket).await
}

/// The error that a producer gets: a refusal that passes by itself has a code after which it tries again.
fn refusal(error: ResponseError) -> ResponseError {
    match error {
        ResponseError::ProducerFenced => ResponseError::InvalidProducerEpoch,
        ResponseError::NetworkException
        | ResponseError::NotCoordinator
        | ResponseError::CoordinatorNotAvailable
        | ResponseError::ConcurrentTransactions => ResponseError::CoordinatorLoadInProgress,
        error => error,
    }
}

/// The offsets to commit, and for each requested partition the error if it is missing or the client may not read it.
fn offsets(
    ctx: &Context<'_>,
    topics: &[TxnOffsetCommitRequestTopic],
) -> (Vec<CommitOffset>, Vec<Option<ResponseError>>) {
    let (mut offsets, mut refused) = (Vec::new(), Vec::new());
    for topic in topics {
        let id = (ctx.api_version >= TOPIC_IDS_SINCE).then_some(topic.topic_id);
        let known = match ctx.authorized_topic(Operation::Read, &topic.name, id) {
            Ok(known) => known,
            Err(error) => {
                refused.extend(topic.partitions.iter().map(|_| Some(error)));
                continue;
            }
        };
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let exists = known.partition(index).err() != Some(FindError::UnknownPartition);
            refused.push((!exists).then_some(ResponseError::UnknownTopicOrPartition));
            offsets.extend(exists.then(|| CommitOffset {
                topic: known.name().clone(),
                topic_id: known.id(),
                partition: index,
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: partition.committed_metadata.as_ref().map(owned).unwrap_or_default(),
            }));
        }
    }
    (offsets, refused)
}

fn answer(
    topics: Vec<TxnOffsetCommitRequestTopic>,
    refused: &[Option<ResponseError>],
    code_of: impl Fn(usize) -> i16,
) -> TxnOffsetCommitResponse {
    let (mut refused, mut committed) = (refused.iter(), 0..);
    let topic = |topic: TxnOffsetCommitRequestTopic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            let code = match refused.next() {
                Some(Some(error)) => error.code(),
                _ => committed.next().map_or(0, &code_of),
            };
            TxnOffsetCommitResponsePartition::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code)
        });
        let response = TxnOffsetCommitResponseTopic::default().with_partitions(partitions.collect());
        response.with_name(topic.name).with_topic_id(topic.topic_id)
    };
    TxnOffsetCommitResponse::default().with_topics(topics.into_iter().map(topic).collect())
}

fn code(error: &TransactionalError, version: i16) -> i16 {
    let error = match error {
        TransactionalError::Group(GroupError::RecordTooLarge { .. }) => ResponseError::InvalidCommitOffsetSize,
        TransactionalError::Group(error) if error.is_over_share() => ResponseError::InvalidCommitOffsetSize,
        TransactionalError::Group(error) => errors::group(error).error,
        TransactionalError::Transaction(error) => *error,
        // Its partition is led elsewhere by now.
        TransactionalError::Append(AppendError::Fenced { .. }) => ResponseError::NotCoordinator,
        TransactionalError::Append(AppendError::Storage(_)) => ResponseError::CoordinatorNotAvailable,
        TransactionalError::Append(error) => errors::append(error).error,
    };
    match error {
        // Producers of 0.11 to 1.1 crash on the code for a partition that is being read.
        ResponseError::CoordinatorLoadInProgress if version < LOADING_SINCE => {
            ResponseError::CoordinatorNotAvailable.code()
        }
        ResponseError::TransactionAbortable if version < ABORTABLE_SINCE => ResponseError::InvalidTxnState.code(),
        ResponseError::GroupIdNotFound | ResponseError::StaleMemberEpoch if version < GROUP_ERRORS_SINCE => {
            ResponseError::IllegalGeneration.code()
        }
        error => error.code(),
    }
}
