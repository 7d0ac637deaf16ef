//! `jackdaw topic alter`: changes configs and adds partitions.

use clap::Args;
use jackdaw_client::{Client, RESOURCE_TOPIC, human};
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::report::Report;
use serde_json::json;

use super::create_partitions;
use crate::config;

#[derive(Debug, Args)]
pub(super) struct AlterArgs {
    #[arg(value_name = "TOPIC")]
    name: String,
    /// Increase the number of partitions to this total
    #[arg(short, long)]
    partitions: Option<i32>,
    /// Set a topic config, such as retention.ms=7d; may be repeated
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = human::setting)]
    configs: Vec<(String, String)>,
    /// Reset a topic config to its default; may be repeated
    #[arg(short, long = "delete-config", value_name = "KEY")]
    delete_configs: Vec<String>,
    #[command(flatten)]
    mode: config::alter::Mode,
}

pub(super) async fn alter(client: &Client, args: &AlterArgs, report: &mut Report) -> Result<(), CliError> {
    if args.partitions.is_none() && args.configs.is_empty() && args.delete_configs.is_empty() {
        return Err(CliError::Usage(
            "nothing to alter: give --partitions, --config KEY=VALUE or --delete-config KEY".to_owned(),
        ));
    }
    let name = &args.name;
    let would = if args.mode.dry_run { "would set" } else { "set" };
    if !args.configs.is_empty() || !args.delete_configs.is_empty() {
        config::alter::apply(client, (RESOURCE_TOPIC, name), &args.configs, &args.delete_configs, args.mode).await?;
        for (key, value) in &args.configs {
            let entry = json!({"topic": name, "config": key, "value": value, "result": would});
            report.done(format!("{would} {key}={value} on topic {name}"), entry)?;
        }
        config::alter::note_deleted_backups(&args.configs, report)?;
        for key in &args.delete_configs {
            let entry = json!({"topic": name, "config": key, "value": null, "result": would});
            report.done(format!("{would} {key} back to its default on topic {name}"), entry)?;
        }
    }
    if let Some(count) = args.partitions {
        create_partitions(client, name, count, args.mode.dry_run).await?;
        let entry = json!({"topic": name, "partitions": count, "result": would});
        report.done(format!("{would} topic {name} to {count} partitions"), entry)?;
    }
    Ok(())
}
