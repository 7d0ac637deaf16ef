//! What the quorum's files say of the metadata: commands and the state, as JSON that is understood by its shape alone, so that
//! what a later release wrote can be shown too.

use std::collections::BTreeMap;

use jackdaw_quorum::inspect::Members;
use jackdaw_quorum::{At, DirectoryId};
use jackdaw_storage::inspect::id_to_text;
use jackdaw_terminal::secrets;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// A change of the metadata: its records, and the version of the state that it was decided on.
#[derive(Debug, Deserialize)]
pub(crate) struct Command {
    pub(crate) base: u64,
    pub(crate) records: Vec<Record>,
    /// By broker and directory id. A command with these has no records, and applies to any version.
    pub(crate) write_times: Option<Value>,
}

/// One record.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Record {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    #[serde(flatten)]
    pub(crate) fields: Map<String, Value>,
}

impl Command {
    /// Reads a command, but for its secrets; the error says what is wrong.
    pub(crate) fn read(text: &str) -> Result<Command, String> {
        without_secrets(text.as_bytes()).map_err(|error| format!("cannot decode the command: {error}"))
    }

    /// What kinds of records it holds, and how many of each.
    pub(crate) fn kinds(&self) -> String {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        self.records.iter().for_each(|record| *counts.entry(&record.kind).or_default() += 1);
        let text = |(kind, count): (&str, usize)| if count == 1 { kind.to_owned() } else { format!("{count} {kind}") };
        counts.into_iter().map(text).collect::<Vec<_>>().join(", ")
    }
}

/// The parts of the state that are counted; all of it is `fields`.
#[derive(Debug, Deserialize)]
pub(crate) struct State {
    pub(crate) version: u64,
    pub(crate) topics: Vec<StateTopic>,
    #[serde(flatten)]
    pub(crate) fields: Map<String, Value>,
}

/// A topic of it.
#[derive(Debug, Deserialize)]
pub(crate) struct StateTopic {
    pub(crate) name: String,
    pub(crate) partitions: Vec<Value>,
    #[serde(flatten)]
    pub(crate) fields: Map<String, Value>,
}

impl State {
    /// Reads the state in a snapshot, but for its secrets; the error says what is wrong.
    pub(crate) fn read(bytes: &[u8]) -> Result<State, String> {
        without_secrets(bytes).map_err(|error| format!("cannot decode the state: {error}"))
    }

    pub(crate) fn partitions(&self) -> usize {
        self.topics.iter().map(|topic| topic.partitions.len()).sum()
    }

    pub(crate) fn brokers(&self) -> usize {
        self.fields.get("brokers").and_then(Value::as_object).map_or(0, Map::len)
    }
}

fn without_secrets<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    let mut value = serde_json::from_slice(json)?;
    secrets::hide(&mut value);
    serde_json::from_value(value)
}

/// A place in the log: the term, and the index.
pub(crate) fn place(at: At) -> String {
    format!("{}.{}", at.term, at.index)
}

pub(crate) fn directory(id: &DirectoryId) -> String {
    id_to_text(id.0)
}

/// The members, for people.
pub(crate) fn members_text(members: &Members) -> String {
    let node = |id: &u64| match members.nodes.get(id) {
        Some((address, _)) if !address.is_empty() => format!("{id}@{address}"),
        _ => id.to_string(),
    };
    let set = |ids: &std::collections::BTreeSet<u64>| ids.iter().map(node).collect::<Vec<_>>().join(",");
    let voters = members.voters.iter().map(set).collect::<Vec<_>>().join(" and then ");
    let votes = |id: &&u64| members.voters.iter().any(|set| set.contains(id));
    let learners: Vec<String> = members.nodes.keys().filter(|id| !votes(id)).map(node).collect();
    let learners = if learners.is_empty() { String::new() } else { format!(", learners {}", learners.join(",")) };
    format!("voters {voters}{learners}")
}

/// The same for programs.
pub(crate) fn members_json(members: &Members) -> Value {
    let node = |(id, (address, directory_id)): (&u64, &(String, Option<DirectoryId>))| json!({"id": id, "address": address, "directory_id": directory_id.as_ref().map(directory)});
    json!({"voters": members.voters, "members": members.nodes.iter().map(node).collect::<Vec<_>>()})
}
