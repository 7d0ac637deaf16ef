//! The checks of `--backup`: the bucket is copied during the faults and at the end, and each copy is restored.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use jackdaw_tiered::mock::MockS3;
use serde::Serialize;

use super::loss;
use crate::run::operator::rehearsal;
use crate::run::workloads::side_topics::{PAUSE, Side};
use crate::run::workloads::table::{Model, TOPIC};

const COPIES: u64 = 16;
const MIN_INTERVAL_S: u64 = 20;

/// All objects of the bucket at one instant.
pub(crate) type Snapshot = Vec<(String, Bytes)>;

/// A restored log of the table.
#[derive(Debug, Serialize)]
pub(crate) struct Restored {
    pub(crate) end_offset: i64,
    pub(crate) records: usize,
    /// The committed records that compaction had removed from the backup.
    pub(crate) compacted: usize,
}

/// Copies the bucket at even intervals of a run of this duration.
pub(crate) fn take_snapshots(s3: Arc<MockS3>, seconds: u64) -> Side<Vec<Snapshot>> {
    let interval = Duration::from_secs((seconds / COPIES).max(MIN_INTERVAL_S));
    Side::start(|stop| async move {
        let (mut snapshots, mut last) = (Vec::new(), Instant::now());
        while !stop.load(Ordering::Relaxed) {
            if last.elapsed() > interval {
                snapshots.push(s3.objects());
                last = Instant::now();
            }
            tokio::time::sleep(PAUSE).await;
        }
        snapshots
    })
}

/// Restores each snapshot, and compares the table with its model. The last one must reach `end`.
pub(crate) fn check(
    program: &Path,
    out: &Path,
    snapshots: Vec<Snapshot>,
    (model, end): (&Model, i64),
    complaints: &mut Vec<String>,
) -> Vec<Restored> {
    let mut restored = Vec::new();
    for (number, snapshot) in (1..).zip(snapshots) {
        let directory = out.join(format!("restore-{number}-{:08x}", rand::random::<u32>()));
        let what = format!("the restore in {}", directory.display());
        match tokio::task::block_in_place(|| rehearsal::restore(program, &directory, snapshot, TOPIC)) {
            Ok((end_offset, found)) => {
                match model.check(end_offset, &found) {
                    Ok(()) => drop(std::fs::remove_dir_all(&directory)),
                    Err(why) => complaints.push(loss::mark(format!("{what} ends {TOPIC}-0 at {end_offset}: {why}"))),
                }
                let compacted = model.removed(end_offset, &found);
                restored.push(Restored { end_offset, records: found.len(), compacted });
            }
            Err(error) => complaints.push(format!("{what} failed: {error}")),
        }
    }
    if !restored.is_sorted_by_key(|it| it.end_offset) {
        complaints.push(loss::mark(format!("a later restore has fewer offsets of {TOPIC}-0 than an earlier one")));
    }
    if restored.last().is_none_or(|last| last.end_offset < end) {
        complaints.push(format!("the last restore does not reach offset {end} of {TOPIC}-0"));
    }
    if !model.is_exercised() {
        complaints.push(format!("backups were not exercised: {TOPIC} has no deleted key or no aborted record"));
    }
    restored
}
