//! Share groups that consume a mirror topic, and the copies of the source's share groups.

use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::{
    ApiVersionsRequest, DescribeShareGroupOffsetsRequest, GroupId, Request, ResponseError,
};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::share_consumer::{self, ACCEPT, ShareConsumer};
use jackdaw_test_support::{Broker, requests, share_group};

use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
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
    assert_eq!(ShareConsumer::new(mirror.client(), "g", "jobs").fetch(500), [(3, 7, 1)]);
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
    assert_eq!(consumer.fetch(500), [(3, 7, 1)]);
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
        assert_eq!(consumer.fetch(500)[0].0, first);
        assert_eq!(consumer.acknowledge(first, first.max(6), &[ACCEPT]), 0);
    }
}

/// A broker whose share state is quick to create.
fn start() -> Broker {
    options().set("share.coordinator.state.topic.num.partitions", 1).start()
}

/// A source with ten jobs, and the share group `g` with this start offset.
fn source_at(start_offset: i64) -> Broker {
    let source = start();
    requests::create_topic(&mut source.client(), "jobs", 1);
    for first in 0..10 {
        requests::produce(&mut source.client(), "jobs", 0, &numbered(first, 1));
    }
    reset(&source, "g", start_offset);
    source
}

fn reset(broker: &Broker, group: &str, offset: i64) {
    let client = &mut broker.client();
    requests::coordinator(client, group);
    let response = client.call(0, &share_group::alter_offsets(group, "jobs", &[offset]));
    assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0), "{response:?}");
}

fn start_offset(broker: &Broker, group: &str) -> Option<i64> {
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(GroupId(text(group))).with_topics(None);
    let response = broker.client().call(0, &DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]));
    Some(response.groups[0].topics.first()?.partitions.first()?.start_offset)
}

fn wait_start_offset(broker: &Broker, group: &str, offset: i64) {
    broker.until(&format!("{group} to start at {offset}"), || start_offset(broker, group).filter(|it| *it == offset));
}

/// Lets a member join the group, runs `work` with its session, and lets it leave.
fn as_member<T>(broker: &Broker, group: &str, work: impl FnOnce(&mut ShareConsumer) -> T) -> T {
    let (client, mut epoch) = (&mut broker.client(), 0);
    requests::coordinator(client, group);
    broker.wait_for("an assignment", || {
        let response = client.call(1, &share_group::heartbeat(group, "member", epoch, &["jobs"]));
        epoch = response.member_epoch;
        share_group::assigned(&response) == 1
    });
    let result = work(&mut ShareConsumer::new(broker.client(), group, "jobs"));
    assert_eq!(client.call(1, &share_group::heartbeat(group, "member", -1, &["jobs"])).error_code, 0);
    result
}

/// The first offset that a member of the group receives.
fn first_job(broker: &Broker, group: &str) -> Option<i64> {
    as_member(broker, group, |consumer| consumer.fetch(1).first().map(|range| range.0))
}

fn stop(mirror: &Broker, action: &str) {
    mirror.wait_end("jobs", 0, 10);
    mirror.alter(&request(action));
    mirror.wait_state("jobs", "stopped");
}

fn wait_skipped(mirror: &Broker, reason: &str) {
    mirror.until(reason, || mirror.mirror()?.skipped_groups.into_iter().find(|it| it.reason.contains(reason)));
}

#[test]
fn after_a_promotion_a_share_group_resumes_at_its_first_unfinished_record_and_a_new_one_at_the_end() {
    let (source, mirror) = (source_at(0), start());
    mirror.create_mirror(source.address(), "jobs");
    mirror.wait_end("jobs", 0, 10);
    as_member(&source, "g", |consumer| {
        assert_eq!(consumer.fetch(500), [(0, 9, 1)]);
        assert_eq!((consumer.acknowledge(0, 3, &[ACCEPT]), consumer.acknowledge(5, 9, &[ACCEPT])), (0, 0));
    });
    stop(&mirror, "promote");
    assert_eq!(first_job(&mirror, "g"), Some(4));
    as_member(&mirror, "new", |consumer| {
        mirror.until("a start offset", || {
            assert_eq!(consumer.poll(10).acquired_records, []);
            start_offset(&mirror, "new").filter(|offset| *offset >= 10)
        })
    });
}

#[test]
fn a_copied_start_offset_follows_the_source_across_a_restart_and_holds_after_a_failover() {
    let (mut source, mut mirror) = (source_at(4), start());
    mirror.create_mirror(source.address(), "jobs");
    wait_start_offset(&mirror, "g", 4);
    assert!(mirror.stop().success());
    reset(&source, "g", 2);
    mirror.start_again();
    wait_start_offset(&mirror, "g", 2);
    mirror.wait_end("jobs", 0, 10);
    source.kill();
    stop(&mirror, "failover");
    assert_eq!(first_job(&mirror, "g"), Some(2));
}

