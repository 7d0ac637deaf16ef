//! The command lines of Kafka's tools, as joptsimple and argparse4j parse them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt::Display;
use std::path::Path;
use std::process::ExitCode;
use std::str::FromStr;
use std::time::{Duration, Instant};

use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError};

use crate::printing::print_error;

/// An emulated tool.
pub struct Tool {
    /// The name of Kafka's script, without `.sh`.
    pub name: &'static str,
    /// One sentence for `--help`.
    pub about: &'static str,
    pub syntax: Syntax,
    /// The supported flags, in groups, so that tools can share some. `--help` and `--version` are implied.
    pub flags: &'static [&'static [Flag]],
    pub run: fn(&Options) -> ExitCode,
}

/// The library that parses the real tool's command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Syntax {
    /// joptsimple: one dash is as good as two, and a flag takes the next argument even if that starts with a dash.
    Jopt,
    /// argparse4j: a flag may be abbreviated, and a value starts with a dash only if it is a number.
    Argparse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Arity {
    None,
    One,
    Optional,
    Several,
}

/// A flag of a tool.
#[derive(Debug, Clone, Copy)]
pub struct Flag {
    name: &'static str,
    aliases: &'static [&'static str],
    arity: Arity,
    /// The value's placeholder in the help.
    value: &'static str,
    help: &'static str,
}

impl Flag {
    /// A flag without a value. Names are given without dashes.
    pub const fn switch(name: &'static str, help: &'static str) -> Flag {
        Flag { name, aliases: &[], arity: Arity::None, value: "", help }
    }

    /// A flag with one value. It may be repeated if the tool reads it with [`Options::values`].
    pub const fn value(name: &'static str, value: &'static str, help: &'static str) -> Flag {
        Flag { name, aliases: &[], arity: Arity::One, value, help }
    }

    /// A flag whose value may be left out.
    pub(crate) const fn optional(name: &'static str, value: &'static str, help: &'static str) -> Flag {
        Flag { name, aliases: &[], arity: Arity::Optional, value, help }
    }

    /// A flag that takes all arguments up to the next flag: argparse4j's `nargs("+")`.
    pub(crate) const fn several(name: &'static str, value: &'static str, help: &'static str) -> Flag {
        Flag { name, aliases: &[], arity: Arity::Several, value, help }
    }

    /// Adds short or deprecated names. [`Options`] has their values under the flag's own name.
    pub const fn or(self, aliases: &'static [&'static str]) -> Flag {
        Flag { aliases, ..self }
    }

    fn names(&self) -> impl Iterator<Item = &'static str> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }
}

const IMPLIED: &[Flag] =
    &[Flag::switch("help", "Print this help").or(&["h"]), Flag::switch("version", "Print the version")];

/// The connection flags of the tools that used to accept `--broker-list`.
pub(crate) const CONNECTION: &[Flag] = &[
    Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to").or(&["broker-list"]),
    Flag::value("command-config", "FILE", "Client properties for TLS and SASL"),
];

const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// A parsed command line.
#[derive(Debug, Default)]
pub struct Options {
    given: Vec<(&'static str, Option<String>)>,
    /// The arguments that belong to no flag.
    pub positional: Vec<String>,
}

impl Options {
    /// Parses the arguments after the tool's name.
    pub(crate) fn parse(tool: &Tool, arguments: &[OsString]) -> Result<Options, CliError> {
        let mut texts = Vec::new();
        for argument in arguments {
            texts.push(argument.to_str().ok_or_else(|| usage(format!("{} is not valid UTF-8", argument.display())))?);
        }
        let mut options = Options::default();
        let mut rest = texts.into_iter().peekable();
        while let Some(argument) = rest.next() {
            if argument == "--" {
                options.positional.extend(rest.by_ref().map(str::to_owned));
                break;
            }
            if !is_flag(argument) {
                options.positional.push(argument.to_owned());
                continue;
            }
            let (written, attached) =
                argument.split_once('=').map_or((argument, None), |(it, value)| (it, Some(value)));
            let flag = find(tool, written)?;
            let takes_anything = flag.arity == Arity::One && tool.syntax == Syntax::Jopt;
            let value = match flag.arity {
                Arity::None if attached.is_some() && tool.syntax == Syntax::Argparse => {
                    return Err(usage(format!(
                        "Option --{} takes no value: pass it alone, or leave it out",
                        flag.name
                    )));
                }
                Arity::None => None,
                _ => attached.or_else(|| rest.next_if(|next| takes_anything || !is_flag(next))),
            };
            if value.is_none() && matches!(flag.arity, Arity::One | Arity::Several) {
                return Err(usage(format!("Option {} requires an argument", flag.name)));
            }
            options.given.push((flag.name, value.map(str::to_owned)));
            while let Some(value) = rest.next_if(|next| flag.arity == Arity::Several && !is_flag(next)) {
                options.given.push((flag.name, Some(value.to_owned())));
            }
        }
        Ok(options)
    }

