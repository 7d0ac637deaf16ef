//! Lists what a promotion, a failover, a failback, a rewind or a change of forwarding leaves behind or replaces, from the
//! mirror's state before it.

use std::collections::HashSet;

use jackdaw_admin::mirrors::change::{Action, Change, Effect};
use jackdaw_admin::mirrors::{Mirror, MirrorTopic};
use jackdaw_protocol::mirror_state::{Cause, MirrorState};
use serde::Serialize;

/// One loss. A field that is missing is unknown, or does not apply.
#[derive(Default, Serialize)]
pub(super) struct Loss {
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    partition: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_offset: Option<i64>,
    /// Exclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    end_offset: Option<i64>,
    pub(super) message: String,
}

impl Loss {
    fn new(kind: &'static str, message: String) -> Loss {
        Loss { kind, message, ..Loss::default() }
    }

    fn of_topic(kind: &'static str, topic: &str, text: &str) -> Loss {
        Loss { topic: Some(topic.to_owned()), ..Loss::new(kind, format!("topic {topic}: {text}")) }
    }

    fn of_partition(kind: &'static str, topic: &str, index: i32, text: &str) -> Loss {
        let loss = Loss::new(kind, format!("{topic}[{index}]: {text}"));
        Loss { topic: Some(topic.to_owned()), partition: Some(index), ..loss }
    }

    /// Whether its partition was complete at the last contact with the source.
    pub(super) fn is_empty_range(&self) -> bool {
        self.start_offset.zip(self.end_offset).is_some_and(|(start, end)| start >= end)
    }
}

/// `others` are the other mirrors of the same source.
pub(super) fn of(change: &Change<'_>, effect: &Effect, mirror: &Mirror, others: &[Mirror]) -> Vec<Loss> {
    let topics = effect.changed().filter_map(|it| mirror.topic(&it.name));
    let topics: Vec<_> = topics.filter(|it| !it.is(MirrorState::Stopping) && !it.is(MirrorState::Stopped)).collect();
    let mut losses = match change.action {
        Action::Rewind => return of_rewind(&topics),
        Action::Create if change.settings.failback => return vec![of_failback()],
        Action::Failover => of_failover(mirror, others, &topics, change.topics.is_empty()),
        Action::Promote => Vec::new(),
        Action::Alter | Action::Pause => return of_ended_forwarding(change, mirror),
        _ => return Vec::new(),
    };
    let shown: HashSet<&String> = effect.topics.iter().filter_map(|it| it.warning.as_ref()).collect();
    for topic in topics {
        if let Some(warning) = topic.reason.as_ref().filter(|it| topic.cause.is_none() && !shown.contains(it)) {
            losses.push(Loss::of_topic("unchecked", &topic.name, warning));
        }
        for it in topic.partitions.iter().filter(|it| it.lost_offsets > 0) {
            let text = format!("the source deleted or lost {} offsets before they were copied", it.lost_offsets);
            losses.push(Loss::of_partition("expired", &topic.name, it.partition, &text));
        }
    }
    losses.extend(mirror.skipped_groups().map(|(group, reason)| Loss {
        group: Some(group.clone()),
        ..Loss::new("group_skipped", format!("group {group}: {reason}"))
    }));
    losses
}

fn of_ended_forwarding(change: &Change<'_>, mirror: &Mirror) -> Vec<Loss> {
    let is_forwarding = mirror.forward && mirror.topics.iter().any(|topic| !topic.is(MirrorState::Stopped));
    let ends = is_forwarding && (change.action == Action::Pause || change.settings.forward == Some(false));
    let message = "the producers that use this cluster can no longer write: first move the applications back";
    Vec::from_iter(ends.then(|| Loss::new("writes_rejected", message.to_owned())))
}

/// A group may have moved here on purpose, or someone has tried the copy under its name. Only the operator knows.
pub(super) fn of_forwarded_group(group: &str) -> Loss {
    let message = format!(
        "group {group}: its offsets here will replace the source's. If they are from a test, first stop it and run `jackdaw \
         group delete`"
    );
    Loss { group: Some(group.to_owned()), ..Loss::new("offsets_replaced", message) }
}

fn of_failback() -> Loss {
    let message = "the group offsets that are copied replace those that were committed here before the failback, by the \
                   clocks of this cluster's nodes: if these differ, wait that long before a group commits or is reset here";
    Loss::new("offsets_replaced", message.to_owned())
}

