//! The regular expressions that members subscribe to, and the topics that match them.
//!
//! They are resolved outside the lock, with the permissions of the member whose heartbeat starts the resolution.

mod resolution;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::messages::TopicFilter;
use super::{ConsumerGroup, values};
use crate::group::GroupError;
use crate::group::effects::JobKind;
use crate::group::modern::{Change, Context, Epochs, Part, Topics};
use resolution::Resolution;

/// Each this many matches of an expression against a name add a millisecond to the time between two resolutions.
const MATCHES_PER_MS: usize = 50;
/// The longest such time, which is Kafka's.
const MAX_PAUSE_MS: usize = 10_000;

/// The most distinct expressions of a group, which bounds the time of a resolution.
pub(super) const MAX_PATTERNS: usize = 100;

/// Sorted topic names.
type Names = Arc<[Arc<str>]>;

#[derive(Debug, Default)]
pub(super) struct Regexes {
    by_pattern: BTreeMap<Arc<str>, Entry>,
    /// The image version and the time of the last resolution. `None` after a load.
    resolved: Option<(u64, i64)>,
    /// When the last resolution of all expressions started. `None` after a load, or if a result could not be stored.
    refreshed_ms: Option<i64>,
    /// Whether an expression is new.
    is_incomplete: bool,
    is_resolving: bool,
}

#[derive(Debug, Default)]
struct Entry {
    members: usize,
    /// `None` until it is resolved. The group's [`Topics`] count these while the expression has members.
    topics: Option<Names>,
    /// Why the topics cannot be stored.
    too_large: Option<GroupError>,
}

impl Regexes {
    /// Counts one more or one less member of `pattern`.
    pub(super) fn count(&mut self, pattern: &Arc<str>, is_added: bool, topics: &mut Topics) {
        if pattern.is_empty() {
            return;
        }
        let entry = self.by_pattern.entry(pattern.clone()).or_default();
        entry.members = if is_added { entry.members + 1 } else { entry.members - 1 };
        let names = entry.topics.iter().flat_map(|names| names.iter());
        match (is_added, entry.members) {
            (true, 1) => topics.add(names),
            (false, 0) => topics.remove(names),
            _ => {}
        }
        self.is_incomplete |= entry.topics.is_none();
    }

    /// Checks that the group stays within [`MAX_PATTERNS`] if a member changes its expression from `old` to `new`.
    pub(super) fn check_capacity(&self, new: &str, old: &str) -> Result<(), GroupError> {
        let adds = !new.is_empty() && !self.by_pattern.contains_key(new);
        let removes = self.by_pattern.get(old).is_some_and(|entry| entry.members == 1);
        if adds && !removes && self.by_pattern.len() >= MAX_PATTERNS {
            return Err(GroupError::InvalidRegularExpression(format!(
                "the group has reached the limit of {MAX_PATTERNS} distinct regular expressions; use one of them, or another group"
            )));
        }
        Ok(())
    }

    pub(super) fn drop_if_unused(&mut self, pattern: &Arc<str>, cx: &mut Context) {
        if self.by_pattern.get(pattern).is_some_and(|entry| entry.members == 0) {
            self.by_pattern.remove(pattern);
            cx.write_unchecked([Change::delete(Part::Regex(pattern.clone()))]);
        }
    }

    pub(super) fn patterns(&self) -> Vec<Arc<str>> {
        self.by_pattern.keys().cloned().collect()
    }

    /// Whether the topics of `pattern` are known. An empty pattern has none.
    pub(super) fn is_known(&self, pattern: &str) -> bool {
        pattern.is_empty() || self.by_pattern.get(pattern).is_some_and(|entry| entry.topics.is_some())
    }

    /// Whether the topics of all expressions are known.
    pub(super) fn are_all_known(&self) -> bool {
        self.by_pattern.values().all(|entry| entry.topics.is_some())
    }

    pub(super) fn topics_of(&self, pattern: &str) -> Names {
        self.by_pattern.get(pattern).and_then(|entry| entry.topics.clone()).unwrap_or_default()
    }

    /// Applies a record during a load, before members are counted.
    pub(super) fn replay(&mut self, pattern: &Arc<str>, topics: Option<Names>) {
        self.by_pattern.remove(pattern);
        self.by_pattern
            .extend(topics.map(|topics| (pattern.clone(), Entry { topics: Some(topics), ..Entry::default() })));
    }

    /// Whether resolved expressions may be outdated: the topics changed, or permissions may have, which happens without notice.
    fn is_stale(&self, cx: &Context) -> bool {
        let interval_ms: i64 = cx.broker().consumer_groups.regex_refresh_interval_ms.into();
        self.resolved.is_none_or(|(version, _)| version < cx.topic_list_version)
            || self.refreshed_ms.is_none_or(|at_ms| !(0..interval_ms).contains(&cx.now_ms().saturating_sub(at_ms)))
    }

