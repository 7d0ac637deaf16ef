//! `jackdaw cluster restore`: creates the first data directory of a cluster from the bucket of tiered storage.
//!
//! `source` and `schemas` read the bucket, `objects` checks the tiered records, and `contents` combines them.
//! `rewind` lowers the group offsets to the restore point.
//! `target` writes the directory, and `summary` is what the command prints. `confirm` is the last step.
//! `history` shows whether the bucket may be taken over, and `verify` compares the contents with a running cluster.
//! `undo` and `claim_bucket` give a bucket to a running cluster instead.

pub(super) mod claim_bucket;
pub(super) mod confirm;
mod contents;
mod history;
mod objects;
mod rewind;
mod schemas;
pub(crate) mod source;
mod summary;
mod target;
pub(super) mod undo;
pub(super) mod verify;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use jackdaw_broker::tiering::store_config;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_client::{escape, human};
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::{Remote, Store};
use uuid::Uuid;

use super::handover;
use crate::permissions::keep_new_files_private;
use contents::{Contents, Selection};
use source::{Checkpoint, failed};
use summary::Summary;

/// The cache holds only manifests.
const CACHE_BYTES: usize = 32 << 20;
const CLIENTS_NOTE: &str = "stop all clients before the nodes start: a consumer that keeps running commits its old position, and \
                            skips the records that it has to repeat";
const DRILL_NOTE: &str = "a drill has production's cluster id: give its nodes their own listeners, advertised.listeners and \
                          controller.quorum.voters, or its clients and nodes reach production";

/// Restore a cluster from the bucket of tiered storage, after all of its disks are lost
///
/// Restores topics with their ids, configs, tiered records and backups, ACLs, SCRAM users, quotas, schemas and group offsets. The
/// brokers download the backups. Records that had not been uploaded are lost, and topics without tiering or a backup are empty.
///
/// 1. Stop all clients, and the nodes of the old cluster. The restore fences those: they stop uploading.
/// 2. Run this command on one node that is both a broker and a controller, with an empty data directory.
/// 3. Start that node, and the other nodes with empty directories, all with the same remote.log.storage.url.
/// 4. Check the topics, and run `jackdaw cluster confirm-restore`. Until then, or for a day, no record expires.
///
/// To rehearse this, or to bring back one topic, pass --drill. The old cluster and its clients then keep running.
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
    /// Place the replicas on these brokers [default: the brokers that had them; in a drill, this node]
    #[arg(long, value_name = "ID,...", value_delimiter = ',', value_parser = clap::value_parser!(i32).range(0..))]
    brokers: Vec<i32>,
    /// The cluster to restore, if the bucket has several
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster_id: Option<String>,
    /// Restore this checkpoint instead of the newest
    #[arg(long, value_name = "OWNER-VERSION")]
    checkpoint: Option<CheckpointId>,
    /// Create a cluster that only reads the bucket; it needs no permission to write, and fences no cluster
    #[arg(long)]
    drill: bool,
    /// Take the bucket over without checking that its owner has stopped
    #[arg(long, conflicts_with = "drill")]
    fence_running_cluster: bool,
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
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl RestoreArgs {
    fn selection(&self) -> Selection {
        Selection { wanted: self.checkpoint, keeps_latest_offsets: self.latest_group_offsets, is_drill: self.drill }
    }
}

/// What the steps of a restore share.
struct Job<'a> {
    args: &'a RestoreArgs,
    output: OutputArgs,
    config: Config,
    node: i32,
    cluster_id: String,
    remote: Remote,
}

impl Job<'_> {
    fn plan<'a>(&'a self, checkpoint: &'a Checkpoint) -> Restore<'a> {
        let is_alone = self.args.drill && self.args.brokers.is_empty();
        let brokers = if is_alone { std::slice::from_ref(&self.node) } else { &self.args.brokers[..] };
        Restore { image: &checkpoint.image, node: self.node, brokers }
    }

    fn show_startup(&self) -> Result<(), CliError> {
        let (node, directory) = (self.node, escape::path_argument(&self.args.data_dir));
        output::line(&format!(
            "start node {node} on {directory}, and any other nodes on empty directories, with the same remote.log.storage.url"
        ))
    }
}

