//! `jackdaw config`: shows the value, source and documentation of configs, and changes them.

mod alter;

use clap::{Args, Subcommand};
use jackdaw_protocol::messages::DescribeConfigsRequest;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use serde::Serialize;

use crate::client::{Client, ClientError, RESOURCE_BROKER, RESOURCE_GROUP, RESOURCE_TOPIC, text};
use crate::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use crate::report::Report;
use crate::{human, pattern};

/// Show and change broker, topic and group configs
#[derive(Debug, Args)]
pub(crate) struct ConfigArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Show the effective value of a config, its source and its documentation
    ///
    /// Without --topic, --broker or --group, shows the configs of the broker with the lowest id.
    Get(GetArgs),
    /// Set configs of a group, a topic or brokers
    Set(alter::SetArgs),
    /// Reset configs of a group, a topic or brokers to their defaults
    Unset(alter::UnsetArgs),
}

#[derive(Debug, Args)]
struct GetArgs {
    /// Config names or patterns ('retention.*') [default: list all]
    #[arg(value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    of: Of,
}

/// The resource whose configs are shown.
#[derive(Debug, Args)]
#[group(multiple = false)]
struct Of {
    /// Show the configs of this topic
    #[arg(short, long)]
    topic: Option<String>,
    /// Show the configs of the broker with this node.id
    #[arg(long, value_name = "NODE")]
    broker: Option<i32>,
    /// Show the configs of this group
    #[arg(short, long)]
    group: Option<String>,
}

#[derive(Serialize)]
struct Setting {
    /// Whose it is: `topic orders`, `broker 1`.
    of: String,
    key: String,
    /// None where it is null, or secret.
    value: Option<String>,
    /// Kafka's name of the source.
    source: &'static str,
    /// Where another setting gave the value: its name.
    from: Option<String>,
    meaning: Option<String>,
    read_only: bool,
    sensitive: bool,
}

/// Runs a `config` command.
pub(crate) async fn run(args: ConfigArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    let mut report = Report::new(args.output);
    let result = match &args.command {
        ConfigCommand::Get(get) => return self::get(&client, get, args.output).await,
        ConfigCommand::Set(set) => alter::set(&client, set, &mut report).await,
        ConfigCommand::Unset(unset) => alter::unset(&client, unset, &mut report).await,
    };
    report.end(result)
}

async fn get(client: &Client, args: &GetArgs, output: OutputArgs) -> Result<(), CliError> {
    let all = settings(client, &args.of).await?;
    let mut tally = Tally::default();
    for key in &args.keys {
        if !all.iter().any(|setting| pattern::matches(key, &setting.key)) {
            tally.failed(&format!("unknown config {key}; `jackdaw config get` without a name lists all configs"));
        }
    }
    let is_meant =
        |setting: &Setting| args.keys.is_empty() || args.keys.iter().any(|key| pattern::matches(key, &setting.key));
    let shown: Vec<Setting> = all.into_iter().filter(is_meant).collect();
    if output.is_json() {
        output::json(&shown)?;
    } else if args.keys.is_empty() {
        let row = |setting: &Setting| vec![setting.key.clone(), value(setting), source(setting)];
        output::table(&["SETTING", "VALUE", "SOURCE"], &shown.iter().map(row).collect::<Vec<_>>())?;
    } else {
        for (index, setting) in shown.iter().enumerate() {
            if index > 0 {
                output::line("")?;
            }
            print(setting)?;
        }
    }
    tally.finish()
}

async fn settings(client: &Client, of: &Of) -> Result<Vec<Setting>, ClientError> {
    let (kind, name, what) = match (&of.topic, of.broker, &of.group) {
        (Some(topic), ..) => (RESOURCE_TOPIC, topic.clone(), format!("topic {topic}")),
        (_, _, Some(group)) => (RESOURCE_GROUP, group.clone(), format!("group {group}")),
        (_, broker, _) => {
            let id = match broker {
                Some(id) => id,
                None => client.nodes().await?.into_iter().min().unwrap_or(-1),
            };
            (RESOURCE_BROKER, id.to_string(), format!("broker {id}"))
        }
    };
    let resource = DescribeConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(text(&name))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default()
        .with_resources(vec![resource])
        .with_include_synonyms(true)
        .with_include_documentation(true);
    let answer = match name.parse() {
        // Each broker knows its own.
        Ok(id) if kind == RESOURCE_BROKER => client.broker(id).await?.send(&request).await?,
        _ => client.ask(&request).await?,
    };
    let mut settings = Vec::new();
    for result in answer.results {
        ClientError::check(&what, result.error_code, result.error_message.as_deref())?;
        settings.extend(result.configs.into_iter().map(|config| setting(&what, config)));
    }
    settings.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(settings)
}

fn setting(of: &str, config: DescribeConfigsResourceResult) -> Setting {
    let key = config.name.to_string();
    let strongest = config.synonyms.first().map(|synonym| synonym.name.to_string());
    Setting {
        of: of.to_owned(),
        value: config.value.map(|value| value.to_string()),
        source: source_name(config.config_source),
        from: strongest.filter(|name| *name != key),
        meaning: config.documentation.map(|text| text.to_string()).filter(|text| !text.is_empty()),
        read_only: config.read_only,
        sensitive: config.is_sensitive,
        key,
    }
}

fn source_name(source: i8) -> &'static str {
    match source {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        5 => "DEFAULT_CONFIG",
        6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
        7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}

fn value(setting: &Setting) -> String {
    match &setting.value {
        Some(value) => value.clone(),
        None if setting.sensitive => "(hidden)".to_owned(),
        None => "(none)".to_owned(),
    }
}

/// The source in words, and the setting of another name that gave the value.
fn source(setting: &Setting) -> String {
    let source = match setting.source {
        "DYNAMIC_TOPIC_CONFIG" => "topic",
        "DYNAMIC_BROKER_CONFIG" => "broker, set at run time",
        "DYNAMIC_DEFAULT_BROKER_CONFIG" => "all brokers, set at run time",
        "STATIC_BROKER_CONFIG" => "broker, set at startup",
        "DEFAULT_CONFIG" => "default",
        "DYNAMIC_GROUP_CONFIG" => "group",
        other => other,
    };
    match &setting.from {
        Some(from) => format!("{source} ({from})"),
        None => source.to_owned(),
    }
}

fn print(setting: &Setting) -> Result<(), CliError> {
    let shown = value(setting);
    let words = human::in_words(&setting.key, &shown).map(|words| format!(" ({words})")).unwrap_or_default();
    output::field("setting  ", format!("{} of {}", setting.key, setting.of))?;
    output::field("value    ", format!("{shown}{words}"))?;
    output::field("source   ", source(setting))?;
    // Apache Kafka's documentation of some settings contains line breaks.
    let meaning = setting.meaning.as_deref().unwrap_or("not provided by this broker");
    output::field("meaning  ", meaning.split_whitespace().collect::<Vec<_>>().join(" "))
}
