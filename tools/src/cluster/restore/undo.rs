//! `jackdaw cluster undo-restore`: returns the bucket to the cluster that an unconfirmed restore has fenced, with the next owner
//! number.

use clap::Args;
use futures_util::future::try_join_all;
use jackdaw_broker_core::metadata::{lineage, snapshot};
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_tiered::ownership::{Claim, MAX_RENEWAL_MS};
use jackdaw_tiered::{Store, owner, probe};

use super::history::History;
use super::source::failed;
use crate::cluster::abandon_bucket::check_objects;
use crate::cluster::handover::{self, ACCEPT_TIMEOUT, BucketArgs};

/// Undo an unconfirmed restore, and return the bucket to the cluster that it has fenced
///
/// Stop the restored cluster first; the fenced one must be running. It resumes its uploads, and deletes those of the restored cluster.
#[derive(Debug, Args)]
pub(crate) struct UndoRestoreArgs {
    #[command(flatten)]
    bucket: BucketArgs,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(crate) async fn run(args: &UndoRestoreArgs, output: OutputArgs) -> Result<(), CliError> {
    let (cluster_id, store) = args.bucket.open().await?;
    let report = |number: u32, result: &str, line: &str| handover::report(output, &cluster_id, number, result, line);
    let owners = owner::list(&store).await.map_err(failed)?;
    let current = owners.current().ok_or_else(|| args.bucket.unclaimed(&cluster_id))?;
    if owners.has_returned_to(current) {
        handover::await_acceptance(&store, current.number).await?;
        return report(current.number, "unchanged", "the bucket has already returned to an earlier owner");
    }
    let mut original = check(&store, &History::read(&store, &owners).await?, current).await?;
    if !output.is_json() {
        output::line(&format!(
            "the bucket returns from owner {} to the cluster of owner {}",
            current.number, original.number
        ))?;
        output::line("loss: all that was written to the restored cluster")?;
    }
    if args.confirmation.dry_run {
        return report(current.number, "would undo", "nothing was changed (--dry-run)");
    }
    args.confirmation.require("Undo the restore?")?;
    if !args.confirmation.yes {
        // The prompt may have been open for long.
        original = check(&store, &History::read(&store, &owners).await?, current).await?;
    }
    let number = handover::give(&store, &owners, current.number, original.token).await?;
    handover::await_acceptance(&store, number).await?;
    report(
        number,
        "undone",
        "the original cluster owns the bucket again: delete the restored cluster's data directories",
    )
}

/// The newest of the earlier owners that runs, if the bucket can return to it.
async fn check(store: &Store, history: &History<'_>, current: Claim) -> Result<Claim, CliError> {
    let candidates = history.fallbacks(current);
    if candidates.is_empty() {
        return Err(failed(format!(
            "owner {} of the bucket is not an unconfirmed restore, so nothing was changed: `jackdaw doctor` on a fenced \
             cluster shows whether it can still get the bucket",
            current.number
        )));
    }
    if history.is_running(store, current, MAX_RENEWAL_MS).await? {
        return Err(failed("the restored cluster is running, so nothing was changed: stop its nodes first"));
    }
    let probes = candidates.iter().map(|it| probe::request(store, it.token, ACCEPT_TIMEOUT));
    let responses = try_join_all(probes).await.map_err(failed)?;
    let found = candidates.into_iter().zip(responses).find_map(|(claim, metadata)| Some((claim, metadata?)));
    let (original, metadata) = found.ok_or_else(|| {
        failed(
            "the original cluster has not responded, so nothing was changed: start it, and wait until it logs that it is \
             fenced. If its disks are lost, restore again instead",
        )
    })?;
    let image = snapshot::decode(&metadata).map_err(failed)?;
    if let Some(newest) = history.newest(original).filter(|it| !lineage::descends_from(&image, &it.image)) {
        return Err(failed(format!(
            "the fenced cluster lacks the changes in checkpoint {}, so it is an outdated copy and nothing was changed: start \
             the original instead, or restore that checkpoint",
            newest.id
        )));
    }
    check_objects(store, &metadata).await?;
    Ok(original)
}
