use std::time::Duration;

use bytes::Bytes;

use super::*;
use crate::SegmentRef;
use crate::layout::tests::entry;
use crate::mock::{Fault, MockS3, Op};

const PARTITION: PartitionId = PartitionId::tiered(Uuid::from_u128(7), 0);
const TOKEN: Uuid = Uuid::from_u128(1);
/// The metadata that the tests scan with.
const AS_OF: CheckpointId = CheckpointId { owner: 1, version: 10 };
const LIVE: Committed = Committed::Partition { leader_epoch: 5, generation: 3, view: None };

struct Bucket {
    s3: MockS3,
    remote: Remote,
}

impl Bucket {
    fn new() -> Bucket {
        let s3 = MockS3::start().unwrap();
        let remote = Remote::new(Store::open(&s3.config()).unwrap(), 8 << 20);
        Bucket { s3, remote }
    }

    fn segment(&self, owner: u32, leader_epoch: i32, generation: u64) -> String {
        let key = PARTITION.key(Kind::Segment, ObjectId::new(owner, leader_epoch, generation));
        self.s3.set_object(&key, Some(Bytes::from_static(b"records")));
        key
    }

    async fn checkpoint(&self, version: u64) -> String {
        let id = CheckpointId { version, ..AS_OF };
        owner::claim(self.remote.store(), AS_OF.owner, TOKEN).await.unwrap().unwrap();
        id.put(self.remote.store(), b"metadata").await.unwrap();
        id.key()
    }

    async fn scan(&self, committed: Committed) -> Scan {
        self.scan_after(None, committed).await
    }

    async fn scan_after(&self, previous: Option<&Scan>, committed: Committed) -> Scan {
        let inventory = Inventory::take(self.remote.store()).await.unwrap();
        inventory.scan(&self.remote, AS_OF, None, previous, |_| committed).await.unwrap()
    }

    async fn sweep(&self, committed: Committed) -> Swept {
        let (first, mut second) = (self.scan(committed).await, self.scan(committed).await);
        first.sweep(self.remote.store(), TOKEN, &mut second).await.unwrap()
    }

    /// Commits `count` objects of one record each, in a generation each. Returns their keys and the view.
    async fn history(&self, count: i64) -> (Vec<String>, View) {
        let segment = |offset: i64| SegmentRef { id: ObjectId::new(1, 5, offset as u64), ..entry(offset, offset + 1) };
        let segments: Vec<_> = (0..count).map(segment).collect();
        let keys: Vec<_> = segments.iter().map(|segment| PARTITION.key(Kind::Segment, segment.id)).collect();
        keys.iter().for_each(|key| self.s3.set_object(key, Some(Bytes::new())));
        let manifest = ObjectId::new(1, 5, count as u64);
        self.remote.publish(PARTITION, None, manifest, 0, &segments).await.unwrap();
        (keys, View { partition: PARTITION, manifest, start_offset: 0 })
    }

    /// Scans with an empty cache, and counts the downloads.
    async fn cold_scan(&mut self, previous: Option<&Scan>, view: View) -> (Scan, u64) {
        self.remote = Remote::new(self.remote.store().clone(), 8 << 20);
        let committed = Committed::Partition { leader_epoch: 5, generation: u64::MAX, view: Some(view) };
        let before = self.s3.requests(Op::Get);
        (self.scan_after(previous, committed).await, self.s3.requests(Op::Get) - before)
    }

    fn has(&self, key: &str) -> bool {
        self.s3.object(key).is_some()
    }
}

#[tokio::test]
async fn the_upload_of_a_deposed_leader_is_deleted_and_one_in_flight_is_kept() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    // An earlier leader epoch, a generation that another commit has taken, and an earlier owner.
    let garbage = [bucket.segment(1, 4, 4), bucket.segment(1, 5, 3), bucket.segment(0, 9, 9)];
    let in_flight = [bucket.segment(1, 5, 4), bucket.segment(1, 6, 4)];
    assert_eq!(bucket.sweep(LIVE).await, Swept::Deleted(3));
    assert!(!garbage.iter().any(|key| bucket.has(key)));
    assert!(in_flight.iter().all(|key| bucket.has(key)));
}

