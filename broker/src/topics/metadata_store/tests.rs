#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::panic::{AssertUnwindSafe, catch_unwind};

use jackdaw_broker_core::controller::testing::command;
use jackdaw_broker_core::metadata::catalog::{CreateTopic, CreateTopicError, PRODUCER_ID_BLOCK};
use uuid::Uuid;

use super::*;
use crate::testing::TestBroker;
use crate::topics::Topics;

/// Runs `changes` on threads that reach the command lock in this order, while it is held.
fn queued<T: Send>(topics: &Topics, changes: &[&(dyn Fn() -> T + Sync)]) -> Vec<T> {
    std::thread::scope(|scope| {
        let (held, mut threads) = (topics.store.lock(), Vec::new());
        for change in changes {
            threads.push(scope.spawn(change));
            while topics.store.commands.waiters() < threads.len() as u64 {
                std::thread::yield_now();
            }
        }
        drop(held);
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

fn create(topics: &Topics, name: &str) -> Result<(), CreateTopicError> {
    topics.create(&[CreateTopic::with_defaults(name)], false).remove(0).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_changes_share_a_commit_and_each_sees_the_earlier_ones() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    // The command that unfences the broker may still be in flight.
    drop(topics.store.lock());
    // The metadata log's end would also count the entries that the quorum writes for itself.
    let commits = || topics.quorum().stats().commits.read().count();
    let commits_before = commits();
    let first = topics.quorum().catalog().image().next_producer_id;
    let allocate = || topics.allocate_producer_ids().unwrap().start;
    let mut starts = queued(topics, &[&allocate as &(dyn Fn() -> i64 + Sync); 8]);
    starts.sort_unstable();
    assert_eq!(starts, Vec::from_iter((0..8).map(|block| first + block * PRODUCER_ID_BLOCK)));
    assert_eq!(topics.quorum().catalog().image().next_producer_id, first + 8 * PRODUCER_ID_BLOCK);
    assert_eq!(commits(), commits_before + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn topic_is_created_once_within_a_group() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let results = queued(topics, &[&|| create(topics, "a"), &|| create(topics, "a"), &|| create(topics, "b")]);
    assert!(matches!(results[..], [Ok(()), Err(CreateTopicError::AlreadyExists { .. }), Ok(())]), "{results:?}");
    assert!(topics.topic("a").is_some() && topics.topic("b").is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn change_that_does_not_apply_fails_alone() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let remove_unknown =
        || topics.store.change(|_| (vec![Record::TopicRemoved { id: Uuid::from_u128(9) }], ())).is_ok();
    let results = queued(topics, &[&|| create(topics, "a").is_ok(), &remove_unknown, &|| create(topics, "b").is_ok()]);
    assert_eq!(results, [true, false, true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_group_fails_every_result_that_was_decided_on_its_state() {
    let test = TestBroker::start(&[]).await;
    let (topics, quorum) = (&test.broker().topics, test.broker().topics.quorum());
    // As another controller would, this commits a change that the group has not seen.
    let overtake = |_: &Catalog| {
        let record = quorum.catalog().allocate_producer_ids(9).0;
        quorum.as_voter().unwrap().propose_blocking(command(quorum.version(), &[record])).unwrap();
        (Vec::new(), ())
    };
    let is_not_changed = || matches!(create(topics, "a"), Err(CreateTopicError::Storage(_)));
    let results = queued(topics, &[&is_not_changed, &is_not_changed, &|| topics.store.change(overtake).is_err()]);
    assert_eq!(results, [true; 3]);
    assert!(topics.topic("a").is_none() && create(topics, "a").is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn panic_in_a_later_change_fails_the_group_instead_of_blocking_it() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let panics = || catch_unwind(AssertUnwindSafe(|| topics.store.change::<()>(|_| panic!("a bug")))).is_err();
    assert_eq!(queued(topics, &[&|| topics.allocate_producer_ids().is_err(), &panics]), [true; 2]);
    assert!(topics.allocate_producer_ids().is_ok() && topics.store.oldest_command().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn change_that_is_committed_alone_follows_the_group_before_it() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let configure = || {
        topics.command(|writer| {
            let (id, configs) =
                (writer.catalog.image().topic("a").unwrap().id, [("retention.ms".into(), "7".into())].into());
            topics.store.commit(writer, vec![Record::TopicConfigsChanged { id, configs }])
        })
    };
    assert_eq!(queued(topics, &[&|| create(topics, "a").is_ok(), &|| configure().is_ok()]), [true; 2]);
    assert_eq!(topics.image().topic("a").unwrap().configs["retention.ms"], "7");
}

#[tokio::test(flavor = "multi_thread")]
async fn decision_that_keeps_its_state_sees_no_uncommitted_change() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let is_committed = |catalog: &Catalog| (Vec::new(), catalog.image().version == topics.quorum().version());
    let (grouped, committed) =
        (|| topics.store.change(is_committed).unwrap(), || topics.store.change_committed(is_committed).unwrap());
    assert_eq!(queued(topics, &[&|| create(topics, "a").is_ok(), &grouped, &committed]), [true, false, true]);
}
