//! AddPartitionsToTxn, 0 to 5: the partitions that a transaction writes to.
//!
//! Up to version 3 a client adds partitions to its one transaction. From 4 on brokers ask, for many transactions at once:
//! whether partitions belong to them, or, since version 5 also for producers whose epoch rises with every transaction
//! (KIP-890), to add them.

use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::txn::TxnVersion;
use jackdaw_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use jackdaw_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use jackdaw_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::txn::{owned, refusal};
use super::{Context, Handler, Reply, errors};
use crate::coordinator::{NotAdded, Outcome, missing};

const MANY_SINCE: i16 = 4;
const EPOCH_RISES_SINCE: i16 = 5;
const FENCED_SINCE: i16 = 2;

/// Topics with their partitions, as asked.
type Topics = Vec<AddPartitionsToTxnTopic>;
/// One for each partition, in the order asked.
type Results = Vec<Result<(), NotAdded>>;

impl Handler for AddPartitionsToTxnRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AddPartitionsToTxnResponse> {
        let version = ctx.api_version;
        if version < MANY_SINCE {
            let transaction = AddPartitionsToTxnTransaction::default()
                .with_transactional_id(self.v3_and_below_transactional_id)
                .with_producer_id(self.v3_and_below_producer_id)
                .with_producer_epoch(self.v3_and_below_producer_epoch)
                .with_topics(self.v3_and_below_topics);
            let (topics, outcome) = begin(ctx, transaction);
            return Reply::later(async move {
                let results = answer(topics, &outcome.wait().await, version);
                AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(results)
            });
        }
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(AddPartitionsToTxnResponse::default().with_error_code(denied.error.code()));
        }
        let begun: Vec<_> = self
            .transactions
            .into_iter()
            .map(|transaction| (transaction.transactional_id.clone(), begin(ctx, transaction)))
            .collect();
        Reply::later(async move {
            let mut results = Vec::with_capacity(begun.len());
            for (id, (topics, outcome)) in begun {
                let topics = answer(topics, &outcome.wait().await, version);
                let result = AddPartitionsToTxnResult::default().with_transactional_id(id).with_topic_results(topics);
                results.push(result);
            }
            AddPartitionsToTxnResponse::default().with_results_by_transaction(results)
        })
    }
}

fn begin(ctx: &Context<'_>, transaction: AddPartitionsToTxnTransaction) -> (Topics, Outcome<Results>) {
    if ctx.api_version < MANY_SINCE
        && let Some(results) = denied(ctx, &transaction)
    {
        return (transaction.topics, Outcome::Now(results));
    }
    let mut partitions = Vec::new();
    for topic in &transaction.topics {
        let name: Arc<str> = topic.name.as_str().into();
        partitions.extend(topic.partitions.iter().map(|index| TopicPartition::new(name.clone(), *index)));
    }
    let version = if ctx.api_version >= EPOCH_RISES_SINCE { TxnVersion::V2 } else { TxnVersion::V0 };
    let producer = (transaction.producer_id.0, transaction.producer_epoch);
    let verify_only = ctx.api_version >= MANY_SINCE && transaction.verify_only;
    let (image, id) = (ctx.broker.topics.image(), owned(&transaction.transactional_id));
    let transactions = &ctx.broker.transactions;
    (transaction.topics, transactions.add_or_verify_partitions(&image, &id, producer, partitions, version, verify_only))
}

/// The results if a client may not do all of it: then nothing is done.
fn denied(ctx: &Context<'_>, transaction: &AddPartitionsToTxnTransaction) -> Option<Results> {
    let id = &transaction.transactional_id;
    let of_id = ctx.check(Operation::Write, ResourceType::TransactionalId, id).map_err(|denied| denied.error);
    let image = ctx.broker.topics.image();
    let mut is_denied = of_id.is_err();
    let mut results = Results::new();
    for topic in &transaction.topics {
        let allowed = of_id.and_then(|()| {
            let of_topic = ctx.check(Operation::Write, ResourceType::Topic, &topic.name);
            of_topic.map_err(|denied| denied.error)
        });
        is_denied |= allowed.is_err();
        let why = |index: &i32| match allowed {
            Err(denied) => NotAdded::NoPartition(denied),
            Ok(()) => missing(&image, &topic.name, *index, true).map_or(NotAdded::NotAttempted, NotAdded::NoPartition),
        };
        results.extend(topic.partitions.iter().map(|index| Err(why(index))));
    }
    is_denied.then_some(results)
}

/// The code of a result in a version of the API.
fn code(result: &Result<(), NotAdded>, version: i16) -> i16 {
    match result {
        Ok(()) => 0,
        Err(NotAdded::Rejected(error)) => refusal(error, version, FENCED_SINCE).code(),
        Err(why) => errors::not_added(why).code(),
    }
}

fn answer(topics: Topics, results: &Results, version: i16) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut results = results.iter();
    let partition = |(index, result)| {
        AddPartitionsToTxnPartitionResult::default()
            .with_partition_index(index)
            .with_partition_error_code(code(result, version))
    };
    let topic = |topic: AddPartitionsToTxnTopic| {
        let results = topic.partitions.into_iter().zip(results.by_ref()).map(partition).collect();
        AddPartitionsToTxnTopicResult::default().with_name(topic.name).with_results_by_partition(results)
    };
    topics.into_iter().map(topic).collect()
}