#[tokio::test]
async fn objects_stay_until_a_checkpoint_without_them_is_in_the_bucket() {
    let bucket = Bucket::new();
    let (old, segment) = (bucket.checkpoint(9).await, bucket.segment(1, 5, 1));
    assert_eq!(bucket.sweep(Committed::Deleted).await, Swept::NoCheckpoint);
    assert!(bucket.has(&old) && bucket.has(&segment));

    let new = bucket.checkpoint(10).await;
    assert_eq!(bucket.sweep(Committed::Deleted).await, Swept::Deleted(2));
    assert!(bucket.has(&new) && !bucket.has(&old) && !bucket.has(&segment));
}

#[tokio::test]
async fn a_fenced_owner_deletes_nothing() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    let segment = bucket.segment(1, 5, 1);
    owner::take_over(bucket.remote.store(), 1, Uuid::from_u128(2)).await.unwrap();
    assert_eq!(bucket.sweep(Committed::Deleted).await, Swept::Fenced(Fenced::Restored(2)));
    assert!(bucket.has(&segment));
}

#[tokio::test]
async fn a_partition_whose_manifest_is_missing_keeps_all_objects() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    let segment = bucket.segment(1, 5, 1);
    let view = Some(View { partition: PARTITION, manifest: ObjectId::new(1, 5, 3), start_offset: 0 });
    let committed = Committed::Partition { leader_epoch: 5, generation: 3, view };
    assert!(matches!(bucket.scan(committed).await.unreadable, Some(Error::NotFound { .. })));
    assert_eq!(bucket.sweep(committed).await, Swept::Deleted(0));
    assert!(bucket.has(&segment));
}

#[tokio::test]
async fn a_repeated_upload_is_kept_for_a_rebuild_while_the_manifest_is_only_cached() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    let (_, view) = bucket.history(3).await;
    let committed = Committed::Partition { leader_epoch: 5, generation: 3, view: Some(view) };
    let repeated = bucket.segment(1, 5, 1);
    bucket.s3.inject(Op::Get, ".manifest", Fault::Missing);
    assert_eq!(bucket.sweep(committed).await, Swept::Deleted(0));
    bucket.s3.heal();
    assert_eq!(bucket.sweep(committed).await, Swept::Deleted(1));
    assert!(!bucket.has(&repeated));
}

#[tokio::test]
async fn foreign_objects_and_those_of_an_unknown_partition_are_kept() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    bucket.segment(1, 0, 1);
    assert_eq!(bucket.sweep(Committed::Unknown).await, Swept::Deleted(0));

    let foreign = format!("{}/0/notes.txt", topic_dir(PARTITION.topic_id));
    bucket.s3.set_object(&foreign, Some(Bytes::from_static(b"notes")));
    assert_eq!(bucket.sweep(Committed::Deleted).await, Swept::Deleted(1));
    assert!(bucket.has(&foreign));
}

#[tokio::test]
async fn every_round_deletes_its_share_of_a_backlog() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    for _ in 0..3 * MAX_MARKED {
        bucket.segment(1, 5, 1);
    }
    let mut previous = bucket.scan(Committed::Deleted).await;
    assert_eq!(previous.backlog(), 2 * MAX_MARKED);
    for _ in 0..3 {
        let mut scan = bucket.scan_after(Some(&previous), Committed::Deleted).await;
        assert_eq!(previous.sweep(bucket.remote.store(), TOKEN, &mut scan).await.unwrap(), Swept::Deleted(MAX_MARKED));
        previous = scan;
    }
}

