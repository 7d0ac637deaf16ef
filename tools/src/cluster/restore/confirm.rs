//! `jackdaw cluster confirm-restore`: ends the hold on deletions that a restore or a recovery has placed.

use clap::Args;
use jackdaw_admin::{status, tiering};
use jackdaw_broker_core::config::remote::DELETION_HOLD;
use jackdaw_client::{Client, RESOURCE_BROKER, pattern};
use jackdaw_terminal::output::{self, CliError, Confirmation, ConnectArgs};
use jackdaw_terminal::report::Report;
use serde_json::json;

/// Let a restored or recovered cluster expire records and delete unused objects
///
/// It does neither during its first day, because its configs may be outdated or the restore wrong. Check the topics and
/// their retention before you confirm.
#[derive(Debug, Args)]
pub(crate) struct ConfirmRestoreArgs {
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(crate) async fn run(args: &ConfirmRestoreArgs, connect: &ConnectArgs, report: &mut Report) -> Result<(), CliError> {
    let client = connect.client().await?;
    let configs = client.configs(RESOURCE_BROKER, "", None).await?;
    if configs.iter().all(|config| config.name.as_str() != DELETION_HOLD) {
        return report.done("no restore awaits confirmation", json!({ "result": "unchanged" }));
    }
    if status::status(&client).await?.drill {
        let reason =
            "this cluster is a restore drill, which never owns the bucket: for production, restore without --drill";
        return Err(CliError::Failed(reason.to_owned()));
    }
    check_complete(&client).await?;
    report
        .say("Retention will apply again, and the objects and checkpoints that were not restored will be deleted.")?;
    if args.confirmation.dry_run {
        return report.done("nothing was changed (--dry-run)", json!({ "result": "would confirm" }));
    }
    args.confirmation.require("Confirm the restore?")?;
    client.alter_configs((RESOURCE_BROKER, ""), &[], &[DELETION_HOLD.to_owned()], false).await?;
    report.done("confirmed the restore", json!({ "result": "confirmed" }))
}

/// Fails if a backup cannot be downloaded: an earlier checkpoint may have the only intact copy of its records.
async fn check_complete(client: &Client) -> Result<(), CliError> {
    let tiering = tiering::describe(client, &client.nodes().await?, &[]).await;
    if let Some(error) = tiering.download_error() {
        return Err(CliError::Failed(format!("the restore is incomplete, so nothing was changed: {error}")));
    }
    let topics = client.topics().await?;
    let offline = topics.values().filter(|topic| topic.partitions.values().any(|partition| partition.leader < 0));
    let offline: Vec<&str> = offline.map(|topic| topic.name.as_str()).collect();
    let warnings = [
        (!offline.is_empty())
            .then(|| format!("partitions of {} have no leader, and may not be restored yet", pattern::some(&offline))),
        // This includes the downloads of earlier releases, and of topics that the principal may not describe.
        tiering.checkpoint_error.clone().filter(|_| !tiering.fenced),
        tiering.downloading().map(|names| format!("the backups of {names} are still being downloaded, which may fail")),
        tiering.fenced.then(|| "this cluster is fenced from the bucket".to_owned()),
        (!tiering.unknown.is_empty()).then(|| "not all brokers have reported whether they download backups".to_owned()),
    ];
    for warning in warnings.into_iter().flatten() {
        output::complain(&output::visible(&format!("warning: {warning}; see `jackdaw doctor`")));
    }
    Ok(())
}
