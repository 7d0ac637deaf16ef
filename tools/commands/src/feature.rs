//! `jackdaw feature`: the feature levels of a cluster (KIP-584).

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_client::{ClientError, Connection, text};
use jackdaw_protocol::messages::update_features_request::FeatureUpdateKey;
use jackdaw_protocol::messages::{ApiVersionsRequest, UpdateFeaturesRequest};
use jackdaw_terminal::output::{self, CliError, Confirmation, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;
use serde_json::json;

/// Shorter than the client's own timeout, so that the controller's error arrives.
const UPDATE_TIMEOUT_MS: i32 = 25_000;

/// List, upgrade and downgrade the feature levels of the cluster
#[derive(Debug, Args)]
pub struct FeatureArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: FeatureCommand,
}

#[derive(Debug, Subcommand)]
enum FeatureCommand {
    /// List the finalized level of each feature, and the levels that the bootstrap server supports
    List,
    /// Raise the level of features
    Upgrade {
        /// Features and their new levels, such as share.version=1 [default level: the highest supported]
        #[arg(required = true, value_name = "FEATURE[=LEVEL]", value_parser = optional_level)]
        features: Vec<Target>,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Lower the level of features
    Downgrade {
        /// Features and their new levels, such as transaction.version=1
        #[arg(required = true, value_name = "FEATURE=LEVEL", value_parser = required_level)]
        features: Vec<Target>,
        #[command(flatten)]
        options: DowngradeArgs,
    },
    /// Lower the level of features to 0
    Disable {
        /// Names of the features
        #[arg(required = true, value_name = "FEATURE")]
        features: Vec<String>,
        #[command(flatten)]
        options: DowngradeArgs,
    },
}

#[derive(Debug, Args)]
struct DowngradeArgs {
    /// Request the downgrade even if it can lose metadata
    #[arg(long = "unsafe")]
    is_unsafe: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl DowngradeArgs {
    fn upgrade_type(&self) -> UpgradeType {
        if self.is_unsafe { UpgradeType::UnsafeDowngrade } else { UpgradeType::SafeDowngrade }
    }
}

/// With Kafka's numbers.
#[derive(Clone, Copy, PartialEq)]
enum UpgradeType {
    Upgrade = 1,
    SafeDowngrade = 2,
    UnsafeDowngrade = 3,
}

/// A feature on the command line.
#[derive(Clone, Debug)]
struct Target {
    name: String,
    level: Option<i16>,
}

fn optional_level(text: &str) -> Result<Target, String> {
    if text.contains('=') { required_level(text) } else { Ok(Target { name: text.to_owned(), level: None }) }
}

fn required_level(text: &str) -> Result<Target, String> {
    match text.split_once('=').map(|(name, level)| (name, level.trim().parse())) {
        Some((name, Ok(level @ 0..))) => Ok(Target { name: name.trim().to_owned(), level: Some(level) }),
        _ => Err("expected a feature and a level from 0 to 32767, such as transaction.version=1".to_owned()),
    }
}

#[derive(Serialize)]
struct Feature {
    #[serde(rename = "feature")]
    name: String,
    level: i16,
    min_supported: i16,
    max_supported: i16,
}

struct Update<'a> {
    name: &'a str,
    from: i16,
    to: i16,
}

/// Runs a `feature` command.
pub fn run(args: FeatureArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: FeatureArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    let (targets, upgrade_type, confirmation) = match args.command {
        FeatureCommand::List => return list(&*client.any().await?, args.output).await,
        FeatureCommand::Upgrade { features, confirmation } => (features, UpgradeType::Upgrade, confirmation),
        FeatureCommand::Downgrade { features, options } => (features, options.upgrade_type(), options.confirmation),
        FeatureCommand::Disable { features, options } => {
            let targets = features.into_iter().map(|name| Target { name, level: Some(0) });
            (targets.collect(), options.upgrade_type(), options.confirmation)
        }
    };
    let (controller, mut report) = (client.controller().await?, Report::new(args.output));
    let result = update(&controller, &targets, upgrade_type, confirmation, &mut report).await;
    report.end(result)
}

async fn describe(broker: &Connection) -> Result<Vec<Feature>, ClientError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(text("jackdaw"))
        .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
    let response = broker.send(&request).await?;
    ClientError::check("features", response.error_code, None)?;
    let mut features = Vec::new();
    for supported in &response.supported_features {
        let finalized = response.finalized_features.iter().find(|finalized| finalized.name == supported.name);
        features.push(Feature {
            name: supported.name.to_string(),
            level: finalized.map_or(0, |finalized| finalized.max_version_level),
            min_supported: supported.min_version,
            max_supported: supported.max_version,
        });
    }
    features.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(features)
}

