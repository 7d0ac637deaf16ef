//! Chains of mirrors, and a former source that follows its mirror.

use jackdaw_protocol::messages::FetchRequest;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, DATA_LOSS, requests};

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
    assert_eq!(kept, ["shared", "shared", "forgotten", "forgotten"], "{DATA_LOSS}");
    a.alter(&request("rewind"));
    produce(&b, "later");

    let expected = batches_from(&mut b.client(), 0);
    for mirror in [&a, &c] {
        mirror.wait_end(TOPIC, 0, 7);
        assert_eq!(batches_from(&mut mirror.client(), 0), expected, "{DATA_LOSS}");
    }
    assert_eq!(offsets.try_iter().min(), Some(2), "the shared records are not copied again");
    assert_eq!(requests::topic_id(&mut a.client(), TOPIC).topic_id, id);
}
