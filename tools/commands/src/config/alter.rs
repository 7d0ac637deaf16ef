//! `jackdaw config set` and `jackdaw config unset`.

use clap::Args;
use jackdaw_admin::retention::{self, Impact, Scope};
use jackdaw_client::{
    Client, RESOURCE_BROKER, RESOURCE_BROKER_LOGGER, RESOURCE_GROUP, RESOURCE_TOPIC, human, resource_name,
};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::secrets;
use serde_json::json;

#[derive(Debug, Args)]
pub(super) struct SetArgs {
    /// Configs and their values, such as share.record.lock.duration.ms=45s
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = human::setting)]
    configs: Vec<(String, String)>,
    #[command(flatten)]
    resource: Resource,
    #[command(flatten)]
    mode: Mode,
}

#[derive(Debug, Args)]
pub(super) struct UnsetArgs {
    /// Config names
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    resource: Resource,
    #[command(flatten)]
    mode: Mode,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Mode {
    /// Only validate the request
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Confirm a change that deletes records, or an unknown number of them
    #[arg(short, long)]
    yes: bool,
}

/// The resource whose configs are changed.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Resource {
    /// Change the configs of this topic
    #[arg(short, long)]
    topic: Option<String>,
    /// Change the configs of this group, which need not exist yet
    #[arg(short, long)]
    group: Option<String>,
    /// Change the dynamic configs of the broker with this node.id
    #[arg(long, value_name = "NODE")]
    broker: Option<i32>,
    /// Change the dynamic configs of all brokers
    #[arg(long)]
    all_brokers: bool,
    /// Change the log levels of the broker or controller with this node.id, until its restart
    #[arg(long, value_name = "NODE")]
    broker_logger: Option<i32>,
}

impl Resource {
    fn kind_and_name(&self) -> (i8, String) {
        match (&self.topic, &self.group, self.broker_logger) {
            (Some(topic), ..) => (RESOURCE_TOPIC, topic.clone()),
            (.., Some(node)) => (RESOURCE_BROKER_LOGGER, node.to_string()),
            (_, Some(group), _) => (RESOURCE_GROUP, group.clone()),
            _ => (RESOURCE_BROKER, self.broker.map(|node| node.to_string()).unwrap_or_default()),
        }
    }
}

/// Alters configs, and warns on standard error of the changes that may delete records. One that does needs a confirmation.
pub(crate) async fn apply(
    client: &Client,
    (kind, name): (i8, &str),
    set: &[(String, String)],
    unset: &[String],
    mode: Mode,
) -> Result<(), CliError> {
    let scope = match kind {
        RESOURCE_TOPIC => Some(Scope::Topic(name)),
        RESOURCE_BROKER => Some(name.parse().map_or(Scope::AllBrokers, Scope::Broker)),
        _ => None,
    };
    let impact = match scope {
        Some(scope) => retention::impact(client, scope, set, unset).await,
        None => Impact::default(),
    };
    let needs_confirmation = impact.deletes_records && !mode.yes && !mode.dry_run;
    client.alter_configs((kind, name), set, unset, mode.dry_run || needs_confirmation).await?;
    for warning in impact.warnings {
        output::complain(&format!("warning: {}: {warning}", resource_name(kind, name)));
    }
    if needs_confirmation {
        output::confirm_deletion("Apply the change?")?;
        client.alter_configs((kind, name), set, unset, false).await?;
    }
    Ok(())
}

pub(super) async fn set(client: &Client, args: &SetArgs, report: &mut Report) -> Result<(), CliError> {
    let (kind, name) = args.resource.kind_and_name();
    apply(client, (kind, &name), &args.configs, &[], args.mode).await?;
    let (of, result) = (resource_name(kind, &name), if args.mode.dry_run { "would set" } else { "set" });
    for (key, value) in &args.configs {
        let value = if secrets::is_secret(key) { "(hidden)" } else { value.as_str() };
        let entry = json!({"of": of, "key": key, "value": value, "result": result});
        report.done(format!("{result} {key}={value} on {of}"), entry)?;
    }
    if args.resource.broker.is_some() { Ok(()) } else { note_deleted_backups(&args.configs, report) }
}

/// `configs` are those of a topic or of all brokers.
pub(crate) fn note_deleted_backups(configs: &[(String, String)], report: &Report) -> Result<(), CliError> {
    for (key, _) in configs.iter().filter(|(_, value)| value.trim().eq_ignore_ascii_case("false")) {
        match key.as_str() {
            "remote.backup.enable" => report.say("note: that deletes any backups of the topic")?,
            "log.remote.backup.enable" => {
                report.say("note: that deletes the backups of all topics that do not override it")?
            }
            _ => {}
        }
    }
    Ok(())
}

pub(super) async fn unset(client: &Client, args: &UnsetArgs, report: &mut Report) -> Result<(), CliError> {
    let (kind, name) = args.resource.kind_and_name();
    apply(client, (kind, &name), &[], &args.keys, args.mode).await?;
    let (of, result) = (resource_name(kind, &name), if args.mode.dry_run { "would unset" } else { "unset" });
    for key in &args.keys {
        report
            .done(format!("{result} {key} on {of}"), json!({"of": of, "key": key, "value": null, "result": result}))?;
    }
    Ok(())
}
