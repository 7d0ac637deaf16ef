//! Chains of mirrors, and a former source that follows its mirror.

use jackdaw_protocol::messages::FetchRequest;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, requests};

use super::proxy::Proxy;
use super::scripted::{TOPIC, batches_from};
use super::support::{Destination, create_request, options, request};

fn produce(broker: &Broker, value: &str) -> i64 {
    requests::produce(&mut broker.client(), TOPIC, 0, &Batch::of([value; 2]))
}

#[test]
fn the_end_of_a_chain_continues_when_its_middle_is_promoted_and_the_first_cluster_follows_after_a_rewind() {
    let [a, b, c] = [(); 3].map(|()| options().start());
    requests::create_topic(&mut a.client(), TOPIC, 1);
    let id = requests::topic_id(&mut a.client(), TOPIC).topic_id;
    produce(&a, "shared");
    b.create_mirror(a.address(), TOPIC);
    c.create_mirror(b.address(), TOPIC);
    c.wait_end(TOPIC, 0, 2);

    b.alter(&request("promote"));
    b.wait_state(TOPIC, "stopped");
    produce(&a, "forgotten");
    assert_eq!(produce(&b, "new"), 3, "the reset batch has offset 2");
    c.wait_end(TOPIC, 0, 5);

    let (proxy, (fetched, offsets)) = (Proxy::to(b.address()), std::sync::mpsc::channel());
    proxy.edit::<FetchRequest>(move |request, _| {
        for partition in request.topics.iter().flat_map(|topic| &topic.partitions) {
            let _ = fetched.send(partition.fetch_offset);
        }
    });
    a.alter(&create_request(proxy.address(), TOPIC).with_failback(true));
    assert_eq!(a.wait_state(TOPIC, "failed").cause.as_deref(), Some("diverged"));
    let kept = requests::texts(&mut a.client(), TOPIC, 0);
    assert_eq!(kept, ["shared", "shared", "forgotten", "forgotten"]);
    a.alter(&request("rewind"));
    produce(&b, "later");

    let expected = batches_from(&mut b.client(), 0);
    for mirror in [&a, &c] {
        mirror.wait_end(TOPIC, 0, 7);
        assert_eq!(batches_from(&mut mirror.client(), 0), expected);
    }
    assert_eq!(offsets.try_iter().min(), Some(2), "the shared records are not copied again");
    assert_eq!(requests::topic_id(&mut a.client(), TOPIC).topic_id, id);
}

#[test]
fn a_failback_does_not_keep_a_key_whose_tombstone_the_standby_has_removed() {
    let (primary, standby) = (options().start(), options().set("log.cleaner.backoff.ms", 20).start());
    let configs = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ];
    requests::create_topic_with(&mut primary.client(), TOPIC, 1, &configs);
    requests::produce(&mut primary.client(), TOPIC, 0, &Batch::of(["value"]).key("deleted"));
    standby.create_mirror(primary.address(), TOPIC);
    standby.wait_end(TOPIC, 0, 1);
    standby.alter(&request("failover"));
    standby.wait_state(TOPIC, "stopped");

    let has_key = |broker: &Broker| {
        batches_from(&mut broker.client(), 0).iter().any(|batch| batch.windows(7).any(|bytes| bytes == b"deleted"))
    };
    let (client, mut last) = (&mut standby.client(), 0);
    requests::produce(client, TOPIC, 0, &Batch::tombstone("deleted"));
    standby.wait_for("the removal of the tombstone", || {
        last = requests::produce(client, TOPIC, 0, &Batch::of(["value"]).key("kept"));
        !has_key(&standby)
    });

    primary.alter(&create_request(standby.address(), TOPIC).with_failback(true));
    assert_eq!(primary.wait_state(TOPIC, "failed").cause.as_deref(), Some("tombstones_expired"));
    primary.alter(&request("rewind"));
    primary.wait_end(TOPIC, 0, last + 1);
    assert!(!has_key(&primary));
}
