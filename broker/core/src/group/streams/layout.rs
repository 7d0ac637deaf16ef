//! Fits a topology to the cluster's topics: partition counts of internal topics, copartitioning, and the tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::tasks::{self, Task};
use super::topology::{InternalTopic, MAX_TASKS, Subtopology, Topology, summarize};

/// Input partitions of all tasks of one group. A response with endpoints lists them all.
const MAX_INPUT_PARTITIONS: usize = 1_000_000;

/// A condition that a successful heartbeat reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Which condition.
    pub code: StatusCode,
    /// The text that the application logs.
    pub detail: String,
}

/// Kafka's status codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusCode {
    /// The member has an older topology than the group.
    StaleTopology = 0,
    /// A source topic does not exist.
    MissingSourceTopics = 1,
    /// The partition counts do not fit the topology.
    IncorrectlyPartitionedTopics = 2,
    /// A repartition or changelog topic does not exist yet.
    MissingInternalTopics = 3,
    /// A member has requested that all members shut down.
    ShutdownApplication = 4,
    /// The target assignment is not computed yet.
    AssignmentDelayed = 5,
}

impl StatusCode {
    pub(super) fn with(self, detail: impl Into<String>) -> Status {
        Status { code: self, detail: detail.into() }
    }
}

fn incorrect(detail: String) -> Status {
    StatusCode::IncorrectlyPartitionedTopics.with(detail)
}

/// The tasks of one subtopology.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TaskRange {
    pub(super) count: i32,
    pub(super) is_stateful: bool,
    inputs: Inputs,
}

/// The input topics of a subtopology with their partition counts.
type Inputs = Arc<[(Arc<str>, i32)]>;

/// What some tasks consume: for each subtopology, its inputs and the tasks' sorted partitions.
#[derive(Debug)]
pub(super) struct Consumed(Vec<(Inputs, Vec<i32>)>);

impl Consumed {
    /// The most input topics that one of the tasks has.
    pub(super) fn most_inputs(&self) -> usize {
        self.0.iter().map(|(inputs, _)| inputs.len()).max().unwrap_or(0)
    }

    /// The partitions, sorted, with one entry for each topic.
    pub(super) fn by_topic(&self) -> Vec<(Arc<str>, Vec<i32>)> {
        let mut topics = BTreeMap::<&Arc<str>, Vec<i32>>::new();
        for (inputs, partitions) in &self.0 {
            for (topic, count) in inputs.iter() {
                let existing = &partitions[..partitions.partition_point(|partition| partition < count)];
                if !existing.is_empty() {
                    topics.entry(topic).or_default().extend(existing);
                }
            }
        }
        for partitions in topics.values_mut() {
            partitions.sort_unstable();
            partitions.dedup();
            partitions.shrink_to_fit();
        }
        topics.into_iter().map(|(topic, partitions)| (topic.clone(), partitions)).collect()
    }
}

/// A topology for one state of the cluster's topics.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Layout {
    /// Why no task can be assigned.
    pub(super) problem: Option<Status>,
    /// By subtopology. Empty if source topics are missing or incorrectly partitioned.
    pub(super) ranges: BTreeMap<Arc<str>, TaskRange>,
    /// The partition counts that the internal topics need.
    pub(super) counts: BTreeMap<Arc<str>, i32>,
    /// The internal topics to create.
    pub(super) missing: Arc<[InternalTopic]>,
}

impl Layout {
    /// `existing` returns the partition count of a topic. The tasks of one member must fit into `max_bytes`.
    pub(super) fn new(topology: &Topology, existing: &dyn Fn(&str) -> Option<i32>, max_bytes: usize) -> Layout {
        let layout = Layout::fit(topology, existing).and_then(|layout| layout.check_size(max_bytes));
        layout.unwrap_or_else(|problem| Layout { problem: Some(problem), ..Layout::default() })
    }

