//! Which time indexes lack no batch, as a clean stop leaves it: `clean-shutdown-times`. Earlier versions left out
//! batches whose header does not name their largest time. Of a segment of which nothing is known, a lookup looks at all
//! headers first. After a crash, each log has [its own file](crate::segment_list::COMPLETE_TIMES) for its rolled segments.

use std::sync::Arc;

use super::shared::Shared;
use crate::checkpoint::{CLEAN_SHUTDOWN, OffsetLines, Offsets, decode_offsets};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;

/// The file's name.
pub(crate) const KNOWN_TIMES: &str = "clean-shutdown-times";

/// The first line tells the mark of the clean stop that the file goes with; `None` if there is no mark.
fn first_line(disk: &Disk) -> Option<String> {
    disk.stamp(&disk.root().join(CLEAN_SHUTDOWN)).map(|mark| format!("{mark:?}\n"))
}

/// From which offset on the segments of each log are known. To be read while the mark is there; a file of another stop
/// says nothing.
pub(super) fn read_known_times(disk: &Disk) -> Result<Offsets, StorageError> {
    let Some(first_line) = first_line(disk) else { return Ok(Offsets::new()) };
    let bytes = disk.read_file(&disk.root().join(KNOWN_TIMES))?.unwrap_or_default();
    let lines = bytes.strip_prefix(first_line.as_bytes());
    Ok(lines.and_then(|lines| decode_offsets(lines).ok()).unwrap_or_default())
}

impl Shared {
    /// Lets the logs know what the last stop has left.
    pub(super) fn believe_known_times(&self, known: &Offsets) {
        let logs = self.logs.lock();
        for ((topic, partition), offset) in known {
            if let Some(log) = logs.get(&(Arc::from(topic.as_str()), *partition)) {
                log.believe_times_from(*offset);
            }
        }
    }

    /// Writes the file for the mark that is there now. Nobody misses it: without it, lookups take longer.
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
