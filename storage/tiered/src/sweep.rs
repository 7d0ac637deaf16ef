//! Finds and deletes garbage: objects that no head refers to, and that no commit can refer to any more.
//!
//! An object that is garbage for one version of the committed metadata is garbage for all later versions. So the result
//! of a [`Scan`] stays true, however late a deposed controller acts on it. The exception is a repeated upload, which the rebuild
//! of a lost manifest may list. It is deleted only right after the manifest was read from the store.
//!
//! A scan holds the listings of a few partitions at a time, and a failed request costs it only that topic or partition.

mod partition;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::{StreamExt, TryStreamExt, future, stream};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};
use uuid::Uuid;

use self::partition::{InUse, Object};
use crate::checkpoint::{CheckpointId, OffsetsId};
use crate::owner::{self, Fenced};
use crate::restore_point::{RestorePoints, needed_offsets};
use crate::store::RETRY_PAUSE;
use crate::{Error, Kind, ObjectId, PartitionId, Remote, Result, Store, TOPICS_DIR, View, parse_key, topic_dir};

/// A scan marks at most this many objects that the previous one has not, about 80 bytes each. Later scans find the rest.
const MAX_MARKED: usize = if cfg!(test) { 4 } else { 1_000_000 };
const CONCURRENT_LISTINGS: usize = 8;
/// Half of the store's requests in flight, like the deletions, so that readers and uploads continue.
const CONCURRENT_LOOKUPS: usize = 16;
const CONCURRENT_DELETES: usize = 16;
/// The size of the empty cache through which a manifest is read again.
const RECHECK_CACHE_BYTES: usize = 1 << 20;
/// After so many failures in a row, a scan ends with what it has found.
const MAX_FAILURES: usize = 64;

/// An unused object. The key of a partition's object would take twice the memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Garbage {
    Object(PartitionId, Kind, ObjectId),
    Key(String),
}

impl Garbage {
    fn key(self) -> String {
        match self {
            Garbage::Object(partition, kind, id) => partition.key(kind, id),
            Garbage::Key(key) => key,
        }
    }
}

/// What the committed metadata says about a partition.
#[derive(Clone, Copy, Debug)]
pub enum Committed {
    /// The topic does not exist.
    Deleted,
    /// It is unknown which objects the partition needs, so all are kept.
    Unknown,
    /// The partition exists.
    Partition {
        /// Its leader epoch. The controller rejects commits of lower ones.
        leader_epoch: i32,
        /// The generation of its head. The controller accepts only commits of higher ones.
        generation: u64,
        /// What its head refers to.
        view: Option<View>,
    },
}

impl Committed {
    /// Whether a commit that has not happened yet may be the first to refer to this object.
    fn may_commit(&self, owner: u32, object: ObjectId) -> bool {
        match *self {
            Committed::Unknown => true,
            _ if object.owner != owner => object.owner > owner,
            Committed::Deleted => false,
            Committed::Partition { leader_epoch, generation, .. } => {
                object.generation > generation && object.leader_epoch >= leader_epoch
            }
        }
    }
}

/// The topics and group offsets that have objects.
///
/// It must be taken before the metadata is read. Then a topic that the metadata lacks was deleted, not created later.
#[derive(Debug)]
pub struct Inventory {
    topics: Vec<Uuid>,
    /// Sorted, with the times of their uploads.
    offsets: Vec<(OffsetsId, i64)>,
    /// The keys of other garbage.
    unused: Vec<String>,
}

/// The garbage as of one version of the metadata.
#[derive(Debug)]
pub struct Scan {
    /// No metadata checkpoint from this one on needs the garbage.
    as_of: CheckpointId,
    garbage: BTreeSet<Garbage>,
    in_use: HashMap<PartitionId, Arc<InUse>>,
    /// The partitions whose garbage may include repeated uploads.
    with_duplicates: HashMap<PartitionId, View>,
    /// The garbage that the previous scan had not marked, including that beyond the limit.
    found: usize,
    /// The first error with a listing or a manifest. No object of such a partition is marked.
    pub unreadable: Option<Error>,
}

/// The result of [`Scan::sweep`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swept {
    /// This many objects were deleted.
    Deleted(usize),
    /// Nothing was deleted, because the newest metadata checkpoint may still need the objects.
    NoCheckpoint,
    /// The sweep stopped, because the bucket has another owner.
    Fenced(Fenced),
}

impl Inventory {
    /// Lists the bucket.
    pub async fn take(store: &Store) -> Result<Inventory> {
        let topics = store.list_dirs(TOPICS_DIR).await?.iter().filter_map(|name| name.parse().ok()).collect();
        let mut offsets = OffsetsId::list_with_times(store).await?;
        offsets.sort_unstable();
        Ok(Inventory { topics, offsets, unused: Vec::new() })
    }