async fn list(broker: &Connection, output: OutputArgs) -> Result<(), CliError> {
    let features = describe(broker).await?;
    if output.is_json() {
        return output::json(&features);
    }
    let row = |it: &Feature| {
        vec![it.name.clone(), it.level.to_string(), format!("{}-{}", it.min_supported, it.max_supported)]
    };
    output::table(&["FEATURE", "LEVEL", "SUPPORTED"], &features.iter().map(row).collect::<Vec<_>>())
}

fn plan<'a>(features: &[Feature], targets: &'a [Target], is_upgrade: bool) -> Result<Vec<Update<'a>>, CliError> {
    let mut updates: Vec<Update> = Vec::new();
    for Target { name, level } in targets {
        if updates.iter().any(|update| update.name == name) {
            return Err(CliError::Usage(format!("feature {name} is given more than once")));
        }
        let Some(feature) = features.iter().find(|feature| feature.name == *name) else {
            return Err(CliError::Failed(format!("feature {name} does not exist; `jackdaw feature list` shows all")));
        };
        let (from, to) = (feature.level, level.unwrap_or(feature.max_supported));
        if to != from && (to > from) != is_upgrade && (feature.min_supported..=feature.max_supported).contains(&to) {
            let command = if is_upgrade { "downgrade" } else { "upgrade" };
            return Err(CliError::Failed(format!(
                "{name} is at level {from}: use `jackdaw feature {command} {name}={to}`"
            )));
        }
        updates.push(Update { name, from, to });
    }
    Ok(updates)
}

async fn update(
    controller: &Connection,
    targets: &[Target],
    upgrade_type: UpgradeType,
    confirmation: Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    if controller.version::<UpdateFeaturesRequest>()? == 0 {
        // Version 0 has neither upgrade types nor dry runs.
        let (address, ours) = (controller.address().to_owned(), 1..=2);
        return Err(ClientError::Unsupported { address, api: "UpdateFeatures", ours, theirs: Some(0..=0) }.into());
    }
    let is_upgrade = upgrade_type == UpgradeType::Upgrade;
    let updates = plan(&describe(controller).await?, targets, is_upgrade)?;
    if !confirmation.dry_run {
        let changes: Vec<String> =
            updates.iter().map(|it| format!("{} from {} to {}", it.name, it.from, it.to)).collect();
        confirmation.require(&format!("Change {}?", changes.join(", ")))?;
    }
    // A level that seems unchanged is sent too: the broker's metadata may be behind the controller's.
    let key = |update: &Update| {
        FeatureUpdateKey::default()
            .with_feature(text(update.name))
            .with_max_version_level(update.to)
            .with_upgrade_type(upgrade_type as i8)
    };
    let request = UpdateFeaturesRequest::default()
        .with_timeout_ms(UPDATE_TIMEOUT_MS)
        .with_validate_only(confirmation.dry_run)
        .with_feature_updates(updates.iter().map(key).collect());
    let response = controller.send(&request).await?;
    ClientError::check("features", response.error_code, response.error_message.as_deref())?;
    let verb = if is_upgrade { "upgrade" } else { "downgrade" };
    let done = if confirmation.dry_run { format!("would {verb}") } else { format!("{verb}d") };
    for Update { name, from, to } in updates {
        // Before version 2, each feature can fail alone.
        if let Some(failed) = response.results.iter().find(|it| it.feature.as_str() == name && it.error_code != 0) {
            report.failed(&ClientError::kafka(name, failed.error_code, failed.error_message.as_deref()));
            continue;
        }
        let (line, result) = match from == to {
            true => (format!("{name} is already at level {to}"), "unchanged"),
            false => (format!("{done} {name} from {from} to {to}"), done.as_str()),
        };
        report.done(line, json!({"feature": name, "from": from, "to": to, "result": result}))?;
    }
    Ok(())
}