    /// Whether the flag is given.
    pub fn has(&self, name: &str) -> bool {
        self.given.iter().any(|(given, _)| *given == name)
    }

    /// All values of a flag that may be repeated.
    pub fn values(&self, name: &str) -> Vec<&str> {
        self.given.iter().filter(|(given, _)| *given == name).filter_map(|(_, value)| value.as_deref()).collect()
    }

    /// The flags among `names` with their values, in the order of the command line.
    pub(crate) fn in_order(&self, names: &[&str]) -> Vec<(&'static str, Option<&str>)> {
        let named = self.given.iter().filter(|(given, _)| names.contains(given));
        named.map(|(given, value)| (*given, value.as_deref())).collect()
    }

    /// The value of a flag that must not be repeated.
    pub fn value(&self, name: &str) -> Result<Option<&str>, CliError> {
        match self.values(name)[..] {
            [] => Ok(None),
            [value] => Ok(Some(value)),
            _ => Err(usage(format!("Found multiple arguments for option {name}, but you asked for only one"))),
        }
    }

    /// The value of a flag that must be given.
    pub fn required(&self, name: &str) -> Result<&str, CliError> {
        self.value(name)?.ok_or_else(|| missing(name))
    }

    /// The value of a flag that must be given, as a number or another type.
    pub(crate) fn required_parsed<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, CliError> {
        self.parsed(name)?.ok_or_else(|| missing(name))
    }

    /// The value of a flag as a number or another type.
    pub(crate) fn parsed<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, CliError> {
        let parse = |text: &str| {
            text.parse().map_err(|error| usage(format!("Cannot parse argument '{text}' of option {name}: {error}")))
        };
        self.value(name)?.map(parse).transpose()
    }

    /// Fails if `name` is given together with one of `others`.
    pub fn exclude(&self, name: &str, others: &[&str]) -> Result<(), CliError> {
        match others.iter().find(|other| **other != name && self.has(name) && self.has(other)) {
            Some(other) => Err(usage(format!("Option \"[{name}]\" can't be used with option \"[{other}]\""))),
            None => Ok(()),
        }
    }

