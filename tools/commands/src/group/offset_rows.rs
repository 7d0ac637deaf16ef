//! Parses a file of group offsets: rows of `[GROUP,]TOPIC,PARTITION,OFFSET`, or the JSON of `group export`.
//!
//! No row is dropped in silence. Each is selected, is a header, is counted as the row of another group, or is an error.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, SeekFrom};

use csv::{Position, Reader, ReaderBuilder, StringRecord};
use jackdaw_client::Offsets;
use jackdaw_client::escape::abbreviate;
use serde::{Deserialize, Serialize};

/// Spreadsheets also separate fields by semicolons and tabs.
const DELIMITERS: [char; 3] = [',', ';', '\t'];
/// What `kafka-consumer-groups --export` prints in place of the rows of an active group.
const ACTIVE_GROUP: &str = "Error: Assignments can only be reset if the group '";
const MAX_NAMED_GROUPS: usize = 5;

#[derive(Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
}

/// What a file has for the selected groups.
#[derive(Debug, Default)]
pub struct Selection {
    /// By group. A group without rows is missing.
    pub offsets: BTreeMap<String, Offsets>,
    /// The number of rows of each other group.
    skipped: BTreeMap<String, usize>,
}

impl Selection {
    /// A sentence about the rows of other groups, if there are any.
    pub fn describe_skipped(&self) -> Option<String> {
        let rows = match self.skipped.values().sum() {
            0_usize => return None,
            1 => "1 row that names".to_owned(),
            count => format!("{count} rows that name"),
        };
        let names: Vec<String> = self.skipped.keys().take(MAX_NAMED_GROUPS).map(|it| abbreviate(it)).collect();
        let more = if self.skipped.len() > names.len() { ", ..." } else { "" };
        Some(format!("skipped {rows} another group: {}{more}", names.join(", ")))
    }

    fn insert(&mut self, group: &str, Entry { topic, partition, offset }: Entry) -> Result<(), String> {
        if offset < 0 {
            return Err(format!("the offset {offset} is negative"));
        }
        let offsets = self.offsets.entry(group.to_owned()).or_default();
        match offsets.insert((topic.clone(), partition), offset).filter(|&it| it != offset) {
            Some(earlier) => Err(format!("{topic}[{partition}] already has offset {earlier}: remove one of the two")),
            None => Ok(()),
        }
    }
}

/// The offsets of one group: the rows that name it or no group. It is an error if there are none.
pub fn of_group(text: &str, group: &str) -> Result<Selection, String> {
    let mut selection = Selection::default();
    if text.trim_start().starts_with('[') {
        let entries: Vec<Entry> = serde_json::from_str(text).map_err(|error| error.to_string())?;
        for (entry, number) in entries.into_iter().zip(1..) {
            selection.insert(group, entry).map_err(|reason| format!("entry {number}: {reason}"))?;
        }
    } else {
        selection = select(text, &BTreeSet::from([group.to_owned()]), Some(group))?;
    }
    if selection.offsets.is_empty() {
        let skipped = selection.describe_skipped().map(|it| format!("; {it}")).unwrap_or_default();
        return Err(format!("it has no offsets for group {group}{skipped}"));
    }
    Ok(selection)
}

/// The offsets of several groups. Every row must name its group.
pub fn of_groups(text: &str, groups: &BTreeSet<String>) -> Result<Selection, String> {
    select(text, groups, None)
}

fn select(text: &str, groups: &BTreeSet<String>, default: Option<&str>) -> Result<Selection, String> {
    let text = text.replace("\r\n", "\n");
    let (mut splitter, mut selection) = (Splitter::new(), Selection::default());
    let (mut is_first, mut has_short_rows, mut doubtful) = (true, false, None);
    for (line, number) in text.split(['\n', '\r']).zip(1_u64..) {
        let line = line.trim_matches(|it: char| it.is_whitespace() || DELIMITERS.contains(&it));
        let at_line = |reason: String| format!("line {number}: {reason}");
        if default.is_some_and(|group| line.starts_with(&format!("{ACTIVE_GROUP}{group}' is"))) {
            return Err(at_line(
                "the export failed, because the group was active: repeat it, or remove this line".to_owned(),
            ));
        }
        if line.is_empty() || line.starts_with(ACTIVE_GROUP) || (line.starts_with("sep=") && !line.contains(DELIMITERS))
        {
            continue;
        }
        let row = splitter.row(line).ok_or_else(|| at_line(malformed(line)))?;
        // Files that were concatenated have a header after the first line too.
        let is_last_column_named = std::mem::take(&mut is_first) || row.offset.to_ascii_lowercase().contains("offset");
        if row.partition.eq_ignore_ascii_case("partition") && !is_number(&row.offset) && is_last_column_named {
            continue;
        }
        has_short_rows |= row.group.is_none();
        match row.group.as_deref().or(default) {
            None => return Err(at_line(format!("{line:?} names no group: write GROUP,TOPIC,PARTITION,OFFSET"))),
            Some(group) if groups.contains(group) => {
                row.entry().and_then(|entry| selection.insert(group, entry)).map_err(at_line)?;
            }
            // With a field too many, the topic of a row passes for a group, and its partition for a topic.
            Some(_) if !is_number(&row.partition) || row.has_stray_field => return Err(at_line(malformed(line))),
            Some(group) => {
                doubtful = doubtful.or_else(|| is_number(&row.topic).then(|| at_line(malformed(line))));
                *selection.skipped.entry(group.to_owned()).or_default() += 1;
            }
        }
    }
    doubtful.filter(|_| has_short_rows).map_or(Ok(selection), Err)
}

