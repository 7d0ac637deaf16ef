//! The format of a journal file. No IO.
//!
//! ```text
//! head:  magic u32 | format u32 | salt u64 | sequence number u64 | CRC-32C of these u32
//! frame: salt u64 | length of its entries u32 | their CRC-32C u32 | entries
//! entry: name of the partition's directory (u8 length), base offset of the segment i64, position in it u32,
//!        offset after its last record i64, bytes of the segment (u32 length)
//! ```
//!
//! An entry with the base offset -1 is a [`Entry::Forget`]. One with -2 is a [`Entry::Create`], whose bytes are the topic id,
//! and whose offset is the copy id.
//! Format 2 has neither, and its head ends after the salt.
//!
//! The file header (`head`) and each frame are aligned to a block, so that no write touches a block with acknowledged records.
//! The *salt* is a random number in the header that each frame repeats. A reused file gets a new salt, so that neither its old
//! frames nor record data that resembles a frame can pass as valid.

use jackdaw_protocol::crc::crc32c;
use uuid::Uuid;

/// The head and the frames are padded with zeros to a multiple of this size.
pub(super) const BLOCK: usize = 4096;
/// The format that this release writes.
pub(crate) const FORMAT: u32 = 3;
/// The size of a file's head without its padding.
pub(super) const FILE_HEAD: usize = 28;
/// The size of a frame without its entries and its padding.
pub(super) const FRAME_HEAD: usize = 16;

const MAGIC: u32 = 0x4a44_4a4e;
const ENTRY_HEAD: usize = 1 + 8 + 4 + 8 + 4;
const FORGET: i64 = -1;
const CREATE: i64 = -2;

/// One entry of a frame. A log is named by its directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Entry<'a> {
    /// Bytes of a segment.
    Records(Location<'a>, &'a [u8]),
    /// The log is new, and begins at offset 0.
    Create(&'a str, Creation),
    /// The log's entries in earlier frames are void.
    Forget(&'a str),
}

/// The ids of a new log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Creation {
    pub(crate) topic_id: Uuid,
    pub(crate) copy_id: i64,
}

impl Entry<'_> {
    /// The entry's encoded size in a frame.
    pub(crate) fn len(&self) -> usize {
        match *self {
            Entry::Records(location, bytes) => location.entry_len(bytes.len()),
            Entry::Create(directory, ids) => ENTRY_HEAD + directory.len() + ids.topic_id.as_bytes().len(),
            Entry::Forget(directory) => ENTRY_HEAD + directory.len(),
        }
    }
}

/// The segment and the position to which an entry's bytes belong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Location<'a> {
    /// `<topic>-<partition>`, at most 255 bytes.
    pub(crate) directory: &'a str,
    pub(crate) base: i64,
    pub(crate) position: u32,
    /// The offset after the entry's last record.
    pub(crate) end_offset: i64,
}

impl Location<'_> {
    /// The encoded size of an entry that carries `bytes` bytes of the segment.
    pub(crate) fn entry_len(&self, bytes: usize) -> usize {
        ENTRY_HEAD + self.directory.len() + bytes
    }
}

/// The head of a file.
pub(super) enum Head {
    /// Of two files, the one with the lower sequence number has the earlier frames.
    Known {
        salt: u64,
        sequence: u64,
    },
    OtherFormat(u32),
}

/// The first block of a file.
pub(super) fn encode_head(salt: u64, sequence: u64) -> Vec<u8> {
    let mut head =
        [&MAGIC.to_be_bytes()[..], &FORMAT.to_be_bytes(), &salt.to_be_bytes(), &sequence.to_be_bytes()].concat();
    head.extend_from_slice(&crc32c(&head).to_be_bytes());
    head.resize(BLOCK, 0);
    head
}

/// `None` if the head is corrupt, or was never written.
pub(super) fn decode_head(head: &[u8]) -> Option<Head> {
    let bytes = &mut &*head;
    (u32::from_be_bytes(take(bytes)?) == MAGIC).then_some(())?;
    let (format, salt) = (u32::from_be_bytes(take(bytes)?), u64::from_be_bytes(take(bytes)?));
    match format {
        2 => Some(Head::Known { salt, sequence: 0 }),
        FORMAT => {
            let (sequence, crc) = (u64::from_be_bytes(take(bytes)?), u32::from_be_bytes(take(bytes)?));
            (crc32c(&head[..FILE_HEAD - 4]) == crc).then_some(Head::Known { salt, sequence })
        }
        other => Some(Head::OtherFormat(other)),
    }
}

/// A frame under construction.
pub(crate) struct Frame(Vec<u8>);

impl Frame {
    /// Creates an empty frame with capacity for `entries_len` bytes of entries.
    pub(crate) fn with_capacity(entries_len: usize) -> Frame {
        let mut bytes = Vec::with_capacity(frame_len(entries_len));
        bytes.resize(FRAME_HEAD, 0);
        Frame(bytes)
    }

