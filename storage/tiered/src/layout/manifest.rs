//! The manifest and its pages. Each commit writes a new manifest. Full pages are written once and shared by later manifests,
//! so the cost of a commit hardly grows with the history.

use bytes::{Buf, BufMut, Bytes};

use super::envelope::{Malformed, decode, get_list, put_list, seal};
use super::names::ObjectId;
use super::segment::SegmentRef;
use crate::error::{Error, Result};

const MAGIC: [u8; 4] = *b"JDMF";

/// The number of segment objects in a page, and the limit on those that a manifest lists itself.
pub(crate) const PAGE_SEGMENTS: usize = 256;

/// A page, as a manifest lists it. The values exclude the page's segment objects that have expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageRef {
    /// Its name.
    pub id: ObjectId,
    /// The first offset that it covers.
    pub base_offset: i64,
    /// The offset after the last one that it covers.
    pub end_offset: i64,
    /// The size of the record batches that it covers.
    pub bytes: u64,
    /// Their largest timestamp in ms, or -1.
    pub max_timestamp: i64,
}

impl PageRef {
    /// Summarizes `segments`; `None` if there are none.
    pub(crate) fn of(id: ObjectId, segments: &[SegmentRef]) -> Option<PageRef> {
        Some(PageRef {
            id,
            base_offset: segments.first()?.base_offset,
            end_offset: segments.last()?.end_offset,
            bytes: segments.iter().map(|segment| segment.bytes).fold(0, u64::saturating_add),
            max_timestamp: segments.iter().map(|segment| segment.max_timestamp).max()?,
        })
    }
}

/// The segment objects of a partition in offset order, without gaps or overlaps. A page is stored as a manifest without pages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The pages that list the older segment objects.
    pub pages: Vec<PageRef>,
    /// The newest segment objects. It is empty only if `pages` is empty too.
    pub tail: Vec<SegmentRef>,
}

impl Manifest {
    /// The first offset that the manifest covers.
    pub fn base_offset(&self) -> Option<i64> {
        self.ranges().next().map(|(base_offset, _)| base_offset)
    }

    /// The offset after the last one that the manifest covers.
    pub fn end_offset(&self) -> Option<i64> {
        self.last().map(|segment| segment.end_offset)
    }

    /// The size of the record batches of all listed segment objects.
    pub fn bytes(&self) -> u64 {
        let pages = self.pages.iter().map(|page| page.bytes);
        pages.chain(self.tail.iter().map(|segment| segment.bytes)).fold(0, u64::saturating_add)
    }

    /// The newest segment object.
    pub fn last(&self) -> Option<&SegmentRef> {
        self.tail.last()
    }

    /// The pages that end after `offset`.
    pub(crate) fn pages_from(&self, offset: i64) -> &[PageRef] {
        &self.pages[self.pages.partition_point(|page| page.end_offset <= offset)..]
    }

    /// The segment objects of the tail that end after `offset`.
    pub(crate) fn tail_from(&self, offset: i64) -> &[SegmentRef] {
        &self.tail[self.tail.partition_point(|segment| segment.end_offset <= offset)..]
    }

    /// Returns the manifest with `added`, and without the entries that are wholly below `start_offset`. A gap is allowed only
    /// below `start_offset`.
    pub(crate) fn advance(&self, start_offset: i64, added: &[SegmentRef]) -> Result<Manifest> {
        let mut end = self.end_offset();
        for segment in added {
            let fits = end.is_none_or(|end| {
                segment.base_offset == end || (end <= start_offset && segment.base_offset <= start_offset)
            });
            if !fits || segment.end_offset <= segment.base_offset {
                return Err(Error::Invalid(format!(
                    "the segment object with offsets {} to {} does not continue the manifest, which ends at {}",
                    segment.base_offset,
                    segment.end_offset,
                    end.unwrap_or(start_offset)
                )));
            }
            end = Some(segment.end_offset);
        }
        let tail = self.tail.iter().chain(added).filter(|segment| segment.end_offset > start_offset);
        Ok(Manifest { pages: self.pages_from(start_offset).to_vec(), tail: tail.copied().collect() })
    }

    /// If the tail is too long, moves its oldest entries into a page named `id` and returns that page.
    pub(crate) fn split_page(&mut self, id: ObjectId) -> Option<Manifest> {
        if self.tail.len() <= PAGE_SEGMENTS {
            return None;
        }
        let tail: Vec<_> = self.tail.drain(..PAGE_SEGMENTS).collect();
        self.pages.extend(PageRef::of(id, &tail));
        Some(Manifest { pages: Vec::new(), tail })
    }

    /// Encodes the manifest or page `id`. The name is included, so that an object under the wrong key is detected.
    pub(crate) fn encode(&self, id: ObjectId) -> Bytes {
        let mut body = Vec::new();
        id.put(&mut body);
        put_list(&mut body, &self.pages, |page, body| {
            page.id.put(body);
            body.put_i64(page.base_offset);
            body.put_i64(page.end_offset);
            body.put_u64(page.bytes);
            body.put_i64(page.max_timestamp);
        });
        put_list(&mut body, &self.tail, SegmentRef::put);
        seal(MAGIC, &body)
    }

    pub(crate) fn decode(key: &str, id: ObjectId, sealed: Bytes) -> Result<Manifest> {
        decode(MAGIC, key, sealed, |body| {
            if ObjectId::get(body)? != id {
                return Err(Malformed("it has the contents of another object"));
            }
            let pages = get_list(body, |body| {
                Ok(PageRef {
                    id: ObjectId::get(body)?,
                    base_offset: body.try_get_i64()?,
                    end_offset: body.try_get_i64()?,
                    bytes: body.try_get_u64()?,
                    max_timestamp: body.try_get_i64()?,
                })
            })?;
            let manifest = Manifest { pages, tail: get_list(body, SegmentRef::get)? };
            if manifest.is_contiguous() { Ok(manifest) } else { Err(Malformed("its entries have a gap or overlap")) }
        })
    }

    /// The heap memory that the manifest occupies.
    pub(crate) fn memory(&self) -> usize {
        size_of_val(self.pages.as_slice()) + size_of_val(self.tail.as_slice())
    }

    fn ranges(&self) -> impl Iterator<Item = (i64, i64)> {
        let pages = self.pages.iter().map(|page| (page.base_offset, page.end_offset));
        pages.chain(self.tail.iter().map(|segment| (segment.base_offset, segment.end_offset)))
    }

    fn is_contiguous(&self) -> bool {
        (self.pages.is_empty() || !self.tail.is_empty())
            && self.ranges().all(|(base, end)| 0 <= base && base < end)
            && self.ranges().zip(self.ranges().skip(1)).all(|((_, end), (base, _))| end == base)
    }
}
