//! `jackdaw cluster recover`: forms a new metadata quorum from the files of one stopped controller.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use jackdaw_broker::peer::{Peer, PeerConfig};
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_broker_core::config::remote::DELETION_HOLD;
use jackdaw_broker_core::controller::log_election::awaits_recovery;
use jackdaw_broker_core::controller::recovery;
use jackdaw_broker_core::metadata::codec;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::machine::{self, CommandResult, MetadataMachine};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_commands::cluster::id_list;
use jackdaw_log_tools::files::{self, FileError};
use jackdaw_quorum::{At, Command, Machine, Recovery, Survivor};
use jackdaw_storage::inspect::{partition_dir, topic_id_of};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::target;
use rustix::fs::FlockOperation;
use serde::Serialize;
use uuid::Uuid;

/// How long a former voter may take to accept a connection.
const PROBE: Duration = Duration::from_secs(2);
/// How long retention and compaction pause.
const HOLD_MS: i64 = 24 * 3_600_000;
/// The table lists this many partitions; `--json` lists all.
const LISTED: usize = 20;

/// Form a new metadata quorum from one surviving controller, after a majority of the voters is lost for good
///
/// Works on files: run it where the data directory is. If the voters' disks still exist, start the voters instead.
///
/// 1. Stop all nodes of the cluster, including the brokers.
/// 2. Run this command with --dry-run on each surviving controller, and choose the one with the highest term, then index.
/// 3. Run it on that controller only, and start that node. It is now the only voter.
/// 4. On each other controller, delete quorum/ and any __cluster_metadata-0, start it, and run `jackdaw cluster add-voter`.
/// 5. Start the brokers.
/// 6. If a broker or its disk is lost for good, run `jackdaw topic elect --unclean` once all others are running.
/// 7. Check the retention configs, and run `jackdaw cluster confirm-restore`. Until then, or for a day, no record expires.
///
/// Metadata changes that had not reached the chosen controller are lost. Each partition stays offline until its replicas
/// have reported their logs, or for recovery.leader.election.wait.ms. Then the replica with the best log leads.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(super) struct RecoverArgs {
    /// The controller's directory that contains quorum/: metadata.log.dir, or else one of log.dirs
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Only show what may be lost
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue even if the address of a former voter accepts connections, for example through a proxy
    #[arg(long)]
    force: bool,
}

/// What the command found, and what it did.
#[derive(Serialize)]
struct Summary {
    cluster_id: String,
    node: i32,
    term: u64,
    index: u64,
    /// The other voters of the former quorum.
    removed_voters: Vec<i32>,
    topics: usize,
    partitions: usize,
    at_risk: Vec<AtRisk>,
    /// The logs in the data directory that the metadata does not assign to this node.
    unassigned_logs: Vec<String>,
    result: &'static str,
}

/// A partition whose complete replicas are all on removed voters.
#[derive(Serialize)]
struct AtRisk {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    /// The ISR and the ELR.
    eligible: Vec<i32>,
}

pub(super) async fn run(args: &RecoverArgs, report: &mut Report) -> Result<(), CliError> {
    let directory = args.data_dir.join("quorum");
    if !directory.try_exists().map_err(CliError::io(directory.display().to_string()))? {
        return Err(CliError::Failed(format!(
            "{} does not exist: pass the metadata.log.dir of a controller, or the one of its log.dirs that contains quorum/",
            directory.display()
        )));
    }
    let _lock = lock(&args.data_dir)?;
    let failed = |error: jackdaw_quorum::StartError| CliError::Failed(error.to_string());
    let mut metadata = MetadataMachine::new(Arc::default());
    let recovery = Recovery::open(&directory, &mut metadata).map_err(failed)?;
    let mut summary = summarize(recovery.survivor(), metadata.catalog().image());
    summary.unassigned_logs = unassigned_logs(&args.data_dir, metadata.catalog().image(), summary.node)
        .map_err(|error| CliError::Failed(error.to_string()))?;
    show(&summary, report)?;
    let owner = metadata.catalog().image().tiered.owner;
    if !owner.token.is_nil() {
        report.say(format!(
            "- Tiered records that were uploaded after index {}. To protect them, uploads and deletions stop until you \
             supersede {}/owners/{:010} with `jackdaw cluster abandon-bucket`, as `jackdaw doctor` will show. \
             Compare with `jackdaw cluster restore --dry-run` first. If `jackdaw topic describe` \
             then shows a LOCAL-START above a partition's TIERED-END, restore instead: continuing requires `jackdaw topic \
             trim` to LOCAL-START, which deletes all tiered records of that partition.",
            summary.index, summary.cluster_id, owner.number
        ))?;
    }
    if args.dry_run {
        return report.done("nothing was changed (--dry-run)", summary);
    }
    if !args.force {
        check_stopped(recovery.survivor()).await?;
    }
    let node = summary.node;
    target::set_stored(&summary.cluster_id, args.data_dir.display());
    if !args.yes && !output::confirmed(&format!("Make node {node} the only voter? This cannot be undone [y/N] "))? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = u64::try_from(now.as_millis()).unwrap_or_default();
    recovery.finish(commands(&mut metadata, node, now_ms.cast_signed())?, now_ms).map_err(failed)?;
    let done = format!(
        "node {node} is now the only voter. Start it. Then, on each other controller, delete quorum/ and any \
         __cluster_metadata-0, start it, and run `jackdaw cluster add-voter`. Then start the brokers; \
         `jackdaw cluster health` shows which are awaited. \
         Retention and compaction pause for a day, so disk usage grows: check the topics' configs, which may be outdated, \
         and run `jackdaw cluster confirm-restore`"
    );
    report.done(done, Summary { result: "recovered", ..summary })
}

