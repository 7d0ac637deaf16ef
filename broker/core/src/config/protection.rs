//! `deletion.protection.enable`: the requests that a protected topic rejects, from every principal.
//!
//! Each leader applies retention with its own defaults, unless the others would keep the records, so a change is compared on each registered broker. A broker's file, and
//! what a mirror copies from its source, are not requests, and are not checked.

use super::alter::Settings;
use super::table::DELETION_PROTECTION as ENABLE;
use super::values::{Given, Origin, Values};
use super::{Config, ConfigError, TopicConfig, internal_topics, schemas, table, topic};
use crate::metadata::image::{Image, TopicImage};

/// Whether a topic may keep fewer records with the second configs than with the first.
type KeepsFewer = fn(&TopicConfig, &TopicConfig) -> bool;

/// A limit that the cleanup policy does not use may change, because the policy cannot begin to use it.
const RULES: [(&str, KeepsFewer); 11] = [
    ("remote.storage.enable", |old, new| old.remote.enabled && !new.remote.enabled),
    ("cleanup.policy", |old, new| (new.delete && !old.delete) || (new.compact && !old.compact)),
    ("retention.ms", |old, new| new.delete && limit(new.retention_ms) < limit(old.retention_ms)),
    ("retention.bytes", |old, new| new.delete && limit(new.retention_bytes) < limit(old.retention_bytes)),
    (table::RETENTION_FROM_ARRIVAL, |old, new| {
        new.delete && new.retention_ms >= 0 && old.retention_from_arrival && !new.retention_from_arrival
    }),
    ("delete.retention.ms", |old, new| new.compact && new.delete_retention_ms < old.delete_retention_ms),
    ("min.compaction.lag.ms", |old, new| new.compact && new.min_compaction_lag_ms < old.min_compaction_lag_ms),
    ("max.compaction.lag.ms", |old, new| new.compact && new.max_compaction_lag_ms < old.max_compaction_lag_ms),
    (table::RETENTION_HOLD_GROUPS, |old, new| {
        old.retention_hold_groups.iter().any(|group| !new.retention_hold_groups.contains(group))
    }),
    (table::RETENTION_HOLD_MAX_MS, |old, new| {
        !old.retention_hold_groups.is_empty() && new.retention_hold_max_ms < old.retention_hold_max_ms
    }),
    (table::RETENTION_HOLD_MAX_BYTES, |old, new| {
        !old.retention_hold_groups.is_empty() && new.retention_hold_max_bytes < old.retention_hold_max_bytes
    }),
];

/// A negative limit is none.
fn limit(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(u64::MAX)
}

/// The broker settings that the rules depend on. A broker reports them in its registration.
pub(super) fn inherited_settings() -> impl Iterator<Item = &'static str> {
    RULES.into_iter().flat_map(|(key, _)| table::topic_synonyms(key)).map(|synonym| synonym.name)
}

pub fn is_enabled(configs: &Settings) -> bool {
    configs.get(ENABLE).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
}

/// Checks that a client may delete the topic or its records. The error is a message with the fix.
pub fn check_deletion(topic: &TopicImage) -> Result<(), String> {
    if schemas::is_managed(&topic.configs) {
        return Err(schemas::PROTECTED.to_owned());
    }
    if is_enabled(&topic.configs) { Err(message(topic, "it and its records cannot be deleted")) } else { Ok(()) }
}

/// Checks a request that replaces all configs of a topic: its client may not know of the protection.
pub fn check_replacement(topic: &TopicImage, after: &Settings) -> Result<(), ConfigError> {
    if is_enabled(&topic.configs) && !after.contains_key(ENABLE) {
        return Err(rejection(topic, ENABLE, "a request that replaces all configs must include that one"));
    }
    Ok(())
}

/// Checks the change of a topic's own configs to `after`. `node` is the configuration of this node.
pub fn check_topic(image: &Image, node: &Config, topic: &TopicImage, after: &Settings) -> Result<(), ConfigError> {
    let before = &topic.configs;
    schemas::check_topic(&topic.name, before, after)?;
    internal_topics::check_topic(&topic.name, before, after)?;
    if !is_enabled(before) {
        return Ok(());
    }
    if !is_enabled(after) {
        let other = before.keys().chain(after.keys()).find(|key| *key != ENABLE && before.get(*key) != after.get(*key));
        return other
            .map_or(Ok(()), |key| Err(rejection(topic, key, &format!("{key} cannot change together with it"))));
    }
    for (id, file) in files(image, node) {
        let values = layered(&file, &image.cluster_configs, image.broker_configs.get(&id));
        if let Some((key, change)) = shortened((before, &values), (after, &values)) {
            return Err(rejection(topic, key, &format!("its {key} cannot change {change}, which may delete records")));
        }
    }
    Ok(())
}

