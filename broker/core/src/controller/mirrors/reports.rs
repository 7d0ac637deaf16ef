//! The changes that follow from what partition leaders and the poller observe.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::lineage::{epoch_above, is_epoch_too_close};
use super::plan::{Draft, Plan, enter, enter_failed, problem, store};
use crate::metadata::catalog::Catalog;
use crate::metadata::image::TopicImage;
use crate::metadata::mirrors::MirrorState::{Failed, Mirroring, Rewinding, Stopped, Stopping};
use crate::metadata::mirrors::{Cause, MirrorPartition, MirrorTopic};
use crate::metadata::record::Record;

/// What the leader of a mirror partition has observed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// The abort markers and the reset batch are durable on all in-sync replicas.
    Stopped,
    /// The log does not diverge from the source's, which ends its rewind or its comparison.
    Rewound,
    /// The partition cannot continue without an operator.
    Failed {
        /// The kind of problem.
        cause: Cause,
        /// The details and the fix.
        reason: String,
        /// For [`Cause::Diverged`], the first local offset that the source does not have.
        diverged_at: Option<i64>,
    },
    /// The source uses this leader epoch, which is too close to the local one.
    SourceEpoch(i32),
    /// The partition had everything of the source at this time, in milliseconds since the epoch.
    CaughtUp(i64),
    /// The source has deleted this many offsets before they were copied, including those that are stored already.
    Lost(i64),
    /// The source's high watermark after the stop. Any broker may report this, and the lowest one stays.
    SourceEnd(i64),
    /// The source has received records since the topic was promoted. Any broker may report this, for any partition.
    SourceMoved {
        /// The details.
        reason: String,
    },
}

/// An [`Event`] of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The local topic id.
    pub topic: Uuid,
    /// The partition's index.
    pub partition: i32,
    /// The leader epoch in which the event was observed.
    pub leader_epoch: i32,
    /// The event.
    pub event: Event,
}

/// Applies the reports of `broker`. Repeating one is harmless. One of an earlier leader epoch is ignored, so a leader
/// reports again in each new epoch what still holds.
pub fn report(catalog: &Catalog, broker: i32, reports: &[Report]) -> Plan {
    let mut by_topic: BTreeMap<Uuid, Vec<&Report>> = BTreeMap::new();
    for report in reports {
        by_topic.entry(report.topic).or_default().push(report);
    }
    let (image, mut draft) = (catalog.image(), Draft::on(catalog));
    for (id, reports) in by_topic {
        if let (Some(topic), Some(mirrored)) = (image.topic_by_id(id), image.mirrors.topic(id)) {
            draft.push(report_topic(topic, mirrored, broker, &reports));
        }
    }
    draft.plan
}

fn report_topic(topic: &TopicImage, before: &MirrorTopic, broker: i32, reports: &[&Report]) -> Vec<Record> {
    let (state, count) = (before.state, topic.partitions.len());
    let mut after = before.clone();
    after.partitions.resize(count, MirrorPartition::default());
    let (mut failure, mut epochs) = (None, vec![0; count]);
    for report in reports {
        if let Event::SourceMoved { reason } = &report.event
            && state.is_final()
        {
            after.problem = Some(problem(Cause::SourceMoved, reason));
        }
        let Some(index) = usize::try_from(report.partition).ok().filter(|index| *index < count) else { continue };
        let (partition, stored) = (&topic.partitions[index], &mut after.partitions[index]);
        if let Event::SourceEnd(end) = report.event
            && state.is_final()
        {
            stored.source_end = Some(stored.source_end.map_or(end, |known| known.min(end)));
        }
        // The first failure raises the epochs of all partitions. Where the others diverged is still worth showing.
        let is_late_failure = state == Failed
            && matches!(report.event, Event::Failed { .. })
            && report.leader_epoch == partition.leader_epoch - 1;
        if partition.leader != broker || (report.leader_epoch != partition.leader_epoch && !is_late_failure) {
            continue;
        }
        match (&report.event, state) {
            (Event::Stopped, Stopping) | (Event::Rewound, Rewinding) => stored.is_done = true,
            // The operator may have seen the result of the comparison.
            (Event::Rewound | Event::Failed { .. }, Failed) if stored.is_done => {}
            (Event::Rewound, Failed) => (stored.is_done, stored.diverged_at) = (true, None),
            (Event::Failed { cause, reason, diverged_at }, Failed) if !is_late_failure => {
                // A later round of the comparison has found a lower offset, or that truncation does not suffice.
                let is_revised = *cause == Cause::TombstonesExpired || stored.diverged_at > *diverged_at;
                if is_revised && after.problem.as_ref().is_some_and(|problem| problem.cause == Cause::Diverged) {
                    after.problem = Some(problem(*cause, reason));
                }
                (stored.is_done, stored.diverged_at) = (true, *diverged_at);
            }
            (Event::Failed { cause, reason, diverged_at }, Mirroring | Rewinding | Failed) => {
                stored.diverged_at = diverged_at.or(stored.diverged_at);
                failure.get_or_insert((*cause, reason.clone()));
            }
            (Event::SourceEpoch(source), Mirroring | Rewinding)
                if is_epoch_too_close(partition.leader_epoch, *source) =>
            {
                match epoch_above(topic.id, *source) {
                    Ok(epoch) => epochs[index] = epoch.max(epochs[index]),
                    Err(error) => failure = Some((Cause::LeaderEpochs, error.to_string())),
                }
            }
            (Event::CaughtUp(time_ms), _) => stored.caught_up_ms = stored.caught_up_ms.max(Some(*time_ms)),
            (Event::Lost(total), _) => stored.lost_offsets = stored.lost_offsets.max(Some(*total)),
            _ => {}
        }
    }
    let is_done = after.partitions.iter().all(|partition| partition.is_done);
    let is_changed = after.problem != before.problem
        || (0..).zip(&after.partitions).any(|(index, stored)| before.partition(index) != *stored);
    let mut records = match (state, failure) {
        (Mirroring | Rewinding, Some((cause, reason))) => enter_failed(topic, after, cause, &reason),
        (Stopping, _) if is_done => enter(topic, after, Stopped),
        (Rewinding, _) if is_done => enter(topic, after, Mirroring),
        _ if is_changed => vec![store(topic, after)],
        _ => Vec::new(),
    };
    if epochs.iter().any(|epoch| *epoch > 0) {
        records.push(Record::LeaderEpochsRaised { id: topic.id, epochs });
    }
    records
}

/// Fails those of the topics with these local ids that are mirroring or rewinding.
pub fn fail(catalog: &Catalog, topics: &[Uuid], cause: Cause, reason: &str) -> Plan {
    let mut draft = Draft::on(catalog);
    for id in topics {
        if let (Some(topic), Some(mirrored)) = (draft.image().topic_by_id(*id), draft.image().mirrors.topic(*id))
            && matches!(mirrored.state, Mirroring | Rewinding)
        {
            let records = enter_failed(topic, mirrored.clone(), cause, reason);
            draft.push(records);
        }
    }
    draft.plan
}
