//! `jackdaw txn abort`: aborts an open transaction in all of its partitions.
//!
//! A marker aborts one partition without the coordinator's knowledge, so a live producer could still commit the others. The
//! command therefore fences the producer's transactional id first. It writes a marker only for a transaction that is still open
//! after that, or whose producer is certainly unknown to all coordinators.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use jackdaw_client::{Client, ClientError, escape, text, topic_name};
use jackdaw_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_protocol::messages::{
    DescribeTransactionsRequest, InitProducerIdRequest, ProducerId, ResponseError, TransactionalId,
    WriteTxnMarkersRequest,
};
use jackdaw_protocol::placement::probe_keys;
use jackdaw_security::acl::{Filter, PatternFilter, PatternType, ResourceType};
use jackdaw_terminal::output::{self, CliError, Tally};
use jackdaw_terminal::report::Report;
use serde::Serialize;

use super::open::{self, Producer};
use super::{Described, TRANSACTION_STATE, describe_one, listed};
use crate::acl;

/// How long the coordinator may take to write the markers of a fenced transaction.
const FENCE_TIMEOUT: Duration = Duration::from_secs(60);
const FENCE_BACKOFF: Duration = Duration::from_millis(50);

#[derive(Debug, Args)]
pub(super) struct AbortArgs {
    #[arg(value_name = "TOPIC")]
    name: String,
    #[arg(value_name = "PARTITION")]
    partition: i32,
    /// First offset of the transaction, as shown by `txn find-hanging` and `txn producers`
    #[arg(long, value_name = "OFFSET")]
    start_offset: i64,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
}

impl AbortArgs {
    fn partition_name(&self) -> String {
        format!("{}[{}]", self.name, self.partition)
    }
}

#[derive(Serialize)]
struct Aborted<'a> {
    #[serde(flatten)]
    producer: &'a Producer,
    /// The id that is fenced; null if no coordinator knows the producer.
    transactional_id: Option<&'a str>,
    result: &'static str,
}

pub(super) async fn run(client: &Client, args: &AbortArgs, report: &mut Report) -> Result<(), CliError> {
    let not_open = || {
        CliError::Failed(format!(
            "{}: no open transaction starts at offset {}; `jackdaw txn producers {}` shows the open ones",
            args.partition_name(),
            args.start_offset,
            escape::last_argument(&args.name)
        ))
    };
    let producer = open_transaction(client, args).await?.ok_or_else(not_open)?;
    let id = transactional_id(client, producer.producer_id).await.map_err(|reason| {
        CliError::Failed(format!(
            "nothing was changed: cannot determine whether a coordinator knows producer {}, which could then commit a part of \
             its transaction: {reason}",
            producer.producer_id
        ))
    })?;
    let id = id.as_deref();
    let line = |abort: &str, fence: &str| {
        let (producer_id, offset, partition) = (producer.producer_id, args.start_offset, args.partition_name());
        let fenced = id.map(|id| format!(" in all its partitions, and {fence} transactional id {id}"));
        let fenced = fenced.unwrap_or_default();
        format!("{abort} the transaction of producer {producer_id} at offset {offset} of {partition}{fenced}")
    };
    let entry = |result| Aborted { producer: &producer, transactional_id: id, result };
    if args.dry_run {
        return report.done(line("would abort", "fence"), entry("would abort"));
    }
    let prompt = format!("{}? read_committed consumers will never see its records [y/N] ", line("Abort", "fence"));
    if !args.yes && !output::confirmed(&prompt)? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let mut is_aborted = false;
    if let Some(id) = id {
        // In this order, the coordinator's state is not that of a later transaction of the producer.
        let before = describe_one(client, id).await?;
        open_transaction(client, args).await?.ok_or_else(not_open)?;
        let has_partition = before.partitions.get(&args.name).is_some_and(|all| all.contains(&args.partition));
        if has_partition && before.state == "PrepareCommit" {
            return Err(CliError::Failed(format!(
                "nothing was changed: transactional id {id} has committed the transaction, and its coordinator is still \
                 writing the markers"
            )));
        }
        is_aborted = fence(client, &before).await?;
    }
    match open_transaction(client, args).await? {
        Some(hanging) => write_marker(client, args, &hanging).await?,
        None if is_aborted => {}
        None => {
            let fenced = id.map(|id| format!("; transactional id {id} is fenced")).unwrap_or_default();
            return Err(CliError::Failed(format!(
                "the transaction ended before the abort, and may have committed{fenced}"
            )));
        }
    }
    report.done(line("aborted", "fenced"), entry("aborted"))
}

/// The producer whose open transaction begins at the start offset.
async fn open_transaction(client: &Client, args: &AbortArgs) -> Result<Option<Producer>, CliError> {
    let topic = client.topic(&args.name).await?;
    let mut tally = Tally::default();
    let producers = open::remembered(client, &[(&topic, vec![args.partition])], &mut tally).await?;
    tally.finish()?;
    Ok(producers.into_iter().find(|it| it.start_offset == Some(args.start_offset)))
}

