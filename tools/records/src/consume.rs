//! `jackdaw consume`: records to lines.
//!
//! Tasks fetch from the leaders ([`fetcher`], [`leader`]). The [`session`] prints ([`sink`], [`mod@format`]), and in a consumer
//! group it sends heartbeats, commits and rebalances ([`jackdaw_client::consumer`]). [`start`] determines the first offsets.
//! A share group has its own loop ([`share`]). [`decode`] applies schemas, and [`filtering`] selects records.

mod decode;
mod fetcher;
mod filtering;
mod format;
mod leader;
pub mod session;
mod share;
pub mod sink;

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::consumer::subscription::{self, Matcher, Subscription, TopicPartition};
use jackdaw_client::filter::FieldFilter;
use jackdaw_client::share::AcknowledgeType;
use jackdaw_client::{Client, READ_COMMITTED, READ_UNCOMMITTED, Topic, pattern};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, Tally};
use jackdaw_terminal::registry::ClientConfig;
use jackdaw_terminal::runtime;
use jackdaw_terminal::stop::Stop;
use jackdaw_terminal::timestamp::{self, TimeArgument};

use decode::DecodeArgs;
use filtering::Filtering;
use format::{JsonStyle, Printer};
pub use format::{Message, print_json};
use session::{Mode, OnOutage, PARTITION_MAX_BYTES, Plan};
use sink::{Sink, StandardOutput};

/// Consume records from topics and print them
///
/// Format tokens, as in kcat: %s value, %S its length, %R its length as 4 binary bytes, %k key, %K its length, %t
/// topic, %p partition, %o offset, %T timestamp in ms, %h headers; and \n \r \t \0 \xHH.
///
/// On a terminal, control characters in records are escaped. A pipe or a file gets the exact bytes.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Topic names, or patterns with * and ?
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    connect: ConnectArgs,
    /// Start at the earliest offset (with --group: only in partitions without a committed offset)
    #[arg(long, conflicts_with_all = ["offset", "timestamp"])]
    from_beginning: bool,
    /// Start at offset N, N records before the end, the beginning, or the end [default: end; beginning with --exit]
    #[arg(short, long, value_name = "N|-N|beginning|end", allow_hyphen_values = true, value_parser = start::parse_offset)]
    offset: Option<Start>,
    /// Start at the first record at or after this time: 2026-01-31, 2026-01-31T12:00:00Z, -5m (five minutes ago), or
    /// milliseconds since 1970
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = timestamp::parse, conflicts_with = "offset")]
    timestamp: Option<TimeArgument>,
    /// Join this consumer group, and commit the offsets of the printed records
    #[arg(short, long, conflicts_with_all = ["offset", "timestamp", "partition"])]
    group: Option<String>,
    /// Join this share group, and accept each record after it is printed. The members share the records like a queue
    #[arg(long, value_name = "GROUP", conflicts_with = "group")]
    share_group: Option<String>,
    /// Reject the printed records instead of accepting them, which sends them to the group's dead-letter topic, if any
    #[arg(long, requires = "share_group", conflicts_with = "group")]
    reject: bool,
    /// Read only these partitions, such as 0,1; may be repeated
    #[arg(short, long, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Exit at the current end of the partitions
    #[arg(short, long)]
    exit: bool,
    /// Stop before offset N of each partition, or N records before its end; implies --exit
    #[arg(long, value_name = "N|-N", allow_hyphen_values = true, value_parser = start::parse_offset)]
    end_offset: Option<Start>,
    /// Stop before the first record at or after this time in each partition; implies --exit
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = timestamp::parse, conflicts_with = "end_offset")]
    end_timestamp: Option<TimeArgument>,
    /// Print only the records with exactly this key; may be repeated
    #[arg(short, long, allow_hyphen_values = true, conflicts_with_all = ["group", "share_group"])]
    key: Vec<String>,
    /// Print only the records whose fields match, such as 'value.total > 10 and headers.region = eu'. A field is key, value
    /// or headers with a JSONPath; the operators are =, !=, <, >, <=, >=, contains and exists. Records with a schema
    /// need --decode; if some cannot be decoded, their number is reported, and the exit code is 1
    #[arg(long, value_name = "CONDITIONS", conflicts_with_all = ["group", "share_group"])]
    filter: Option<FieldFilter>,
    /// Exit after this many records
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_messages: Option<u64>,
    /// Format string for each record, or json for --json
    #[arg(short, long, default_value = "%s\\n", allow_hyphen_values = true, value_parser = format::parse)]
    format: Printer,
    /// Print each record as a JSON object, as kcat -J does
    #[arg(short = 'J', long, conflicts_with = "format")]
    json: bool,
    /// Like --json, but keys and values that are JSON objects or arrays are nested instead of quoted
    #[arg(long, conflicts_with = "format")]
    nested_json: bool,
    /// Print timestamps (%T, and ts in JSON) as UTC times, such as 2026-01-31T12:00:00.000Z
    #[arg(long)]
    iso_time: bool,
    /// Isolation level: whether to show records of open and aborted transactions [default: committed]
    #[arg(long, value_enum)]
    isolation: Option<Isolation>,
    #[command(flatten)]
    schemas: DecodeArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Isolation {
    /// Only committed records, up to the last stable offset.
    #[value(alias = "read_committed")]
    Committed,
    /// All records.
    #[value(alias = "read_uncommitted")]
    Uncommitted,
}

