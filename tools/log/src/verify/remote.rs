//! `jackdaw log verify --remote`: checks a bucket, and compares it with the directories that were checked.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;

use clap::Args;
use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError};
use serde_json::json;
use uuid::Uuid;

use super::report::Report;
use crate::Format;
use crate::bucket::{self, Audit, Depth, RemotePartition};
use crate::files::bytes;

/// The bucket to check, and how to reach it.
#[derive(Debug, Args)]
pub struct RemoteArgs {
    /// Check the tiered records and backups at this remote.log.storage.url
    #[arg(long, value_name = "URL")]
    pub(crate) remote: Option<String>,
    /// The cluster to check, if the bucket has several
    #[arg(long, value_name = "ID", requires = "remote", allow_hyphen_values = true)]
    pub cluster_id: Option<String>,
    /// A node's server.properties, for the endpoint, region and credentials of the object store
    #[arg(long, value_name = "FILE", requires = "remote")]
    pub config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", requires = "remote", value_parser = human::setting)]
    pub overrides: Vec<(String, String)>,
}

/// The size and the end offset of the longest local replica of each partition.
#[derive(Debug, Default)]
pub(super) struct LocalLogs(HashMap<(Uuid, i32), (u64, i64)>);

impl LocalLogs {
    pub(super) fn add(&mut self, report: &Report) {
        for found in &report.partitions {
            let Some(id) = found.topic_id else { continue };
            let known = self.0.entry((id, found.partition)).or_default();
            if found.end_offset >= known.1 {
                *known = (found.bytes, found.end_offset);
            }
        }
    }

    /// The local size, and the number of local offsets after the remote ones.
    fn compare(&self, remote: &RemotePartition) -> Option<(u64, i64)> {
        let (bytes, end) = self.0.get(&(remote.id.topic_id, remote.id.partition))?;
        Some((*bytes, end.saturating_sub(remote.end_offset).max(0)))
    }
}

/// Opens the bucket at a URL with a node's settings, and checks it.
pub type AuditRemote = fn(&str, &RemoteArgs, Depth) -> Result<Audit, CliError>;

/// The numbers of problems that are corruption, and of those that prevented a check.
pub(super) fn count(partitions: &[RemotePartition]) -> (usize, usize) {
    let problems = || partitions.iter().flat_map(|partition| &partition.problems);
    let damages = problems().filter(|problem| bucket::is_damage(problem)).count();
    (damages, problems().count() - damages)
}

pub(super) fn print(url: &str, audit: &Audit, local: &LocalLogs, format: Format) -> io::Result<()> {
    for partition in &audit.partitions {
        let name = format!("{}-{}", partition.topic, partition.id.partition);
        for problem in &partition.problems {
            let (kind, label) =
                if bucket::is_damage(problem) { ("damage", "DAMAGED") } else { ("unread", "CANNOT READ") };
            match format {
                Format::Table => output::write_line(&format!("{label}: {name}: {problem}"))?,
                Format::Json => output::write_json_line(
                    &json!({"type": kind, "file": url, "position": null, "what": format!("{name}: {problem}")}),
                )?,
            }
        }
    }
    match format {
        Format::Table => print_table(url, audit, local),
        Format::Json => print_json(url, audit, local),
    }
}

fn unreferenced_bytes(audit: &Audit) -> u64 {
    audit.unreferenced.iter().map(|object| object.size).sum()
}

fn print_json(url: &str, audit: &Audit, local: &LocalLogs) -> io::Result<()> {
    for partition in &audit.partitions {
        let (local_bytes, not_uploaded) = local.compare(partition).unzip();
        output::write_json_line(&json!({
            "type": "remote_partition", "topic": partition.topic, "partition": partition.id.partition,
            "segments": partition.segments, "bytes": partition.bytes, "first_offset": partition.start_offset,
            "end_offset": partition.end_offset, "local_bytes": local_bytes, "offsets_not_uploaded": not_uploaded,
            "backup": partition.id.is_backup(), "damages": count(std::slice::from_ref(partition)).0,
        }))?;
    }
    let (damages, unread) = count(&audit.partitions);
    output::write_json_line(&json!({
        "type": "remote_summary", "url": url, "cluster_id": audit.cluster_id,
        "checkpoint_time_ms": audit.checkpoint_time_ms, "partitions": audit.partitions.len(),
        "bytes": audit.partitions.iter().map(|partition| partition.bytes).sum::<u64>(),
        "unreferenced_objects": audit.unreferenced.len(), "unreferenced_bytes": unreferenced_bytes(audit),
        "damages": damages, "unread": unread, "sound": damages + unread == 0,
    }))
}

fn print_table(url: &str, audit: &Audit, local: &LocalLogs) -> io::Result<()> {
    let row = |partitions: &[RemotePartition]| {
        // Unknown unless the directories have every partition.
        let compared: Option<Vec<(u64, i64)>> = partitions.iter().map(|partition| local.compare(partition)).collect();
        vec![
            partitions.first().map(|partition| partition.topic.clone()).unwrap_or_default(),
            partitions.len().to_string(),
            partitions.iter().map(|partition| partition.segments).sum::<u64>().to_string(),
            bytes(partitions.iter().map(|partition| partition.bytes).sum()),
            compared.as_ref().map(|all| bytes(all.iter().map(|it| it.0).sum())).unwrap_or_default(),
            compared.map(|all| all.iter().map(|it| it.1).sum::<i64>().to_string()).unwrap_or_default(),
            count(partitions).0.to_string(),
        ]
    };
    let rows: Vec<_> = audit.partitions.chunk_by(|one, other| one.topic == other.topic).map(row).collect();
    let headings = ["TOPIC", "PARTITIONS", "SEGMENTS", "REMOTE-SIZE", "LOCAL-SIZE", "OFFSETS-NOT-UPLOADED", "DAMAGES"];
    output::table(&headings, &rows).map_err(io::Error::other)?;
    if !audit.unreferenced.is_empty() {
        output::write_line(&format!(
            "note: {} objects ({}) are newer than the checkpoint, or await the sweeper",
            audit.unreferenced.len(),
            bytes(unreferenced_bytes(audit))
        ))?;
    }
    let (damages, unread) = count(&audit.partitions);
    let (verdict, time) = (super::report::verdict(damages, unread), human::time_text(audit.checkpoint_time_ms));
    output::write_line(&format!("{url}, as of the checkpoint of {time}: {verdict}"))
}
