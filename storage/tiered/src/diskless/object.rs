//! A shared object is an envelope without a body, followed by *slices*: runs of unchanged batches of one partition. It has no
//! index, because only the receivers of its pointers read it.

use bytes::Bytes;
use jackdaw_protocol::crc::crc32c;
pub use jackdaw_protocol::extensions::values::Pointer;
use uuid::Uuid;

use crate::layout::envelope::seal_as;

/// The directory of shared objects, within the cluster's.
pub(super) const DIR: &str = "diskless";
const MAGIC: [u8; 4] = *b"JDSO";
/// The format of objects and pointers.
pub const FORMAT: u16 = 1;

pub(super) fn key(id: Uuid) -> String {
    format!("{DIR}/{id}")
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