/// Runs `jackdaw consume`.
pub fn run(args: ConsumeArgs) -> ExitCode {
    runtime::run(async {
        let mut undecodable = Tally::default();
        let mut filtering = args.filter.clone().map(Filtering::new);
        let result = execute(args, &mut undecodable, filtering.as_mut()).await;
        if let Some(filtering) = filtering {
            filtering.finish(&mut undecodable);
        }
        result?;
        undecodable.finish()
    })
}

async fn execute(
    args: ConsumeArgs,
    undecodable: &mut Tally,
    filtering: Option<&mut Filtering>,
) -> Result<(), CliError> {
    check_share_group_options(&args)?;
    for (option, time) in [("--timestamp", &args.timestamp), ("--end-timestamp", &args.end_timestamp)] {
        if let Some(ambiguity) = time.as_ref().and_then(|time| time.ambiguity.as_ref()) {
            let ambiguity = ambiguity.replace("--timestamp", option);
            output::complain(&format_args!("{option} is read as milliseconds: {ambiguity}"));
        }
    }
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let config = ClientConfig::read(args.connect.command_config.as_deref())?;
    let registry = args.schemas.registry(&config)?;
    let decoding = args.schemas.decoding(registry.as_ref(), args.share_group.is_some(), undecodable)?;
    let subscription = subscribe(&args.topics);
    let found = async {
        if let Some(registry) = registry.as_ref().filter(|_| args.share_group.is_some()) {
            args.schemas.probe(registry, &args.topics[0]).await?;
        }
        let client = Arc::new(Client::connect_by(&args.connect.bootstrap_server, config.security).await?);
        let topics = find_topics(&client, &args.topics, &subscription).await?;
        Ok::<_, CliError>((client, topics))
    };
    let (client, mut topics) = tokio::select! {
        found = found => found?,
        () = stop.asked() => return Ok(()),
    };
    let mut out = StandardOutput::new(printer(&args));
    let sink = Sink::new(&mut out, args.max_messages).with_filters(&args.key, filtering).with_decoding(decoding);
    if let Some(group) = &args.share_group
        && let Some((_, topic)) = topics.pop_first()
    {
        let kind = if args.reject { AcknowledgeType::Reject } else { AcknowledgeType::Accept };
        return share::run(&client, group, topic, sink, kind, args.exit, &mut stop).await;
    }
    let end = args.end_offset.or(args.end_timestamp.as_ref().map(|time| Start::Time(time.ms)));
    let end = end.or(args.exit.then_some(Start::End));
    let start = args.offset.or(args.timestamp.as_ref().map(|time| Start::Time(time.ms)));
    let plan = Plan {
        subscription,
        partitions: partitions(&topics, &args.partition)?,
        mode: match args.group {
            Some(id) => Mode::Group { id, commits: true },
            None if args.partition.is_empty() => Mode::Subscribed,
            None => Mode::Assigned,
        },
        start: start.unwrap_or(if args.from_beginning || end.is_some() { Start::Beginning } else { Start::End }),
        end,
        isolation: if args.isolation == Some(Isolation::Uncommitted) { READ_UNCOMMITTED } else { READ_COMMITTED },
        partition_max_bytes: PARTITION_MAX_BYTES,
        idle_timeout: None,
        on_outage: OnOutage::Fail,
    };
    session::run(client, plan, sink, &mut stop).await.map(drop)
}

