//! `jackdaw quota`: what clients may use, by user, client id and address.

mod copy;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
pub(crate) use copy::copy;
use jackdaw_client::{Client, ClientError, human, text};
use jackdaw_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use jackdaw_protocol::messages::describe_client_quotas_request::ComponentData;
use jackdaw_protocol::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, describe_client_quotas_response,
};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;
use serde_json::json;

use crate::unmatched;

/// Kafka's numbers for what a filter asks of a name.
const EXACTLY: i8 = 0;
const THE_DEFAULT: i8 = 1;

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";

/// List, set and remove client quotas
#[derive(Debug, Args)]
pub struct QuotaArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: QuotaCommand,
}

#[derive(Debug, Subcommand)]
enum QuotaCommand {
    /// List all quotas, or those that match the given entities
    List {
        #[command(flatten)]
        whose: Whose,
    },
    /// Set quotas
    ///
    /// producer_byte_rate and consumer_byte_rate are bytes per second; request_percentage is broker thread time, in
    /// percent of one thread; controller_mutation_rate is partitions created or deleted per second;
    /// connection_creation_rate (IP addresses only) is connections per second. Each broker enforces quotas separately.
    Set {
        #[command(flatten)]
        whose: Whose,
        /// Quotas to set, such as producer_byte_rate=10MiB
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = limit)]
        limits: Vec<(String, f64)>,
        /// Only validate the request
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove the named quotas, or all quotas of exactly this entity
    Remove {
        #[command(flatten)]
        whose: Whose,
        #[arg(value_name = "KEY")]
        keys: Vec<String>,
        /// Do not ask for confirmation; without a terminal the command never asks
        #[arg(short, long)]
        yes: bool,
        /// Only show what would be removed
        #[arg(long)]
        dry_run: bool,
    },
}

/// The quota entity: a user, a client id, both, or an IP address.
#[derive(Debug, Args)]
struct Whose {
    /// User principal name
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The default for users without their own quota
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// Client id
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// The default for client ids without their own quota
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// IP address or host name
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,
    /// The default for IP addresses without their own quota
    #[arg(long, conflicts_with_all = ["ip", "user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

impl Whose {
    /// Types with names; none for the default.
    fn names(&self) -> Vec<(&'static str, Option<&str>)> {
        let all = [
            (USER, self.user.as_deref(), self.default_user),
            (CLIENT_ID, self.client_id.as_deref(), self.default_client_id),
            (IP, self.ip.as_deref(), self.default_ip),
        ];
        let meant = all.into_iter().filter(|(_, name, is_default)| name.is_some() || *is_default);
        meant.map(|(kind, name, _)| (kind, name)).collect()
    }

