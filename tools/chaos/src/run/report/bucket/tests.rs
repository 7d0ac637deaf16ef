use jackdaw_tiered::Listed;
use uuid::Uuid;

use super::*;

fn offsets(partition: i32, end_offset: i64) -> OffsetsId {
    OffsetsId { topic_id: Uuid::nil(), partition, owner: 0, leader_epoch: 0, end_offset }
}

#[test]
fn each_kind_of_leaked_object_is_a_complaint() {
    let audit =
        Audit { cluster_id: String::new(), checkpoint_time_ms: 0, partitions: Vec::new(), unreferenced: Vec::new() };
    let mut objects = Objects { audit, checkpoints: MAX_CHECKPOINTS, offsets: vec![offsets(0, 5), offsets(1, 5)] };
    assert!(unfinished(&objects, &[]).is_empty());

    objects.audit.unreferenced.push(Listed { key: "topics/stray".to_owned(), size: 1, modified_ms: 0 });
    objects.checkpoints += 1;
    objects.offsets.push(offsets(1, 6));
    let expected = [
        "the sweeper has left 1 orphans, such as topics/stray",
        "the sweeper has left 17 checkpoints",
        "the sweeper has left 1 outdated copies of group offsets",
    ];
    assert_eq!(unfinished(&objects, &[]), expected);
}
