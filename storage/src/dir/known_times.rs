//! The file `clean-shutdown-times`, in which a clean shutdown records which time indexes cover every batch. Earlier releases did
//! not index the batches whose header lacks the max timestamp. So unless a segment's index is known to be complete, a lookup by
//! time may first have to scan all of its batch headers. After a crash, startup uses
//! [a file in each log's directory](crate::segment_list::COMPLETE_TIMES) instead, which covers the rolled segments.

use std::sync::Arc;

use super::shared::Shared;
use crate::checkpoint::{CLEAN_SHUTDOWN, OffsetLines, Offsets, decode_offsets};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;

/// The name of the file that lists the complete time indexes.
pub(crate) const KNOWN_TIMES: &str = "clean-shutdown-times";

/// The file's first line, which identifies the clean shutdown marker that it belongs to; `None` if there is no marker.
fn first_line(disk: &Disk) -> Option<String> {
    disk.stamp(&disk.root().join(CLEAN_SHUTDOWN)).map(|mark| format!("{mark:?}\n"))
}

/// For each log, the offset from which its segments have complete time indexes. Must be called before the clean shutdown marker
/// is removed. A file from another shutdown is ignored.
pub(super) fn read_known_times(disk: &Disk) -> Result<Offsets, StorageError> {
    let Some(first_line) = first_line(disk) else { return Ok(Offsets::new()) };
    let bytes = disk.read_file(&disk.root().join(KNOWN_TIMES))?.unwrap_or_default();
    let lines = bytes.strip_prefix(first_line.as_bytes());
    Ok(lines.and_then(|lines| decode_offsets(lines).ok()).unwrap_or_default())
}

impl Shared {
    /// Marks the time indexes that the last clean shutdown recorded as complete.
    pub(super) fn believe_known_times(&self, known: &Offsets) {
        let logs = self.logs.lock();
        for ((topic, partition), offset) in known {
            if let Some(log) = logs.get(&(Arc::from(topic.as_str()), *partition)) {
                log.believe_times_from(*offset);
            }
        }
    }

    /// Writes `clean-shutdown-times` for the current clean shutdown marker. A failure only makes lookups by time slower.
    pub(super) fn write_known_times(&self, logs: &[Arc<Log>]) {
        let Some(first_line) = first_line(&self.disk) else { return };
        let mut lines = OffsetLines::default();
        for log in logs.iter().filter(|log| log.size_bytes() > 0) {
            if let Some(offset) = log.times_known_from() {
                lines.push(log.topic(), log.partition(), offset);
            }
        }
        let path = self.disk.root().join(KNOWN_TIMES);
        if let Err(error) = self.disk.write_expendable(&path, &[first_line.into_bytes(), lines.finish()].concat()) {
            tracing::debug!(%error, "cannot record which time indexes are complete for the next startup");
        }
    }
}
