#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{LogConfig, LogDir, LogDirOptions};
use uuid::Uuid;

use super::*;
use crate::testing;

/// No task runs the steps here, so the test sees every state that a client could.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_that_lost_its_log_start_offset_serves_nothing_until_it_has_that_of_the_head() {
    let (temp, clock, id) = (tempfile::tempdir().unwrap(), Arc::new(Clock::new()), Uuid::from_u128(7));
    let dir = Arc::new(LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap());
    let log = dir.create("t", id, 0, LogConfig::default()).unwrap();
    let handle = testing::dir_handle(dir, clock.clone());
    let partition = Partition::new(
        "t".into(),
        id,
        0,
        log,
        Arc::new(Config::default().topic_defaults),
        handle.clone(),
        Arc::default(),
    );
    let view = View::new(&Config { node_id: 1, ..Config::default() }, clock);
    let mut builder = BatchBuilder::new(Codec::None);
    for _ in 0..8 {
        builder.push(1, None, Some("value".as_bytes()), &[]);
    }
    partition.append(testing::from_client(&[Batch::check(builder.build()).unwrap()]), None, 1, &mut Vec::new());

    let replica = partition.tiered_replica();
    replica.set_head(&view, Some(&Head { log_start: 5, end: 5, ..Head::default() }));
    testing::update_role(
        &partition,
        &view,
        &PartitionImage { leader: 1, leader_epoch: 1, ..PartitionImage::new([1].into()) },
    );
    while partition.check_replica(1).is_err() {
        replica.run_step(&view, &replica.next_step().unwrap(), None, 1).unwrap();
    }
    handle.stop();
    assert!(partition.is_leader());
    assert_eq!((partition.log().log_start_offset(), partition.log().log_end_offset()), (5, 8));
}
