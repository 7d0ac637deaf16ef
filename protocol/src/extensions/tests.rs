use uuid::Uuid;

use super::fields::Packed;
use crate::PartitionId;

#[test]
fn packed_lists_round_trip_and_a_truncated_element_is_dropped() {
    let partitions = vec![(Uuid::from_u128(7), 0), (Uuid::from_u128(u128::MAX), i32::MAX)];
    let bytes = partitions.to_packed();
    let read = |mut bytes: &[u8]| Vec::<PartitionId>::unpack(&mut bytes).unwrap_or_default();
    assert_eq!(read(&bytes), partitions);
    assert_eq!(read(&bytes[..39]), partitions[..1]);
    assert_eq!(Vec::<i32>::unpack(&mut &vec![3, i32::MAX].to_packed()[..]).unwrap_or_default(), [3, i32::MAX]);
}
