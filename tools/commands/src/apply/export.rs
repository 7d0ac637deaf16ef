//! `jackdaw export`: prints the topics and users of a cluster as documents, in a fixed order.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::process::ExitCode;

use clap::Args;
use jackdaw_client::escape;
use jackdaw_security::acl::{PatternType, ResourceType, WILDCARD};
use jackdaw_terminal::output::{self, CliError, ConnectArgs};
use jackdaw_terminal::runtime;

use super::schema::{
    API_VERSION, AUTOMATIC_CONFIGS, MECHANISMS, OPERATIONS, PERMISSIONS, QUOTAS, REGISTRY_MANAGED, RESOURCES,
    TLS_PREFIX, word,
};
use super::state::{State, Topic, User};
use crate::user::Mechanism;

/// Print topics, users, ACLs and quotas as YAML for `jackdaw apply`
///
/// The output has no records, passwords or internal topics. What Strimzi's documents cannot express, such as the quota
/// of a client id, is listed on standard error, and the exit code is then 3.
#[derive(Debug, Args)]
pub struct ExportArgs {
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Runs `export`.
pub fn run(args: &ExportArgs) -> ExitCode {
    runtime::run(async {
        let client = args.connect.client().await?;
        let state = State::read(&client, &*client.controller().await?, None).await?;
        writeln!(io::stdout(), "{}", documents(&state)).map_err(CliError::stdout)?;
        for item in &state.omitted {
            output::complain(&output::visible(&format!("not exported, because no document can express it: {item}")));
        }
        if state.omitted.is_empty() { Ok(()) } else { Err(CliError::Incomplete) }
    })
}

fn documents(state: &State) -> String {
    let mut documents = Vec::new();
    let mut taken = BTreeSet::from_iter(state.topics.keys().cloned());
    for (name, topic) in &state.topics {
        if topic.overrides.get(REGISTRY_MANAGED).is_none_or(|value| value != "true") {
            documents.push(topic_document(&resource_name(name, &mut taken), name, topic));
        }
    }
    documents.extend(state.users.iter().map(|(name, user)| user_document(name, user)));
    if documents.is_empty() { "apiVersion: v1\nkind: List\nitems: []".to_owned() } else { documents.join("\n---\n") }
}

/// A unique name that Kubernetes accepts, which has no capitals and no underscores.
fn resource_name(topic: &str, taken: &mut BTreeSet<String>) -> String {
    let lower = topic.to_ascii_lowercase().replace('_', "-");
    let labels =
        Vec::from_iter(lower.split('.').map(|label| label.trim_matches('-')).filter(|label| !label.is_empty()));
    let base = if labels.is_empty() { "topic".to_owned() } else { labels.join(".") };
    let (mut name, mut number) = (base.clone(), 1);
    while name != topic && !taken.insert(name.clone()) {
        number += 1;
        name = format!("{base}-{number}");
    }
    name
}

fn header(kind: &str, name: &str) -> String {
    format!("apiVersion: {API_VERSION}\nkind: {kind}\nmetadata:\n  name: {}", scalar(name))
}

fn topic_document(resource: &str, name: &str, topic: &Topic) -> String {
    let mut lines = vec![header("KafkaTopic", resource), "spec:".to_owned()];
    lines.extend((resource != name).then(|| format!("  topicName: {}", scalar(name))));
    lines.push(format!("  partitions: {}\n  replicas: {}", topic.partitions, topic.replicas));
    let mut configs = topic.overrides.iter().filter(|(key, _)| !AUTOMATIC_CONFIGS.contains(&key.as_str())).peekable();
    lines.extend(configs.peek().map(|_| "  config:".to_owned()));
    lines.extend(configs.map(|(key, value)| format!("    {}: {}", scalar(key), scalar(value))));
    lines.join("\n")
}

fn user_document(name: &str, user: &User) -> String {
    let mechanisms = Vec::from_iter(user.credentials.iter().map(|(mechanism, _)| mechanism.name()));
    let (name, authentication) = match name.strip_prefix(TLS_PREFIX) {
        _ if !mechanisms.is_empty() => (name, Some("scram-sha-512")),
        Some(common_name) if !common_name.is_empty() => (common_name, Some("tls-external")),
        _ => (name, None),
    };
    let mut lines = vec![header("KafkaUser", name)];
    if mechanisms.contains(&Mechanism::Sha256.name()) {
        lines.push(format!("  annotations:\n    {MECHANISMS}: {}", mechanisms.join(",")));
    }
    lines.push("spec:".to_owned());
    lines.extend(authentication.map(|kind| format!("  authentication:\n    type: {kind}")));
    let mut entries = BTreeMap::<_, Vec<&str>>::new();
    for acl in &user.acls {
        let key = (acl.resource_type, &acl.resource, acl.pattern, acl.permission, &acl.host);
        entries.entry(key).or_default().extend(word(OPERATIONS, acl.operation));
    }
    lines.extend((!entries.is_empty()).then(|| "  authorization:\n    type: simple\n    acls:".to_owned()));
    for ((kind, name, pattern, permission, host), operations) in entries {
        lines.extend(word(RESOURCES, kind).map(|kind| format!("      - resource:\n          type: {kind}")));
        lines.extend((kind != ResourceType::Cluster).then(|| format!("          name: {}", scalar(name))));
        lines.extend((pattern == PatternType::Prefixed).then(|| "          patternType: prefix".to_owned()));
        lines.extend(word(PERMISSIONS, permission).map(|permission| format!("        type: {permission}")));
        lines.push(format!("        operations: [{}]", operations.join(", ")));
        lines.extend((host != WILDCARD).then(|| format!("        host: {}", scalar(host))));
    }
    lines.extend((!user.quotas.is_empty()).then(|| "  quotas:".to_owned()));
    lines.extend(QUOTAS.iter().filter_map(|(field, key)| Some(format!("    {field}: {}", user.quotas.get(*key)?))));
    lines.join("\n")
}

/// Text that every version of YAML reads as a string. A JSON string is one in YAML too.
fn scalar(text: &str) -> String {
    let is_word = text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
        && !["null", "true", "false", "yes", "no", "on", "off", "y", "n"]
            .iter()
            .any(|it| it.eq_ignore_ascii_case(text));
    if is_word { text.to_owned() } else { escape::json(&serde_json::Value::from(text).to_string()).into_owned() }
}
