use std::io::Cursor;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::join_all;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_storage::AbortedTxn;
use jackdaw_storage::inspect::EpochStart;

use super::{Records, Remote, View};
use crate::error::{Error, Result};
use crate::layout::names::{Kind, ObjectId, PartitionId};
use crate::layout::segment::SegmentRef;
use crate::layout::tests::{PARTITION, batch, entry, new_segment};
use crate::layout::writer::NewSegment;
use crate::mock::{Fault, MockS3, Op};
use crate::store::{Store, StoreConfig};

const MIB: usize = 1 << 20;

/// A remote log in a mock bucket.
struct Fixture {
    s3: MockS3,
    writer: Remote,
    manifest: Option<ObjectId>,
    end_offset: i64,
}

impl Fixture {
    fn new() -> Fixture {
        let s3 = MockS3::start().unwrap();
        let writer = Remote::new(Store::open(&s3.config()).unwrap(), MIB);
        Fixture { s3, writer, manifest: None, end_offset: 0 }
    }

    /// A reader with an empty cache.
    fn reader(&self, cache_bytes: usize) -> Remote {
        Remote::new(self.writer.store().clone(), cache_bytes)
    }

    fn view(&self, start_offset: i64) -> View {
        View { partition: PARTITION, manifest: self.manifest.unwrap(), start_offset }
    }

    async fn commit(&mut self, new: NewSegment, data: Vec<u8>) -> SegmentRef {
        let id = ObjectId::new(0, 2, 1);
        let segment = self.writer.upload(PARTITION, id, new, Cursor::new(data)).await.unwrap();
        self.writer.publish(PARTITION, self.manifest, id, 0, &[segment]).await.unwrap();
        (self.manifest, self.end_offset) = (Some(id), segment.end_offset);
        segment
    }

    /// Adds an object of `count` batches with one record of `len` bytes each, and returns the batches.
    async fn append(&mut self, count: i64, len: usize) -> Vec<u8> {
        let (base, end) = (self.end_offset, self.end_offset + count);
        let data = batches(base..end, len);
        self.commit(new_segment(base, end, &data), data.clone()).await;
        data
    }
}

fn batches(offsets: std::ops::Range<i64>, len: usize) -> Vec<u8> {
    offsets.map(|offset| batch(offset, &[offset], len)).collect::<Vec<_>>().concat()
}

async fn until(mut condition: impl FnMut() -> bool) {
    let poll = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), poll).await.unwrap();
}

