//! `kafka-features`.

mod releases;

use std::collections::BTreeMap;

use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::update_features_request::FeatureUpdateKey;
use jackdaw_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest};
use jackdaw_terminal::output::CliError;

use crate::bootstrap::{BROKERS, Bootstrap, CONTROLLERS};
use crate::exception;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, talk};
use releases::METADATA_VERSION;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-features",
    about: "Describe and change feature levels: describe, upgrade, downgrade, disable, version-mapping or \
            feature-dependencies",
    syntax: Syntax::Argparse,
    flags: &[BROKERS, CONTROLLERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::value("node-id", "ID", "The node to describe"),
    Flag::value("feature", "NAME=LEVEL", "A feature and its level; only NAME for disable; may be repeated"),
    Flag::value("release-version", "VERSION", "The levels of all features in this release, such as 4.1"),
    Flag::value("metadata", "VERSION", "Deprecated: the level of metadata.version in this release"),
    Flag::switch("unsafe", "Downgrade even if metadata can be lost"),
    Flag::switch("dry-run", "Only validate the change"),
];

const SUBCOMMANDS: &[(&str, &[&str])] = &[
    ("describe", &["node-id"]),
    ("upgrade", &["feature", "release-version", "metadata", "dry-run"]),
    ("downgrade", &["feature", "release-version", "metadata", "dry-run", "unsafe"]),
    ("disable", &["feature", "dry-run", "unsafe"]),
    ("version-mapping", &["release-version"]),
    ("feature-dependencies", &["feature"]),
];

/// Shorter than the client's own timeout, so that the controller's error arrives.
const TIMEOUT_MS: i32 = 25_000;
/// The upgrade types of UpdateFeatures.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

async fn run(options: &Options) -> Result<(), CliError> {
    match options.subcommand(SUBCOMMANDS)? {
        "describe" => describe(options).await,
        "version-mapping" => {
            let release = options.value("release-version")?.unwrap_or(releases::LATEST);
            let level = releases::level(release)?;
            print(&format!("{METADATA_VERSION}={level} ({release})"))?;
            releases::defaults(level).try_for_each(|(name, level)| print(&format!("{name}={level}")))
        }
        "feature-dependencies" if !options.has("feature") => options.required("feature").map(drop),
        "feature-dependencies" => options.values("feature").into_iter().try_for_each(print_dependencies),
        operation => update(options, operation).await,
    }
}

fn name_and_level(pair: &str) -> Result<(&str, i16), CliError> {
    match pair.split_once('=').map(|(name, level)| (name.trim(), level.trim().parse())) {
        Some((name, Ok(level @ 0..))) => Ok((name, level)),
        _ => Err(usage(format!("--feature {pair} is not NAME=LEVEL with a level from 0 to 32767"))),
    }
}

fn print_dependencies(pair: &str) -> Result<(), CliError> {
    let (name, level) = name_and_level(pair)?;
    let with_release =
        |level| format!("{METADATA_VERSION}={level} ({})", releases::level_text(METADATA_VERSION, level));
    match releases::needed_metadata_version(name, level)? {
        None if name == METADATA_VERSION => print(&format!("{} has no dependencies.", with_release(level))),
        None => print(&format!("{name}={level} has no dependencies.")),
        Some(needed) => {
            print(&format!("{name}={level} requires:"))?;
            print(&format!("    {}", with_release(needed)))
        }
    }
}

async fn describe(options: &Options) -> Result<(), CliError> {
    let (bootstrap, node) = (Bootstrap::new(options)?, options.parsed::<i32>("node-id")?);
    if let Some(id @ ..0) = node {
        return Err(usage(format!("--node-id {id} is negative")));
    }
    let mut response = bootstrap.read(async |client| versions(&bootstrap, &client, node).await).await?;
    response.supported_features.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
    let epoch = Some(response.finalized_features_epoch).filter(|epoch| *epoch >= 0);
    let epoch = epoch.map_or("-".to_owned(), |epoch| epoch.to_string());
    response.supported_features.iter().try_for_each(|feature| {
        let finalized = response.finalized_features.iter().find(|finalized| finalized.name == feature.name);
        let (name, finalized) = (feature.name.as_str(), finalized.map_or(0, |it| it.max_version_level));
        let [min, max, level] =
            [feature.min_version, feature.max_version, finalized].map(|it| releases::level_text(name, it));
        print(&format!(
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  \
             FinalizedVersionLevel: {level:15}  Epoch: {epoch}"
        ))
    })
}

