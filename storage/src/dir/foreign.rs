//! Detects log directories that must not be served: those of Apache Kafka, whose metadata has another format, and those with an
//! interrupted import. The check runs before anything in the directory is changed.

use crate::disk::Disk;
use crate::error::OpenError;

/// The directory of Apache Kafka's metadata log. Since 3.0 it has the same name as Jackdaw's; the 2.8 preview used another.
const KAFKA_3: &str = "__cluster_metadata-0";
const KAFKA_2_8: &str = "@metadata-0";
/// The file in which Kafka's quorum stores its vote. Jackdaw has no such file.
const QUORUM_STATE: &str = "quorum-state";
/// A marker file that exists while an import assembles partitions and metadata. No broker opens a directory that has it.
pub const UNFINISHED_IMPORT: &str = "import-unfinished";

/// Fails if the directory has Kafka's metadata or an unfinished import. With `importing`, the caller is the import itself.
pub(super) fn check(disk: &Disk, importing: bool) -> Result<(), OpenError> {
    let path = disk.root().to_path_buf();
    if !importing && disk.exists(&path.join(UNFINISHED_IMPORT))? {
        return Err(OpenError::UnfinishedImport { path });
    }
    if disk.exists(&path.join(KAFKA_2_8))? {
        return Err(OpenError::KafkasMetadata { path, found: KAFKA_2_8 });
    }
    let metadata = path.join(KAFKA_3);
    if disk.exists(&metadata)? {
        let names = disk.list(&metadata)?;
        if names.iter().any(|entry| entry.name == QUORUM_STATE || entry.name.ends_with(".checkpoint")) {
            return Err(OpenError::KafkasMetadata { path, found: KAFKA_3 });
        }
    }
    Ok(())
}

/// Whether a restore into this directory is unfinished. A restore uses the same marker file as `log import`, but leaves it empty.
pub fn has_unfinished_restore(path: &std::path::Path) -> bool {
    path.join(UNFINISHED_IMPORT).metadata().is_ok_and(|marker| marker.len() == 0)
}