#[tokio::test]
async fn older_checkpoints_stay_while_the_newest_is_corrupt() {
    let bucket = Bucket::new();
    let (old, new) = (bucket.checkpoint(9).await, bucket.checkpoint(10).await);
    bucket.s3.set_object(&new, Some(Bytes::from_static(b"not a checkpoint at all")));
    let (first, mut second) = (bucket.scan(LIVE).await, bucket.scan(LIVE).await);
    assert!(first.sweep(bucket.remote.store(), TOKEN, &mut second).await.is_err());
    assert!(bucket.has(&old));
}

#[tokio::test]
async fn a_takeover_during_the_deletion_of_checkpoints_saves_their_objects() {
    let bucket = Bucket::new();
    let (old, segment) = (bucket.checkpoint(9).await, bucket.segment(1, 5, 1));
    bucket.checkpoint(10).await;
    bucket.s3.inject(Op::Delete, &old, Fault::Slow(Duration::from_millis(500)));
    let take_over = async {
        while bucket.s3.faults_applied() == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        bucket.s3.set_object("owners/0000000002", Some(Bytes::new()));
    };
    let (swept, ()) = tokio::join!(bucket.sweep(Committed::Deleted), take_over);
    assert_eq!(swept, Swept::Fenced(Fenced::Restored(2)));
    assert!(bucket.has(&segment));
}

fn marked(scan: &Scan) -> Vec<String> {
    scan.garbage.iter().cloned().map(Garbage::key).collect()
}

#[tokio::test]
async fn a_scan_downloads_only_the_pages_that_may_have_new_garbage() {
    let mut bucket = Bucket::new();
    let (keys, view) = bucket.history(4 * 256 + 1).await;
    let (scan, downloads) = bucket.cold_scan(None, view).await;
    assert_eq!((marked(&scan), downloads), (vec![], 5));
    let (scan, downloads) = bucket.cold_scan(Some(&scan), view).await;
    assert_eq!((marked(&scan), downloads), (vec![], 0));

    let view = View { start_offset: 1, ..view };
    let (scan, downloads) = bucket.cold_scan(Some(&scan), view).await;
    assert_eq!((marked(&scan), downloads), (vec![keys[0].clone()], 2));
    let orphan = bucket.segment(1, 5, 600);
    let (scan, downloads) = bucket.cold_scan(Some(&scan), view).await;
    assert_eq!((marked(&scan), downloads), (vec![keys[0].clone(), orphan], 3));
}

#[tokio::test]
async fn a_failed_request_does_not_discard_the_garbage_of_other_partitions() {
    let bucket = Bucket::new();
    bucket.segment(1, 5, 1);
    let other = PartitionId { partition: 1, ..PARTITION }.key(Kind::Segment, ObjectId::new(1, 5, 1));
    bucket.s3.set_object(&other, Some(Bytes::new()));
    bucket.s3.inject(Op::Get, ".manifest", Fault::Throttle);
    let view = View { partition: PARTITION, manifest: ObjectId::new(1, 5, 3), start_offset: 0 };
    let committed =
        |id| Committed::Partition { leader_epoch: 5, generation: 3, view: (id == PARTITION).then_some(view) };
    let inventory = Inventory::take(bucket.remote.store()).await.unwrap();
    let scan = inventory.scan(&bucket.remote, AS_OF, None, None, committed).await.unwrap();
    assert_eq!(marked(&scan), [other]);
    assert!(matches!(scan.unreadable, Some(Error::Unavailable { .. })));
}

#[tokio::test]
async fn a_repeated_upload_is_kept_while_the_committed_object_is_missing() {
    let bucket = Bucket::new();
    bucket.checkpoint(10).await;
    let (keys, view) = bucket.history(3).await;
    let committed = Committed::Partition { leader_epoch: 5, generation: 3, view: Some(view) };
    bucket.segment(1, 5, 1);
    bucket.s3.set_object(&keys[1], None);
    assert_eq!(bucket.sweep(committed).await, Swept::Deleted(0));
    bucket.s3.set_object(&keys[1], Some(Bytes::new()));
    assert_eq!(bucket.sweep(committed).await, Swept::Deleted(1));
}
