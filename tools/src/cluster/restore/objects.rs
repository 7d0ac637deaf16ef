//! Compares the objects in the bucket with those that a checkpoint lists. A replicated bucket receives them in any order.

use std::collections::HashMap;
use std::ops::Range;

use futures_util::{StreamExt, stream};
use jackdaw_broker::tiering::{head_of, heads_in_store, series_of, view_of};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::{Error, Kind, ObjectId, PartitionId, Remote, SegmentRef};
use serde::Serialize;

use super::source::{self, Checkpoint, failed};

const CONCURRENT_PARTITIONS: usize = 32;

/// Records that the checkpoint lists, and that the bucket lacks.
#[derive(Clone, PartialEq, Eq, Serialize)]
pub(super) struct Loss {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) start_offset: i64,
    /// Exclusive.
    pub(super) end_offset: i64,
    pub(super) reason: String,
}

/// The objects of one partition.
#[derive(Clone)]
pub(super) struct Objects {
    id: PartitionId,
    topic: String,
    /// The head in the checkpoint.
    head: Head,
    /// From the first to the last intact object. Missing ones in between stay listed, because they may still arrive.
    /// A backup is downloaded at once, so it keeps only its largest run of intact objects.
    kept: Vec<SegmentRef>,
    /// Why the head's manifest cannot be read, until an earlier one replaces it.
    unlisted: Option<Error>,
    /// Whether the list comes from the trailers of the objects, or from an earlier manifest.
    is_rebuilt: bool,
    pub(super) losses: Vec<Loss>,
}

fn size(objects: &[SegmentRef]) -> u64 {
    objects.iter().map(|object| object.bytes).sum()
}

fn is_lost(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. } | Error::Corrupt { .. })
}

/// The partitions that lack objects. It checks each object's presence and size, and the footer that a leader starts from.
pub(super) async fn incomplete(remote: &Remote, checkpoint: &Checkpoint) -> Result<Vec<Objects>, CliError> {
    let image = &checkpoint.image;
    let heads = heads_in_store(&image.tiered).filter(|(_, head)| !head.is_empty());
    let checks = heads.map(|(id, head)| async move {
        let topic = image.topic_by_id(id.topic_id).map(|topic| topic.name.to_string()).unwrap_or_default();
        let mut objects = Objects {
            id,
            topic,
            head: head.clone(),
            kept: Vec::new(),
            unlisted: None,
            is_rebuilt: false,
            losses: Vec::new(),
        };
        objects.check(remote, head).await.map(|()| objects)
    });
    let (mut checks, mut found) = (stream::iter(checks).buffered(CONCURRENT_PARTITIONS), Vec::new());
    while let Some(objects) = checks.next().await {
        let objects = objects.map_err(|error| failed(format!("cannot check the tiered records: {error}")))?;
        if objects.unlisted.is_some() || objects.is_rebuilt || !objects.losses.is_empty() {
            found.push(objects);
        }
    }
    use_earlier_manifests(remote, checkpoint, &mut found).await?;
    for objects in &mut found {
        if let Some(error) = objects.unlisted.take() {
            objects.lose(objects.head.log_start..objects.head.end, error.to_string());
        }
        objects.losses.sort_by_key(|loss| loss.start_offset);
    }
    Ok(found)
}

/// Replaces each unreadable manifest with the newest readable one that an earlier checkpoint has committed.
async fn use_earlier_manifests(
    remote: &Remote,
    checkpoint: &Checkpoint,
    found: &mut [Objects],
) -> Result<(), CliError> {
    for (id, _) in
        checkpoint.available.iter().rev().filter(|(id, _)| id.owner == checkpoint.id.owner && *id < checkpoint.id)
    {
        if found.iter().all(|objects| objects.unlisted.is_none()) {
            break;
        }
        let earlier = match source::image(remote.store(), *id).await {
            Err(error) if is_lost(&error) => continue,
            result => result.map_err(failed)?,
        };
        for objects in found.iter_mut().filter(|objects| objects.unlisted.is_some()) {
            let head = head_of(&earlier.tiered, objects.id);
            if let Some(head) = head.filter(|head| {
                !head.is_empty() && head.log_start <= objects.head.log_start && head.end <= objects.head.end
            }) {
                objects.check(remote, head).await.map_err(failed)?;
            }
        }
    }
    Ok(())
}