    fn fit(topology: &Topology, existing: &dyn Fn(&str) -> Option<i32>) -> Result<Layout, Status> {
        let subtopologies = &topology.subtopologies;
        let sources: BTreeSet<_> = subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics).collect();
        let mut missing = sources.iter().filter(|topic| existing(topic).is_none()).peekable();
        if missing.peek().is_some() {
            let detail = format!("Source topics {} are missing.", summarize(missing));
            return Err(StatusCode::MissingSourceTopics.with(detail));
        }
        let mut counts = topology.repartition_counts(|topic| existing(topic).unwrap_or(1)).map_err(incorrect)?;
        for subtopology in subtopologies {
            copartition(subtopology, existing, &mut counts)?;
        }
        let mut ranges = BTreeMap::new();
        for subtopology in subtopologies {
            let count_of = |topic: &str| existing(topic).or(counts.get(topic).copied()).unwrap_or(0);
            let inputs: BTreeMap<_, _> = subtopology.inputs().map(|topic| (topic.clone(), count_of(topic))).collect();
            let count = inputs.values().copied().max().unwrap_or(0);
            for changelog in &subtopology.changelog_topics {
                let needed = counts.entry(changelog.name.clone()).or_default();
                *needed = count.max(*needed);
            }
            let is_stateful = !subtopology.changelog_topics.is_empty();
            ranges
                .insert(subtopology.id.clone(), TaskRange { count, is_stateful, inputs: inputs.into_iter().collect() });
        }
        let mut missing = BTreeMap::new();
        // A source topic that serves as a changelog belongs to the user.
        for topic in
            subtopologies.iter().flat_map(Subtopology::internal_topics).filter(|it| !sources.contains(&it.name))
        {
            let (name, needed) = (&topic.name, counts[&topic.name]);
            match existing(name) {
                Some(found) if found != needed => {
                    return Err(incorrect(format!(
                        "Existing topic {name} has different number of partitions: expected {needed}, found {found}"
                    )));
                }
                Some(_) => {}
                None => drop(missing.insert(name, topic.clone().with_partitions(needed))),
            }
        }
        let detail = format!("Internal topics are missing: {}", summarize(missing.keys()));
        let problem = (!missing.is_empty()).then(|| StatusCode::MissingInternalTopics.with(detail));
        Ok(Layout { problem, ranges, counts, missing: missing.into_values().collect() })
    }

    /// One member may get all tasks, and its assignment is one record.
    fn check_size(self, max_bytes: usize) -> Result<Layout, Status> {
        let tasks = self.task_count();
        // A task has a partition and an epoch, and a subtopology may appear in four lists.
        let bytes = 8 * tasks + self.ranges.keys().map(|id| 4 * (id.len() + 16)).sum::<usize>();
        let inputs = self.ranges.values().flat_map(|range| range.inputs.iter());
        let partitions: usize = inputs.map(|(_, count)| *count as usize).sum();
        if tasks <= MAX_TASKS && bytes <= max_bytes && partitions <= MAX_INPUT_PARTITIONS {
            return Ok(self);
        }
        Err(incorrect(format!(
            "The topology has {tasks} tasks with {partitions} input partitions, and their assignment takes up to {bytes} \
             bytes. The limits are {MAX_TASKS}, {MAX_INPUT_PARTITIONS} and {max_bytes}: use fewer partitions."
        )))
    }

    pub(super) fn is_ready(&self) -> bool {
        self.problem.is_none()
    }

    pub(super) fn task_count(&self) -> usize {
        self.ranges.values().map(|range| range.count as usize).sum()
    }

    /// The tasks that can have standbys.
    pub(super) fn stateful_count(&self) -> usize {
        self.ranges.values().filter(|range| range.is_stateful).map(|range| range.count as usize).sum()
    }

    pub(super) fn has(&self, task: &Task) -> bool {
        self.ranges.get(&task.subtopology).is_some_and(|range| (0..range.count).contains(&task.partition))
    }

    /// The tasks to assign, each with whether it has state.
    pub(super) fn tasks(&self) -> Vec<(Task, bool)> {
        let ranges = self.ranges.iter().filter(|_| self.is_ready());
        let tasks = ranges.flat_map(|(id, range)| {
            tasks::of_subtopology(id.clone(), 0..range.count).map(|task| (task, range.is_stateful))
        });
        tasks.collect()
    }

    /// What these tasks consume.
    pub(super) fn consumed<'a>(&self, tasks: impl IntoIterator<Item = &'a Task>) -> Consumed {
        // The tasks of several members need not be sorted as a whole.
        let mut tasks: Vec<&Task> = tasks.into_iter().collect();
        tasks.sort();
        let lists = tasks::by_subtopology(tasks).into_iter();
        Consumed(lists.filter_map(|(id, partitions)| Some((self.ranges.get(id)?.inputs.clone(), partitions))).collect())
    }
}

/// Gives the repartition topics of each copartition group the partition count of the group's other topics.
fn copartition(
    subtopology: &Subtopology,
    existing: &dyn Fn(&str) -> Option<i32>,
    counts: &mut BTreeMap<Arc<str>, i32>,
) -> Result<(), Status> {
    for group in &subtopology.copartition_groups {
        let sources = group.source_topics.iter().filter_map(|&at| subtopology.source_topics.get(at as usize));
        let sources: BTreeMap<_, _> = sources.map(|topic| (topic, existing(topic).unwrap_or(0))).collect();
        let indexes = group.repartition_source_topics.iter();
        let topics: Vec<_> = indexes.filter_map(|&at| subtopology.repartition_source_topics.get(at as usize)).collect();
        let fixed = topics.iter().filter(|topic| topic.partitions != 0).map(|topic| (&topic.name, topic.partitions));
        let fixed: BTreeMap<_, _> = fixed.collect();
        let deciding = if sources.is_empty() { &fixed } else { &sources };
        let largest = || topics.iter().map(|topic| existing(&topic.name).unwrap_or(counts[&topic.name])).max();
        let Some(count) = deciding.values().next().copied().or_else(largest) else { continue };
        if deciding.values().any(|&other| other != count) {
            let listed: Vec<_> = deciding.iter().take(100).map(|(topic, count)| format!("{topic}={count}")).collect();
            let listed = listed.join(", ");
            return Err(incorrect(format!(
                "Following topics do not have the same number of partitions: [{{{listed}}}]"
            )));
        }
        if let Some((topic, own)) = fixed.iter().find(|(_, own)| **own != count) {
            return Err(incorrect(format!(
                "Number of partitions [{own}] of repartition topic [{topic}] doesn't match number of partitions [{count}] \
                 of the source topic."
            )));
        }
        counts.extend(topics.iter().map(|topic| (topic.name.clone(), count)));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
