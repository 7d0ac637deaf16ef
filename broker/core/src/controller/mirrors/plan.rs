//! The records of a decision about a mirror, and its effect on each topic.

use std::sync::Arc;

use super::error::TopicError;
use crate::metadata::catalog::Catalog;
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::mirrors::{Cause, MirrorState, MirrorTopic, Problem};
use crate::metadata::record::Record;

/// A command takes no further topic once it has this many bytes.
const COMMAND_BYTES: usize = 512 << 10;
/// The most characters of a stored reason.
const REASON_CHARS: usize = 600;

/// A decision.
#[derive(Debug, Default)]
pub struct Plan {
    /// The records, as commands to commit in order. Those of one topic are in one command.
    pub commands: Vec<Vec<Record>>,
    /// The topics that the decision affects, and those that it cannot change.
    pub outcomes: Vec<Outcome>,
}

/// The effect of a decision on one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The topic's name.
    pub topic: String,
    /// Its number of partitions.
    pub partitions: usize,
    /// What it was before.
    pub previous: Previous,
    /// Its state afterwards, which is none if it is no longer a mirror topic.
    pub result: Result<Option<MirrorState>, TopicError>,
}

/// What a topic was before a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Previous {
    /// It did not exist.
    Missing,
    /// A topic that the mirror did not have.
    Local,
    /// A topic of the mirror.
    Mirrored(MirrorState),
}

impl Plan {
    /// The catalog as it is once the plan is committed.
    pub fn applied_to(&self, catalog: &Catalog) -> Catalog {
        let mut draft = Draft::on(catalog);
        self.commands.iter().for_each(|records| draft.push(records.clone()));
        draft.catalog
    }

    /// The first topic that the decision cannot change, with the reason.
    pub fn first_error(&self) -> Option<(&str, &TopicError)> {
        self.outcomes.iter().find_map(|outcome| Some((outcome.topic.as_str(), outcome.result.as_ref().err()?)))
    }
}

/// A plan in progress. Each step is decided on the state that the steps before it leave.
pub(super) struct Draft {
    pub(super) catalog: Catalog,
    pub(super) plan: Plan,
    command_bytes: usize,
}

impl Draft {
    pub(super) fn on(catalog: &Catalog) -> Draft {
        Draft { catalog: catalog.clone(), plan: Plan::default(), command_bytes: 0 }
    }

    pub(super) fn image(&self) -> &Image {
        self.catalog.image()
    }

    /// Adds records that must be committed together.
    pub(super) fn push(&mut self, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let mut bytes = 0;
        for record in &records {
            self.catalog.apply(record).expect("the record was decided on this state");
            bytes += record.encode().len();
        }
        match self.plan.commands.last_mut().filter(|_| self.command_bytes + bytes <= COMMAND_BYTES) {
            Some(command) => {
                command.extend(records);
                self.command_bytes += bytes;
            }
            None => {
                self.plan.commands.push(records);
                self.command_bytes = bytes;
            }
        }
    }

    /// The topics of a mirror, sorted by name.
    pub(super) fn topics_of(&self, mirror: &str) -> Vec<(Arc<TopicImage>, MirrorTopic)> {
        let image = self.image();
        let with_image = |(id, state): (_, &MirrorTopic)| Some((image.topic_by_id(id)?.clone(), state.clone()));
        let mut topics: Vec<_> = image.mirrors.topics_of(mirror).filter_map(with_image).collect();
        topics.sort_unstable_by(|one, other| one.0.name.cmp(&other.0.name));
        topics
    }

    /// Notes the effect on a topic of the mirror that was in state `previous`.
    pub(super) fn note(
        &mut self,
        topic: &TopicImage,
        previous: MirrorState,
        result: Result<Option<MirrorState>, TopicError>,
    ) {
        let (topic, partitions) = (topic.name.to_string(), topic.partitions.len());
        self.plan.outcomes.push(Outcome { topic, partitions, previous: Previous::Mirrored(previous), result });
    }
}

/// The records that move a topic to another state. They raise its leader epochs, so that the logs reject late appends and
/// the controller late reports.
pub(super) fn enter(topic: &TopicImage, mut mirrored: MirrorTopic, state: MirrorState) -> Vec<Record> {
    let keeps_problem = match state {
        MirrorState::Failed | MirrorState::Rewinding => true,
        MirrorState::Stopped => mirrored.state == MirrorState::Stopping,
        MirrorState::Mirroring | MirrorState::Paused | MirrorState::Stopping => false,
    };
    mirrored.state = state;
    mirrored.problem = mirrored.problem.filter(|_| keeps_problem);
    for partition in &mut mirrored.partitions {
        partition.is_done = false;
        partition.diverged_at = partition.diverged_at.filter(|_| keeps_problem);
    }
    let epochs = topic.partitions.iter().map(|partition| partition.leader_epoch.saturating_add(1)).collect();
    vec![store(topic, mirrored), Record::LeaderEpochsRaised { id: topic.id, epochs }]
}

/// The records that fail a topic.
pub(super) fn enter_failed(topic: &TopicImage, mirrored: MirrorTopic, cause: Cause, reason: &str) -> Vec<Record> {
    enter(topic, MirrorTopic { problem: Some(problem(cause, reason)), ..mirrored }, MirrorState::Failed)
}

/// A problem of bounded size: its reason may quote the source.
pub(super) fn problem(cause: Cause, reason: &str) -> Problem {
    Problem { cause, reason: reason.chars().take(REASON_CHARS).collect() }
}

/// The record that stores a topic's mirror state.
pub(super) fn store(topic: &TopicImage, mut mirrored: MirrorTopic) -> Record {
    while mirrored.partitions.pop_if(|last| *last == Default::default()).is_some() {}
    Record::MirrorTopicChanged { id: topic.id, topic: Some(mirrored) }
}
