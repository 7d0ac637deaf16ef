//! `jackdaw cluster claim-bucket`: gives an empty store to a cluster that lists backups. A node never claims one by itself,
//! because it cannot distinguish it from a wrong URL or a lost mount.

use std::collections::BTreeSet;

use clap::Args;
use jackdaw_broker::tiering::stored;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::snapshot;
use jackdaw_client::pattern;
use jackdaw_terminal::output::{CliError, Confirmation, OutputArgs};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::owner;
use jackdaw_tiered::ownership::MAX_RENEWAL_MS;
use uuid::Uuid;

use super::history::History;
use super::source::failed;
use crate::cluster::handover::{self, BucketArgs};

/// Move a cluster's backups to a new or emptied bucket
///
/// First restart all nodes with the new remote.log.storage.url. The cluster is then fenced, and its log and `jackdaw doctor` show
/// this command with its token. It uploads its backups, group offsets and schemas again. Tiered records cannot be moved this way.
#[derive(Debug, Args)]
pub(crate) struct ClaimBucketArgs {
    #[command(flatten)]
    bucket: BucketArgs,
    /// The token of the fenced cluster
    #[arg(long, value_name = "TOKEN", requires = "cluster_id")]
    new_owner: Uuid,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(crate) async fn run(args: &ClaimBucketArgs, output: OutputArgs) -> Result<(), CliError> {
    let (cluster_id, store) = args.bucket.open().await?;
    let report = |number: u32, result: &str, line: &str| handover::report(output, &cluster_id, number, result, line);
    let owners = owner::list(&store).await.map_err(failed)?;
    if let Some(own) = owners.current().filter(|it| owner::is_of_same_cluster(it.token, args.new_owner)) {
        handover::await_acceptance(&store, own.number).await?;
        let history = History::read(&store, &owners).await?;
        if !history.is_running(&store, own, MAX_RENEWAL_MS).await? {
            return Err(failed(format!(
                "the cluster does not renew its claim in {}: check that it runs, or use an empty prefix if this is an earlier bucket",
                args.bucket.url
            )));
        }
        return report(own.number, "unchanged", "the cluster already owns this bucket");
    }
    if !owners.is_empty() || !CheckpointId::list(&store).await.map_err(failed)?.is_empty() {
        return Err(failed(format!(
            "{} already has an owner or checkpoints of cluster {cluster_id}: use an empty bucket or prefix",
            args.bucket.url
        )));
    }
    let image = snapshot::decode(&handover::metadata_of(&store, args.new_owner).await?).map_err(failed)?;
    check_untiered(&image)?;
    let previous = image.tiered.owner.number;
    if args.confirmation.dry_run {
        return report(previous, "would claim", "nothing was changed (--dry-run)");
    }
    args.confirmation.require("Claim this bucket, and upload all backups again?")?;
    let number = handover::give(&store, &owners, previous, owner::token_for_another_store(args.new_owner)).await?;
    handover::await_acceptance(&store, number).await?;
    report(
        number,
        "claimed",
        "the cluster owns the bucket, and is uploading its backups: keep the old bucket until `jackdaw cluster verify-backup` passes",
    )
}

fn check_untiered(image: &Image) -> Result<(), CliError> {
    let names: BTreeSet<String> =
        stored::tiered_partitions(image).filter_map(|id| stored::label(image, id.topic_id)).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(failed(format!(
        "the tiered records of {} are only in the old bucket, so nothing was changed: stop the cluster and copy all objects to \
         the new one instead, or delete and purge those topics",
        pattern::some(&names.iter().map(String::as_str).collect::<Vec<_>>())
    )))
}
