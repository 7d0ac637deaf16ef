//! `jackdaw topic list --deleted`, `topic undelete` and `topic purge`.

use std::time::{Duration, Instant};

use clap::Args;
use indicatif::HumanBytes;
use jackdaw_admin::deleted_topics::{self, DeletedTopic, Deletion, Undo};
use jackdaw_client::{Client, escape, human};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::{self, CliError, Confirmation, OutputArgs};
use jackdaw_terminal::report::Report;
use serde_json::json;

const POLL: Duration = Duration::from_millis(100);
/// Just after a deletion, brokers may still be setting its logs aside.
const DELETION_WAIT: Duration = Duration::from_secs(2);
/// The wait for leaders ends when no partition has got one for this long.
const LEADER_WAIT: Duration = Duration::from_secs(30);
const SHOWN_PARTITIONS: usize = 5;

#[derive(Debug, Args)]
pub(super) struct UndeleteArgs {
    /// The name of a deleted topic, or its id if several had that name
    #[arg(value_name = "TOPIC")]
    name: String,
    /// Bring it back under this name
    #[arg(long = "as", value_name = "NEW")]
    new_name: Option<String>,
    /// Bring it back even if records are missing
    #[arg(long)]
    allow_incomplete: bool,
    /// Only validate the request
    #[arg(long)]
    dry_run: bool,
    /// Bring it back even if retention may then delete records
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub(super) struct PurgeArgs {
    /// Names, patterns or ids of deleted topics
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn list(client: &Client, names: &[String], output: OutputArgs) -> Result<(), CliError> {
    let deleted = match names {
        [] => deleted_topics::list(client).await?,
        names => deleted_topics::find(client, names).await?,
    };
    if output.is_json() {
        return output::json(&deleted.topics);
    }
    if let bytes @ 1.. = deleted.topics.iter().filter_map(|topic| topic.disk_bytes).fold(0, u64::saturating_add) {
        output::complain(&format_args!(
            "these topics take {} on the brokers' disks, which `jackdaw topic purge` frees",
            HumanBytes(bytes)
        ));
    }
    let row = |topic: &DeletedTopic| {
        let state = match &topic.incomplete[..] {
            [] => "complete".to_owned(),
            [only] => format!("incomplete: {only}"),
            [first, others @ ..] => format!("incomplete: {first} (and {} more)", others.len()),
        };
        let [deleted, expires] = [topic.deleted_ms, topic.expires_ms].map(human::time_text);
        let (partitions, records) = (topic.partitions.to_string(), topic.records.to_string());
        let size = topic.disk_bytes.map(|bytes| HumanBytes(bytes).to_string()).unwrap_or_default();
        vec![topic.name.clone(), topic.id.clone(), partitions, records, deleted, expires, state, size]
    };
    let headings = ["NAME", "ID", "PARTITIONS", "RECORDS", "DELETED", "EXPIRES", "STATE", "SIZE"];
    output::table(&headings, &Vec::from_iter(deleted.topics.iter().map(row)))
}

pub(super) async fn undelete(client: &Client, args: &UndeleteArgs, report: &mut Report) -> Result<(), CliError> {
    let topic = find(client, &args.name).await?;
    let (former, name) = (&topic.name, args.new_name.as_ref().unwrap_or(&topic.name));
    for gap in topic.incomplete.iter().take(SHOWN_PARTITIONS) {
        report.say(gap)?;
    }
    if let Some(first) = topic.incomplete.first().filter(|_| !args.allow_incomplete) {
        let advice = match topic.awaits_broker {
            true => "start the unavailable broker, or pass",
            false => "no running broker has the rest, for example after an eviction for disk space; pass",
        };
        return Err(CliError::Failed(format!(
            "{} of the {} partitions of topic {former} are incomplete ({first}): {advice} --allow-incomplete to give \
             up the missing records",
            topic.incomplete.len(),
            topic.partitions
        )));
    }
    let needs_confirmation = topic.may_be_past_retention && !args.yes && !args.dry_run;
    send(client, &topic, name, args.dry_run || needs_confirmation).await?;
    if topic.may_be_past_retention {
        output::complain(&format_args!(
            "warning: topic {former} may have records that are past its retention.ms, and the next retention check may delete \
             them; to keep them, run `jackdaw topic alter --config retention.ms=-1 {}` right after the undeletion",
            escape::last_argument(name)
        ));
    }
    if needs_confirmation {
        output::confirm_deletion("Undelete the topic?")?;
        send(client, &topic, name, false).await?;
    }
    let result = if args.dry_run { "would undelete" } else { "undeleted" };
    let renamed = if name == former { String::new() } else { format!(" as {name}") };
    let entry =
        json!({"topic": name, "former_name": former, "id": topic.id, "incomplete": topic.incomplete, "result": result});
    report.done(format!("{result} topic {former}{renamed}"), entry)?;
    if args.dry_run { Ok(()) } else { await_leaders(client, name, topic.partitions).await }
}

async fn send(client: &Client, topic: &DeletedTopic, name: &str, validate_only: bool) -> Result<(), CliError> {
    match deleted_topics::undelete(client, topic, name, validate_only).await {
        Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) => Err(CliError::Failed(format!(
            "another topic is named {name}: choose a free name with --as NEW; or stop its clients, save its records, \
             delete it too, and run `jackdaw topic undelete {}`",
            escape::last_argument(&topic.id)
        ))),
        result => Ok(result?),
    }
}

async fn find(client: &Client, given: &str) -> Result<DeletedTopic, CliError> {
    let started = Instant::now();
    loop {
        let topics = deleted_topics::find(client, &[given.to_owned()]).await?.topics;
        let is_late = started.elapsed() > DELETION_WAIT;
        match &topics[..] {
            [topic] if is_late || topic.incomplete.is_empty() => return Ok(topic.clone()),
            [] if is_late => return Err(CliError::Failed(not_found(client, given).await)),
            [] | [_] => tokio::time::sleep(POLL).await,
            several => {
                return Err(CliError::Failed(format!(
                    "{} deleted topics match {given}: give an id from `jackdaw topic list --deleted` instead",
                    several.len()
                )));
            }
        }
    }
}

async fn not_found(client: &Client, given: &str) -> String {
    let advice = match deleted_topics::undo(client).await {
        Ok(Undo { period_ms: None, .. }) => {
            "this cluster erases them at once; see the setting delete.topic.undo.enable"
        }
        _ => "`jackdaw topic list --deleted` shows those that have not expired",
    };
    format!("no deleted topic matches {given}: {advice}")
}

async fn await_leaders(client: &Client, name: &str, mut leaderless: usize) -> Result<(), CliError> {
    let mut progressed = Instant::now();
    while leaderless > 0 {
        if progressed.elapsed() > LEADER_WAIT {
            return Err(CliError::Failed(format!(
                "{leaderless} partitions of topic {name} have no leader yet: `jackdaw cluster status` shows why"
            )));
        }
        tokio::time::sleep(POLL).await;
        // The broker may not know the topic yet.
        let Ok(topic) = client.topic(name).await else { continue };
        let left = topic.partitions.values().filter(|partition| partition.leader < 0).count();
        if left < leaderless {
            (leaderless, progressed) = (left, Instant::now());
        }
    }
    Ok(())
}

pub(super) async fn purge(client: &Client, args: &PurgeArgs, report: &mut Report) -> Result<(), CliError> {
    let topics = deleted_topics::deletions(client, &args.names).await?;
    for name in args.names.iter().filter(|name| !topics.iter().any(|topic| topic.matches(name))) {
        report.failed(&not_found(client, name).await);
    }
    let is_dry_run = args.confirmation.dry_run;
    warn_of_shared_names(&args.names, &topics);
    if !args.confirmation.yes && !topics.is_empty() {
        describe_deletions(client, &topics).await?;
    }
    if !is_dry_run && !topics.is_empty() {
        let count = if topics.len() > 1 { format!("these {} topics", topics.len()) } else { "this topic".to_owned() };
        args.confirmation.require(&format!("Erase {count} for good?"))?;
    }
    for topic @ Deletion { name, id, .. } in &topics {
        let purged =
            if is_dry_run { Ok("would purge") } else { deleted_topics::purge(client, topic).await.map(|()| "purged") };
        match purged {
            Ok(result) => {
                report.done(format!("{result} topic {name}"), json!({"topic": name, "id": id, "result": result}))?
            }
            Err(error) => report.failed(&error),
        }
    }
    Ok(())
}

fn warn_of_shared_names(given: &[String], topics: &[Deletion]) {
    for name in given {
        if let count @ 2.. = topics.iter().filter(|topic| topic.name == *name).count() {
            output::complain(&format_args!(
                "warning: {count} deleted topics are named {name}, and the name means all of them; an id means only one"
            ));
        }
    }
}

/// Shows what a purge would erase.
async fn describe_deletions(client: &Client, topics: &[Deletion]) -> Result<(), CliError> {
    let ids = Vec::from_iter(topics.iter().map(|topic| topic.id.clone()));
    for DeletedTopic { name, id, deleted_ms, records, .. } in deleted_topics::find(client, &ids).await?.topics {
        let time = human::time_text(deleted_ms);
        output::complain(&format_args!("topic {name} with id {id}: deleted at {time}, {records} records"));
    }
    Ok(())
}
