//! Finds the intact frames of a journal file, and distinguishes its end from corruption. Pure: the caller does the reads.
//!
//! A crash can tear the frame in flight, and earlier releases had several frames in flight. So an intact frame after an
//! unreadable one does not prove corruption. But a log gets its next frame only after its previous one was synced, and a sync
//! covers all earlier frames. So if one log has two frames after the unreadable one, that one had been synced, and its records
//! were acknowledged. Even without that proof, the logs are marked as suspect (they may have lost records), unless the unreadable
//! frame is the last one and may be partly written.

use std::collections::HashSet;
use std::fmt;

use super::frame::{
    BLOCK, Entry, FILE_HEAD, FRAME_HEAD, Head, decode_entries, decode_frame_head, decode_head, frame_len,
    is_fully_written, salt_distance,
};

/// Two random salts differ in about 32 bits. A value that differs from the file's salt in at most this many bits counts as a
/// corrupt copy of that salt.
const FLIPPED_BITS_MAX: u32 = 4;

/// The first unreadable part of a journal file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JournalFlaw {
    /// The position of the flaw in the file; 0 for the file header.
    pub position: u64,
    /// Whether the unreadable part is known to have been synced. Otherwise it may be a write that a crash interrupted.
    pub is_corrupt: bool,
    /// The number of intact frames after the flaw.
    pub frames_after: u64,
    /// Whether an unreadable frame is known to have been written completely.
    pub(super) is_fully_written: bool,
}

impl JournalFlaw {
    /// Whether the flaw is more than a torn last frame, so that acknowledged records may be lost.
    pub(super) fn may_lose_records(&self) -> bool {
        self.is_corrupt || self.is_fully_written || self.frames_after > 0
    }
}

impl fmt::Display for JournalFlaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let JournalFlaw { position, is_corrupt, frames_after, .. } = *self;
        match (position, is_corrupt) {
            (0, _) => f.write_str("the journal header is corrupt, so no frame can be replayed")?,
            (_, true) => write!(f, "a synced journal frame is corrupt ({frames_after} intact frames follow)")?,
            (_, false) => write!(f, "a journal frame is incomplete ({frames_after} intact frames follow)")?,
        }
        f.write_str(if is_corrupt {
            "; acknowledged records may be lost"
        } else {
            "; a crash interrupted its write, or it was corrupted later"
        })
    }
}

/// Identifies a frame. Ids sort in write order across both journal files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FrameId {
    /// The sequence number of the frame's file.
    pub(super) sequence: u64,
    position: u64,
}

/// The result of a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ScanOutcome {
    Intact,
    Flawed(JournalFlaw),
    /// A later release wrote the file, in this format. No frame was read.
    OtherFormat(u32),
}

/// Passes the entries of all intact frames to `take`, in the order in which they were written.
pub(crate) fn scan<E>(
    file_len: u64,
    read_at: impl Fn(&mut [u8], u64) -> Result<usize, E>,
    mut take: impl FnMut(FrameId, Entry<'_>) -> Result<(), E>,
) -> Result<ScanOutcome, E> {
    let mut head = [0; FILE_HEAD];
    let read = read_at(&mut head, 0)?;
    let (salt, sequence) = match decode_head(&head[..read]) {
        Some(Head::Known { salt, sequence }) => (salt, sequence),
        Some(Head::OtherFormat(format)) => return Ok(ScanOutcome::OtherFormat(format)),
        // A file grows only after its header was synced, so a crash interrupted the creation of this one.
        None if file_len <= BLOCK as u64 => return Ok(ScanOutcome::Intact),
        None => {
            return Ok(ScanOutcome::Flawed(JournalFlaw {
                position: 0,
                is_corrupt: true,
                frames_after: 0,
                is_fully_written: false,
            }));
        }
    };
    let (mut position, mut bytes) = (BLOCK as u64, Vec::new());
    // `end` is set at the first block without an intact frame. That is the regular end of the file, unless the salt appears
    // again.
    let mut end: Option<JournalFlaw> = None;
    let (mut is_flawed, mut logs_after) = (false, HashSet::new());
    while position < file_len {
        let read = read_at(&mut head, position)?;
        let is_within = |(len, _): &(usize, u32)| position + frame_len(*len) as u64 <= file_len;
        let (mut frame, mut is_complete) = (None, false);
        if let Some((len, crc)) = decode_frame_head(&head[..read], salt).filter(is_within) {
            bytes.resize(len, 0);
            let read = read_at(&mut bytes, position + FRAME_HEAD as u64)?;
            frame = decode_entries(&bytes[..read], crc).map(|entries| (entries, frame_len(len)));
            is_complete = frame.is_none() && is_fully_written(&bytes[..read], crc);
        }
        let Some((entries, len)) = frame else {
            let end = end.get_or_insert(JournalFlaw {
                position,
                is_corrupt: false,
                frames_after: 0,
                is_fully_written: false,
            });
            end.is_fully_written |= is_complete;
            if let Some(flipped) = salt_distance(&head[..read], salt).filter(|bits| *bits <= FLIPPED_BITS_MAX) {
                is_flawed = true;
                end.is_corrupt |= flipped > 0; // a torn write keeps or loses whole sectors
            }
            position += BLOCK as u64;
            continue;
        };
        if let Some(end) = &mut end {
            is_flawed = true;
            end.frames_after += 1;
            let logs = entries.iter().filter_map(|entry| match entry {
                Entry::Records(location, _) => Some(location.directory),
                Entry::Create(..) | Entry::Forget(_) => None,
            });
            // A log that has rolled has two entries in one frame.
            for log in HashSet::<_>::from_iter(logs) {
                end.is_corrupt |= !logs_after.insert(log.to_owned());
            }
        }
        entries.into_iter().try_for_each(|entry| take(FrameId { sequence, position }, entry))?;
        position += len as u64;
    }
    Ok(end.filter(|_| is_flawed).map_or(ScanOutcome::Intact, ScanOutcome::Flawed))
}
