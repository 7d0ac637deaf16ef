//! The stored form of the default `min.insync.replicas`, which a topic gets with its three default replicas. Pure.
//!
//! The default is stored among the topic's own configs, so that leaders and elections apply it like any override. But it must
//! be distinguishable from an operator's value: DescribeConfigs reports it as a default, so that no tool copies or resets it,
//! and it ends when an operator sets a cluster-wide minimum.
//!
//! The origin of a value is in its spelling. Nodes of every release parse all spellings as the same number, so they agree on
//! the eligible replicas during a rolling upgrade, and after a rollback. Clients see only the number.
//!
//! | stored | in a topic's configs | in the cluster's configs |
//! |---|---|---|
//! | `002` | the default | |
//! | `+0N` | an operator's N, which overrides the default until it is deleted | `+01` is an operator's 1 |
//! | `N` | an operator's N, in a topic without the default | an operator's N; but every new cluster stores a plain 1 |

use super::alter::Settings;

/// The name of the setting.
pub const MIN_ISR: &str = "min.insync.replicas";

const DEFAULT: &str = "002";
const OVERRIDE_PREFIX: &str = "+0";

/// The minimum in these configs, whatever its origin is.
pub fn value(configs: &Settings) -> Option<i32> {
    configs.get(MIN_ISR)?.trim().parse().ok()
}

/// Whether a topic's minimum is the default, and not an operator's value.
pub fn is_in_effect(topic: &Settings) -> bool {
    topic.get(MIN_ISR).is_some_and(|stored| stored == DEFAULT)
}

/// Whether a topic has the default, which an operator's value may override.
fn has_default(topic: &Settings) -> bool {
    is_in_effect(topic) || topic.get(MIN_ISR).is_some_and(|stored| stored.starts_with(OVERRIDE_PREFIX))
}

fn store_as_override(configs: &mut Settings, minimum: i32) {
    configs.insert(MIN_ISR.to_owned(), format!("{OVERRIDE_PREFIX}{minimum}"));
}

/// Gives a topic the default. A minimum that it already has overrides that, and an invalid one is left for validation to reject.
pub fn add(topic: &mut Settings) {
    if !topic.contains_key(MIN_ISR) {
        topic.insert(MIN_ISR.to_owned(), DEFAULT.to_owned());
    } else if let Some(minimum) = value(topic).filter(|minimum| *minimum > 0 && !is_in_effect(topic)) {
        store_as_override(topic, minimum);
    }
}

/// A topic's configs without the default, or `None` if it has none. An operator's minimum stays.
pub fn removed(topic: &Settings) -> Option<Settings> {
    let minimum = value(topic).filter(|_| has_default(topic))?;
    let mut configs = topic.clone();
    if is_in_effect(topic) {
        configs.remove(MIN_ISR);
    } else {
        configs.insert(MIN_ISR.to_owned(), minimum.to_string());
    }
    Some(configs)
}

/// Completes a client's change of a topic's configs from `before` to `after`: no such change removes the default.
pub fn keep(before: &Settings, after: &mut Settings) {
    if has_default(before) {
        add(after);
    }
}

/// Whether the cluster's configs have a minimum that an operator chose, and not the 1 that every new cluster stores.
pub fn is_set_for_cluster(cluster: &Settings) -> bool {
    cluster.get(MIN_ISR).is_some_and(|stored| stored.trim() != "1")
}

/// Completes a client's change of the cluster's configs, so that [`is_set_for_cluster`] recognizes an operator's 1.
/// `is_named` is whether an incremental request names the setting: a request that replaces all configs only repeats the stored 1.
pub fn mark_for_cluster(before: &Settings, after: &mut Settings, is_named: bool) {
    if value(after) == Some(1) && (is_named || is_set_for_cluster(before)) {
        store_as_override(after, 1);
    }
}

#[cfg(test)]
mod tests;
