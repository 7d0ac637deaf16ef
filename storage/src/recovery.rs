//! Validates and repairs a partition directory, and loads its log.
//!
//! Data below the recovery point is synced, and is trusted, except for the structure of what is scanned anyway. Data above it is
//! read from the disk, not the page cache, and checked batch by batch (structure, CRC, rising offsets); the log is truncated at
//! the first batch that fails. A failure *below* the recovery point is corruption, and synced data is never truncated for being
//! unreadable. The log is quarantined: reads of the hole fail, reads around it succeed, and appends are rejected. It gets a file
//! `quarantined`, and the next startup checks it as after a crash. Indexes, snapshots and epochs are rebuilt if they are missing,
//! short or doubtful.
//!
//! A lost segment quarantines the log too (`lost`), and its start offset, which followers would adopt, does not rise. A log
//! becomes suspect before more than a torn write is truncated (`torn`).

mod closed;
mod discard;
mod epochs;
mod gaps;
mod listing;
mod lost;
mod progress;
mod quarantine;
mod remote;
mod restored;
mod resume;
mod segments;
mod stale;
mod torn;
mod txns;

use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use uuid::Uuid;

use crate::checkpoint::{LEADER_EPOCHS, encode_epochs};
use crate::config::LogConfig;
use crate::discard::Reason;
use crate::disk::Disk;
use crate::disk::unless_full;
use crate::epochs::Epochs;
use crate::error::{OpenError, StorageError};
use crate::local_start::LOCAL_START;
use crate::log::{Damage, Directory, Hole, Log, LogParts, SealedFiles, Writer};
use crate::log_start::LOG_START_FILE;
use crate::names::file_name;
use crate::producers::Producers;
use crate::segment::scan::Replay;
use crate::segment::snapshots::{load_producers, remove_snapshots_above, remove_stray_snapshots};
use crate::segment::{End, Segment};
use crate::suspects::Suspects;
use crate::walk::{Walker, Want};

pub(crate) use closed::{Shares, from_closed};
pub(crate) use discard::discard_unfinished_move;
use discard::{discard_parts, whole_part};
use epochs::completed;
pub(crate) use listing::unchecked_bytes;
use listing::{Listing, list, read_epochs, read_topic_id};
pub(crate) use progress::Watch;
pub(crate) use quarantine::{QUARANTINED, is_quarantine_kept};
use remote::{RemotePart, restore_snapshot};

/// What is known of a partition before its directory is read.
pub(crate) struct LoadRequest<'a> {
    pub(crate) disk: &'a Arc<Disk>,
    pub(crate) shared: Weak<dyn Directory>,
    pub(crate) suspects: &'a Suspects,
    pub(crate) path: Arc<Path>,
    pub(crate) topic: Arc<str>,
    pub(crate) partition: i32,
    pub(crate) config: Arc<LogConfig>,
    /// `None` if the checkpoint file is lost; a log that it lacks has never been synced.
    pub(crate) recovery_point: Option<i64>,
    /// Below it, the log has been compacted.
    pub(crate) cleaned: i64,
    /// The log start offset of the checkpoint; during the load, the local start offset.
    pub(crate) log_start: Option<i64>,
    pub(crate) high_watermark: i64,
    /// The last shutdown was clean.
    pub(crate) clean: bool,
    /// Segments below the checkpointed log start offset can only have been restored by hand.
    pub(crate) detects_restore: bool,
    /// A log without a start marker gets one from other evidence.
    pub(crate) infers_start: bool,
    pub(crate) watch: &'a Watch<'a>,
}

/// A loaded log, and the bytes that were checked and truncated.
pub(crate) struct Loaded {
    pub(crate) log: Log,
    pub(crate) checked_bytes: u64,
    pub(crate) cut_bytes: u64,
}

/// Before its first flush, a power failure can take any file of a log.
fn may_have_been_synced(request: &LoadRequest<'_>) -> bool {
    let is_listed =
        |shared: Arc<dyn Directory>| shared.synced_logs().may_contain(request.disk, &request.topic, request.partition);
    request.clean || request.recovery_point != Some(0) || request.shared.upgrade().is_none_or(is_listed)
}