fn printer(args: &ConsumeArgs) -> Printer {
    if args.json || args.nested_json {
        Printer::Json(JsonStyle { is_nested: args.nested_json, has_iso_time: args.iso_time })
    } else if args.iso_time {
        args.format.clone().with_iso_time()
    } else {
        args.format.clone()
    }
}

/// Patterns match no internal topics.
fn subscribe(arguments: &[String]) -> Subscription {
    let (patterns, names): (Vec<String>, Vec<String>) =
        arguments.iter().cloned().partition(|text| pattern::is_pattern(text));
    if patterns.is_empty() {
        return Subscription { names, matcher: None };
    }
    let matcher: Matcher = Arc::new(move |topic: &Topic| {
        !topic.internal && patterns.iter().any(|text| pattern::matches(text, &topic.name))
    });
    Subscription { names, matcher: Some(matcher) }
}

/// The topics at startup. Each name must exist, and each pattern must match a topic.
async fn find_topics(
    client: &Client,
    arguments: &[String],
    subscription: &Subscription,
) -> Result<BTreeMap<String, Topic>, CliError> {
    let mut topics = if subscription.matcher.is_some() { subscription.topics(client).await? } else { BTreeMap::new() };
    for name in &subscription.names {
        topics.insert(name.clone(), client.ready_topic(name, false).await?);
    }
    if let Some(unmatched) = pattern::choose(arguments, &topics).1.first() {
        let text = format!("no topic matches {unmatched}; `jackdaw topic list` shows the existing topics");
        return Err(CliError::Failed(text));
    }
    Ok(topics)
}

/// Rejects the options that a share group decides for all of its members, and names the alternative.
fn check_share_group_options(args: &ConsumeArgs) -> Result<(), CliError> {
    let Some(group) = &args.share_group else { return Ok(()) };
    let start = || {
        let command = share::config_command(group, "share.auto.offset.reset=earliest");
        format!(
            "its members share one position. For a new group, run {command}; for an existing one, `jackdaw group reset`"
        )
    };
    let (option, reason) = if args.from_beginning {
        ("--from-beginning", start())
    } else if args.offset.is_some() {
        ("--offset", start())
    } else if args.timestamp.is_some() {
        ("--timestamp", start())
    } else if args.end_offset.is_some() || args.end_timestamp.is_some() {
        let option = if args.end_offset.is_some() { "--end-offset" } else { "--end-timestamp" };
        (option, "the broker chooses the records to deliver. Use --exit or --max-messages".to_owned())
    } else if args.topics.len() > 1 || args.topics.iter().any(|topic| pattern::is_pattern(topic)) {
        ("several topics or a pattern", "run one command for each topic".to_owned())
    } else if !args.partition.is_empty() {
        ("--partition", "the coordinator assigns the partitions".to_owned())
    } else if let Some(isolation) = args.isolation {
        let level = if isolation == Isolation::Committed { "read_committed" } else { "read_uncommitted" };
        let command = share::config_command(group, &format!("share.isolation.level={level}"));
        ("--isolation", format!("the isolation level is a config of the group. Run {command}"))
    } else {
        return Ok(());
    };
    Err(CliError::Usage(format!("{option} cannot be used with --share-group: {reason}")))
}

/// The chosen partitions of each topic, or all.
fn partitions(topics: &BTreeMap<String, Topic>, chosen: &[i32]) -> Result<BTreeSet<TopicPartition>, CliError> {
    for topic in topics.values() {
        for &index in chosen {
            topic.partition(index)?;
        }
    }
    Ok(subscription::partitions_of(topics).filter(|(_, index)| chosen.is_empty() || chosen.contains(index)).collect())
}
