use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::*;

fn open(producer_id: i64) -> OpenTransaction {
    OpenTransaction { producer_id, producer_epoch: 0, first_offset: 0 }
}

fn builder(producer: i64, offset: i64) -> BatchBuilder {
    BatchBuilder::new(Codec::None).base_offset(offset).leader_epoch(3).producer(producer, 0, 0).transactional(true)
}

fn record(producer: i64, offset: i64) -> Batch {
    let mut builder = builder(producer, offset);
    builder.push(0, None, None, &[]);
    Batch::from_log(builder.build()).unwrap()
}

/// The producer and the offset of each marker that is added to a log that ends at 10, if the source has no earlier record.
fn added(producers: &[i64], batches: &[Batch]) -> Result<Vec<(i64, i64)>, OpenTransaction> {
    let removed = at_risk(producers.iter().copied().map(open).collect(), 10, batches, &[]);
    let result = abort(&removed, 10, batches.to_vec())?;
    assert!(result.iter().all(|batch| batch.header().leader_epoch() == 3));
    let markers = result.iter().filter(|batch| fills_gap(batch));
    Ok(markers.map(|batch| (batch.header().producer_id(), batch.header().base_offset())).collect())
}

#[test]
fn a_transaction_that_continues_before_the_gap_or_is_aborted_after_it_is_not_at_risk() {
    let batches = [record(1, 10), abort_marker(&open(2), 12, &record(2, 13)), record(3, 13)];
    assert_eq!(at_risk([4, 3, 2, 1].map(open).to_vec(), 10, &batches, &[]), [3, 4].map(open));
    assert_eq!(at_risk(vec![open(4)], 10, &batches[..1], &[]), []);
}

#[test]
fn each_marker_precedes_the_next_batch_of_its_producer() {
    assert_eq!(added(&[1, 2], &[record(2, 20)]), Ok(vec![(2, 18), (1, 19)]));
    assert_eq!(added(&[1, 2], &[record(2, 11), record(1, 13)]), Ok(vec![(2, 10), (1, 12)]));
}

#[test]
fn a_gap_with_too_few_offsets_for_the_markers_is_rejected() {
    assert_eq!(added(&[1, 2], &[record(2, 11), record(1, 12), record(1, 20)]), Err(open(1)));
    assert_eq!(added(&[1, 2], &[record(2, 11)]), Err(open(1)));
}

#[test]
fn a_marker_replaces_an_emptied_batch_if_another_needs_the_gap() {
    let emptied = Batch::from_log(record(1, 11).header().emptied().to_vec().into()).unwrap();
    assert_eq!(added(&[1, 2], &[emptied, record(2, 12)]), Ok(vec![(2, 10), (1, 11)]));
}
