//! The topology of a Streams application, as far as the coordinator knows it: which topics each subtopology uses.
//!
//! These structures are also the value of record 23.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use super::tasks::MAX_SUBTOPOLOGY_ID;
use crate::metadata::names;

/// Tasks of one group.
pub const MAX_TASKS: usize = 100_000;

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    /// The topology that the first member of a group sent.
    #[derive(Eq)]
    pub struct Topology {
        epoch: i32,
        subtopologies: Vec<Subtopology>,
    }
    /// A part of the topology that is connected to the others only by repartition topics.
    #[derive(Eq)]
    pub struct Subtopology {
        id: Arc<str>,
        source_topics: Vec<Arc<str>>,
        source_topic_regex: Vec<Arc<str>>,
        changelog_topics: Vec<InternalTopic>,
        repartition_sink_topics: Vec<Arc<str>>,
        repartition_source_topics: Vec<InternalTopic>,
        copartition_groups: Vec<CopartitionGroup>,
    }
    /// Inputs that need equal partition counts, as indexes into the lists of their subtopology.
    #[derive(Eq)]
    pub struct CopartitionGroup {
        source_topics: Vec<i16>,
        source_topic_regex: Vec<i16>,
        repartition_source_topics: Vec<i16>,
    }
    /// A repartition or changelog topic. A count of 0 leaves the choice to the broker.
    #[derive(Eq)]
    pub struct InternalTopic {
        name: Arc<str>,
        partitions: i32,
        replication_factor: i16,
        configs: Vec<KeyValue>,
    }
    /// A topic config, a client tag or a setting of the assignor.
    #[derive(Eq)]
    pub struct KeyValue {
        key: Arc<str>,
        value: Arc<str>,
    }
}

impl Subtopology {
    /// The topics that its tasks consume.
    pub(super) fn inputs(&self) -> impl Iterator<Item = &Arc<str>> {
        self.source_topics.iter().chain(self.repartition_source_topics.iter().map(|topic| &topic.name))
    }

    pub(super) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_source_topics.iter().chain(&self.changelog_topics)
    }

    fn validate(&self) -> Result<(), String> {
        if self.inputs().next().is_none() {
            return Err(format!("Subtopology {} does not contain any source topics.", self.id));
        }
        if let Some(topic) = self.changelog_topics.iter().find(|topic| topic.partitions != 0) {
            return Err(format!(
                "Changelog topic {} must have an undefined partition count, but it is set to {}.",
                topic.name, topic.partitions
            ));
        }
        let is_valid = |topic: &InternalTopic| usize::try_from(topic.partitions).is_ok_and(|count| count <= MAX_TASKS);
        if let Some(topic) = self.repartition_source_topics.iter().find(|topic| !is_valid(topic)) {
            return Err(format!(
                "Repartition topic {} must have at most {MAX_TASKS} partitions, or 0 for the default, but it has {}.",
                topic.name, topic.partitions
            ));
        }
        if let Some((topic, key)) = self.internal_topics().find_map(|it| Some((&it.name, repeated_key(&it.configs)?))) {
            return Err(format!("Topic {topic} has the config {key:.255} more than once."));
        }
        let within =
            |indexes: &[i16], len: usize| indexes.iter().all(|&at| usize::try_from(at).is_ok_and(|at| at < len));
        let is_valid = |group: &CopartitionGroup| {
            within(&group.source_topics, self.source_topics.len())
                && within(&group.repartition_source_topics, self.repartition_source_topics.len())
        };
        if !self.copartition_groups.iter().all(is_valid) {
            return Err(format!("A copartition group of subtopology {} has an index without a topic.", self.id));
        }
        Ok(())
    }
}