pub(super) async fn run(args: &RestoreArgs, output: OutputArgs) -> Result<(), CliError> {
    keep_new_files_private();
    let config = load_config(&args.from, args.config.clone(), args.overrides.clone())?;
    let node = args.node_id.unwrap_or(config.node_id);
    check_brokers(&args.brokers, node)?;
    let (is_dry_run, other_url) = (args.confirmation.dry_run, other_url(args));
    if !is_dry_run {
        other_url.clone().map_or(Ok(()), |reason| Err(CliError::Usage(reason)))?;
        check_roles(&config, node)?;
        target::check_empty(&args.data_dir)?;
    }
    let (cluster_id, store) = source::open_cluster(&open_store(&config)?, args.cluster_id.as_deref()).await?;
    jackdaw_terminal::target::set_stored(&cluster_id, &args.from);
    let job = Job { args, output, config, node, cluster_id, remote: Remote::new(store.clone(), CACHE_BYTES) };

    let mut preview = Contents::read(&job.remote, args.selection(), &job.config, None).await?;
    let choice = if args.checkpoint.is_none() { history::choice(&store, &preview.checkpoint).await? } else { None };
    let route = if args.drill { route_to_production(&job, &preview.checkpoint) } else { None };
    let rejected =
        Vec::from_iter([route, choice, objection(&preview, args, &job.config), other_url].into_iter().flatten());
    preview.notes.extend(rejected.iter().filter(|_| is_dry_run).cloned());
    preview.notes.extend(note_other_voters(&job.config, &args.brokers));
    let notes = if args.drill { vec![DRILL_NOTE.to_owned()] } else { note_takeover(&preview.checkpoint) };
    preview.notes.extend(notes);
    let summary = Summary::new(&job.cluster_id, &job.plan(&preview.checkpoint), &preview);
    if !output.is_json() {
        summary.show()?;
    }
    if is_dry_run {
        return if output.is_json() { output::json(&summary) } else { output::line("nothing was changed (--dry-run)") };
    }
    if let Some(reason) = rejected.first() {
        return Err(failed(reason));
    }
    if args.drill {
        return write_drill(&job, preview);
    }
    args.confirmation.require("Restore this cluster, and fence the old one?")?;
    check_stopped(&job, &preview.checkpoint).await?;
    take_over(&job, &preview).await
}

/// The objection to a configuration with which the node would use another bucket than the restored one.
fn other_url(args: &RestoreArgs) -> Option<String> {
    let (file, overrides, env) = (args.config.clone(), args.overrides.clone(), ConfigSources::process_env());
    // It has loaded with --from, so an error means that it has no usable URL.
    let loaded = Config::load(&ConfigSources { file, env, overrides, ..ConfigSources::default() }).ok()?;
    let url = loaded.config.remote.url.as_deref()?;
    (url.trim_end_matches('/') != args.from.trim().trim_end_matches('/')).then(|| {
        format!(
            "the node's configuration has remote.log.storage.url={url}, but --from is {}: name the same bucket in both",
            args.from
        )
    })
}

/// The objection to a configuration with which the clients or the node of a drill would reach production.
fn route_to_production(job: &Job<'_>, checkpoint: &Checkpoint) -> Option<String> {
    for listener in job.config.listeners.iter() {
        let Some(host) = listener.advertised_host.as_deref() else { continue };
        let port = listener.advertised_port.unwrap_or(listener.port);
        // An address that the node binds cannot lead elsewhere.
        let is_own = port == listener.port && [listener.host.as_str(), "localhost", "127.0.0.1"].contains(&host);
        let mut registered = checkpoint.image.brokers.values().flat_map(|broker| &broker.registration.listeners);
        if !is_own && registered.any(|it| it.port == port && it.host.eq_ignore_ascii_case(host)) {
            return Some(format!(
                "the drill would advertise production's address {host}:{port}, so its clients would change production: \
                 correct advertised.listeners"
            ));
        }
    }
    let has_peers = job.config.controller_quorum_voters.iter().any(|voter| voter.id != job.node)
        || !job.config.controller_quorum_bootstrap_servers.is_empty();
    (has_peers && job.args.brokers.is_empty()).then(|| {
        "the drill has one node, but its configuration names other controllers, which may be production's: remove \
         controller.quorum.voters and controller.quorum.bootstrap.servers, or pass --brokers for a drill with its own quorum"
            .to_owned()
    })
}

fn note_takeover(checkpoint: &Checkpoint) -> Vec<String> {
    let later = checkpoint.owners.current().map(|it| it.number).filter(|number| *number > checkpoint.id.owner);
    let later =
        later.map(|it| format!("the bucket has a later owner, {it}: whatever that cluster has uploaded is lost"));
    later.into_iter().chain([CLIENTS_NOTE.to_owned()]).collect()
}

async fn check_stopped(job: &Job<'_>, checkpoint: &Checkpoint) -> Result<(), CliError> {
    let Some(current) = checkpoint.owners.current().filter(|_| !job.args.fence_running_cluster) else { return Ok(()) };
    let store = job.remote.store();
    let owners = history::History::read(store, &checkpoint.owners).await?;
    if owners.is_running(store, current, job.config.remote.task_interval_ms).await? {
        return Err(failed(
            "the cluster that owns the bucket is running, so nothing was changed: stop its nodes, pass --drill to rehearse, or \
             pass --fence-running-cluster to end its uploads",
        ));
    }
    Ok(())
}

