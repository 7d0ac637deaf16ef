//! Compares the logs of all replicas byte by byte, below the high watermark. Logs without retention must be complete. For a
//! compacted topic, only the latest value of each key is compared.

mod thinning;

use std::collections::BTreeMap;
use std::path::Path;
use std::{fmt, fs};

use bytes::Bytes;
use jackdaw_log_tools::files::segment_bytes;
use jackdaw_protocol::records::{Batch, HEADER_LEN, Header, records};
use serde::Serialize;

use crate::run::faults::cluster_changes::BATCH_MAX;

/// What a comparison found.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Comparison {
    pub(crate) partitions: usize,
    pub(crate) replicas: usize,
    /// Compared with another replica's.
    pub(crate) bytes: u64,
    pub(crate) differences: Vec<String>,
}

/// One batch of a log.
struct Entry {
    base: i64,
    last: i64,
    epoch: i32,
    bytes: Bytes,
}

/// The last record of each key, with its offset.
type LastValues = BTreeMap<Vec<u8>, (i64, Vec<u8>)>;

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batch {}-{} of epoch {}, {} bytes", self.base, self.last, self.epoch, self.bytes.len())
    }
}

/// One replica: whose, and its data directory.
pub(crate) struct Replica<'a> {
    pub(crate) node: usize,
    pub(crate) data: &'a Path,
}

impl Comparison {
    /// Compares the replicas of one partition; `end` is the high watermark. Unless it `may_delete`, each begins with the first
    /// record there was. The cluster's own topics may be compacted to different offsets.
    pub(crate) fn partition(&mut self, name: &str, end: i64, replicas: &[Replica<'_>], may_delete: bool) {
        self.partitions += 1;
        self.replicas += replicas.len();
        let mut logs: BTreeMap<usize, Vec<Entry>> = BTreeMap::new();
        for replica in replicas {
            match read(&replica.data.join(name), end) {
                Ok(log) => drop(logs.insert(replica.node, log)),
                Err(why) => self.differences.push(format!("{name} on node {}: {why}", replica.node)),
            }
        }
        if !may_delete {
            for (node, log) in &logs {
                if let Some(first) = log.first().filter(|first| first.base > 0) {
                    self.differences.push(format!(
                        "{name} on node {node} starts at offset {}, although no records may be deleted",
                        first.base
                    ));
                }
            }
        }
        // Retention may have gone further on one than on the other.
        let start = logs.values().filter_map(|log| log.first()).map(|entry| entry.base).max().unwrap_or(0);
        for log in logs.values_mut() {
            log.retain(|entry| entry.base >= start);
        }
        for (node, log) in &logs {
            // A log whose records are all tiered or deleted has only an empty segment.
            let replica = replicas.iter().find(|replica| replica.node == *node).filter(|_| may_delete);
            let base = || replica.and_then(|replica| first_base(&replica.data.join(name))).unwrap_or(0);
            let reaches = log.last().map_or_else(|| start.max(base()), |entry| entry.last + 1);
            if reaches < end {
                self.differences
                    .push(format!("{name} on node {node} ends at offset {reaches}, below the high watermark {end}"));
            }
        }
        let mut logs = logs.iter();
        let Some((first, reference)) = logs.next() else { return };
        for (node, log) in logs {
            self.bytes += log.iter().map(|entry| entry.bytes.len() as u64).sum::<u64>();
            let differing = reference.iter().zip(log).find(|(one, other)| one.bytes != other.bytes);
            let Some((one, other)) = differing else { continue };
            let difference = format!("{name} differs between node {first} ({one}) and node {node} ({other})");
            if !name.starts_with("__") {
                self.differences.push(difference);
            } else if let Err(why) = thinning::explains(reference, log) {
                self.differences.push(format!("{difference}: {why}"));
            }
        }
    }

    /// Compares what compaction leaves alone, however far it has gone on each replica: the last value of each key below `end`.
    pub(crate) fn compacted(&mut self, name: &str, end: i64, replicas: &[Replica<'_>]) {
        self.partitions += 1;
        self.replicas += replicas.len();
        let mut first = None;
        for Replica { node, data } in replicas {
            let found = match read(&data.join(name), end).and_then(|log| last_values(&log)) {
                Ok(found) => found,
                Err(why) => {
                    self.differences.push(format!("{name} on node {node}: {why}"));
                    continue;
                }
            };
            let (other, expected) = first.get_or_insert_with(|| (*node, found.clone()));
            if found != *expected {
                self.differences.push(format!("{name} has different latest values on node {node} and node {other}"));
            }
        }
    }
}

fn last_values(log: &[Entry]) -> Result<LastValues, String> {
    let mut last = LastValues::new();
    for entry in log {
        let batch = Batch::from_log(entry.bytes.clone()).map_err(|error| error.to_string())?;
        let decoded = records(&batch, BATCH_MAX).map_err(|error| error.to_string())?;
        for record in decoded.iter() {
            let record = record.map_err(|error| error.to_string())?;
            let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
            last.insert(key.to_vec(), (decoded.offset(&record), value.to_vec()));
        }
    }
    Ok(last)
}

/// The base offset of the first segment.
fn first_base(dir: &Path) -> Option<i64> {
    let names = fs::read_dir(dir).ok()?.flatten().map(|file| file.file_name());
    names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).min()
}

/// All batches below `end`, in the order of the segments.
fn read(dir: &Path, end: i64) -> Result<Vec<Entry>, String> {
    let listed = fs::read_dir(dir).map_err(|error| error.to_string())?;
    let mut files: Vec<_> = listed.flatten().map(|file| file.path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    files.sort();
    let mut log = Vec::new();
    for file in files {
        let base = file.file_stem().and_then(|stem| stem.to_str()?.parse().ok()).unwrap_or(0);
        let mut rest = Bytes::from(segment_bytes(&file, base).map_err(|error| error.to_string())?);
        while rest.len() > HEADER_LEN {
            // Files may be longer than what is in them: zeroes, of which no batch is made.
            if rest[8..12] == [0; 4] {
                break;
            }
            let header = Header::parse(&rest).map_err(|error| format!("{}: {error}", file.display()))?;
            let (base, last, size) = (header.base_offset(), header.last_offset(), header.size_in_bytes());
            let epoch = header.leader_epoch();
            if base >= end {
                return Ok(log);
            }
            if size > rest.len() {
                return Err(format!("{}: the batch at offset {base} is truncated", file.display()));
            }
            let bytes = rest.split_to(size);
            Batch::from_log(bytes.clone()).map_err(|error| format!("{}, offset {base}: {error}", file.display()))?;
            log.push(Entry { base, last, epoch, bytes });
        }
    }
    Ok(log)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
