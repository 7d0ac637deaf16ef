//! Up to which time the backups that one broker leads are complete. The heads do not show it, because that of an idle partition
//! is as old as that of one whose uploads fail. A restore takes group offsets from before that time. Internal.
//!
//! ```text
//! backup-times/OWNER-BROKER
//! ```

use bytes::{Buf, BufMut};

use crate::layout::envelope::{decode, get_list, put_list};
use crate::{Error, Result, Store, seal};

const MAGIC: [u8; 4] = *b"JDBT";
/// More than the checkpoints that the sweeper keeps by default.
const MAX_ENTRIES: usize = 256;

/// Rising versions of the metadata, each with a time in milliseconds since the epoch. The backups in that version have all
/// records that were appended before that time.
#[derive(Debug)]
pub struct BackupTimes {
    key: String,
    entries: Vec<(u64, i64)>,
}

impl BackupTimes {
    /// Downloads the times of a broker. A missing or corrupt object has none.
    pub async fn get(store: &Store, owner: u32, broker: i32) -> Result<BackupTimes> {
        let key = format!("backup-times/{owner}-{broker}");
        let decoded = store.get(&key).await.and_then(|sealed| {
            decode(MAGIC, &key, sealed, |body| get_list(body, |body| Ok((body.try_get_u64()?, body.try_get_i64()?))))
        });
        match decoded {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => Ok(BackupTimes { key, entries: Vec::new() }),
            entries => Ok(BackupTimes { key, entries: entries? }),
        }
    }

    /// The time that holds for a checkpoint of this version.
    pub fn at(&self, version: u64) -> Option<i64> {
        self.entries.iter().rfind(|entry| entry.0 <= version).map(|entry| entry.1)
    }

    /// Adds an entry, and replaces the object. The time never falls, as it would for each topic that awaits its first backup.
    pub async fn put(&mut self, store: &Store, version: u64, time_ms: i64) -> Result<()> {
        let time_ms = time_ms.max(self.at(version).unwrap_or(0));
        self.entries.retain(|entry| entry.0 < version);
        self.entries.push((version, time_ms));
        self.entries.drain(..self.entries.len().saturating_sub(MAX_ENTRIES));
        let mut body = Vec::new();
        put_list(&mut body, &self.entries, |(version, time_ms), body| {
            body.put_u64(*version);
            body.put_i64(*time_ms);
        });
        store.put(&self.key, seal(MAGIC, &body)).await
    }
}
