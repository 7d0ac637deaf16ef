//! The bytes of a journal file. Pure.
//!
//! ```text
//! head:  magic u32 | format u32 | salt u64
//! frame: salt u64 | length of its entries u32 | their CRC-32C u32 | entries
//! entry: name of the partition's directory (u8 length), base offset of the segment i64, position in it u32,
//!        offset after its last record i64, bytes of the segment (u32 length)
//! ```
//!
//! The head and each frame begin a block, so that no write touches a block that holds a promise. A file is used again under
//! a new salt: frames of before, and records that look like frames, lack it.

use jackdaw_protocol::crc::crc32c;

/// Head and frames are filled up to this with zeros.
pub(super) const BLOCK: usize = 4096;
/// Of data directories: a directory of format 1 has no journal.
pub(crate) const FORMAT: u32 = 2;
/// What a frame takes beside its entries.
pub(super) const FRAME_HEAD: usize = 16;

const MAGIC: u32 = 0x4a44_4a4e;
const ENTRY_HEAD: usize = 1 + 8 + 4 + 8 + 4;

/// Where bytes of an entry belong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place<'a> {
    /// `<topic>-<partition>`, at most 255 bytes.
    pub(crate) directory: &'a str,
    pub(crate) base: i64,
    pub(crate) position: u32,
    /// The offset after the last record in them.
    pub(crate) end_offset: i64,
}

impl Place<'_> {
    /// The size of an entry with so many bytes of the segment.
    pub(crate) fn entry_len(&self, bytes: usize) -> usize {
        ENTRY_HEAD + self.directory.len() + bytes
    }
}

/// The first block of a file.
pub(super) fn encode_head(salt: u64) -> Vec<u8> {
    let mut head = [&MAGIC.to_be_bytes()[..], &FORMAT.to_be_bytes(), &salt.to_be_bytes()].concat();
    head.resize(BLOCK, 0);
    head
}

/// Format and salt; `None` for a file whose making was interrupted.
pub(super) fn decode_head(mut bytes: &[u8]) -> Option<(u32, u64)> {
    (u32::from_be_bytes(take(&mut bytes)?) == MAGIC).then_some(())?;
    Some((u32::from_be_bytes(take(&mut bytes)?), u64::from_be_bytes(take(&mut bytes)?)))
}

/// A frame that is being put together.
pub(crate) struct Frame(Vec<u8>);

impl Frame {
    /// With room for entries of this size in all.
    pub(crate) fn with_capacity(entries_len: usize) -> Frame {
        let mut bytes = Vec::with_capacity(frame_len(entries_len));
        bytes.resize(FRAME_HEAD, 0);
        Frame(bytes)
    }

    /// Adds an entry whose `len` bytes `read` fills in. Where that fails, the frame is as it was.
    pub(crate) fn push<E>(
        &mut self,
        place: Place<'_>,
        len: u32,
        read: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let before = self.0.len();
        self.0.push(place.directory.len() as u8);
        self.0.extend_from_slice(place.directory.as_bytes());
        self.0.extend_from_slice(&place.base.to_be_bytes());
        self.0.extend_from_slice(&place.position.to_be_bytes());
        self.0.extend_from_slice(&place.end_offset.to_be_bytes());
        self.0.extend_from_slice(&len.to_be_bytes());
        let from = self.0.len();
        self.0.resize(from + len as usize, 0);
        read(&mut self.0[from..]).inspect_err(|_| self.0.truncate(before))
    }

    /// [`Frame::push`] of all of these entries, or of none.
    pub(crate) fn push_all<'a, E>(
        &mut self,
        mut entries: impl Iterator<Item = (Place<'a>, u32, impl FnOnce(&mut [u8]) -> Result<(), E>)>,
    ) -> Result<(), E> {
        let before = self.0.len();
        entries.try_for_each(|(place, len, read)| self.push(place, len, read)).inspect_err(|_| self.0.truncate(before))
    }

    /// Whole but for its salt, which is that of the file that takes it.
    pub(super) fn finish(self) -> Finished {
        let Frame(mut bytes) = self;
        let (head, entries) = bytes.split_at_mut(FRAME_HEAD);
        head[8..12].copy_from_slice(&(entries.len() as u32).to_be_bytes());
        head[12..].copy_from_slice(&crc32c(entries).to_be_bytes());
        bytes.resize(bytes.len().next_multiple_of(BLOCK), 0);
        Finished(bytes)
    }
}

/// A frame of whole blocks.
pub(super) struct Finished(Vec<u8>);

impl Finished {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn salted(&mut self, salt: u64) -> &[u8] {
        self.0[..8].copy_from_slice(&salt.to_be_bytes());
        &self.0
    }
}

/// What a frame with entries of this size takes in its file.
pub(super) fn frame_len(entries_len: usize) -> usize {
    (FRAME_HEAD + entries_len).next_multiple_of(BLOCK)
}

/// Length and checksum of the entries that follow; `None` where no frame of this salt begins.
pub(super) fn decode_frame_head(mut bytes: &[u8], salt: u64) -> Option<(usize, u32)> {
    (u64::from_be_bytes(take(&mut bytes)?) == salt).then_some(())?;
    Some((u32::from_be_bytes(take(&mut bytes)?) as usize, u32::from_be_bytes(take(&mut bytes)?)))
}

/// The number of bits in which the start of a block differs from `salt`.
pub(super) fn salt_distance(mut bytes: &[u8], salt: u64) -> Option<u32> {
    Some((u64::from_be_bytes(take(&mut bytes)?) ^ salt).count_ones())
}

/// Whether entries that do not have their checksum were written completely: the frame is within one sector, or a single
/// flipped bit explains the difference.
pub(super) fn is_fully_written(entries: &[u8], crc: u32) -> bool {
    const SECTOR: usize = 512;
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    // A CRC is linear, so the effect of a flipped bit depends only on its distance from the end. The first 32 are its own bits.
    let effects = std::iter::successors(Some(1_u32 << 31), |effect| Some((effect >> 1) ^ ((effect & 1) * POLYNOMIAL)));
    let difference = crc32c(entries) ^ crc;
    FRAME_HEAD + entries.len() <= SECTOR || effects.take(32 + 8 * entries.len()).any(|effect| effect == difference)
}

/// The entries of a frame; `None` if it is not whole.
pub(super) fn decode_entries(mut bytes: &[u8], crc: u32) -> Option<Vec<(Place<'_>, &[u8])>> {
    (crc32c(bytes) == crc).then_some(())?;
    let mut entries = Vec::new();
    while let Some([name_len]) = take(&mut bytes) {
        let place = Place {
            directory: str::from_utf8(bytes.split_off(..usize::from(name_len))?).ok()?,
            base: i64::from_be_bytes(take(&mut bytes)?),
            position: u32::from_be_bytes(take(&mut bytes)?),
            end_offset: i64::from_be_bytes(take(&mut bytes)?),
        };
        let len = u32::from_be_bytes(take(&mut bytes)?);
        entries.push((place, bytes.split_off(..len as usize)?));
    }
    Some(entries)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
