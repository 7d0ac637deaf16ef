//! Lists, sets and deletes client quotas.

use std::collections::BTreeMap;

use axum::Extension;
use axum::extract::Query;
use jackdaw_commands::quota::{self, CLIENT_ID, IP, Listed, USER};
use jackdaw_commands::unmatched;

use super::change::{Applied, Change, Effect, Field, invalid, warning_sentence};
use super::listing::Listing;
use super::security::{self, Tab};
use super::table::Row;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const BACK: (&str, &str) = ("Quotas", "/security/quotas");
/// How Kafka's tools print the default entity.
const DEFAULT: &str = "<default>";
const KEYS: [&str; 5] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];
const TAB: Tab = Tab {
    noun: "quotas",
    headings: &["Entity", "Quota", "Limit"],
    add_label: "Set quota",
    add_link: "/security/quotas/set",
};

/// Names by entity type. `None` is the default.
type Entity = BTreeMap<String, Option<String>>;

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let client = visit.viewer.client().await?;
    let found = quota::quotas(&client, &[], false).await;
    let limits = found.as_ref().map(|all| all.iter().flat_map(limits).collect());
    security::page(&visit, &listing, &TAB, limits.map_err(Clone::clone), &row)
}

/// One quota of an entity, with its key and its value.
type Limit<'a> = (&'a Entity, &'a str, f64);

fn limits(listed: &Listed) -> impl Iterator<Item = Limit<'_>> {
    listed.quotas.iter().map(|(key, value)| (&listed.entity, key.as_str(), *value))
}

fn row(&(entity, key, value): &Limit<'_>) -> Row {
    // JSON distinguishes the default from an empty name and from every other name.
    let parameter = serde_json::json!(entity).to_string().url();
    Row {
        cells: vec![quota::named(&names(entity)), key.to_owned(), limit_text(key, Some(value))],
        actions: vec![("Delete", format!("/security/quotas/delete?entity={parameter}&key={}", key.url()))],
    }
}

pub(super) async fn set(change: &mut Change) -> Applied {
    let fields = vec![
        Field::text(USER, "User", "A name without User:, <default>, or empty."),
        Field::text(CLIENT_ID, "Client id", "An id, <default>, or empty."),
        Field::text(IP, "IP address", "Only for connection_creation_rate."),
        Field::choice("key", "Quota", KEYS.to_vec()),
        Field::text("limit", "Limit", "A byte rate may have a unit: 10MiB."),
    ];
    change.form(TAB.add_label, BACK, fields)?;
    let mut entity = Entity::new();
    for kind in [USER, CLIENT_ID, IP] {
        let name = change.value(kind);
        if !name.is_empty() {
            entity.insert(kind.to_owned(), (name != DEFAULT).then(|| name.to_owned()));
        }
    }
    let (key, limit) = quota::limit(&format!("{}={}", change.value("key"), change.value("limit"))).map_err(invalid)?;
    if !limit.is_finite() || limit <= 0.0 {
        return Err(invalid("The limit must be a positive number."));
    }
    alter(change, &entity, &key, Some(limit)).await
}

pub(super) async fn delete(change: &mut Change) -> Applied {
    change.form("Delete quota", BACK, Vec::new())?;
    let entity: Entity = serde_json::from_str(change.parameter("entity")).unwrap_or_default();
    let key = change.parameter("key").to_owned();
    alter(change, &entity, &key, None).await
}

async fn alter(change: &mut Change, entity: &Entity, key: &str, after: Option<f64>) -> Applied {
    let names = names(entity);
    let Some(&(_, name)) = names.first() else { return Err(invalid("Specify a user, a client id or an IP address.")) };
    let (client, subject, changes) =
        (change.client_with_controller().await?, quota::named(&names), [(key.to_owned(), after)]);
    quota::alter_quotas(&client, &names, &changes, true).await?;
    let before = quota::quotas(&client, &names, true).await?.first().and_then(|it| it.quotas.get(key).copied());
    if before.is_none() && after.is_none() {
        return Err(invalid("This quota does not exist."));
    }
    let warnings = if after.is_some() { unmatched::quota_warnings(&names) } else { Vec::new() };
    change.confirm(Effect {
        summary: "Each broker enforces a quota separately. Where none is set, a less specific one applies.".to_owned(),
        headings: &["Entity", "Quota", "Before", "After"],
        rows: vec![Row::new(&[&subject, key, &limit_text(key, before), &limit_text(key, after)])],
        warnings: warnings.into_iter().map(warning_sentence).collect(),
        name_to_confirm: after.is_none().then(|| name.unwrap_or("default").to_owned()),
        ..Effect::default()
    })?;
    quota::alter_quotas(&client, &names, &changes, false).await?;
    Ok(format!("{} {key} of {}.", if after.is_some() { "Set" } else { "Deleted" }, subject.shown()))
}

/// The user comes before the client id.
fn names(entity: &Entity) -> Vec<(&str, Option<&str>)> {
    entity.iter().rev().map(|(kind, name)| (kind.as_str(), name.as_deref())).collect()
}

fn limit_text(key: &str, limit: Option<f64>) -> String {
    match limit {
        Some(limit) if key.ends_with("byte_rate") => format!("{limit} ({})", limit.throughput()),
        Some(limit) if key == "request_percentage" => format!("{limit} % of a thread"),
        Some(limit) if key == "controller_mutation_rate" => format!("{limit} partitions/s"),
        Some(limit) if key == "connection_creation_rate" => format!("{limit} connections/s"),
        Some(limit) => limit.to_string(),
        None => "not set".to_owned(),
    }
}
