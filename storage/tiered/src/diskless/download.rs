//! Covers the pointers of one Fetch response with few requests, and verifies what those return.

use std::ops::Range;

use bytes::Bytes;
use jackdaw_protocol::crc::crc32c;
use uuid::Uuid;

use super::object::{Pointer, key};
use crate::error::{Error, Result};

/// Stores charge for requests, so up to this many unwanted bytes between two slices are downloaded with them.
const MAX_GAP: u64 = 256 << 10;

/// The slices of several partitions, and the ranges of objects that contain them.
pub struct Download {
    partitions: Vec<Vec<Pointer>>,
    /// Sorted and disjoint.
    pub(super) ranges: Vec<(Uuid, Range<u64>)>,
}

impl Download {
    /// `partitions` has the pointers of each partition, in the order of its offsets.
    pub fn new(partitions: Vec<Vec<Pointer>>) -> Download {
        let range = |it: &Pointer| u64::from(it.position)..u64::from(it.position) + u64::from(it.len);
        let mut ranges: Vec<_> = partitions.iter().flatten().map(|it| (it.object, range(it))).collect();
        ranges.sort_unstable_by_key(|(object, range)| (*object, range.start));
        ranges.dedup_by(|(object, next), (previous_object, previous)| {
            let is_near = object == previous_object && next.start <= previous.end + MAX_GAP;
            if is_near {
                previous.end = previous.end.max(next.end);
            }
            is_near
        });
        Download { partitions, ranges }
    }

    /// The number of requests.
    pub fn requests(&self) -> usize {
        self.ranges.len()
    }

    /// The size of their responses.
    pub fn bytes(&self) -> u64 {
        self.ranges.iter().map(|(_, range)| range.end - range.start).sum()
    }

    /// The batches of each partition. `bodies` has the response for each range.
    pub(super) fn assemble(&self, bodies: &[Bytes]) -> Result<Vec<Bytes>> {
        let batches = |pointers: &Vec<Pointer>| {
            let mut slices = pointers.iter().map(|it| self.slice(bodies, it)).collect::<Result<Vec<Bytes>>>()?;
            Ok(if slices.len() == 1 { slices.remove(0) } else { slices.concat().into() })
        };
        self.partitions.iter().map(batches).collect()
    }

    fn slice(&self, bodies: &[Bytes], pointer: &Pointer) -> Result<Bytes> {
        let start = u64::from(pointer.position);
        let index = self.ranges.partition_point(|(object, it)| (*object, it.start) <= (pointer.object, start)) - 1;
        let (body, at) = (&bodies[index], (start - self.ranges[index].1.start) as usize);
        match body.get(at..at + pointer.len as usize) {
            Some(slice) if crc32c(slice) == pointer.crc => Ok(body.slice_ref(slice)),
            _ => Err(Error::corrupt(&key(pointer.object), format!("the slice at byte {start} fails its checksum"))),
        }
    }
}
