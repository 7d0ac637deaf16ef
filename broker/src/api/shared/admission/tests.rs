#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc;
use std::time::Duration;

use bytes::BytesMut;
use futures_util::future::join_all;
use jackdaw_protocol::messages::create_topics_request::CreatableTopic;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{CreateTopicsRequest, FindCoordinatorRequest, MetadataRequest, StrBytes};

use super::*;
use crate::api::shared::local_dispatch::{self, Begun};
use crate::api::{Handler, find};
use crate::testing::{TestBroker, topic};

fn begin<H: Handler>(test: &TestBroker, version: i16, request: &H) -> Begun {
    assert!(find(H::KEY).unwrap().is_exclusive, "later requests must not overtake one that waits for a permit");
    let mut body = BytesMut::new();
    request.encode(&mut body, version).unwrap();
    local_dispatch::begin(&Context { api_key: H::KEY, ..test.context(version) }, H::KEY, body.freeze()).unwrap()
}

fn metadata(name: &str) -> MetadataRequest {
    let topics = vec![MetadataRequestTopic::default().with_name(Some(topic(name)))];
    MetadataRequest::default().with_allow_auto_topic_creation(true).with_topics(Some(topics))
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_the_permits_wait_for_the_command_lock_without_a_thread() {
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    test.create("old", 1, &[]);
    let topics = test.broker().topics.clone();
    let ((locks, locked), (unlock, unlocked)) = (mpsc::channel(), mpsc::channel::<()>());
    let command = std::thread::spawn(move || {
        topics.change(|_| (Vec::new(), locks.send(()).map(|()| unlocked.recv_timeout(Duration::from_secs(20)))))
    });
    locked.recv().unwrap();
    let topics = &test.broker().topics;
    let permits = [Caller::Admin, Caller::AutoCreation].map(|caller| {
        let permits = topics.store().permits(caller);
        permits.try_acquire_many(permits.available_permits() as u32).unwrap()
    });
    // All on this thread, which none of them may block.
    let mut waiting: Vec<_> = (0..20).map(|at| begin(&test, 9, &metadata(&format!("t{at}")))).collect();
    let created = CreatableTopic::default().with_name(topic("new")).with_num_partitions(1).with_replication_factor(1);
    waiting.push(begin(&test, 7, &CreateTopicsRequest::default().with_topics(vec![created])));
    waiting.push(begin(&test, 3, &FindCoordinatorRequest::default().with_key(StrBytes::from_static_str("g"))));
    assert_eq!(test.serve(9, metadata("old")).await.topics[0].error_code, 0, "it creates nothing, so needs no permit");
    assert!(!command.is_finished() && topics.image().topics().len() == 1);
    drop((unlock, permits));
    assert!(join_all(waiting.into_iter().map(Begun::finish)).await.iter().all(Result::is_ok));
    assert_eq!(topics.image().topics().len(), 23);
}
