//! `jackdaw log-dir move` (KIP-113). AlterReplicaLogDirs only starts a move, and a broker reports no later failure. A
//! replica counts as moved once the destination lists it as current.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use jackdaw_client::{Client, ClientError, Topic, text, topic_name};
use jackdaw_protocol::messages::AlterReplicaLogDirsRequest;
use jackdaw_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use jackdaw_terminal::output::{CliError, Confirmation};
use jackdaw_terminal::report::Report;
use serde_json::json;

use super::directories::{self, Directory, TopicPartition};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A description is not atomic: while a future replica becomes current, it may be listed as neither.
const MAX_ABSENT_POLLS: u32 = 8;
/// How long the broker may be unavailable. It resumes its moves after a restart.
const MAX_OUTAGE: Duration = Duration::from_secs(60);

/// Move replicas to another log directory of their broker, and wait until they have moved
///
/// The broker continues if the command is interrupted: run it again to wait. To cancel a move, move the replica to its
/// current directory. The broker setting replica.alter.log.dirs.io.max.bytes.per.second throttles moves.
#[derive(Debug, Args)]
pub(super) struct MoveArgs {
    /// Name of the topic [default with --from: all topics]
    #[arg(required_unless_present = "from")]
    topic: Option<String>,
    /// Partitions to move, as a comma-separated list [default: all that the broker hosts]
    #[arg(short, long, value_delimiter = ',', requires = "topic")]
    partition: Vec<i32>,
    /// node.id of the broker; required if the cluster has several
    #[arg(long, value_name = "NODE")]
    broker: Option<i32>,
    /// Move only the replicas in this log directory
    #[arg(long, value_name = "DIRECTORY")]
    from: Option<String>,
    /// Destination, as an absolute path on the broker
    #[arg(long, value_name = "DIRECTORY")]
    to: String,
    /// Exit once the moves have started
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

struct Move {
    partition: TopicPartition,
    /// Unknown if that directory is offline.
    from: Option<String>,
    bytes: Option<u64>,
    /// Consecutive polls in which the destination had no copy.
    absent_polls: u32,
}

impl Move {
    fn name(&self) -> String {
        format!("{}-{}", self.partition.0, self.partition.1)
    }
}

struct Destination<'a> {
    client: &'a Client,
    broker: i32,
    path: &'a str,
}

pub(super) async fn run(client: &Client, args: &MoveArgs, report: &mut Report) -> Result<(), CliError> {
    if args.from.as_deref().map(Path::new) == Some(Path::new(&args.to)) {
        return Err(CliError::Usage(format!("--from and --to are both {}: choose another destination", args.to)));
    }
    let broker = match &directories::brokers(client, args.broker).await?[..] {
        [only] if only.fenced => return Err(CliError::Failed(format!("broker {} is fenced: start it first", only.id))),
        [only] => only.id,
        all => return Err(CliError::Usage(format!("the cluster has {} brokers: pass --broker", all.len()))),
    };
    let topic = match &args.topic {
        Some(name) => Some(client.topic(name).await?),
        None => None,
    };
    let all = directories::describe(client, broker, topic.as_ref()).await?;
    let target = online(&all, &args.to)?;
    let destination = Destination { client, broker, path: &target.disk.path };
    let mut moves = Vec::new();
    for partition in select(args, broker, topic.as_ref(), &all)? {
        let is_settled =
            target.current.contains_key(&partition) && !all.iter().any(|it| it.future.contains_key(&partition));
        let source = all.iter().find_map(|it| Some((&it.disk.path, it.current.get(&partition)?.bytes)));
        let (from, bytes) = source.unzip();
        let planned = Move { partition, from: from.cloned(), bytes: bytes.flatten(), absent_polls: 0 };
        match is_settled {
            true => destination.report(&planned, "unchanged", report)?,
            false => moves.push(planned),
        }
    }
    if moves.is_empty() {
        return report.say("nothing to move");
    }
    let bytes = check_capacity(target, &moves)?;
    if args.confirmation.dry_run {
        return moves.iter().try_for_each(|planned| destination.report(planned, "would move", report));
    }
    let what = if let [only] = &moves[..] { only.name() } else { format!("{} replicas", moves.len()) };
    args.confirmation.require(&format!("Move {what} ({bytes}) to {} on broker {broker}?", destination.path))?;
    destination.start(&mut moves, report).await?;
    if args.no_wait {
        return moves.iter().try_for_each(|started| destination.report(started, "moving", report));
    }
    destination.wait(moves, topic.as_ref(), report).await
}

