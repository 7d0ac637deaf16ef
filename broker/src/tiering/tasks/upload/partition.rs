//! Uploads one partition until it has caught up: segments, then a manifest, then the commit of the head.
//!
//! Each step begins at the committed head, so nothing has to be remembered after a failure or a change of leader. The objects
//! of a step that is not committed are never reused; the sweeper deletes them.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::controller::tiered::{Advance, Change, Rejection, Upload};
use jackdaw_broker_core::metadata::tiered::{Head, Owner};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_storage::ReadError;
use jackdaw_tiered::{EndState, Error, Kind, NewSegment, ObjectId, PartitionId, SegmentRef};
use tokio::sync::{Semaphore, mpsc, oneshot};
use uuid::Uuid;

use super::corruption::{Corrupt, verify};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::throttle::Throttle;
use crate::tiering::heads::NotCommitted;
use crate::tiering::tasks::bucket::claim;
use crate::tiering::{Tiering, view};

/// A step takes no further segment at either limit, so that partitions take turns and a failure wastes little.
const STEP_OBJECTS: usize = 32;
const STEP_BYTES: u64 = 64 << 20;
/// The pause after a failure doubles from this up to `remote.log.manager.task.interval.ms`.
pub(super) const FIRST_BACKOFF: Duration = Duration::from_millis(200);
/// The limit of that pause, however long the interval is.
pub(super) const MAX_BACKOFF: Duration = FIRST_BACKOFF.saturating_mul(1024);
pub(super) const QUOTA_POLL: Duration = Duration::from_millis(50);

/// What the uploaders of all partitions share.
pub(super) struct Shared {
    pub(super) broker: Arc<Broker>,
    pub(super) tiering: Arc<Tiering>,
    /// One for each partition that is uploading.
    pub(super) slots: Semaphore,
    pub(super) quota: Throttle,
    pub(super) commits: mpsc::Sender<(Advance, oneshot::Sender<Result<(), NotCommitted>>)>,
    pub(super) log: LogThrottle,
}

impl Shared {
    pub(super) fn has_quota(&self) -> bool {
        let rate = self.broker.config().remote.copy_max_bytes_per_second;
        rate.is_none_or(|rate| self.quota.is_open(rate as f64, self.broker.clock.monotonic()))
    }

