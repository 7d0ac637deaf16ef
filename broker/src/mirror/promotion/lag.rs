//! Compares the ends of the local logs, as their leaders report them, with the source's. Pure.

use std::collections::{BTreeMap, HashMap};

use jackdaw_protocol::messages::describe_mirrors_response::{DescribedMirror, DescribedMirrorPartition};

use super::Ends;

/// Where a local log must end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// Exactly where the source's did.
    Reached,
    /// There or later, because forwarded writes continue.
    Passed,
}

/// The topics that miss the goal, with the reasons.
pub(super) fn lagging(ends: &Ends, reports: &[DescribedMirror], goal: Goal) -> BTreeMap<String, String> {
    let topics = reports.iter().flat_map(|mirror| &mirror.topics);
    let partitions = topics.flat_map(|topic| topic.partitions.iter().map(|it| ((topic.name.as_str(), it.index), it)));
    let (local, mut reasons) = (partitions.collect::<HashMap<_, _>>(), BTreeMap::new());
    for (name, ends) in ends {
        let mut lags =
            (0..).zip(ends).filter_map(|(index, end)| lag(index, *end, local.get(&(name, index)).copied(), goal));
        if let Some(first) = lags.next() {
            let reason = match lags.count() {
                0 => first,
                others => format!("{first}; {others} more partitions are incomplete"),
            };
            reasons.insert(name.to_string(), reason);
        }
    }
    reasons
}

/// Why a local partition is not a complete copy of one that ends at `end`.
fn lag(index: i32, end: i64, local: Option<&DescribedMirrorPartition>, goal: Goal) -> Option<String> {
    let Some(local) = local else { return Some(format!("partition {index} has no leader")) };
    let error = local.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
    let is_met = |offset: i64| offset == end || (goal == Goal::Passed && offset > end);
    if !is_met(local.end_offset) {
        let cause = if local.end_offset > end { ", so it is still written there, or has diverged" } else { "" };
        Some(format!(
            "partition {index} ends at offset {} here, and at {end} at the source{cause}{error}",
            local.end_offset
        ))
    } else {
        // Logs that have diverged may end at the same offset. Only a fetch detects that.
        let is_compared = is_met(local.source_high_watermark) && local.error.is_none();
        (!is_compared).then(|| format!("partition {index} has not been compared with the source yet{error}"))
    }
}