    /// The same, where there must be one.
    fn required(&self) -> Result<Vec<(&'static str, Option<&str>)>, CliError> {
        let names = self.names();
        if names.is_empty() {
            let options =
                "--user, --client-id or --ip, or a default with --default-user, --default-client-id or --default-ip";
            return Err(CliError::Usage(format!("specify the quota entity: {options}")));
        }
        Ok(names)
    }
}

/// Quotas of one entity.
#[derive(Debug, Serialize)]
pub struct Listed {
    /// Names by type; null is the default.
    pub entity: BTreeMap<String, Option<String>>,
    pub quotas: BTreeMap<String, f64>,
}

/// Runs a `quota` command.
pub fn run(args: QuotaArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: QuotaArgs) -> Result<(), CliError> {
    if let QuotaCommand::Set { whose, .. } | QuotaCommand::Remove { whose, .. } = &args.command {
        whose.required()?;
    }
    let client = args.connect.client().await?;
    match args.command {
        QuotaCommand::List { whose } => list(&client, &whose, args.output).await,
        QuotaCommand::Set { whose, limits, dry_run } => {
            for warning in unmatched::quota_warnings(&whose.names()) {
                output::complain(&format_args!("warning: {warning}"));
            }
            let changes = limits.into_iter().map(|(key, value)| (key, Some(value))).collect();
            let mut report = Report::new(args.output);
            let result = alter(&client, &whose.names(), changes, dry_run, &mut report).await;
            report.end(result)
        }
        QuotaCommand::Remove { whose, keys, yes, dry_run } => {
            let set = quotas(&client, &whose.names(), true).await?;
            let set: Vec<String> = set.into_iter().flat_map(|listed| listed.quotas.into_keys()).collect();
            if let Some(key) = keys.iter().find(|key| !set.contains(key)) {
                let who = named(&whose.names());
                return Err(CliError::Failed(format!("{who} has no quota {key}: nothing was removed")));
            }
            let keys = if keys.is_empty() { set } else { keys };
            if keys.is_empty() {
                return Err(CliError::Failed(format!("{} has no quota", named(&whose.names()))));
            }
            let question = format!("Remove {} of {}? [y/N] ", keys.join(", "), named(&whose.names()));
            if !yes && !dry_run && !output::confirmed_if_interactive(&question)? {
                return Err(CliError::Failed("nothing was removed".to_owned()));
            }
            let changes = keys.into_iter().map(|key| (key, None)).collect();
            let mut report = Report::new(args.output);
            let result = alter(&client, &whose.names(), changes, dry_run, &mut report).await;
            report.end(result)
        }
    }
}

/// `KEY=VALUE`; a rate of bytes may have a unit.
pub fn limit(argument: &str) -> Result<(String, f64), String> {
    let (key, value) = argument.split_once('=').ok_or_else(|| format!("{argument:?} is not KEY=VALUE"))?;
    let (key, value) = (key.trim(), value.trim());
    let number = match value.parse::<f64>() {
        Ok(number) => number,
        Err(_) if key.ends_with("byte_rate") => human::bytes(value)? as f64,
        Err(_) => return Err(format!("{value:?} is not a number")),
    };
    Ok((key.to_owned(), number))
}

/// The quotas of the entities that have these types and names, and if `is_strict` no other types.
pub async fn quotas(
    client: &Client,
    names: &[(&str, Option<&str>)],
    is_strict: bool,
) -> Result<Vec<Listed>, ClientError> {
    let component = |(kind, name): (&str, Option<&str>)| {
        ComponentData::default()
            .with_entity_type(text(kind))
            .with_match_type(if name.is_some() { EXACTLY } else { THE_DEFAULT })
            .with_match(name.map(text))
    };
    let components = names.iter().copied().map(component).collect();
    let request = DescribeClientQuotasRequest::default().with_components(components).with_strict(is_strict);
    let answer = client.ask(&request).await?;
    ClientError::check("quotas", answer.error_code, answer.error_message.as_deref())?;
    let of = |entry: describe_client_quotas_response::EntryData| {
        let named = entry.entity.into_iter();
        Listed {
            entity: named.map(|of| (of.entity_type.to_string(), of.entity_name.map(|name| name.to_string()))).collect(),
            quotas: entry.values.into_iter().map(|value| (value.key.to_string(), value.value)).collect(),
        }
    };
    let mut listed: Vec<Listed> = answer.entries.unwrap_or_default().into_iter().map(of).collect();
    listed.sort_by(|one, other| one.entity.cmp(&other.entity));
    Ok(listed)
}

async fn list(client: &Client, whose: &Whose, output: OutputArgs) -> Result<(), CliError> {
    let listed = quotas(client, &whose.names(), false).await?;
    if output.is_json() {
        return output::json(&listed);
    }
    let cell = |listed: &Listed, kind: &str| match listed.entity.get(kind) {
        None => String::new(),
        Some(None) => "(default)".to_owned(),
        Some(Some(name)) => name.clone(),
    };
    let rows = listed.iter().flat_map(|listed| {
        let row = move |(key, value): (&String, &f64)| {
            vec![cell(listed, USER), cell(listed, CLIENT_ID), cell(listed, IP), key.clone(), value.to_string()]
        };
        listed.quotas.iter().map(row)
    });
    output::table(&["USER", "CLIENT-ID", "IP", "QUOTA", "VALUE"], &rows.collect::<Vec<_>>())
}

/// The part of an AlterClientQuotas request for one entity.
pub(crate) fn entry(names: &[(&str, Option<&str>)], changes: &[(String, Option<f64>)]) -> EntryData {
    let entity = names
        .iter()
        .map(|(kind, name)| EntityData::default().with_entity_type(text(kind)).with_entity_name(name.map(text)));
    let ops = changes.iter().map(|(key, value)| {
        OpData::default().with_key(text(key)).with_value(value.unwrap_or_default()).with_remove(value.is_none())
    });
    EntryData::default().with_entity(entity.collect()).with_ops(ops.collect())
}

/// Sets quotas of one entity, and removes those without a value.
pub async fn alter_quotas(
    client: &Client,
    names: &[(&str, Option<&str>)],
    changes: &[(String, Option<f64>)],
    dry_run: bool,
) -> Result<(), ClientError> {
    let entry = entry(names, changes);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]).with_validate_only(dry_run);
    let answer = client.controller().await?.send(&request).await?;
    let who = named(names);
    for entry in &answer.entries {
        ClientError::check(format!("quotas of {who}"), entry.error_code, entry.error_message.as_deref())?;
    }
    Ok(())
}

async fn alter(
    client: &Client,
    names: &[(&str, Option<&str>)],
    changes: Vec<(String, Option<f64>)>,
    dry_run: bool,
    report: &mut Report,
) -> Result<(), CliError> {
    alter_quotas(client, names, &changes, dry_run).await?;
    let who = named(names);
    for (key, value) in changes {
        let (line, result) = match value {
            Some(value) if dry_run => (format!("would set {key}={value} for {who}"), "would set"),
            Some(value) => (format!("set {key}={value} for {who}"), "set"),
            None if dry_run => (format!("would remove {key} of {who}"), "would remove"),
            None => (format!("removed {key} of {who}"), "removed"),
        };
        let entity: BTreeMap<&str, Option<&str>> = names.iter().copied().collect();
        report.done(line, json!({"entity": entity, "quota": key, "value": value, "result": result}))?;
    }
    Ok(())
}

/// `user alice, client-id app`.
pub fn named(names: &[(&str, Option<&str>)]) -> String {
    let one = |(kind, name): &(&str, Option<&str>)| match name {
        Some(name) => format!("{kind} {name}"),
        None => format!("default {kind}"),
    };
    names.iter().map(one).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