/// The transactional id of a producer id, or `None` if no coordinator knows it. An error is the reason why that is uncertain.
async fn transactional_id(client: &Client, producer_id: i64) -> Result<Option<String>, String> {
    let (served_before, mut tally) = (check_coordinators(client).await, Tally::default());
    let found = listed(client, vec![ProducerId(producer_id)], None, &mut tally).await;
    if let Some(found) = found.map_err(|error| error.to_string())?.pop() {
        return Ok(Some(found.transactional_id));
    }
    if tally.finish().is_err() {
        return Err("retry when all coordinators are available".to_owned());
    }
    if !may_describe_all_ids(client).await.map_err(|error| error.to_string())? {
        return Err("this client needs the Describe permission on all transactional ids".to_owned());
    }
    served_before.and(check_coordinators(client).await).map_err(|error| error.to_string())?;
    Ok(None)
}

/// Checks that every partition of `__transaction_state` is served. ListTransactions omits the others without an error.
async fn check_coordinators(client: &Client) -> Result<(), ClientError> {
    let topic = match client.topic(TRANSACTION_STATE).await {
        Err(error) if error.is_unknown_topic() => return Ok(()),
        topic => topic?,
    };
    for (&index, id) in topic.partitions.keys().zip(probe_keys(topic.partitions.len())) {
        let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![TransactionalId(text(&id))]);
        for state in client.broker(topic.leader(index)?).await?.send(&request).await?.transaction_states {
            if state.error_code != ResponseError::TransactionalIdNotFound.code() {
                ClientError::check(format!("the coordinator of {TRANSACTION_STATE}[{index}]"), state.error_code, None)?;
            }
        }
    }
    Ok(())
}

/// Whether this client may describe every transactional id. ListTransactions omits the others without an error.
///
/// The permission for an id depends only on the ACL patterns that match it, so this checks one id for each pattern, and one that
/// matches none but the wildcard.
async fn may_describe_all_ids(client: &Client) -> Result<bool, ClientError> {
    let filter = Filter {
        resource_type: Some(ResourceType::TransactionalId),
        resource: None,
        pattern: PatternFilter::Any,
        principal: None,
        host: None,
        operation: None,
        permission: None,
    };
    let patterns = match acl::describe(client, &filter).await {
        Err(error) if error.code() == Some(ResponseError::SecurityDisabled) => return Ok(true),
        patterns => patterns?,
    };
    let unused = uuid::Uuid::new_v4().to_string();
    let mut ids = BTreeSet::from([unused.clone()]);
    for pattern in &patterns {
        let suffix = if pattern.pattern_type == PatternType::Prefixed.code() { unused.as_str() } else { "" };
        ids.insert(format!("{}{suffix}", pattern.resource_name.as_str()));
    }
    let ids = ids.iter().map(|id| TransactionalId(text(id))).collect();
    let response = client.ask(&DescribeTransactionsRequest::default().with_transactional_ids(ids)).await?;
    let denied = ResponseError::TransactionalIdAuthorizationFailed.code();
    Ok(response.transaction_states.iter().all(|state| state.error_code != denied))
}

/// Fences the producer of a transactional id, and waits until its coordinator has written all markers. Returns whether the
/// transaction of `before` was aborted; its producer may have committed it first.
async fn fence(client: &Client, before: &Described) -> Result<bool, ClientError> {
    let id = &before.transactional_id;
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId(text(id))))
        .with_transaction_timeout_ms(before.timeout_ms)
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1);
    let deadline = Instant::now() + FENCE_TIMEOUT;
    let mut is_aborted = before.state == "PrepareAbort";
    loop {
        let code = client.broker(before.coordinator).await?.send(&request).await?.error_code;
        if code != ResponseError::ConcurrentTransactions.code() || Instant::now() > deadline {
            return ClientError::check(format!("cannot fence transactional id {id}"), code, None).map(|()| is_aborted);
        }
        tokio::time::sleep(FENCE_BACKOFF).await;
        let now = describe_one(client, id).await?;
        is_aborted |= matches!(&*now.state, "PrepareAbort" | "CompleteAbort") && now.started_ms == before.started_ms;
    }
}

async fn write_marker(client: &Client, args: &AbortArgs, producer: &Producer) -> Result<(), ClientError> {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(topic_name(&args.name))
        .with_partition_indexes(vec![args.partition]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(ProducerId(producer.producer_id))
        .with_producer_epoch(i16::try_from(producer.producer_epoch).unwrap_or(i16::MAX))
        .with_transaction_result(false)
        // The epoch is -1 if the partition has no marker of this producer yet. Epoch 0 fences no coordinator.
        .with_coordinator_epoch(producer.coordinator_epoch.max(0))
        .with_topics(vec![topic]);
    let leader = client.topic(&args.name).await?.leader(args.partition)?;
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response = client.broker(leader).await?.send(&request).await?;
    let results = response.markers.iter().flat_map(|marker| &marker.topics).flat_map(|topic| &topic.partitions);
    let code = results.map(|partition| partition.error_code).next().unwrap_or(ResponseError::UnknownServerError.code());
    ClientError::check(args.partition_name(), code, None)
}
