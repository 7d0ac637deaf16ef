//! The metadata records that a log directory has failed, because the directory itself cannot. It also keeps the logs that are moved
//! off it, so the next startup must know that they may be outdated.
//!
//! A failure travels as a [write time](write_times) that is [`FAILED_MS`] later than the directory's own.

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::write_times;
use jackdaw_storage::LogDir;

/// Less than any heartbeat interval.
const FAILED_MS: i64 = 1;

/// The write time that heartbeats report for `dir`.
pub(crate) fn reported_time(dir: &LogDir) -> i64 {
    dir.write_time() + if dir.is_online() { 0 } else { FAILED_MS }
}

/// Whether `recorded_ms` is the report of a failure of `dir`, and no write that it has lost.
pub(crate) fn is_failure(dir: &LogDir, recorded_ms: i64) -> bool {
    recorded_ms == dir.write_time() + FAILED_MS
}

/// Whether `dir` of broker `node` has failed, and has not been in use since.
pub(crate) fn has_failed(image: &Image, node: i32, dir: &LogDir) -> bool {
    write_times::of(image, node).get(&dir.directory_id().to_string()).is_some_and(|time| is_failure(dir, *time))
}
