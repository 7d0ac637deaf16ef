//! Which changes of configs may delete existing records, and how many.

mod count;

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use jackdaw_client::{Client, RESOURCE_BROKER, human};

use crate::settings::{self, Resource, Setting};
use crate::survey::Survey;
use crate::tiering;

/// The topic config that rejects deletions and a shorter retention.
pub const PROTECTION: &str = "deletion.protection.enable";
const BACKUP: &str = "remote.backup.enable";
const BACKUP_DEFAULT: &str = "log.remote.backup.enable";
/// The broker configs that keep records which no request counts: discarded ones, deleted topics, and those that a restore holds.
const SAFEGUARDS: [&str; 3] =
    ["log.discarded.retention.ms", "log.discarded.max.disk.percent", "log.deletion.hold.until.ms"];

/// Those of these topics that are protected, as far as the principal may describe their configs. Each has a message with the fix.
pub async fn protected(client: &Client, topics: &[&str]) -> BTreeMap<String, String> {
    let configs = settings::of_topics(&Survey::new(client), topics, &[PROTECTION]).await;
    let protected = configs.into_iter().filter(|(_, values)| values.0.get(PROTECTION).is_some_and(|it| it == "true"));
    let message = |name: &str| format!("Topic {name} is protected. Alter it to set {PROTECTION}=false first.");
    protected.map(|(name, _)| (name.clone(), message(&name))).collect()
}

/// The resource whose configs change.
#[derive(Debug, Clone, Copy)]
pub enum Scope<'a> {
    Topic(&'a str),
    Broker(i32),
    AllBrokers,
}

/// A config and its new value, or `None` for its default.
type Change<'a> = (&'a str, Option<&'a str>);

fn changes<'a>(set: &'a [(String, String)], unset: &'a [String]) -> Vec<Change<'a>> {
    let set = set.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
    set.chain(unset.iter().map(|key| (key.as_str(), None))).collect()
}

/// A negative limit is none.
fn limit(value: &str) -> u64 {
    value.trim().parse::<i64>().map_or(0, |it| u64::try_from(it).unwrap_or(u64::MAX))
}

/// Whether changing a config of a topic, or its default in a broker, may delete records. `before` is `None` if it is
/// unknown. `after` is `None` for the default, whose value is unknown too. A limit that is no number deletes nothing,
/// because brokers reject it.
pub fn may_delete_records(key: &str, before: Option<&str>, after: Option<&str>) -> bool {
    let has_more = |list: &str, other: &str| {
        list.split(',').map(str::trim).any(|entry| !entry.is_empty() && !other.split(',').any(|it| it.trim() == entry))
    };
    let is_true = |value: &str| value.eq_ignore_ascii_case("true");
    match key.trim_start_matches("log.").trim_start_matches("cleaner.") {
        "retention.ms"
        | "retention.bytes"
        | "retention.hold.max.ms"
        | "retention.hold.max.bytes"
        | "delete.retention.ms"
        | "deletion.hold.until.ms"
        | "discarded.retention.ms"
        | "discarded.max.disk.percent"
        | "max.compaction.lag.ms"
        | "min.compaction.lag.ms" => after
            .is_none_or(|after| after.trim().parse::<i64>().is_ok() && limit(after) < before.map_or(u64::MAX, limit)),
        "cleanup.policy" => after.is_none_or(|after| has_more(after, before.unwrap_or_default())),
        "retention.hold.groups" => before.is_none_or(|before| has_more(before, after.unwrap_or_default())),
        "remote.storage.enable" | "retention.arrival.time.enable" => {
            before.is_none_or(is_true) && !after.is_some_and(is_true)
        }
        _ => false,
    }
}

/// What a change of configs does to existing records.
#[derive(Debug, Default)]
pub struct Impact {
    /// One for each config that may delete records, and then the counts.
    pub warnings: Vec<String>,
    /// Whether it deletes at least one record, or an unknown number.
    pub deletes_records: bool,
}

