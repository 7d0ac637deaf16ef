//! `kafka-consumer-groups --reset-offsets`.

use std::collections::BTreeSet;
use std::path::Path;

use jackdaw_admin::groups::find;
use jackdaw_admin::groups::reset::{self, Change, Plan};
use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::escape::abbreviate;
use jackdaw_client::{Client, ClientError, Offsets, READ_UNCOMMITTED, human};
use jackdaw_commands::group::offset_rows::{self, Selection};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::CliError;
use jiff::{Span, SpanRelativeTo};

use super::{consumers, partitions, print_rows, report, row, selected, width};
use crate::options::{Flag, Options, usage};
use crate::printing::{joined, print, print_error};

pub(super) const FLAGS: &[Flag] = &[
    Flag::switch("all-topics", "Reset all partitions that have a committed offset"),
    Flag::switch("to-earliest", "Reset to the log start offset"),
    Flag::switch("to-latest", "Reset to the log end offset"),
    Flag::switch("to-current", "Reset to the committed offset"),
    Flag::value("to-offset", "N", "Reset to this offset"),
    Flag::value("shift-by", "N", "Add this number to the committed offset"),
    Flag::value("to-datetime", "YYYY-MM-DDThh:mm:ss.sss", "Reset to this time; UTC unless it has an offset"),
    Flag::value("by-duration", "PnDTnHnMnS", "Reset to this long ago"),
    Flag::value("from-file", "FILE", "Reset to the offsets in a file that --export printed"),
    Flag::switch("execute", "Commit the new offsets"),
    Flag::switch("dry-run", "Only print the new offsets (the default)"),
    Flag::switch("export", "Print CSV"),
];

const SCENARIOS: &[&str] =
    &["to-earliest", "to-latest", "to-current", "to-offset", "shift-by", "to-datetime", "by-duration", "from-file"];

/// Where the offsets move.
enum Target {
    Position(Start),
    Current,
    Shift(i64),
    File(Selection),
}

pub(super) async fn reset(client: &Client, options: &Options) -> Result<(), CliError> {
    let groups = selected(client, options).await?;
    let target = target(options, &groups)?;
    if !options.has("topic") && !options.has("all-topics") && !options.has("from-file") {
        return Err(usage("One of the reset scopes should be defined: --all-topics, --topic."));
    }
    if !options.has("execute") && !options.has("dry-run") {
        print_error("WARN: No action will be performed as the --execute option is missing.");
    }
    let mut plans = Vec::new();
    let groups: Vec<String> = groups.into_iter().collect();
    let all_found = find::find_each(client, &groups).await;
    for (group, found) in groups.into_iter().zip(all_found) {
        // Offsets may be set before the first member joins.
        let found = consumers(&group, found)?.unwrap_or_default();
        if !matches!(found.group.state.as_str(), "" | "Empty" | "Dead") {
            let state = &found.group.state;
            report(&format!(
                "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
            ))?;
            continue;
        }
        let changes = changes(client, options, &target, &group, &found.committed).await?;
        plans.push(Plan { group, changes, ..Plan::default() });
    }
    // An error in the plan of one group changes no group.
    for plan in plans.iter().filter(|_| options.has("execute")) {
        reset::apply(client, plan).await?.into_iter().try_for_each(|result| result)?;
    }
    print_plans(options, &plans)?;
    let skipped = if let Target::File(selection) = &target { selection.describe_skipped() } else { None };
    match skipped {
        Some(skipped) if options.has("all-groups") => Err(usage(format!(
            "--from-file: {skipped}. --all-groups has processed only the existing groups; for the others, run the command again \
             with --group instead of --all-groups"
        ))),
        Some(skipped) => {
            print_error(&format!("WARN: --from-file: {skipped}"));
            Ok(())
        }
        None => Ok(()),
    }
}

fn print_plans(options: &Options, plans: &[Plan]) -> Result<(), CliError> {
    let changes = plans.iter().flat_map(|plan| plan.changes.iter().map(move |change| (plan.group.as_str(), change)));
    let cells = |group: &str, it: &Change| row(&[group, &it.topic, &it.partition.to_string(), &it.after.to_string()]);
    if options.has("export") {
        let first = usize::from(options.values("group").len() == 1);
        for (group, change) in changes {
            print(&joined(cells(group, change)[first..].iter().map(|cell| csv_field(cell)), ","))?;
        }
        return print("");
    }
    let mut rows = vec![row(&["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"])];
    rows.extend(changes.map(|(group, change)| cells(&abbreviate(group), change)));
    print("")?;
    print_rows(&rows, &[width(&rows, 0, 15), width(&rows, 1, 15), 10, 0])
}

