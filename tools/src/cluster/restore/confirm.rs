//! `jackdaw cluster confirm-restore`: ends the hold on deletions that a restore or a recovery has placed.

use clap::Args;
use jackdaw_broker_core::config::remote::DELETION_HOLD;
use jackdaw_client::RESOURCE_BROKER;
use jackdaw_terminal::output::{CliError, Confirmation, ConnectArgs};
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
    report
        .say("Retention will apply again, and the objects and checkpoints that were not restored will be deleted.")?;
    if args.confirmation.dry_run {
        return report.done("nothing was changed (--dry-run)", json!({ "result": "would confirm" }));
    }
    args.confirmation.require("Confirm the restore?")?;
    client.alter_configs((RESOURCE_BROKER, ""), &[], &[DELETION_HOLD.to_owned()], false).await?;
    report.done("confirmed the restore", json!({ "result": "confirmed" }))
}
