//! Caches the snapshot that observers are downloading, so that it is read and checksummed once for all of their chunks.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Mutex;

use crate::machine::{At, Machine, StateMachine};
use crate::wire::{self, SnapshotId};

/// The cached snapshot is released once no chunk was requested for this time.
const IDLE: Duration = Duration::from_secs(5);

struct Held {
    of: SnapshotId,
    data: Bytes,
    is_used: bool,
}

#[derive(Default)]
pub(crate) struct Download(Arc<Mutex<Option<Held>>>);

impl Download {
    /// The id and the bytes of the latest snapshot; `None` if there is no snapshot.
    pub(crate) async fn snapshot<M: Machine>(
        &self,
        machine: &StateMachine<M>,
    ) -> io::Result<Option<(SnapshotId, Bytes)>> {
        let mut held = self.0.lock().await;
        let stored = machine.snapshot_status().borrow().upto.as_ref().map(At::of).unwrap_or_default();
        if held.as_ref().is_none_or(|held| held.of.at.index < stored.index) {
            let Some(loaded) = machine.load().await? else { return Ok(None) };
            let at = loaded.meta.last_log_id.as_ref().map(At::of).unwrap_or_default();
            let of = SnapshotId { at, total: loaded.data.len() as u64, crc: wire::checksum(&loaded.data) };
            if held.replace(Held { of, data: loaded.data, is_used: true }).is_none() {
                tokio::spawn(release_when_idle(Arc::clone(&self.0)));
            }
        }
        Ok(held.as_mut().map(|held| {
            held.is_used = true;
            (held.of, held.data.clone())
        }))
    }
}

async fn release_when_idle(held: Arc<Mutex<Option<Held>>>) {
    loop {
        tokio::time::sleep(IDLE).await;
        if held.lock().await.take_if(|held| !std::mem::take(&mut held.is_used)).is_some() {
            return;
        }
    }
}
