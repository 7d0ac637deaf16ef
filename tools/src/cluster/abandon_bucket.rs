//! `jackdaw cluster abandon-bucket`: creates the next owner number for a fenced cluster, which then accepts it.
//!
//! That fences the previous owner, so the command first checks that the cluster runs and can use the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use jackdaw_client::{human, pattern};
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::{Remote, Store, owner, probe};
use serde::Serialize;
use serde_json::json;
use uuid::Uuid;

use super::restore::source::{self, failed};
use super::restore::{load_config, open_store};

/// A fenced controller checks the bucket each second.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(30);
const CACHE_BYTES: usize = 16 << 20;
const POLL: Duration = Duration::from_millis(200);

/// Abandon the data in the bucket of tiered storage, and give the bucket to a fenced cluster
///
/// The fenced cluster must be running; its log and `jackdaw doctor` show this command with its token. It then deletes all
/// objects that its own metadata does not list. The previous owner is fenced.
#[derive(Debug, Args)]
pub(super) struct AbandonBucketArgs {
    /// The remote.log.storage.url of the cluster
    #[arg(long, value_name = "URL")]
    url: String,
    /// The cluster id, if the bucket has several
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster_id: Option<String>,
    /// The token of the fenced cluster
    #[arg(long, value_name = "TOKEN")]
    new_owner: Uuid,
    /// A node's server.properties, for the endpoint, region and credentials of the object store
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", alias = "set", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// A topic with tiered records or backups in the previous owner's newest checkpoint.
#[derive(Serialize)]
struct Topic {
    #[serde(skip)]
    id: Uuid,
    topic: String,
    offsets: i64,
    /// Those that the new owner lists.
    kept_offsets: Option<i64>,
}

pub(super) async fn run(args: &AbandonBucketArgs, output: OutputArgs) -> Result<(), CliError> {
    let bucket = open_store(&load_config(&args.url, args.config.clone(), args.overrides.clone())?)?;
    let (cluster_id, store) = match &args.cluster_id {
        Some(id) => (id.clone(), bucket.within(id)),
        None => source::open_cluster(&bucket, None).await?,
    };
    let unclaimed =
        || failed(format!("{} has no owner of cluster {cluster_id}: check --url and --cluster-id", args.url));
    let mut number = owner::latest(&store).await.map_err(failed)?.ok_or_else(unclaimed)?;
    let is_repeated = owner::token(&store, number).await == Ok(args.new_owner);
    let mut topics = if is_repeated { Ok(Vec::new()) } else { tiered_topics(&store).await };
    if !output.is_json() && !is_repeated {
        show(&topics)?;
    }
    let Confirmation { dry_run, yes, .. } = args.confirmation;
    if !is_repeated && (dry_run || yes || output::is_interactive()) {
        let listed = check_new_owner(&store, args.new_owner).await?;
        topics.iter_mut().flatten().for_each(|it| it.kept_offsets = Some(listed.get(&it.id).copied().unwrap_or(0)));
        if !output.is_json() {
            show_kept(topics.as_deref().unwrap_or_default())?;
        }
    }
    let (result, line) = if dry_run {
        ("would abandon", "nothing was changed (--dry-run)")
    } else {
        if !is_repeated {
            args.confirmation.require("Abandon this data? This cannot be undone")?;
            if !yes {
                // The prompt may have been open for long.
                check_new_owner(&store, args.new_owner).await?;
            }
            number = owner::take_over(&store, number, args.new_owner).await.map_err(failed)?;
        }
        tokio::time::timeout(ACCEPT_TIMEOUT, first_checkpoint(&store, number)).await.map_err(|_| {
            failed(format!(
                "the bucket has passed to the cluster with the token {}, which has not uploaded a checkpoint yet: check the log \
                 of its active controller, and repeat this command. To undo this, stop that cluster and delete \
                 {cluster_id}/owners/{number:010}",
                args.new_owner
            ))
        })??;
        ("abandoned", "the cluster owns the bucket, and has uploaded a checkpoint")
    };
    if output.is_json() {
        return output::json(
            &json!({ "cluster_id": cluster_id, "owner": number, "topics": topics.ok(), "result": result }),
        );
    }
    output::line(line)
}

/// Fails unless a fenced cluster with this token can write the bucket, and the bucket has the objects that it lists.
/// Returns the number of their offsets by topic.
async fn check_new_owner(store: &Store, token: Uuid) -> Result<BTreeMap<Uuid, i64>, CliError> {
    let metadata = probe::request(store, token, ACCEPT_TIMEOUT).await.map_err(failed)?.ok_or_else(|| {
        failed(format!(
            "no fenced cluster with the token {token} has responded, so nothing was changed: check that it runs and can write \
             this bucket, and take the token from `jackdaw doctor`"
        ))
    })?;
    let topics = source::swept_topics(&Remote::new(store.clone(), CACHE_BYTES), &metadata).await?;
    let names = |topics: &BTreeSet<String>| pattern::some(&topics.iter().map(String::as_str).collect::<Vec<_>>());
    if topics.lost.is_empty() {
        if !topics.unlisted.is_empty() {
            output::complain(&format!(
                "the previous owner has replaced manifests of {}: the tiered records of such a partition are intact, but cannot \
                 be read until its next upload",
                names(&topics.unlisted)
            ));
        }
        return Ok(topics.listed);
    }
    Err(failed(format!(
        "the bucket no longer has objects that the fenced cluster lists for {}, so nothing was changed: use `jackdaw cluster \
         restore` instead, or first delete those topics in the fenced cluster or disable their tiering or backups",
        names(&topics.lost)
    )))
}

async fn tiered_topics(store: &Store) -> Result<Vec<Topic>, CliError> {
    let image = source::checkpoint(store, None).await?.image;
    let offsets = |id| source::stored_offsets(&image, id);
    let topics = image.topics().map(|topic| Topic {
        id: topic.id,
        topic: topic.name.to_string(),
        offsets: offsets(topic.id),
        kept_offsets: None,
    });
    Ok(topics.filter(|topic| topic.offsets > 0).collect())
}

fn show(topics: &Result<Vec<Topic>, CliError>) -> Result<(), CliError> {
    output::line(
        "loss: the previous owner's checkpoints and group offsets, and all tiered records that the new owner does not list",
    )?;
    let line = |text: String| output::line(&output::visible(&text));
    match topics {
        Ok(topics) => {
            topics.iter().try_for_each(|it| line(format!("loss: up to {} offsets of {}", it.offsets, it.topic)))
        }
        Err(error) => line(format!("note: the previous owner's topics are unknown: {error}")),
    }
}

/// Distinguishes a new owner that continues the topics from one that would delete them.
fn show_kept(topics: &[Topic]) -> Result<(), CliError> {
    let mut deleted = Vec::new();
    for Topic { topic, kept_offsets, .. } in topics {
        match kept_offsets.filter(|offsets| *offsets > 0) {
            Some(offsets) => {
                output::line(&output::visible(&format!("note: the new owner keeps {offsets} offsets of {topic}")))?
            }
            None => deleted.push(topic.as_str()),
        }
    }
    if deleted.is_empty() {
        return Ok(());
    }
    output::line(&output::visible(&format!(
        "loss: the new owner deletes all objects of {}; to keep their records, use `jackdaw cluster restore` instead",
        pattern::some(&deleted)
    )))
}

async fn first_checkpoint(store: &Store, owner: u32) -> Result<(), CliError> {
    while CheckpointId::list(store).await.map_err(failed)?.iter().all(|(id, _)| id.owner != owner) {
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
