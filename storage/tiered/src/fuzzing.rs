//! The encoders and decoders of the object layout on bytes in memory, for the targets in `tests/fuzz/`.

use bytes::Bytes;

use crate::error::Result;
use crate::layout::manifest::Manifest;
use crate::layout::names::ObjectId;
use crate::layout::segment::{EndState, Index, SegmentRef};
use crate::layout::writer::{NewSegment, SegmentWriter};

const KEY: &str = "fuzzed";

/// Encodes a segment object.
pub fn encode_segment(id: ObjectId, new: NewSegment, batches: &[u8]) -> Result<(SegmentRef, Vec<u8>)> {
    let mut writer = SegmentWriter::new(id, new, batches)?;
    let object = writer.next_part(writer.remaining_bound() as usize, Vec::new())?;
    Ok((writer.finished().expect("the bound covers the whole object"), object))
}

/// Decodes the three sections at the end of a segment object, and encodes them again.
pub fn recode_footer([index, state, trailer]: [Bytes; 3]) -> Result<[Bytes; 3]> {
    let segment = SegmentRef::from_trailer(KEY, trailer)?;
    let index = Index::decode(KEY, &segment, index)?;
    let state = EndState::decode(KEY, segment.id, state)?;
    Ok([index.encode(segment.id), state.encode(segment.id), segment.trailer()])
}

/// Encodes a manifest or a page.
pub fn encode_manifest(id: ObjectId, manifest: &Manifest) -> Bytes {
    manifest.encode(id)
}

/// Decodes a manifest or a page.
pub fn decode_manifest(id: ObjectId, sealed: Bytes) -> Result<Manifest> {
    Manifest::decode(KEY, id, sealed)
}
