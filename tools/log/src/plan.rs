//! What an import will do: pure. Sources and wishes in; topics, notes and refusals out.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use uuid::Uuid;

use crate::image::{Image, KafkaPartition};
use crate::retention::{self, Settings};
use crate::source::{FoundPartition, Source};

/// Topics of Kafka whose state means nothing to another broker.
const LEFT_BEHIND: [(&str, &str); 2] = [
    (
        "__transaction_state",
        "transaction state; transactional records are imported, and open transactions are completed",
    ),
    ("__remote_log_metadata", "tiered storage metadata; data in remote storage cannot be imported"),
];
pub(crate) const CONSUMER_OFFSETS: &str = "__consumer_offsets";
pub(crate) const SHARE_GROUP_STATE: &str = "__share_group_state";
const TRANSACTIONS: &str = "__transaction_state";
/// The note for an import without metadata.
const NO_METADATA: &str = "no source has metadata, so topics and partition counts are not compared: pass the log directories of all \
     brokers. The topics' configs are unknown, so they keep all records, as with log.retention.ms=-1, until you restore them";
/// The configs with which a topic keeps all records.
const KEEP_ALL: [(&str, &str); 3] = [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];

/// Why nothing can be imported.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum PlanError {
    #[error("the sources belong to different clusters ({0} and {1}): import one cluster at a time")]
    Clusters(String, String),
    #[error("no topic in the sources matches {0}; their topics are: {1}")]
    NothingMatches(String, String),
    #[error("the sources contain no topics")]
    Nothing,
    #[error("{}", .0.join("\n"))]
    Missing(Vec<String>),
    #[error(
        "the sources have only out-of-sync replicas, which may lack acknowledged records, of: {}. Add the log \
         directories of the in-sync brokers with --from, or accept the loss with --unclean",
        .0.join("; ")
    )]
    Behind(Vec<String>),
}

/// A topic to import.
#[derive(Debug)]
pub struct PlannedTopic<'a> {
    pub name: String,
    pub id: Uuid,
    /// The source knew no id.
    pub id_is_fresh: bool,
    /// In the order of their numbers; none where a partition is made empty.
    pub partitions: Vec<Option<&'a FoundPartition>>,
    pub leader_epochs: Vec<i32>,
    pub configs: BTreeMap<String, String>,
}

impl PlannedTopic<'_> {
    pub fn bytes(&self) -> u64 {
        self.partitions.iter().flatten().map(|partition| partition.bytes).sum()
    }
}

/// The whole import.
#[derive(Debug)]
pub struct Plan<'a> {
    pub topics: Vec<PlannedTopic<'a>>,
    pub cluster_id: Option<String>,
    pub next_producer_id: i64,
    /// The overrides of each group.
    pub group_configs: BTreeMap<String, BTreeMap<String, String>>,
    /// The features that an operator has downgraded in Kafka.
    pub downgraded_features: BTreeMap<String, i16>,
    /// Every source was stopped in order.
    pub is_clean: bool,
    /// Copies of the partitions in which Kafka's coordinators remember transactions.
    pub transactions: Vec<&'a FoundPartition>,
    /// They tell of every transaction whether it was decided to be committed, or that does not matter.
    pub knows_decisions: bool,
    pub notes: Vec<String>,
}

/// What is wished for.
pub struct Wishes<'a> {
    /// Empty for all.
    pub patterns: &'a [String],
    pub create_missing: bool,
    /// Copies that lack records are taken where there are no others.
    pub unclean: bool,
    pub new_id: &'a dyn Fn() -> Uuid,
}