    pub(crate) fn push(&mut self, entry: Entry<'_>) {
        let marker = |directory, base| Location { directory, base, position: 0, end_offset: 0 };
        let (location, bytes) = match &entry {
            Entry::Records(location, bytes) => (*location, *bytes),
            Entry::Create(directory, ids) => {
                (Location { end_offset: ids.copy_id, ..marker(directory, CREATE) }, &ids.topic_id.as_bytes()[..])
            }
            Entry::Forget(directory) => (marker(directory, FORGET), &[][..]),
        };
        self.push_blank(location, bytes.len() as u32).copy_from_slice(bytes);
    }

    /// Adds an entry with `len` bytes of a segment, and returns them for the caller to fill.
    pub(crate) fn push_blank(&mut self, location: Location<'_>, len: u32) -> &mut [u8] {
        self.0.push(location.directory.len() as u8);
        self.0.extend_from_slice(location.directory.as_bytes());
        self.0.extend_from_slice(&location.base.to_be_bytes());
        self.0.extend_from_slice(&location.position.to_be_bytes());
        self.0.extend_from_slice(&location.end_offset.to_be_bytes());
        self.0.extend_from_slice(&len.to_be_bytes());
        let from = self.0.len();
        self.0.resize(from + len as usize, 0);
        &mut self.0[from..]
    }

    /// Runs `push`, and removes the entries that it added if it fails.
    pub(crate) fn push_all<E>(&mut self, push: impl FnOnce(&mut Frame) -> Result<(), E>) -> Result<(), E> {
        let before = self.0.len();
        push(self).inspect_err(|_| self.0.truncate(before))
    }

    /// Fills in the frame's length, CRC and padding. The salt is set later, because it depends on the file.
    pub(super) fn finish(self) -> PaddedFrame {
        let Frame(mut bytes) = self;
        let (head, entries) = bytes.split_at_mut(FRAME_HEAD);
        head[8..12].copy_from_slice(&(entries.len() as u32).to_be_bytes());
        head[12..].copy_from_slice(&crc32c(entries).to_be_bytes());
        bytes.resize(bytes.len().next_multiple_of(BLOCK), 0);
        PaddedFrame(bytes)
    }
}

/// A complete frame, padded to whole blocks.
pub(super) struct PaddedFrame(Vec<u8>);

impl PaddedFrame {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn salted(&mut self, salt: u64) -> &[u8] {
        self.0[..8].copy_from_slice(&salt.to_be_bytes());
        &self.0
    }
}

/// The padded size of a frame with `entries_len` bytes of entries.
pub(super) fn frame_len(entries_len: usize) -> usize {
    (FRAME_HEAD + entries_len).next_multiple_of(BLOCK)
}

/// Decodes the length and the CRC of a frame's entries; `None` if `bytes` does not begin with a frame of this salt.
pub(super) fn decode_frame_head(mut bytes: &[u8], salt: u64) -> Option<(usize, u32)> {
    (u64::from_be_bytes(take(&mut bytes)?) == salt).then_some(())?;
    Some((u32::from_be_bytes(take(&mut bytes)?) as usize, u32::from_be_bytes(take(&mut bytes)?)))
}

/// The number of bits in which the start of a block differs from `salt`.
pub(super) fn salt_distance(mut bytes: &[u8], salt: u64) -> Option<u32> {
    Some((u64::from_be_bytes(take(&mut bytes)?) ^ salt).count_ones())
}

/// Whether a frame with a CRC mismatch was written completely, and so is corrupt rather than torn: it fits in one sector, or a
/// single flipped bit explains the mismatch.
pub(super) fn is_fully_written(entries: &[u8], crc: u32) -> bool {
    const SECTOR: usize = 512;
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    // A CRC is linear, so the change that one flipped bit causes in it depends only on the bit's distance from the end. `effects`
    // lists these changes; the first 32 are flips in the stored CRC itself.
    let effects = std::iter::successors(Some(1_u32 << 31), |effect| Some((effect >> 1) ^ ((effect & 1) * POLYNOMIAL)));
    let difference = crc32c(entries) ^ crc;
    FRAME_HEAD + entries.len() <= SECTOR || effects.take(32 + 8 * entries.len()).any(|effect| effect == difference)
}

/// The entries of a frame; `None` if it is not intact.
pub(super) fn decode_entries(mut bytes: &[u8], crc: u32) -> Option<Vec<Entry<'_>>> {
    (crc32c(bytes) == crc).then_some(())?;
    let mut entries = Vec::new();
    while let Some([name_len]) = take(&mut bytes) {
        let location = Location {
            directory: str::from_utf8(bytes.split_off(..usize::from(name_len))?).ok()?,
            base: i64::from_be_bytes(take(&mut bytes)?),
            position: u32::from_be_bytes(take(&mut bytes)?),
            end_offset: i64::from_be_bytes(take(&mut bytes)?),
        };
        let len = u32::from_be_bytes(take(&mut bytes)?);
        let content = bytes.split_off(..len as usize)?;
        entries.push(match location.base {
            FORGET => Entry::Forget(location.directory),
            CREATE => Entry::Create(
                location.directory,
                Creation { topic_id: Uuid::from_slice(content).ok()?, copy_id: location.end_offset },
            ),
            _ => Entry::Records(location, content),
        });
    }
    Some(entries)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
