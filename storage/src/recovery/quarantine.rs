//! A log that a start found damaged is looked at as closely by the next one, whatever stop lies between: the mark of a
//! clean stop says that all was synced, and the damage is in what had been synced before. A file in the log's own
//! directory keeps that in mind until a start finds the log sound. It says how the broker had stopped that wrote to the log
//! last: since then, nothing in it has changed.

use super::LoadRequest;
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::log::Log;

/// The file. Apache Kafka does not look at it.
pub(crate) const QUARANTINED: &str = "quarantined";

const CLEAN: &[u8] = b"written to before a clean stop\n";
const CRASH: &[u8] = b"written to before a crash\n";

/// Lets the load be that of the start which found the damage.
pub(super) fn look_again(request: &mut LoadRequest<'_>) -> Result<(), StorageError> {
    request.clean = request.disk.read_file(&request.path.join(QUARANTINED))?.is_some_and(|bytes| bytes == CLEAN);
    // Where the recovery point was not known, the checkpoint says 0 since.
    request.recovery_point = request.recovery_point.filter(|point| *point > 0);
    Ok(())
}

/// Lets the next start know that the log is damaged.
pub(super) fn keep(request: &LoadRequest<'_>) -> Result<(), StorageError> {
    let bytes = if request.clean { CLEAN } else { CRASH };
    // Without it, the next stop leaves no clean mark.
    if unless_full(request.disk.write_file(&request.path.join(QUARANTINED), bytes))? {
        request.disk.sync_dir(&request.path)?;
    }
    Ok(())
}

/// The log is sound again.
pub(super) fn lift(request: &LoadRequest<'_>) -> Result<(), StorageError> {
    request.disk.remove_file(&request.path.join(QUARANTINED))
}

/// Whether the next start will know that the log is damaged: if not, there must be no mark of a clean stop.
pub(crate) fn is_quarantine_kept(log: &Log) -> bool {
    log.path().join(QUARANTINED).try_exists().unwrap_or(false) // in doubt, the next startup checks everything
}
