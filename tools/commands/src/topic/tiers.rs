//! The lines of `jackdaw topic describe` about tiered storage.

use indicatif::HumanBytes;
use jackdaw_admin::tiering::{TieredPartition, TieredSummary};
use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError};

pub(super) fn print_summary(summary: &TieredSummary) -> Result<(), CliError> {
    let size = |bytes: Option<u64>| bytes.map_or_else(|| "unknown".to_owned(), |bytes| HumanBytes(bytes).to_string());
    let [local, remote, pending] = [summary.local_bytes, summary.remote_bytes, summary.pending_bytes].map(size);
    let uploads = match summary.upload_lag_seconds {
        _ if summary.copy_disabled => "uploads are disabled".to_owned(),
        Some(seconds) => format!("upload lag {}", lag(seconds)),
        None => "upload lag unknown".to_owned(),
    };
    output::line(&format!("tiered   {local} local, {remote} remote, {pending} not uploaded; {uploads}"))?;
    summary.upload_error.iter().try_for_each(|error| output::field("upload   ", format!("failing for {error}")))
}

/// A row for each partition whose leader reported it.
pub(super) fn print_partitions(partitions: &[(i32, &TieredPartition)]) -> Result<(), CliError> {
    fn cell(value: Option<impl ToString>) -> String {
        value.map(|value| value.to_string()).unwrap_or_default()
    }
    let row = |&(index, it): &(i32, &TieredPartition)| {
        vec![
            index.to_string(),
            cell(it.local_start_offset),
            cell(it.tiered_end_offset),
            cell(it.local_bytes),
            cell(it.remote_bytes),
            cell(it.pending_bytes),
            cell(it.upload_lag_seconds.map(lag)),
        ]
    };
    let headings =
        ["PARTITION", "LOCAL-START", "TIERED-END", "LOCAL-SIZE", "REMOTE-SIZE", "NOT-UPLOADED", "UPLOAD-LAG"];
    output::table(&headings, &partitions.iter().map(row).collect::<Vec<_>>())
}

fn lag(seconds: f64) -> String {
    if seconds < 1.0 { "0s".to_owned() } else { human::duration(seconds as i64 * 1000) }
}
