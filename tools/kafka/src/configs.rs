//! `kafka-configs`: its command line. Topics, brokers, groups and client metrics are config resources; users, clients and
//! IP addresses have quotas and SCRAM credentials.

mod clients;
mod resources;

use std::collections::BTreeMap;
use std::process::ExitCode;

use jackdaw_terminal::output::CliError;

use crate::bootstrap::Bootstrap;
use crate::options::{CONNECTION, Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-configs",
    about: "Describe and alter configs, quotas and SCRAM credentials",
    syntax: Syntax::Jopt,
    flags: &[CONNECTION, FLAGS],
    run,
};

const FLAGS: &[Flag] = &[
    Flag::switch("describe", "Print the dynamic configs"),
    Flag::switch("all", "Print static and default configs too"),
    Flag::switch("alter", "Change configs"),
    Flag::value("add-config", "KEY=VALUE,KEY=[A,B],...", "The configs to set"),
    Flag::value("add-config-file", "FILE", "A properties file with the configs to set"),
    Flag::value("delete-config", "KEY,...", "The configs to remove"),
    Flag::value(
        "entity-type",
        "TYPE",
        "topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips",
    ),
    Flag::value("entity-name", "NAME", "The entity of the corresponding --entity-type"),
    Flag::switch("entity-default", "The default entity of the corresponding --entity-type"),
    Flag::value("topic", "NAME", "A topic"),
    Flag::value("broker", "ID", "A broker"),
    Flag::switch("broker-defaults", "The defaults of all brokers"),
    Flag::value("broker-logger", "ID", "The loggers of a broker"),
    Flag::value("group", "NAME", "A group"),
    Flag::value("client-metrics", "NAME", "A client metrics subscription"),
    Flag::value("user", "NAME", "A user"),
    Flag::switch("user-defaults", "The defaults of all users"),
    Flag::value("client", "ID", "A client id"),
    Flag::switch("client-defaults", "The defaults of all client ids"),
    Flag::value("ip", "ADDRESS", "An IP address"),
    Flag::switch("ip-defaults", "The defaults of all IP addresses"),
];

/// Each entity type, its flag, and the flag of its default entity if it has one.
const TYPES: &[(&str, &str, Option<&str>)] = &[
    ("topics", "topic", None),
    ("clients", "client", Some("client-defaults")),
    ("users", "user", Some("user-defaults")),
    ("brokers", "broker", Some("broker-defaults")),
    ("broker-loggers", "broker-logger", None),
    ("ips", "ip", Some("ip-defaults")),
    ("client-metrics", "client-metrics", None),
    ("groups", "group", None),
];

/// An entity type and a name. The default entity's name is empty, and `None` selects all entities.
type Entity<'a> = (&'a str, Option<&'a str>);

/// What `--alter` does.
struct Changes {
    set: BTreeMap<String, String>,
    delete: Vec<String>,
}

fn run(options: &Options) -> ExitCode {
    talk(configs(options))
}

async fn configs(options: &Options) -> Result<(), CliError> {
    let (action, entities) = (options.action(&["describe", "alter"])?, entities(options)?);
    options.exclude("describe", &["add-config", "add-config-file", "delete-config"])?;
    let (kind, name) = *entities.first().ok_or_else(|| usage("At least one entity type must be specified"))?;
    let resource = resources::code(kind);
    if action == "describe" {
        let client = Bootstrap::new(options)?.client().await?;
        return match resource {
            Some(code) => resources::describe(&client, code, (kind, name), options.has("all")).await,
            None => clients::describe(&client, &entities).await,
        };
    }
    let Some(name) = name.filter(|_| entities.iter().all(|(_, name)| name.is_some())) else {
        return Err(usage("An entity name or default entity must be specified for every entity type with --alter"));
    };
    let (changes, mut bootstrap) = (changes(options)?, Bootstrap::new(options)?);
    bootstrap.accepts_any_listener = kind == "broker-loggers";
    let client = bootstrap.client().await?;
    match resource {
        Some(code) => client.alter_configs((code, name), &Vec::from_iter(changes.set), &changes.delete, false).await?,
        None => clients::alter(&client, &entities, &changes).await?,
    }
    print(&match name {
        "" => format!("Completed updating default config for {kind} in the cluster."),
        _ => format!("Completed updating config for {} {name}.", singular(kind)),
    })
}

fn singular(kind: &str) -> &str {
    kind.strip_suffix('s').unwrap_or(kind)
}

fn entities(options: &Options) -> Result<Vec<Entity<'_>>, CliError> {
    let mut names = options.in_order(&["entity-name", "entity-default"]).into_iter().map(|(_, it)| it.unwrap_or(""));
    let mut entities: Vec<Entity<'_>> =
        options.values("entity-type").into_iter().map(|it| (it, names.next())).collect();
    if names.next().is_some() {
        return Err(usage("More entity names specified than entity types"));
    }
    for &(kind, flag, default) in TYPES {
        for flag in std::iter::once(flag).chain(default).filter(|flag| options.has(flag)) {
            options.exclude(flag, &["entity-type"])?;
            entities.push((kind, Some(options.value(flag)?.unwrap_or(""))));
        }
    }
    for &(kind, name) in &entities {
        let Some((_, _, default)) = TYPES.iter().find(|(known, ..)| *known == kind) else {
            let known: Vec<&str> = TYPES.iter().map(|(known, ..)| *known).collect();
            return Err(usage(format!(
                "Invalid entity type {kind}, the entity type must be one of {}",
                known.join(", ")
            )));
        };
        if name == Some("") && default.is_none() {
            return Err(usage(format!("The entity type {kind} has no default entity")));
        }
        if let Some(name) = name.filter(|it| kind.starts_with("broker") && !it.is_empty() && it.parse::<i32>().is_err())
        {
            return Err(usage(format!(
                "The entity name for {kind} must be a valid integer broker id, but it is: {name}"
            )));
        }
    }
    match entities[..] {
        [] | [_] | [("users", _), ("clients", _)] | [("clients", _), ("users", _)] => Ok(entities),
        _ => Err(usage("Only 'users' and 'clients' entity types may be specified together")),
    }
}

fn changes(options: &Options) -> Result<Changes, CliError> {
    options.exclude("add-config", &["add-config-file"])?;
    let mut set = options.properties("add-config-file", "")?;
    set.extend(options.value("add-config")?.map(parse_pairs).transpose()?.unwrap_or_default());
    let keys = options.values("delete-config").into_iter().flat_map(|list| list.split(','));
    let delete: Vec<String> = keys.map(|key| key.trim().to_owned()).collect();
    if set.is_empty() && delete.is_empty() {
        return Err(usage(
            "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter",
        ));
    }
    Ok(Changes { set, delete })
}

/// Parses `KEY=VALUE,KEY=[A,B]`. An error does not repeat the text, which may contain a password.
fn parse_pairs(list: &str) -> Result<Vec<(String, String)>, CliError> {
    let mut is_in_brackets = false;
    let is_separator = |character: char| {
        is_in_brackets = character == '[' || is_in_brackets && character != ']';
        character == ',' && !is_in_brackets
    };
    let pair = |text: &str| -> Result<(String, String), CliError> {
        let invalid = || usage("--add-config takes KEY=VALUE, or KEY=[A,B] for a value that contains commas");
        let (key, value) = text.split_once('=').ok_or_else(invalid)?;
        let value = value.trim();
        let inner = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        Ok((key.trim().to_owned(), inner.unwrap_or(value).trim().to_owned()))
    };
    list.split(is_separator).filter(|text| !text.is_empty()).map(pair).collect()
}
