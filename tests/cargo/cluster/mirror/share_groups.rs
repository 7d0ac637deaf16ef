//! Share groups that consume a mirror topic.

use jackdaw_test_support::share_consumer::{self, ACCEPT, ShareConsumer};
use jackdaw_test_support::{DATA_LOSS, requests, share_group};

use super::proxy::Proxy;
use super::support::{Destination, options, request};
use crate::numbered;
use crate::share_fetch::{hide_histories, lose_unsynced_records, truncate};

#[test]
fn a_share_group_gets_the_records_that_replace_those_of_a_rewind() {
    let mut source = options().start();
    let mirror = options().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut source.client(), "jobs", 1);
    let proxy = Proxy::to(source.address());
    mirror.create_mirror(proxy.address(), "jobs");
    lose_unsynced_records(&mut source, |_| {
        mirror.wait_end("jobs", 0, 6);
        mirror.wait_for("share state", || share_consumer::try_initialize(&mut mirror.client(), "g", "jobs", 1, 0));
        let mut consumer = ShareConsumer::new(mirror.client(), "g", "jobs");
        assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
        assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
    });
    assert_eq!(requests::produce(&mut source.client(), "jobs", 0, &numbered(6, 5)), 3);
    proxy.redirect(Some(source.address()));
    mirror.wait_state("jobs", "failed");
    mirror.alter(&request("rewind"));
    mirror.wait_end("jobs", 0, 8);
    assert_eq!(ShareConsumer::new(mirror.client(), "g", "jobs").fetch(500), [(3, 7, 1)], "{DATA_LOSS}");
}

#[test]
fn a_share_group_gets_once_the_records_that_replace_those_that_both_clusters_lost() {
    let mut source = options().start();
    let mut mirror =
        options().set("share.coordinator.state.topic.num.partitions", 1).set("log.write.caching", true).start();
    requests::create_topic(&mut source.client(), "jobs", 1);
    let proxy = Proxy::to(source.address());
    mirror.create_mirror(proxy.address(), "jobs");
    lose_unsynced_records(&mut source, |_| {
        mirror.wait_end("jobs", 0, 6);
        mirror.wait_for("share state", || share_consumer::try_initialize(&mut mirror.client(), "g", "jobs", 1, 0));
        let mut consumer = ShareConsumer::new(mirror.client(), "g", "jobs");
        assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
        assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
        mirror.kill();
    });
    truncate(&mirror, requests::fetched(&source.client().call(12, &requests::fetch_request("jobs", 0, 0, 0, 0))).len());
    assert_eq!(requests::produce(&mut source.client(), "jobs", 0, &numbered(6, 5)), 3);
    proxy.redirect(Some(source.address()));
    mirror.start_again();
    mirror.wait_end("jobs", 0, 8);
    let mut consumer = ShareConsumer::new(mirror.client(), "g", "jobs");
    assert_eq!(consumer.fetch(500), [(3, 7, 1)], "{DATA_LOSS}");
    assert_eq!(consumer.acknowledge(3, 7, &[ACCEPT]), 0);

    // The source begins an epoch while the share partition stays loaded.
    assert!(source.stop().success());
    source.start_again();
    proxy.redirect(Some(source.address()));
    for offset in 8..10 {
        requests::produce(&mut source.client(), "jobs", 0, &numbered(0, 1));
        mirror.wait_end("jobs", 0, offset + 1);
        assert_eq!(consumer.fetch(500), [(offset, offset, 1)]);
        assert_eq!(consumer.acknowledge(offset, offset, &[ACCEPT]), 0);
    }
    requests::produce(&mut source.client(), "jobs", 0, &numbered(0, 1));
    assert!(mirror.stop().success());
    mirror.start_again();
    mirror.wait_end("jobs", 0, 11);
    assert_eq!(ShareConsumer::new(mirror.client(), "g", "jobs").fetch(500), [(10, 10, 1)]);
}

#[test]
fn state_of_an_earlier_release_is_rewound_only_for_a_later_crash_of_the_mirror() {
    let mut source = options().start();
    let mut mirror =
        options().set("share.coordinator.state.topic.num.partitions", 1).set("log.write.caching", true).start();
    requests::create_topic(&mut source.client(), "jobs", 1);
    let proxy = Proxy::to(source.address());
    mirror.create_mirror(proxy.address(), "jobs");
    lose_unsynced_records(&mut source, |_| {
        mirror.wait_end("jobs", 0, 6);
        mirror.wait_for("share state", || share_consumer::try_initialize(&mut mirror.client(), "g", "jobs", 1, 0));
        let mut consumer = ShareConsumer::new(mirror.client(), "g", "jobs");
        assert_eq!(consumer.fetch(500), [(0, 5, 1)]);
        assert_eq!(consumer.acknowledge(0, 5, &[ACCEPT]), 0);
        mirror.kill();
    });
    truncate(&mirror, requests::fetched(&source.client().call(12, &requests::fetch_request("jobs", 0, 0, 0, 0))).len());
    assert_eq!(requests::produce(&mut source.client(), "jobs", 0, &numbered(6, 5)), 3);
    proxy.redirect(Some(source.address()));
    mirror.start_again();
    for first in [3, 7] {
        assert!(mirror.stop().success());
        hide_histories(&mirror);
        mirror.start_again();
        mirror.wait_end("jobs", 0, 8);
        let mut consumer = ShareConsumer::new(mirror.client(), "g", "jobs");
        assert_eq!(consumer.fetch(500)[0].0, first, "{DATA_LOSS}");
        assert_eq!(consumer.acknowledge(first, first.max(6), &[ACCEPT]), 0);
    }
}

#[test]
fn a_mirror_announces_that_a_share_group_of_the_source_would_skip_records() {
    let source = options().set("share.coordinator.state.topic.num.partitions", 1).start();
    let (mirror, mut client) = (options().start(), source.client());
    requests::create_topic(&mut client, "jobs", 1);
    requests::coordinator(&mut client, "g");
    assert_eq!(client.call(0, &share_group::alter_offsets("g", "jobs", &[0])).error_code, 0);
    mirror.create_mirror(source.address(), "jobs");
    let reason = mirror.until("a skipped group", || mirror.mirror()?.skipped_groups.pop()).reason;
    assert!(reason.contains("skips the copied records") && reason.contains("group reset"), "{reason:?}");
}
