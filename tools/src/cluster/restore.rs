//! `jackdaw cluster restore`: creates the first data directory of a cluster from the bucket of tiered storage.
//!
//! `source` and `schemas` read the bucket, `objects` checks the tiered records, and `contents` combines them.
//! `rewind` lowers the group offsets to the restore point.
//! `target` writes the directory, and `summary` is what the command prints. `confirm` is the last step.

pub(super) mod confirm;
mod contents;
mod objects;
mod rewind;
mod schemas;
pub(crate) mod source;
mod summary;
mod target;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use jackdaw_broker::tiering::store_config;
use jackdaw_broker_core::config::{Config, ConfigSources, authorization};
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_client::{escape, human};
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::{Error, Remote, Store, owner};
use uuid::Uuid;

use contents::Contents;
use source::{Checkpoint, failed};
use summary::Summary;

/// The cache holds only manifests.
const CACHE_BYTES: usize = 32 << 20;

/// Restore a cluster from the bucket of tiered storage, after all of its disks are lost
///
/// Restores topics with their ids, configs, tiered records and backups, ACLs, SCRAM users, quotas, schemas and group offsets. The
/// brokers download the backups. Records that had not been uploaded are lost, and topics without tiering or a backup are empty.
///
/// 1. Stop the nodes of the old cluster, if any still run. The restore fences them: they stop uploading.
/// 2. Run this command on one node that is both a broker and a controller, with an empty data directory.
/// 3. Start that node, and the other nodes with empty directories, all with the same remote.log.storage.url.
/// 4. Check the topics, and run `jackdaw cluster confirm-restore`. Until then, or for a day, no record expires.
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
    /// Restore even if objects are missing or corrupt; each partition ends at its last intact object
    #[arg(long)]
    accept_data_loss: bool,
    /// Keep the group offsets that were committed after the restore point; stream processors then skip input
    #[arg(long)]
    latest_group_offsets: bool,
    /// Restore a cluster that had ACLs or an authorizer for nodes without one, which allow all requests
    #[arg(long)]
    without_authorizer: bool,
    /// The node's server.properties, for access to the object store and for comparison with the old settings
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", alias = "set", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
    #[command(flatten)]
    confirmation: Confirmation,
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
    let remote = Remote::new(store.clone(), CACHE_BYTES);
    let mut preview = Contents::read(&remote, args.checkpoint, args.latest_group_offsets, &config, None).await?;
    let rejected = objection(&preview, args, &config);
    preview.notes.extend(rejected.clone().filter(|_| is_dry_run));
    preview.notes.extend(note_other_voters(&config, &args.brokers));
    let latest = owner::latest(&store).await.map_err(failed)?;
    if let Some(latest) = latest.filter(|latest| *latest > preview.checkpoint.id.owner) {
        preview
            .notes
            .push(format!("the bucket has a later owner, {latest}: whatever that cluster has uploaded is lost"));
    }
    let summary = Summary::new(&cluster_id, &plan(&preview.checkpoint, args, node), &preview);
    if !output.is_json() {
        summary.show()?;
    }
    if is_dry_run {
        return if output.is_json() { output::json(&summary) } else { output::line("nothing was changed (--dry-run)") };
    }
    if let Some(reason) = rejected {
        return Err(failed(reason));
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
    let mut contents = Contents::read(&remote, args.checkpoint, args.latest_group_offsets, &config, Some(&preview))
        .await
        .map_err(after_takeover)?;
    let announced = preview.missing_offsets_partitions();
    let has_other_losses = (contents.losses().next().is_some() && !contents.losses().eq(preview.losses()))
        || (contents.schema_loss().is_some() && preview.schema_loss().is_none())
        || contents.missing_offsets_partitions().iter().any(|partition| !announced.contains(partition));
    let unannounced = has_other_losses.then(|| "a newer checkpoint lacks other objects than those listed".to_owned());
    if let Some(reason) = objection(&contents, args, &config).or(unannounced) {
        return Err(after_takeover(failed(reason)));
    }
    contents.notes.extend(note_other_voters(&config, &args.brokers));
    let owner = Owner { number, token, fenced: false };
    contents.finish(&remote, owner, args.without_authorizer).await.map_err(after_takeover)?;
    let restore = plan(&contents.checkpoint, args, node);
    target::write(&args.data_dir, &cluster_id, &restore, owner, &contents, human::now_ms()).map_err(after_takeover)?;

    if output.is_json() {
        return output::json(&Summary::new(&cluster_id, &restore, &contents).restored(number));
    }
    output::line(&format!("restored checkpoint {}; the old cluster is fenced", contents.checkpoint.id))?;
    let directory = escape::path_argument(&args.data_dir);
    output::line(&format!(
        "start node {node} on {directory}, and any other nodes on empty directories, with the same remote.log.storage.url"
    ))?;
    output::line(
        "then check the topics, and run `jackdaw cluster confirm-restore`; deletions wait for that, or for a day",
    )
}

/// Why the restore would lose or expose records without the operator's consent.
fn objection(contents: &Contents, args: &RestoreArgs, config: &Config) -> Option<String> {
    if let Some(first) = contents.losses().next().filter(|_| !args.accept_data_loss) {
        let offsets: i64 = contents.losses().map(|loss| loss.end_offset - loss.start_offset).sum();
        return Some(format!(
            "the bucket lacks {offsets} offsets that the checkpoint lists, first of {}-{} ({}): wait if the bucket is still \
             being replicated, or pass --accept-data-loss",
            first.topic, first.partition, first.reason
        ));
    }
    let missing = contents.missing_offsets_partitions().len();
    if missing > 0 && !args.accept_data_loss {
        return Some(format!(
            "the bucket lacks the group offsets in {missing} of the partitions of __consumer_offsets: wait if the bucket is \
             still being replicated, or pass --accept-data-loss"
        ));
    }
    if let Some(loss) = contents.schema_loss().filter(|_| !args.accept_data_loss) {
        return Some(format!("{loss}: wait if the bucket is still being replicated, or pass --accept-data-loss"));
    }
    let is_open = contents.needs_authorizer && authorization::asked_for(config).is_none();
    (is_open && !args.without_authorizer).then(|| {
        "the cluster had ACLs or an authorizer, but this configuration would allow all requests: pass --config with \
         authorizer.class.name, or --without-authorizer"
            .to_owned()
    })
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

/// The voters that `--brokers` omits may be lost.
fn note_other_voters(config: &Config, brokers: &[i32]) -> Option<String> {
    let others =
        config.controller_quorum_voters.iter().filter(|voter| !brokers.is_empty() && !brokers.contains(&voter.id));
    let ids = Vec::from_iter(others.map(|voter| voter.id.to_string())).join(", ");
    (!ids.is_empty()).then(|| {
        format!(
            "the quorum forms only when all voters run, including {ids}: remove lost ones from controller.quorum.voters"
        )
    })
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