fn online<'a>(all: &'a [Directory], path: &str) -> Result<&'a Directory, CliError> {
    let Some(found) = all.iter().find(|it| Path::new(&it.disk.path) == Path::new(path)) else {
        let paths: Vec<&str> = all.iter().map(|it| it.disk.path.as_str()).collect();
        return Err(CliError::Failed(format!("the broker has no log directory {path}; it has {}", paths.join(", "))));
    };
    match &found.disk.error {
        Some(error) => {
            Err(CliError::Failed(format!("log directory {path} is unavailable: {error}; see the broker's log")))
        }
        None => Ok(found),
    }
}

/// Selects only partitions that the broker hosts: for any other, it would remember the destination.
fn select(
    args: &MoveArgs,
    broker: i32,
    topic: Option<&Topic>,
    all: &[Directory],
) -> Result<Vec<TopicPartition>, CliError> {
    let source = args.from.as_deref().map(|path| online(all, path)).transpose()?;
    // A replica that is moving into the source would arrive after it was emptied.
    let in_source: BTreeSet<_> = source.iter().flat_map(|it| it.current.keys().chain(it.future.keys())).collect();
    let Some(topic) = topic else { return Ok(in_source.into_iter().cloned().collect()) };
    let not_hosted = |name: &str| {
        CliError::Failed(format!("broker {broker} has no replica of {name}; see `jackdaw log-dir replicas`"))
    };
    let mut selected = Vec::new();
    for index in topic.select(&args.partition).map_err(CliError::Failed)? {
        if topic.partition(index)?.replicas.contains(&broker) {
            selected.push((topic.name.clone(), index));
        } else if !args.partition.is_empty() {
            return Err(not_hosted(&format!("{}-{index}", topic.name)));
        }
    }
    if selected.is_empty() {
        return Err(not_hosted(&topic.name));
    }
    selected.retain(|partition| source.is_none() || in_source.contains(partition));
    Ok(selected)
}

/// The bytes that remain to be copied for these moves.
fn remaining_bytes(target: &Directory, moves: &[Move]) -> u64 {
    let remaining = |it: &Move| {
        let copy = target.current.get(&it.partition).or_else(|| target.future.get(&it.partition));
        it.bytes.unwrap_or(0).saturating_sub(copy.and_then(|copy| copy.bytes).unwrap_or(0))
    };
    moves.iter().map(remaining).fold(0, u64::saturating_add)
}

/// Returns the bytes to copy, if the directory can take them.
fn check_capacity(target: &Directory, moves: &[Move]) -> Result<HumanBytes, CliError> {
    let (path, needed) = (&target.disk.path, HumanBytes(remaining_bytes(target, moves)));
    if target.is_cordoned {
        return Err(CliError::Failed(format!("{path} is cordoned: remove it from the broker's cordoned.log.dirs")));
    }
    match target.disk.usable_bytes.filter(|free| *free < needed.0).map(HumanBytes) {
        Some(free) => Err(CliError::Failed(format!("{path} has {free} free, but needs {needed}: move fewer replicas"))),
        None => Ok(needed),
    }
}