/// Loads one partition.
pub(crate) fn load(mut request: LoadRequest<'_>) -> Result<Loaded, OpenError> {
    let disk = request.disk;
    let checkpointed_start = request.log_start.unwrap_or(0);
    let mut listing = list(disk, &request.path)?;
    if listing.log_start > request.log_start && !listing.logs.is_empty() {
        request.log_start = listing.log_start;
        disk.checkpoint_due.store(true, Ordering::SeqCst);
    }
    if request.detects_restore && !listing.was_quarantined {
        restored::set_aside_below_start(&request, &listing)?;
    }
    if listing.logs.is_empty() && !listing.was_being_emptied && may_have_been_synced(&request) {
        disk.remove_file(&request.path.join(LOG_START_FILE))?; // the log may begin again at a lower offset
        request.suspects.add(disk, &request.topic, request.partition, "its directory has no segment")?;
    }
    if listing.was_quarantined {
        quarantine::look_again(&mut request)?;
    } else if let Some((&base, 0)) = listing.logs.first_key_value().filter(|_| listing.logs.len() == 1)
        && request.suspects.contains(&request.topic, request.partition)
    {
        // An interrupted startup may have created it in place of lost segments, before it lowered the checkpoint.
        request.recovery_point = request.recovery_point.map(|point| point.min(base));
    }
    let remote = listing.has_local_start.then(|| RemotePart::read(&mut request, &mut listing)).transpose()?;
    let topic_id = read_topic_id(disk, &request.path)?;
    let checked_from = if request.clean { i64::MAX } else { request.recovery_point.unwrap_or(0) };
    let stored_epochs = read_epochs(disk, &request.path)?;
    lost::infer_start_marker(&request, &mut listing, stored_epochs.as_ref())?;
    for base in listing.deleted.keys() {
        disk.remove_file(&request.path.join(file_name(*base, "log.deleted")))?;
    }
    let mut epochs = stored_epochs.clone();
    if let Some(epochs) = &mut epochs {
        // The file may be older than a truncation, so the epochs of the checked batches are rebuilt from them. Only this file has
        // the epochs of a remote part.
        let remote_end = listing.logs.keys().next().copied().filter(|_| remote.is_some());
        epochs.truncate_end(checked_from.max(remote_end.unwrap_or(0)));
    }
    let epochs_known = epochs.is_some();
    let mut epochs = epochs.unwrap_or_default();
    if let Some(remote) = &remote {
        epochs = remote.with_epochs(epochs);
    }
    let mut loader = Loader {
        checked_from,
        epochs_known,
        replay: Replay { epochs, ..Replay::default() },
        request,
        segments: Vec::new(),
        since_index: 0,
        checked_bytes: 0,
        cut_bytes: 0,
        damage: None,
        is_as_closed: false,
        was_quarantined: listing.was_quarantined,
        unsynced: Vec::new(),
        rebuilt_until: None,
    };
    // The segments of a quarantined log may have been copied from another replica, under other names.
    if !listing.was_quarantined {
        loader.discard_stale_segments(&mut listing)?;
    }
    loader.find_lost_segments(&listing)?;
    loader.load_segments(&listing)?;
    if loader.damage.is_none() && listing.expected.last().map(|last| &last.base) > listing.logs.keys().next_back() {
        loader.mark_suspect("its last segment is missing")?;
    }
    if loader.damage.is_none() {
        loader.warn_of_unlisted_gaps(&listing);
    }
    let loaded = loader.finish(topic_id, stored_epochs.as_ref(), remote)?;
    loaded.log.stored.set_start(checkpointed_start);
    if let Some(base) = listing.marked_base {
        loaded.log.adopt_start_marker(base);
    }
    let segments = loaded.log.listed_segments();
    let is_listed = segments == listing.expected && segments.first().map(|first| first.base) == listing.marked_base;
    if loaded.log.quarantine().is_none() && (loaded.cut_bytes > 0 || !is_listed) {
        loaded.log.replace_segment_list()?;
    }
    Ok(loaded)
}