/// Takes the lock that a running node holds. A separate `metadata.log.dir` has none; [`check_stopped`] covers that case.
fn lock(data_dir: &Path) -> Result<Option<File>, CliError> {
    let path = data_dir.join(".lock");
    let file = match File::options().write(true).open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(CliError::io(path.display().to_string()))?,
    };
    rustix::fs::fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).map_err(|error| {
        CliError::Failed(format!("cannot lock {} ({error}): stop the node that is running on it", data_dir.display()))
    })?;
    Ok(Some(file))
}

/// Fails if a former voter is still running: the former quorum may be alive, and the recovered node would shut it down.
async fn check_stopped(survivor: &Survivor) -> Result<(), CliError> {
    for (id, address) in &survivor.voters {
        let Some((host, port)) = host_and_port(address) else { continue };
        if Peer::new(host, port, PeerConfig::new("jackdaw")).connect(PROBE).await.is_ok() {
            return Err(CliError::Failed(format!(
                "voter {id} accepts connections at {address}: stop all nodes first, or pass --force if that is not the node"
            )));
        }
    }
    Ok(())
}

/// The commands to append, each checked against the recovered metadata.
fn commands(metadata: &mut MetadataMachine, node: i32, now_ms: i64) -> Result<Vec<Command>, CliError> {
    let catalog = metadata.catalog();
    let image = catalog.image();
    let (mut partitions, mut cluster) = (recovery::partition_records(image), recovery::cluster_records(image, node));
    recovery::skip_by_clock(&mut partitions, now_ms);
    recovery::skip_by_clock(&mut cluster, now_ms);
    // The lost metadata may have extended a topic's retention.
    let mut configs = (*image.cluster_configs).clone();
    configs.insert(DELETION_HOLD.to_owned(), (now_ms + HOLD_MS).to_string());
    cluster.push(Record::BrokerConfigsChanged { broker: None, configs });
    // The bucket may have records that this metadata does not list, which the sweeper would delete. Another token fences
    // the cluster until an operator decides.
    if !image.tiered.owner.token.is_nil() {
        let owner = Owner { token: Uuid::new_v4(), fenced: true, ..image.tiered.owner };
        cluster.push(Record::TieredOwnerChanged { owner });
    }
    let (mut version, mut commands) = (image.version, Vec::new());
    if version == 0 {
        // The first record has to be that of the first broker.
        return Ok(commands);
    }
    for records in machine::by_command(&partitions).chain([&cluster[..]]) {
        let command = codec::encode(metadata.catalog().image(), version, records);
        match machine::result_of(&metadata.apply(At::default(), command.clone())) {
            CommandResult::Applied(next) => version = next,
            rejected => return Err(CliError::Failed(format!("cannot update the recovered metadata: {rejected:?}"))),
        }
        commands.push(command);
    }
    Ok(commands)
}

