//! `jackdaw group export` and `jackdaw group import`: a group's offsets in a file, in the CSV format of
//! `kafka-consumer-groups.sh --export` and `--from-file`.

use std::io::Read;
use std::path::{Path, PathBuf};

use clap::Args;
use jackdaw_admin::groups::{self, find};
use jackdaw_client::{Client, Offsets};
use jackdaw_security::properties;
use jackdaw_terminal::output::{self, CliError, OutputArgs};
use jackdaw_terminal::report::Report;
use serde::{Deserialize, Serialize};

use super::reset::{self, Confirmation};

const MAX_FILE_BYTES: u64 = 256 << 20;

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Only these topics
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
}

#[derive(Debug, Args)]
pub(super) struct ImportArgs {
    #[arg(value_name = "GROUP")]
    name: String,
    /// Lines of TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET, or the output of `group export --json`; - is
    /// standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    topic: String,
    partition: i32,
    offset: i64,
}

pub(super) async fn export(client: &Client, args: &ExportArgs, output: OutputArgs) -> Result<(), CliError> {
    let found = find::find(client, &args.name).await?;
    // A file that silently lacks partitions would be taken for complete.
    if let Some(error) = found.share.and_then(|share| share.errors.into_iter().next()) {
        return Err(error.into());
    }
    let entries: Vec<Entry> = (found.committed.into_iter())
        .filter(|((topic, _), _)| args.topics.is_empty() || args.topics.contains(topic))
        .map(|((topic, partition), offset)| Entry { topic, partition, offset })
        .collect();
    if let Some(topic) = args.topics.iter().find(|topic| !entries.iter().any(|entry| entry.topic == **topic)) {
        return Err(CliError::Failed(format!("group {} has no committed offsets for topic {topic}", args.name)));
    }
    if entries.is_empty() {
        return Err(CliError::Failed(format!("group {} has no committed offsets", args.name)));
    }
    if output.is_json() {
        return output::json(&entries);
    }
    entries.iter().try_for_each(|it| output::line(&format!("{},{},{}", it.topic, it.partition, it.offset)))
}

pub(super) async fn import(client: &Client, args: &ImportArgs, report: &mut Report) -> Result<(), CliError> {
    let name = args.file.display();
    let bytes = read(&args.file).map_err(CliError::io(format!("cannot read {name}")))?;
    let offsets = parse(&properties::decode(&bytes), &args.name);
    let offsets = offsets.map_err(|reason| CliError::Failed(format!("{name}: {reason}")))?;
    let plan = groups::reset::plan_offsets(client, &args.name, args.confirmation.share, &offsets).await;
    reset::confirm_and_apply(client, plan, &args.confirmation, report).await
}

fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let input: Box<dyn Read> =
        if path == Path::new("-") { Box::new(std::io::stdin()) } else { Box::new(std::fs::File::open(path)?) };
    let mut bytes = Vec::new();
    if input.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(std::io::Error::other(format!("it is larger than {} MiB", MAX_FILE_BYTES >> 20)));
    }
    Ok(bytes)
}

/// The offsets of `group` in the text of a file. Lines that name another group are skipped.
pub fn parse(text: &str, group: &str) -> Result<Offsets, String> {
    let entries: Vec<(String, Entry)> = if text.trim_start().starts_with('[') {
        let entries: Vec<Entry> = serde_json::from_str(text).map_err(|error| error.to_string())?;
        entries.into_iter().zip(1..).map(|(entry, number)| (format!("entry {number}"), entry)).collect()
    } else {
        parse_lines(text, group)?
    };
    let mut offsets = Offsets::new();
    for (place, Entry { topic, partition, offset }) in entries {
        if offset < 0 {
            return Err(format!("{place}: the offset {offset} is negative"));
        }
        if let Some(earlier) = offsets.insert((topic.clone(), partition), offset).filter(|&it| it != offset) {
            return Err(format!("{place}: {topic}[{partition}] already has offset {earlier}: remove one of the two"));
        }
    }
    if offsets.is_empty() {
        return Err(format!("it has no offsets for group {group}"));
    }
    Ok(offsets)
}

fn parse_lines(text: &str, group: &str) -> Result<Vec<(String, Entry)>, String> {
    let mut entries = Vec::new();
    for (line, number) in text.replace("\r\n", "\n").split(['\n', '\r']).zip(1..) {
        // Spreadsheets also separate by semicolons and tabs. Only a group's name can contain these, and it comes first.
        let separators = [',', ';', '\t'];
        let line = line.trim_matches(|it: char| it.is_whitespace() || separators.contains(&it));
        let fields: Vec<String> = line.rsplitn(4, separators).map(unquote).collect();
        let (offset, partition, topic) = match &fields[..] {
            _ if line.is_empty() || (fields.len() == 1 && line.starts_with("sep=")) => continue,
            [_, partition, ..] if partition.eq_ignore_ascii_case("partition") => continue,
            [_, _, _, other] if other != group => continue,
            [offset, partition, topic, ..] => (offset, partition, topic),
            _ => return Err(format!("line {number}: expected TOPIC,PARTITION,OFFSET, found {line:?}")),
        };
        let invalid = |what: &str, value: &str| format!("line {number}: the {what} {value:?} is not a whole number");
        let entry = Entry {
            topic: topic.clone(),
            partition: partition.parse().map_err(|_| invalid("partition", partition))?,
            offset: offset.parse().map_err(|_| invalid("offset", offset))?,
        };
        entries.push((format!("line {number}"), entry));
    }
    Ok(entries)
}

/// The text of a CSV field.
pub fn unquote(field: &str) -> String {
    let field = field.trim();
    let quoted = field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    quoted.map_or_else(|| field.to_owned(), |text| text.replace("\"\"", "\""))
}
