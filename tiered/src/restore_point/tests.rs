use super::*;
use crate::mock::MockS3;

const TOKEN: Uuid = Uuid::from_u128(1);

#[tokio::test]
async fn a_restore_point_holds_from_its_version_on_and_falls_only_with_the_clock() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    let points = RestorePoints::of(&store, 0, TOKEN);
    for (version, time_ms) in [(10, 100), (20, 200), (30, 0), (40, 400)] {
        points.raise(version, time_ms, 1000).await.unwrap();
    }
    for (version, expected) in [(9, None), (19, Some(100)), (39, Some(200)), (40, Some(400))] {
        assert_eq!(points.at(version).await.unwrap(), expected);
    }
    points.raise(50, 0, 300).await.unwrap();
    assert_eq!(points.at(50).await.unwrap(), Some(200));
    assert_eq!(RestorePoints::of(&store, 0, Uuid::nil()).at(50).await.unwrap(), None);
}

#[tokio::test]
async fn the_objects_of_earlier_owners_and_removed_brokers_are_unused() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    let [earlier, points, later] = [0, 1, 2].map(|owner| RestorePoints::of(&store, owner, TOKEN));
    for (owner, broker) in [(&earlier, 1), (&points, 1), (&points, 2), (&later, 1)] {
        owner.put_report(broker, &Report::default()).await.unwrap();
    }
    store.put("backup-times/1-1", Bytes::new()).await.unwrap();
    let unused = async |reporters| Vec::from_iter(points.unused(reporters).await.unwrap().into_iter().map(|it| it.key));
    assert_eq!(unused(&[1]).await, [earlier.report_key(1), points.report_key(2)]);
    points.raise(1, 1, 1).await.unwrap();
    assert_eq!(unused(&[1, 2]).await, [earlier.report_key(1), "backup-times/1-1".to_owned()]);
    assert_eq!(unused(&[]).await.len(), 5);
}

#[test]
fn the_offsets_at_the_restore_point_and_at_each_later_hour_are_needed() {
    let copy = |minute| OffsetsId { topic_id: TOKEN, partition: 0, owner: 0, leader_epoch: 0, end_offset: minute };
    let copies = Vec::from_iter((0..200).map(|minute| (copy(minute), minute * 60_000)));
    let needed = |point_ms| Vec::from_iter(needed_offsets(&copies, point_ms).map(|it| it.end_offset));
    assert_eq!(needed(70 * 60_000 + 30_000), [70, 119, 179]);
    assert_eq!(needed(130 * 60_000 + 500), [129, 130, 179]);
    assert!(needed(200 * 60_000).is_empty());
}