/// Retries a read until the cache has forgotten an earlier failure.
async fn read_after_healing(remote: &Remote, view: View, offset: i64) -> Records {
    for _ in 0..3000 {
        match remote.read(view, offset, MIB, true).await {
            Ok(records) => return records,
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    panic!("the read still fails");
}

async fn read_all(remote: &Remote, view: View, end_offset: i64) -> Result<Vec<u8>> {
    let (mut all, mut offset) = (Vec::new(), view.start_offset);
    while offset < end_offset {
        let records = remote.read(view, offset, MIB, true).await?;
        all.extend_from_slice(&records.bytes);
        offset = records.next_offset;
    }
    Ok(all)
}

#[tokio::test]
async fn a_multipart_object_in_a_directory_reads_back_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(&StoreConfig::new(format!("file://{}", directory.path().display()))).unwrap();
    let (remote, id, data) = (Remote::new(store, 16 * MIB), ObjectId::new(0, 0, 1), batches(0..60, 300_000));
    let new = new_segment(0, 60, &data);
    let segment = remote.upload(PARTITION, id, new.clone(), Cursor::new(data.clone())).await.unwrap();
    remote.publish(PARTITION, None, id, 0, &[segment]).await.unwrap();
    let view = View { partition: PARTITION, manifest: id, start_offset: 0 };
    assert!(read_all(&remote, view, 60).await.unwrap() == data);
    assert_eq!(remote.end_state(PARTITION, &segment).await, Ok(new.state));
    remote.verify(PARTITION, &segment, true).await.unwrap();
}

#[tokio::test]
async fn a_read_returns_whole_batches_within_its_limit_with_their_aborted_transactions() {
    let mut log = Fixture::new();
    let parts = [batch(0, &[1, 1], 10), batch(2, &[1, 1], 10), batch(4, &[1, 1], 10)];
    let (data, len) = (parts.concat(), parts[0].len());
    let txn =
        |first_offset, last_offset| AbortedTxn { producer_id: 1, first_offset, last_offset, last_stable_offset: 0 };
    let aborted = vec![txn(0, 1), txn(2, 50), txn(4, 5)];
    log.commit(NewSegment { aborted, ..new_segment(0, 6, &data) }, data).await;
    let (remote, view) = (log.reader(MIB), log.view(1));

    let records = remote.read(view, 3, 2 * len - 1, false).await.unwrap();
    assert_eq!((records.bytes, records.next_offset, records.aborted), (parts[1].clone(), 4, vec![txn(2, 50)]));
    let cached =
        |max_bytes, at_least_one| remote.read(view, 1, max_bytes, at_least_one).now_or_never().unwrap().unwrap();
    assert_eq!((cached(1, false).bytes.len(), cached(1, false).next_offset), (0, 1));
    assert_eq!((cached(0, true).next_offset, cached(usize::MAX, true).next_offset), (2, 6));
    for outside in [0, 6] {
        assert!(matches!(remote.read(view, outside, MIB, true).await, Err(Error::Invalid(_))));
    }
}

#[tokio::test]
async fn reads_cross_gaps_in_the_offsets() {
    let mut log = Fixture::new();
    let (first, second) = (batches(0..1, 10), batches(25..26, 10));
    log.commit(new_segment(0, 10, &first), first.clone()).await;
    log.commit(new_segment(10, 20, &[]), Vec::new()).await;
    log.commit(new_segment(20, 30, &second), second.clone()).await;
    assert_eq!(read_all(&log.reader(MIB), log.view(0), 30).await.unwrap(), [first, second].concat());
}

#[tokio::test]
async fn lookups_by_time_equal_a_scan_of_all_records() {
    let mut log = Fixture::new();
    let objects: [&[&[i64]]; 3] = [&[&[90, 10], &[30, 20]], &[&[40, 60, 50]], &[&[60], &[5, 55]]];
    for object in objects {
        let (mut data, base, mut end) = (Vec::new(), log.end_offset, log.end_offset);
        for timestamps in object {
            let mut builder = BatchBuilder::new(Codec::Gzip).base_offset(end).leader_epoch(2);
            timestamps.iter().for_each(|&timestamp| builder.push(timestamp, None, Some(b"v"), &[]));
            data.extend_from_slice(&builder.build());
            end += timestamps.len() as i64;
        }
        log.commit(new_segment(base, end, &data), data).await;
    }
    let all: Vec<(i64, i64)> = (0..).zip(objects.concat().concat()).collect();
    let remote = log.reader(MIB);
    let pair =
        |found: Result<Option<jackdaw_storage::TimestampOffset>>| found.unwrap().map(|f| (f.offset, f.timestamp));
    for start in 0..=all.len() {
        let (view, live) = (log.view(start as i64), &all[start..]);
        for timestamp in [0, 10, 11, 45, 55, 60, 61, 90, 91] {
            let expected = live.iter().find(|record| record.1 >= timestamp).copied();
            assert_eq!(pair(remote.offset_for_timestamp(view, timestamp).await), expected, "{start} {timestamp}");
        }
        let newest = live.iter().rev().max_by_key(|record| record.1).copied();
        assert_eq!(pair(remote.max_timestamp(view).await), newest, "{start}");
        assert_eq!(pair(remote.first_record_from(view, 0).await), live.first().copied());
    }
}

#[tokio::test]
async fn a_long_history_is_paged_and_expires_by_objects() {
    let mut log = Fixture::new();
    let data = log.append(1, 10).await;
    let (first, second) = (ObjectId::new(0, 2, 2), ObjectId::new(0, 2, 3));
    let added: Vec<_> = (1..600).map(|n| entry(n, n + 1)).collect();
    let manifest = log.writer.publish(PARTITION, log.manifest, first, 0, &added).await.unwrap();
    assert_eq!((manifest.pages.len(), manifest.tail.len()), (2, 88));
    let (remote, view) = (log.reader(MIB), View { manifest: first, ..log.view(0) });
    assert_eq!(remote.read(view, 0, MIB, true).await.unwrap().bytes, data);
    assert_eq!(remote.segments(View { start_offset: 1, ..view }).await.unwrap(), added);
    assert_eq!(remote.segments_page(View { start_offset: 250, ..view }).await.unwrap().len(), 6);

    let puts = log.s3.requests(Op::Put);
    let manifest = log.writer.publish(PARTITION, Some(first), second, 300, &[entry(600, 601)]).await.unwrap();
    assert_eq!((manifest.base_offset(), manifest.bytes(), log.s3.requests(Op::Put)), (Some(300), 3010, puts + 1));
    let view = View { manifest: second, start_offset: 300, ..view };
    assert_eq!(remote.reachable(view).await.unwrap().len(), 1 + 1 + 301);
    assert_eq!(remote.reachable(View { start_offset: 600, ..view }).await.unwrap().len(), 2);
}

#[tokio::test]
async fn an_upload_that_hangs_fails_at_its_deadline() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&StoreConfig { timeout: Duration::from_millis(200), ..s3.config() }).unwrap();
    let (remote, data) = (Remote::new(store, MIB), batches(0..1, 10));
    s3.inject(Op::Put, "", Fault::Hang);
    let upload = remote.upload(PARTITION, ObjectId::new(0, 0, 1), new_segment(0, 1, &data), Cursor::new(data));
    assert!(matches!(upload.await, Err(Error::Unavailable { .. })));
    let stats = remote.store().stats();
    assert!(stats.errors == 1 && stats.last_error.as_ref().unwrap().contains("timed out"), "{stats:?}");
}

