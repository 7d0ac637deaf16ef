use super::*;

const TOPIC: Uuid = Uuid::from_u128(7);

fn copy(partition: i32, owner: u32, leader_epoch: i32, end_offset: i64) -> OffsetsId {
    OffsetsId { topic_id: TOPIC, partition, owner, leader_epoch, end_offset }
}

#[test]
fn checkpoints_are_ordered_by_owner_and_then_by_version() {
    let ids: Vec<CheckpointId> = ["0-9", "0-10", "1-2"].iter().map(|text| text.parse().unwrap()).collect();
    assert!(ids.is_sorted());
    assert_eq!(ids[1].key(), "checkpoints/0-10");
    assert!("0-10#1".parse::<CheckpointId>().is_err());
}

#[test]
fn the_key_of_group_offsets_parses_back() {
    let id = copy(49, 1, 100_000, 12);
    assert_eq!(OffsetsId::parse(&id.key()), Some(id));
    assert_eq!(OffsetsId::parse("offsets/readme.txt"), None);
}

#[test]
fn offsets_of_a_deposed_coordinator_lose_against_its_successors() {
    let recreated = OffsetsId { topic_id: Uuid::from_u128(8), ..copy(0, 0, 9, 900) };
    let copies = [copy(0, 0, 2, 40), copy(0, 0, 1, 50), copy(1, 0, 1, 5), copy(1, 1, 1, 1), recreated];
    assert_eq!(OffsetsId::latest(&copies, TOPIC, 0), [(0, copies[0]), (1, copies[2])].into());
    assert_eq!(OffsetsId::latest(&copies, TOPIC, 1)[&1], copies[3]);
}