impl Topology {
    /// Every topic that it names, some of them more than once.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<str>> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = subtopology.changelog_topics.iter().map(|topic| &topic.name);
            subtopology.inputs().chain(&subtopology.repartition_sink_topics).chain(changelogs)
        })
    }

    /// Whether both are the same, except for the order of subtopologies, copartition groups and their indexes, which are sets.
    pub(super) fn matches(&self, other: &Topology) -> bool {
        self == other || self.clone().sorted() == other.clone().sorted()
    }

    fn sorted(mut self) -> Topology {
        self.subtopologies.sort_by(|a, b| a.id.cmp(&b.id));
        for groups in self.subtopologies.iter_mut().map(|subtopology| &mut subtopology.copartition_groups) {
            for group in groups.iter_mut() {
                group.source_topics.sort_unstable();
                group.repartition_source_topics.sort_unstable();
            }
            groups.sort_by_cached_key(|group| (group.source_topics.clone(), group.repartition_source_topics.clone()));
        }
        self
    }

    /// The subtopologies in the order of a Java `HashMap` by id, in which Kafka keeps them.
    fn in_kafka_order(&self) -> Vec<&Subtopology> {
        let buckets = (self.subtopologies.len() * 4).div_ceil(3).next_power_of_two().max(16);
        let mut ordered: Vec<_> = self.subtopologies.iter().collect();
        ordered.sort_by_cached_key(|subtopology| {
            let hash =
                subtopology.id.encode_utf16().fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
            (hash ^ (hash >> 16)) as usize % buckets
        });
        ordered
    }

    /// Checks everything that does not depend on the cluster's topics.
    ///
    /// # Errors
    /// The message for STREAMS_INVALID_TOPOLOGY.
    pub fn validate(&self) -> Result<(), String> {
        let internal: BTreeSet<_> = self.topics().filter(|topic| names::is_internal(topic)).collect();
        if !internal.is_empty() {
            let internal = summarize(internal.into_iter());
            return Err(format!("Use of Kafka internal topics {internal} in a Kafka Streams topology is prohibited."));
        }
        self.topics().try_for_each(|topic| names::check(topic)).map_err(|error| error.to_string())?;
        let mut ids = HashSet::new();
        for subtopology in &self.subtopologies {
            if subtopology.id.len() > MAX_SUBTOPOLOGY_ID {
                return Err(format!("A subtopology id exceeds the limit of {MAX_SUBTOPOLOGY_ID} bytes."));
            }
            if !ids.insert(&subtopology.id) {
                return Err(format!("Subtopology {} appears more than once.", subtopology.id));
            }
            subtopology.validate()?;
        }
        self.repartition_counts(|_| 1).map(drop)
    }

    /// The partition count of each repartition topic, given those of the source topics: its own if it has one, or else
    /// the largest that is known among the inputs of its first writer.
    ///
    /// Kafka scans all subtopologies in rounds until nothing is unknown. This visits them in the same order, but each
    /// only once, so that a long chain is cheap. Another order could give other counts than those of imported topics.
    pub(super) fn repartition_counts(&self, source: impl Fn(&str) -> i32) -> Result<BTreeMap<Arc<str>, i32>, String> {
        let subtopologies = self.in_kafka_order();
        let mut counts = BTreeMap::new();
        let mut readers: HashMap<&str, Vec<usize>> = HashMap::new();
        let mut due = BTreeSet::new();
        for (at, subtopology) in subtopologies.iter().enumerate() {
            for topic in &subtopology.repartition_source_topics {
                readers.entry(&topic.name).or_default().push(at);
                if topic.partitions != 0 {
                    counts.insert(topic.name.clone(), topic.partitions);
                }
            }
        }
        for (at, subtopology) in subtopologies.iter().enumerate() {
            if !subtopology.source_topics.is_empty() || subtopology.inputs().any(|topic| counts.contains_key(topic)) {
                due.insert((0, at));
            }
        }
        let mut visited = vec![false; self.subtopologies.len()];
        while let Some((round, at)) = due.pop_first() {
            if std::mem::replace(&mut visited[at], true) {
                continue;
            }
            let subtopology = subtopologies[at];
            let known = subtopology.repartition_source_topics.iter().filter_map(|topic| counts.get(&topic.name));
            let count = known.copied().chain(subtopology.source_topics.iter().map(|topic| source(topic))).max();
            for sink in &subtopology.repartition_sink_topics {
                if !counts.contains_key(sink) {
                    counts.insert(sink.clone(), count.unwrap_or(1));
                    let readers = readers.get(&**sink).into_iter().flatten();
                    due.extend(readers.map(|&reader| (round + usize::from(reader < at), reader)));
                }
            }
        }
        let mut sinks = self.subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_sink_topics);
        let failed = "Failed to compute number of partitions for all repartition topics";
        if sinks.any(|sink| !counts.contains_key(sink)) {
            return Err(format!("{failed}. There may be loops in the topology that cannot be resolved."));
        }
        if readers.keys().any(|&topic| !counts.contains_key(topic)) {
            return Err(format!("{failed}, because a repartition source topic is never used as a sink topic."));
        }
        Ok(counts)
    }
}

/// The first key that appears twice.
pub(super) fn repeated_key(pairs: &[KeyValue]) -> Option<&str> {
    let mut seen = HashSet::new();
    pairs.iter().map(|pair| &*pair.key).find(|key| !seen.insert(*key))
}

/// Lists the first three topics and counts the rest, as Kafka's statuses do.
pub fn summarize(mut topics: impl Iterator<Item = impl AsRef<str>>) -> String {
    let listed: Vec<String> = topics.by_ref().take(3).map(|topic| topic.as_ref().to_owned()).collect();
    match topics.count() {
        0 => listed.join(", "),
        more => format!("{} and {more} additional topics", listed.join(", ")),
    }
}