/// Makes the plan.
pub fn plan<'a>(sources: &'a [Source], wishes: &Wishes<'_>) -> Result<Plan<'a>, PlanError> {
    let cluster_id = cluster(sources)?;
    let mut notes: Vec<String> = sources.iter().flat_map(|source| source.notes.iter().cloned()).collect();
    let image = newest_image(sources);
    if image.is_none() {
        notes.push(NO_METADATA.to_owned());
    }
    let copies = newest_copies(sources, image, &mut notes);
    let names: BTreeSet<&str> = match image {
        Some(image) => image.topics.keys().map(String::as_str).collect(),
        None => copies.keys().map(|(topic, _)| *topic).collect(),
    };
    let wanted = wanted(&names, wishes.patterns, &mut notes)?;
    let (mut topics, mut missing, mut behind) = (Vec::new(), Vec::new(), Vec::new());
    for name in wanted {
        let topic = topic(name, image, &copies, wishes);
        missing.extend(complain_of_missing(&topic, wishes, &mut notes));
        behind.extend(fallen_behind(&topic, image));
        topics.push(topic);
    }
    if !missing.is_empty() {
        return Err(PlanError::Missing(missing));
    }
    if !behind.is_empty() && !wishes.unclean {
        return Err(PlanError::Behind(behind));
    }
    notes.extend(behind.iter().map(|one| format!("acknowledged records may be missing (--unclean): {one}")));
    for (what, entries) in image.into_iter().flat_map(|image| &image.besides).filter(|(_, entries)| !entries.is_empty())
    {
        notes.push(format!("{} {what} are not imported: recreate them if you need them", entries.len()));
    }
    let next_producer_id = image.map_or(0, |image| image.next_producer_id);
    let is_clean = sources.iter().all(|source| source.is_clean);
    let transactions = copies.iter().filter(|((topic, _), _)| *topic == TRANSACTIONS).map(|(_, copy)| *copy).collect();
    let knows_decisions = wishes.unclean || knows_decisions(image, &copies);
    let has_groups = wishes.patterns.is_empty() || topics.iter().any(|topic| topic.name == CONSUMER_OFFSETS);
    let group_configs = group_configs(image, has_groups, &mut notes);
    let features = image.into_iter().flat_map(|image| &image.features).filter(|(_, known)| known.is_downgraded);
    let downgraded_features = features.map(|(name, known)| (name.clone(), known.level)).collect();
    Ok(Plan {
        topics,
        cluster_id,
        next_producer_id,
        group_configs,
        downgraded_features,
        is_clean,
        transactions,
        knows_decisions,
        notes,
    })
}

fn newest_image(sources: &[Source]) -> Option<&Image> {
    sources.iter().filter_map(|source| source.image.as_ref()).max_by_key(|image| image.end_offset)
}

/// Adds the retention settings that topics have inherited from Kafka's brokers to their configs. `file` has the static ones.
///
/// Returns whether a topic may lose records, because what it has inherited is unknown.
pub fn keep_retention(plan: &mut Plan<'_>, sources: &[Source], file: Option<&Settings>) -> bool {
    let Some(image) = newest_image(sources) else { return false };
    let mut unknown = Vec::new();
    for topic in plan.topics.iter_mut().filter(|topic| !is_internal(&topic.name)) {
        let nodes: BTreeSet<i64> = topic.partitions.iter().map(|copy| copy.map_or(-1, |copy| copy.node_id)).collect();
        let configured: Vec<Settings> = nodes.iter().map(|node| image.retention(&topic.name, *node, file)).collect();
        let is_known = |name: &str| file.is_some() || configured.iter().any(|it| it.contains_key(name));
        // Where the brokers differ, the value that keeps the most applies.
        for (name, value) in configured.iter().cloned().flat_map(retention::with_defaults) {
            let keeps_more = topic.configs.get(&name).is_none_or(|it| retention::deletes_more(&name, it, &value));
            if is_known(&name) && keeps_more {
                topic.configs.insert(name, value);
            }
        }
        let deletes = topic.configs.get("cleanup.policy").is_none_or(|it| it.contains("delete"));
        // A topic that has inherited the policy `compact` has ignored its retention.
        let is_limited = ["retention.ms", "retention.bytes"]
            .iter()
            .any(|name| topic.configs.get(*name).is_some_and(|it| it.trim() != "-1"));
        if deletes && (!is_known("retention.ms") || !is_known("cleanup.policy") && is_limited) {
            unknown.push(topic.name.as_str());
        }
    }
    if !unknown.is_empty() {
        plan.notes.push(format!(
            "the new broker may delete records that Kafka kept (by default, after 7 days), because these topics inherit \
             their retention from Kafka's server.properties: {}. Pass that file with --source-config",
            unknown.join(", ")
        ));
    }
    !unknown.is_empty()
}

/// Whether a coordinator stores its state in this topic.
pub(crate) fn is_internal(topic: &str) -> bool {
    [CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTIONS].contains(&topic)
}

/// A note for each pattern that matches none of `names`. An internal topic may not have been created yet.
pub(crate) fn unmatched(patterns: &[String], names: &[&str]) -> Vec<String> {
    let is_unmatched = |pattern: &&String| !is_internal(pattern) && !names.iter().any(|name| matches(pattern, name));
    patterns.iter().filter(is_unmatched).map(|pattern| format!("--topic {pattern} matches no topic")).collect()
}

/// Group configs are imported with the groups.
fn group_configs(
    image: Option<&Image>,
    has_groups: bool,
    notes: &mut Vec<String>,
) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut groups = image.map(|image| image.group_configs.clone()).unwrap_or_default();
    groups.retain(|_, configs| !configs.is_empty());
    if !has_groups && !groups.is_empty() {
        notes.push(format!("the configs of {} groups are not imported: add --topic {CONSUMER_OFFSETS}", groups.len()));
        groups.clear();
    }
    groups
}