impl Objects {
    /// Checks the objects that the manifest of `listing` has above the log start offset.
    async fn check(&mut self, remote: &Remote, listing: &Head) -> Result<(), Error> {
        let (id, listing) = (self.id, Head { log_start: self.head.log_start, ..listing.clone() });
        let unknown = || Error::Invalid("a manifest id is not of this release's format: upgrade Jackdaw".to_owned());
        let view = view_of(id, &listing).ok_or_else(unknown)?;
        let mut segments = remote.segments(view).await;
        if segments.as_ref().is_err_and(is_lost) && self.unlisted.is_none() {
            // The objects that a backup has replaced fit too, but may have deleted keys.
            let is_exact = |all: &Vec<SegmentRef>| !id.is_backup() || size(all) == listing.bytes;
            segments = remote.rebuild_segments(view, listing.end).await?.filter(is_exact).map_or(segments, Ok);
            self.is_rebuilt = segments.is_ok();
        }
        let mut segments = match segments {
            Err(error) if is_lost(&error) => {
                self.unlisted.get_or_insert(error);
                return Ok(());
            }
            result => result?,
        };
        self.is_rebuilt |= self.unlisted.is_some();
        if let Some(error) = self.unlisted.take().filter(|_| listing.end < self.head.end) {
            self.lose(listing.end..self.head.end, error.to_string());
        }
        while let Some(last) = segments.last() {
            match remote.verify(id, last, false).await {
                Ok(()) => break,
                Err(error) if is_lost(&error) => self.lose(last.base_offset..last.end_offset, error.to_string()),
                Err(error) => return Err(error),
            }
            segments.pop();
        }
        let listed = remote.store().list(&id.dir()).await?;
        let sizes: HashMap<String, u64> = listed.into_iter().map(|object| (object.key, object.size)).collect();
        for segment in segments {
            let is_listed = sizes.get(&id.key(Kind::Segment, segment.id)) == Some(&segment.object_len());
            let verified = if is_listed { Ok(()) } else { remote.verify(id, &segment, false).await };
            let offsets = segment.base_offset..segment.end_offset;
            match verified {
                Ok(()) => self.kept.push(segment),
                Err(error) if !is_lost(&error) => return Err(error),
                Err(error) if self.kept.is_empty() || id.is_backup() => self.lose(offsets, error.to_string()),
                Err(error) => {
                    self.lose(offsets, format!("{error}; consumers stop there until it returns or they seek past it"));
                    self.kept.push(segment);
                }
            }
        }
        self.keep_largest_run();
        Ok(())
    }

    /// Gives up the kept objects, because they would need a new manifest.
    pub(super) fn omit_from_drill(&mut self) {
        let kept = std::mem::take(&mut self.kept);
        if let Some((first, last)) = kept.first().zip(kept.last()) {
            let offsets = first.base_offset..last.end_offset;
            self.losses.retain(|loss| !offsets.contains(&loss.start_offset));
            self.lose(
                offsets,
                "only in a drill, which cannot write the manifest of an incomplete partition".to_owned(),
            );
        }
    }

    fn keep_largest_run(&mut self) {
        let intact = std::mem::take(&mut self.kept);
        let mut runs: Vec<_> = intact.chunk_by(|one, next| one.end_offset == next.base_offset).collect();
        runs.sort_by_key(|run| size(run));
        self.kept = runs.pop().unwrap_or_default().to_vec();
        for run in runs {
            let reason = "a lost object separates them from the larger part of the backup";
            self.lose(run[0].base_offset..run[run.len() - 1].end_offset, reason.to_owned());
        }
    }

    fn lose(&mut self, offsets: Range<i64>, reason: String) {
        let (topic, partition) = (self.topic.clone(), self.id.partition);
        let start_offset = offsets.start.max(self.head.log_start);
        self.losses.push(Loss { topic, partition, start_offset, end_offset: offsets.end, reason });
    }

    /// The record that narrows the head to the kept objects. Without a `manifest` that lists them, it is only a preview.
    pub(super) fn record(&self, manifest: Option<ObjectId>) -> Record {
        let log_start = self.kept.first().map_or(0, |first| first.base_offset).max(self.head.log_start);
        let head = Head {
            generation: self.head.generation + 1,
            log_start,
            end: self.kept.last().map_or(log_start, |last| last.end_offset),
            last_epoch: -1,
            bytes: size(&self.kept),
            manifest: manifest.map(|id| id.to_string().into()),
            uploaded_ms: self.head.uploaded_ms,
        };
        Record::head_changed(self.id.topic_id, series_of(self.id), head)
    }

    /// Uploads a manifest of the kept objects, if there are any, and returns the record that commits it.
    pub(super) async fn publish(&self, remote: &Remote, owner: u32) -> Result<Record, CliError> {
        if self.kept.is_empty() {
            return Ok(self.record(None));
        }
        let manifest = ObjectId::new(owner, 0, self.head.generation + 1);
        remote.publish_listing(self.id, manifest, &self.kept).await.map_err(failed)?;
        Ok(self.record(Some(manifest)))
    }
}
