#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

use jackdaw_broker_core::group::consumer::{Heartbeat, TopicFilter};

use crate::testing::{TestBroker, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_regular_expression_does_not_delay_the_assignment_of_another_group() {
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    let (broker, groups) = (test.broker(), &test.broker().groups);
    test.create("t", 1, &[]);
    tokio::task::block_in_place(|| groups.ensure_open(&broker.topics, true)).unwrap();

    // The resolution blocks in its topic filter until `resume` is dropped.
    let (resume, resumed) = mpsc::channel::<()>();
    let (resumed, is_resolving) = (std::cell::Cell::new(Some(resumed)), Arc::new(AtomicBool::new(false)));
    let filter = || -> TopicFilter {
        let (resumed, is_resolving) = (resumed.take().unwrap(), is_resolving.clone());
        Box::new(move |_| {
            is_resolving.store(true, Ordering::Relaxed);
            resumed.recv().is_err()
        })
    };
    let slow = Heartbeat { member_id: "a", regex: Some("t"), ..Heartbeat::default() };
    drop(groups.member_step("app", "slow", |shard, step| shard.consumer_heartbeat("slow", &slow, &filter, step)));
    until("the resolution starts", || is_resolving.load(Ordering::Relaxed)).await;

    // So many subscriptions are assigned outside the lock.
    let names: Vec<String> = (0..6000).map(|index| format!("missing-{index}")).chain(["t".to_owned()]).collect();
    let topics = Heartbeat::subscription(names.iter().map(String::as_str)).unwrap();
    let large = Heartbeat { member_id: "b", topics: Some(topics), ..Heartbeat::default() };
    until("the large group is assigned", || {
        let mut assignment = None;
        drop(groups.member_step("app", "large", |shard, step| {
            assignment = shard.consumer_heartbeat("large", &large, &filter, step)?.assignment;
            Ok(())
        }));
        assignment.is_some_and(|assignment| !assignment.is_empty())
    })
    .await;
    drop(resume);
}
