//! `jackdaw mirror list` and `jackdaw mirror describe`.

use indicatif::HumanBytes;
use jackdaw_admin::mirrors::condition::Condition;
use jackdaw_admin::mirrors::{self, Mirror, MirrorTopic, Progress};
use jackdaw_admin::survey::Unknown;
use jackdaw_client::{Client, pattern};
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};

use super::{Selection, cell, missing, seconds_cell, select};

/// How many skipped topics, or groups, are printed without `--json`.
const MAX_SKIPPED: usize = 20;
const RECENT_MS: i64 = 60_000;
const PROGRESS: [&str; 3] = ["LAG", "LAG-SECONDS", "LAST-CONTACT-SECONDS"];

pub(super) async fn list(client: &Client, output: OutputArgs) -> Result<(), CliError> {
    let found = mirrors::describe(client, &[]).await?;
    if output.is_json() {
        output::json(&found.mirrors)?;
    } else {
        let row = |it: &Mirror| {
            let cells = vec![it.name.clone(), it.state.clone(), it.bootstrap_servers.join(",")];
            [with_progress(cells, it.progress, it.condition()), vec![it.topic_states()]].concat()
        };
        let headings = [&["MIRROR", "STATE", "SOURCE"][..], &PROGRESS, &["TOPICS"]].concat();
        output::table(&headings, &found.mirrors.iter().map(row).collect::<Vec<_>>())?;
    }
    report_unknown(&found.unknown)
}

pub(super) async fn describe(
    client: &Client,
    selection: &Selection,
    by_partition: bool,
    output: OutputArgs,
) -> Result<(), CliError> {
    let mut found = mirrors::describe(client, &[&selection.name]).await?;
    let mut mirror = found.mirrors.pop().ok_or_else(|| missing(&selection.name))?;
    mirror.topics = select(&mirror, &selection.topics)?.into_iter().cloned().collect();
    if output.is_json() {
        output::json(&mirror)?;
    } else {
        print_settings(&mirror)?;
        print_problems(&mirror)?;
        print_clients(&mirror)?;
        if by_partition { print_partitions(&mirror) } else { print_topics(&mirror) }?;
    }
    report_unknown(&found.unknown)
}

fn report_unknown(unknown: &[Unknown]) -> Result<(), CliError> {
    let mut tally = Tally::default();
    unknown.iter().for_each(|unknown| tally.failed(unknown));
    tally.finish()
}

fn print_settings(mirror: &Mirror) -> Result<(), CliError> {
    output::field("mirror    ", &mirror.name)?;
    output::field("state     ", &mirror.state)?;
    let servers = mirror.bootstrap_servers.join(",");
    output::field("source    ", format!("{servers} ({}), cluster {}", mirror.security(), mirror.source_cluster_id))?;
    output::field("topics    ", mirror.topic_patterns.join(","))?;
    let groups = match mirror.offsets_age_seconds {
        _ if mirror.group_patterns.is_empty() => "none".to_owned(),
        Some(age) => format!("{} (offsets copied {age:.1} s ago)", mirror.group_patterns.join(",")),
        None => mirror.group_patterns.join(","),
    };
    output::field("groups    ", groups)?;
    if mirror.forward && mirror.topics.iter().any(|topic| topic.state != "stopped") {
        output::field("forward   ", "writes and commits go to the source")?;
    }
    match mirror.throttle_bytes_per_second {
        Some(rate) => output::field("throttle  ", format!("{}/s for each broker", HumanBytes(rate.unsigned_abs()))),
        None => Ok(()),
    }
}

fn print_problems(mirror: &Mirror) -> Result<(), CliError> {
    if let Some(error) = &mirror.poll_error {
        output::field("problem   ", error)?;
    }
    if let Some(error) = &mirror.offsets_error {
        output::field("problem   ", format!("cannot copy group offsets: {error}"))?;
    }
    for topic in &mirror.topics {
        if let Some(problem) = topic.problem() {
            output::field("problem   ", format!("topic {}: {problem}", topic.name))?;
        }
        let lost = topic.lost_offsets();
        if lost > 0 {
            let what =
                format!("topic {}: the source deleted or lost {lost} offsets before they were copied", topic.name);
            output::field("problem   ", what)?;
        }
    }
    for (kind, skipped) in
        [("topic", Vec::from_iter(&mirror.skipped_topics)), ("group", Vec::from_iter(mirror.skipped_groups()))]
    {
        for (name, reason) in skipped.iter().take(MAX_SKIPPED) {
            output::field("skipped   ", format!("{kind} {name}: {reason}"))?;
        }
        if skipped.len() > MAX_SKIPPED {
            output::field("skipped   ", format!("{} more {kind}s; see --json", skipped.len() - MAX_SKIPPED))?;
        }
    }
    Ok(())
}

/// The topics that clients have recently written at the source, and where the running groups are.
fn print_clients(mirror: &Mirror) -> Result<(), CliError> {
    let written = mirror.topics.iter().filter(|topic| topic.last_write_ms().is_some_and(|ms| ms < RECENT_MS));
    let written = Vec::from_iter(written.map(|topic| topic.name.as_str()));
    if !written.is_empty() {
        output::field("written   ", format!("{}: at the source, in the last minute", pattern::some(&written)))?;
    }
    let groups = mirror
        .active_groups
        .iter()
        .filter(|(_, it)| it.topics.is_empty() || it.topics.iter().any(|name| mirror.topic(name).is_some()));
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, it)| (!it.has_source_members, !it.has_local_members));
    for (name, group) in groups.iter().take(MAX_SKIPPED) {
        output::field("group     ", format!("{name}: {}", group.place()))?;
    }
    match groups.len().saturating_sub(MAX_SKIPPED) {
        0 => Ok(()),
        more => output::field("group     ", format!("{more} more; see --json")),
    }
}

fn print_topics(mirror: &Mirror) -> Result<(), CliError> {
    let row = |it: &MirrorTopic| {
        let cells = vec![it.name.clone(), it.state.clone(), it.partition_count.to_string()];
        with_progress(cells, it.progress, mirror.condition_of(it))
    };
    let headings = [&["TOPIC", "STATE", "PARTITIONS"][..], &PROGRESS].concat();
    output::table(&headings, &mirror.topics.iter().map(row).collect::<Vec<_>>())
}

fn print_partitions(mirror: &Mirror) -> Result<(), CliError> {
    let mut rows = Vec::new();
    for topic in &mirror.topics {
        let mut reported = topic.partitions.iter().peekable();
        for index in (0..).take(topic.partition_count) {
            let cells = vec![topic.name.clone(), index.to_string(), topic.state.clone()];
            rows.push(match reported.next_if(|it| it.partition == index) {
                Some(it) => {
                    let offsets = vec![it.leader.to_string(), cell(it.end_offset), cell(it.source_end_offset)];
                    with_progress([cells, offsets].concat(), it.progress, mirror.condition_in(topic, it))
                }
                None => cells,
            });
        }
    }
    let headings = ["TOPIC", "PARTITION", "STATE", "LEADER", "END-OFFSET", "SOURCE-END-OFFSET"];
    output::table(&[&headings[..], &PROGRESS].concat(), &rows)
}

fn with_progress(mut cells: Vec<String>, progress: Progress, condition: Condition) -> Vec<String> {
    let seconds = [progress.lag_seconds(condition).exact(), progress.last_contact_seconds];
    cells.push(progress.lag(condition).to_string());
    cells.extend(seconds.map(seconds_cell));
    cells
}
