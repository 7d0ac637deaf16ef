//! One update of a partition's backup: objects, then a manifest, then the commit of the head.
//!
//! Once an object is uploaded, each later request is retried for as long as the update can be committed. Starting over would leave
//! copies that the sweeper must keep until the next commit.

use std::collections::HashSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use jackdaw_broker_core::controller::tiered::{Advance, Change, Rejection, Upload};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::record_versions::Unread;
use jackdaw_broker_core::metadata::tiered::{Head, Owner};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_storage::ReadError;
use jackdaw_tiered::{EndState, Error, Kind, NewSegment, ObjectId, PartitionId, SegmentRef, View};
use tokio::sync::{mpsc, oneshot};

use super::plan::{self, Local};
use crate::partition::Partition;
use crate::tiering::coverage::Cover;
use crate::tiering::heads::NotCommitted;
use crate::tiering::tasks::bucket::claim;
use crate::tiering::tasks::upload::corruption::{Corrupt, verify};
use crate::tiering::tasks::upload::partition::{FIRST_BACKOFF, MAX_BACKOFF, QUOTA_POLL, Shared};
use crate::tiering::{head_of, series_of, view_of};

/// A log that is not compacted is committed in parts of this size.
const COMMIT_BYTES: u64 = 1 << 30;
/// How often a leader checks that the objects of a backup exist, also of an idle partition.
pub(super) const CHECK_MS: i64 = 24 * 3_600_000;

type Commits = mpsc::Sender<(Advance, oneshot::Sender<Result<(), NotCommitted>>)>;

