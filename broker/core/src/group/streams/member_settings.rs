//! The settings that a member receives or must match, from version 1 of StreamsGroupHeartbeat on.

use super::topology::KeyValue;
use crate::config::definition;
use crate::group::modern::Context;

/// The group's effective settings for one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberSettings {
    /// How often it reports its task offsets.
    pub task_offset_interval_ms: i32,
    /// The lag up to which a task counts as caught up.
    pub acceptable_recovery_lag: i64,
    /// The required client tags that it lacks.
    pub missing_tags: Vec<String>,
}

impl MemberSettings {
    pub(super) fn new(tags: &[KeyValue], cx: &Context) -> MemberSettings {
        let text = |name: &str| {
            let own = cx.group_setting(name.trim_start_matches("group."));
            own.or_else(|| cx.broker().values.effective(name)).unwrap_or_default()
        };
        // The values were validated when they were set.
        let interval_ms: i32 = text("group.streams.task.offset.interval.ms").parse().unwrap_or(0);
        let min_interval_ms: i32 = text("group.streams.min.task.offset.interval.ms").parse().unwrap_or(0);
        let mut missing = definition::list(text("group.streams.rack.aware.assignment.tags"));
        missing.retain(|key| tags.iter().all(|tag| *tag.key != **key));
        MemberSettings {
            task_offset_interval_ms: interval_ms.max(min_interval_ms),
            acceptable_recovery_lag: text("group.streams.acceptable.recovery.lag").parse().unwrap_or(-1),
            missing_tags: missing.into_iter().map(str::to_owned).collect(),
        }
    }
}
