//! `jackdaw topic delete`.

use clap::Args;
use futures_util::{StreamExt, stream};
use jackdaw_admin::deleted_topics::{self, Deletion, Undo};
use jackdaw_admin::retention;
use jackdaw_client::topics::{TIMEOUT_MS, id_text, undo_commands};
use jackdaw_client::{Client, ClientError, Topic, escape, human, pattern};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde_json::json;

use super::unknown;

/// The purges that are pipelined. A request purges only one topic.
const PURGES_IN_FLIGHT: usize = 32;

#[derive(Debug, Args)]
pub(super) struct DeleteArgs {
    /// Topic names or patterns; patterns never match internal topics
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Succeed if a topic does not exist
    #[arg(long)]
    if_exists: bool,
    /// Erase the topics now, so that they cannot be undeleted
    #[arg(long)]
    purge: bool,
}

pub(super) async fn delete(client: &Client, args: &DeleteArgs, report: &mut Report) -> Result<(), CliError> {
    let known = client.topics_for(&args.names).await?;
    let (names, missing) = pattern::choose(&args.names, &known);
    let kept = if args.purge { earlier_deletions(client, &args.names).await? } else { Vec::new() };
    for Deletion { name, id, .. } in &kept {
        report.failed(&format!("topic {name}: an earlier deletion is still kept; {} erases it", purge_command(id)));
    }
    for name in missing {
        if args.if_exists {
            report_missing(name, report)?;
        } else {
            report.failed(&unknown(client, name).await);
        }
    }
    // Before the deletion, whose evictions free the space.
    let undo = if args.purge || names.is_empty() { None } else { Some(deleted_topics::undo(client).await) };
    if let Some(warning) = undo.as_ref().and_then(|undo| undo.as_ref().ok()?.space_warning()) {
        output::complain(&format_args!("warning: {warning}"));
    }
    if args.dry_run {
        let protected = retention::protected(client, &names).await;
        protected.values().for_each(|message| report.failed(message));
        for name in names.into_iter().filter(|name| !protected.contains_key(*name)) {
            let count = known.get(name).map_or(0, |topic| topic.partitions.len());
            let line = format!("would delete topic {name} and the records of its partitions ({count})");
            report.done(line, json!({"topic": name, "partitions": count, "result": "would delete"}))?;
        }
        return Ok(());
    }
    if names.is_empty() {
        return Ok(());
    }
    let count = if names.len() > 1 { format!("{} topics: ", names.len()) } else { String::new() };
    let verb = if args.purge { "Delete and purge" } else { "Delete" };
    let question = format!("{verb} {count}{}, with all records? [y/N] ", pattern::some(&names));
    if !args.yes && !output::confirmed(&question)? {
        return Err(CliError::Failed("nothing was deleted".to_owned()));
    }
    let began_ms = human::now_ms();
    let (controller, mut deleted) = (client.controller().await?, Vec::<&Topic>::new());
    let (known, controller) = (&known, &controller);
    let purge = |(name, result): (String, Result<(), ClientError>)| async move {
        let purged = match known.get(&name).filter(|_| args.purge && result.is_ok()) {
            Some(topic) => Some((topic, controller.purge_topic(topic.id).await)),
            None => None,
        };
        (name, result, purged)
    };
    let results = controller.delete_topics(&names, TIMEOUT_MS).await?;
    let mut results = stream::iter(results).map(purge).buffered(PURGES_IN_FLIGHT);
    while let Some((name, result, purged)) = results.next().await {
        if args.if_exists && result.as_ref().is_err_and(is_gone) {
            report_missing(&name, report)?;
        } else if let Err(error) = result {
            report.failed(&error);
        } else if let Some((topic, purged)) = purged {
            match purged {
                Ok(_) => report
                    .done(format!("deleted and purged topic {name}"), json!({"topic": name, "result": "purged"}))?,
                Err(error) => {
                    let command = purge_command(&id_text(topic.id));
                    report.failed(&format!("topic {name} is deleted, but not purged: {error}; run {command}"))
                }
            }
        } else {
            report.done(format!("deleted topic {name}"), json!({"topic": name, "result": "deleted"}))?;
            deleted.extend(known.get(&name));
        }
    }
    let (internal, kept): (Vec<_>, Vec<_>) = deleted.into_iter().partition(|topic| topic.internal);
    for topic in internal {
        output::complain(&format_args!("topic {} is internal, so this cannot be undone", topic.name));
    }
    if let Some(undo) = undo.filter(|_| !kept.is_empty()) {
        output::complain(&undo_hint(&undo, began_ms, &kept));
    }
    Ok(())
}

/// The deleted topics that these names or patterns mean. Apache Kafka keeps none.
async fn earlier_deletions(client: &Client, names: &[String]) -> Result<Vec<Deletion>, ClientError> {
    match deleted_topics::deletions(client, names).await {
        Err(ClientError::Unsupported { .. }) => Ok(Vec::new()),
        deletions => deletions,
    }
}

fn purge_command(id: &str) -> String {
    format!("`jackdaw topic purge {}`", escape::last_argument(id))
}

fn report_missing(name: &str, report: &mut Report) -> Result<(), CliError> {
    report.done(format!("topic {name} does not exist"), json!({"topic": name, "result": "does not exist"}))
}

/// Whether another client has deleted the topic first. A broker of 0.2.0 reports its id as unknown.
fn is_gone(error: &ClientError) -> bool {
    error.is_unknown_topic() || error.code() == Some(ResponseError::UnknownTopicId)
}

/// Whether the deletion of these topics can be undone, and how.
fn undo_hint(undo: &Result<Undo, ClientError>, deleted_ms: i64, topics: &[&Topic]) -> String {
    match undo {
        Ok(Undo { period_ms: Some(period_ms), .. }) => match (topics, deleted_ms.saturating_add(*period_ms)) {
            ([only], until_ms) => undo_commands(only.id, "it", until_ms),
            (_, until_ms) => format!(
                "until {}, while the brokers have disk space, `jackdaw topic undelete ID` brings one back; \
                 `jackdaw topic purge ID` erases one and frees that space; `jackdaw topic list --deleted` shows their ids",
                human::time_text(until_ms / 1000 * 1000)
            ),
        },
        Ok(_) => "this cannot be undone: `jackdaw topic undelete` needs Jackdaw with delete.topic.undo.enable=true"
            .to_owned(),
        Err(error) => {
            format!("cannot determine whether this can be undone ({error}); see `jackdaw topic list --deleted`")
        }
    }
}
