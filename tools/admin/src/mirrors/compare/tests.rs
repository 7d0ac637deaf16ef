use jackdaw_protocol::records::{BatchBuilder, Codec, EndTransactionMarker, filler, patched_head};

use super::*;

fn batch(codec: Codec, offset: i64, epoch: i32, values: &[&str]) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    let no_headers: [(&str, Option<&[u8]>); 0] = [];
    for value in values {
        builder.push(1000, Some(b"key".as_slice()), Some(value.as_bytes()), &no_headers);
    }
    let built = Batch::from_log(builder.build()).unwrap();
    let head = patched_head(&built.header(), offset, epoch);
    Batch::from_log([&head[..], &built.bytes()[PATCHED_LEN..]].concat().into()).unwrap()
}

fn plain(offset: i64, values: &[&str]) -> Batch {
    batch(Codec::None, offset, 3, values)
}

/// Compares offsets 0 to 9, with one batch in each response. Returns the numbers of equal and of compacted batches.
fn compare(source: &[Batch], mirror: &[Batch], is_compacted: bool) -> Result<(u64, u64), String> {
    let mut comparison = Comparison::new(0..10, is_compacted);
    while comparison.next_fetch(Side::Source).or(comparison.next_fetch(Side::Mirror)).is_some() {
        for (side, log) in [(Side::Source, source), (Side::Mirror, mirror)] {
            if let Some(offset) = comparison.next_fetch(side) {
                let next = log.iter().find(|batch| batch.header().last_offset() >= offset);
                comparison.add(side, next.into_iter().cloned().collect());
            }
        }
        comparison.advance()?;
    }
    Ok((comparison.counts.batches, comparison.counts.compacted_batches))
}

#[test]
fn gaps_fillers_and_batches_after_the_range_are_no_difference() {
    let gap = Batch::from_log(filler(2, 6, 3).to_vec().into()).unwrap();
    let source = [plain(0, &["a", "b"]), plain(7, &["c"]), plain(10, &["later"])];
    assert_eq!(compare(&source, &[source[0].clone(), gap, source[1].clone()], false), Ok((2, 0)));
}

#[test]
fn the_first_difference_is_reported_with_its_offset() {
    let (first, second) = (plain(0, &["a"]), plain(1, &["b"]));
    let both = [first.clone(), second.clone()];
    assert_eq!(compare(&both, &both[..1], false).unwrap_err(), "the mirror lacks the batch at offset 1");
    assert_eq!(compare(&both[1..], &both, false).unwrap_err(), "the source lacks the batch at offset 0");
    for other in [plain(1, &["c"]), batch(Codec::None, 1, 4, &["b"])] {
        for is_compacted in [false, true] {
            let error = compare(&both, &[first.clone(), other.clone()], is_compacted).unwrap_err();
            assert_eq!(error, "the batches at offset 1 differ");
        }
    }
}

#[test]
fn a_batch_without_a_leader_epoch_equals_its_stamped_copy() {
    assert_eq!(compare(&[batch(Codec::None, 0, -1, &["a"])], &[plain(0, &["a"])], false), Ok((1, 0)));
}

#[test]
fn only_a_compacted_topic_may_have_removed_or_rewritten_batches() {
    let source = [plain(0, &["a"]), plain(1, &["b"]), plain(2, &["c"])];
    let mirror = [batch(Codec::Gzip, 1, 3, &["b"]), plain(2, &["c"])];
    assert_eq!(compare(&source, &mirror, true), Ok((1, 2)));
    assert!(compare(&source[1..], &mirror, false).is_err());
}

#[test]
fn records_that_retention_deletes_meanwhile_are_skipped() {
    let mut comparison = Comparison::new(0..2, false);
    comparison.add(Side::Mirror, vec![plain(0, &["a"]), plain(1, &["b"])]);
    comparison.skip_to(1);
    assert_eq!(comparison.next_fetch(Side::Source), Some(1));
    comparison.add(Side::Source, vec![plain(1, &["b"])]);
    assert_eq!((comparison.advance(), comparison.counts.batches), (Ok(()), 1));
}

#[test]
fn an_abort_marker_that_the_mirror_has_added_counts_as_compaction() {
    let marker = |committed, coordinator_epoch| {
        let marker = EndTransactionMarker { committed, producer_id: 7, producer_epoch: 0, coordinator_epoch };
        [Batch::from_log(marker.to_batch(0)).unwrap()]
    };
    for source in [marker(true, 0), [plain(0, &["a"])]] {
        assert_eq!(compare(&source, &marker(false, -1), true), Ok((0, 1)));
        assert!(compare(&source, &marker(false, 0), true).is_err());
    }
}