    /// As in Kafka, a whole object is charged at once.
    pub(super) fn charge(&self, bytes: u64) {
        if self.broker.config().remote.copy_max_bytes_per_second.is_some() {
            self.quota.spend(bytes as usize);
        }
    }
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(
        "the active controller has not claimed the object store yet: check that every controller has \
         remote.log.storage.url and can write to it"
    )]
    Unclaimed,
    #[error("this cluster is fenced from the object store, so it uploads nothing: the active controller logs why")]
    Fenced,
    #[error("cannot confirm that this cluster owns the bucket: {0}")]
    Claim(String),
    #[error("the owner of the bucket has changed during the upload")]
    OwnerChanged,
    #[error(
        "the tiered records end at offset {end}, but the local log starts at {local_start}, as after `jackdaw cluster \
         recover`: restore the cluster from the bucket, or run `jackdaw topic trim` up to offset {local_start}, which \
         deletes all tiered records of this partition"
    )]
    Gap { end: i64, local_start: i64 },
    #[error("the manifest id '{0}' in the metadata is not of this release's format")]
    ManifestId(Arc<str>),
    #[error(transparent)]
    Corrupt(#[from] Corrupt),
    #[error("cannot read the local log: {0}")]
    Log(#[from] ReadError),
    #[error(transparent)]
    Store(#[from] Error),
    #[error(transparent)]
    Commit(#[from] NotCommitted),
}

/// What a step builds on.
struct Base {
    partition: Arc<Partition>,
    leader_epoch: i32,
    owner: Owner,
    head: Head,
}

impl Base {
    fn new_id(&self) -> ObjectId {
        ObjectId::new(self.owner.number, self.leader_epoch, self.head.generation + 1)
    }
}

/// The task of one partition. The partition has an entry in `Progress` for as long as this exists.
pub(super) struct PartitionUploader {
    shared: Arc<Shared>,
    id: PartitionId,
}

impl Drop for PartitionUploader {
    fn drop(&mut self) {
        self.shared.tiering.progress.remove(self.id.topic_id, self.id.partition);
    }
}

impl PartitionUploader {
    pub(super) fn new(shared: Arc<Shared>, topic_id: Uuid, partition: i32) -> PartitionUploader {
        PartitionUploader { shared, id: PartitionId::tiered(topic_id, partition) }
    }

    /// Returns when nothing is left to upload, or this broker is no longer the one to upload it.
    pub(super) async fn run(self) {
        let mut failures = 0;
        while let Some(partition) = self.led() {
            match self.step(partition).await {
                Ok(false) => return,
                Ok(true) => {
                    failures = 0;
                    self.set_error(None);
                }
                Err(failure) => {
                    self.report(&failure);
                    self.back_off(&mut failures).await;
                }
            }
        }
    }

    fn led(&self) -> Option<Arc<Partition>> {
        let partition = self.shared.broker.topics.partition_by_id(self.id.topic_id, self.id.partition)?;
        let may_rewind = self.shared.broker.topics.image().mirrors.may_rewind(self.id.topic_id, self.id.partition);
        (partition.is_leader() && !may_rewind && partition.with_config(|config| config.remote.uploads()))
            .then_some(partition)
    }

    /// Advances the head once. Returns false if there was nothing to upload.
    async fn step(&self, partition: Arc<Partition>) -> Result<bool, Failure> {
        let slot = self.shared.slots.acquire().await;
        while !self.shared.has_quota() && self.led().is_some() {
            tokio::time::sleep(QUOTA_POLL).await;
        }
        // The epoch is read first: the controller rejects the step if the log may have changed hands since.
        let leader_epoch = partition.leader_epoch();
        if self.led().is_none() {
            return Ok(false);
        }
        let base = self.base(partition, leader_epoch)?;
        claim::confirm(&self.shared.broker, &self.shared.tiering).await.map_err(Failure::Claim)?;
        let log_start = base.partition.log().log_start_offset();
        if !base.head.is_empty() && log_start > base.head.end {
            // The next records to upload were deleted, and with them all that are tiered.
            drop(slot);
            let change = Change::LogStart { offset: log_start, generation: base.head.generation, bytes: None };
            return self.commit(&base, change).await.map(|()| true);
        }
        let from = if base.head.is_empty() { log_start.max(base.head.log_start) } else { base.head.end };
        let added = self.upload_segments(&base, from).await.map_err(|failure| match failure {
            // A commit since the start of this step would explain it too.
            Failure::Log(ReadError::NotLocal { local_start, .. }) if self.is_current(&base) => {
                Failure::Gap { end: from, local_start }
            }
            failure => failure,
        })?;
        let Some(last) = added.last() else { return Ok(false) };
        let manifest = self.publish_with_retries(&base, &added, slot).await?;
        let bytes: u64 = added.iter().map(|segment| segment.bytes).sum();
        let upload = Upload {
            generation: manifest.generation,
            first_offset: from,
            end: last.end_offset,
            last_epoch: base
                .partition
                .on_disk_thread(|| base.partition.log().certain_epoch_before(last.end_offset))
                .await,
            bytes: base.head.bytes + bytes,
            manifest: manifest.to_string().into(),
            uploaded_ms: self.shared.broker.clock.now_ms(),
        };
        self.commit(&base, Change::Upload(upload)).await?;
        let tiering = &self.shared.tiering;
        tiering.uploaded_bytes.fetch_add(bytes, Relaxed);
        tiering.uploaded_objects.fetch_add(added.len() as u64, Relaxed);
        tiering
            .progress
            .update(self.id.topic_id, self.id.partition, |it| it.lag_bytes = it.lag_bytes.saturating_sub(bytes));
        let more = base.partition.log().uploadable_end() > last.end_offset;
        if !more {
            self.set_error(None);
        }
        Ok(more)
    }

    fn base(&self, partition: Arc<Partition>, leader_epoch: i32) -> Result<Base, Failure> {
        let image = self.shared.broker.topics.image();
        let owner = image.tiered.owner;
        if owner.fenced {
            return Err(Failure::Fenced);
        }
        // The sweeper takes an uncommitted object of an earlier owner number for garbage.
        if owner.token.is_nil() {
            return Err(Failure::Unclaimed);
        }
        let head = image.tiered.head(self.id.topic_id, self.id.partition).cloned().unwrap_or_default();
        Ok(Base { partition, leader_epoch, owner, head })
    }

    /// Uploads consecutive segments. Those before a failure are kept; the next step begins with the one that failed.
    async fn upload_segments(&self, base: &Base, mut from: i64) -> Result<Vec<SegmentRef>, Failure> {
        let (mut added, mut bytes) = (Vec::new(), 0);
        loop {
            match self.upload_if_intact(base, from, added.is_empty()).await {
                Ok(Some(segment)) => {
                    (from, bytes) = (segment.end_offset, bytes + segment.bytes);
                    added.push(segment);
                }
                Err(failure) if added.is_empty() => return Err(failure),
                Err(failure) => {
                    self.report(&failure);
                    return Ok(added);
                }
                Ok(None) => return Ok(added),
            }
            if added.len() >= STEP_OBJECTS || bytes >= STEP_BYTES || !self.shared.has_quota() {
                return Ok(added);
            }
        }
    }

    /// Sends no part of a segment that is known to be corrupt.
    async fn upload_if_intact(&self, base: &Base, from: i64, is_oldest: bool) -> Result<Option<SegmentRef>, Failure> {
        if base.partition.tier().blocks_uploads() {
            verify(&base.partition, from..=from).await?;
        }
        let uploaded = self.upload_segment(base, from, is_oldest).await;
        let is_suspect =
            matches!(uploaded, Err(Failure::Store(Error::Invalid(_)) | Failure::Log(ReadError::Storage(_))));
        // The segments before it are committed first.
        if is_suspect && is_oldest {
            verify(&base.partition, from..=from).await?;
        }
        uploaded
    }

    async fn upload_segment(&self, base: &Base, from: i64, is_oldest: bool) -> Result<Option<SegmentRef>, Failure> {
        let partition = &base.partition;
        let Some(mut upload) = partition.on_disk_thread(|| partition.log().next_upload(from)).await? else {
            return Ok(None);
        };
        if is_oldest {
            self.shared.tiering.progress.update(self.id.topic_id, self.id.partition, |progress| {
                progress.pending_since_ms = progress.pending_since_ms.max(upload.written_ms);
            });
        }
        self.shared.charge(upload.size);
        let segment = NewSegment {
            base_offset: from,
            end_offset: upload.end.offset,
            bytes: upload.size,
            written_ms: upload.written_ms,
            aborted: std::mem::take(&mut upload.aborted),
            state: EndState {
                epochs: upload.end.epochs.clone(),
                producers: std::mem::take(&mut upload.end.producers).into(),
            },
        };
        Ok(Some(self.shared.tiering.remote.upload(self.id, base.new_id(), segment, upload).await?))
    }

    /// Retries for as long as `added` can still be committed. Uploading the segments again would leave copies that the
    /// sweeper must keep until the next commit. Only the first attempt occupies the slot.
    async fn publish_with_retries(
        &self,
        base: &Base,
        added: &[SegmentRef],
        slot: impl Send,
    ) -> Result<ObjectId, Failure> {
        let mut published = self.publish(base, added).await;
        drop(slot);
        let mut failures = 0_u32;
        while let Err(failure) = &published
            && self.is_current(base)
        {
            self.report(failure);
            self.back_off(&mut failures).await;
            self.check_not_missing(added).await?;
            published = self.publish(base, added).await;
            // A rebuild reads from every object, so it is repeated ever more rarely.
            if let Err(Failure::Store(error)) = &published
                && failures.is_power_of_two()
                && self.is_manifest_lost(base, error).await
            {
                published = self.publish_rebuilt(base, added).await.transpose().unwrap_or(published);
            }
        }
        published
    }

    /// Whether `publish` failed for lack of the head's manifest. If that is cached, a directory reports a lost mount instead.
    async fn is_manifest_lost(&self, base: &Base, error: &Error) -> bool {
        let Some(view) = view(self.id.topic_id, self.id.partition, &base.head) else { return false };
        let (store, key) = (self.shared.tiering.remote.store(), self.id.key(Kind::Manifest, view.manifest));
        matches!(error, Error::NotFound { .. } | Error::Corrupt { .. })
            || matches!(store.get(&key).await, Err(Error::NotFound { .. }))
    }

    /// Writes a manifest without the head's, which is lost. `None` if the objects do not determine its list.
    async fn publish_rebuilt(&self, base: &Base, added: &[SegmentRef]) -> Result<Option<ObjectId>, Failure> {
        let (remote, id) = (&self.shared.tiering.remote, base.new_id());
        let Some(lost) = view(self.id.topic_id, self.id.partition, &base.head) else { return Ok(None) };
        let Some(mut segments) = remote.rebuild_segments(lost, base.head.end).await? else { return Ok(None) };
        segments.extend_from_slice(added);
        remote.publish_listing(self.id, id, &segments).await?;
        jackdaw_tiered::owner::confirm_mounted(remote.store(), base.owner.number).await?;
        // The manifest also seems lost while a directory is not mounted, and the returning mount hides what was uploaded.
        for segment in added {
            remote.verify(self.id, segment, false).await?;
        }
        tracing::warn!(
            topic = %base.partition.topic(), partition = self.id.partition, manifest = %lost.manifest,
            "rebuilt a missing or corrupt manifest from the segment objects"
        );
        Ok(Some(id))
    }

    /// Fails if an uploaded segment is missing, as when a directory that is mounted again hides it.
    async fn check_not_missing(&self, added: &[SegmentRef]) -> Result<(), Failure> {
        for segment in added {
            match self.shared.tiering.remote.verify(self.id, segment, false).await {
                Ok(()) => {}
                Err(error @ Error::NotFound { .. }) => return Err(error.into()),
                // The store is failing, so each further request would wait for its timeout.
                Err(_) => break,
            }
        }
        Ok(())
    }

    fn is_current(&self, base: &Base) -> bool {
        let Some(partition) = self.led().filter(|led| led.leader_epoch() == base.leader_epoch) else { return false };
        self.base(partition, base.leader_epoch).is_ok_and(|now| now.head == base.head && now.owner == base.owner)
    }

    /// Writes the manifest that lists `added` after the head's objects, and returns its id.
    async fn publish(&self, base: &Base, added: &[SegmentRef]) -> Result<ObjectId, Failure> {
        let parse = |id: &Arc<str>| id.parse::<ObjectId>().map_err(|_| Failure::ManifestId(id.clone()));
        let previous = base.head.manifest.as_ref().map(parse).transpose()?;
        let id = base.new_id();
        if previous.is_none() {
            // Otherwise `publish` looks for the previous manifest. Either comes before its check of the new objects.
            jackdaw_tiered::owner::confirm_mounted(self.shared.tiering.remote.store(), base.owner.number).await?;
        }
        // Only the committed log start offset may drop objects from the manifest.
        self.shared.tiering.remote.publish(self.id, previous, id, base.head.log_start, added).await?;
        Ok(id)
    }

    /// Repeats the proposal while its outcome is unknown, so that a controller outage causes no further uploads.
    async fn commit(&self, base: &Base, change: Change) -> Result<(), Failure> {
        let advance =
            Advance { topic: self.id.topic_id, partition: self.id.partition, leader_epoch: base.leader_epoch, change };
        let mut failures = 0;
        loop {
            if self.shared.broker.topics.image().tiered.owner != base.owner {
                return Err(Failure::OwnerChanged);
            }
            let (waiter, result) = oneshot::channel();
            // If the send fails, it drops the waiter.
            let _ = self.shared.commits.send((advance.clone(), waiter)).await;
            match result.await.unwrap_or_else(|_| Err(NotCommitted::Unknown("the broker is stopping".to_owned()))) {
                Err(error @ NotCommitted::Unknown(_)) if self.led().is_some() => self.report(&error.into()),
                result => return Ok(result?),
            }
            self.back_off(&mut failures).await;
        }
    }

    async fn back_off(&self, failures: &mut u32) {
        let longest = Duration::from_millis(self.shared.broker.config().remote.task_interval_ms);
        let backoff = Backoff::new(FIRST_BACKOFF, longest.min(MAX_BACKOFF));
        tokio::time::sleep(backoff.pause(*failures, rand::random())).await;
        *failures = failures.saturating_add(1);
    }

    fn report(&self, failure: &Failure) {
        let Shared { broker, tiering, log, .. } = &*self.shared;
        let counter =
            if matches!(failure, Failure::Commit(_)) { &tiering.commit_errors } else { &tiering.upload_errors };
        counter.fetch_add(1, Relaxed);
        self.set_error(Some(failure.to_string()));
        // A change of leader, DeleteRecords and the deletion of a topic all overtake uploads in normal operation.
        let is_overtaken =
            matches!(failure, Failure::Commit(NotCommitted::Rejected(why)) if *why != Rejection::Malformed);
        if !is_overtaken
            && let Some(partition) = self.led()
            && log.is_due(broker.clock.coarse_ms())
        {
            tracing::warn!(
                topic = %partition.topic(), partition = partition.index(), error = %failure,
                "cannot upload to tiered storage; the segments stay on the local disk until a retry succeeds"
            );
        }
    }

    fn set_error(&self, error: Option<String>) {
        self.shared.tiering.progress.update(self.id.topic_id, self.id.partition, |progress| progress.error = error);
    }
}
