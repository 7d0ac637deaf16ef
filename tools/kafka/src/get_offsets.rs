//! `kafka-get-offsets`.

use std::ops::Range;
use std::process::ExitCode;

use jackdaw_admin::offsets::{self, Bulk};
use jackdaw_client::LATEST;
use jackdaw_terminal::output::CliError;

use crate::bootstrap::Bootstrap;
use crate::exception;
use crate::options::{CONNECTION, Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, print_error, talk};
use crate::topic_filter::TopicFilter;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-get-offsets",
    about: "Print an offset of each partition",
    syntax: Syntax::Jopt,
    flags: &[CONNECTION, FLAGS],
    run,
};

const FLAGS: &[Flag] = &[
    Flag::value("topic", "REGEX", "Only these topics"),
    Flag::value("partitions", "N,...", "Only these partitions"),
    Flag::value("topic-partitions", "REGEX[:N|:FROM-TO],...", "Only these partitions; TO is exclusive"),
    Flag::value("time", "TIME", "Milliseconds since 1970, latest (the default), earliest or max-timestamp"),
    Flag::switch("exclude-internal-topics", "Leave out internal topics"),
];

/// The names of the timestamps -1, -2 and so on.
const TIMES: [&str; 6] =
    ["latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload"];
const ALL: Range<i32> = 0..i32::MAX;

fn run(options: &Options) -> ExitCode {
    talk(get_offsets(options))
}

async fn get_offsets(options: &Options) -> Result<(), CliError> {
    let (rules, time) = (rules(options)?, options.value("time")?.map_or(Ok(LATEST), time)?);
    let client = Bootstrap::new(options)?.client().await?;
    let mut topics = client.topics().await?;
    topics.retain(|name, topic| {
        let rules: Vec<_> = rules.iter().filter(|(filter, _)| filter.matches(name)).collect();
        topic.partitions.retain(|index, _| rules.iter().any(|(_, range)| range.contains(index)));
        !(topic.partitions.is_empty() || topic.internal && options.has("exclude-internal-topics"))
    });
    let offsets = Bulk::request(&client, &topics, &offsets::everywhere(&topics, &[time])).await;
    for (name, topic) in &topics {
        let mut wanted = Vec::new();
        for &index in topic.partitions.keys() {
            match topic.leader(index) {
                Ok(_) => wanted.push(index),
                Err(error) => {
                    let error = exception::as_java(&error);
                    print_error(&format!(
                        "Skip getting offsets for topic-partition {name}-{index} due to error: {error}"
                    ));
                }
            }
        }
        for (index, offset) in offsets.in_topic(name, &wanted, time).await? {
            if offset >= 0 {
                print(&format!("{name}:{index}:{offset}"))?;
            }
        }
    }
    if topics.is_empty() {
        let message = "Error occurred: Could not match any topic-partitions with the specified filters";
        return Err(CliError::Failed(message.to_owned()));
    }
    Ok(())
}

fn time(text: &str) -> Result<i64, CliError> {
    let named = TIMES.iter().position(|name| *name == text).map(|index| -1 - index as i64);
    named.or_else(|| text.parse().ok()).ok_or_else(|| {
        usage(format!("Malformed time argument {text}: give milliseconds since 1970, or one of {}", TIMES.join(", ")))
    })
}

/// A partition is selected if one rule has its topic and its index.
fn rules(options: &Options) -> Result<Vec<(TopicFilter, Range<i32>)>, CliError> {
    options.exclude("topic-partitions", &["topic", "partitions"])?;
    let rule = |topic: &str, partitions: &str| -> Result<(TopicFilter, Range<i32>), CliError> {
        let range = range(partitions).ok_or_else(|| usage(format!("{partitions} is not a partition or a range")))?;
        Ok((TopicFilter::new(if topic.is_empty() { ".*" } else { topic })?, range))
    };
    if let Some(list) = options.value("topic-partitions")? {
        let parts = list.split(',').map(|text| text.split_once(':').unwrap_or((text, "")));
        return parts.map(|(topic, partitions)| rule(topic, partitions)).collect();
    }
    let topic = options.value("topic")?.unwrap_or_default();
    options.value("partitions")?.unwrap_or_default().split(',').map(|partitions| rule(topic, partitions)).collect()
}

/// Parses `N`, `FROM-TO`, `FROM-`, `-TO` or nothing.
fn range(text: &str) -> Option<Range<i32>> {
    let bound = |text: &str, default: i32| if text.is_empty() { Some(default) } else { text.parse().ok() };
    match text.split_once('-') {
        Some((from, to)) => Some(bound(from, ALL.start)?..bound(to, ALL.end)?),
        None if text.is_empty() => Some(ALL),
        None => text.parse().ok().map(|index: i32| index..index.saturating_add(1)),
    }
}
