use super::*;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, EndTransactionMarker};

const PRODUCER: i64 = 7;

fn data(offset: i64, transactional: bool) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(PRODUCER, 0, 0).transactional(transactional);
    builder = builder.base_offset(offset);
    builder.push(0, Some(b"k"), Some(b"v"), &[]);
    Batch::check(builder.build()).unwrap()
}

fn marker(offset: i64) -> Batch {
    let marker =
        EndTransactionMarker { committed: true, producer_id: PRODUCER, producer_epoch: 0, coordinator_epoch: 0 };
    let bytes = [&offset.to_be_bytes()[..], &marker.to_batch(0)[8..]].concat();
    Batch::from_log(bytes.into()).unwrap()
}

fn aborted(first: i64, last: i64) -> AbortedTxn {
    AbortedTxn { producer_id: PRODUCER, first_offset: first, last_offset: last, last_stable_offset: last + 1 }
}

#[test]
fn a_marker_goes_once_no_batch_of_its_transaction_is_left() {
    let mut walk = Transactions::new(vec![aborted(30, 40), aborted(10, 20)]);
    assert!(!walk.data(&data(5, true).header()), "an earlier, committed one");
    assert!(!walk.control(&marker(6).header(), Control::Commit));
    assert!(walk.data(&data(10, true).header()));
    assert!(!walk.data(&data(11, false).header()));
    assert!(!walk.control(&marker(20).header(), Control::Abort), "a batch of it was met");
    assert_eq!(walk.take_kept(), [aborted(10, 20)]);
    assert!(walk.control(&marker(40).header(), Control::Abort), "no batch of the second is left");
    assert!(walk.take_kept().is_empty());
    assert!(walk.control(&marker(50).header(), Control::Commit));
    assert!(!walk.control(&marker(51).header(), Control::Other));
    assert!(walk.control(&marker(52).header(), Control::Empty));
}
