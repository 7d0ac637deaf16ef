//! `jackdaw topic reassign` and `jackdaw topic elect`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{ArgGroup, Args};
use jackdaw_admin::elections::{self, Overview, Status};
use jackdaw_admin::members;
use jackdaw_client::{Client, ClientError, Topic, escape, pattern};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde_json::{Value, json};

use super::moves::Election;
use super::plan::{self, Move, Part};
use super::{MovingArgs, cordon, follow, moves, state};

/// The table of logs lists this many partitions.
const LISTED: usize = 20;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("what").required(true).args(["replicas", "replication_factor", "cancel"])))]
pub(crate) struct ReassignArgs {
    /// A topic name or pattern; patterns never match internal topics
    #[arg(value_name = "TOPIC")]
    name: String,
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// The replica assignment for each partition, with the preferred leader first
    #[arg(long, value_name = "NODE,NODE", value_delimiter = ',')]
    replicas: Vec<i32>,
    /// New replication factor; brokers are chosen by their load
    #[arg(short, long, value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    /// Cancel the reassignments in progress
    #[arg(long, conflicts_with = "throttle")]
    cancel: bool,
    #[command(flatten)]
    moving: MovingArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ElectArgs {
    /// Topic names or patterns [default: all]
    #[arg(value_name = "TOPIC")]
    names: Vec<String>,
    /// Only these partitions, such as 0,1; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',', requires = "names")]
    partitions: Vec<i32>,
    /// Unclean leader election: for partitions without a leader, elect the live replica with the best log, even if it is
    /// not in the ISR, without waiting for absent replicas. Records that it lacks are lost
    #[arg(long)]
    unclean: bool,
    /// Elect this broker's replica instead of the one with the best log
    #[arg(long, value_name = "NODE", requires_all = ["unclean", "names"])]
    replica: Option<i32>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
}

/// The topics that these names and patterns select. Each must select one at least.
fn choose<'a>(names: &'a [String], known: &'a BTreeMap<String, Topic>) -> Result<BTreeSet<&'a str>, CliError> {
    let (chosen, missing) = pattern::choose(names, known);
    let Some(name) = missing.first() else { return Ok(chosen.into_iter().collect()) };
    let reason = if pattern::is_pattern(name) { "no topic matches" } else { "it does not exist" };
    Err(CliError::Failed(format!("topic {name}: {reason}; `jackdaw topic list` shows the existing topics")))
}

pub(crate) async fn reassign(client: &Client, args: &ReassignArgs, report: &mut Report) -> Result<(), CliError> {
    let mut layout = state::to_plan(client).await?;
    if args.replication_factor.is_some() {
        cordon::close(client, &mut layout).await;
    }
    let chosen = choose(std::slice::from_ref(&args.name), &layout.topics)?;
    for topic in layout.topics.values().filter(|topic| chosen.contains(&*topic.name)) {
        topic.select(&args.partitions).map_err(CliError::Failed)?;
    }
    let wanted = |topic: &str, index: i32| {
        chosen.contains(topic) && (args.partitions.is_empty() || args.partitions.contains(&index))
    };
    if args.cancel {
        return super::cancel(client, &args.moving, Some((&format!("of topic {}", args.name), &wanted)), report).await;
    }
    let moves = match args.replication_factor {
        Some(factor) => {
            let moves =
                plan::resize(&layout.nodes, &layout.parts, &|topic| chosen.contains(topic), usize::from(factor));
            let mut moves = moves.ok_or_else(|| {
                let open = layout.nodes.iter().filter(|node| node.open).count();
                CliError::Failed(format!(
                    "replication factor {factor} exceeds the number of active, undrained brokers ({open})"
                ))
            })?;
            moves.retain(|m| wanted(&m.topic, m.index));
            moves
        }
        None => {
            let own = layout.parts.iter().filter(|part| wanted(&part.topic, part.index));
            own.filter_map(|part| to_replicas(part, &args.replicas)).collect()
        }
    };
    let concerns = |m: &Move| wanted(&m.topic, m.index);
    follow(client, &layout, &moves, &concerns, "the assignment is unchanged: nothing to reassign", &args.moving, report)
        .await
}

fn to_replicas(part: &Part, replicas: &[i32]) -> Option<Move> {
    let new = replicas.iter().filter(|id| !part.replicas.contains(id)).count() as u64;
    (part.replicas != replicas).then(|| Move {
        topic: part.topic.clone(),
        index: part.index,
        from: part.replicas.clone(),
        to: replicas.to_vec(),
        bytes: part.bytes_to_copy(new),
        reason: plan::Reason::Requested,
    })
}

pub(crate) async fn elect(client: &Client, args: &ElectArgs, report: &mut Report) -> Result<(), CliError> {
    let topics = client.topics_for(&args.names).await?;
    let chosen = choose(&args.names, &topics)?;
    let named = topics.values().filter(|topic| args.names.is_empty() || chosen.contains(&*topic.name));
    let mut due: Vec<(String, i32)> = named
        .flat_map(|topic| topic.partitions.iter().map(move |(index, partition)| (topic, *index, partition)))
        .filter(|(_, index, _)| args.partitions.is_empty() || args.partitions.contains(index))
        .filter(|(_, _, partition)| match args.unclean {
            true => partition.leader < 0 || (partition.replicas.len() > 1 && partition.in_sync == [partition.leader]),
            false => partition.replicas.first() != Some(&partition.leader),
        })
        .map(|(topic, index, _)| (topic.name.clone(), index))
        .collect();
    let overview = if args.unclean && !due.is_empty() { keep_offline(client, &topics, &mut due).await } else { None };
    if due.is_empty() {
        let why = if args.unclean {
            "every partition has a leader"
        } else {
            "every partition is led by its preferred leader"
        };
        return report.say(format!("{why}: there is nothing to elect"));
    }
    if let Some(overview) = &overview {
        show_logs(overview, &due, args.replica, report)?;
    }
    if args.unclean {
        warn_of_lost_resets(&due);
    }
    if args.dry_run {
        return preview(&topics, &client.nodes().await?, overview.as_ref(), &due, args.replica, report);
    }
    let question = format!(
        "Run an unclean leader election for {} partitions? Records that the new leaders lack are lost [y/N] ",
        due.len()
    );
    if args.unclean && !args.yes && !output::confirmed(&question)? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let election =
        if args.unclean { args.replica.map_or(Election::Unclean, Election::Replica) } else { Election::Preferred };
    let changed = moves::elect(client, election, Some(&due), report.tally()).await?;
    changed.iter().try_for_each(|partition| report.entry(entry(partition, "elected")))?;
    report.say(format!("elected leaders of {} of {} partitions", changed.len(), due.len()))?;
    if args.unclean
        && !changed.is_empty()
        && let Err(error) = complete_reassignments(client, &changed, report).await
    {
        output::complain(&format!("cannot check whether a reassignment awaits the new leaders: {error}"));
    }
    if args.unclean && changed.len() < due.len() {
        let (topics, elected) = (client.topics_for(&args.names).await?, BTreeSet::from_iter(&changed));
        let leader = |(topic, index): &(String, i32)| Some(topics.get(topic)?.partitions.get(index)?.leader);
        let is_offline = |it: &&(String, i32)| !elected.contains(it) && leader(it).is_some_and(|leader| leader < 0);
        if let Some((topic, index)) = due.iter().find(is_offline) {
            return Err(CliError::Failed(format!(
                "{topic}-{index} still has no leader, because no log is available: start the broker, or restore the log directory \
                 that the broker's log names. If all replicas are lost for good, continue with an empty partition: start `jackdaw topic \
                 reassign --partition {index} --replicas NODE {name}` for a running broker, and while that waits, run `jackdaw topic \
                 elect --partition {index} --unclean --replica NODE {name}`",
                name = escape::last_argument(topic)
            )));
        }
    }
    Ok(())
}

/// The controller completes a reassignment when the ISR changes, which never happens if its only target replica was elected
/// uncleanly. Repeating the reassignment completes it.
async fn complete_reassignments(
    client: &Client,
    elected: &[(String, i32)],
    report: &mut Report,
) -> Result<(), ClientError> {
    let (elected, mut repeated) = (BTreeSet::from_iter(elected), Vec::new());
    for topic in members::reassignments(client).await?.topics {
        for partition in &topic.partitions {
            let key = (topic.name.to_string(), partition.partition_index);
            let staying = partition.replicas.iter().filter(|id| !partition.removing_replicas.contains(id));
            let target = Vec::from_iter(staying.map(|id| id.0));
            if target.len() == 1 && elected.contains(&key) {
                repeated.push((key.0, key.1, Some(target)));
            }
        }
    }
    if !repeated.is_empty() {
        moves::reassign(client, &repeated, report.tally()).await?;
    }
    Ok(())
}

fn entry((topic, index): &(String, i32), result: &str) -> Value {
    json!({"topic": topic, "partition": index, "result": result})
}

/// Reports which of the `due` partitions an election would give a leader.
fn preview(
    topics: &BTreeMap<String, Topic>,
    active_brokers: &[i32],
    overview: Option<&Overview>,
    due: &[(String, i32)],
    named: Option<i32>,
    report: &mut Report,
) -> Result<(), CliError> {
    let listed = overview.iter().flat_map(|overview| &overview.listed);
    let listed: BTreeMap<_, _> = listed.map(|it| ((it.topic.clone(), it.partition), it)).collect();
    let mut staying_offline = 0;
    for partition @ (topic, index) in due {
        let has_candidate = match listed.get(partition) {
            Some(status) => status.has_candidate(named),
            // A replica in the ISR would lead already if its log were available.
            None if overview.is_some() => {
                let state = &topics[topic].partitions[index];
                let mut active = state.replicas.iter().filter(|id| active_brokers.contains(id));
                active.any(|id| !state.in_sync.contains(id) && named.is_none_or(|named| named == *id))
            }
            None => true,
        };
        staying_offline += usize::from(!has_candidate);
        let mut entry = entry(partition, if has_candidate { "would elect" } else { "would stay offline" });
        if let Some(status) = listed.get(partition) {
            entry["replicas"] = json!(status.replicas);
            entry["best"] = json!(status.best);
        }
        report.entry(entry)?;
    }
    if staying_offline > 0 {
        report.say(format!("{staying_offline} partitions would stay offline: the log to elect is not available"))?;
    }
    report.say(format!("would elect leaders of {} partitions", due.len() - staying_offline))
}

/// Announces that groups may skip records, if `due` has partitions that store their positions. It uses standard error, so
/// that `--json` does not suppress it.
fn warn_of_lost_resets(due: &[(String, i32)]) {
    for (topic, groups) in [("__consumer_offsets", "consumer groups"), ("__share_group_state", "share groups")] {
        if due.iter().any(|(name, _)| name == topic) {
            output::complain(&format_args!(
                "an unclean election of {topic} can undo recent resets and deletions of offsets, so {groups} may skip \
                 records: repeat each recent `jackdaw group reset` afterwards"
            ));
        }
    }
}

/// Keeps the partitions that have no leader, or one whose log the controller knows to be offline. Returns their elections.
async fn keep_offline(
    client: &Client,
    topics: &BTreeMap<String, Topic>,
    partitions: &mut Vec<(String, i32)>,
) -> Option<Overview> {
    // Listing needs another permission than electing. Without the list, the election itself skips those that need none.
    let (_, overview) = elections::with_reassignments(client, Some(partitions)).await.ok()?;
    partitions.retain(|(topic, index)| {
        topics[topic].partitions[index].leader < 0
            || overview.as_ref().is_some_and(|it| it.has_offline_leader(topic, *index))
    });
    overview
}

/// Shows the log of each replica, and which of them an unclean election of the `due` partitions would choose.
fn show_logs(overview: &Overview, due: &[(String, i32)], named: Option<i32>, report: &Report) -> Result<(), CliError> {
    let mut rows = Vec::new();
    for status @ Status { topic, partition, replicas, best, .. } in overview.listed.iter().take(LISTED) {
        let elected = named.or(*best).filter(|_| status.has_candidate(named));
        for replica in replicas {
            let leader = if elected == Some(replica.broker) { "yes" } else { "no" };
            let row = [topic, &partition.to_string(), &replica.broker.to_string(), leader, &replica.description];
            rows.push(row.map(str::to_owned).to_vec());
        }
    }
    if !rows.is_empty() {
        report.table(&["TOPIC", "PARTITION", "REPLICA", "ELECT", "LOG"], &rows)?;
    }
    let offline = due.iter().filter(|(topic, index)| overview.has_offline_leader(topic, *index));
    for (topic, index) in offline.take(LISTED.saturating_sub(overview.listed.len())) {
        report.say(format!("{topic}[{index}]: the leader's log is offline; the election compares the other logs"))?;
    }
    if due.len() > LISTED {
        report.say(format!("and {} more partitions", due.len() - LISTED))?;
    }
    elections::describe_wait(overview).map_or(Ok(()), |wait| {
        report.say(format!("warning: {wait}. Electing now loses the records that only those brokers have."))
    })
}
