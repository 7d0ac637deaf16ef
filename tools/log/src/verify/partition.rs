//! One partition: its segments batch by batch, and everything that can be known from them against what other files say.

use std::collections::HashMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use jackdaw_protocol::records::{Batch, Header, records};
use jackdaw_storage::inspect::{
    Check, EpochStart, FileKind, Item, abort_flag_base, epoch_starts, listed_segment_bases, loss_check_purpose,
    partition_dir, segment_file_name, snapshot_producers, start_marker_base, topic_id_of,
};

use super::directory::FOREIGN;
use super::indexes::Indexes;
use super::report::{Kind, PartitionReport};
use super::transactions::OpenTransactions;
use crate::files::{self, Entry, FileError};

/// What the records of one batch may unpack to.
const UNPACKED_MAX: usize = 256 << 20;
/// Bytes between two reports of progress.
const PROGRESS: u64 = 4 << 20;
/// After so many damages in one file, the rest is counted.
const TOLD_MAX: usize = 20;

/// What is known of the directory.
pub(super) struct Context<'a> {
    pub(super) with_records: bool,
    /// Whether the leader epochs of the batches are checked.
    pub(super) with_epochs: bool,
    /// Closed in order, and nobody is at work on it.
    pub(super) is_settled: bool,
    pub(super) recovery_points: &'a HashMap<(String, i32), i64>,
    pub(super) log_starts: &'a HashMap<(String, i32), i64>,
    pub(super) cleaned: &'a HashMap<(String, i32), i64>,
}

/// Checks the partition in a folder.
pub(super) fn verify(entry: &Entry, context: &Context<'_>, done: &dyn Fn(u64)) -> PartitionReport {
    let (topic, partition) = partition_dir(&entry.name).unwrap_or((&entry.name, 0));
    let mut report = PartitionReport {
        topic: topic.to_owned(),
        partition,
        path: entry.path.clone(),
        records: context.with_records.then_some(0),
        ..PartitionReport::default()
    };
    if let Err(error) = look(entry, context, done, &mut report) {
        report.found(Kind::Unread, &error.path, None, error.error.to_string());
    }
    report
}

fn look(
    entry: &Entry,
    context: &Context<'_>,
    done: &dyn Fn(u64),
    report: &mut PartitionReport,
) -> Result<(), FileError> {
    let files = crate::journal::list(&entry.path)?;
    let mut segments: Vec<(i64, &Entry)> = Vec::new();
    let swaps = Vec::from_iter(files.iter().filter_map(|file| swap_base(&file.name)));
    for file in files.iter().filter(|file| !file.is_dir) {
        match FileKind::of(&file.name) {
            FileKind::Segment { base } => segments.push((base, file)),
            FileKind::Leftover { suffix } => report.note(&file.path, leftover(&suffix)),
            FileKind::PartitionMetadata => match topic_id_of(&files::small(&file.path)?.unwrap_or_default()) {
                Ok(id) => report.topic_id = Some(id),
                Err(reason) => report.damage(&file.path, None, reason),
            },
            FileKind::Unknown if loss_check_purpose(&file.name).is_some() => {}
            FileKind::Unknown if abort_flag_base(&file.name).is_none() => report.note(&file.path, FOREIGN),
            _ => {}
        }
    }
    segments.sort_unstable_by_key(|(base, _)| *base);
    let epochs = read_epochs(&entry.path, report)?;
    let key = (report.topic.clone(), report.partition);
    let mut walk = Walk {
        context,
        done,
        report,
        epochs,
        epochs_wrong: false,
        recovery_point: context.recovery_points.get(&key).copied().unwrap_or(0),
        log_start: context.log_starts.get(&key).copied().unwrap_or(0),
        last_epoch: -1,
        has_producers: false,
        is_compacted: context.cleaned.contains_key(&key),
        swaps,
        gaps: Vec::new(),
        last_base: 0,
        was_damaged: false,
        transactions: OpenTransactions::default(),
    };
    walk.report.first_offset = segments.first().map_or(0, |(base, _)| *base);
    walk.report.end_offset = walk.report.first_offset;
    for (i, (base, file)) in segments.iter().enumerate() {
        walk.segment(*base, file, segments.get(i + 1).map(|(base, _)| *base))?;
    }
    walk.finish(&entry.path, &files, &segments)?;
    if !context.is_settled {
        let recovery_point = walk.recovery_point;
        excuse_unsynced_files(report, &segments, recovery_point);
    }
    Ok(())
}