fn malformed(line: &str) -> String {
    format!(
        "expected TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET, found {:?}: remove other fields and thousands \
         separators, and close all quotes",
        abbreviate(line)
    )
}

fn is_number(field: &str) -> bool {
    field.trim().parse::<i64>().is_ok()
}

struct Row {
    group: Option<String>,
    topic: String,
    partition: String,
    offset: String,
    /// The topic is empty; or the row has more than four fields, and one between its first and its partition is empty or a number.
    has_stray_field: bool,
}

impl Row {
    /// The name of a group may contain the delimiter without quotes, so the fields count from the end.
    fn new(line: &str, fields: &[&str], delimiter: char) -> Option<Row> {
        let [leading @ .., topic, partition, offset] = fields else { return None };
        // The CSV reader closes a quote at the end of its input, where a file may be truncated.
        if line.rsplit(delimiter).next().is_some_and(|last| last.starts_with('"') && !last.ends_with('"')) {
            return None;
        }
        let name = leading.join(&delimiter.to_string());
        let is_quoted = line.starts_with(&format!("\"{}\"", name.replace('"', "\"\"")));
        // After a space, the reader takes quotes for text. None of these three fields can contain one.
        let plain = |field: &str| {
            let field = field.trim();
            field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(field).to_owned()
        };
        let has_more_fields = !is_quoted && name.contains(DELIMITERS);
        let (after_first, is_stray) =
            (name.split(DELIMITERS).skip(1), |it: &str| it.trim().is_empty() || is_number(it));
        Some(Row {
            group: (!leading.is_empty()).then(|| if is_quoted { name.clone() } else { name.trim().to_owned() }),
            topic: plain(topic),
            partition: plain(partition),
            offset: plain(offset),
            has_stray_field: topic.trim().is_empty() || has_more_fields && after_first.chain([*topic]).any(is_stray),
        })
    }

    fn is_well_split(&self) -> bool {
        is_number(&self.partition) && !self.topic.contains(DELIMITERS)
    }

    fn entry(&self) -> Result<Entry, String> {
        let invalid = |what: &str, value: &str| {
            format!("the {what} {:?} is not a whole number in range: write only its digits", abbreviate(value))
        };
        Ok(Entry {
            topic: self.topic.clone(),
            partition: self.partition.parse().map_err(|_| invalid("partition", &self.partition))?,
            offset: self.offset.parse().map_err(|_| invalid("offset", &self.offset))?,
        })
    }
}

/// Splits each line on its own, so that a stray quote cannot swallow the rows after it, and each line may have another
/// delimiter. The readers are reused, because they are expensive to create.
struct Splitter([Reader<Cursor<Vec<u8>>>; 3]);

impl Splitter {
    fn new() -> Splitter {
        Splitter(DELIMITERS.map(|delimiter| {
            let mut builder = ReaderBuilder::new();
            builder.has_headers(false).flexible(true).delimiter(delimiter as u8).from_reader(Cursor::default())
        }))
    }

    /// The row by the first delimiter that splits the line well, or else by the first that yields enough fields.
    fn row(&mut self, line: &str) -> Option<Row> {
        let mut first = None;
        for index in (0..DELIMITERS.len()).filter(|&index| line.contains(DELIMITERS[index])) {
            match self.split(line, index) {
                Some(row) if row.is_well_split() => return Some(row),
                row => first = first.or(row),
            }
        }
        first.filter(|row| !row.topic.contains(DELIMITERS))
    }

    /// Splits by the delimiter with that index.
    fn split(&mut self, line: &str, index: usize) -> Option<Row> {
        let (reader, mut record) = (&mut self.0[index], StringRecord::new());
        *reader.get_mut() = Cursor::new(line.as_bytes().to_vec());
        reader.seek_raw(SeekFrom::Start(0), Position::new()).and_then(|()| reader.read_record(&mut record)).ok()?;
        Row::new(line, &record.iter().collect::<Vec<_>>(), DELIMITERS[index])
    }
}
