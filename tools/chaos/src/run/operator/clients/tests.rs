use jackdaw_protocol::records::Codec;

use super::*;

#[test]
fn a_record_with_a_changed_value_does_not_count_as_found() {
    let (intact, foreign, long) = (value_of(0, 100), value_of(9, 100), value_of(3, 100));
    let values = [Some(&intact[..]), None, Some(&foreign[..]), Some(&long[..50]), Some(&long[..0])];
    let mut builder = BatchBuilder::new(Codec::None);
    for (key, value) in values.into_iter().enumerate() {
        builder.push(0, Some(key.to_string().as_bytes()), value, &[]);
    }
    let batch = Batch::split_all(builder.build()).next().unwrap().unwrap();
    let found = decode(ORDERS, 0, &batch).unwrap();
    assert_eq!(found.iter().map(|record| record.key).collect::<Vec<_>>(), [0, 1]);
}
