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
fn few_copies_of_offsets_are_kept_and_one_is_close_to_each_later_restore_point() {
    const MINUTE: i64 = 60_000;
    const WEEK: i64 = 7 * 24 * 60;
    let copy = |minute| OffsetsId { topic_id: TOKEN, partition: 0, owner: 0, leader_epoch: 0, end_offset: minute };
    let mut kept = Vec::new();
    for minute in 0..=WEEK {
        kept.push((copy(minute), minute * MINUTE));
        if minute % 60 == 0 {
            let needed = Vec::from_iter(needed_offsets(&kept, 10 * MINUTE + 500));
            kept.retain(|(id, _)| needed.contains(id) || *id == copy(minute));
        }
    }
    assert_eq!([kept[0].0, kept[1].0], [copy(9), copy(10)]);
    assert!(kept.len() < 200, "{}", kept.len());
    for point in 10..WEEK {
        let before = kept.iter().rfind(|(id, _)| id.end_offset <= point).unwrap().0.end_offset;
        assert!(point - before <= (WEEK - point) / AGE_PER_GAP + 1, "{point} goes back to {before}");
    }
    assert_eq!(needed_offsets(&kept, (WEEK + 1) * MINUTE).count(), 0);
}
