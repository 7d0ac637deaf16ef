//! `jackdaw cluster verify-backup`: compares what a restore would read with the running cluster. It only reads.
//!
//! The cluster is read before the bucket, so the bucket must have all that the brokers have reported as uploaded.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use clap::Args;
use jackdaw_admin::coverage::Loss;
use jackdaw_admin::status;
use jackdaw_admin::tiering::{self, Tiering};
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::names::{self, CONSUMER_OFFSETS};
use jackdaw_client::{Topic, human, pattern};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_tiered::Remote;
use serde::Serialize;
use serde_json::json;

use super::contents::{Contents, Selection};
use super::source::{self, failed};
use super::{CACHE_BYTES, history, load_config, missing_objects, open_store};

/// Check that the running cluster can be restored from its bucket
///
/// Reads what a restore would read, and shows the age of the metadata, the group offsets, the schemas and each topic: the time
/// for which a restore would lose their changes. Exits with 1 if a restore would fail, or if an age is unknown or above --max-age.
/// It needs no permission to write the bucket.
#[derive(Debug, Args)]
pub(crate) struct VerifyBackupArgs {
    /// The remote.log.storage.url of the cluster, or the URL of a replica of its bucket
    #[arg(long, value_name = "URL")]
    from: String,
    /// The most that a restore may lose, such as 15m
    #[arg(long, value_name = "DURATION", default_value = "2h", value_parser = human::length)]
    max_age: i64,
    /// Topics that may be lost, as a comma-separated list of names or patterns with * and ?
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    exclude: Vec<String>,
    /// A node's server.properties, for the endpoint, region and credentials of the object store
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
}

#[derive(Serialize)]
struct Part {
    part: &'static str,
    name: String,
    /// The offsets of the cluster that the bucket lacks; none for the metadata, or if a leader has not responded.
    missing_offsets: Option<i64>,
    /// An upper bound; none if it is unknown, or if everything would be lost.
    age_ms: Option<i64>,
}

impl Part {
    fn passes(&self, max_age_ms: i64) -> bool {
        self.age_ms.is_some_and(|age_ms| age_ms <= max_age_ms)
    }

    fn row(&self, max_age_ms: i64) -> Vec<String> {
        let age = self.age_ms.map_or("unknown".to_owned(), |ms| human::duration(ms.saturating_add(999) / 1000 * 1000));
        let missing = self.missing_offsets.map(|it| it.to_string()).unwrap_or_default();
        let result = if self.passes(max_age_ms) { "ok" } else { "failed" };
        vec![self.part.to_owned(), self.name.clone(), missing, age, result.to_owned()]
    }
}

struct Comparison {
    contents: Contents,
    reported: Tiering,
    ranges: BTreeMap<(String, i32), Range<i64>>,
    /// When the cluster was read.
    now_ms: i64,
    /// The age of the owner's last stamp. The brokers' reports hold for their own bucket, behind which this one may lag by as much.
    lag_ms: i64,
}

impl Comparison {
    fn age_of(&self, time_ms: i64) -> i64 {
        (self.now_ms - time_ms).max(0)
    }

    /// An unchanged checkpoint is not uploaded again, so later evidence that it was current counts too.
    fn metadata(&self) -> Part {
        let Contents { checkpoint, restore_point_ms, .. } = &self.contents;
        let stored = self.age_of(checkpoint.time_ms.max(restore_point_ms.unwrap_or(0)));
        let reported = self.reported.checkpoint_age_seconds.map(|seconds| (seconds * 1000.0) as i64 + self.lag_ms);
        let age_ms = Some(reported.map_or(stored, |reported| reported.min(stored)));
        Part { part: "metadata", name: format!("checkpoint {}", checkpoint.id), missing_offsets: None, age_ms }
    }

    /// Estimates up to when a partition is tiered, because a new leader does not know that before its first upload.
    fn tiered_until_ms(&self, topic: &Topic, index: i32) -> Option<i64> {
        let reported = self.reported.topics.get(&topic.name)?;
        let backlog_ms = (reported.partitions.get(&index)?.upload_lag_seconds? * 1000.0) as i64;
        let uploaded_ms = self.contents.checkpoint.image.tiered.head(topic.id, index)?.uploaded_ms;
        let point_ms = self.contents.restore_point_ms.filter(|_| !reported.copy_disabled).unwrap_or(0);
        Some(uploaded_ms.min(self.now_ms - backlog_ms).max(point_ms)).filter(|ms| *ms > 0)
    }