    /// Has the scan mark the [`RestorePoints::unused`] objects, and keep the group offsets that a restore of `as_of` or of a later
    /// checkpoint goes back to.
    pub async fn apply_restore_points(
        &mut self,
        points: &RestorePoints<'_>,
        as_of: CheckpointId,
        reporters: &[i32],
    ) -> Result<()> {
        self.unused = points.unused(reporters).await?.into_iter().map(|object| object.key).collect();
        if !reporters.is_empty() {
            let point_ms = points.at(as_of.version).await?.unwrap_or(0);
            let needed: BTreeSet<OffsetsId> = needed_offsets(&self.offsets, point_ms).collect();
            self.offsets.retain(|(copy, _)| copy.owner != as_of.owner || !needed.contains(copy));
        }
        Ok(())
    }

    /// Marks the garbage. `committed` describes the metadata of version `as_of`, in which `__consumer_offsets` has the id
    /// `offsets_topic`. What `previous` has marked is about to be deleted, and does not count against the limit.
    /// Objects whose keys are not of this layout are never marked.
    pub async fn scan(
        self,
        remote: &Remote,
        as_of: CheckpointId,
        offsets_topic: Option<Uuid>,
        previous: Option<&Scan>,
        committed: impl Fn(PartitionId) -> Committed,
    ) -> Result<Scan> {
        let offsets: Vec<OffsetsId> = self.offsets.into_iter().map(|(copy, _)| copy).collect();
        let latest = offsets_topic.map(|id| OffsetsId::latest(&offsets, id, as_of.owner)).unwrap_or_default();
        let mut scan = Scan {
            as_of,
            garbage: BTreeSet::new(),
            in_use: HashMap::new(),
            with_duplicates: HashMap::new(),
            found: 0,
            unreadable: None,
        };
        self.unused.into_iter().for_each(|key| scan.mark(Garbage::Key(key), previous));
        for copy in offsets {
            if copy.owner <= as_of.owner && latest.get(&copy.partition) != Some(&copy) {
                scan.mark(Garbage::Key(copy.key()), previous);
            }
        }
        if let Some(previous) = previous {
            let topics: HashSet<Uuid> = self.topics.iter().copied().collect();
            scan.in_use.clone_from(&previous.in_use);
            scan.in_use.retain(|id, _| topics.contains(&id.topic_id));
        }
        let (scan, lookups) = (Mutex::new(scan), Semaphore::new(CONCURRENT_LOOKUPS));
        let scanner = Scanner { remote, owner: as_of.owner, previous, committed, scan, lookups, failures: 0.into() };
        stream::iter(self.topics).for_each_concurrent(CONCURRENT_LISTINGS, |id| scanner.topic(id)).await;
        Ok(scanner.scan.into_inner())
    }
}

/// A scan in progress.
struct Scanner<'a, C> {
    remote: &'a Remote,
    owner: u32,
    previous: Option<&'a Scan>,
    committed: C,
    scan: Mutex<Scan>,
    lookups: Semaphore,
    /// The listings and lookups in a row for which the store was unavailable.
    failures: AtomicUsize,
}