async fn versions(bootstrap: &Bootstrap, client: &Client, node: Option<i32>) -> Result<ApiVersionsResponse, CliError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(text(TOOL.name))
        .with_client_software_version(text(env!("CARGO_PKG_VERSION")));
    let response = match node {
        None => client.ask(&request).await?,
        Some(_) if bootstrap.is_controller => bootstrap.controller(client, node).await?.ask(&request).await?,
        Some(id) => client.broker(id).await?.send(&request).await?,
    };
    ClientError::check("features", response.error_code, None)?;
    Ok(response)
}

/// The new level of each feature.
fn targets<'a>(options: &'a Options, operation: &str) -> Result<BTreeMap<&'a str, i16>, CliError> {
    options.exclude("release-version", &["feature", "metadata"])?;
    let mut targets = BTreeMap::new();
    if let Some(release) = options.value("release-version")? {
        let level = releases::level(release)?;
        targets.insert(METADATA_VERSION, level);
        for (name, level) in releases::defaults(level).filter(|(_, level)| operation != "upgrade" || *level > 0) {
            targets.insert(name, level);
        }
    }
    if let Some(release) = options.value("metadata")? {
        print(" `metadata` flag is deprecated and may be removed in a future release.")?;
        targets.insert(METADATA_VERSION, releases::level(release)?);
    }
    for pair in options.values("feature") {
        let (name, level) = if operation == "disable" { (pair, 0) } else { name_and_level(pair)? };
        if operation == "upgrade" && level == 0 {
            return Err(usage(format!("Cannot upgrade {name} to level 0: use the subcommand disable")));
        }
        if targets.insert(name, level).is_some() {
            return Err(usage(format!("Feature {name} is given more than once: keep one")));
        }
    }
    if targets.is_empty() {
        return Err(usage(format!("There is nothing to {operation}: pass --feature")));
    }
    Ok(targets)
}

async fn update(options: &Options, operation: &str) -> Result<(), CliError> {
    let (bootstrap, is_dry_run) = (Bootstrap::new(options)?, options.has("dry-run"));
    let targets = targets(options, operation)?;
    let upgrade_type = match operation {
        "upgrade" => UPGRADE,
        _ if options.has("unsafe") => UNSAFE_DOWNGRADE,
        _ => SAFE_DOWNGRADE,
    };
    let key = |(name, level): (&&str, &i16)| {
        FeatureUpdateKey::default()
            .with_feature(text(name))
            .with_max_version_level(*level)
            .with_upgrade_type(upgrade_type)
    };
    let request = UpdateFeaturesRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_validate_only(is_dry_run)
        .with_feature_updates(targets.iter().map(key).collect());
    let response = bootstrap.client().await?.controller().await?.send(&request).await?;
    let mut failures = Vec::new();
    for (&name, level) in &targets {
        // Before version 2, each feature can fail alone.
        let own = response.results.iter().find(|it| it.feature.as_str() == name && response.error_code == 0);
        let (code, message) =
            own.map_or((response.error_code, &response.error_message), |it| (it.error_code, &it.error_message));
        let to = if operation == "disable" { String::new() } else { format!(" to {level}") };
        match ClientError::check(name, code, message.as_deref()) {
            Ok(()) => print(&format!("{name} {} {operation}d{to}.", if is_dry_run { "can be" } else { "was" }))?,
            Err(error) => {
                let verb = if is_dry_run { "Can not" } else { "Could not" };
                print(&format!("{verb} {operation} {name}{to}. {}", exception::message(&error)))?;
                failures.push(code);
            }
        }
    }
    let Some(&code) = failures.first() else { return Ok(()) };
    let (failed, all, class) = (failures.len(), targets.len(), exception::class_of_code(code));
    Err(CliError::Failed(format!("{failed} out of {all} operation(s) failed. The cause is {class}")))
}