/// Whether every partition of Kafka's transactions has a copy here that had not fallen behind.
fn knows_decisions(image: Option<&Image>, copies: &Copies<'_>) -> bool {
    let is_known = |(index, partition): (&i32, &KafkaPartition)| {
        let copy = copies.get(&(TRANSACTIONS, *index));
        copy.is_some_and(|copy| replica_state(Some(partition), copy.node_id) != ReplicaState::Behind)
    };
    let Some(image) = image else {
        let found: Vec<i32> =
            copies.keys().filter(|(topic, _)| *topic == TRANSACTIONS).map(|(_, index)| *index).collect();
        return found.last().is_some_and(|last| *last as usize + 1 == found.len());
    };
    let topic = image.topics.get(TRANSACTIONS);
    topic.is_none_or(|topic| topic.partitions.iter().all(is_known))
}

fn cluster(sources: &[Source]) -> Result<Option<String>, PlanError> {
    let mut ids = sources.iter().filter_map(|source| source.meta.as_ref()).map(|meta| &meta.cluster_id);
    let Some(first) = ids.next() else { return Ok(None) };
    match ids.find(|id| *id != first) {
        Some(other) => Err(PlanError::Clusters(first.clone(), other.clone())),
        None => Ok(Some(first.clone())),
    }
}

type Copies<'a> = BTreeMap<(&'a str, i32), &'a FoundPartition>;

/// What the metadata says of a copy, from the worst to the best.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReplicaState {
    /// It lacks what was acknowledged while its broker was away.
    Behind,
    Unknown,
    InSync,
    Leader,
}

fn replica_state(partition: Option<&KafkaPartition>, node_id: i64) -> ReplicaState {
    match partition {
        Some(partition) if partition.leader == node_id => ReplicaState::Leader,
        Some(partition) if partition.in_sync().contains(&node_id) => ReplicaState::InSync,
        Some(partition) if !partition.in_sync().is_empty() => ReplicaState::Behind,
        _ => ReplicaState::Unknown,
    }
}

fn partition_of<'a>(image: Option<&'a Image>, topic: &str, partition: i32) -> Option<&'a KafkaPartition> {
    image?.topics.get(topic)?.partitions.get(&partition)
}

/// Of the replicas of a partition, the leader's, else one that was in sync. Among equals, and where no metadata tells,
/// Kafka's own rule for a log that is ahead: the later leader epoch, and in it the later end.
fn newest_copies<'a>(sources: &'a [Source], image: Option<&Image>, notes: &mut Vec<String>) -> Copies<'a> {
    let mut copies = Copies::new();
    for found in sources.iter().flat_map(|source| &source.partitions) {
        let topic = image.map(|image| image.topics.get(&found.topic));
        match topic {
            Some(None) => {
                notes.push(format!("{} is skipped: its topic is not in the metadata", found.path.display()));
                continue;
            }
            Some(Some(topic)) if found.id.is_some_and(|id| id != topic.id) => {
                notes.push(format!(
                    "{} is skipped: it belongs to an older topic with the same name",
                    found.path.display()
                ));
                continue;
            }
            _ => {}
        }
        let partition = partition_of(image, &found.topic, found.partition);
        let reach = |copy: &FoundPartition| (replica_state(partition, copy.node_id), copy.latest_epoch, copy.end);
        let known = copies.entry((&found.topic, found.partition)).or_insert(found);
        if reach(found) > reach(known) {
            *known = found;
        }
    }
    copies
}

fn wanted<'a>(
    names: &BTreeSet<&'a str>,
    patterns: &[String],
    notes: &mut Vec<String>,
) -> Result<Vec<&'a str>, PlanError> {
    let left = |name: &str| LEFT_BEHIND.iter().find(|(topic, _)| *topic == name);
    for (name, why) in names.iter().filter_map(|name| left(name)) {
        notes.push(format!("{name} is not imported: {why}"));
    }
    let is_wanted = |name: &&&str| {
        left(name).is_none() && (patterns.is_empty() || patterns.iter().any(|pattern| matches(pattern, name)))
    };
    let wanted: Vec<&str> = names.iter().filter(is_wanted).copied().collect();
    notes.extend(unmatched(patterns, &wanted));
    if wanted.is_empty() {
        let there: Vec<&str> = names.iter().copied().filter(|name| left(name).is_none()).collect();
        return Err(match patterns {
            [] => PlanError::Nothing,
            patterns => PlanError::NothingMatches(patterns.join(" "), there.join(" ")),
        });
    }
    if names.contains(CONSUMER_OFFSETS) && !wanted.contains(&CONSUMER_OFFSETS) {
        notes.push(format!(
            "committed offsets are not imported: add --topic {CONSUMER_OFFSETS} to import those of all groups"
        ));
    }
    if names.contains(SHARE_GROUP_STATE) && !wanted.contains(&SHARE_GROUP_STATE) {
        notes.push(format!(
            "share groups lose their positions, and repeat or skip records: add --topic {SHARE_GROUP_STATE} \
             to import them"
        ));
    }
    Ok(wanted)
}

