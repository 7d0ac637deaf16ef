//! Uploads the committed offsets of the groups that this broker coordinates: one object for each partition of
//! `__consumer_offsets` that has changed, or whose copy is missing.
//!
//! Each copy continues the preceding one with the commits in between (`scan`). It depends only on the bucket and the log, so a new
//! coordinator can do so too. For that, the cleaner of every replica waits for the copies.

mod scan;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::checkpoint::offsets::OffsetsCopy;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_tiered::Error;
use jackdaw_tiered::checkpoint::OffsetsId;

use super::{checkpoint_interval, renewal};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::spawn;
use crate::tiering::Tiering;
use scan::Snapshot;

type Result<T, E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

pub(super) async fn run(broker: &Arc<Broker>, tiering: &Tiering) {
    let mut uploader = Uploader {
        broker,
        tiering,
        uploaded: HashMap::new(),
        deferred: HashSet::new(),
        listed: None,
        checked_at: broker.clock.monotonic(),
    };
    loop {
        tokio::time::sleep(checkpoint_interval(broker)).await;
        let result = uploader.round().await;
        uploader.listed = None;
        tiering.checkpoints.record("upload group offsets", result.map_err(|error| error.to_string()));
    }
}

struct Uploader<'a> {
    broker: &'a Arc<Broker>,
    tiering: &'a Tiering,
    /// The last upload of each partition.
    uploaded: HashMap<i32, OffsetsId>,
    /// The partitions whose upload has waited a round for the preceding copy. It waits no longer, because that may never be readable.
    deferred: HashSet<i32>,
    /// The copies in the bucket, once this round has listed them.
    listed: Option<Vec<OffsetsId>>,
    /// The monotonic time at which `uploaded` was last compared with the bucket.
    checked_at: Duration,
}

impl Uploader<'_> {
    async fn round(&mut self) -> Result<()> {
        let (broker, tiering, image) = (self.broker, self.tiering, self.broker.topics.image());
        let owner = image.tiered.owner;
        let Some(topic) = image.topic(CONSUMER_OFFSETS).filter(|_| tiering.checkpoints.is_confirmed(owner)) else {
            return Ok(());
        };
        let checked = self.forget_missing().await;
        let result = self.upload(&image, topic).await.and(checked);
        if broker.cleaner.copied_offsets.take_request() {
            let latest = OffsetsId::latest(self.list().await?, topic.id, owner.number).into_values();
            let ends = latest.filter(|id| id.owner == owner.number).map(|id| (id.partition, id.end_offset));
            broker.cleaner.copied_offsets.set_ends(ends.collect());
        }
        result
    }

    /// Once in each period of the sweeper, forgets the uploads that the bucket lacks, so that they are repeated.
    async fn forget_missing(&mut self) -> Result<()> {
        let (broker, now) = (self.broker, self.broker.clock.monotonic());
        if self.uploaded.is_empty()
            || now < self.checked_at + Duration::from_millis(broker.config().remote.sweep_grace_ms)
        {
            return Ok(());
        }
        let listed: BTreeSet<OffsetsId> = self.list().await?.iter().copied().collect();
        self.checked_at = now;
        for (_, id) in self.uploaded.extract_if(|_, id| !listed.contains(id)) {
            // The sweeper deletes the copies that a later coordinator has superseded.
            let hosted = broker.topics.partition_by_id(id.topic_id, id.partition);
            if let Some(led) = hosted.filter(|partition| partition.leads_in(id.leader_epoch)) {
                tracing::warn!(key = id.key(), "the bucket lacks a copy of the group offsets: uploading it again");
                self.tiering.timelines.set_copied(&led, id.leader_epoch, 0);
            }
        }
        Ok(())
    }

    async fn upload(&mut self, image: &Image, topic: &TopicImage) -> Result<()> {
        let (broker, tiering, owner, store) =
            (self.broker, self.tiering, image.tiered.owner, self.tiering.remote.store());
        let has_backups = backups::exist_in_cluster(&image.tiered);
        let point_ms = has_backups.then(|| tiering.timelines.restore_point_ms.lock().unwrap_or(0));
        let (mut is_checked, mut result) = (false, Ok(()));
        for (index, _) in (0..).zip(&topic.partitions).filter(|(_, state)| state.leader == broker.node_id()) {
            let Some(partition) = broker.topics.partition_by_id(topic.id, index) else { continue };
            let Some(snapshot) = self.snapshot(&partition, owner.number).await? else { continue };
            // A restore would take the offsets of a copy of the cluster for the owner's.
            if !std::mem::replace(&mut is_checked, true) && renewal::is_behind(broker, store, owner).await? {
                return Ok(());
            }
            let preceding = match self.preceding(snapshot.id).await {
                Err(error) if has_backups && self.deferred.insert(index) => {
                    result = Err(error);
                    continue;
                }
                Err(error) if has_backups => {
                    scan::warn_of_unknown_resets(snapshot.id, &error.to_string());
                    None
                }
                preceding => preceding.unwrap_or_default(),
            };
            self.deferred.remove(&index);
            let (id, time_ms, led) = (snapshot.id, snapshot.time_ms, partition.clone());
            let copy = spawn::blocking(move || scan::copy(&led.log(), snapshot, preceding, point_ms).encode()).await?;
            id.put(store, &copy).await?;
            self.uploaded.insert(index, id);
            tiering.timelines.with(&partition, |timeline| timeline.copied_ms = time_ms);
            tiering.timelines.set_copied(&partition, id.leader_epoch, id.end_offset);
        }
        result
    }

    /// None if the partition is unchanged, or not loaded.
    async fn snapshot(&self, led: &Partition, owner: u32) -> Result<Option<Snapshot>> {
        let (topic_id, partition, last_stable_offset) = (led.topic_id(), led.index(), led.log().last_stable_offset());
        let (groups, previous) = (self.broker.groups.clone(), self.uploaded.get(&partition).copied());
        let name = move |leader_epoch, end_offset| {
            let id = OffsetsId { topic_id, partition, owner, leader_epoch, end_offset };
            (Some(id) != previous).then_some(id)
        };
        let found = spawn::blocking(move || groups.offset_records(partition, name)).await?;
        Ok(found.map(|(id, records)| Snapshot { id, records, last_stable_offset, time_ms: self.broker.clock.now_ms() }))
    }

    /// Downloads this owner's last copy up to `id`, if it has one.
    async fn preceding(&mut self, id: OffsetsId) -> Result<Option<(OffsetsId, OffsetsCopy)>> {
        // After a failure, the bucket may have a later upload whose response was lost.
        let own = self.uploaded.remove(&id.partition);
        let mut found = own.filter(|own| OffsetsId { end_offset: id.end_offset, ..*own } == id);
        if found.is_none() {
            let series = OffsetsId { leader_epoch: i32::MIN, ..id }..=id;
            found = self.list().await?.iter().copied().filter(|copy| series.contains(copy)).max();
        }
        let Some(found) = found else { return Ok(None) };
        let bytes = found.get(self.tiering.remote.store()).await?;
        let copy = spawn::blocking(move || OffsetsCopy::decode(&bytes)).await?;
        Ok(Some((found, copy.map_err(|error| format!("cannot parse {}: {error}", found.key()))?)))
    }

    async fn list(&mut self) -> Result<&[OffsetsId], Error> {
        if self.listed.is_none() {
            self.listed = Some(OffsetsId::list(self.tiering.remote.store()).await?);
        }
        Ok(self.listed.as_deref().unwrap_or_default())
    }
}