/// Checks the change of the dynamic configs of one broker, or of all, to `after`.
pub fn check_defaults(image: &Image, node: &Config, broker: Option<i32>, after: &Settings) -> Result<(), ConfigError> {
    for (id, file) in files(image, node).filter(|(id, _)| broker.is_none_or(|broker| broker == *id)) {
        let (all, own) = (&*image.cluster_configs, image.broker_configs.get(&id));
        let old = layered(&file, all, own);
        let new = if broker.is_some() { layered(&file, all, Some(after)) } else { layered(&file, after, own) };
        if inherited_settings().all(|name| old.given(name) == new.given(name)) {
            continue;
        }
        for topic in image.topics().filter(|topic| is_enabled(&topic.configs)) {
            if let Some((key, change)) = shortened((&topic.configs, &old), (&topic.configs, &new)) {
                let consequence = format!(
                    "the {key} that it inherits on broker {id} cannot change {change}, which may delete records. Set \
                     {key} on the topic first"
                );
                return Err(rejection(topic, key, &consequence));
            }
        }
    }
    Ok(())
}

/// The topic's configs on a registered broker. Of that broker's file, only the settings that can delete records are known.
pub fn config_on(image: &Image, broker: i32, topic: &TopicImage) -> Option<TopicConfig> {
    let file = &image.brokers.get(&broker)?.registration.settings;
    Some(TopicConfig::read(&topic.configs, &layered(file, &image.cluster_configs, image.broker_configs.get(&broker))))
}

/// The same for a topic without configs of its own.
pub fn defaults_on(image: &Image, broker: i32) -> Option<TopicConfig> {
    let file = &image.brokers.get(&broker)?.registration.settings;
    Some(TopicConfig::from_values(&layered(file, &image.cluster_configs, image.broker_configs.get(&broker))))
}

/// Whether the retention holds of a topic may keep fewer records with the second configs.
pub(crate) fn shortens_hold(old: &TopicConfig, new: &TopicConfig) -> bool {
    RULES.into_iter().any(|(key, keeps_fewer)| key.starts_with("retention.hold.") && keeps_fewer(old, new))
}

/// Each broker with its static settings; this node, until a broker has registered.
fn files(image: &Image, node: &Config) -> impl Iterator<Item = (i32, Settings)> {
    let own = image.brokers.is_empty().then(|| (node.node_id, node.tied_to_dynamic()));
    image.brokers.iter().map(|(id, known)| (*id, known.registration.settings.clone())).chain(own)
}

fn layered(file: &Settings, all: &Settings, own: Option<&Settings>) -> Values {
    let fixed =
        |(name, value): (&String, &String)| (name.clone(), Given { value: value.clone(), origin: Origin::Default });
    Values {
        fixed: file.iter().map(fixed).collect(),
        dynamic_default: all.clone(),
        dynamic: own.cloned().unwrap_or_default(),
    }
}

/// The first config by which a topic may keep fewer records, and its change in words.
fn shortened(old: (&Settings, &Values), new: (&Settings, &Values)) -> Option<(&'static str, String)> {
    let [before, after] = [old, new].map(|(own, broker)| TopicConfig::read(own, broker));
    let (key, _) = RULES.into_iter().find(|(_, keeps_fewer)| keeps_fewer(&before, &after))?;
    let [from, to] = [old, new].map(|(own, broker)| topic::effective(key, own, broker).unwrap_or_default());
    Some((key, format!("from '{from}' to '{to}'")))
}

fn rejection(topic: &TopicImage, key: &str, consequence: &str) -> ConfigError {
    ConfigError::new(key, None, message(topic, consequence))
}

fn message(topic: &TopicImage, consequence: &str) -> String {
    let name = &topic.name;
    format!(
        "Topic {name} has {ENABLE}=true, so {consequence}. To remove the protection, change only that config: jackdaw \
         topic alter {name} --config {ENABLE}=false"
    )
}

#[cfg(test)]
mod tests;
