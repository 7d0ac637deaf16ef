//! The files of the metadata quorum.

use std::path::Path;

use jackdaw_quorum::inspect::{self, Entry, FileKind, JournalSpan, Record, SpanContent};
use serde_json::{Value, json};

use super::DumpArgs;
use super::printer::{DumpError, Printer};
use super::small::whole;
use crate::quorum::{Command, State, directory, members_json, members_text, place};

type Printed = Result<(), DumpError>;

pub(super) fn dump(kind: FileKind, path: &Path, args: &DumpArgs, printer: &mut Printer) -> Printed {
    let bytes = whole(path)?;
    match kind {
        FileKind::Journal => inspect::journal(&bytes).into_iter().try_for_each(|span| journal(span, args, printer)),
        FileKind::Snapshot => snapshot(&bytes, args, printer),
        FileKind::Identity => identity(&bytes, printer),
    }
}

fn journal(span: JournalSpan, args: &DumpArgs, printer: &mut Printer) -> Printed {
    let (start, end) = (span.at as u64, span.end as u64);
    match span.content {
        SpanContent::Record { sync, record } => self::record((start, sync), record, args, printer),
        SpanContent::Unknown { reason } => printer.damage(Some(start), Some(end), &reason),
        SpanContent::Torn => {
            let text =
                format!("{} bytes of a torn write at byte {start}; the next startup truncates them", end - start);
            printer.entry("torn", json!({"position": start, "end": end}), || text)
        }
        SpanContent::Corrupt => printer.damage(Some(start), Some(end), "invalid record, followed by later writes"),
    }
}

fn record((position, sync): (u64, u64), record: Record, args: &DumpArgs, printer: &mut Printer) -> Printed {
    let mut entry = |kind: &str, mut fields: Value, text: String| {
        fields["position"] = position.into();
        fields["sync"] = sync.into();
        printer.entry(kind, fields, || format!("{sync:>8}  {text}"))
    };
    match record {
        Record::Vote { term, node, elected } => {
            let verb = if elected { "is elected" } else { "received the vote" };
            entry(
                "vote",
                json!({"term": term, "node": node, "elected": elected}),
                format!("node {node} {verb} in term {term}"),
            )
        }
        Record::Truncate { from } => {
            entry("truncate", json!({"from": from}), format!("truncated the entries from {from}"))
        }
        Record::Purge { upto } => {
            let fields = json!({"term": upto.term, "index": upto.index});
            entry("purge", fields, format!("purged the entries up to {}: they are in a snapshot", place(upto)))
        }
        Record::Committed { upto } => {
            let fields = json!({"term": upto.map(|at| at.term), "index": upto.map(|at| at.index)});
            entry("committed", fields, format!("committed up to {}", upto.map_or("nothing".to_owned(), place)))
        }
        Record::Entry { at, entry: what } => {
            let fields = json!({"term": at.term, "index": at.index});
            match what {
                Entry::Blank => entry("entry", fields, format!("{}  first entry of a new leader", place(at))),
                Entry::Members(members) => {
                    let mut fields = fields;
                    fields["membership"] = members_json(&members);
                    entry("entry", fields, format!("{}  {}", place(at), members_text(&members)))
                }
                Entry::Command(text) => match Command::read(&text) {
                    Ok(Command { write_times: Some(times), .. }) => {
                        let (mut fields, text) =
                            (fields, format!("{}  write times of log directories: {times}", place(at)));
                        fields["records"] = json!([]);
                        fields["write_times"] = times;
                        entry("entry", fields, text)
                    }
                    Ok(command) => {
                        let mut fields = fields;
                        fields["base"] = command.base.into();
                        fields["records"] = json!(command.records);
                        let (base, kinds) = (command.base, command.kinds());
                        entry("entry", fields, format!("{}  on version {base}: {kinds}", place(at)))?;
                        if args.records { records(&command, printer) } else { Ok(()) }
                    }
                    Err(reason) => printer.damage(Some(position), None, &reason),
                },
            }
        }
    }
}

/// For people alone: programs have them already.
fn records(command: &Command, printer: &mut Printer) -> Printed {
    for record in &command.records {
        printer.heading(&format!("{:>10}{} {}", "", record.kind, text_of(&record.fields)))?;
    }
    Ok(())
}

fn text_of(fields: &serde_json::Map<String, Value>) -> String {
    let shown = fields.iter().filter(|(name, _)| *name != "v");
    shown.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

fn snapshot(bytes: &[u8], args: &DumpArgs, printer: &mut Printer) -> Printed {
    let found = match inspect::snapshot(bytes) {
        Ok(found) => found,
        Err(reason) => return printer.damage(None, None, &reason),
    };
    let state = match State::read(&found.state) {
        Ok(state) => state,
        Err(reason) => return printer.damage(None, None, &reason),
    };
    let text = format!(
        "up to entry {}: version {}, {} topics with {} partitions, {} brokers; {}",
        place(found.at),
        state.version,
        state.topics.len(),
        state.partitions(),
        state.brokers(),
        members_text(&found.members)
    );
    let fields = json!({
        "term": found.at.term, "index": found.at.index, "version": state.version, "topics": state.topics.len(),
        "partitions": state.partitions(), "brokers": state.brokers(), "membership": members_json(&found.members),
    });
    printer.entry("snapshot", fields, || text)?;
    if !args.records {
        return Ok(());
    }
    for topic in &state.topics {
        let mut fields = Value::Object(topic.fields.clone());
        fields["name"] = topic.name.as_str().into();
        fields["partitions"] = topic.partitions.clone().into();
        let partitions = || topic.partitions.iter().map(Value::to_string).collect::<Vec<_>>().join(" ");
        printer.entry("topic", fields, || {
            format!("{:>10}topic {} {} {}", "", topic.name, text_of(&topic.fields), partitions())
        })?;
    }
    for (name, value) in state.fields.iter().filter(|(name, _)| *name != "v") {
        printer.entry(name, json!({name.as_str(): value}), || format!("{:>10}{name} {value}", ""))?;
    }
    Ok(())
}

fn identity(bytes: &[u8], printer: &mut Printer) -> Printed {
    match inspect::identity(bytes) {
        Ok(found) => {
            let id = directory(&found.directory);
            let founders: Vec<String> = found.founders.iter().map(|(id, address)| format!("{id}@{address}")).collect();
            let founders = founders.join(",");
            let begun =
                if founders.is_empty() { String::new() } else { format!(", first configured with voters {founders}") };
            let text = format!("node {} of cluster {}, directory id {id}{begun}", found.node, found.cluster);
            let fields = json!({
                "cluster_id": found.cluster, "node_id": found.node, "directory_id": id, "founders": found.founders,
            });
            printer.note(&text, fields)
        }
        Err(reason) => printer.damage(None, None, &reason),
    }
}