    fn topic(&self, topic: &Topic) -> Part {
        let Contents { checkpoint, schemas, copied_ends, restore_point_ms, .. } = &self.contents;
        let image = &checkpoint.image;
        let stored = image.topic_by_id(topic.id).filter(|_| image.mirrors.read_only(topic.id).is_none());
        let (schemas, is_offsets) =
            (schemas.as_ref().filter(|it| it.topic_id == topic.id), topic.name == CONSUMER_OFFSETS);
        let stored_end = |index: i32| match schemas {
            Some(copy) => copy.end_offset,
            None if is_offsets => copied_ends.get(&index).copied().unwrap_or(0),
            None => stored.map_or(0, |it| Restore { image, node: 0, brokers: &[] }.offsets(it, index).1),
        };
        let missing = |index: &i32| {
            let live = self.ranges.get(&(topic.name.clone(), *index))?;
            Some((live.end - stored_end(*index).max(live.start)).max(0))
        };
        let missing_offsets: Option<i64> = topic.partitions.keys().map(missing).sum();
        // The bucket itself dates a backup.
        let complete_ms = |index: &i32| {
            let uploaded_ms = backups::of(&image.tiered, topic.id, *index)?.uploaded_ms;
            Some(uploaded_ms.max(restore_point_ms.unwrap_or(0))).filter(|ms| *ms > 0)
        };
        let backup_ms = topic.partitions.keys().filter(|it| missing(it) != Some(0)).map(complete_ms).min().flatten();
        let age_ms = match (missing_offsets, self.reported.loss(topic)) {
            (Some(0), _) if !is_offsets => Some(0),
            (Some(0), Some(Loss::Nothing)) => Some(0),
            _ if backup_ms.is_some() => backup_ms.map(|ms| self.age_of(ms)),
            (None, _) => None,
            (_, Some(Loss::Unknown)) => {
                let behind = topic.partitions.keys().filter(|it| missing(it) != Some(0));
                behind.map(|index| self.tiered_until_ms(topic, *index)).min().flatten().map(|ms| self.age_of(ms))
            }
            (_, Some(Loss::Recent { seconds })) => {
                Some(seconds.cast_signed().saturating_mul(1000).saturating_add(self.lag_ms))
            }
            // The brokers' bucket has records that this one lacks.
            (_, Some(Loss::Nothing)) => {
                restore_point_ms.filter(|_| !is_offsets && schemas.is_none()).map(|ms| self.age_of(ms))
            }
            _ => None,
        };
        // Without a restore point, all groups would read again from the log start offset.
        let is_rewound = is_offsets && restore_point_ms.is_none() && backups::exist_in_cluster(&image.tiered);
        let part = match schemas {
            Some(_) => "schemas",
            None if is_offsets => "group offsets",
            None => "topic",
        };
        Part { part, name: topic.name.clone(), missing_offsets, age_ms: age_ms.filter(|_| !is_rewound) }
    }
}

pub(crate) async fn run(args: &VerifyBackupArgs, connect: &ConnectArgs, format: OutputArgs) -> Result<(), CliError> {
    let config = load_config(&args.from, args.config.clone(), args.overrides.clone())?;
    let (bucket, client) = (open_store(&config)?, connect.client().await?);
    let status = status::status(&client).await?;
    if status.drill {
        return Err(failed("this cluster is a restore drill, which backs up nothing: pass the address of production"));
    }
    let mut topics = client.topics().await?;
    topics.retain(|name, _| name == CONSUMER_OFFSETS || !names::is_internal(name));
    topics.retain(|name, _| !args.exclude.iter().any(|it| pattern::matches(it, name)));
    let (ranges, now_ms) = (tiering::log_ranges(&client, &topics).await, human::now_ms());
    let reported = tiering::describe(&client, &client.nodes().await?, &[]).await;

    let (cluster_id, store) = source::open_cluster(&bucket, Some(&status.cluster_id)).await?;
    let contents =
        Contents::read(&Remote::new(store.clone(), CACHE_BYTES), Selection::default(), &config, None).await?;
    let checkpoint = &contents.checkpoint;
    let mut problems = Vec::from_iter(missing_objects(&contents).map(|it| format!("a restore would fail: {it}")));
    if reported.fenced || checkpoint.owners.current().is_some_and(|it| !checkpoint.shares_cluster_with(it.number)) {
        problems.push("this cluster is fenced from the bucket, and uploads nothing: see `jackdaw doctor`".to_owned());
    }
    let notes = Vec::from_iter(history::choice(&store, checkpoint).await?);
    let lag_ms =
        history::stamp_age_ms(&store, checkpoint.writer()).await?.unwrap_or((now_ms - checkpoint.time_ms).max(0));
    let comparison = Comparison { contents, reported, ranges, now_ms, lag_ms };
    let mut parts = Vec::from_iter(topics.values().map(|topic| comparison.topic(topic)));
    parts.sort_by_key(|it| it.part);
    parts.insert(0, comparison.metadata());
    let late = Vec::from_iter(parts.iter().filter(|it| !it.passes(args.max_age)).map(|it| it.name.as_str()));
    if !late.is_empty() {
        problems.push(format!(
            "a restore may lose more than {} of {}: see `jackdaw doctor`, or pass --exclude for topics that need no backup",
            human::duration(args.max_age),
            pattern::some(&late)
        ));
    }

    if format.is_json() {
        let result = if problems.is_empty() { "ok" } else { "failed" };
        output::json(&json!({
            "cluster_id": cluster_id, "max_age_ms": args.max_age, "parts": parts, "problems": problems, "notes": notes, "result": result,
        }))?;
    } else {
        let rows = Vec::from_iter(parts.iter().map(|part| part.row(args.max_age)));
        output::table(&["PART", "NAME", "MISSING-OFFSETS", "AGE", "RESULT"], &rows)?;
        notes.iter().try_for_each(|note| output::line(&format!("note: {note}")))?;
    }
    if problems.is_empty() { Ok(()) } else { Err(failed(problems.join("; "))) }
}
