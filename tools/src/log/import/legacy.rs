//! Converts segments with messages of magic 0 and 1 while they are copied. Offsets and their gaps are kept.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use jackdaw_broker_core::limits::UNPACKED_BATCH_BYTES;
use jackdaw_protocol::records::legacy::LogConverter;
use jackdaw_storage::inspect::{Check, FileKind, Item};

use super::ImportError;
use crate::log::files::{self, FileError};
use crate::log::source::{FileToCopy, FoundPartition};

/// Converted bytes are written in pieces of this size.
const WRITE_BYTES: usize = 1 << 20;

/// Converts the segments of a partition into `directory`, up to the last one that begins with an old message: a log
/// continues in magic 2 once it has changed to it. Returns the base offset of that segment, if there is one.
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
        if begins_with_old_message(&file.path).map_err(FileError::new("read", &file.path))? {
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

/// Checks only the size and the magic, so that the conversion reports a corrupt first message.
fn begins_with_old_message(segment: &Path) -> io::Result<bool> {
    let mut head = Vec::new();
    File::open(segment)?.take(17).read_to_end(&mut head)?;
    Ok(head.get(16).is_some_and(|magic| *magic <= 1) && head[8..12] != [0; 4])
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
