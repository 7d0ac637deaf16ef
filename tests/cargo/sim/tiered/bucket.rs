//! The product's store and sweeper on a directory, called one operation at a time.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_broker_core::controller::tiered;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_storage::{Boundary, Upload};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::sweep::{Committed, Inventory, Swept};
use jackdaw_tiered::{
    EndState, Kind, NewSegment, ObjectId, PartitionId, Remote, Store, StoreConfig, TOPICS_DIR, View, owner,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use uuid::Uuid;

pub(super) const PARTITION: PartitionId = PartitionId::tiered(Uuid::from_u128(7), 0);
const TOKEN: Uuid = Uuid::from_u128(1);
const CACHE_BYTES: usize = 16 << 20;

pub(super) struct Bucket {
    runtime: Runtime,
    remote: Remote,
    owner: u32,
    checkpoints: u64,
    files: TempDir,
}

fn view(head: &Head) -> Option<View> {
    let manifest = head.manifest.as_ref()?.parse().ok()?;
    Some(View { partition: PARTITION, manifest, start_offset: head.log_start })
}

impl Bucket {
    pub(super) fn new(files: TempDir) -> Bucket {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let store = Store::open(&StoreConfig::new(format!("file://{}", files.path().display()))).unwrap();
        let owner = runtime.block_on(owner::take_over(&store, 0, TOKEN)).unwrap();
        Bucket { runtime, remote: Remote::new(store, CACHE_BYTES), owner, checkpoints: 0, files }
    }

    /// Whether the head's manifest has not been swept. Objects go only after the manifests that need them.
    pub(super) fn has(&self, head: &Head) -> bool {
        view(head).is_some_and(|view| self.files.path().join(PARTITION.key(Kind::Manifest, view.manifest)).exists())
    }

    /// Uploads a segment and then, unless that seems to fail, a manifest. Returns what the controller is to commit.
    pub(super) fn upload(
        &self,
        head: &Head,
        epoch: i32,
        upload: Upload,
        seems_to_fail: bool,
    ) -> Option<tiered::Upload> {
        let id = ObjectId::new(self.owner, epoch, head.generation + 1);
        let (first_offset, end) = (upload.base_offset, upload.end.offset);
        let segment = NewSegment {
            base_offset: first_offset,
            end_offset: end,
            bytes: upload.size,
            written_ms: upload.written_ms,
            aborted: upload.aborted.clone(),
            state: EndState { epochs: upload.end.epochs.clone(), producers: upload.end.producers.clone().into() },
        };
        let segment = self.runtime.block_on(self.remote.upload(PARTITION, id, segment, upload)).unwrap();
        if seems_to_fail || !(head.is_empty() || self.has(head)) {
            return None;
        }
        let (previous, last_epoch, added) = (view(head).map(|view| view.manifest), segment.last_epoch, [segment]);
        let start = if head.is_empty() { first_offset } else { head.log_start };
        let bytes = self.runtime.block_on(self.remote.publish(PARTITION, previous, id, start, &added)).unwrap().bytes();
        let (generation, manifest) = (id.generation, id.to_string().into());
        Some(tiered::Upload { generation, first_offset, end, last_epoch, bytes, manifest, uploaded_ms: 0 })
    }

    /// The state at the tiered end.
    pub(super) fn boundary(&self, head: &Head) -> Boundary {
        let manifest = self.runtime.block_on(self.remote.manifest(PARTITION, view(head).unwrap().manifest)).unwrap();
        let state = self.runtime.block_on(self.remote.end_state(PARTITION, manifest.last().unwrap())).unwrap();
        Boundary { offset: head.end, epochs: state.epochs, producers: state.producers.to_vec() }
    }

    /// All tiered records, by offset.
    pub(super) fn read_all(&self, head: &Head) -> Result<BTreeMap<i64, i64>, String> {
        let (mut all, mut offset) = (BTreeMap::new(), head.log_start);
        while let Some(view) = view(head).filter(|_| offset < head.end) {
            let records = self.runtime.block_on(self.remote.read(view, offset, 1 << 20, true));
            let records = records.map_err(|error| format!("cannot read tiered offset {offset}: {error}"))?;
            offset = records.next_offset;
            all.extend(super::values(records.bytes));
        }
        Ok(all)
    }

    /// Writes a checkpoint, and deletes the garbage. Later reads start with an empty cache, which would hide a loss.
    pub(super) fn sweep(&mut self, leader_epoch: i32, head: &Head) {
        self.checkpoints += 1;
        let as_of = CheckpointId { owner: self.owner, version: self.checkpoints };
        let committed = Committed::Partition { leader_epoch, generation: head.generation, view: view(head) };
        let (remote, store) = (&self.remote, self.remote.store().clone());
        let swept = self.runtime.block_on(async {
            as_of.put(&store, b"metadata").await?;
            let first = Inventory::take(&store).await?.scan(remote, as_of, None, None, |_| committed).await?;
            let mut second = Inventory::take(&store).await?.scan(remote, as_of, None, None, |_| committed).await?;
            first.sweep(&store, TOKEN, &mut second).await
        });
        assert!(matches!(swept, Ok(Swept::Deleted(_))), "{swept:?}");
        self.remote = Remote::new(store, CACHE_BYTES);
    }

    /// Checks that the store has exactly the objects that the head needs.
    pub(super) fn check_for_orphans(&self, head: &Head) -> Result<(), String> {
        let needed = view(head).map(|view| self.runtime.block_on(self.remote.reachable(view)).unwrap());
        let needed = BTreeSet::from_iter(needed.unwrap_or_default());
        let stored = self.runtime.block_on(self.remote.store().list(TOPICS_DIR)).unwrap();
        let stored: BTreeSet<String> = stored.into_iter().map(|object| object.key).collect();
        if stored == needed { Ok(()) } else { Err(format!("the store has {stored:?}, and the head needs {needed:?}")) }
    }
}