#[test]
fn a_start_offset_beyond_the_copied_records_skips_none_of_those_that_follow_the_failover() {
    let (mut source, mirror) = (source_at(15), start());
    mirror.create_mirror(source.address(), "jobs");
    wait_start_offset(&mirror, "g", 10);
    source.kill();
    stop(&mirror, "failover");
    let offset = requests::produce(&mut mirror.client(), "jobs", 0, &numbered(10, 1));
    assert!(first_job(&mirror, "g").is_some_and(|first| first <= offset));
}

#[test]
fn a_share_group_without_a_start_offset_at_the_source_starts_at_the_beginning_unless_it_has_a_setting() {
    let (source, mirror) = (source_at(-1), start());
    reset(&source, "tuned", -1);
    share_consumer::set(&mut mirror.client(), "tuned", "share.auto.offset.reset", "latest");
    mirror.create_mirror(source.address(), "jobs");
    stop(&mirror, "promote");
    assert_eq!(first_job(&mirror, "g"), Some(0));
    assert_eq!(start_offset(&mirror, "tuned"), None);
}

#[test]
fn a_share_group_starts_at_the_beginning_if_the_source_denies_or_lacks_the_request_for_its_start_offsets() {
    let deny = |proxy: &Proxy| {
        proxy.edit::<DescribeShareGroupOffsetsRequest>(|_, response| {
            response.groups[0].topics.clear();
            response.groups[0].error_code = ResponseError::GroupAuthorizationFailed.code();
        });
    };
    let lack = |proxy: &Proxy| {
        proxy.edit::<ApiVersionsRequest>(|_, response| {
            response.api_keys.retain(|api| api.api_key != DescribeShareGroupOffsetsRequest::KEY);
        });
    };
    for edit in [deny, lack] {
        let (source, mirror) = (source_at(4), start());
        let proxy = Proxy::to(source.address());
        edit(&proxy);
        mirror.create_mirror(proxy.address(), "jobs");
        stop(&mirror, "promote");
        assert_eq!(first_job(&mirror, "g"), Some(0));
    }
}

#[test]
fn a_local_reset_of_a_share_group_stays_until_the_source_changes_and_passes_it() {
    let (source, mut mirror) = (source_at(4), start());
    mirror.create_mirror(source.address(), "jobs");
    wait_start_offset(&mirror, "g", 4);
    reset(&mirror, "g", 1);
    assert!(mirror.stop().success());
    mirror.start_again();
    wait_skipped(&mirror, "jobs-0 is 1 here, and 4 at the source");
    reset(&source, "g", 6);
    wait_start_offset(&mirror, "g", 6);
    reset(&mirror, "g", 8);
    stop(&mirror, "promote");
    assert_eq!(first_job(&mirror, "g"), Some(8));
}

#[test]
fn a_share_group_with_local_members_keeps_its_partitions_and_gets_those_of_other_topics() {
    let (source, mirror) = (source_at(4), start());
    mirror.create_mirror(source.address(), "*");
    wait_start_offset(&mirror, "g", 4);
    as_member(&mirror, "g", |consumer| {
        reset(&source, "g", 6);
        requests::create_topic(&mut source.client(), "mails", 1);
        assert_eq!(source.client().call(0, &share_group::alter_offsets("g", "mails", &[0])).error_code, 0);
        let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(GroupId(text("g")));
        let describe = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group.with_topics(None)]);
        mirror.wait_for("a start offset in mails", || {
            let topics = mirror.client().call(0, &describe).groups.remove(0).topics;
            topics.iter().any(|it| it.topic_name.as_str() == "mails" && it.partitions[0].start_offset == 0)
        });
        assert_eq!(consumer.fetch(1), [(4, 4, 1)]);
    });
}

#[test]
fn a_failback_replaces_the_start_offsets_that_the_former_source_has_kept() {
    let (primary, standby) = (source_at(4), start());
    standby.create_mirror(primary.address(), "jobs");
    stop(&standby, "promote");
    reset(&standby, "g", 2);
    primary.alter(&create_request(standby.address(), "jobs").with_failback(true));
    primary.wait_end("jobs", 0, 11);
    primary.alter(&request("promote"));
    primary.wait_state("jobs", "stopped");
    assert_eq!(first_job(&primary, "g"), Some(2));
}

#[test]
fn a_local_consumer_group_with_the_name_of_a_share_group_does_not_prevent_the_promotion() {
    let (source, mirror) = (source_at(4), start());
    let client = &mut mirror.client();
    requests::create_topic(client, "local", 1);
    requests::coordinator(client, "g");
    assert_eq!(requests::commit(client, "g", "local", 0, ""), 0);
    mirror.create_mirror(source.address(), "jobs");
    wait_skipped(&mirror, "not a share group");
    stop(&mirror, "promote");
}
