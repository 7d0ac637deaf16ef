//! The settings of tiered mirror topics: they are local, but have to agree with those that are copied from the source.

use super::plan::Plan;
use crate::config::remote::ENABLE;
use crate::config::{Config, definition, topic};
use crate::metadata::image::Configs;
use crate::metadata::record::Record;
use crate::metadata::tiered::is_enabled;

const POLICY: &str = "cleanup.policy";
const LIMITS: [&str; 2] = ["retention.ms", "retention.bytes"];

/// Applies `mirror.remote.storage.enable` to the new topics of a plan. It leaves out those that are or may be compacted.
pub fn tier_new_topics(plan: &mut Plan, config: &Config) {
    if !config.mirror_remote_storage_enable {
        return;
    }
    for record in plan.commands.iter_mut().flatten() {
        let Record::TopicCreated { name, configs, .. } = record else { continue };
        if !configs.contains_key(ENABLE) && configs.contains_key(POLICY) {
            let mut tiered = configs.clone();
            tiered.insert(ENABLE.to_owned(), "true".to_owned());
            if fit_local_limits(&mut tiered, |it| topic::validate_all(name, it, config).is_ok()) {
                *configs = tiered;
            }
        }
    }
}

/// Gives a tiered topic the source's retention as a local limit where its own exceeds that. Returns whether it is valid then.
pub(super) fn fit_local_limits(configs: &mut Configs, is_valid: impl Fn(&Configs) -> bool) -> bool {
    let with_limits = |limits: &[&str]| {
        let total = |limit: &str| configs.get(limit).cloned().unwrap_or_else(|| "-2".to_owned());
        configs.clone().into_iter().chain(limits.iter().map(|it| (format!("local.{it}"), total(it)))).collect()
    };
    let choices = [&LIMITS[..0], &LIMITS[..1], &LIMITS[1..], &LIMITS].into_iter().filter(|_| is_enabled(configs));
    choices.map(with_limits).find(is_valid).map(|fitted| *configs = fitted).is_some()
}

/// Whether the source compacts a topic that is tiered here.
pub(super) fn conflicts_with_compaction(configs: &Configs) -> bool {
    is_enabled(configs) && configs.get(POLICY).is_some_and(|policy| definition::list(policy).contains(&"compact"))
}

/// Replaces compaction with unlimited retention, which also keeps each key's latest value after a failover.
pub(super) fn keep_all_records(configs: &mut Configs) {
    configs.insert(POLICY.to_owned(), "delete".to_owned());
    configs.extend(LIMITS.map(|limit| (limit.to_owned(), "-1".to_owned())));
}