fn of_rewind(topics: &[&MirrorTopic]) -> Vec<Loss> {
    let mut losses: Vec<Loss> = topics.iter().flat_map(|topic| deleted(topic)).collect();
    // A consumer needs no group, so no check could find them all.
    if !losses.is_empty() {
        let message = "stop this cluster's consumers of these topics first: one that runs during the rewind may keep and \
                       commit its position, and skip the records that replace the deleted ones";
        losses.push(Loss::new("consumers_skip", message.to_owned()));
    }
    losses
}

fn of_failover(mirror: &Mirror, others: &[Mirror], topics: &[&MirrorTopic], is_whole: bool) -> Vec<Loss> {
    let mut losses: Vec<Loss> = topics.iter().flat_map(|topic| not_copied(topic)).collect();
    // Only a source that still responds can show that nothing is missing.
    let may_lack_records = mirror.poll_error.is_some() || losses.iter().any(|loss| !loss.is_empty_range());
    if is_whole {
        let skipped = mirror.skipped_topics.iter();
        losses.extend(
            skipped.map(|(name, reason)| Loss::of_topic("topic_skipped", name, &format!("not copied: {reason}"))),
        );
    }
    if mirror.poll_error.is_some() || mirror.state == MirrorState::Paused.name() {
        let message = "the topics, partitions and records that the source received after the last contact are missing";
        losses.push(Loss::new("topics_unknown", message.to_owned()));
    }
    if let Some(error) = &mirror.offsets_error {
        losses.push(Loss::new("offsets_outdated", format!("group offsets may be outdated or missing: {error}")));
    }
    let has_idle_topic = mirror.topics.iter().any(|topic| !topic.is(MirrorState::Mirroring));
    if (may_lack_records || has_idle_topic && !topics.is_empty()) && !mirror.group_patterns.is_empty() {
        let message = "an application may resume after input whose output was not copied, if it uses transactions, its \
                       output topic was not mirroring, or its first offsets were copied during the lag: reset its group \
                       to a time before the lag";
        losses.push(Loss::new("output_lost", message.to_owned()));
    }
    for other in others.iter().filter(|other| !mirror.group_patterns.is_empty() || !other.group_patterns.is_empty()) {
        let message = format!(
            "mirror {} copies the same source independently, so an application that reads from one mirror's topics and \
             writes to the other's may resume after input whose output was not copied: reset its group to a time before \
             the lag of both",
            other.name
        );
        losses.push(Loss::new("output_lost", message));
    }
    losses
}

fn not_copied(topic: &MirrorTopic) -> Vec<Loss> {
    let loss = |index: i32| {
        let found = topic.partitions.binary_search_by_key(&index, |it| it.partition).ok();
        let reported = found.map(|at| &topic.partitions[at]);
        let start_offset = reported.and_then(|it| it.diverged_at.or(it.end_offset));
        // A topic that does not fetch has not seen the source's end since it was paused or failed.
        let end_offset = reported.and_then(|it| it.source_end_offset).filter(|_| topic.is(MirrorState::Mirroring));
        let text = match (start_offset, end_offset) {
            (Some(start), Some(end)) if start < end => {
                format!("offsets {start} to {}, and any later ones, are not copied", end - 1)
            }
            (Some(start), _) => format!("whatever the source has from offset {start} on is not copied"),
            (None, _) => "its leader has not reported how much is copied".to_owned(),
        };
        Loss { start_offset, end_offset, ..Loss::of_partition("not_copied", &topic.name, index, &text) }
    };
    (0..).take(topic.partition_count).map(loss).collect()
}

fn deleted(topic: &MirrorTopic) -> Vec<Loss> {
    let is_recreated = topic.cause.as_deref().is_some_and(|cause| cause != Cause::Diverged.name());
    let all = is_recreated
        .then(|| Loss::of_topic("deleted", &topic.name, "all local records and committed offsets are deleted"));
    let fate = if is_recreated { "cannot be copied again" } else { "are deleted" };
    let losses = topic.partitions.iter().filter_map(|it| {
        let text = format!("the records from offset {} on {fate}", it.diverged_at?);
        let loss = Loss::of_partition("deleted", &topic.name, it.partition, &text);
        Some(Loss { start_offset: it.diverged_at, end_offset: it.end_offset, ..loss })
    });
    all.into_iter().chain(losses).collect()
}