fn topic<'a>(name: &str, image: Option<&Image>, copies: &Copies<'a>, wishes: &Wishes<'_>) -> PlannedTopic<'a> {
    let known = image.and_then(|image| image.topics.get(name));
    let found =
        copies.iter().filter(|((topic, _), _)| *topic == name).map(|((_, partition), copy)| (*partition, *copy));
    let found: BTreeMap<i32, &FoundPartition> = found.collect();
    let last = known.and_then(|topic| topic.partitions.keys().last()).max(found.keys().last());
    let count = last.map_or(0, |last| last + 1);
    let id = known.map(|topic| topic.id).or_else(|| found.values().find_map(|copy| copy.id));
    let epoch = |partition: i32| {
        let elected = known.and_then(|topic| topic.partitions.get(&partition)).map_or(0, |known| known.leader_epoch);
        elected.max(found.get(&partition).map_or(0, |copy| copy.latest_epoch))
    };
    let mut configs = image.and_then(|image| image.configs.get(name)).cloned().unwrap_or_default();
    if image.is_none() && name == CONSUMER_OFFSETS {
        configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    }
    if image.is_none() && name != CONSUMER_OFFSETS {
        configs.extend(KEEP_ALL.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }
    PlannedTopic {
        name: name.to_owned(),
        id: id.unwrap_or_else(wishes.new_id),
        id_is_fresh: id.is_none(),
        leader_epochs: (0..count).map(epoch).collect(),
        partitions: (0..count).map(|partition| found.get(&partition).copied()).collect(),
        configs,
    }
}

/// Partitions of which there are only copies that lack something.
fn fallen_behind(topic: &PlannedTopic<'_>, image: Option<&Image>) -> Vec<String> {
    let tell = |copy: &&FoundPartition| {
        let partition = partition_of(image, &copy.topic, copy.partition)?;
        let in_sync: Vec<String> = partition.in_sync().iter().map(ToString::to_string).collect();
        (replica_state(Some(partition), copy.node_id) == ReplicaState::Behind).then(|| {
            let (topic, number, node) = (&copy.topic, copy.partition, copy.node_id);
            format!("{topic}-{number} (on broker {node}; ISR: {})", in_sync.join(", "))
        })
    };
    topic.partitions.iter().flatten().filter_map(tell).collect()
}

fn complain_of_missing(topic: &PlannedTopic<'_>, wishes: &Wishes<'_>, notes: &mut Vec<String>) -> Option<String> {
    let missing = topic.partitions.iter().enumerate().filter(|(_, copy)| copy.is_none());
    let missing: Vec<String> = missing.map(|(partition, _)| partition.to_string()).collect();
    if missing.is_empty() {
        return None;
    }
    let which = format!(
        "of topic {} (partitions 0 to {}) missing in the sources: {}",
        topic.name,
        topic.partitions.len() - 1,
        missing.join(", ")
    );
    if wishes.create_missing {
        notes.push(format!("created empty (--create-missing): partitions {which}"));
        return None;
    }
    Some(format!(
        "partitions {which}. They are on other brokers: add their log directories with --from, select other \
         topics with --topic, or create them empty with --create-missing"
    ))
}

/// Whether a name matches a pattern in which `*` stands for any letters and `?` for one.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name): (Vec<char>, Vec<char>) = (pattern.chars().collect(), name.chars().collect());
    let (mut p, mut n) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while n < name.len() {
        if pattern.get(p) == Some(&'*') {
            star = Some((p, n));
            p += 1;
        } else if pattern.get(p).is_some_and(|&letter| letter == '?' || letter == name[n]) {
            p += 1;
            n += 1;
        } else if let Some((at, from)) = star {
            star = Some((at, from + 1));
            p = at + 1;
            n = from + 1;
        } else {
            return false;
        }
    }
    pattern[p..].iter().all(|&letter| letter == '*')
}

#[cfg(test)]
mod tests;
