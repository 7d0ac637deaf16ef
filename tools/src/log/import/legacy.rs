//! Converts segments with messages of magic 0 and 1 while they are copied. Offsets and their gaps are kept.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use jackdaw_broker_core::limits::UNPACKED_BATCH_BYTES;
use jackdaw_log_tools::files::{self, FileError};
use jackdaw_log_tools::source::{FileToCopy, FoundPartition};
use jackdaw_protocol::records::legacy::LogConverter;
use jackdaw_storage::inspect::{Check, FileKind, Item};

use super::ImportError;

/// Converted bytes are written in pieces of this size.
const WRITE_BYTES: usize = 1 << 20;

/// Converts the segments of a partition into `directory`, up to the last one that has an old message. Returns
/// the base offset of that segment, if there is one.
pub(super) fn convert_partition(
    partition: &FoundPartition,
    directory: &Path,
    is_clean: bool,
    done: &mut dyn FnMut(u64),
) -> Result<Option<i64>, ImportError> {
    let mut segments: Vec<(i64, &FileToCopy)> = Vec::new();
    let mut last_old = None;
    for file in &partition.files {
        let FileKind::Segment { base } = FileKind::of(&file.name) else { continue };
        segments.push((base, file));
        if has_old_message(&file.path, base)? {
            last_old = last_old.max(Some(base));
        }
    }
    segments.sort_unstable_by_key(|(base, _)| *base);
    let (mut converter, active) = (LogConverter::default(), segments.last().map(|(base, _)| *base));
    for (base, file) in segments.into_iter().filter(|(base, _)| Some(*base) <= last_old) {
        let may_be_torn = !is_clean && Some(base) == active;
        convert_segment(file, base, &directory.join(&file.name), &mut converter, may_be_torn)?;
        done(file.len);
    }
    Ok(last_old)
}

/// An old message can follow batches, where `message.format.version` was lowered or differed between brokers.
fn has_old_message(segment: &Path, base: i64) -> Result<bool, ImportError> {
    let read_error = |error: io::Error| FileError::new("read", segment)(error);
    match first_old_header(segment).map_err(read_error)? {
        None => Ok(false),
        // The conversion reports it if it is corrupt.
        Some(0) => Ok(true),
        // A torn write can look like such a header, so the checksum decides.
        Some(_) => {
            let mut items = files::segment(segment, base)?;
            while let Some(item) = items.next().map_err(read_error)? {
                if matches!(item, Item::Legacy(_)) {
                    return Ok(true);
                }
            }
            Ok(false)
        }
    }
}

/// The position of the first header with magic 0 or 1. Reads only sizes and magics.
fn first_old_header(segment: &Path) -> io::Result<Option<u64>> {
    let mut source = BufReader::new(File::open(segment)?);
    // Offset (8 bytes), size of the rest (4), checksum or leader epoch (4), magic (1).
    let (mut head, mut position) = ([0; 17], 0);
    loop {
        match source.read_exact(&mut head) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            other => other?,
        }
        let size = u32::from_be_bytes([head[8], head[9], head[10], head[11]]);
        let Some(unread) = size.checked_sub(5) else { return Ok(None) };
        if head[16] <= 1 {
            return Ok(Some(position));
        }
        source.seek_relative(unread.into())?;
        position += 12 + u64::from(size);
    }
}

/// Whether a file is left out of the copy of a partition that was converted up to the segment `last_old`. Recovery rebuilds
/// the indexes, whose positions have changed, and the leader epochs, which old messages lack.
pub(super) fn is_replaced(file: &FileToCopy, last_old: i64) -> bool {
    match FileKind::of(&file.name) {
        FileKind::Segment { base } | FileKind::OffsetIndex { base } | FileKind::TimeIndex { base } => base <= last_old,
        FileKind::LeaderEpochs => true,
        _ => false,
    }
}

fn convert_segment(
    file: &FileToCopy,
    base: i64,
    to: &Path,
    converter: &mut LogConverter,
    may_be_torn: bool,
) -> Result<(), ImportError> {
    let read_error = |error: io::Error| FileError::new("read", &file.path)(error);
    let write_error = |error: io::Error| FileError::new("write", to)(error);
    let corrupt =
        |position: u64, reason: String| ImportError::Unconvertible { path: file.path.clone(), position, reason };
    let mut items = files::segment(&file.path, base)?;
    if items.len() != file.len {
        return Err(ImportError::Changed(file.path.clone()));
    }
    let mut source = BufReader::new(File::open(&file.path).map_err(read_error)?);
    let mut target = File::create_new(to).map_err(write_error)?;
    let (mut position, mut bytes, mut out) = (0, Vec::new(), Vec::new());
    while let Some(item) = items.next().map_err(read_error)? {
        let is_old = match item {
            Item::Legacy(_) => true,
            Item::Batch(batch) => match &batch.check {
                Check::Bad(_) if may_be_torn => break,
                Check::Bad(error) => return Err(corrupt(position, error.to_string())),
                Check::Whole(_) | Check::TooLargeToHold => {
                    converter.flush(&mut out).map_err(|error| corrupt(position, error.to_string()))?;
                    converter.leader_epoch = converter.leader_epoch.max(batch.header().leader_epoch());
                    false
                }
            },
            Item::Damage(_) if may_be_torn => break,
            Item::Damage(damage) => return Err(corrupt(position, damage.reason)),
        };
        bytes.resize((items.position() - position) as usize, 0);
        source.read_exact(&mut bytes).map_err(read_error)?;
        if is_old {
            let pushed = converter.push(&bytes, UNPACKED_BATCH_BYTES, &mut out);
            pushed.map_err(|error| corrupt(position, error.to_string()))?;
        } else {
            out.extend_from_slice(&bytes);
        }
        if out.len() >= WRITE_BYTES {
            target.write_all(&out).map_err(write_error)?;
            out.clear();
        }
        position = items.position();
    }
    converter.flush(&mut out).map_err(|error| corrupt(position, error.to_string()))?;
    target.write_all(&out).map_err(write_error)?;
    // Recovery decides whether the rest is a torn write or corruption.
    io::copy(&mut source, &mut target).map_err(write_error)?;
    // Retention uses this time for records without timestamps.
    let modified = source.get_ref().metadata().and_then(|metadata| metadata.modified()).map_err(read_error)?;
    Ok(target.set_modified(modified).map_err(write_error)?)
}