#[tokio::test]
async fn a_failed_multipart_upload_leaves_nothing_behind() {
    let log = Fixture::new();
    let mut data = batches(0..18, MIB);
    *data.last_mut().unwrap() ^= 1;
    let upload = log.writer.upload(PARTITION, ObjectId::new(0, 0, 1), new_segment(0, 18, &data), Cursor::new(data));
    assert!(matches!(upload.await, Err(Error::Invalid(_))));
    assert_eq!((log.s3.requests(Op::Delete), log.s3.open_uploads(), log.s3.keys().len()), (1, 0, 0));
    assert_eq!(log.writer.upload_memory.available_permits(), super::upload::MEMORY_BYTES);
}

#[tokio::test]
async fn corrupt_and_missing_objects_fail_reads_until_they_are_intact_again() {
    let mut log = Fixture::new();
    let data = log.append(10, 100).await;
    let view = log.view(0);
    let segment = log.writer.segments(view).await.unwrap()[0];
    let cases = [".manifest", ".segment", "block"].map(|target| [(target, Fault::Corrupt), (target, Fault::Missing)]);
    for (target, fault) in cases.concat() {
        let remote = log.reader(MIB);
        if target == "block" {
            remote.aborted(PARTITION, &segment).await.unwrap();
        }
        log.s3.inject(Op::Get, if target == "block" { ".segment" } else { target }, fault);
        let errors = remote.store().stats().errors;
        let error = remote.read(view, 0, MIB, true).await.unwrap_err();
        assert!(matches!(
            (fault, &error),
            (Fault::Corrupt, Error::Corrupt { .. }) | (Fault::Missing, Error::NotFound { .. })
        ));
        assert_eq!(remote.store().stats().errors, errors + 1, "{target}: {error}");
        log.s3.heal();
        assert_eq!(read_after_healing(&remote, view, 0).await.bytes, data);
    }

    let key = PARTITION.key(Kind::Segment, segment.id);
    let mut object = log.s3.object(&key).unwrap().to_vec();
    object[0] ^= 1;
    log.s3.set_object(&key, Some(object.into()));
    log.writer.verify(PARTITION, &segment, false).await.unwrap();
    assert!(matches!(log.writer.verify(PARTITION, &segment, true).await, Err(Error::Corrupt { .. })));
}

#[tokio::test]
async fn readers_of_one_block_share_one_download_which_outlives_them() {
    let mut log = Fixture::new();
    log.append(100, 1000).await;
    let (remote, view) = (log.reader(4 * MIB), log.view(0));
    // Each poll is dropped at once, and yet the manifest, the index and the block are downloaded once each.
    until(|| remote.read(view, 0, 1, true).now_or_never().is_some()).await;
    assert_eq!(log.s3.requests(Op::Get), 3);

    let remote = log.reader(4 * MIB);
    let reads = join_all((0..100).map(|offset| remote.read(view, offset, MIB, true))).await;
    assert!(reads.iter().all(Result::is_ok));
    assert_eq!((log.s3.requests(Op::Get), remote.cache_stats().misses), (6, 1));
}

#[tokio::test]
async fn a_sequential_reader_gets_large_requests_ahead_across_objects() {
    let mut log = Fixture::new();
    let data = [log.append(30, 1_000_000).await, log.append(30, 1_000_000).await].concat();
    let remote = log.reader(64 * MIB);
    assert!(read_all(&remote, log.view(0), 60).await.unwrap() == data);
    let (gets, stats) = (log.s3.requests(Op::Get), remote.store().stats());
    assert!(gets <= 24, "{gets} requests for 60 blocks");
    assert!(stats.bytes_read < data.len() as u64 + 10_000, "no block is downloaded twice: {stats:?}");

    // The blocks of the second object arrive although the reader stops before it.
    let remote = log.reader(64 * MIB);
    read_all(&remote, log.view(27), 29).await.unwrap();
    until(|| remote.read(log.view(0), 28, 0, false).now_or_never().is_some() && remote.cache_stats().used > 5_000_000)
        .await;
}

