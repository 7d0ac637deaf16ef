//! Mirrors in a stored data directory: a paused mirror with one topic that is still a copy, and one that has failed over.

use jackdaw_protocol::messages::describe_mirrors_response::DescribedMirror;
use jackdaw_protocol::messages::{AlterMirrorRequest, DescribeMirrorsRequest, ResponseError};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Broker, Client};

const TOPICS: [&str; 2] = ["copy-paused", "copy-stopped"];

fn alter(client: &mut Client, action: &str, request: AlterMirrorRequest) {
    let response = client.call(0, &request.with_name(text("old")).with_action(text(action)));
    assert_eq!(response.error_code, 0, "{response:?}");
}

fn describe(client: &mut Client) -> DescribedMirror {
    client.call(0, &DescribeMirrorsRequest::default()).mirrors.remove(0)
}

/// The first batch of a producer whose id the source and this cluster both have. Its timestamp never expires.
fn first_of_producer(value: &str, timestamp: i64) -> Batch {
    Batch::of([value]).producer(7, 0, 0).timestamp(timestamp)
}

pub(crate) fn write(broker: &Broker, timestamp: i64) {
    let (source, mut client) = (Broker::start(), broker.client());
    for name in TOPICS {
        let configs = [("retention.ms", "-1"), ("message.timestamp.after.max.ms", &i64::MAX.to_string())];
        requests::create_topic_with(&mut source.client(), name, 1, &configs);
        requests::produce(&mut source.client(), name, 0, &first_of_producer("mirrored", timestamp));
    }
    let create = AlterMirrorRequest::default().with_bootstrap_servers(Some(vec![text(&source.address().to_string())]));
    alter(&mut client, "create", create.with_topic_patterns(Some(vec![text("copy-*")])));
    broker.wait_for("the copies", || {
        describe(&mut client).topics.iter().flat_map(|it| &it.partitions).filter(|it| it.end_offset == 1).count() == 2
    });
    alter(&mut client, "failover", AlterMirrorRequest::default().with_topics(vec![topic(TOPICS[1])]));
    broker.wait_for("the failover", || describe(&mut client).topics[1].state.as_str() == "stopped");
    // A paused mirror does not connect to its source, whose port may be another program's by then.
    alter(&mut client, "pause", AlterMirrorRequest::default());
}

pub(crate) fn check(client: &mut Client, timestamp: i64) {
    let mirror = describe(client);
    let states: Vec<_> = mirror.topics.iter().map(|it| (it.name.as_str(), it.state.as_str())).collect();
    assert_eq!((mirror.state.as_str(), &states[..]), ("paused", &[(TOPICS[0], "paused"), (TOPICS[1], "stopped")][..]));
    for name in TOPICS {
        assert_eq!(requests::fetch(client, name, 0, 0)[0].text(), "mirrored");
    }
    let local = first_of_producer("local", timestamp);
    let rejected = requests::produce_bytes(client, TOPICS[0], 0, local.bytes());
    assert_eq!(rejected.error_code, ResponseError::PolicyViolation.code());
    assert_eq!(requests::produce(client, TOPICS[1], 0, &local), 2, "the reset batch has cleared the mirrored producer");
    assert!(requests::producer_id(client).0 >= 1 << 44);
}