struct Loader<'a> {
    pub(super) request: LoadRequest<'a>,
    /// Batches that reach this offset are checked with their CRC.
    pub(super) checked_from: i64,
    pub(super) epochs_known: bool,
    pub(super) replay: Replay,
    pub(super) segments: Vec<Arc<Segment>>,
    pub(super) since_index: u64,
    pub(super) checked_bytes: u64,
    pub(super) cut_bytes: u64,
    pub(super) damage: Option<Damage>,
    pub(super) is_as_closed: bool,
    pub(super) was_quarantined: bool,
    /// The sealed segments that may not be synced.
    pub(super) unsynced: Vec<Arc<SealedFiles>>,
    /// The end of the last segment whose transaction index was rebuilt, and the producers at that offset.
    pub(super) rebuilt_until: Option<(i64, Producers)>,
}

impl Loader<'_> {
    fn load_segments(&mut self, listing: &Listing) -> Result<(), OpenError> {
        let bases: Vec<i64> = listing.logs.keys().copied().collect();
        let Some(last) = bases.len().checked_sub(1) else {
            return Ok(self.start_at(self.request.log_start.unwrap_or(0))?);
        };
        // One that ends at the recovery point itself may have been sealed after that flush: its batches are on the disk, its
        // index files perhaps not. One that ends at the log start was deleted, and a crash brought its name back: its content is
        // ignored.
        let start = self.request.log_start.unwrap_or(0);
        let is_trusted =
            |i: usize| i < last && (self.request.clean || bases[i + 1] < self.checked_from || bases[i + 1] <= start);
        let first_doubtful = (0..last).find(|&i| !is_trusted(i)).unwrap_or(last);
        for i in 0..first_doubtful {
            self.trust(bases[i], bases[i + 1], listing)?;
        }
        if self.request.clean && !self.was_quarantined && self.open_as_closed(bases[last], listing)? {
            return Ok(());
        }
        self.replay.producers =
            load_producers(self.request.disk, &self.request.path, self.above_start(), bases[first_doubtful])?;
        let mut doubtful = &bases[first_doubtful..];
        while let Some((&base, rest)) = doubtful.split_first() {
            let rest = &rest[self.in_the_way(base, rest, listing)?..];
            let goes_on = self.scan(base, listing, rest.first().copied())?;
            if !goes_on {
                self.cut_segments(rest, listing)?;
                break;
            }
            doubtful = rest;
        }
        Ok(())
    }

    /// The loaded segments without those that were deleted, and whose names a crash may have brought back.
    fn above_start(&self) -> &[Arc<Segment>] {
        let start = self.request.log_start.unwrap_or(0);
        &self.segments[self.segments.partition_point(|s| s.end().offset <= start)..]
    }

    /// The number of following segments that are empty and begin within this one. Aborted rolls left them, and a crash brought
    /// their names back.
    fn in_the_way(&self, base: i64, rest: &[i64], listing: &Listing) -> Result<usize, OpenError> {
        let empty = rest.iter().take_while(|base| listing.logs[base] == 0).count();
        if empty == 0 {
            return Ok(0);
        }
        let segment = self.segment_at(base, End { offset: base, size: 0 });
        let file = segment.open_read()?;
        let mut walker = Walker::new(&file, 0, listing.logs[&base], base);
        while let Ok(Some(_)) = walker.next(|_| Want::Header) {}
        let within = rest[..empty].partition_point(|base| *base < walker.next_offset());
        self.discard_segments(&rest[..within], Reason::Recovery, listing)?;
        Ok(within)
    }

    /// Durably removes the segments after the end of the log. After later appends, one that came back would be in its middle.
    fn cut_segments(&mut self, bases: &[i64], listing: &Listing) -> Result<(), OpenError> {
        if bases.is_empty() || self.damage.is_some() {
            return Ok(());
        }
        self.cut_bytes += bases.iter().map(|base| listing.logs[base]).sum::<u64>();
        self.discard_segments(bases, Reason::Recovery, listing)?;
        Ok(self.request.disk.sync_dir(&self.request.path)?)
    }

    /// Discards segments that were not loaded.
    fn discard_segments(&self, bases: &[i64], reason: Reason, listing: &Listing) -> Result<(), OpenError> {
        let parts = bases.iter().map(|base| whole_part(&self.request.path, *base, listing.logs[base])).collect();
        discard_parts(&self.request, reason, self.request.log_start.unwrap_or(0), parts, |permit| {
            let mut segments = bases.iter().map(|base| self.segment_at(*base, End { offset: *base, size: 0 }));
            segments.try_for_each(|segment| permit.remove_segment(&segment, 0))
        })
    }

    fn segment_at(&self, base: i64, end: End) -> Segment {
        let (disk, path) = (Arc::clone(self.request.disk), Arc::clone(&self.request.path));
        Segment::active(disk, path, base, self.request.config.segment_bytes, end, Default::default())
    }

    fn start_at(&mut self, base: i64) -> Result<(), StorageError> {
        let segment = self.segment_at(base, End { offset: base, size: 0 });
        segment.adopt_file(self.request.disk.open_data(&segment.path("log"), true)?);
        self.segments = vec![Arc::new(segment)];
        Ok(())
    }

    fn mark_suspect(&self, reason: &str) -> Result<(), StorageError> {
        let LoadRequest { disk, topic, partition, suspects, .. } = &self.request;
        suspects.add(disk, topic, *partition, reason)
    }

    fn quarantine(&mut self, hole: Hole) {
        self.damage.get_or_insert_default().add(hole);
    }

    /// Logs what an operator needs to know about a quarantined partition.
    fn report(&self, start: i64, end: i64) {
        let Some(damage) = &self.damage else { return };
        for hole in damage.holes() {
            let (from, to) = (hole.from, hole.to.min(end.max(hole.from)));
            tracing::error!(
                topic = %self.request.topic, partition = self.request.partition, error = %hole.error,
                "offsets from {from} to below {to} cannot be read"
            );
        }
        tracing::error!(
            topic = %self.request.topic, partition = self.request.partition, dir = %self.request.path.display(),
            readable = damage.readable(start, end),
            "the partition is quarantined: readable records are served, appends are rejected; stop the broker and \
             restore the corrupt file from a copy, or delete the topic"
        );
    }

    fn finish(
        mut self,
        topic_id: Uuid,
        stored_epochs: Option<&Epochs>,
        remote: Option<RemotePart>,
    ) -> Result<Loaded, OpenError> {
        let last_end = |segments: &[Arc<Segment>]| segments.last().map_or(0, |s| s.end().offset);
        let first_base = self.segments.first().map_or(0, |s| s.base());
        let first_hole =
            self.damage.as_ref().and_then(|damage| damage.holes().first()).map_or(i64::MAX, |hole| hole.from);
        let start = self.request.log_start.unwrap_or(0).max(first_base.min(first_hole));
        self.report(start, last_end(&self.segments));
        match (self.was_quarantined, &self.damage) {
            (false, Some(_)) => quarantine::keep(&self.request)?,
            (true, None) => quarantine::lift(&self.request)?,
            _ => {}
        }
        let log_start = remote.as_ref().map_or(start, |remote| remote.log_start);
        if remote.is_some() && log_start == start {
            self.request.disk.remove_file(&self.request.path.join(LOCAL_START))?;
            self.request.disk.sync_dir(&self.request.path)?;
        }
        let without_records = remote.and_then(|remote| remote.state);
        let without_records =
            without_records.filter(|state| state.offset == start && start >= last_end(&self.segments));
        let lacks_segment = without_records.is_some() && self.segments.last().is_some_and(|last| last.base() < start);
        if (start > last_end(&self.segments) || lacks_segment) && self.damage.is_none() {
            // Everything up to the start was deleted, and what would show it is lost.
            // Only an interrupted restart at the tiered end leaves records at or above the log start offset here.
            let segments = std::mem::take(&mut self.segments);
            let kept = segments.iter().filter(|segment| segment.end().offset > log_start);
            let parts: Vec<_> =
                kept.map(|it| whole_part(&self.request.path, it.base(), u64::from(it.end().size))).collect();
            self.replay.producers = Producers::default();
            remove_snapshots_above(self.request.disk, &self.request.path, -1)?;
            // The new segment comes first if there is space: without any, a crash would lose the start of a log that is not
            // tiered.
            if parts.is_empty() && unless_full(self.start_at(start))? {
                self.request.disk.sync_dir(&self.request.path)?;
            }
            discard_parts(&self.request, Reason::Tiered, log_start, parts, |permit| {
                segments.iter().try_for_each(|segment| permit.remove_segment(segment, 0))
            })?;
            if self.segments.is_empty() {
                self.start_at(start)?;
            }
        }
        if let Some(state) = without_records {
            restore_snapshot(&self.request, &state)?;
            (self.replay.epochs, self.replay.producers) = (state.epochs, state.producers);
        }
        let end = last_end(&self.segments);
        if end < self.request.high_watermark && self.damage.is_none() {
            self.mark_suspect("it ends below its high watermark")?;
        }
        let mut epochs = self.replay.epochs;
        epochs.truncate_end(end);
        if !self.request.clean && self.damage.is_none() {
            epochs = completed(epochs, &self.segments, start)?;
        }
        epochs.truncate_start(log_start);
        if self.damage.is_none() {
            if stored_epochs != Some(&epochs) {
                // Rebuildable like the indexes, and synced with them before the recovery point moves.
                let path = self.request.path.join(LEADER_EPOCHS);
                // On a full disk the file stays missing, and the epochs can be rebuilt from the batches.
                unless_full(self.request.disk.write_file(&path, &encode_epochs(&epochs)))?;
            }
            remove_snapshots_above(self.request.disk, &self.request.path, end)?;
            remove_stray_snapshots(self.request.disk, &self.request.path, &self.segments, self.request.clean)?;
        }
        let Some(active) = self.segments.last().cloned() else {
            return Err(StorageError::io("load", &self.request.path, std::io::ErrorKind::NotFound.into()).into());
        };
        let has_records = active.end().size > 0;
        let mut writer = Writer::new(self.replay.producers, epochs, active, self.since_index);
        writer.names_dirty = !self.request.clean || stored_epochs != Some(&writer.epochs);
        writer.epochs_dirty = stored_epochs != Some(&writer.epochs);
        writer.sealed = if self.damage.is_none() { self.unsynced } else { Vec::new() };
        // If it was never synced, its directory's name may not be durable either.
        writer.fresh = !self.request.clean && self.request.recovery_point.unwrap_or(0) == 0;
        writer.closed_at = self.is_as_closed.then_some(end);
        if has_records && self.damage.is_none() {
            // Otherwise the first append would wait for this read, with the commits of other logs. It reports any error.
            let _ = writer.first_timestamp();
        }
        let recovery_point = self.request.recovery_point.unwrap_or(0);
        let flushed = match (&self.damage, self.request.clean) {
            (Some(_), _) => recovery_point,
            (None, true) => end,
            (None, false) => recovery_point.min(end),
        };
        let log = Log::new(LogParts {
            topic: self.request.topic,
            partition: self.request.partition,
            topic_id,
            path: self.request.path,
            disk: Arc::clone(self.request.disk),
            shared: self.request.shared,
            config: self.request.config,
            segments: self.segments,
            start: log_start,
            local_start: start,
            high_watermark: self.request.high_watermark,
            flushed,
            writer,
            damage: self.damage,
        });
        Ok(Loaded { log, checked_bytes: self.checked_bytes, cut_bytes: self.cut_bytes })
    }
}
