//! `jackdaw config`: shows the value, source and documentation of configs, and changes them.

pub(crate) mod alter;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_admin::settings::{self, Resource, Setting};
use jackdaw_client::{Client, ClientError, human, pattern};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;

/// Show and change broker, topic and group configs, and log levels
#[derive(Debug, Args)]
pub struct ConfigArgs {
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
    /// Show the log levels of the broker or controller with this node.id
    #[arg(long, value_name = "NODE")]
    broker_logger: Option<i32>,
}

/// Runs a `config` command.
pub fn run(args: ConfigArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: ConfigArgs) -> Result<(), CliError> {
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
    let all = describe(client, &args.of).await?;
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
    } else if args.of.broker_logger.is_some() {
        let rows: Vec<_> = shown.iter().map(|logger| vec![logger.key.clone(), logger.value_text()]).collect();
        output::table(&["LOGGER", "LEVEL"], &rows)?;
    } else if args.keys.is_empty() {
        let row = |setting: &Setting| vec![setting.key.clone(), setting.value_text(), setting.source_text()];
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

async fn describe(client: &Client, of: &Of) -> Result<Vec<Setting>, ClientError> {
    if let Some(node) = of.broker_logger {
        return settings::describe(client, Resource::Loggers(node)).await;
    }
    let resource = match (&of.topic, of.broker, &of.group) {
        (Some(topic), ..) => Resource::Topic(topic),
        (_, _, Some(group)) => Resource::Group(group),
        (_, Some(id), _) => Resource::Broker(id),
        _ => Resource::Broker(client.nodes().await?.into_iter().min().unwrap_or(-1)),
    };
    settings::describe(client, resource).await
}

fn print(setting: &Setting) -> Result<(), CliError> {
    let shown = setting.value_text();
    let words = human::in_words(&setting.key, &shown).map(|words| format!(" ({words})")).unwrap_or_default();
    output::field("setting  ", format!("{} of {}", setting.key, setting.of))?;
    output::field("value    ", format!("{shown}{words}"))?;
    output::field("source   ", setting.source_text())?;
    // Apache Kafka's documentation of some settings contains line breaks.
    let meaning = setting.meaning.as_deref().unwrap_or("not provided by this broker");
    output::field("meaning  ", meaning.split_whitespace().collect::<Vec<_>>().join(" "))
}
