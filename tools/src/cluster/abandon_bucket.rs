//! `jackdaw cluster abandon-bucket`: creates the next owner number for a fenced cluster, which then accepts it.
//!
//! That fences the previous owner, so the command first checks that the cluster runs and can use the bucket.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use jackdaw_client::pattern;
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::{Remote, Store, owner};
use serde::Serialize;
use serde_json::json;
use uuid::Uuid;

use super::handover::{self, BucketArgs, CACHE_BYTES};
use super::restore::source::{self, failed};

/// Abandon the data in the bucket of tiered storage, and give the bucket to a fenced cluster
///
/// The fenced cluster must be running; its log and `jackdaw doctor` show this command with its token. It then deletes all
/// objects that its own metadata does not list. The previous owner is fenced.
#[derive(Debug, Args)]
pub(super) struct AbandonBucketArgs {
    #[command(flatten)]
    bucket: BucketArgs,
    /// The token of the fenced cluster
    #[arg(long, value_name = "TOKEN")]
    new_owner: Uuid,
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
    let (cluster_id, store) = args.bucket.open().await?;
    let owners = owner::list(&store).await.map_err(failed)?;
    let mut number = owner::latest(&store).await.map_err(failed)?.ok_or_else(|| args.bucket.unclaimed(&cluster_id))?;
    let is_repeated = owners.current().is_some_and(|current| current.token == args.new_owner);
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
            number = handover::give(&store, &owners, number, args.new_owner).await?;
        }
        handover::await_acceptance(&store, number).await?;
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
    check_objects(store, &handover::metadata_of(store, token).await?).await
}

/// The second part of [`check_new_owner`], for a cluster that has sent this metadata.
pub(super) async fn check_objects(store: &Store, metadata: &[u8]) -> Result<BTreeMap<Uuid, i64>, CliError> {
    let topics = source::swept_topics(&Remote::new(store.clone(), CACHE_BYTES), metadata).await?;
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
         restore` instead, or first delete and purge those topics in the fenced cluster, or disable their tiering or backups",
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
