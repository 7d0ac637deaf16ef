use jackdaw_protocol::records::Batch;

use super::*;

#[test]
fn batches_are_valid_and_fill_their_size_without_passing_it() {
    for (record_size, batch_size) in [(100, None), (1024, Some(16 << 10)), (100, Some(800_000))] {
        let shape = BatchShape { record_size, batch_size, codec: "none".to_owned() };
        let (bytes, records) = build(&shape).unwrap();
        let length = bytes.len() as u64;
        assert_eq!(u64::from(Batch::check(bytes).unwrap().header().record_count().unsigned_abs()), records);
        match batch_size {
            Some(limit) => assert!(length <= limit && length + record_size + 20 > limit, "{length} of {limit}"),
            None => assert_eq!(records, 1),
        }
    }
}
