//! Creates, alters and deletes a topic.

use jackdaw_admin::retention::{Scope, deleted_records, may_delete_records, protected};
use jackdaw_admin::settings::{self, Resource, Setting};
use jackdaw_admin::topics::{self, id_text};
use jackdaw_admin::{deleted_topics, groups};
use jackdaw_client::human::{self, with_unit};
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS, check_created};
use jackdaw_client::{Client, ClientError, RESOURCE_TOPIC};
use jackdaw_commands::topic::create_partitions;

use super::change::{Applied, Change, Effect, Field, Halt, failed_after, invalid};
use super::deleted_topics::{undelete_link, undo_notice};
use super::table::Row;
use crate::show::{Number, Text};

const CONFIGS_HINT: &str = "KEY=VALUE on each line, such as retention.ms=7d.";
const DEFAULT: &str = "the broker's default";
const MAX_NAMED_GROUPS: usize = 20;

pub(super) async fn create(change: &mut Change) -> Applied {
    let fields = vec![
        Field::text("name", "Name", ""),
        Field::text("partitions", "Partitions", "Empty for the broker's default."),
        Field::text("replicas", "Replication factor", "Empty for the broker's default."),
        Field::lines("configs", "Settings", CONFIGS_HINT),
    ];
    change.form("Create topic", ("Topics", "/topics"), fields)?;
    let replicas = count(change.value("replicas"), "replication factor")?.map(i16::try_from).transpose();
    let mut topic = NewTopic {
        partitions: count(change.value("partitions"), "number of partitions")?,
        replication_factor: replicas.map_err(|_| invalid("The replication factor is too large."))?,
        configs: configs(change.value("configs"))?,
        ..NewTopic::named(change.value("name"))
    };
    if topic.name.is_empty() {
        return Err(invalid("Enter the name of the topic."));
    }
    let client = change.client_with_controller().await?;
    let controller = client.controller().await?;
    let results = controller.create_topics(std::slice::from_ref(&topic), TIMEOUT_MS, true).await?;
    // The default is only shown: a topic with an explicit replication factor would not get the default minimum ISR size.
    let mut replication_factor = topic.replication_factor;
    for result in results {
        check_created(&result)?;
        // Only a principal that may describe the configs gets these.
        if result.num_partitions > 0 && result.replication_factor > 0 {
            topic.partitions = Some(result.num_partitions);
            replication_factor = Some(result.replication_factor);
        }
    }
    let number = |number: Option<i32>| number.map_or_else(|| DEFAULT.to_owned(), |number| number.grouped());
    let mut rows = vec![
        Row::new(&["Name", &topic.name]),
        Row::new(&["Partitions", &number(topic.partitions)]),
        Row::new(&["Replication factor", &number(replication_factor.map(i32::from))]),
    ];
    rows.extend(topic.configs.iter().map(|(key, value)| Row::new(&[key, &with_unit(key, value)])));
    let summary = "The cluster has validated this topic.".to_owned();
    change.confirm(Effect { summary, headings: &["Setting", "Value"], rows, ..Effect::default() })?;
    controller.create_topic(&topic, TIMEOUT_MS).await?;
    Ok(format!("Created topic {}.", topic.name))
}

pub(super) async fn alter(change: &mut Change) -> Applied {
    let name = change.parameter("topic").to_owned();
    let fields = vec![
        Field::lines("configs", "Settings to change", CONFIGS_HINT),
        Field::text("reset", "Settings to reset to their defaults", "Names, separated by spaces."),
        Field::text("partitions", "Partitions", "The new total, or empty. It can only increase."),
    ];
    change.form("Alter topic", (&name, &format!("/topics/{}/settings", name.url())), fields)?;
    let set = configs(change.value("configs"))?;
    let reset: Vec<String> = change.value("reset").replace(',', " ").split_whitespace().map(str::to_owned).collect();
    let client = change.client_with_controller().await?;
    let topic = client.topic(&name).await?;
    let partitions = count(change.value("partitions"), "number of partitions")?;
    let partitions = partitions.filter(|total| *total as usize != topic.partitions.len());
    let has_configs = !set.is_empty() || !reset.is_empty();
    if !has_configs && partitions.is_none() {
        return Err(invalid("Enter a setting or a larger number of partitions."));
    }
    let mut effect = Effect {
        summary: format!("The cluster has validated these changes to topic {name}."),
        headings: &["Setting", "Before", "After"],
        state: id_text(topic.id),
        ..Effect::default()
    };
    if has_configs {
        client.alter_configs((RESOURCE_TOPIC, &name), &set, &reset, true).await?;
        let current = settings::describe(&client, Resource::Topic(&name)).await?;
        set.iter().try_for_each(|(key, value)| add_setting(&mut effect, &current, key, Some(value)))?;
        reset.iter().try_for_each(|key| add_setting(&mut effect, &current, key, None))?;
        // The count keeps changing, so it cannot be a warning, which the confirmation compares.
        if let Some(records) = deleted_records(&client, Scope::Topic(&name), &set, &reset).await {
            effect.summary = format!("The shorter retention will delete {records}. {}", effect.summary);
        }
    }
    if let Some(total) = partitions {
        create_partitions(&client, &name, total, true).await?;
        effect.rows.push(Row::new(&["Partitions", &topic.partitions.len().grouped(), &total.grouped()]));
        let warning = "Partitions cannot be removed again. Keys will map to other partitions, so consumers may read \
                       the new records of a key before its old ones.";
        effect.warnings.push(warning.to_owned());
    }
    let values = Vec::from_iter(effect.rows.iter().map(|row| format!("{}: {}", row.cells[0], row.cells[2])));
    change.confirm(effect)?;
    if has_configs {
        client.alter_configs((RESOURCE_TOPIC, &name), &set, &reset, false).await?;
    }
    if let Some(total) = partitions {
        let applied = if has_configs { "The settings were changed." } else { "" };
        create_partitions(&client, &name, total, false).await.map_err(|error| failed_after(applied, error))?;
    }
    Ok(format!("Altered topic {name}. {}.", values.join("; ")))
}

