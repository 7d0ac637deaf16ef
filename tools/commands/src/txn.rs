//! `jackdaw txn`: transactions that are open, and those that nobody ends any more.

mod abort;
mod open;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_client::{Client, ClientError, KeyType, human, pattern, text};
use jackdaw_protocol::messages::describe_transactions_response::TransactionState;
use jackdaw_protocol::messages::{
    DescribeTransactionsRequest, ListTransactionsRequest, ProducerId, ResponseError, TransactionalId,
};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;

/// The most ids in one DescribeTransactions request. Each can have thousands of partitions.
const IDS_PER_REQUEST: usize = 100;
/// Where coordinators keep them.
const TRANSACTION_STATE: &str = "__transaction_state";

/// List and describe transactions, and find and abort hanging ones
#[derive(Debug, Args)]
pub struct TxnArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: TxnCommand,
}

#[derive(Debug, Subcommand)]
enum TxnCommand {
    /// List the transactional ids in the cluster
    List {
        /// Only these transactional ids; may be patterns ('orders-*')
        #[arg(value_name = "ID")]
        ids: Vec<String>,
        /// Only transactions that have been open longer than this, such as 5m
        #[arg(long, value_name = "DURATION", value_parser = human::length)]
        longer_than: Option<i64>,
    },
    /// Show the state of transactional ids, and the partitions they write to
    Describe {
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// Show the active producers of a topic's partitions
    Producers(open::ProducersArgs),
    /// Find the open transactions that block read_committed consumers, including hanging ones, which no coordinator will complete
    FindHanging(open::FindHangingArgs),
    /// Abort an open transaction in all its partitions, and fence its transactional id if a coordinator knows it
    Abort(abort::AbortArgs),
}

/// Runs a `txn` command.
pub fn run(args: TxnArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: TxnArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    match &args.command {
        TxnCommand::List { ids, longer_than } => list(&client, ids, *longer_than, args.output).await,
        TxnCommand::Describe { ids } => describe(&client, ids, args.output).await,
        TxnCommand::Producers(producers) => open::producers(&client, producers, args.output).await,
        TxnCommand::FindHanging(find) => open::find_hanging(&client, find, args.output).await,
        TxnCommand::Abort(transaction) => {
            let mut report = Report::new(args.output);
            let result = abort::run(&client, transaction, &mut report).await;
            report.end(result)
        }
    }
}

#[derive(Debug, Serialize)]
struct Listed {
    transactional_id: String,
    state: String,
    producer_id: i64,
    coordinator: i32,
}

/// The transactional ids that the principal may describe. Coordinators that cannot be reached are reported and skipped.
pub(crate) async fn ids(client: &Client) -> Result<Vec<String>, ClientError> {
    let listed = listed(client, Vec::new(), None, &mut Tally::default()).await?;
    Ok(listed.into_iter().map(|it| it.transactional_id).collect())
}

/// What the coordinators know, of these producers or of all, and what they do not tell.
async fn listed(
    client: &Client,
    producers: Vec<ProducerId>,
    longer_than: Option<i64>,
    tally: &mut Tally,
) -> Result<Vec<Listed>, ClientError> {
    let mut listed = Vec::new();
    let mut request = ListTransactionsRequest::default().with_producer_id_filters(producers);
    if let Some(ms) = longer_than {
        request.duration_filter = ms;
    }
    let (nodes, lost) = client.coordinators(TRANSACTION_STATE).await?;
    if lost > 0 {
        tally.failed(&format!(
            "{lost} partitions of {TRANSACTION_STATE} have no leader: their transactions are not listed"
        ));
    }
    for node in nodes {
        let answer = match client.broker(node).await {
            Ok(connection) => connection.send(&request).await,
            Err(error) => Err(error),
        };
        let answer = answer.and_then(|answer| {
            ClientError::check(format!("transactions of broker {node}"), answer.error_code, None).map(|()| answer)
        });
        match answer {
            Err(error @ ClientError::Unsupported { .. }) => return Err(error),
            Err(error) => tally.failed(&format!("the transactions of broker {node} are not listed: {error}")),
            Ok(answer) => listed.extend(answer.transaction_states.iter().map(|state| Listed {
                transactional_id: state.transactional_id.to_string(),
                state: state.transaction_state.to_string(),
                producer_id: state.producer_id.0,
                coordinator: node,
            })),
        }
    }
    listed.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
    Ok(listed)
}

async fn list(client: &Client, ids: &[String], longer_than: Option<i64>, output: OutputArgs) -> Result<(), CliError> {
    let mut tally = Tally::default();
    let mut listed = listed(client, Vec::new(), longer_than, &mut tally).await?;
    listed.retain(|it| ids.is_empty() || ids.iter().any(|id| pattern::matches(id, &it.transactional_id)));
    if output.is_json() {
        output::json(&listed)?;
        return tally.finish();
    }
    let row = |it: &Listed| {
        vec![it.transactional_id.clone(), it.state.clone(), it.producer_id.to_string(), it.coordinator.to_string()]
    };
    let rows: Vec<Vec<String>> = listed.iter().map(row).collect();
    output::table(&["TRANSACTIONAL-ID", "STATE", "PRODUCER-ID", "COORDINATOR"], &rows)?;
    tally.finish()
}

#[derive(Debug, Serialize)]
struct Described {
    transactional_id: String,
    state: String,
    producer_id: i64,
    producer_epoch: i16,
    coordinator: i32,
    timeout_ms: i32,
    /// Ms since 1970, of a transaction that is open.
    started_ms: Option<i64>,
    open_for_ms: Option<i64>,
    partitions: BTreeMap<String, Vec<i32>>,
}

async fn describe(client: &Client, ids: &[String], output: OutputArgs) -> Result<(), CliError> {
    let mut described = Vec::new();
    let mut tally = Tally::default();
    for result in describe_each(client, &ids.iter().map(String::as_str).collect::<Vec<_>>()).await {
        match result {
            Ok(transaction) => described.push(transaction),
            Err(error) => tally.failed(&error),
        }
    }
    if output.is_json() {
        output::json(&described)?;
        return tally.finish();
    }
    for (index, it) in described.iter().enumerate() {
        if index > 0 {
            output::line("")?;
        }
        print(it)?;
    }
    tally.finish()
}

async fn describe_one(client: &Client, id: &str) -> Result<Described, ClientError> {
    describe_each(client, &[id]).await.remove(0)
}

/// A result for each id, in their order.
async fn describe_each(client: &Client, ids: &[&str]) -> Vec<Result<Described, ClientError>> {
    let find = async {
        // Where this is not known, nothing else here is.
        client.any().await?.version::<DescribeTransactionsRequest>()?;
        client.find_coordinators(KeyType::Transaction, ids).await
    };
    let coordinators = find.await.unwrap_or_else(|error| vec![Err(error); ids.len()]);
    let mut by_coordinator: BTreeMap<i32, Vec<&str>> = BTreeMap::new();
    for (&id, coordinator) in ids.iter().zip(&coordinators) {
        if let Ok(node) = coordinator {
            by_coordinator.entry(*node).or_default().push(id);
        }
    }
    let mut states = BTreeMap::new();
    for (node, ids) in by_coordinator {
        for ids in ids.chunks(IDS_PER_REQUEST) {
            let named = ids.iter().map(|id| TransactionalId(text(id))).collect();
            let request = DescribeTransactionsRequest::default().with_transactional_ids(named);
            match async { client.broker(node).await?.send(&request).await }.await {
                Ok(it) => {
                    states.extend(it.transaction_states.into_iter().map(|it| (it.transactional_id.to_string(), Ok(it))))
                }
                Err(error) => states.extend(ids.iter().map(|&id| (id.to_owned(), Err(error.clone())))),
            }
        }
    }
    let result = |(&id, coordinator): (&&str, Result<i32, ClientError>)| {
        let (coordinator, what) = (coordinator?, format!("transactional id {id}"));
        let not_found = ResponseError::TransactionalIdNotFound.code();
        let state = states.get(id).ok_or_else(|| ClientError::kafka(&what, not_found, None))?;
        let state = state.as_ref().map_err(ClientError::clone)?;
        let hint = (state.error_code == not_found).then_some("`jackdaw txn list` shows the existing transactional ids");
        ClientError::check(what, state.error_code, hint)?;
        Ok(described(coordinator, state))
    };
    ids.iter().zip(coordinators).map(result).collect()
}

fn described(coordinator: i32, state: &TransactionState) -> Described {
    let started_ms = Some(state.transaction_start_time_ms).filter(|started| *started >= 0);
    Described {
        transactional_id: state.transactional_id.to_string(),
        state: state.transaction_state.to_string(),
        producer_id: state.producer_id.0,
        producer_epoch: state.producer_epoch,
        coordinator,
        timeout_ms: state.transaction_timeout_ms,
        started_ms,
        open_for_ms: started_ms.map(|started| (human::now_ms() - started).max(0)),
        partitions: state.topics.iter().map(|topic| (topic.topic.to_string(), topic.partitions.clone())).collect(),
    }
}

fn print(it: &Described) -> Result<(), CliError> {
    let open = it.open_for_ms.map(|ms| format!(", for {}", human::duration(ms))).unwrap_or_default();
    output::field("transactional id  ", &it.transactional_id)?;
    output::field("state             ", format!("{}{open}", it.state))?;
    output::line(&format!("timeout           {}", human::duration(it.timeout_ms.into())))?;
    output::line(&format!("producer          {} in epoch {}", it.producer_id, it.producer_epoch))?;
    output::line(&format!("coordinator       broker {}", it.coordinator))?;
    let partitions: Vec<String> = it
        .partitions
        .iter()
        .flat_map(|(topic, all)| all.iter().map(move |index| format!("{topic}[{index}]")))
        .collect();
    output::field("partitions        ", if partitions.is_empty() { "none".to_owned() } else { partitions.join(" ") })
}