fn write_drill(job: &Job<'_>, mut contents: Contents) -> Result<(), CliError> {
    contents.finish_drill(job.args.without_authorizer)?;
    // No store has this token, and the controller changes no head of a fenced cluster.
    let owner = Owner { number: 0, token: Uuid::new_v4(), fenced: true };
    let restore = job.plan(&contents.checkpoint);
    target::create(&job.args.data_dir)?;
    target::write(&job.args.data_dir, &job.cluster_id, &restore, owner, &contents, human::now_ms())?;
    if job.output.is_json() {
        return output::json(&Summary::new(&job.cluster_id, &restore, &contents).drilled());
    }
    output::line(&format!("restored checkpoint {} as a drill; the bucket is unchanged", contents.checkpoint.id))?;
    job.show_startup()
}

async fn take_over(job: &Job<'_>, preview: &Contents) -> Result<(), CliError> {
    let Job { args, output, config, cluster_id, remote, .. } = job;
    target::create(&args.data_dir)?;
    let token = Uuid::new_v4();
    let number = handover::give(remote.store(), &preview.checkpoint.owners, preview.checkpoint.id.owner, token).await?;
    // Until the takeover, the old cluster may have replaced the checkpoint and deleted its objects.
    let after_takeover = |error: CliError| {
        failed(format!(
            "{error}. The old cluster is already fenced: restore again, or run `jackdaw cluster undo-restore`"
        ))
    };
    let mut contents = Contents::read(remote, args.selection(), config, Some(preview)).await.map_err(after_takeover)?;
    let announced = preview.missing_offsets_partitions();
    let has_other_losses = (contents.losses().next().is_some() && !contents.losses().eq(preview.losses()))
        || (contents.schema_loss().is_some() && preview.schema_loss().is_none())
        || contents.missing_offsets_partitions().iter().any(|partition| !announced.contains(partition));
    let unannounced = has_other_losses.then(|| "a newer checkpoint lacks other objects than those listed".to_owned());
    if let Some(reason) = objection(&contents, args, config).or(unannounced) {
        return Err(after_takeover(failed(reason)));
    }
    contents.notes.extend(note_other_voters(config, &args.brokers).into_iter().chain([CLIENTS_NOTE.to_owned()]));
    let owner = Owner { number, token, fenced: false };
    contents.finish(remote, owner, args.without_authorizer).await.map_err(after_takeover)?;
    let restore = job.plan(&contents.checkpoint);
    target::write(&args.data_dir, cluster_id, &restore, owner, &contents, human::now_ms()).map_err(after_takeover)?;

    if output.is_json() {
        return output::json(&Summary::new(cluster_id, &restore, &contents).restored(number));
    }
    output::line(&format!("restored checkpoint {}; the old cluster is fenced", contents.checkpoint.id))?;
    job.show_startup()?;
    output::line(
        "then check the topics, and run `jackdaw cluster confirm-restore`; deletions wait for that, or for a day",
    )
}

/// Why the restore would lose or expose records without the operator's consent.
fn objection(contents: &Contents, args: &RestoreArgs, config: &Config) -> Option<String> {
    let is_open = contents.needs_authorizer && config.authorization.is_none();
    let loss = missing_objects(contents).filter(|_| !args.accept_data_loss);
    loss.map(|loss| format!("{loss}: wait if the bucket is still being replicated, or pass --accept-data-loss")).or_else(|| {
        (is_open && !args.without_authorizer).then(|| {
            "the cluster had ACLs or an authorizer, but this configuration would allow all requests: pass --config with \
             authorizer.class.name, or --without-authorizer"
                .to_owned()
        })
    })
}

fn missing_objects(contents: &Contents) -> Option<String> {
    if let Some(first) = contents.losses().next() {
        let offsets: i64 = contents.losses().map(|loss| loss.end_offset - loss.start_offset).sum();
        return Some(format!(
            "the bucket lacks {offsets} offsets that the checkpoint lists, first of {}-{} ({})",
            first.topic, first.partition, first.reason
        ));
    }
    match contents.missing_offsets_partitions().len() {
        0 => contents.schema_loss().map(str::to_owned),
        missing => {
            Some(format!("the bucket lacks the group offsets in {missing} of the partitions of __consumer_offsets"))
        }
    }
}

/// The object store of a configuration from [`load_config`].
pub(crate) fn open_store(config: &Config) -> Result<Store, CliError> {
    let mut store = store_config(config).ok_or_else(|| CliError::Usage("the URL of the bucket is empty".to_owned()))?;
    store.retries_until_deadline = true;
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
