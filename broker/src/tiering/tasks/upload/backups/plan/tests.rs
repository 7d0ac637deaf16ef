use jackdaw_tiered::{ObjectId, SegmentRef};

use super::*;

/// An object with one byte for each offset.
fn object(base_offset: i64, end_offset: i64) -> SegmentRef {
    let (id, bytes) = (ObjectId::new(0, 0, 1), (end_offset - base_offset) as u64);
    SegmentRef {
        id,
        base_offset,
        end_offset,
        bytes,
        max_timestamp: -1,
        written_ms: 0,
        last_epoch: 0,
        index_len: 0,
        state_len: 0,
    }
}

#[test]
fn many_small_updates_leave_few_objects_and_upload_each_byte_a_few_times() {
    let (mut manifest, mut uploaded) = (Manifest::default(), 0);
    for end in (1..=20_000).map(|update| update * 1000) {
        let log = Local { start: 0, removal_offset: 0, bytes: end as u64, segments: 1, new_bytes: 1000 };
        let from = kept_until(&manifest, log).unwrap_or(0);
        manifest.tail.retain(|object| object.base_offset < from);
        manifest.tail.push(object(from, end));
        uploaded += end - from;
        assert!(manifest.tail.len() < 40 && uploaded <= 5 * end, "{} objects, {uploaded} bytes", manifest.tail.len());
    }
}

#[test]
fn no_object_is_continued_below_the_removal_offset() {
    let manifest = Manifest { pages: Vec::new(), tail: vec![object(0, 100), object(100, 110), object(110, 120)] };
    let kept = |removal_offset| {
        kept_until(&manifest, Local { start: 0, removal_offset, bytes: 320, segments: 1, new_bytes: 200 })
    };
    assert_eq!([100, 101, 120, 121].map(kept), [Some(100), Some(110), Some(120), None]);
}
