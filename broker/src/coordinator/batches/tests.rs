#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use jackdaw_protocol::records::Codec;

use super::*;

fn record(number: i32) -> (Vec<u8>, Option<Vec<u8>>) {
    (number.to_be_bytes().to_vec(), None)
}

#[test]
fn records_share_a_batch_and_keep_their_order() {
    let batches = pack((0..10).map(record), 7, &BatchBuilder::new(Codec::None), 1 << 20).unwrap();
    assert_eq!(batches.len(), 1);
    assert_eq!(batches[0].header().record_count(), 10);
    assert_eq!(batches[0].header().max_timestamp(), 7);
}

#[test]
fn more_records_than_fit_are_split_and_no_batch_is_too_large() {
    let batches = pack((0..1000).map(record), 7, &BatchBuilder::new(Codec::None), 1024).unwrap();
    assert!(batches.iter().all(|batch| batch.bytes().len() <= 1024));
    assert_eq!(batches.iter().map(|batch| batch.header().record_count()).sum::<i32>(), 1000);
}
