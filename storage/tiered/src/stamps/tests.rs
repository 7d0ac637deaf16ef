use std::time::Duration;

use bytes::Bytes;

use super::*;
use crate::mock::MockS3;

/// The test stops with the runner's timeout if the deletions never happen.
async fn wait_for_objects(s3: &MockS3, count: usize) {
    while s3.keys().len() > count {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn a_renewal_does_not_scan_the_delete_markers_of_earlier_stamps() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    let stamps = Stamps::of(&store, 1, Uuid::nil());
    // A listing visits these objects as it would visit their delete markers.
    (1..=500).for_each(|sequence| s3.set_object(&stamps.key(sequence), Some(Bytes::new())));
    assert_eq!(stamps.append(1000, 7).await, Ok(true));
    assert_eq!(stamps.latest(Some(1000)).await, Ok(Some(1000)));
    assert_eq!(s3.listed_entries(), 2);
}

#[tokio::test]
async fn the_latest_stamp_is_found_however_wrong_the_expectation_is() {
    let s3 = MockS3::start().unwrap();
    let directory = tempfile::tempdir().unwrap();
    for config in [s3.config(), crate::StoreConfig::new(format!("file://{}", directory.path().display()))] {
        let store = Store::open(&config).unwrap();
        let stamps = Stamps::of(&store, 1, Uuid::nil());
        assert_eq!(stamps.latest(Some(100)).await, Ok(None));
        assert_eq!(stamps.append(100, 7).await, Ok(true));
        for expected in [None, Some(50), Some(100), Some(101), Some(1000)] {
            assert_eq!(stamps.latest(expected).await, Ok(Some(100)), "{expected:?}");
        }
        assert_eq!(stamps.append(50, 7).await, Ok(false), "a copy of the cluster is ahead");
    }
}

#[tokio::test]
async fn stamps_whose_deletion_has_failed_for_long_are_deleted_later() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    let stamps = Stamps::of(&store, 1, Uuid::nil());
    (1..=30).for_each(|sequence| s3.set_object(&stamps.key(sequence), Some(Bytes::new())));
    for sequence in 31..=40 {
        let expected = (s3.keys().len() + 1).saturating_sub(DELETED_AT_ONCE).max(2);
        assert_eq!(stamps.append(sequence, 7).await, Ok(true));
        wait_for_objects(&s3, expected).await;
    }
    assert_eq!(s3.keys(), [stamps.key(39), stamps.key(40)]);
}
