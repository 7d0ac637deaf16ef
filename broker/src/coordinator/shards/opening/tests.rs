#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};

use bytes::Bytes;
use jackdaw_broker_core::group::classic::Join;
use jackdaw_broker_core::group::shard::Shard;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::record::Record;
use uuid::Uuid;

use crate::coordinator::shards::Cell;
use crate::coordinator::{Groups, Outcome};
use crate::testing::{PRINCIPAL, TestBroker};

/// Looks who serves the group at the moment when the machine lets its requests go.
struct LetGo {
    groups: Arc<Groups>,
    parked_at: Arc<Cell<Shard>>,
    is_still_served_there: OnceLock<bool>,
}

impl Wake for LetGo {
    fn wake(self: Arc<Self>) {
        let served_at = self.groups.shards.cell("g").unwrap();
        let _ = self.is_still_served_there.set(Arc::ptr_eq(&served_at, &self.parked_at));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_has_ended_before_the_next_one_of_its_partition_can_be_read() {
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
    let let_go = Arc::new(LetGo { groups, parked_at, is_still_served_there: OnceLock::new() });
    let waker = Waker::from(let_go.clone());
    assert!(joined.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());

    // Another broker may have led in the epoch between.
    let id = test.broker().topics.topic(CONSUMER_OFFSETS).unwrap().id();
    let raised = Record::LeaderEpochsRaised { id, epochs: vec![2] };
    test.broker().topics.change(|_| (vec![raised], ())).unwrap();
    assert_eq!(let_go.is_still_served_there.get(), Some(&true));
}
