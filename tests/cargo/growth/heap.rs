//! The memory of a burst returns to the system.

use jackdaw_test_support::messages::DeleteGroupsRequest;
use jackdaw_test_support::{Options, requests};

#[test]
fn memory_returns_after_a_burst() {
    let broker = Options::new().set("offset.metadata.max.bytes", 30_000).set("offsets.topic.num.partitions", 1).start();
    let anonymous_kib = || -> i64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
        status.split_once("RssAnon:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    };
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 1);
    requests::coordinator(&mut client, "group");
    let (before, metadata) = (anonymous_kib(), "m".repeat(30_000));
    for n in 0..1_000 {
        broker.wait_for("a commit", || requests::commit(&mut client, &format!("group-{n}"), "t", 0, &metadata) == 0);
    }
    let burst = anonymous_kib() - before;
    assert!(burst > 20_000, "the burst took only {burst} KiB");
    // What stays is spread over the heap, so the allocator cannot shrink it at its end.
    let most = (0..1_000).filter(|n| n % 50 != 49).map(|n| requests::text(&format!("group-{n}")).into());
    let deleted = client.call(2, &DeleteGroupsRequest::default().with_groups_names(most.collect()));
    assert!(deleted.results.iter().all(|group| group.error_code == 0));
    broker.wait_for("half of the memory to return", || {
        // The coordinator keeps deleted offsets until a later write finds their deletion acknowledged.
        requests::commit(&mut client, "group", "t", 0, "") == 0 && anonymous_kib() - before < burst / 2
    });
}
