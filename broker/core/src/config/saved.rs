//! The settings of a broker that the metadata lacks, as it saves them in the bucket for a restore. Pure.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::alter::Settings;
use super::broker::Config;
use super::topic::TopicConfig;
use super::values::Values;
use super::{authorization, memory, table};

/// Settings that identify a node or its place, and so differ on any replacement. Each entry is a prefix.
const OF_ONE_NODE: &[&str] = &[
    "advertised.listeners",
    "broker.id",
    "broker.rack",
    "cluster.id",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "listeners",
    "log.dirs",
    "metadata.log.dir",
    "metrics.listener",
    "node.id",
    "process.roles",
    "remote.log.storage.",
];

/// The settings of one broker, without those that may hold a secret. It is stored as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedSettings {
    #[serde(rename = "static")]
    fixed: Settings,
    /// The dynamic settings of this broker alone.
    dynamic: Settings,
}

/// A static setting that a restore changes. A missing value is unset and has no default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Difference {
    pub name: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

fn is_saved(name: &str) -> bool {
    let is_of_one_node = name == "log.dir" || OF_ONE_NODE.iter().any(|prefix| name.starts_with(prefix));
    authorization::SETTINGS.contains(&name) || !(is_of_one_node || table::may_be_secret(name))
}

impl SavedSettings {
    /// The settings to save of a broker with this configuration.
    pub fn of(config: &Config) -> SavedSettings {
        let fixed = config.values.fixed.iter().map(|(name, given)| (name.clone(), given.value.trim().to_owned()));
        let mut saved = SavedSettings { fixed: fixed.collect(), dynamic: config.values.dynamic.clone() };
        saved.fixed.retain(|name, _| is_saved(name) && memory::scaled_default(&config.values, name).is_none());
        saved.dynamic.retain(|name, _| is_saved(name));
        saved
    }

    /// Whether the broker enforced ACLs.
    pub fn has_authorizer(&self) -> bool {
        self.fixed.get(authorization::CLASS).is_some_and(|class| !class.is_empty())
    }

    fn static_value(&self, name: &str) -> Option<String> {
        self.fixed.get(name).cloned().or_else(|| Values::def(name)?.default.map(str::to_owned))
    }

    fn topic_defaults(&self, cluster_configs: &Settings) -> TopicConfig {
        let mut dynamic_default = self.fixed.clone();
        dynamic_default.extend(cluster_configs.clone());
        TopicConfig::from_values(&Values { dynamic_default, dynamic: self.dynamic.clone(), ..Values::default() })
    }
}

/// The static settings in which `config` differs from any of `brokers`, by name.
pub fn differences(brokers: &[SavedSettings], config: &Config) -> Vec<Difference> {
    let (new, mut found) = (SavedSettings::of(config), BTreeSet::new());
    for old in brokers {
        for name in old.fixed.keys().chain(new.fixed.keys()) {
            let (before, after) = (old.static_value(name), new.static_value(name));
            if before != after {
                found.insert(Difference { name: name.clone(), before, after });
            }
        }
    }
    found.into_iter().collect()
}

/// The retention that a tiered topic inherited from `brokers`, as topic configs. Where they differ, the value that keeps
/// the most records applies. If none is known, only `cluster_configs` limit the retention.
pub fn inherited_retention(brokers: &[SavedSettings], cluster_configs: &Settings) -> Settings {
    inherited(brokers, cluster_configs, false)
}

/// The same for a topic with a backup, which may have inherited compaction and the backup itself.
pub fn inherited_by_backups(brokers: &[SavedSettings], cluster_configs: &Settings) -> Settings {
    let mut settings = inherited(brokers, cluster_configs, true);
    settings.insert(super::remote::BACKUP.to_owned(), true.to_string());
    settings
}

fn inherited(brokers: &[SavedSettings], cluster_configs: &Settings, may_compact: bool) -> Settings {
    let unlimited = [("log.retention.ms".to_owned(), "-1".to_owned())].into();
    let unknown = [SavedSettings { fixed: unlimited, ..SavedSettings::default() }];
    let brokers = if brokers.is_empty() { &unknown[..] } else { brokers };
    let defaults: Vec<TopicConfig> = brokers.iter().map(|broker| broker.topic_defaults(cluster_configs)).collect();
    let highest = |limit: fn(&TopicConfig) -> i64| {
        defaults.iter().map(limit).max_by_key(|limit| (*limit < 0, *limit)).unwrap_or(-1).max(-1).to_string()
    };
    let policy = match (may_compact && defaults.iter().all(|it| it.compact), defaults.iter().all(|it| it.delete)) {
        (true, true) => "compact,delete",
        (true, false) => "compact",
        (false, true) => "delete",
        (false, false) => "",
    };
    Settings::from([
        ("cleanup.policy".to_owned(), policy.to_owned()),
        ("retention.bytes".to_owned(), highest(|config| config.retention_bytes)),
        ("retention.ms".to_owned(), highest(|config| config.retention_ms)),
    ])
}

#[cfg(test)]
mod tests;
