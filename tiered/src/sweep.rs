//! Finds and deletes garbage: objects that no head refers to, and that no commit can refer to any more.
//!
//! An object that is garbage for one version of the committed metadata is garbage for all later versions. So the result
//! of a [`Scan`] stays true, however late a deposed controller acts on it.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use uuid::Uuid;

use crate::checkpoint::{CheckpointId, OffsetsId};
use crate::owner::{self, Fenced};
use crate::{Error, ObjectId, PartitionId, Remote, Result, Store, TOPICS_DIR, View, parse_key, topic_dir};

/// A scan marks at most this many objects that the previous one has not, about 150 bytes each. Later scans find the rest.
const MAX_MARKED: usize = if cfg!(test) { 4 } else { 250_000 };
const CONCURRENT_DELETES: usize = 8;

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
    offsets: Vec<OffsetsId>,
}

/// The garbage as of one version of the metadata.
#[derive(Debug)]
pub struct Scan {
    /// No checkpoint from this one on needs the garbage.
    as_of: CheckpointId,
    garbage: BTreeSet<String>,
    /// The garbage that the previous scan had not marked, including that beyond the limit.
    found: usize,
    /// The first error with a manifest. No object of such a partition is marked.
    pub unreadable: Option<Error>,
}

/// The result of [`Scan::sweep`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swept {
    /// This many objects were deleted.
    Deleted(usize),
    /// Nothing was deleted, because the newest checkpoint may still need the objects.
    NoCheckpoint,
    /// The sweep stopped, because the bucket has another owner.
    Fenced(Fenced),
}

impl Inventory {
    /// Lists the bucket.
    pub async fn take(store: &Store) -> Result<Inventory> {
        let topics = store.list_dirs(TOPICS_DIR).await?.iter().filter_map(|name| name.parse().ok()).collect();
        Ok(Inventory { topics, offsets: OffsetsId::list(store).await? })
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
        let latest = offsets_topic.map(|id| OffsetsId::latest(&self.offsets, id, as_of.owner)).unwrap_or_default();
        let mut scan = Scan { as_of, garbage: BTreeSet::new(), found: 0, unreadable: None };
        for copy in self.offsets {
            if copy.owner <= as_of.owner && latest.get(&copy.partition) != Some(&copy) {
                scan.mark(copy.key(), previous);
            }
        }
        for topic_id in self.topics {
            let mut candidates: BTreeMap<i32, Vec<String>> = BTreeMap::new();
            for object in remote.store().list(&topic_dir(topic_id)).await? {
                if let Some((partition, _, id)) = parse_key(&object.key)
                    && !committed(partition).may_commit(as_of.owner, id)
                {
                    candidates.entry(partition.partition).or_default().push(object.key);
                }
            }
            for (partition, keys) in candidates {
                let reachable = match committed(PartitionId { topic_id, partition }) {
                    Committed::Partition { view: Some(view), .. } => remote.reachable(view).await,
                    _ => Ok(Vec::new()),
                };
                match reachable.map(HashSet::<String>::from_iter) {
                    Ok(reachable) => {
                        keys.into_iter().filter(|key| !reachable.contains(key)).for_each(|key| scan.mark(key, previous))
                    }
                    Err(error @ Error::Unavailable { .. }) => return Err(error),
                    Err(error) => scan.unreadable = scan.unreadable.or(Some(error)),
                }
            }
        }
        Ok(scan)
    }
}

impl Scan {
    fn mark(&mut self, key: String, previous: Option<&Scan>) {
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

    /// Deletes the checkpoints that are older than this scan, and then the objects that both this scan and `later` have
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
        let outdated: Vec<String> =
            checkpoints.iter().filter(|(id, _)| *id < self.as_of).map(|(id, _)| id.key()).collect();
        let garbage: Vec<String> = self.garbage.intersection(&later.garbage).cloned().collect();
        let count = outdated.len() + garbage.len();
        delete(store, outdated).await?;
        // A restore that has taken over meanwhile may have read one of those checkpoints.
        if let Err(fenced) = owner::check(store, self.as_of.owner, token).await? {
            return Ok(Swept::Fenced(fenced));
        }
        delete(store, garbage).await?;
        later.garbage.retain(|key| !self.garbage.contains(key));
        Ok(Swept::Deleted(count))
    }
}

async fn delete(store: &Store, keys: Vec<String>) -> Result<()> {
    let delete = |key: String| async move { store.delete(&key).await };
    stream::iter(keys).map(delete).buffer_unordered(CONCURRENT_DELETES).try_collect().await
}

#[cfg(test)]
mod tests;