/// After a crash, a file that was not synced may be incomplete. That is no corruption if recovery rebuilds it.
fn excuse_unsynced_files(report: &mut PartitionReport, segments: &[(i64, &Entry)], recovery_point: i64) {
    let is_unsynced =
        |base: i64| segments.iter().find(|(next, _)| *next > base).is_none_or(|(next, _)| *next >= recovery_point);
    for finding in report.findings.iter_mut().filter(|finding| finding.kind == Kind::Damage) {
        let is_rebuilt = match FileKind::of(&finding.file.file_name().unwrap_or_default().to_string_lossy()) {
            FileKind::OffsetIndex { base } | FileKind::TimeIndex { base } | FileKind::TxnIndex { base } => {
                is_unsynced(base)
            }
            // Recovery removes a snapshot within a segment, such as the one that a move writes without a sync.
            FileKind::ProducerSnapshot { offset } => {
                offset >= recovery_point || !segments.iter().any(|(base, _)| *base == offset)
            }
            FileKind::PartitionMetadata => recovery_point == 0,
            _ => false,
        };
        if is_rebuilt {
            finding.kind = Kind::Note;
            finding.what.push_str("; it may never have been synced, so recovery rebuilds it");
        }
    }
}

/// The base offset of a compacted segment that the next startup swaps in.
fn swap_base(name: &str) -> Option<i64> {
    if let FileKind::Segment { base } = FileKind::of(name.strip_suffix(".swap")?) { Some(base) } else { None }
}

fn leftover(suffix: &str) -> &'static str {
    match suffix {
        "deleted" => "is marked for deletion, and is removed after a delay or at the next startup",
        "swap" => "output of an interrupted compaction; the next startup swaps it in",
        _ => "left by an interrupted operation; the next startup removes it",
    }
}

fn read_epochs(dir: &Path, report: &mut PartitionReport) -> Result<Option<Vec<EpochStart>>, FileError> {
    let path = dir.join("leader-epoch-checkpoint");
    let Some(bytes) = files::small(&path)? else { return Ok(None) };
    match epoch_starts(&bytes) {
        Ok(starts) => {
            let falls =
                |pair: &[EpochStart]| pair[0].epoch >= pair[1].epoch || pair[0].start_offset > pair[1].start_offset;
            if starts.windows(2).any(falls) {
                report.damage(&path, None, "its epochs are not increasing");
            }
            Ok(Some(starts))
        }
        Err(reason) => {
            report.damage(&path, None, reason);
            Ok(None)
        }
    }
}

/// Offsets between two segments that neither has.
struct Gap {
    previous_base: i64,
    offsets: Range<i64>,
    next_segment: PathBuf,
}

struct Walk<'a> {
    context: &'a Context<'a>,
    done: &'a dyn Fn(u64),
    report: &'a mut PartitionReport,
    epochs: Option<Vec<EpochStart>>,
    epochs_wrong: bool,
    recovery_point: i64,
    log_start: i64,
    last_epoch: i32,
    /// Whether a snapshot of producers would hold any.
    has_producers: bool,
    /// Whether compaction has been here, by the cleaner's own word or by what it leaves.
    is_compacted: bool,
    /// The base offsets of the outputs of interrupted compactions. The segments that they replace may be removed already.
    swaps: Vec<i64>,
    gaps: Vec<Gap>,
    last_base: i64,
    /// Whether the last segment was: then the gap behind it is told.
    was_damaged: bool,
    transactions: OpenTransactions,
}

