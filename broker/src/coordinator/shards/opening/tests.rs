#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};

use bytes::Bytes;
use jackdaw_broker_core::group::classic::Join;
use jackdaw_broker_core::group::shard::Shard;
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::txn::TxnError;
use uuid::Uuid;

use crate::coordinator::shards::Cell;
use crate::coordinator::{Groups, Outcome};
use crate::testing::{PRINCIPAL, TestBroker};

/// A waker that records whether the old shard is still the group's shard when it releases a waiting request.
struct ReleaseProbe {
    groups: Arc<Groups>,
    parked_at: Arc<Cell<Shard>>,
    is_still_served_there: OnceLock<bool>,
}

impl Wake for ReleaseProbe {
    fn wake(self: Arc<Self>) {
        let served_at = self.groups.shards.cell("g").unwrap();
        let _ = self.is_still_served_there.set(Arc::ptr_eq(&served_at, &self.parked_at));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_is_stopped_before_its_successor_can_be_loaded() {
    let test = TestBroker::start(&[("group.initial.rebalance.delay.ms", "60000")]).await;
    test.create(CONSUMER_OFFSETS, 1, &[]);
    let groups = test.broker().groups.clone();
    let join = Join {
        token: groups.token(),
        member_id: "".into(),
        instance_id: None,
        client_id: "app".into(),
        client_host: "/127.0.0.1".into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        protocol_type: "any".into(),
        protocols: vec![("any".into(), Bytes::new())],
        fresh: Uuid::new_v4(),
        requires_known_id: false,
        can_skip_assignment: false,
    };
    let Outcome::Later(mut joined) = groups.join(PRINCIPAL, &"g".into(), join) else {
        panic!("it waits for other members")
    };
    let parked_at = groups.shards.cell("g").unwrap();
    let probe = Arc::new(ReleaseProbe { groups, parked_at, is_still_served_there: OnceLock::new() });
    let waker = Waker::from(probe.clone());
    assert!(joined.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());

    // The leader epoch increases by two, so another broker may have led in between, and the shard is replaced.
    let id = test.broker().topics.topic(CONSUMER_OFFSETS).unwrap().id();
    let raised = Record::LeaderEpochsRaised { id, epochs: vec![2] };
    test.broker().topics.change(|_| (vec![raised], ())).unwrap();
    assert_eq!(probe.is_still_served_there.get(), Some(&true));
}

/// A request that applied its own view of the partitions could overwrite a later one, and leave a partition without a coordinator.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_during_the_publication_of_a_coordinators_topic_changes_no_shard() {
    let test = TestBroker::start(&[]).await;
    let broker = test.broker();
    let ensure_open = || broker.transactions.ensure_open(&broker.topics, true);
    std::thread::scope(|scope| {
        // A publication reaches the group coordinator first, so this holds it back from the transaction coordinator.
        let held = broker.groups.following.lock();
        scope.spawn(|| test.create(TRANSACTION_STATE, 1, &[]));
        while broker.topics.topic(TRANSACTION_STATE).is_none() {
            std::thread::yield_now();
        }
        assert!(matches!(ensure_open(), Err(TxnError::NotAvailable(_))));
        assert_eq!(broker.transactions.topic_id(), None);
        drop(held);
    });
    assert_eq!(ensure_open(), Ok(()));
    assert_eq!(broker.transactions.coordinates("id"), Ok(()));
}