impl<C: Fn(PartitionId) -> Committed> Scanner<'_, C> {
    async fn topic(&self, topic_id: Uuid) {
        if self.is_store_down() {
            return;
        }
        let (sender, listed) = mpsc::channel(1);
        let (result, ()) = future::join(self.list(topic_id, sender), self.partitions(listed)).await;
        self.record(result);
    }

    async fn partitions(&self, mut listed: mpsc::Receiver<(PartitionId, Vec<Object>)>) {
        let listed = stream::poll_fn(move |context| listed.poll_recv(context));
        listed.for_each_concurrent(CONCURRENT_LOOKUPS, |(id, objects)| self.partition(id, objects)).await;
    }

    /// Sends, partition by partition, the objects that no later commit can be the first to refer to.
    async fn list(&self, topic_id: Uuid, partitions: mpsc::Sender<(PartitionId, Vec<Object>)>) -> Result<()> {
        let mut keys = self.remote.store().stream_keys(topic_dir(topic_id));
        let mut current: Option<(PartitionId, Vec<Object>)> = None;
        loop {
            let key = keys.recv().await.transpose()?;
            let next = match key.as_deref().map(parse_key) {
                Some(None) => continue,
                next => next.flatten(),
            };
            if let Some(complete) = current.take_if(|(id, _)| next.is_none_or(|(next, ..)| next != *id)) {
                // The receiver outlives this sender.
                let _ = partitions.send(complete).await;
            }
            let Some((partition, kind, id)) = next else { return Ok(()) };
            if !(self.committed)(partition).may_commit(self.owner, id) {
                current.get_or_insert((partition, Vec::new())).1.push((kind, id));
            }
        }
    }

    async fn partition(&self, id: PartitionId, listed: Vec<Object>) {
        let garbage = match (self.committed)(id) {
            Committed::Partition { view: Some(view), .. } => self.unreachable(view, &listed).await.unwrap_or_default(),
            _ => listed,
        };
        let mut scan = self.scan.lock();
        garbage.into_iter().for_each(|(kind, object)| scan.mark(Garbage::Object(id, kind, object), self.previous));
    }

    /// Those of `listed` that `view` does not refer to; `None` if it was not read.
    async fn unreachable(&self, view: View, listed: &[Object]) -> Option<Vec<Object>> {
        let before = self.previous.and_then(|previous| previous.in_use.get(&view.partition)).map(Arc::as_ref);
        if before.is_some_and(|before| before.is_all(view, listed)) || self.is_store_down() {
            return None;
        }
        let _lookup = self.lookups.acquire().await;
        let mut result = partition::split(self.remote, view, listed, before).await;
        if matches!(result, Err(Error::Unavailable { .. })) {
            tokio::time::sleep(RETRY_PAUSE).await;
            result = partition::split(self.remote, view, listed, before).await;
        }
        let (garbage, in_use) = self.record(result)?;
        let mut scan = self.scan.lock();
        scan.with_duplicates.extend(in_use.has_duplicates.then_some((view.partition, view)));
        scan.in_use.insert(view.partition, Arc::new(in_use));
        Some(garbage)
    }

    fn record<T>(&self, result: Result<T>) -> Option<T> {
        if matches!(result, Err(Error::Unavailable { .. })) {
            self.failures.fetch_add(1, Relaxed);
        } else {
            self.failures.store(0, Relaxed);
        }
        if let Err(error) = &result {
            self.scan.lock().unreadable.get_or_insert_with(|| error.clone());
        }
        result.ok()
    }

    fn is_store_down(&self) -> bool {
        self.failures.load(Relaxed) >= MAX_FAILURES
    }
}

impl Scan {
    fn mark(&mut self, key: Garbage, previous: Option<&Scan>) {
        let is_new = previous.is_none_or(|previous| !previous.garbage.contains(&key));
        self.found += usize::from(is_new);
        if !is_new || self.found <= MAX_MARKED {
            self.garbage.insert(key);
        }
    }

    /// How many objects are garbage, but were beyond the limit of one scan.
    pub fn backlog(&self) -> usize {
        self.found.saturating_sub(MAX_MARKED)
    }

    /// Deletes the metadata checkpoints that are older than this scan, and then the objects that both this scan and `later` have
    /// marked. `token` is the owner's.
    pub async fn sweep(&self, store: &Store, token: Uuid, later: &mut Scan) -> Result<Swept> {
        let checkpoints = CheckpointId::list(store).await?;
        let Some((newest, _)) = checkpoints.last().filter(|(newest, _)| *newest >= self.as_of) else {
            return Ok(Swept::NoCheckpoint);
        };
        // It is about to become the only one, so it must be intact.
        newest.get(store).await?;
        // After the listing: a restore that takes over later than this check finds that checkpoint.
        if let Err(fenced) = owner::check(store, self.as_of.owner, token).await? {
            return Ok(Swept::Fenced(fenced));
        }
        let outdated: Vec<Garbage> =
            checkpoints.iter().filter(|(id, _)| *id < self.as_of).map(|(id, _)| Garbage::Key(id.key())).collect();
        let (mut garbage, mut guarded) = (Vec::new(), HashMap::<PartitionId, Vec<Garbage>>::new());
        for object in self.garbage.intersection(&later.garbage).cloned() {
            match object {
                Garbage::Object(id, ..) if later.with_duplicates.contains_key(&id) => {
                    guarded.entry(id).or_default().push(object);
                }
                _ => garbage.push(object),
            }
        }
        let mut count = outdated.len() + garbage.len();
        delete(store, outdated).await?;
        // A restore that has taken over meanwhile may have read one of those checkpoints.
        if let Err(fenced) = owner::check(store, self.as_of.owner, token).await? {
            return Ok(Swept::Fenced(fenced));
        }
        delete(store, garbage).await?;
        for (id, objects) in guarded {
            match Remote::new(store.clone(), RECHECK_CACHE_BYTES).segments_page(later.with_duplicates[&id]).await {
                Ok(_) => {
                    count += objects.len();
                    delete(store, objects).await?;
                }
                Err(error @ Error::Unavailable { .. }) => return Err(error),
                Err(error) => later.unreadable = Some(error),
            }
        }
        later.garbage.retain(|key| !self.garbage.contains(key));
        Ok(Swept::Deleted(count))
    }
}

async fn delete(store: &Store, objects: Vec<Garbage>) -> Result<()> {
    let delete = |object: Garbage| async move { store.delete(&object.key()).await };
    stream::iter(objects).map(delete).buffer_unordered(CONCURRENT_DELETES).try_collect().await
}

#[cfg(test)]
mod tests;