    /// The `KEY=VALUE` values of a flag. A key without `=` has an empty value.
    pub(crate) fn pairs(&self, name: &str) -> BTreeMap<String, String> {
        let pairs = self.values(name).into_iter().map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    /// The properties in the file that the flag `file` names, overridden by the `KEY=VALUE` values of the flag `pairs`.
    pub(crate) fn properties(&self, file: &str, pairs: &str) -> Result<BTreeMap<String, String>, CliError> {
        let read = self.value(file)?.map(|path| jackdaw_client::read_properties(Path::new(path))).transpose();
        let mut properties = read.map_err(usage)?.unwrap_or_default();
        properties.extend(self.pairs(pairs));
        Ok(properties)
    }

    /// The one flag among `actions` that is given.
    pub(crate) fn action(&self, actions: &[&'static str]) -> Result<&'static str, CliError> {
        let mut given = actions.iter().copied().filter(|action| self.has(action));
        match (given.next(), given.next()) {
            (Some(action), None) => Ok(action),
            _ => Err(usage(format!("Command must include exactly one action: --{}", actions.join(", --")))),
        }
    }

    /// The subcommand, which is the only positional argument. Each comes with the flags that not all others accept.
    pub(crate) fn subcommand(&self, all: &[(&'static str, &[&str])]) -> Result<&'static str, CliError> {
        let Some(&(name, own)) = all.iter().find(|(name, _)| self.positional == [*name]) else {
            let names: Vec<&str> = all.iter().map(|(name, _)| *name).collect();
            let found = self.positional.join(" ");
            return Err(usage(format!("Expected one of the subcommands {}, but found '{found}'", names.join(", "))));
        };
        self.only_with(name, own, all).map(|()| name)
    }

    /// The one action flag that is given. Each comes with the flags that not all others accept.
    pub(crate) fn action_with_flags(&self, all: &[(&'static str, &[&str])]) -> Result<&'static str, CliError> {
        let action = self.action(&all.iter().map(|(name, _)| *name).collect::<Vec<_>>())?;
        let own = all.iter().find(|(name, _)| *name == action).map_or(&[][..], |(_, own)| *own);
        self.only_with(&format!("--{action}"), own, all).map(|()| action)
    }

    fn only_with(&self, name: &str, own: &[&str], all: &[(&'static str, &[&str])]) -> Result<(), CliError> {
        match all.iter().flat_map(|(_, flags)| *flags).find(|flag| self.has(flag) && !own.contains(flag)) {
            Some(flag) => Err(usage(format!("Option --{flag} can't be used with {name}"))),
            None => Ok(()),
        }
    }

    /// The numbers in a comma-separated list of broker ids.
    pub(crate) fn broker_ids(&self, name: &str) -> Result<Vec<i32>, CliError> {
        let parse = |id: &str| {
            id.parse().map_err(|_| usage(format!("'{id}' in --{name} is not a broker id: write a list such as 1,2,3")))
        };
        self.value(name)?.unwrap_or_default().split(',').map(str::trim).filter(|id| !id.is_empty()).map(parse).collect()
    }

    /// Connects with client properties. `--bootstrap-server` overrides their `bootstrap.servers`.
    pub(crate) async fn client_with(&self, properties: &BTreeMap<String, String>) -> Result<Client, CliError> {
        let servers = match properties.get("bootstrap.servers") {
            Some(servers) if !self.has("bootstrap-server") => servers.as_str(),
            _ => self.required("bootstrap-server")?,
        };
        let security = jackdaw_client::security_of(properties.clone()).map_err(usage)?;
        Ok(Client::connect_by(&addresses(servers)?, security).await?)
    }
}

/// Retries as Kafka's clients do, because scripts start these tools concurrently with the broker.
pub(crate) async fn retry<T>(
    timeout: Option<Duration>,
    attempt: impl AsyncFn() -> Result<T, CliError>,
) -> Result<T, CliError> {
    let (started, mut is_reported) = (Instant::now(), false);
    loop {
        match attempt().await {
            Err(CliError::Client(error)) if error.is_retriable() && timeout.is_none_or(|it| started.elapsed() < it) => {
                if !std::mem::replace(&mut is_reported, true) {
                    print_error(&format!("Retrying: {error}"));
                }
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
            result => return result,
        }
    }
}

fn missing(name: &str) -> CliError {
    usage(format!("Missing required argument \"[{name}]\""))
}

/// An error in the command line.
pub fn usage(message: impl Into<String>) -> CliError {
    CliError::Usage(message.into())
}

/// Parses a list of bootstrap servers. Java's clients ignore a listener name before an address (`PLAINTEXT://`), and
/// take an empty host for `localhost`.
pub(crate) fn addresses(list: &str) -> Result<Vec<String>, CliError> {
    let parse = |text: &str| {
        let address = text.split_once("://").map_or(text, |(_, address)| address).trim();
        let host = if address.rfind(':') == Some(0) { "localhost" } else { "" };
        output::address(&format!("{host}{address}"))
            .map_err(|error| usage(format!("Invalid url in bootstrap.servers: {text}: {error}")))
    };
    list.split(',').filter(|text| !text.trim().is_empty()).map(parse).collect()
}

fn is_flag(argument: &str) -> bool {
    argument.len() > 1 && argument.starts_with('-') && argument.parse::<f64>().is_err() && !is_id(argument)
}

/// A cluster id or a directory id, which may begin with a dash. No flag of its length has a capital.
fn is_id(argument: &str) -> bool {
    argument.len() == 22
        && argument.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
        && argument.bytes().any(|byte| byte.is_ascii_uppercase())
}

fn flags(tool: &Tool) -> impl Iterator<Item = &'static Flag> {
    tool.flags.iter().copied().flatten().chain(IMPLIED)
}

fn find(tool: &Tool, written: &str) -> Result<&'static Flag, CliError> {
    let name = written.trim_start_matches('-');
    if let Some(flag) = flags(tool).find(|flag| flag.names().any(|known| known == name)) {
        return Ok(flag);
    }
    let abbreviated: Vec<&Flag> = flags(tool).filter(|flag| flag.name.starts_with(name)).collect();
    match abbreviated[..] {
        [flag] if tool.syntax == Syntax::Argparse && written.starts_with("--") => Ok(flag),
        _ => Err(usage(format!(
            "{written} is not a recognized option of Jackdaw's {}; --help lists the supported options",
            tool.name
        ))),
    }
}

/// The lines of `--help`.
pub(crate) fn help(tool: &Tool) -> Vec<String> {
    let synopsis = |flag: &Flag| {
        let dashed = |name: &str| format!("{}{name}", if name.len() == 1 { "-" } else { "--" });
        let names = flag.names().map(dashed).collect::<Vec<_>>().join(", ");
        match flag.arity {
            Arity::None => names,
            Arity::One => format!("{names} {}", flag.value),
            Arity::Optional => format!("{names} [{}]", flag.value),
            Arity::Several => format!("{names} {}...", flag.value),
        }
    };
    let width = flags(tool).map(|flag| synopsis(flag).len()).max().unwrap_or(0);
    let mut lines = vec![format!("{}: {}", tool.name, tool.about), String::new()];
    lines.extend(flags(tool).map(|flag| format!("  {:width$}  {}", synopsis(flag), flag.help)));
    lines
}

#[cfg(test)]
mod tests;
