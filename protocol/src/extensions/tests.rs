use uuid::Uuid;

use super::*;

#[test]
fn partitions_survive_the_way_to_the_controller_and_what_is_cut_short_is_nothing() {
    let partitions = vec![(Uuid::from_u128(7), 0), (Uuid::from_u128(u128::MAX), i32::MAX)];
    let bytes = write_partitions(&partitions);
    assert_eq!(read_partitions(&bytes), partitions);
    assert_eq!(read_partitions(&bytes.slice(..39)), partitions[..1]);
    assert_eq!(read_brokers(&write_brokers(&[3, i32::MAX])), [3, i32::MAX]);
}
