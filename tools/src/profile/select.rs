//! Selects the profile of a command, and turns it into the options that the user has left out.
//!
//! An option overrides a variable, which overrides the selection: the order of [`ValueSource`]. Two options, or two variables,
//! that name different clusters are an error.
//!
//! A profile's credentials go only to its own addresses: it does not apply to other bootstrap servers, and
//! [`jackdaw_terminal::registry::properties_for`] withholds them from another registry.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::target;

use super::store;

pub(crate) const VARIABLE: &str = "JACKDAW_PROFILE";
pub(super) const SERVERS_VARIABLE: &str = "JACKDAW_BOOTSTRAP_SERVER";
pub(super) const CONFIG_VARIABLE: &str = "JACKDAW_COMMAND_CONFIG";
const PROFILE: &str = "profile";
const SERVERS: &str = "bootstrap_server";
const CONFIG: &str = "command_config";

/// Adds `--profile` to a command that connects.
pub(crate) fn add_option(command: Command) -> Command {
    if !command.get_arguments().any(|argument| argument.get_id() == CONFIG) {
        return command;
    }
    let help = "Saved connection settings; empty for none [default: the one that `jackdaw profile use` selected]";
    command.arg(
        Arg::new(PROFILE).long(PROFILE).value_name("NAME").env(VARIABLE).global(true).help(help).help_heading(None),
    )
}

/// The options to insert after the name of the command that has these matches. Also publishes the profile.
pub(crate) fn apply(command: &Command, matches: &ArgMatches) -> Result<Vec<OsString>, CliError> {
    let has = |id: &str| command.get_arguments().any(|argument| argument.get_id() == id);
    if !has(PROFILE) {
        return Ok(Vec::new());
    }
    let source = matches.value_source(PROFILE).unwrap_or(ValueSource::DefaultValue);
    // `schema` has no bootstrap servers, but must not use the registry of another cluster than the other commands.
    let given = if has(SERVERS) { given_servers(matches) } else { exported_servers() };
    let given = given.filter(|(_, from)| *from >= source);
    let name = match matches.get_one::<String>(PROFILE) {
        None if given.is_none() => store::current()?,
        named => named.filter(|name| !name.is_empty()).cloned(),
    };
    let Some(name) = name else { return Ok(Vec::new()) };
    let profile = store::read(&name)?;
    if let Some((servers, from)) = &given
        && let Some(other) = servers.iter().find(|server| !profile.servers.contains(server))
    {
        return match from {
            _ if *from > source => Ok(Vec::new()),
            ValueSource::CommandLine => Err(CliError::Usage(format!(
                "--profile and -b name different clusters: profile {name} does not list {other}; remove one of them"
            ))),
            _ => Err(conflict(SERVERS_VARIABLE, &name, other)),
        };
    }
    let other_properties = matches.value_source(CONFIG).filter(|from| *from >= source);
    if source == ValueSource::EnvVariable && other_properties == Some(source) {
        check_exported_properties(matches, &name, &profile)?;
    }
    let mut options: Vec<OsString> = Vec::new();
    if has(SERVERS) && given.is_none() {
        options.push(format!("--bootstrap-server={}", profile.servers.join(",")).into());
    }
    if other_properties.is_none() {
        options.extend(["--command-config".into(), profile.path.into_os_string()]);
    }
    target::PROFILE.get_or_init(|| target::Profile { name, source, registry_urls: profile.registry, other_properties });
    Ok(options)
}

fn given_servers(matches: &ArgMatches) -> Option<(Vec<String>, ValueSource)> {
    let source = matches.value_source(SERVERS).filter(|it| *it != ValueSource::DefaultValue)?;
    Some((matches.get_many::<String>(SERVERS)?.cloned().collect(), source))
}

fn exported_servers() -> Option<(Vec<String>, ValueSource)> {
    Some((addresses(&std::env::var(SERVERS_VARIABLE).ok()?), ValueSource::EnvVariable))
}

fn addresses(list: &str) -> Vec<String> {
    list.split(',').map(|it| output::address(it).unwrap_or_else(|_| it.to_owned())).collect()
}

/// Client properties name a cluster only if they have addresses. A pipe is left to the command, which can read it only once.
fn check_exported_properties(matches: &ArgMatches, name: &str, profile: &store::Profile) -> Result<(), CliError> {
    let Some(path) = matches.get_one::<PathBuf>(CONFIG).filter(|path| path.is_file()) else { return Ok(()) };
    let properties = jackdaw_client::read_properties(path).map_err(CliError::Usage)?;
    match properties.get(store::SERVERS).map(|list| list.trim()).filter(|list| !list.is_empty()) {
        Some(list) if !addresses(list).iter().any(|server| profile.servers.contains(server)) => {
            Err(conflict(CONFIG_VARIABLE, name, list))
        }
        _ => Ok(()),
    }
}

fn conflict(variable: &str, name: &str, servers: &str) -> CliError {
    CliError::Usage(format!(
        "{VARIABLE} and {variable} name different clusters: profile {name} does not list {servers}; unset one of them, or \
         pass --profile {name}"
    ))
}

/// Warns if commands without options would use a profile, and not the brokers at these addresses.
pub(crate) fn warn_unless_used(brokers: &[String]) {
    if exported_servers().is_some() {
        return;
    }
    // A profile that cannot be read fails those commands, so none of them reaches another cluster.
    let Some(name) = std::env::var(VARIABLE).ok().or_else(|| store::current().ok()?) else { return };
    if let Ok(profile) = store::read(&name)
        && !profile.servers.iter().any(|server| brokers.contains(server))
    {
        let (servers, brokers) = (profile.servers.join(","), brokers.join(","));
        output::complain(&format!(
            "warning: commands use profile {name} ({servers}): pass -b {brokers} for this cluster"
        ));
    }
}