impl Walk<'_> {
    fn segment(&mut self, base: i64, file: &Entry, next_base: Option<i64>) -> Result<(), FileError> {
        let path = &file.path;
        if base < self.report.end_offset {
            let text = format!("starts at offset {base}, but the previous segment ends at {}", self.report.end_offset);
            self.report.damage(path, None, text);
        }
        if base > self.report.end_offset && self.report.segments > 0 && !self.was_damaged {
            let offsets = self.report.end_offset..base;
            self.gaps.push(Gap { previous_base: self.last_base, offsets, next_segment: path.clone() });
        }
        self.last_base = base;
        let mut expected = base;
        let mut indexes = Indexes::open(path.parent().unwrap_or(path), base, self.report)?;
        let mut reader = files::segment(path, base)?;
        let size = reader.len();
        let (mut told, mut legacy, mut damages) = (0, 0u64, 0);
        while let Some(item) = reader.next().map_err(FileError::new("read", path))? {
            match item {
                Item::Batch(batch) => {
                    let header = batch.header();
                    match &batch.check {
                        Check::Bad(error) => {
                            damages += 1;
                            self.tell(path, batch.position, error.to_string(), damages);
                        }
                        Check::Whole(whole) => self.records(path, batch.position, whole),
                        Check::TooLargeToHold => {
                            self.report.note(path, "a batch is too large for its records to be checked")
                        }
                    }
                    self.report.batches += 1;
                    self.is_compacted |= header.base_offset() > expected && damages == 0;
                    self.is_compacted |=
                        header.record_count() <= header.last_offset_delta() || header.has_delete_horizon();
                    self.has_producers |= header.producer_id() >= 0;
                    expected = header.last_offset() + 1;
                    let aborted_from = if expected > self.log_start { self.transactions.apply(&batch) } else { None };
                    indexes.batch(batch.position, &header, aborted_from, self.report)?;
                    if self.context.with_epochs {
                        self.epoch(path, batch.position, &header);
                    }
                }
                Item::Legacy(_) => legacy += 1,
                Item::Damage(damage) if damage.end == size && self.may_be_unsynced(reader.next_offset()) => {
                    let text = format!(
                        "a torn write of {} bytes ({}); the next startup truncates it",
                        damage.end - damage.position,
                        damage.reason
                    );
                    self.report.found(Kind::Note, path, Some(damage.position), text);
                }
                Item::Damage(damage) => {
                    self.transactions.forget();
                    damages += 1;
                    let text = format!("{}; unreadable up to byte {}", damage.reason, damage.end);
                    self.tell(path, damage.position, text, damages);
                }
            }
            if reader.position() - told >= PROGRESS {
                (self.done)(reader.position() - told);
                told = reader.position();
            }
        }
        (self.done)(size - told);
        if damages > TOLD_MAX {
            self.report.note(path, format!("{} more errors in this file", damages - TOLD_MAX));
        }
        if legacy > 0 {
            let text =
                format!("{legacy} messages in formats older than Kafka 0.11, which `jackdaw log import` converts");
            self.report.note(path, text);
        }
        indexes.finish(size, next_base.is_some(), self.context.is_settled, self.report)?;
        // Above the recovery point, indexes may not be written yet.
        if self.context.is_settled || next_base.is_some_and(|next| next < self.recovery_point) {
            indexes.report_unlisted_aborts(self.report)?;
        }
        self.was_damaged = damages > 0;
        self.report.segments += 1;
        self.report.bytes += size;
        self.report.end_offset = self.report.end_offset.max(reader.next_offset());
        Ok(())
    }

    fn tell(&mut self, path: &Path, position: u64, what: String, damages: usize) {
        if damages <= TOLD_MAX {
            self.report.damage(path, Some(position), what);
        }
    }

    /// Whether a crash may have lost the records from this offset on, or a write of them may be in flight.
    fn may_be_unsynced(&self, offset: i64) -> bool {
        !self.context.is_settled && offset >= self.recovery_point
    }

    /// Unpacks and counts.
    fn records(&mut self, path: &Path, position: u64, batch: &Batch) {
        let Some(count) = self.report.records else { return };
        let header = batch.header();
        let mut found = 0;
        let decoded = match records(batch, UNPACKED_MAX) {
            Ok(decoded) => decoded,
            Err(error) => return self.report.damage(path, Some(position), format!("invalid records: {error}")),
        };
        let mut last_delta = -1;
        for record in decoded.iter() {
            match record {
                Ok(record) if record.offset_delta > last_delta && record.offset_delta <= header.last_offset_delta() => {
                    last_delta = record.offset_delta;
                    found += 1;
                }
                Ok(record) => {
                    let text = format!("record {found} has offset delta {} after {last_delta}", record.offset_delta);
                    return self.report.damage(path, Some(position), text);
                }
                Err(error) => return self.report.damage(path, Some(position), format!("invalid records: {error}")),
            }
        }
        self.report.records = Some(count + found);
    }

    /// The epochs of batches rise, and the file of epochs says the same.
    fn epoch(&mut self, path: &Path, position: u64, header: &Header<'_>) {
        let (epoch, offset) = (header.leader_epoch(), header.base_offset());
        if epoch < self.last_epoch {
            let text = format!("leader epoch {epoch} after {}", self.last_epoch);
            self.report.damage(path, Some(position), text);
        }
        self.last_epoch = self.last_epoch.max(epoch);
        let Some(starts) = &self.epochs else { return };
        let at = starts.partition_point(|start| start.start_offset <= offset);
        let said = at.checked_sub(1).and_then(|at| starts.get(at)).map(|start| start.epoch);
        // Recovery rebuilds the epochs above the recovery point, and those before the file's first entry: a crash can restore a
        // segment whose epochs retention has already removed from the file.
        let precedes_first_entry = starts.first().is_some_and(|first| offset < first.start_offset);
        let is_rebuilt = self.may_be_unsynced(offset) || (!self.context.is_settled && precedes_first_entry);
        let may_differ = offset < self.log_start || is_rebuilt;
        if said != Some(epoch) && epoch >= 0 && !may_differ && !std::mem::replace(&mut self.epochs_wrong, true) {
            let said = said.map_or("no epoch".to_owned(), |epoch| format!("epoch {epoch}"));
            let path = path.with_file_name("leader-epoch-checkpoint");
            let text = format!("has {said} at offset {offset}, but the batch there has epoch {epoch}");
            self.report.damage(&path, None, text);
        }
    }

    fn finish(&mut self, dir: &Path, files: &[Entry], segments: &[(i64, &Entry)]) -> Result<(), FileError> {
        let end = self.report.end_offset;
        if segments.is_empty() {
            self.report.note(dir, "contains no segment");
        }
        if let Some(start) = self.epochs.iter().flatten().last().filter(|start| start.start_offset > end) {
            let text = format!(
                "epoch {} starts at offset {}, beyond the log end offset {end}",
                start.epoch, start.start_offset
            );
            // Recovery truncates the epochs with the log.
            let kind = if self.context.is_settled { Kind::Damage } else { Kind::Note };
            self.report.found(kind, &dir.join("leader-epoch-checkpoint"), None, text);
        }
        for file in files {
            match FileKind::of(&file.name) {
                FileKind::ProducerSnapshot { offset } => self.snapshot(&file.path, offset, end)?,
                FileKind::OffsetIndex { base } | FileKind::TimeIndex { base } | FileKind::TxnIndex { base }
                    if !segments.iter().any(|(known, _)| *known == base) =>
                {
                    self.report.note(&file.path, "an index without its segment; the next startup removes it");
                }
                _ => {}
            }
        }
        // A running broker may have renamed the marker while the directory was listed.
        let marked = files.iter().filter_map(|file| start_marker_base(&file.name).filter(|_| file.path.exists())).max();
        if let Some((start, (first, file))) = marked.map(|base| base.max(self.log_start)).zip(segments.first())
            && start < *first
            && !self.swaps.iter().any(|base| *base <= start)
        {
            let text = format!("no segment contains offsets {start} to {}, before this one", first - 1);
            self.report.damage(&file.path, None, text);
        }
        self.report_gaps(&listed_segment_bases(|name| files::small(&dir.join(name)))?);
        self.missing_snapshots(dir, files, segments);
        Ok(())
    }

    /// Compaction leaves gaps between segments, and so does a power failure before the end of one was synced. Otherwise, or if the
    /// gap has a `listed` base offset, a segment is lost.
    fn report_gaps(&mut self, listed: &[i64]) {
        for Gap { previous_base, offsets, next_segment: path } in std::mem::take(&mut self.gaps) {
            let text = format!("no segment contains offsets {} to {}, before this one", offsets.start, offsets.end - 1);
            let lacks_segment = listed.iter().any(|base| (previous_base + 1..offsets.end).contains(base));
            if self.swaps.iter().any(|base| (previous_base..offsets.end).contains(base)) {
                self.report.note(&path, format!("{text}: an interrupted compaction replaces them"));
            } else if self.is_compacted {
                self.report.note(&path, format!("{text}: compaction may have removed all of them"));
            } else if self.may_be_unsynced(offsets.start) && !lacks_segment {
                self.report.note(&path, format!("{text}: they were never synced, so recovery truncates the log there"));
            } else {
                self.report.damage(&path, None, text);
            }
        }
    }

    /// One at the start of each segment but the first; one at the end, if the log was closed.
    fn missing_snapshots(&mut self, dir: &Path, files: &[Entry], segments: &[(i64, &Entry)]) {
        if !self.has_producers {
            return;
        }
        let starts = segments.iter().skip(1).map(|(base, _)| *base);
        let (first, end) = (self.report.first_offset, self.report.end_offset);
        let wanted = starts.chain(self.context.is_settled.then_some(end));
        for offset in wanted.filter(|offset| *offset > first) {
            let is_there = |file: &Entry| FileKind::of(&file.name) == FileKind::ProducerSnapshot { offset };
            if !files.iter().any(is_there) {
                let path = dir.join(segment_file_name(offset, "snapshot"));
                self.report
                    .note(&path, "is missing; if needed, recovery rebuilds the producer state from the segments");
            }
        }
    }

    fn snapshot(&mut self, path: &Path, offset: i64, end: i64) -> Result<(), FileError> {
        if offset > end && self.context.is_settled {
            self.report.damage(path, None, format!("is for offset {offset}, beyond the log end offset {end}"));
        }
        match snapshot_producers(&files::small(path)?.unwrap_or_default()) {
            Ok(producers) => {
                let last = |producer: &jackdaw_storage::inspect::SnapshotProducer| {
                    producer.batches.last().map(|b| b.last_offset)
                };
                let beyond = producers.iter().find(|producer| last(producer).is_some_and(|last| last >= offset));
                if let Some(producer) = beyond {
                    let text = format!(
                        "has an offset for producer {} that is not below the snapshot's offset",
                        producer.producer_id
                    );
                    self.report.damage(path, None, text);
                }
            }
            Err(reason) => self.report.damage(path, None, reason),
        }
        Ok(())
    }
}
