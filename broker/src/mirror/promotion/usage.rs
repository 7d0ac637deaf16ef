//! Finds the clients that still use a topic at the source, from what the local brokers report. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_protocol::messages::AlterMirrorRequest;
use jackdaw_protocol::messages::describe_mirrors_response::DescribedMirror;
use jackdaw_protocol::pattern;

/// The most groups that the reason of one topic names.
const MAX_NAMED_GROUPS: usize = 10;

/// A group's name, and whether its topics are unknown.
type Group<'a> = (&'a str, bool);

/// The use of the source that a promotion accepts.
pub(crate) struct Conditions {
    /// For how long each partition must have had no direct write.
    quiet_ms: i64,
    /// Patterns of the groups that may keep running at the source.
    pub(super) left_groups: Vec<String>,
}

impl Conditions {
    pub(crate) fn of(request: &AlterMirrorRequest) -> Conditions {
        Conditions {
            quiet_ms: request.quiet_ms,
            left_groups: request.left_groups.iter().map(ToString::to_string).collect(),
        }
    }

    /// Each reason for which a topic is in use, with the name of the topic.
    pub(super) fn obstacles<'a>(&self, reports: &'a [DescribedMirror]) -> Vec<(&'a str, String)> {
        let (mut quiet, mut groups) =
            (BTreeMap::<&str, (i64, bool)>::new(), BTreeMap::<&str, BTreeSet<Group<'_>>>::new());
        let mut all = BTreeSet::new();
        for topic in reports.iter().flat_map(|mirror| &mirror.topics) {
            all.insert(&topic.name);
            for partition in topic.partitions.iter().filter(|it| it.quiet_ms.max(0) < self.quiet_ms) {
                let found = (partition.quiet_ms, partition.has_direct_write);
                quiet.entry(&topic.name).and_modify(|shortest| *shortest = found.min(*shortest)).or_insert(found);
            }
        }
        for group in reports.iter().flat_map(|mirror| &mirror.active_groups).filter(|it| it.has_source_members) {
            if !self.left_groups.iter().any(|left| pattern::matches(left, &group.name)) {
                for topic in group.topics.iter().chain(all.iter().copied().filter(|_| group.topics.is_empty())) {
                    groups.entry(topic).or_default().insert((&group.name, group.topics.is_empty()));
                }
            }
        }
        let writers = quiet.into_iter().map(|(topic, found)| (topic, self.writer_reason(found)));
        groups.into_iter().map(|(topic, names)| (topic, group_reason(&names))).chain(writers).collect()
    }

    fn writer_reason(&self, (quiet_ms, has_direct_write): (i64, bool)) -> String {
        let (seconds, wanted) = (quiet_ms / 1000, self.quiet_ms.unsigned_abs().div_ceil(1000));
        match has_direct_write {
            _ if quiet_ms < 0 => "a leader has not reported when the source was last written".to_owned(),
            true => format!("a producer wrote to the source {seconds} s ago, and --quiet is {wanted} s"),
            false => format!("the source has been watched for writes for {seconds} s, and --quiet is {wanted} s"),
        }
    }
}

fn group_reason(names: &BTreeSet<Group<'_>>) -> String {
    let others = names.len().saturating_sub(MAX_NAMED_GROUPS);
    let more = if others == 0 { String::new() } else { format!(" and {others} more") };
    let named = Vec::from_iter(names.iter().take(MAX_NAMED_GROUPS).map(|(name, _)| format!("{name:?}"))).join(", ");
    let subject = if names.len() == 1 { format!("group {named} has") } else { format!("groups {named}{more} have") };
    let why = match names.iter().any(|(_, has_unknown_topics)| *has_unknown_topics) {
        true => " (a group without offsets, such as Connect's workers, counts for every topic)",
        false => "",
    };
    format!("{subject} members at the source{why}: move or stop them, or pass --leave-group")
}