/// Quotes a field when Kafka's CSV library does: if it is long, or has a character that sorts before the dash.
fn csv_field(text: &str) -> String {
    const LONGEST_UNQUOTED: usize = 24;
    let is_plain = text.encode_utf16().count() <= LONGEST_UNQUOTED && text.chars().all(|character| character >= '-');
    if is_plain { text.to_owned() } else { format!("\"{}\"", text.replace('"', "\"\"")) }
}

fn target(options: &Options, groups: &BTreeSet<String>) -> Result<Target, CliError> {
    let scenario = options.action(SCENARIOS)?;
    let text = options.value(scenario)?.unwrap_or_default();
    let invalid = |form: &str| usage(format!("Cannot parse argument '{text}' of option {scenario}: write {form}"));
    Ok(match scenario {
        "to-earliest" => Target::Position(Start::Beginning),
        "to-latest" => Target::Position(Start::End),
        "to-current" => Target::Current,
        "to-offset" => Target::Position(Start::Offset(options.parsed(scenario)?.unwrap_or_default())),
        "shift-by" => Target::Shift(options.parsed(scenario)?.unwrap_or_default()),
        "to-datetime" => {
            let time = human::time(text).ok().filter(|_| text.contains('T'));
            Target::Position(Start::Time(time.ok_or_else(|| invalid("YYYY-MM-DDThh:mm:ss.sss"))?.max(0)))
        }
        "by-duration" => {
            let duration = text.parse::<Span>().and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
            let ago = duration.ok().and_then(|duration| i64::try_from(duration.as_millis()).ok());
            let ago = ago.ok_or_else(|| invalid("PnDTnHnMnS"))?;
            Target::Position(Start::Time(human::now_ms().saturating_sub(ago).max(0)))
        }
        _ => Target::File(read_file(text, options, groups)?),
    })
}

/// Reads `--from-file`. Its rows must name their group, unless there is exactly one `--group`.
fn read_file(path: &str, options: &Options, groups: &BTreeSet<String>) -> Result<Selection, CliError> {
    let text = input_file::read(Path::new(path))?;
    let selection = match options.values("group")[..] {
        [group] if !text.trim().is_empty() => offset_rows::of_group(&text, group),
        _ => offset_rows::of_groups(&text, groups),
    };
    selection.map_err(|reason| usage(format!("--from-file: {reason}")))
}

/// The new offsets of one group, by topic and partition.
async fn changes(
    client: &Client,
    options: &Options,
    target: &Target,
    group: &str,
    committed: &Offsets,
) -> Result<Vec<Change>, CliError> {
    let (mut scope, mut in_file) = (BTreeSet::new(), Offsets::new());
    match target {
        Target::File(selection) => {
            match selection.offsets.get(group) {
                Some(offsets) => in_file.clone_from(offsets),
                None => report(&format!("No reset plan for group {group} found"))?,
            }
            scope.extend(in_file.keys().cloned());
        }
        _ if options.has("all-topics") => scope.extend(committed.keys().cloned()),
        _ => {
            for argument in options.values("topic") {
                scope.extend(partitions(client, argument).await?);
            }
        }
    }
    let (scope, mut changes) = (Vec::from_iter(scope), Vec::new());
    for all in scope.chunk_by(|one, other| one.0 == other.0) {
        let (topic, indexes) = (&all[0].0, all.iter().map(|(_, index)| *index).collect::<Vec<_>>());
        client.topic(topic).await?.select(&indexes).map_err(|reason| {
            ClientError::kafka(format!("topic {topic}"), ResponseError::UnknownTopicOrPartition.code(), Some(&reason))
        })?;
        let position = if let Target::Position(position) = target { *position } else { Start::End };
        let (positions, bounds) = start::resolve(client, topic, &indexes, position, READ_UNCOMMITTED).await?;
        for (partition, position) in positions {
            let key = (topic.clone(), partition);
            let (before, nearest) = (committed.get(&key).copied(), |it| bounds.place(partition, Start::Offset(it)));
            let after = match target {
                Target::Position(_) => position,
                Target::Current => before.unwrap_or(position),
                Target::Shift(by) => nearest(before.map(|before| before.saturating_add(*by)).ok_or_else(|| {
                    usage(format!("Cannot shift offset for partition {topic}-{partition}: it has no committed offset"))
                })?),
                Target::File(_) => nearest(in_file[&key]),
            };
            let lag = (bounds.place(partition, Start::End) - after).max(0);
            if lag == 0 && matches!(target, Target::Position(Start::Time(_))) && !options.has("export") {
                print("")?;
                print(&format!(
                    "Warn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset."
                ))?;
            }
            changes.push(Change { topic: topic.clone(), partition, before, after, lag });
        }
    }
    Ok(changes)
}
