use super::*;
use crate::records::{Batch, BatchBuilder, verify_stored};

#[test]
fn a_batch_without_records_keeps_its_offsets_its_producer_and_its_time() {
    let mut builder = BatchBuilder::new(Codec::Lz4).producer(7, 3, 40).transactional(true).base_offset(100);
    for i in 0..5 {
        builder.push(1000 + i, Some(b"k"), Some(b"v"), &[]);
    }
    let batch = Batch::check(builder.leader_epoch(9).build()).unwrap();
    let empty = batch.header().emptied();
    let header = verify_stored(&empty).unwrap();
    assert_eq!((header.base_offset(), header.last_offset(), header.leader_epoch()), (100, 104, 9));
    assert_eq!((header.producer_id(), header.producer_epoch(), header.base_sequence()), (7, 3, 40));
    assert_eq!((header.record_count(), header.max_timestamp(), header.base_timestamp()), (0, 1004, -1));
    assert!(header.is_transactional() && !header.has_delete_horizon());
    assert_eq!(header.codec(), Ok(Codec::None));
}

#[test]
fn a_filler_is_a_valid_batch_of_no_producer() {
    let filler = filler(50, 149, 4);
    let header = verify_stored(&filler).unwrap();
    assert_eq!((header.base_offset(), header.last_offset(), header.leader_epoch()), (50, 149, 4));
    assert_eq!((header.record_count(), header.producer_id(), header.base_sequence()), (0, -1, -1));
    assert_eq!((header.max_timestamp(), header.attributes()), (-1, 0));
}