fn unassigned_logs(data_dir: &Path, image: &Image, node: i32) -> Result<Vec<String>, FileError> {
    let mut unassigned = Vec::new();
    for entry in files::list(data_dir)?.iter().filter(|entry| entry.is_dir) {
        let Some((name, index)) = partition_dir(&entry.name).filter(|it| it.0 != "__cluster_metadata") else {
            continue;
        };
        let id = files::small(&entry.path.join("partition.metadata"))?.and_then(|bytes| topic_id_of(&bytes).ok());
        let topic = image.topic(name).filter(|topic| id.is_none_or(|id| id == topic.id));
        if !topic.and_then(|topic| topic.partitions.get(index as usize)).is_some_and(|it| it.replicas.contains(&node)) {
            unassigned.push(entry.name.clone());
        }
    }
    Ok(unassigned)
}

fn summarize(survivor: &Survivor, image: &Image) -> Summary {
    let node_id = |id: u64| i32::try_from(id).unwrap_or(i32::MAX);
    let removed_voters: Vec<i32> =
        survivor.voters.keys().copied().filter(|id| *id != survivor.node).map(node_id).collect();
    let mut at_risk = Vec::new();
    for topic in image.topics() {
        for (partition, state) in (0..).zip(&topic.partitions) {
            // An earlier recovery may not have elected a leader yet.
            let eligible =
                if awaits_recovery(state) { state.last_known_elr().to_vec() } else { recovery::eligible(state) };
            if eligible.iter().all(|replica| removed_voters.contains(replica)) {
                at_risk.push(AtRisk {
                    topic: topic.name.to_string(),
                    partition,
                    replicas: state.replicas.to_vec(),
                    eligible,
                });
            }
        }
    }
    Summary {
        cluster_id: survivor.cluster.clone(),
        node: node_id(survivor.node),
        term: survivor.last.term,
        index: survivor.last.index,
        removed_voters,
        topics: image.topics().len(),
        partitions: image.partition_count(),
        at_risk,
        unassigned_logs: Vec::new(),
        result: "would recover",
    }
}

fn show(summary: &Summary, report: &Report) -> Result<(), CliError> {
    let Summary { cluster_id, node, term, index, topics, partitions, at_risk, .. } = summary;
    let removed = if summary.removed_voters.is_empty() { "none".to_owned() } else { id_list(&summary.removed_voters) };
    report.say(format!("cluster         {cluster_id}"))?;
    report.say(format!("survivor        node {node}, metadata up to term {term}, index {index}"))?;
    report.say(format!("topics          {topics} with {partitions} partitions"))?;
    report.say(format!("removed voters  {removed}"))?;
    report.say("")?;
    report.say("What may be lost:")?;
    report.say(format!(
        "- Metadata changes after index {index}: topics, configs, ACLs, users and quotas, including deletions."
    ))?;
    report.say(
        "- Records that only a broker has which does not return in time. Each partition stays offline until all its replicas \
         have reported their logs, and then the best log leads. The wait ends earlier after recovery.leader.election.wait.ms \
         (30 minutes by default), or with `jackdaw topic elect --unclean`.",
    )?;
    report.say(
        "- Recent resets and deletions of offsets, if __consumer_offsets or __share_group_state loses records. Groups may \
         then skip records: repeat each recent `jackdaw group reset` afterwards.",
    )?;
    report.say(format!(
        "- Records of partitions that were created or reassigned after index {index}. Brokers set the logs that this metadata \
         does not assign to them aside, as TOPIC-PARTITION.ID-stray, and those logs are not compared."
    ))?;
    if !summary.unassigned_logs.is_empty() {
        report.say(format!("  In this directory: {}", summary.unassigned_logs.join(", ")))?;
    }
    if at_risk.is_empty() {
        return Ok(());
    }
    report.say(format!(
        "- Records of {} partitions whose in-sync replicas are all on removed voters. These stay offline until one of those \
         returns with its data, or until `jackdaw topic elect --unclean`:",
        at_risk.len()
    ))?;
    let row =
        |it: &AtRisk| vec![it.topic.clone(), it.partition.to_string(), id_list(&it.replicas), id_list(&it.eligible)];
    let rows: Vec<Vec<String>> = at_risk.iter().take(LISTED).map(row).collect();
    report.table(&["TOPIC", "PARTITION", "REPLICAS", "IN-SYNC"], &rows)?;
    match at_risk.len().saturating_sub(LISTED) {
        0 => Ok(()),
        more => report.say(format!("and {more} more; --json lists all")),
    }
}
