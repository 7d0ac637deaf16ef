//! `kafka-configs` for users, client ids and IP addresses: quotas and SCRAM credentials.

use jackdaw_client::{Client, ClientError, text};
use jackdaw_commands::quota::{self, CLIENT_ID, IP, USER};
use jackdaw_commands::user::{self, Mechanism};
use jackdaw_protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use jackdaw_protocol::messages::{AlterUserScramCredentialsRequest, ResponseError};
use jackdaw_security::sasl::scram::{MAX_ITERATIONS, MIN_ITERATIONS};
use jackdaw_terminal::output::CliError;

use super::{Changes, Entity};
use crate::exception;
use crate::options::usage;
use crate::printing::{joined, print};

fn quota_type(kind: &str) -> &'static str {
    match kind {
        "users" => USER,
        "clients" => CLIENT_ID,
        _ => IP,
    }
}

/// The entities that have a name, as the quota APIs write them: `None` is the default.
fn named<'a>(entities: &[Entity<'a>]) -> Vec<(&'static str, Option<&'a str>)> {
    let named = entities.iter().filter_map(|&(kind, name)| Some((quota_type(kind), name?)));
    named.map(|(kind, name)| (kind, Some(name).filter(|name| !name.is_empty()))).collect()
}

pub(super) async fn describe(client: &Client, entities: &[Entity<'_>]) -> Result<(), CliError> {
    for listed in quota::quotas(client, &named(entities), false).await? {
        let has_types = entities.iter().all(|(kind, _)| listed.entity.contains_key(quota_type(kind)));
        if !has_types || listed.entity.len() != entities.len() {
            continue;
        }
        let labels = [(USER, "user-principal"), (CLIENT_ID, CLIENT_ID), (IP, IP)];
        let names = labels.into_iter().filter_map(|(kind, label)| match listed.entity.get(kind)? {
            Some(name) => Some(format!("{label} '{name}'")),
            None => Some(format!("the default {label}")),
        });
        let values = listed.quotas.iter().map(|(key, value)| format!("{key}={}", java_double(*value)));
        print(&format!("Quota configs for {} are {}", joined(names, ", "), joined(values, ", ")))?;
    }
    let credentials = match *entities {
        [("users", name)] if name != Some("") => match user::credentials(client, name).await {
            Err(error) if error.code() == Some(ResponseError::ResourceNotFound) => Vec::new(),
            credentials => credentials?,
        },
        _ => Vec::new(),
    };
    for all in credentials.chunk_by(|one, other| one.user == other.user) {
        let values = joined(all.iter().map(|it| format!("{}=iterations={}", it.mechanism, it.iterations)), ", ");
        print(&format!("SCRAM credential configs for user-principal '{}' are {values}", all[0].user))?;
    }
    Ok(())
}

/// Formats a number as Java's `Double.toString` does.
fn java_double(value: f64) -> String {
    if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

fn mechanism(key: &str) -> Option<Mechanism> {
    Mechanism::ALL.into_iter().find(|mechanism| mechanism.name() == key)
}

pub(super) async fn alter(client: &Client, entities: &[Entity<'_>], changes: &Changes) -> Result<(), CliError> {
    let keys = || changes.set.keys().chain(&changes.delete);
    if keys().all(|key| mechanism(key).is_none()) {
        return alter_quotas(client, &named(entities), changes).await;
    }
    if keys().any(|key| mechanism(key).is_none()) {
        return Err(usage("Cannot alter both quota and SCRAM credential configs simultaneously"));
    }
    match *entities {
        [("users", Some(name))] if !name.is_empty() => alter_credentials(client, name, changes).await,
        _ => Err(usage("SCRAM credentials belong to one named user: give only --user NAME")),
    }
}

async fn alter_quotas(client: &Client, names: &[(&str, Option<&str>)], changes: &Changes) -> Result<(), CliError> {
    let existing = quota::quotas(client, names, true).await?;
    if let Some(key) = changes.delete.iter().find(|key| !existing.iter().any(|it| it.quotas.contains_key(*key))) {
        return Err(exception::failure(ResponseError::InvalidConfig, &format!("Invalid config(s): {key}")));
    }
    let mut all: Vec<(String, Option<f64>)> = changes.delete.iter().map(|key| (key.clone(), None)).collect();
    for (key, value) in &changes.set {
        let invalid = |_| usage(format!("Cannot parse quota configuration value for {key}: {value}"));
        all.push((key.clone(), Some(value.parse().map_err(invalid)?)));
    }
    Ok(quota::alter_quotas(client, names, &all, false).await?)
}

/// Sends one request for each mechanism, because a request may change a user only once.
async fn alter_credentials(client: &Client, name: &str, changes: &Changes) -> Result<(), CliError> {
    let mut requests = Vec::new();
    for mechanism in Mechanism::ALL {
        let request = AlterUserScramCredentialsRequest::default();
        if let Some(value) = changes.set.get(mechanism.name()) {
            let (iterations, password) = parse_credential(value).ok_or_else(|| {
                usage(format!(
                    "Invalid credential property {}: write [iterations=N,password=PASSWORD], where the optional N is from \
                     {MIN_ITERATIONS} to {MAX_ITERATIONS}",
                    mechanism.name()
                ))
            })?;
            requests.push(request.with_upsertions(vec![user::credential(name, mechanism, password, iterations)]));
        } else if changes.delete.iter().any(|key| key == mechanism.name()) {
            let deletion = ScramCredentialDeletion::default().with_name(text(name)).with_mechanism(mechanism.code());
            requests.push(request.with_deletions(vec![deletion]));
        }
    }
    for request in requests {
        for result in client.controller().await?.send(&request).await?.results {
            ClientError::check(format!("user {name}"), result.error_code, result.error_message.as_deref())?;
        }
    }
    Ok(())
}

/// Parses `[iterations=N,]password=PASSWORD`.
fn parse_credential(text: &str) -> Option<(i32, &str)> {
    let (count, rest) = text.strip_prefix("iterations=").and_then(|rest| rest.split_once(',')).unwrap_or(("-1", text));
    let iterations = match count.parse().ok()? {
        -1 => MIN_ITERATIONS,
        count @ MIN_ITERATIONS..=MAX_ITERATIONS => count,
        _ => return None,
    };
    Some((iterations, rest.strip_prefix("password=").filter(|password| !password.is_empty())?))
}
