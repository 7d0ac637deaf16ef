//! A shared object is an envelope without a body, followed by *slices*: runs of unchanged batches of one partition. It has no
//! index, because only the receivers of its pointers read it.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use jackdaw_protocol::crc::crc32c;
use uuid::Uuid;

use crate::layout::envelope::seal_as;

/// The directory of shared objects, within the cluster's.
pub(super) const DIR: &str = "diskless";
const MAGIC: [u8; 4] = *b"JDSO";
/// The format of objects and pointers.
const FORMAT: u16 = 1;
const POINTER_LEN: usize = 28;

pub(super) fn key(id: Uuid) -> String {
    format!("{DIR}/{id}")
}

/// The place of a slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pointer {
    pub(super) object: Uuid,
    position: u32,
    len: u32,
    /// The checksum of a batch covers neither its offset nor its leader epoch, and would accept another partition's batch.
    pub(super) crc: u32,
}

impl Pointer {
    /// What a follower sends to show that it reads this format.
    pub const REQUEST: &'static [u8] = &FORMAT.to_be_bytes();

    /// The size of the slice.
    pub fn bytes(&self) -> usize {
        self.len as usize
    }

    pub(super) fn range(&self) -> Range<u64> {
        u64::from(self.position)..u64::from(self.position) + u64::from(self.len)
    }

    /// Appends the pointer to a list.
    pub fn encode(&self, list: &mut Vec<u8>) {
        list.put_u128(self.object.as_u128());
        [self.position, self.len, self.crc].into_iter().for_each(|field| list.put_u32(field));
    }

    /// Decodes a list; `None` if it ends within a pointer.
    pub fn decode_all(list: &[u8]) -> Option<Vec<Pointer>> {
        let decode = |mut fields: &[u8]| Pointer {
            object: Uuid::from_u128(fields.get_u128()),
            position: fields.get_u32(),
            len: fields.get_u32(),
            crc: fields.get_u32(),
        };
        list.len().is_multiple_of(POINTER_LEN).then(|| list.chunks(POINTER_LEN).map(decode).collect())
    }
}

/// An object that is being built. Its name is random, so an upload never replaces another.
pub struct SharedObject {
    pub(super) id: Uuid,
    pub(super) chunks: Vec<Bytes>,
    bytes: usize,
}

impl Default for SharedObject {
    fn default() -> SharedObject {
        let envelope = seal_as(MAGIC, FORMAT, &[]);
        SharedObject { id: Uuid::new_v4(), bytes: envelope.len(), chunks: vec![envelope] }
    }
}

impl SharedObject {
    /// Adds a slice. The object must stay below 4 GiB.
    pub fn push(&mut self, slice: Bytes) -> Pointer {
        let pointer =
            Pointer { object: self.id, position: self.bytes as u32, len: slice.len() as u32, crc: crc32c(&slice) };
        self.bytes += slice.len();
        self.chunks.push(slice);
        pointer
    }

    /// Its size so far.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