/// Why an attempt failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("cannot confirm that this cluster owns the bucket: {0}")]
    Claim(String),
    #[error("this cluster is fenced from the object store, so it uploads nothing: the active controller logs why")]
    Fenced,
    #[error("the log has changed during the upload")]
    Overtaken,
    #[error("the active controller does not know backups: upgrade all controllers")]
    EarlierController,
    #[error(transparent)]
    Upgrade(#[from] Unread),
    #[error(transparent)]
    Corrupt(#[from] Corrupt),
    #[error("cannot read the local log: {0}")]
    Log(#[from] ReadError),
    #[error(transparent)]
    Store(#[from] Error),
    #[error(transparent)]
    Commit(#[from] NotCommitted),
}

/// What an attempt builds on.
#[derive(PartialEq)]
struct Base {
    owner: Owner,
    head: Head,
}

/// The next version of the backup.
struct Draft {
    start: i64,
    /// The manifest whose objects are kept, and the offset up to which they are.
    kept: Option<(ObjectId, i64)>,
    added: Vec<SegmentRef>,
    /// The offset that it has to reach.
    target: i64,
}

impl Draft {
    fn end(&self) -> i64 {
        self.added.last().map(|object| object.end_offset).or(self.kept.map(|(_, until)| until)).unwrap_or(self.start)
    }

    fn added_bytes(&self) -> u64 {
        self.added.iter().map(|object| object.bytes).sum()
    }
}

/// The task of one partition, in one leader epoch.
pub(super) struct Updater {
    shared: Arc<Shared>,
    commits: Commits,
    partition: Arc<Partition>,
    id: PartitionId,
    leader_epoch: i32,
}

impl Drop for Updater {
    fn drop(&mut self) {
        self.partition.tier().get_or_init().lock().blocks_uploads = false;
        self.partition.tier().with_backup(|it| (it.has_task, it.copying_from, it.error) = (false, None, None));
    }
}

impl Updater {
    pub(super) fn new(shared: Arc<Shared>, commits: Commits, partition: Arc<Partition>) -> Updater {
        partition.tier().with_backup(|it| (it.has_task, it.started_ms) = (true, Some(shared.broker.clock.now_ms())));
        let id = PartitionId::backup(partition.topic_id(), partition.index());
        Updater { shared, commits, id, leader_epoch: partition.leader_epoch(), partition }
    }

    /// Returns when the backup is updated, or this broker is no longer the one to update it.
    pub(super) async fn run(self) {
        let (due_end, mut first, mut failures) = (self.partition.log().last_stable_offset(), None, 0);
        while let Some(base) = self.base() {
            // A commit whose response was lost has completed it too.
            if base.head.generation > *first.get_or_insert(base.head.generation) && base.head.end >= due_end {
                return;
            }
            match self.attempt(&base).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(failure) => {
                    if self.back_off(&base, failure, &mut failures).await.is_err() {
                        tokio::time::sleep(FIRST_BACKOFF).await;
                    }
                }
            }
        }
    }

    fn base(&self) -> Option<Base> {
        let registry = self.shared.broker.topics.registry();
        let (topic, heads) = (registry.topic_by_id(self.id.topic_id)?, &registry.image.tiered);
        let hosted = topic.partition(self.id.partition).ok().filter(|hosted| Arc::ptr_eq(hosted, &self.partition))?;
        let leads = hosted.leads_in(self.leader_epoch) && hosted.check_high_watermark().is_ok();
        let head = head_of(heads, self.id).cloned().unwrap_or_default();
        (leads && Cover::of(&registry.image, topic) == Some(Cover::Backup)).then_some(Base { owner: heads.owner, head })
    }

    /// Advances the head once. Returns whether the update is complete.
    async fn attempt(&self, base: &Base) -> Result<bool, Failure> {
        let (Shared { broker, tiering, .. }, head) = (&*self.shared, &base.head);
        let start = self.partition.log().log_start_offset().max(head.log_start);
        let target = self.partition.log().last_stable_offset().max(start);
        if target < head.end {
            return Ok(true);
        }
        if base.owner.fenced {
            return Err(Failure::Fenced);
        }
        if let Some((node, _)) =
            broker.topics.image().brokers.iter().find(|it| it.1.registration.reads < backups::GENERATION)
        {
            return Err(Unread { node: *node }.into());
        }
        claim::confirm(broker, tiering).await.map_err(Failure::Claim)?;
        let kept = self.kept(head, start, target).await;
        let mut draft =
            Draft { start, kept: self.or_corrupt(kept, head.end..=target).await?, added: Vec::new(), target };
        if draft.kept.is_some_and(|(_, until)| until == target) && start == head.log_start {
            return Ok(true);
        }
        self.partition.tier().with_backup(|state| state.copying_from = Some(draft.end()));
        let copied = self.copy(base, &mut draft).await;
        self.partition.tier().with_backup(|state| state.copying_from = None);
        copied?;

        let mut failures = 0;
        let change = loop {
            match self.publish(base, &draft).await {
                Ok(change) => break change,
                Err(failure) => self.back_off(base, failure, &mut failures).await?,
            }
            self.check_draft(&draft).await?;
        };
        while let Err(failure) = self.commit(base, change.clone()).await {
            self.back_off(base, failure, &mut failures).await?;
        }
        if draft.kept.is_none() {
            self.partition.tier().with_backup(|state| state.checked = Some((self.leader_epoch, broker.clock.now_ms())));
        }
        tiering.uploaded_bytes.fetch_add(draft.added_bytes(), Relaxed);
        tiering.uploaded_objects.fetch_add(draft.added.len() as u64, Relaxed);
        Ok(draft.end() >= draft.target)
    }

    /// See [`Draft::kept`].
    async fn kept(&self, head: &Head, start: i64, target: i64) -> Result<Option<(ObjectId, i64)>, Failure> {
        let Some(view) = view_of(self.id, head) else { return Ok(None) };
        let (topic, partition) = (&**self.partition.topic(), self.id.partition);
        if self.partition.tier().with_backup(|state| state.is_diverged(head)) {
            tracing::warn!(
                topic,
                partition,
                backup_end = head.end,
                "replacing the backup, which is incomplete, or diverges from the log after an unclean leader election"
            );
            return Ok(None);
        }
        let _slot = self.shared.slots.acquire().await;
        let read = async {
            self.check_objects(view).await?;
            self.shared.tiering.remote.manifest(self.id, view.manifest).await
        };
        let manifest = match read.await {
            Err(error @ (Error::NotFound { .. } | Error::Corrupt { .. })) => {
                tracing::warn!(topic, partition, %error, "replacing an incomplete backup");
                self.partition.tier().with_backup(|state| state.diverged_generation = Some(head.generation));
                return Ok(None);
            }
            result => result?,
        };
        let log = self.partition.log();
        let new_bytes =
            || Ok::<_, ReadError>(log.untiered_bytes(head.end)?.saturating_sub(log.untiered_bytes(target)?));
        let new_bytes = self.partition.on_disk_thread(new_bytes).await?;
        let (removal_offset, bytes, segments) = (log.removal_offset(), log.size_bytes(), log.segment_count());
        let until = plan::kept_until(&manifest, Local { start, removal_offset, bytes, segments, new_bytes });
        Ok(until.map(|until| (view.manifest, until)))
    }

    async fn check_objects(&self, view: View) -> Result<(), Error> {
        let now_ms = self.shared.broker.clock.now_ms();
        let checked = self.partition.tier().with_backup(|state| state.checked);
        if checked.is_none_or(|(epoch, at_ms)| epoch != self.leader_epoch || at_ms + CHECK_MS <= now_ms) {
            self.check_listed(self.shared.tiering.remote.reachable(view).await?).await?;
            self.partition.tier().with_backup(|state| state.checked = Some((self.leader_epoch, now_ms)));
        }
        Ok(())
    }

    /// Fails if the draft needs an object that is lost, as when a directory that is mounted again hides it.
    async fn check_draft(&self, draft: &Draft) -> Result<(), Error> {
        let check = async {
            let kept = draft.kept.map(|(manifest, _)| View { partition: self.id, manifest, start_offset: draft.start });
            let mut keys: Vec<_> = draft.added.iter().map(|it| self.id.key(Kind::Segment, it.id)).collect();
            if let Some(view) = kept {
                keys.extend(self.shared.tiering.remote.reachable(view).await?);
            }
            self.check_listed(keys).await
        };
        match check.await {
            Err(Error::Unavailable { .. }) => Ok(()),
            result => result.inspect_err(|_| self.partition.tier().with_backup(|state| state.checked = None)),
        }
    }

    async fn check_listed(&self, keys: Vec<String>) -> Result<(), Error> {
        let listed = self.shared.tiering.remote.store().list(&self.id.dir()).await?;
        let listed: HashSet<String> = listed.into_iter().map(|object| object.key).collect();
        keys.into_iter().find(|key| !listed.contains(key)).map_or(Ok(()), |key| Err(Error::NotFound { key }))
    }

    /// Uploads objects until the draft can be committed.
    async fn copy(&self, base: &Base, draft: &mut Draft) -> Result<(), Failure> {
        let mut failures = 0;
        while draft.end() < draft.target {
            if draft.end() > base.head.end && draft.added_bytes() >= COMMIT_BYTES && !self.may_be_compacted() {
                break;
            }
            match self.add_if_intact(base, draft).await {
                Ok(()) => self.partition.tier().with_backup(|state| state.error = None),
                Err(failure) if draft.added.is_empty() => return Err(failure),
                Err(failure) => self.back_off(base, failure, &mut failures).await?,
            }
        }
        Ok(())
    }

    fn may_be_compacted(&self) -> bool {
        let log = self.partition.log();
        log.config().compact || log.cleaned_offset().is_some() || log.removal_offset() > 0
    }

    /// Sends nothing while the log is known to be corrupt.
    async fn add_if_intact(&self, base: &Base, draft: &mut Draft) -> Result<(), Failure> {
        let offsets = draft.end()..=draft.target;
        if self.partition.tier().blocks_uploads() {
            verify(&self.partition, offsets.clone()).await?;
        }
        let added = self.add_object(base, draft).await;
        self.or_corrupt(added, offsets).await
    }

    /// Replaces a failure with its cause, if that is a corrupt batch among these offsets.
    async fn or_corrupt<T>(&self, result: Result<T, Failure>, offsets: RangeInclusive<i64>) -> Result<T, Failure> {
        if matches!(result, Err(Failure::Store(Error::Invalid(_)) | Failure::Log(ReadError::Storage(_)))) {
            verify(&self.partition, offsets).await?;
        }
        result
    }

    async fn add_object(&self, base: &Base, draft: &mut Draft) -> Result<(), Failure> {
        let _slot = self.shared.slots.acquire().await;
        while !self.shared.has_quota() && self.check_current(base).is_ok() {
            tokio::time::sleep(QUOTA_POLL).await;
        }
        self.check_current(base)?;
        let (log, base_offset) = (self.partition.log(), draft.end());
        let mut excerpt = match self.partition.on_disk_thread(|| log.excerpt(base_offset..draft.target)).await {
            Err(ReadError::OutOfRange { .. } | ReadError::NotLocal { .. }) => return Err(Failure::Overtaken),
            result => result?,
        };
        // After the read, because compaction raises that offset before it replaces a segment.
        if draft.kept.is_some_and(|(_, until)| until < log.removal_offset()) {
            return Err(Failure::Overtaken);
        }
        if self.may_be_compacted() {
            draft.target = draft.target.max(excerpt.compactable_end);
        }
        self.shared.charge(excerpt.size);
        let object = NewSegment {
            base_offset,
            end_offset: excerpt.end_offset,
            bytes: excerpt.size,
            written_ms: excerpt.arrival_ms,
            aborted: std::mem::take(&mut excerpt.aborted),
            // A download replays the batches.
            state: EndState::default(),
        };
        draft.added.push(self.shared.tiering.remote.upload(self.id, self.new_id(base), object, excerpt).await?);
        Ok(())
    }

    /// Writes the manifest, and returns the change that commits it.
    async fn publish(&self, base: &Base, draft: &Draft) -> Result<Change, Failure> {
        let (tiering, id, end) = (&self.shared.tiering, self.new_id(base), draft.end());
        if end == draft.start {
            return Ok(Change::LogStart { offset: end, generation: base.head.generation, bytes: None });
        }
        let (_slot, previous) = (self.shared.slots.acquire().await, draft.kept.map(|(manifest, _)| manifest));
        jackdaw_tiered::owner::confirm_mounted(tiering.remote.store(), base.owner.number).await?;
        let manifest = tiering.remote.publish(self.id, previous, id, draft.start, &draft.added).await?;
        let complete_ms = tiering.timelines.with(&self.partition, |timeline| timeline.before(end));
        Ok(Change::Upload(Upload {
            generation: id.generation,
            first_offset: draft.start,
            end,
            last_epoch: self.partition.on_disk_thread(|| self.sync_and_find_epoch(end)).await?,
            bytes: manifest.bytes(),
            manifest: id.to_string().into(),
            uploaded_ms: complete_ms.unwrap_or(base.head.uploaded_ms),
        }))
    }

    /// Without the sync, a crash could leave the log shorter than its backup, and the next election would need the store.
    fn sync_and_find_epoch(&self, end: i64) -> Result<i32, ReadError> {
        let log = self.partition.log();
        if log.flushed_offset() < end {
            log.flush()?;
        }
        Ok(log.epoch_at(end - 1).unwrap_or(-1))
    }

    async fn commit(&self, base: &Base, change: Change) -> Result<(), Failure> {
        self.check_current(base)?;
        let partition = series_of(self.id).encode();
        let advance = Advance { topic: self.id.topic_id, partition, leader_epoch: self.leader_epoch, change };
        let (waiter, result) = oneshot::channel();
        // If the send fails, it drops the waiter.
        let _ = self.commits.send((advance, waiter)).await;
        match result.await.unwrap_or_else(|_| Err(NotCommitted::Unknown("the broker is stopping".to_owned()))) {
            // For a deleted topic, the update ends before this is reported.
            Err(NotCommitted::Rejected(Rejection::UnknownPartition)) => Err(Failure::EarlierController),
            result => Ok(result?),
        }
    }

    fn new_id(&self, base: &Base) -> ObjectId {
        ObjectId::new(base.owner.number, self.leader_epoch, base.head.generation + 1)
    }

    fn check_current(&self, base: &Base) -> Result<(), Failure> {
        if self.base().as_ref() == Some(base) { Ok(()) } else { Err(Failure::Overtaken) }
    }

    /// Reports the failure and waits. Fails if a retry on the same base is useless.
    async fn back_off(&self, base: &Base, failure: Failure, failures: &mut u32) -> Result<(), Failure> {
        let Shared { broker, tiering, .. } = &*self.shared;
        self.check_current(base)?;
        match failure {
            Failure::Overtaken => return Err(failure),
            Failure::Commit(_) => tiering.commit_errors.fetch_add(1, Relaxed),
            _ => tiering.upload_errors.fetch_add(1, Relaxed),
        };
        self.partition.tier().with_backup(|state| state.error = Some(failure.to_string()));
        let longest = Duration::from_millis(broker.config().remote.task_interval_ms).min(MAX_BACKOFF);
        tokio::time::sleep(Backoff::new(FIRST_BACKOFF, longest).pause(*failures, rand::random())).await;
        *failures = failures.saturating_add(1);
        self.check_current(base)
    }
}