pub(super) async fn delete(change: &mut Change) -> Applied {
    change.form("Delete topic", ("Topics", "/topics"), Vec::new())?;
    let (name, client) = (change.parameter("topic").to_owned(), change.client_with_controller().await?);
    let topic = client.topic(&name).await?;
    if topic.internal {
        return Err(invalid(format!("Topic {name} is internal, so the console does not delete it.")));
    }
    check_unprotected(&client, &name).await?;
    let contents = topics::describe(&client, &name).await?.summary;
    let mut warnings = vec!["All records of the topic will be deleted, and so will its committed offsets.".to_owned()];
    let undo = deleted_topics::undo(&client).await;
    warnings.push(undo_notice(&undo));
    warnings.extend(group_warnings(&client, &name).await);
    change.confirm(Effect {
        summary: format!("Records: {}. Size: {}.", contents.records.grouped(), contents.bytes.size()),
        headings: &["Topic", "Id", "Partitions"],
        rows: vec![Row::new(&[&name, &id_text(topic.id), &topic.partitions.len().grouped()])],
        warnings,
        name_to_confirm: Some(name.clone()),
        ..Effect::default()
    })?;
    let controller = client.controller().await?;
    if topic.id.is_nil() {
        // Apache Kafka before 2.8 has no topic ids.
        controller.delete_topics(&[&name], TIMEOUT_MS).await?.into_iter().try_for_each(|(_, result)| result)?;
    } else if let Err(mut error) = controller.delete_topic_by_id(topic.id, TIMEOUT_MS).await {
        if let ClientError::Kafka { what, .. } = &mut error {
            *what = format!("topic {name}");
        }
        return Err(error.into());
    }
    if undo.is_ok_and(|undo| undo.period_ms.is_some()) {
        change.offer("Undelete", undelete_link(&id_text(topic.id), &name));
    }
    Ok(format!("Deleted topic {name}."))
}

/// Fails before the preview of a deletion that the cluster would reject, if the principal may describe the configs.
pub(super) async fn check_unprotected(client: &Client, topic: &str) -> Result<(), Halt> {
    protected(client, &[topic]).await.remove(topic).map_or(Ok(()), |message| Err(invalid(message)))
}

/// Names the active groups of a topic, for the preview of a deletion.
pub(super) async fn group_warnings(client: &Client, topic: &str) -> Vec<String> {
    let (active, is_complete) =
        groups::active_in(client, topic).await.map_or((Vec::new(), false), |it| (it.groups, it.unknown.is_empty()));
    let mut warnings = Vec::new();
    if !active.is_empty() {
        let names = Vec::from_iter(active.iter().take(MAX_NAMED_GROUPS).map(|it| it.group.brief())).join(", ");
        let more = if active.len() > MAX_NAMED_GROUPS { ", and others" } else { "" };
        warnings.push(format!("This topic has {}: {names}{more}.", active.len().counted("active group")));
    }
    if !is_complete {
        warnings.push("Some groups could not be checked, and may be reading this topic.".to_owned());
    }
    warnings
}

/// Adds the change of one setting to a preview. Without a value, the setting returns to its default.
fn add_setting(effect: &mut Effect, current: &[Setting], key: &str, after: Option<&str>) -> Result<(), Halt> {
    let setting = current.iter().find(|setting| setting.key == key);
    if after.is_none() && setting.is_none_or(|setting| setting.source != "DYNAMIC_TOPIC_CONFIG") {
        return Err(invalid(format!("The topic does not set {key}, so it cannot be reset.")));
    }
    let before = setting.and_then(|setting| setting.value.as_deref());
    let shown = |value: Option<&str>| with_unit(key, value.unwrap_or(DEFAULT));
    effect.rows.push(Row::new(&[key, &shown(before), &shown(after)]));
    if may_delete_records(key, Some(before.unwrap_or_default()), after) {
        effect.warnings.push(format!("With this change of {key}, existing records may be deleted at once."));
    }
    Ok(())
}

fn configs(text: &str) -> Result<Vec<(String, String)>, Halt> {
    let mut configs: Vec<(String, String)> = Vec::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let (key, value) = human::setting(line).map_err(invalid)?;
        if configs.iter().any(|(earlier, _)| *earlier == key) {
            return Err(invalid(format!("The setting {key} has more than one line. Keep only one.")));
        }
        configs.push((key, value));
    }
    Ok(configs)
}

/// `None` for an empty field.
fn count(text: &str, what: &str) -> Result<Option<i32>, Halt> {
    match text.parse::<i32>() {
        Ok(count @ 1..) => Ok(Some(count)),
        _ if text.is_empty() => Ok(None),
        _ => Err(invalid(format!("The {what} must be a positive integer, not {text:?}."))),
    }
}
