//! The settings that decide when a topic's records are deleted, including those that it inherits from its broker.

use std::collections::BTreeMap;
use std::path::Path;

use jackdaw_security::properties;

use crate::files::FileError;

/// Values by the name of their setting.
pub type Settings = BTreeMap<String, String>;

const POLICY: &str = "cleanup.policy";

/// Broker settings, strongest first, each with the factor that converts its unit.
type Synonyms = &'static [(&'static str, i64)];

/// Each topic setting with its default, which is the same in Kafka and Jackdaw.
const SETTINGS: [(&str, &str, Synonyms); 5] = [
    (POLICY, "delete", &[("log.cleanup.policy", 1)]),
    (
        "retention.ms",
        "604800000",
        &[("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)],
    ),
    ("retention.bytes", "-1", &[("log.retention.bytes", 1)]),
    ("delete.retention.ms", "86400000", &[("log.cleaner.delete.retention.ms", 1)]),
    ("min.compaction.lag.ms", "0", &[("log.cleaner.min.compaction.lag.ms", 1)]),
];

/// Reads a `server.properties`.
pub fn read_properties(path: &Path) -> Result<Settings, FileError> {
    let invalid = |reason: String| FileError::new("parse", path)(std::io::Error::other(reason));
    let bytes = std::fs::read(path).map_err(FileError::new("read", path))?;
    let pairs = properties::parse(&bytes).map_err(|error| invalid(error.to_string()))?;
    let settings: Settings = pairs.into_iter().map(|pair| (pair.key, pair.value)).collect();
    for (name, _) in SETTINGS.iter().filter(|(name, ..)| *name != POLICY).flat_map(|(.., synonyms)| *synonyms) {
        if let Some(value) = settings.get(*name).filter(|value| value.trim().parse::<i64>().is_err()) {
            return Err(invalid(format!("{name}={value} is not a number: pass a copy of the file with its value")));
        }
    }
    Ok(settings)
}

/// The values that the topic or its broker sets. `broker` has the layers of the broker's settings, strongest first.
pub(crate) fn configured(topic: Option<&Settings>, broker: &[Option<&Settings>]) -> Settings {
    let inherited = |&(name, factor): &(&str, i64)| {
        let value = broker.iter().flatten().find_map(|layer| layer.get(name))?.trim();
        Some(value.parse::<i64>().map_or_else(|_| value.to_owned(), |it| it.saturating_mul(factor).max(-1).to_string()))
    };
    let values = SETTINGS.iter().filter_map(|(name, _, synonyms)| {
        let own = topic.and_then(|topic| topic.get(*name).cloned());
        Some(((*name).to_owned(), own.or_else(|| synonyms.iter().find_map(inherited))?))
    });
    values.collect()
}

/// Adds the defaults of the missing settings.
pub(crate) fn with_defaults(configured: Settings) -> Settings {
    SETTINGS.iter().map(|(name, default, _)| ((*name).to_owned(), (*default).to_owned())).chain(configured).collect()
}

/// Whether `value` of a setting deletes records that `other` keeps.
pub(crate) fn deletes_more(name: &str, value: &str, other: &str) -> bool {
    if name == POLICY {
        return ["compact", "delete"].iter().any(|policy| value.contains(policy) && !other.contains(policy));
    }
    let limit = |value: &str| value.trim().parse::<u64>().unwrap_or(u64::MAX);
    limit(value) < limit(other)
}

/// Whether a topic with these settings is compacted.
pub fn is_compacted(settings: &Settings) -> bool {
    settings.get(POLICY).is_some_and(|policy| policy.contains("compact"))
}

/// `NAME=VALUE` for each setting.
pub(crate) fn list(settings: &Settings) -> String {
    settings.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}
