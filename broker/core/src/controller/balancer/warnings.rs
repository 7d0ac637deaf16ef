//! What the balancer cannot solve by itself, in words.

use std::sync::Arc;

use super::model::Model;
use crate::controller::log_election::PartitionId;

/// The most partitions that a warning names.
const EXAMPLES: usize = 5;

/// `slow` has the partitions whose moves take long.
pub(super) fn of_cluster(model: &Model<'_>, slow: &[PartitionId]) -> Vec<String> {
    let named = |ids: &[PartitionId]| {
        examples(&Vec::from_iter(
            ids.iter().filter_map(|(id, index)| Some((model.image.topic_by_id(*id)?.name.clone(), *index))),
        ))
    };
    let mut warnings = Vec::new();
    warnings.extend(
        named(slow).map(|it| format!("moving for over an hour: {it}; check the recovery rate and the targets' logs")),
    );
    warnings.extend(
        named(&model.stranded)
            .map(|it| format!("a user is reassigning to a lost broker: {it}; cancel that with --cancel")),
    );
    for id in model.nodes.keys().filter(|id| model.image.is_active(**id) && !model.shedding.contains(id)) {
        let disks = model.loads.disks(model.image, *id).unwrap_or_default();
        let full = disks.iter().filter(|disk| disk.space.excess(model.settings.disk_threshold).is_some());
        warnings.extend(full.map(|disk| format!("{} of broker {id} is above balancer.disk.max.percent", disk.path)));
    }
    warnings
}

pub(super) fn blocked(partitions: &[(Arc<str>, i32)]) -> Option<String> {
    examples(partitions).map(|it| format!("the blocked replicas belong to {it}"))
}

fn examples(partitions: &[(Arc<str>, i32)]) -> Option<String> {
    let names: Vec<_> = partitions.iter().take(EXAMPLES).map(|(topic, index)| format!("{topic}-{index}")).collect();
    match partitions.len() - names.len() {
        _ if names.is_empty() => None,
        0 => Some(names.join(", ")),
        more => Some(format!("{} and {more} more", names.join(", "))),
    }
}
