//! Finds the incidents in a node's log: the times that it discarded records below its own high watermark.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use super::loss;
use crate::run::workloads::offset_checks::MIXED;

const INCIDENT: &str = "discarded committed records";
const BY_RECOVERY: &str = "reason=recovery";
const READY: &str = "ready: ";

/// Whether these settings allow a cluster to lose committed records.
pub(crate) fn are_allowed<'a>(settings: impl IntoIterator<Item = &'a String>) -> bool {
    settings.into_iter().filter_map(|setting| setting.split_once('=')).any(|(key, value)| {
        let key = key.trim().trim_start_matches("log.");
        ["write.caching", "unclean.leader.election.enable"].contains(&key) && value.trim().eq_ignore_ascii_case("true")
    })
}

/// The complaint about the incidents that no fault explains. `lost_writes` has the length of the log at each time that the
/// node's disk lost data, in order: the recovery after that may have to truncate committed records. Records that
/// were sent without `acks=all` can be committed before their leader syncs them, so a power cut also explains an incident of their topic.
pub(crate) fn unexplained(log: &Path, node: usize, lost_writes: &[u64]) -> Option<String> {
    let lines = BufReader::new(File::open(log).ok()?).split(b'\n').map_while(Result::ok);
    let weak_topic = (!lost_writes.is_empty()).then(|| format!("topic={MIXED} "));
    let (mut lost_writes, mut position) = (lost_writes.iter().peekable(), 0);
    let (mut is_recovering, mut found) = (false, Vec::new());
    for line in lines {
        position += line.len() as u64 + 1;
        while lost_writes.next_if(|length| **length < position).is_some() {
            is_recovering = true;
        }
        let line = String::from_utf8_lossy(&line).replace('"', "");
        let is_weak = weak_topic.as_ref().is_some_and(|topic| line.contains(topic));
        if line.contains(INCIDENT) && !(is_weak || is_recovering && line.contains(BY_RECOVERY)) {
            found.push(line.trim().to_owned());
        }
        is_recovering &= !line.contains(READY);
    }
    let first = found.first()?;
    Some(loss::mark(format!("incidents on node {node} that no fault explains: {}; the first: {first}", found.len())))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
