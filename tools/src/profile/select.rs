//! Selects the profile of a command, and turns it into the options that the user has left out.
//!
//! A profile's credentials go only to its own addresses: it does not apply to other bootstrap servers, and
//! [`jackdaw_terminal::registry::properties_for`] withholds them from another registry.

use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::registry::{self, ProfileRegistry};

use super::store;

pub(crate) const VARIABLE: &str = "JACKDAW_PROFILE";
pub(super) const SERVERS_VARIABLE: &str = "JACKDAW_BOOTSTRAP_SERVER";
const PROFILE: &str = "profile";
const SERVERS: &str = "bootstrap_server";
const CONFIG: &str = "command_config";

/// Adds `--profile` to a command that connects.
pub(crate) fn add_option(command: Command) -> Command {
    if !command.get_arguments().any(|argument| argument.get_id() == CONFIG) {
        return command;
    }
    let help = "Saved connection settings; empty for none [default: the one that `jackdaw profile use` selected]";
    command.arg(Arg::new(PROFILE).long(PROFILE).value_name("NAME").env(VARIABLE).global(true).help(help))
}

/// The options to insert after the name of the command that has these matches. Also publishes the profile's registry.
pub(crate) fn apply(command: &Command, matches: &ArgMatches) -> Result<Vec<OsString>, CliError> {
    let has = |id: &str| command.get_arguments().any(|argument| argument.get_id() == id);
    if !has(PROFILE) {
        return Ok(Vec::new());
    }
    let given: Option<Vec<String>> = if has(SERVERS) {
        let is_given = matches.value_source(SERVERS) != Some(ValueSource::DefaultValue);
        matches.get_many::<String>(SERVERS).filter(|_| is_given).map(|servers| servers.cloned().collect())
    } else {
        // `schema` has no bootstrap servers, but must not use the registry of another cluster than the other commands.
        let list = std::env::var(SERVERS_VARIABLE).ok();
        list.map(|list| list.split(',').map(|it| output::address(it).unwrap_or_else(|_| it.to_owned())).collect())
    };
    let name = match matches.get_one::<String>(PROFILE) {
        None if given.is_none() => store::current()?,
        named => named.filter(|name| !name.is_empty()).cloned(),
    };
    let Some(name) = name else { return Ok(Vec::new()) };
    let profile = store::read(&name)?;
    if let Some(other) = given.iter().flatten().find(|server| !profile.servers.contains(server)) {
        let cause = format!("-b or {SERVERS_VARIABLE} names {other}, which is not among its addresses");
        output::complain(&format!("warning: profile {name} is not used: {cause}"));
        return Ok(Vec::new());
    }
    let mut options: Vec<OsString> = Vec::new();
    if has(SERVERS) && given.is_none() {
        options.push(format!("--bootstrap-server={}", profile.servers.join(",")).into());
    }
    let owns_properties = !matches.contains_id(CONFIG);
    if owns_properties {
        options.extend(["--command-config".into(), profile.path.into_os_string()]);
    }
    registry::PROFILE.get_or_init(|| ProfileRegistry { urls: profile.registry, owns_properties });
    Ok(options)
}