#[tokio::test]
async fn parallel_reads_of_many_partitions_stay_within_the_cache() {
    let log = Fixture::new();
    let data = batches(0..1, 100_000);
    let id = ObjectId::new(0, 0, 1);
    let segment = log.writer.upload(PARTITION, id, new_segment(0, 1, &data), Cursor::new(data.clone())).await.unwrap();
    log.writer.publish(PARTITION, None, id, 0, &[segment]).await.unwrap();
    let partitions = (100..300).map(|partition| PartitionId { partition, ..PARTITION });
    let views: Vec<_> = partitions.map(|partition| View { partition, manifest: id, start_offset: 0 }).collect();
    for (view, kind) in views.iter().flat_map(|view| [(view, Kind::Segment), (view, Kind::Manifest)]) {
        log.s3.set_object(&view.partition.key(kind, id), log.s3.object(&PARTITION.key(kind, id)));
    }

    // Seven blocks fit. While responses hold them, no other download begins.
    let remote = log.reader(MIB);
    let mut held: Vec<Bytes> = Vec::new();
    for view in &views[..7] {
        held.push(remote.read(*view, 0, MIB, true).await.unwrap().bytes);
    }
    let others = join_all(views[7..].iter().map(|view| async {
        assert!(remote.read(*view, 0, MIB, true).await.unwrap().bytes == data);
        assert!(remote.cache_stats().used <= MIB as u64);
    }));
    let release = async {
        until(|| log.s3.requests(Op::Get) >= 2 * 200 + 7).await;
        assert_eq!(remote.cache_stats().misses, 7);
        assert!(remote.read(views[0], 0, MIB, true).await.is_ok(), "cached blocks need no budget");
        held.truncate(4);
    };
    tokio::join!(others, release);
    assert_eq!(remote.cache_stats().misses, 200);
}

#[tokio::test]
async fn a_batch_larger_than_the_cache_can_be_read() {
    let mut log = Fixture::new();
    let data = log.append(3, 2 * MIB).await;
    assert!(read_all(&log.reader(MIB), log.view(0), 3).await.unwrap() == data);
}

#[tokio::test]
async fn nothing_is_published_into_the_directory_under_a_lost_mount() {
    let directory = tempfile::tempdir().unwrap();
    let (root, away) = (directory.path().join("mount"), directory.path().join("away"));
    let remote = Remote::new(Store::open(&StoreConfig::new(format!("file://{}", root.display()))).unwrap(), MIB);
    let commit = async |previous: Option<ObjectId>, offset: i64| {
        let (id, data) = (ObjectId::new(0, 0, 1), batches(offset..offset + 1, 10));
        let segment = remote.upload(PARTITION, id, new_segment(offset, offset + 1, &data), Cursor::new(data)).await?;
        remote.publish(PARTITION, previous, id, 0, &[segment]).await.map(|_| id)
    };
    crate::owner::take_over(remote.store(), 0, uuid::Uuid::new_v4()).await.unwrap();
    crate::owner::confirm_mounted(remote.store(), 1).await.unwrap();
    let first = commit(None, 0).await.unwrap();

    #[expect(clippy::disallowed_methods, reason = "this stands for the loss of the mount")]
    std::fs::rename(&root, &away).unwrap();
    assert!(commit(Some(first), 1).await.unwrap_err().to_string().contains("mounted"));
    assert!(crate::owner::confirm_mounted(remote.store(), 1).await.is_err());
}

#[tokio::test]
async fn a_rebuild_accepts_a_repeated_upload_but_not_other_records_at_the_same_offsets() {
    let mut log = Fixture::new();
    log.append(5, 10).await;
    log.append(5, 10).await;
    for (len, expected) in [(10, Some(2)), (11, None)] {
        let data = batches(0..5, len);
        let (id, new) = (ObjectId::new(0, 2, 1), new_segment(0, 5, &data));
        log.writer.upload(PARTITION, id, new, Cursor::new(data)).await.unwrap();
        let rebuilt = log.writer.rebuild_segments(log.view(0), 10).await.unwrap();
        assert_eq!(rebuilt.as_ref().map(Vec::len), expected);
    }
}

#[tokio::test]
async fn a_rebuild_does_not_replace_a_lost_object_with_that_of_the_cluster_before_a_restore() {
    for (restored_end, expected) in [(10, Some(3)), (5, None)] {
        let mut log = Fixture::new();
        log.append(5, 10).await;
        log.append(5, 10).await;
        let (id, data) = (ObjectId::new(1, 9, 3), batches(10..15, 10));
        let mut new = new_segment(10, 15, &data);
        new.state.epochs.push(EpochStart { epoch: 9, start_offset: restored_end });
        log.writer.upload(PARTITION, id, new, Cursor::new(data)).await.unwrap();
        let view = View { manifest: id, ..log.view(0) };
        assert_eq!(log.writer.rebuild_segments(view, 15).await.unwrap().as_ref().map(Vec::len), expected);
        assert_eq!(log.writer.rebuild_segments(view, 10).await, Ok(None));
    }
}
