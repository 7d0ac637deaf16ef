//! `jackdaw cluster restore`: creates the first data directory of a cluster from the bucket of tiered storage.
//!
//! `source` reads the bucket, `target` writes the directory, and `summary` is what the command prints.

pub(crate) mod source;
mod summary;
mod target;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use jackdaw_broker::tiering::store_config;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_client::{escape, human};
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::{Error, Store, owner};
use uuid::Uuid;

use source::{Checkpoint, GroupOffsets, failed};
use summary::Summary;

/// Restore a cluster from the bucket of tiered storage, after all of its disks are lost
///
/// Restores topics with their ids, configs and tiered records, ACLs, SCRAM users, quotas and group offsets. No records are
/// downloaded. Records that had not been uploaded are lost, and topics that are not tiered are empty.
///
/// 1. Stop the nodes of the old cluster, if any still run. The restore fences them: they stop uploading.
/// 2. Run this command on one node that is both a broker and a controller, with an empty data directory.
/// 3. Start that node, and the other nodes with empty directories, all with the same remote.log.storage.url.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(super) struct RestoreArgs {
    /// The remote.log.storage.url of the old cluster
    #[arg(long, value_name = "URL")]
    from: String,
    /// A new or empty data directory: the first of the node's log.dirs
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// node.id of the node that will start on the directory [default: that of --config, or 1]
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    node_id: Option<i32>,
    /// Place the replicas on these brokers [default: the brokers that had them]
    #[arg(long, value_name = "ID,...", value_delimiter = ',', value_parser = clap::value_parser!(i32).range(0..))]
    brokers: Vec<i32>,
    /// The cluster to restore, if the bucket has several
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster_id: Option<String>,
    /// Restore this checkpoint instead of the newest
    #[arg(long, value_name = "OWNER-VERSION")]
    checkpoint: Option<CheckpointId>,
    /// The node's server.properties, for the endpoint, region and credentials of the object store
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", alias = "set", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// What a restore reads from the bucket.
struct Contents {
    checkpoint: Checkpoint,
    offsets: GroupOffsets,
}

pub(super) async fn run(args: &RestoreArgs, output: OutputArgs) -> Result<(), CliError> {
    let config = load_config(&args.from, args.config.clone(), args.overrides.clone())?;
    let node = args.node_id.unwrap_or(config.node_id);
    check_brokers(&args.brokers, node)?;
    let is_dry_run = args.confirmation.dry_run;
    if !is_dry_run {
        check_roles(&config, node)?;
        target::check_empty(&args.data_dir)?;
    }
    let bucket = open_store(&config)?;
    let (cluster_id, store) = source::open_cluster(&bucket, args.cluster_id.as_deref()).await?;
    let preview = read(&store, args, node).await?;
    let summary = Summary::new(&cluster_id, &plan(&preview.checkpoint, args, node), &preview);
    if !output.is_json() {
        summary.show()?;
    }
    if is_dry_run {
        return if output.is_json() { output::json(&summary) } else { output::line("nothing was changed (--dry-run)") };
    }
    args.confirmation.require("Restore this cluster, and fence the old one?")?;
    target::create(&args.data_dir)?;

    let token = Uuid::new_v4();
    let number = owner::take_over(&store, preview.checkpoint.id.owner, token).await.map_err(|error| match error {
        Error::AlreadyExists { .. } => CliError::Failed("another restore of this cluster is running".to_owned()),
        other => failed(other),
    })?;
    // Until the takeover, the old cluster may have replaced the checkpoint and deleted its objects.
    let after_takeover = |error: CliError| {
        failed(format!(
            "{error}. The old cluster is already fenced: restore again, or delete {cluster_id}/owners/{number:010}"
        ))
    };
    let contents = read(&store, args, node).await.map_err(after_takeover)?;
    let restore = plan(&contents.checkpoint, args, node);
    let owner = Owner { number, token, fenced: false };
    target::write(&args.data_dir, &cluster_id, &restore, owner, &contents.offsets, now_ms()).map_err(after_takeover)?;

    if output.is_json() {
        return output::json(&Summary::new(&cluster_id, &restore, &contents).restored(number));
    }
    output::line(&format!("restored checkpoint {}; the old cluster is fenced", contents.checkpoint.id))?;
    let directory = escape::path_argument(&args.data_dir);
    output::line(&format!(
        "start node {node} on {directory}, and any other nodes on empty directories, with the same remote.log.storage.url"
    ))
}

/// The object store of a configuration from [`load_config`].
pub(crate) fn open_store(config: &Config) -> Result<Store, CliError> {
    let store = store_config(config).ok_or_else(|| CliError::Usage("the URL of the bucket is empty".to_owned()))?;
    Store::open(&store).map_err(failed)
}

/// The configuration of a broker that has this file, these overrides and this environment, and tiers to `url`.
pub(crate) fn load_config(
    url: &str,
    file: Option<PathBuf>,
    mut overrides: Vec<(String, String)>,
) -> Result<Config, CliError> {
    overrides.push(("remote.log.storage.url".to_owned(), url.to_owned()));
    let env = ConfigSources::process_env();
    let loaded = Config::load(&ConfigSources { file, env, overrides, ..ConfigSources::default() });
    let in_one_line = |errors: String| errors.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    Ok(loaded.map_err(|errors| CliError::Usage(in_one_line(errors.to_string())))?.config)
}

/// The directory gets the metadata, which only a controller takes over, and the group offsets, which only a broker serves.
fn check_roles(config: &Config, node: i32) -> Result<(), CliError> {
    let voters = &config.controller_quorum_voters;
    let is_alone = voters.is_empty() && config.controller_quorum_bootstrap_servers.is_empty();
    let problem = if !(config.process_roles.broker && config.process_roles.controller) {
        "needs process.roles=broker,controller: give a controller both roles until the cluster runs"
    } else if !is_alone && voters.iter().all(|voter| voter.id != node) {
        "forms a new quorum, so controller.quorum.voters must list it"
    } else {
        return Ok(());
    };
    Err(CliError::Usage(format!("node {node} {problem}")))
}

fn check_brokers(brokers: &[i32], node: i32) -> Result<(), CliError> {
    if brokers.iter().collect::<BTreeSet<_>>().len() < brokers.len() {
        return Err(CliError::Usage("--brokers names a broker twice".to_owned()));
    }
    if !brokers.is_empty() && !brokers.contains(&node) {
        return Err(CliError::Usage(format!(
            "--brokers lacks node {node}, whose directory is written: add it, or pass another --node-id"
        )));
    }
    Ok(())
}

fn plan<'a>(checkpoint: &'a Checkpoint, args: &'a RestoreArgs, node: i32) -> Restore<'a> {
    Restore { image: &checkpoint.image, node, brokers: &args.brokers }
}

async fn read(store: &Store, args: &RestoreArgs, node: i32) -> Result<Contents, CliError> {
    let checkpoint = source::checkpoint(store, args.checkpoint).await?;
    let mut offsets = source::group_offsets(store, &checkpoint).await?;
    let (restore, now_ms) = (plan(&checkpoint, args, node), now_ms());
    for records in offsets.values_mut() {
        *records = records.drain(..).filter_map(|record| restore.group_offset(record, now_ms)).collect();
    }
    Ok(Contents { checkpoint, offsets })
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}
