//! `jackdaw profile`: named connection settings. `store` has their files, and `select` applies one to a command.

pub(crate) mod select;
mod store;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use jackdaw_client::registry::{Settings, URL_PROPERTY, URL_VARIABLE};
use jackdaw_security::encoding::Decoded;
use jackdaw_security::properties;
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_terminal::registry::shown_urls;
use jackdaw_terminal::report::Report;
use serde_json::json;

/// Save and select the address, security settings and Schema Registry of a cluster
///
/// A profile is a file of client properties in $XDG_CONFIG_HOME/jackdaw/profiles, or else in ~/.config/jackdaw/profiles.
/// Options, including --profile, override environment variables, which override the selected profile. Its credentials
/// are used only for its own addresses.
#[derive(Args, Debug)]
pub(crate) struct ProfileArgs {
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: ProfileCommand,
}

#[derive(Subcommand, Debug)]
enum ProfileCommand {
    /// Save a new profile
    Create(CreateArgs),
    /// List the profiles
    List,
    /// Select the profile of later commands
    Use {
        /// The profile
        name: String,
    },
    /// Select no profile
    Clear,
    /// Delete a profile
    Delete {
        /// The profile
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Args, Debug)]
struct CreateArgs {
    /// The name of the profile
    name: String,
    /// Bootstrap servers, separated by commas [default: bootstrap.servers in --command-config]
    #[arg(short, long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = output::address)]
    bootstrap_server: Vec<String>,
    /// Client properties to copy into the profile, with their secrets
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Schema Registry URLs, separated by commas [default: schema.registry.url in --command-config]
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
}

pub(crate) fn run(args: &ProfileArgs) -> Result<(), CliError> {
    let mut report = Report::new(args.output);
    let result = match &args.command {
        ProfileCommand::Create(args) => create(args, &mut report),
        ProfileCommand::List => list(&mut report),
        ProfileCommand::Use { name } => set_current(Some(name), &mut report),
        ProfileCommand::Clear => set_current(None, &mut report),
        ProfileCommand::Delete { name, confirmation } => delete(name, *confirmation, &mut report),
    };
    report.end(result)
}

fn create(args: &CreateArgs, report: &mut Report) -> Result<(), CliError> {
    let name = &args.name;
    let path = store::create(name, &contents(args)?)?.display().to_string();
    if let Err(error) = check(name) {
        store::delete(name)?;
        // The copy has the line numbers of its source, which is the file to correct.
        let source = args.command_config.as_ref().map_or_else(|| name.clone(), |it| it.display().to_string());
        return Err(CliError::Usage(error.to_string().replace(&path, &source)));
    }
    let line = format!("created profile {name}; select it with `jackdaw profile use {name}`");
    report.done(line, json!({"name": name, "file": path}))
}

/// The client properties, followed by the lines that override them: the addresses, and absolute paths of the TLS stores.
fn contents(args: &CreateArgs) -> Result<String, CliError> {
    let bytes = args.command_config.as_deref().map(input_file::read_bytes).transpose()?.unwrap_or_default();
    let file = args.command_config.clone().unwrap_or_default();
    let invalid = |error| CliError::Usage(format!("--command-config {}: {error}", file.display()));
    let (pairs, text) = (properties::parse(&bytes).map_err(invalid)?, Decoded::new(&bytes).text);
    let given: BTreeMap<&str, &str> = pairs.iter().map(|pair| (pair.key.as_str(), pair.value.trim())).collect();
    let mut added: Vec<(&str, String)> = args.schema_registry.iter().map(|urls| (URL_PROPERTY, urls.clone())).collect();
    if !args.bootstrap_server.is_empty() {
        added.push((store::SERVERS, args.bootstrap_server.join(",")));
    } else if !given.contains_key(store::SERVERS) {
        return Err(CliError::Usage("a profile needs an address: pass -b HOST:PORT".to_owned()));
    }
    for (key, value) in given {
        let path = Path::new(value);
        if key.ends_with(".location") && path.is_relative() && path.exists() {
            let path = std::path::absolute(path).map_err(CliError::io("cannot find the working directory"))?;
            added.push((key, path.display().to_string()));
        }
    }
    let escape = |value: &str| value.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
    let lines: Vec<String> = added.iter().map(|(key, value)| format!("{key}={}\n", escape(value))).collect();
    // The empty line ends a last line that has a backslash.
    let separator = if text.is_empty() { "" } else { "\n\n" };
    Ok(format!("{text}{separator}{}", lines.concat()))
}

/// Checks a profile's settings, without connecting.
fn check(name: &str) -> Result<(), CliError> {
    let profile = store::read(name)?;
    let (security, properties) = jackdaw_client::read_connection(&profile.path).map_err(CliError::Usage)?;
    let Some(urls) = profile.registry else { return Ok(()) };
    let read = |path: &str| std::fs::read(path).map_err(|error| error.to_string());
    Settings::new(&urls, &properties, security.login.as_ref(), &read).map(drop).map_err(CliError::Usage)
}

fn list(report: &mut Report) -> Result<(), CliError> {
    let (current, mut rows) = (store::current()?, Vec::new());
    for name in store::names()? {
        let Ok(profile) = store::read(&name).inspect_err(|error| report.failed(error)) else { continue };
        let is_current = current.as_ref() == Some(&name);
        let registry = profile.registry.map(|urls| shown_urls(&urls).to_owned());
        let (servers, file) = (profile.servers, profile.path.display().to_string());
        report.entry(json!({
            "name": name, "current": is_current, "bootstrap_servers": servers, "schema_registry": registry, "file": file,
        }))?;
        let mark = if is_current { "yes" } else { "no" };
        rows.push(vec![name, mark.to_owned(), servers.join(","), registry.unwrap_or_else(|| "-".to_owned())]);
    }
    if current.is_some() {
        warn_of_variables(true);
    }
    report.table(&["NAME", "CURRENT", "BOOTSTRAP", "REGISTRY"], &rows)
}

fn set_current(name: Option<&str>, report: &mut Report) -> Result<(), CliError> {
    let line = match name {
        Some(name) => format!("using profile {name}: {}", store::read(name)?.servers.join(",")),
        None => "using no profile".to_owned(),
    };
    store::set_current(name)?;
    warn_of_variables(name.is_some());
    report.done(line, json!({"current": name}))
}

fn warn_of_variables(has_profile: bool) {
    for (variable, overridden, applies) in [
        (select::VARIABLE, "the selection", true),
        (select::SERVERS_VARIABLE, "the selection", true),
        (select::CONFIG_VARIABLE, "the security settings of the selected profile", has_profile),
        (URL_VARIABLE, "the Schema Registry of the selected profile", has_profile),
    ] {
        if applies && std::env::var_os(variable).is_some() {
            output::complain(&format!("warning: {variable} overrides {overridden} until you unset it"));
        }
    }
}

fn delete(name: &str, confirmation: Confirmation, report: &mut Report) -> Result<(), CliError> {
    let path = store::find(name)?.display().to_string();
    let entry = json!({"name": name, "file": path, "dry_run": confirmation.dry_run});
    if confirmation.dry_run {
        return report.done(format!("would delete {path}"), entry);
    }
    confirmation.require(&format!("Delete {path}, with its credentials?"))?;
    store::delete(name)?;
    report.done(format!("deleted profile {name}"), entry)?;
    if store::current()?.as_deref() == Some(name) { set_current(None, report) } else { Ok(()) }
}
