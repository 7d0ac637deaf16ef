//! Which changes of configs may delete existing records.

use jackdaw_client::{Client, human};

use crate::settings::{self, Resource, Setting};

/// Whether changing a config of a topic, or its default in a broker, may delete records. `before` is `None` if it is
/// unknown. `after` is `None` for the default, whose value is unknown too.
pub fn may_delete_records(key: &str, before: Option<&str>, after: Option<&str>) -> bool {
    // A negative limit is none.
    let limit = |value: &str| value.trim().parse::<i64>().map_or(0, |it| u64::try_from(it).unwrap_or(u64::MAX));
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
        | "max.compaction.lag.ms"
        | "min.compaction.lag.ms" => after.is_none_or(|after| limit(after) < before.map_or(u64::MAX, limit)),
        "cleanup.policy" => after.is_none_or(|after| has_more(after, before.unwrap_or_default())),
        "retention.hold.groups" => before.is_none_or(|before| has_more(before, after.unwrap_or_default())),
        "remote.storage.enable" => before.is_none_or(is_true) && !after.is_some_and(is_true),
        _ => false,
    }
}

/// A warning for each of these changes that may delete records. It reads the current values, so it must precede the
/// change. If they cannot be read, it assumes the worst.
pub async fn warnings(client: &Client, of: Resource<'_>, set: &[(String, String)], unset: &[String]) -> Vec<String> {
    let mut changes = Vec::from_iter(set.iter().map(|(key, value)| (key.as_str(), Some(value.as_str()))));
    changes.extend(unset.iter().map(|key| (key.as_str(), None)));
    changes.retain(|&(key, after)| may_delete_records(key, None, after));
    if changes.is_empty() {
        return Vec::new();
    }
    let current = settings::describe(client, of).await.unwrap_or_default();
    changes.into_iter().filter_map(|(key, after)| warning(&current, key, after)).collect()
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
        value => value.map(Option::unwrap_or_default),
    };
    may_delete_records(key, before.as_deref(), after).then(|| {
        let from = before.map(|value| format!(" from {}", human::with_unit(key, &value))).unwrap_or_default();
        let to = human::with_unit(key, after.unwrap_or("its default"));
        format!("changing {key}{from} to {to} may delete existing records at once")
    })
}
