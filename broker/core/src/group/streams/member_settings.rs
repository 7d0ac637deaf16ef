//! The settings that a member receives or must match, from version 1 of StreamsGroupHeartbeat on.

use super::topology::KeyValue;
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
        let config = cx.broker().streams_groups.of_members(cx.overrides());
        let mut missing_tags = config.rack_aware_assignment_tags;
        missing_tags.retain(|key| tags.iter().all(|tag| *tag.key != **key));
        MemberSettings {
            task_offset_interval_ms: config.task_offset_interval_ms,
            acceptable_recovery_lag: config.acceptable_recovery_lag,
            missing_tags,
        }
    }
}
