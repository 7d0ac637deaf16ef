#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test puts a file in the way")]

use jackdaw_broker_core::metadata::catalog::AddPartitions;

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_could_not_be_made_is_tried_again_though_the_metadata_stay_as_they_are() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let (broker, in_the_way) = (test.broker().clone(), test.data_dir().join("t-1"));
    std::fs::write(&in_the_way, "").unwrap();
    let two = AddPartitions { topic: "t".to_owned(), count: 2, assignments: None };
    broker.topics.add_partitions(&[two], false).remove(0).unwrap_err();
    std::fs::remove_file(&in_the_way).unwrap();
    let an_hour_at_once = move || {
        let hasty = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        hasty.block_on(async { tokio::time::timeout(Duration::from_secs(3600), make_missing_logs(broker)).await })
    };
    tokio::task::spawn_blocking(an_hour_at_once).await.unwrap().unwrap_err();
    assert!(test.broker().topics.partition("t", 1).is_some());
}
