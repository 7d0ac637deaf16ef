//! The changes of state that an operator requests.
//!
//! Each takes the names of topics, or none for the whole mirror. If one topic cannot change, the plan has no records.
//! Repeating a request is harmless.

use std::collections::{BTreeSet, HashMap};

use super::definition::find;
use super::error::{MirrorError, TopicError};
use super::follow::{Follower, SourceTopic, Surroundings};
use super::plan::{Draft, Outcome, Plan, Previous, enter};
use crate::metadata::catalog::Catalog;
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::mirrors::MirrorState::{Failed, Mirroring, Paused, Rewinding, Stopped, Stopping};
use crate::metadata::mirrors::{Cause, Mirror, MirrorState, MirrorTopic};
use crate::metadata::record::Record;
use crate::metadata::tiered;

const IS_FINAL: &str = "nothing is copied to it any more";

/// What an action does with one topic.
enum Step {
    /// The topic is in this state afterwards, which may be its current one.
    To(MirrorState),
    /// The action has added the records itself, which lead to this state.
    Done(MirrorState),
    /// The action does not apply, for this reason. That is an error only if the request names the topic.
    Skip(&'static str),
}

/// Suspends the fetches.
///
/// # Errors
/// The mirror is missing or stopped.
pub fn pause(catalog: &Catalog, name: &str, topics: &[String]) -> Result<Plan, MirrorError> {
    change(catalog, name, topics, Some(Paused), |_, _, mirrored| {
        Ok(match mirrored.state {
            Mirroring | Paused => Step::To(Paused),
            // Its logs may still diverge.
            Rewinding | Failed => Step::To(Failed),
            Stopping | Stopped => Step::Skip(IS_FINAL),
        })
    })
}

/// Continues the fetches of paused topics, and retries failed ones.
///
/// # Errors
/// The mirror is missing or stopped.
pub fn resume(catalog: &Catalog, name: &str, topics: &[String]) -> Result<Plan, MirrorError> {
    change(catalog, name, topics, Some(Mirroring), |_, _, mirrored| {
        Ok(match (mirrored.state, cause(mirrored)) {
            (Failed, Some(Cause::SourceRecreated)) => Step::Skip("the source has another topic now; use `rewind`"),
            // A higher `delete.retention.ms` would let it pass the gap.
            (Failed, Some(Cause::TombstonesExpired)) => Step::Skip("it has to be copied again; use `rewind`"),
            // Without topic ids, a new topic of that name would be taken for the deleted one.
            (Failed, Some(Cause::SourceDeleted)) if mirrored.source_id.is_nil() => {
                Step::Skip("the source has deleted it; use `rewind` or `failover`")
            }
            (Mirroring | Paused | Failed, _) => Step::To(Mirroring),
            (Rewinding, _) => Step::To(Rewinding),
            (Stopping | Stopped, _) => Step::Skip(IS_FINAL),
        })
    })
}

/// Stops topics that have everything of their source. The caller establishes that; `checked` is the number of partitions
/// for which it has, if it knows.
///
/// # Errors
/// The mirror is missing, or another number of partitions would stop.
pub fn promote(catalog: &Catalog, name: &str, topics: &[String], checked: Option<usize>) -> Result<Plan, MirrorError> {
    let mut stopping = 0;
    let plan = change(catalog, name, topics, Some(Stopped), |_, topic, mirrored| {
        let state = mirrored.state;
        let fix = match state {
            Stopping | Stopped => return Ok(Step::To(state)),
            Mirroring => {
                stopping += topic.partitions.len();
                return Ok(Step::To(Stopping));
            }
            Paused => "resume it first, or use `failover` to keep it as it is",
            Rewinding => "wait until it is mirroring again",
            Failed => "`describe` shows how to fix it; `failover` keeps it as it is",
        };
        Err(TopicError::State { state, fix })
    })?;
    // A repeated request stops nothing.
    let is_unchecked = stopping > 0 && plan.first_error().is_none() && checked.is_some_and(|count| count != stopping);
    if is_unchecked { Err(MirrorError::Unchecked) } else { Ok(plan) }
}

/// Stops topics with whatever they have.
///
/// # Errors
/// The mirror is missing.
pub fn failover(catalog: &Catalog, name: &str, topics: &[String]) -> Result<Plan, MirrorError> {
    change(catalog, name, topics, Some(Stopped), |_, _, mirrored| {
        Ok(Step::To(if mirrored.state.is_final() { mirrored.state } else { Stopping }))
    })
}

/// Discards what failed topics have and their source does not. A diverged topic is truncated. One that has to be copied
/// again is recreated, because a follower that is offline now could not detect that its whole log is obsolete.
///
/// # Errors
/// The mirror is missing.
pub fn rewind(
    catalog: &Catalog,
    surroundings: &Surroundings<'_>,
    name: &str,
    topics: &[String],
    source: &[SourceTopic],
) -> Result<Plan, MirrorError> {
    let source: HashMap<&str, &SourceTopic> = source.iter().map(|topic| (topic.name.as_str(), topic)).collect();
    change(catalog, name, topics, None, |draft, topic, mirrored| {
        let source = source.get(&*topic.name).copied();
        let is_replaced = source.is_some_and(|source| source.id.is_nil() || source.id != mirrored.source_id);
        Ok(match (mirrored.state, cause(mirrored), source) {
            (Rewinding, ..) => Step::To(Rewinding),
            (Failed, Some(Cause::Diverged), _) => {
                draft.push(enter(topic, MirrorTopic { since_ms: surroundings.now_ms, ..mirrored.clone() }, Rewinding));
                Step::Done(Rewinding)
            }
            (Failed, Some(Cause::SourceDeleted), Some(_)) if !is_replaced => {
                Step::Skip("the source has it again; use `resume`")
            }
            (Failed, Some(Cause::TombstonesExpired | Cause::SourceRecreated | Cause::SourceDeleted), source) => {
                let Some(source) = source else {
                    return Ok(Step::Skip("the source does not have it, so this may be the only copy; use `failover`"));
                };
                Follower { draft, surroundings, mirror: name, source }.create(Some(topic))?;
                Step::Done(Mirroring)
            }
            (Failed, ..) => Step::Skip("discarding records would not fix it; `describe` shows the reason"),
            (Mirroring | Paused, ..) => Step::Skip("no divergence from the source was found"),
            (Stopping | Stopped, ..) => Step::Skip(IS_FINAL),
        })
    })
}

/// Checks that it is known what a [`rewind`] of these topics would truncate.
///
/// # Errors
/// A partition of a diverged topic, or one that a failback has adopted, has not been compared with the source yet.
pub fn check_compared(image: &Image, name: &str, topics: &[String]) -> Result<(), MirrorError> {
    let named: BTreeSet<&str> = topics.iter().map(String::as_str).collect();
    for (id, mirrored) in image.mirrors.topics_of(name) {
        let topic = image.topic_by_id(id).filter(|topic| named.is_empty() || named.contains(&*topic.name));
        let Some(topic) = topic else { continue };
        // Its rewind keeps no copy of the tiered records, so the operator has to see all that diverge.
        let has_tiered_divergence =
            tiered::is_enabled(&topic.configs) && mirrored.partitions.iter().any(|it| it.diverged_at.is_some());
        for (index, _) in (0..).zip(&topic.partitions) {
            let is_pending = match (mirrored.state, cause(mirrored)) {
                (Failed, Some(Cause::Diverged)) => !mirrored.partition(index).is_done,
                (Failed, Some(Cause::TombstonesExpired)) => has_tiered_divergence && !mirrored.partition(index).is_done,
                (Mirroring, _) => !mirrored.partition(index).is_matched(),
                _ => false,
            };
            if is_pending {
                return Err(MirrorError::Invalid(format!(
                    "partition {index} of topic {} has not been compared with the source, so it is unknown what a rewind \
                     would delete: retry once it has a leader in both clusters; `jackdaw mirror describe` shows any error",
                    topic.name
                )));
            }
        }
    }
    Ok(())
}

fn cause(mirrored: &MirrorTopic) -> Option<Cause> {
    mirrored.problem.as_ref().map(|problem| problem.cause)
}

/// Applies `decide` to the named topics. Without names it applies to all, and the mirror itself enters state `whole`.
fn change(
    catalog: &Catalog,
    name: &str,
    names: &[String],
    whole: Option<MirrorState>,
    mut decide: impl FnMut(&mut Draft, &TopicImage, &MirrorTopic) -> Result<Step, TopicError>,
) -> Result<Plan, MirrorError> {
    let mirror = find(catalog.image(), name)?;
    let mut draft = Draft::on(catalog);
    if let Some(state) = whole.filter(|state| names.is_empty() && *state != mirror.state) {
        if mirror.state == Stopped {
            return Err(MirrorError::Stopped(name.to_owned()));
        }
        let mirror = Some(Mirror { state, ..mirror.clone() });
        draft.push(vec![Record::MirrorChanged { name: name.to_owned(), mirror }]);
    }
    let mut unmatched: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    for (topic, mirrored) in draft.topics_of(name) {
        if !names.is_empty() && !unmatched.remove(&*topic.name) {
            continue;
        }
        let previous = mirrored.state;
        let result = match decide(&mut draft, &topic, &mirrored) {
            Ok(Step::To(state)) if state == previous => Ok(state),
            Ok(Step::To(state)) => {
                draft.push(enter(&topic, MirrorTopic { overtaken: 0, ..mirrored }, state));
                Ok(state)
            }
            Ok(Step::Done(state)) => Ok(state),
            Ok(Step::Skip(_)) if names.is_empty() => continue,
            Ok(Step::Skip(fix)) => Err(TopicError::State { state: previous, fix }),
            Err(error) => Err(error),
        };
        draft.note(&topic, previous, result.map(Some));
    }
    let mut plan = draft.plan;
    plan.outcomes.extend(unmatched.into_iter().map(|topic| Outcome {
        topic: topic.to_owned(),
        partitions: 0,
        previous: Previous::Missing,
        result: Err(TopicError::Unknown),
    }));
    if plan.first_error().is_some() {
        plan.commands.clear();
    }
    Ok(plan)
}
