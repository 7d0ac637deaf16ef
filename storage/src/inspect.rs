//! Parses the files of a data directory for tools, and reports whether they are intact. It reads Apache Kafka's files too.
//!
//! Nothing here opens, locks, repairs or changes anything: the caller passes bytes, or a [`ReadAt`] for large files. It also
//! checks what recovery trusts or rebuilds.
//!
//! - `name`: the kind of a file, by its name.
//! - `batches`: a segment, batch by batch, past corruption. `legacy`: message formats 0 and 1.
//! - `entries`: the three indexes. `small`: snapshots, checkpoints, and the other small files.
//! - `journal`: the entries of a journal file, and whether its frames are intact.

mod batches;
mod entries;
mod journal;
mod legacy;
mod name;
mod small;

use std::io;

pub use crate::epochs::EpochStart;
pub use crate::journal::JOURNAL_FILES;
pub use crate::journal::JournalFlaw;
pub use crate::segment_list::{listed_segment_bases, start_marker_base};
pub use batches::{BatchAt, Check, Damage, Item, SegmentReader};
pub use entries::{
    INDEX_ENTRY_LEN, IndexEntry, TIME_ENTRY_LEN, TXN_ENTRY_LEN, TimeIndexEntry, index_entry, time_entry, txn_entry,
};
pub use journal::journal_flaw;
pub use journal::replayed_records;
pub use legacy::LegacyMessage;
pub use name::{FileKind, abort_flag_base, abort_flag_name, loss_check_purpose, partition_dir, segment_file_name};
pub use small::{
    DirectoryMeta, ProducerBatch, SnapshotProducer, checkpoint_entries, directory_meta, encode_checkpoint,
    encode_directory_meta, encode_topic_id_file, epoch_starts, id_from_text, id_to_text, snapshot_for_kafka,
    snapshot_producers, topic_id_of,
};

/// A file that supports positional reads.
pub trait ReadAt {
    /// Reads up to `buffer.len()` bytes from `position`; fewer only at the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
}

impl ReadAt for &[u8] {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let rest = usize::try_from(position).ok().and_then(|at| self.get(at..)).unwrap_or_default();
        let len = rest.len().min(buffer.len());
        buffer[..len].copy_from_slice(&rest[..len]);
        Ok(len)
    }
}