    fn is_due(&self, cx: &Context) -> bool {
        if self.by_pattern.is_empty() || self.is_resolving {
            return false;
        }
        let Some((_, at_ms)) = self.resolved else { return true };
        if !self.is_incomplete && !self.is_stale(cx) {
            return false;
        }
        let pause_ms = (self.by_pattern.len() * cx.image().topics().len() / MATCHES_PER_MS).min(MAX_PAUSE_MS) as i64;
        !(0..pause_ms).contains(&cx.now_ms().saturating_sub(at_ms))
    }
}

/// Runs the next slice of a resolution. Each slice joins the end of the broker's queue, so groups take turns.
fn offload(resolution: Resolution, cx: &mut Context) {
    cx.offload(
        JobKind::Regex,
        move || resolution.advance(),
        |group: &mut ConsumerGroup, mut resolution: Resolution, cx| {
            resolution.pending.retain(|pattern| group.regexes.by_pattern.contains_key(pattern));
            if resolution.is_finished() {
                group.put_resolved(resolution.image.version, resolution.results, cx);
            } else {
                offload(resolution, cx);
            }
        },
    );
}

impl ConsumerGroup {
    /// Starts a resolution if one is due. Fails if the expression of the member `id` matches more than can be stored.
    pub(super) fn resolve_regexes(
        &mut self,
        id: &str,
        filter: &dyn Fn() -> TopicFilter,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let regexes = &mut self.regexes;
        if regexes.by_pattern.is_empty() {
            return Ok(());
        }
        if regexes.is_due(cx) {
            (regexes.is_resolving, regexes.is_incomplete) = (true, false);
            let (mut patterns, image, filter) = (regexes.patterns(), cx.image().clone(), filter());
            let mut kept = 0;
            if regexes.is_stale(cx) {
                regexes.refreshed_ms = Some(cx.now_ms());
            } else {
                kept = patterns.iter().map(|pattern| regexes.topics_of(pattern).len()).sum();
                patterns.retain(|pattern| !regexes.is_known(pattern));
            }
            offload(Resolution::new(patterns, kept, image, filter), cx);
        }
        let entry = regexes.by_pattern.get(&self.members.find(id)?.1.spec.regex);
        match entry.filter(|entry| entry.topics.is_none()).and_then(|entry| entry.too_large.as_ref()) {
            Some(error) => Err(GroupError::InvalidRegularExpression(format!(
                "the regular expression matches too many topics: {error}; use a narrower one"
            ))),
            None => Ok(()),
        }
    }

    fn put_resolved(&mut self, version: u64, results: Vec<(Arc<str>, Names)>, cx: &mut Context) {
        (self.regexes.is_resolving, self.regexes.resolved) = (false, Some((version, cx.now_ms())));
        let mut is_changed = false;
        self.topics.refresh(cx.image());
        let mut admitted = self.topics.demand();
        for (pattern, names) in results {
            let Some(entry) = self.regexes.by_pattern.get_mut(&pattern) else { continue };
            if entry.topics.as_ref() == Some(&names) {
                continue;
            }
            let affects_target = entry.topics.is_some() || !names.is_empty();
            // The new epoch is written first, so that no prefix of the log has these topics with the old target.
            let next = Epochs { group: self.epochs.group.saturating_add(1), ..self.epochs };
            let record = values::regex(&pattern, &names, version, cx.now_ms());
            let mut demand = admitted;
            for name in names.iter().filter(|name| !self.topics.contains(name)) {
                demand.topics += 1;
                demand.partitions += cx.image().topic(name).map_or(0, |topic| topic.partitions.len());
            }
            let epoch = affects_target.then(|| values::metadata(&next));
            match cx.write_subscription(epoch.into_iter().chain([record]), demand) {
                Ok(()) => {
                    admitted = demand;
                    self.topics.add(names.iter());
                    self.topics.remove(entry.topics.replace(names).unwrap_or_default().iter());
                    is_changed |= affects_target;
                }
                Err(error) if error.is_over_share() || matches!(error, GroupError::RecordTooLarge { .. }) => {
                    if entry.too_large.is_none() {
                        tracing::warn!(group = ?cx.group(), %error, "a regular expression matches too many topics");
                    }
                    entry.too_large = Some(error);
                }
                Err(_) => self.regexes.refreshed_ms = None,
            }
        }
        if is_changed {
            // This stores the same epoch again, with the hash of the new topics.
            self.start_epoch(cx);
        }
    }
}