/// The impact of these changes. It reads the current values, so it must precede them. If they cannot be read, it assumes the worst.
pub async fn impact(client: &Client, scope: Scope<'_>, set: &[(String, String)], unset: &[String]) -> Impact {
    let (changes, mut impact) = (changes(set, unset), Impact::default());
    if deletes_backups(client, scope, &changes).await {
        impact.warnings.push("the change may delete existing backups".to_owned());
        impact.deletes_records = true;
    }
    let risky = Vec::from_iter(changes.iter().filter(|&&(key, after)| may_delete_records(key, None, after)));
    if risky.is_empty() {
        return impact;
    }
    let of = match scope {
        Scope::Topic(name) => Resource::Topic(name),
        Scope::Broker(id) => Resource::Broker(id),
        // Only a single broker reports effective values. The count covers the others.
        Scope::AllBrokers => Resource::Broker(client.nodes().await.unwrap_or_default().first().copied().unwrap_or(-1)),
    };
    let current = settings::describe(client, of).await.unwrap_or_default();
    let mut needs_count = false;
    for &(key, after) in risky {
        let warning = warning(&current, key, after);
        if SAFEGUARDS.contains(&key) {
            impact.deletes_records |= warning.is_some();
        } else {
            needs_count |= warning.is_some() || matches!(scope, Scope::AllBrokers);
        }
        impact.warnings.extend(warning);
    }
    if needs_count {
        let count = count::count(client, scope, &changes).await;
        impact.warnings.extend(count.by_retention().map(|it| format!("the shorter retention will delete {it}")));
        impact.warnings.extend(count.by_other_configs().map(|it| format!("the change may delete {it}")));
        impact.deletes_records |= !count.is_zero();
    }
    impact
}

/// Brokers delete a backup once it is disabled explicitly: for its topic, or else for all brokers.
async fn deletes_backups(client: &Client, scope: Scope<'_>, changes: &[Change<'_>]) -> bool {
    let is_false = |value: &str| value.trim().eq_ignore_ascii_case("false");
    let (key, topic) = match scope {
        Scope::Topic(name) => (BACKUP, Some(name)),
        Scope::AllBrokers => (BACKUP_DEFAULT, None),
        Scope::Broker(_) => return false,
    };
    let is_disabled = match changes.iter().find(|(changed, _)| *changed == key) {
        Some((_, Some(value))) => is_false(value),
        Some((_, None)) if topic.is_some() => {
            client.configs(RESOURCE_BROKER, "", None).await.ok().is_none_or(|defaults| {
                defaults
                    .iter()
                    .any(|it| it.name.as_str() == BACKUP_DEFAULT && it.value.as_deref().is_some_and(is_false))
            })
        }
        _ => false,
    };
    if !is_disabled {
        return false;
    }
    let Ok(nodes) = client.nodes().await else { return true };
    let tiering = tiering::describe(client, &nodes, topic.as_slice()).await;
    let reported = tiering.reports.values().flat_map(|report| &report.topics);
    let mut affected = reported.filter(|it| topic.is_none_or(|name| it.name.as_str() == name));
    !tiering.unknown.is_empty() || affected.any(|it| it.backup_target_ms >= 0 || !it.downloading.is_empty())
}

/// What a shorter retention by time or size will delete, such as `up to 3 of 5 records, in topic orders`. `None` if these
/// changes shorten that of no topic that the principal may describe.
pub fn deleted_records<'a>(
    client: &'a Client,
    scope: Scope<'a>,
    set: &'a [(String, String)],
    unset: &'a [String],
) -> BoxFuture<'a, Option<String>> {
    let changes = changes(set, unset);
    Box::pin(async move {
        if !changes.iter().any(|&(key, after)| may_delete_records(key, None, after)) {
            return None;
        }
        count::count(client, scope, &changes).await.by_retention()
    })
}

fn warning(current: &[Setting], key: &str, after: Option<&str>) -> Option<String> {
    let find = |key: &str| current.iter().find(|setting| setting.key == key);
    if after.is_none() && find(key).is_some_and(|setting| !setting.source.starts_with("DYNAMIC_")) {
        return None;
    }
    let in_ms = |key: &str, unit: i64| Some(find(key)?.value.as_ref()?.parse::<i64>().ok()?.saturating_mul(unit));
    let before = match find(key).map(|setting| setting.value.clone()) {
        Some(None) if key == "log.retention.ms" => in_ms("log.retention.minutes", 60_000)
            .or_else(|| in_ms("log.retention.hours", 3_600_000))
            .map(|ms| ms.max(-1).to_string()),
        // Its default does not apply to deleted topics, so any explicit value may evict them.
        _ if key == "log.discarded.max.disk.percent"
            && find(key).is_some_and(|it| it.source.starts_with("DEFAULT")) =>
        {
            None
        }
        value => value.map(Option::unwrap_or_default),
    };
    may_delete_records(key, before.as_deref(), after).then(|| {
        let from = before.map(|value| format!(" from {}", human::with_unit(key, &value))).unwrap_or_default();
        let to = human::with_unit(key, after.unwrap_or("its default"));
        format!("changing {key}{from} to {to} may delete existing records at once")
    })
}
