//! Reports replication throttles that outlast their reassignment. Kafka's tool removes them only with `--verify`.

use jackdaw_client::escape;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::health::examples;

/// The topic configs that list the throttled replicas.
pub(super) const LISTS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
/// The broker settings with the rate for each of those lists. A list has no effect without its rate.
pub(super) const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    if facts.status.moving != Some(0) {
        return Vec::new();
    }
    let (mut topics, mut rates) = (Vec::new(), Vec::new());
    for (list, name) in LISTS.into_iter().zip(RATES) {
        let limits = facts.broker_configs.iter().filter_map(|(id, values)| Some((values.number(name)?, id)));
        let Some((rate, id)) = limits.min().filter(|(rate, _)| *rate < i64::MAX) else { continue };
        let throttled =
            facts.configs.iter().filter(|(_, values)| values.0.get(list).is_some_and(|it| !it.trim().is_empty()));
        let throttled = Vec::from_iter(throttled.map(|(topic, _)| topic.clone()));
        rates.extend((!throttled.is_empty()).then(|| format!("{name}={rate} on broker {id}")));
        topics.extend(throttled);
    }
    topics.sort_unstable();
    topics.dedup();
    let Some(first) = topics.first() else { return Vec::new() };
    let finding = Finding::new(
        Severity::Warning,
        "forgotten-throttle",
        "replication is throttled, but no partition is being reassigned",
    )
    .with_evidence(format!("{} applies to {}", rates.join(" and "), examples(&topics)))
    .with_consequence(
        "A follower that has fallen behind catches up slowly, so its partitions stay under-replicated for longer.",
    )
    .with_fix(
        "Run this command for each topic, or `kafka-reassign-partitions.sh --verify` with the reassignment's file.",
    )
    .with_command(format!("jackdaw topic alter -d {} -d {} {}", LISTS[0], LISTS[1], escape::last_argument(first)));
    vec![finding]
}
