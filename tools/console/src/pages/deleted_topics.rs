//! Lists, undeletes and purges deleted topics. Links use the topic id, because several deleted topics may have one name.

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::deleted_topics::{self, DeletedTopic, DeletedTopics, Undo};
use jackdaw_client::{Client, ClientError, human};
use jackdaw_protocol::messages::ResponseError;

use super::change::{Applied, Change, Effect, Field, Halt, invalid};
use super::listing::{Listing, Unknowns};
use super::table::{Row, Table};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

const BACK: (&str, &str) = ("Deleted topics", "/topics/@deleted");
const HEADINGS: &[&str] = &["Topic", "Size", "Id", "Deleted (UTC)", "Expires (UTC)", "Records", "State"];
const MAX_NAMED_PARTITIONS: usize = 10;

#[derive(Template)]
#[template(path = "deleted_topics.html")]
struct Page<'a> {
    q: &'a str,
    undo: String,
    table: Table,
    unknowns: Unknowns,
}

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let client = visit.viewer.client().await?;
    let undo = undo_notice(&deleted_topics::undo(&client).await);
    let deleted = match deleted_topics::list(&client).await {
        Err(ClientError::Unsupported { .. }) => DeletedTopics { topics: Vec::new(), unknown: Vec::new() },
        result => result?,
    };
    let newest_first: Vec<_> = deleted.topics.iter().rev().collect();
    let table = Table::of_items(&visit, &listing, HEADINGS, &newest_first, &|topic| {
        let purge = format!("{}/{}/purge", BACK.1, topic.id);
        Row { actions: vec![("Undelete", undelete_link(&topic.id, &topic.name)), ("Purge", purge)], ..row(topic) }
    });
    visit.page(BACK.0, &Page { q: &listing.q, undo, table, unknowns: Unknowns::new(&deleted.unknown) })
}

pub(super) fn undelete_link(id: &str, name: &str) -> String {
    format!("{}/{id}/undelete?name={}", BACK.1, name.url())
}

/// Whether the deletion of a topic can be undone, as a sentence.
pub(super) fn undo_notice(undo: &Result<Undo, ClientError>) -> String {
    match undo {
        Ok(undo @ Undo { period_ms: Some(ms), .. }) => format!(
            "A deletion can be undone for up to {}, while the brokers have disk space for the records.{}",
            human::duration(*ms),
            undo.space_warning().map(|warning| format!(" At present, {warning}.")).unwrap_or_default()
        ),
        Ok(_) => "A deletion cannot be undone: that needs Jackdaw with delete.topic.undo.enable=true.".to_owned(),
        Err(_) => {
            "The cluster has not reported whether it keeps deleted topics, so a deletion may be final.".to_owned()
        }
    }
}

pub(super) async fn undelete(change: &mut Change) -> Applied {
    change.form("Undelete topic", BACK, vec![Field::text("name", "Name", "Its former name, or a new one.")])?;
    let (name, client) = (change.value("name").to_owned(), change.client_with_controller().await?);
    if name.is_empty() {
        return Err(invalid("Enter the name of the topic."));
    }
    let topic = find(&client, change.parameter("id")).await?;
    match deleted_topics::undelete(&client, &topic, &name, true).await {
        Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) => {
            return Err(name_is_taken(&name, &topic));
        }
        validated => validated?,
    }
    let mut effect =
        preview(&topic, format!("This topic will return as {name}, with its settings and committed offsets."));
    if !topic.incomplete.is_empty() {
        let count = topic.incomplete.len();
        effect.warnings.push(format!(
            "The topic is incomplete in {}, and the missing records cannot be added later: {}{}.",
            count.counted("partition"),
            topic.incomplete[..count.min(MAX_NAMED_PARTITIONS)].join("; "),
            if count > MAX_NAMED_PARTITIONS { "; and others" } else { "" }
        ));
        effect.name_to_confirm = Some(name.clone());
    }
    if topic.may_be_past_retention {
        effect.warnings.push(
            "The topic may have records that are past its retention.ms, and the next retention check may delete them. To keep \
             them, raise that setting right after the undeletion."
                .to_owned(),
        );
    }
    change.confirm(effect)?;
    deleted_topics::undelete(&client, &topic, &name, false).await?;
    Ok(format!("Undeleted topic {} as {name}.", topic.name))
}

fn name_is_taken(name: &str, topic: &DeletedTopic) -> Halt {
    invalid(format!(
        "Another topic named {name} exists; a producer may have created it. Enter a free name. Or stop the clients of \
         that topic, save its records, delete it too, and return to this page. You can undelete or purge this topic \
         until {} UTC.",
        whole_minutes(topic.expires_ms)
    ))
}

pub(super) async fn purge(change: &mut Change) -> Applied {
    change.form("Purge topic", BACK, Vec::new())?;
    let client = change.client_with_controller().await?;
    let topic = find(&client, change.parameter("id")).await?;
    change.confirm(Effect {
        warnings: vec!["This cannot be undone.".to_owned()],
        name_to_confirm: Some(topic.name.clone()),
        ..preview(&topic, "The records of this deleted topic will be erased.".to_owned())
    })?;
    deleted_topics::purge(&client, &topic.deletion).await?;
    Ok(format!("Purged topic {}.", topic.name))
}

async fn find(client: &Client, id: &str) -> Result<DeletedTopic, Halt> {
    let found = deleted_topics::find(client, &[id.to_owned()]).await?.topics.into_iter().find(|topic| topic.id == id);
    found.ok_or_else(|| {
        Problem::not_found("No deleted topic has this id. It may have expired, or been undeleted or purged.").into()
    })
}

fn preview(topic: &DeletedTopic, summary: String) -> Effect {
    Effect { summary, headings: HEADINGS, rows: vec![row(topic)], ..Effect::default() }
}

fn row(topic: &DeletedTopic) -> Row {
    let state = if topic.incomplete.is_empty() { "Complete" } else { "Incomplete" };
    let [deleted, expires] = [topic.deleted_ms, topic.expires_ms].map(whole_minutes);
    Row::new(&[&topic.name, &topic.disk_bytes.size(), &topic.id, &deleted, &expires, &topic.records.grouped(), state])
}

/// Without the seconds, the list fits into a page.
fn whole_minutes(ms: i64) -> String {
    let time = ms.time();
    time.rsplit_once(':').map_or(&*time, |(minutes, _)| minutes).to_owned()
}