impl Destination<'_> {
    fn report(&self, moved: &Move, result: &str, report: &mut Report) -> Result<(), CliError> {
        let (name, to, broker) = (moved.name(), self.path, self.broker);
        let line = match moved.from.as_deref().unwrap_or("an unknown directory") {
            _ if result == "unchanged" => format!("{name} is already in {to} on broker {broker}"),
            from if from == to => format!("{result} {name} back to {to} on broker {broker}"),
            from => format!("{result} {name} from {from} to {to} on broker {broker}"),
        };
        let entry = json!({
            "broker": broker, "topic": moved.partition.0, "partition": moved.partition.1, "from": moved.from, "to": to,
            "bytes": moved.bytes, "result": result,
        });
        report.done(line, entry)
    }

    /// Reports and removes the moves that the broker rejects.
    async fn start(&self, moves: &mut Vec<Move>, report: &mut Report) -> Result<(), CliError> {
        let topics = moves.chunk_by(|one, next| one.partition.0 == next.partition.0).map(|moves| {
            AlterReplicaLogDirTopic::default()
                .with_name(topic_name(&moves[0].partition.0))
                .with_partitions(moves.iter().map(|it| it.partition.1).collect())
        });
        let directory = AlterReplicaLogDir::default().with_path(text(self.path)).with_topics(topics.collect());
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
        let mut codes = BTreeMap::new();
        for topic in self.client.broker(self.broker).await?.send(&request).await?.results {
            let name = topic.topic_name.to_string();
            codes.extend(topic.partitions.iter().map(|it| ((name.clone(), it.partition_index), it.error_code)));
        }
        moves.retain(|it| {
            match codes.get(&it.partition) {
                Some(0) => return true,
                Some(code) => report.failed(&ClientError::kafka(format!("cannot move {}", it.name()), *code, None)),
                None => report.failed(&format!("the broker's response has no result for {}", it.name())),
            }
            false
        });
        Ok(())
    }

    /// Describes the directory, and retries while the broker is unavailable or busy.
    async fn poll(&self, topic: Option<&Topic>) -> Result<Directory, CliError> {
        let deadline = Instant::now() + MAX_OUTAGE;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let described = directories::describe(self.client, self.broker, topic).await;
            let (cause, is_retriable) = match described.map(|all| all.into_iter().find(|it| it.disk.path == self.path))
            {
                Ok(Some(found)) if !found.disk.offline => match found.disk.error {
                    Some(error) => (error, true),
                    None => return Ok(found),
                },
                Ok(_) => return Err(CliError::Failed(format!("{} went offline; see the broker's log", self.path))),
                Err(error) => (error.to_string(), error.is_retriable()),
            };
            if !is_retriable || Instant::now() > deadline {
                return Err(CliError::Failed(format!(
                    "cannot check the moves: {cause}; run the command again to wait"
                )));
            }
        }
    }

    async fn wait(&self, mut moves: Vec<Move>, topic: Option<&Topic>, report: &mut Report) -> Result<(), CliError> {
        let total = moves.iter().filter_map(|it| it.bytes).fold(0, u64::saturating_add);
        let bar = ProgressBar::new(total);
        if let Ok(style) = ProgressStyle::with_template("{bar:30} {bytes}/{total_bytes} {bytes_per_sec}") {
            bar.set_style(style);
        }
        while !moves.is_empty() {
            let target = self.poll(topic).await?;
            for mut it in std::mem::take(&mut moves) {
                it.absent_polls = if target.future.contains_key(&it.partition) { 0 } else { it.absent_polls + 1 };
                if target.current.contains_key(&it.partition) {
                    bar.suspend(|| self.report(&it, "moved", report))?;
                } else if it.absent_polls > MAX_ABSENT_POLLS {
                    let error = format!("the move of {} failed or was cancelled; see the broker's log", it.name());
                    bar.suspend(|| report.failed(&error));
                } else {
                    moves.push(it);
                }
            }
            bar.set_position(total.saturating_sub(remaining_bytes(&target, &moves)));
        }
        Ok(())
    }
}
