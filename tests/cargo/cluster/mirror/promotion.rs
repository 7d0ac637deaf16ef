//! What `promote`, `failover`, `rewind` and `verify` check, and what they report as missing.

use std::process::Command;

use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{FetchRequest, ListOffsetsRequest, MetadataRequest, ResponseError};
use jackdaw_test_support::Broker;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::requests::{self, text};
use serde_json::Value;

use super::following::setting;
use super::offsets::{source, wait_not_ready};
use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
use crate::numbered;

/// Runs `jackdaw mirror`, checks its exit code, and returns its output and its errors.
pub(super) fn run(target: &Broker, arguments: &str, code: i32) -> (String, String) {
    let line = format!("mirror {arguments} -b {}", target.address());
    let output = Command::new(binary()).args(line.split(' ')).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Makes ListOffsets return these bounds of the only partition.
fn report_bounds(proxy: &Proxy, start: i64, end: i64) {
    proxy.edit::<ListOffsetsRequest>(move |request, response| {
        let found = &mut response.topics[0].partitions[0];
        (found.error_code, found.offset) =
            (0, if request.topics[0].partitions[0].timestamp == -2 { start } else { end });
    });
}

#[test]
fn promote_compares_with_the_leader_of_the_highest_epoch() {
    let (source, target) = (source(), options().start());
    let (stale, elected) = (Proxy::to(source.address()), Proxy::to(source.address()));
    let servers = [&stale, &elected].map(|proxy| text(&proxy.address().to_string())).to_vec();
    target.alter(&create_request(stale.address(), "t").with_bootstrap_servers(Some(servers)));
    target.wait_end("t", 0, 10);
    elected.edit::<MetadataRequest>(|_, response| {
        response.topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| it.leader_epoch += 1);
    });
    report_bounds(&elected, 0, 15);
    wait_not_ready(&target, "ends at offset 10 here, and at 15 at the source");
}

#[test]
fn a_mirror_is_restarted_and_promoted_without_its_bootstrap_server() {
    let (source, mut target) = (source(), options().start());
    let (bootstrap, port) = (Proxy::to(source.address()), i32::from(source.port()));
    bootstrap.edit::<MetadataRequest>(move |_, response| response.brokers[0].port = port);
    target.create_mirror(bootstrap.address(), "t*");
    // The second topic shows that the poll which found the first one is complete.
    for topic in ["t1", "t2"] {
        requests::create_topic(&mut source.client(), topic, 1);
        target.wait_end(topic, 0, 0);
    }
    bootstrap.redirect(None);
    target.kill();
    requests::produce(&mut source.client(), "t", 0, &numbered(10, 5));
    target.start_again();
    target.wait_end("t", 0, 15);
    target.alter(&request("promote"));
}

#[test]
fn promote_rejects_a_partition_that_starts_above_the_source() {
    let (source, target) = (source(), options().start());
    requests::produce(&mut source.client(), "t", 0, &numbered(10, 5));
    requests::delete_records(&mut source.client(), "t", 0, 10);
    let proxy = Proxy::to(source.address());
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 15);
    report_bounds(&proxy, 4, 15);
    wait_not_ready(&target, "starts at offset 10 here, and at 4 at the source");
}

#[test]
fn promote_names_the_records_that_were_deleted_here_before_a_failback() {
    let (primary, standby) = (source(), options().start());
    standby.create_mirror(primary.address(), "t");
    standby.alter(&request("promote"));
    standby.wait_state("t", "stopped");
    requests::delete_records(&mut primary.client(), "t", 0, 4);
    primary.alter(&create_request(standby.address(), "t").with_failback(true));
    let (_, errors) = run(&primary, "promote old --quiet 0s --dry-run", 0);
    assert!(errors.contains("only the source has offsets 0 to 3 of partition 0"), "{errors}");
}

#[test]
fn a_matching_topic_is_not_auto_created_and_a_taken_name_prevents_the_promotion() {
    let (source, target) = (source(), options().start());
    target.create_mirror(source.address(), "t*");
    let named = ["taken", "other"].map(|name| MetadataRequestTopic::default().with_name(Some(requests::topic(name))));
    let metadata = MetadataRequest::default().with_topics(Some(named.to_vec())).with_allow_auto_topic_creation(true);
    let topics = target.until("the other topic", || {
        Some(target.client().call(9, &metadata).topics).filter(|it| it[1].error_code == 0)
    });
    assert_eq!(topics[0].error_code, ResponseError::UnknownTopicOrPartition.code());

    for broker in [&target, &source] {
        requests::create_topic(&mut broker.client(), "taken", 1);
    }
    target.alter(&request("promote").with_topics(vec![requests::topic("t")]));
    wait_not_ready(&target, "a local topic has its name");
    target.until("the skipped topic", || target.mirror()?.skipped_topics.pop());
    assert!(run(&target, "verify old", 3).1.contains("topic taken is not copied"));
    assert!(run(&target, "failover old --dry-run", 0).1.contains("topic taken: not copied"));
    run(&target, "alter old --topics t", 0);
    target.alter(&request("promote"));
}

#[test]
fn a_promoted_topic_has_the_latest_retention_of_the_source_whatever_the_local_defaults_are() {
    let (source, mut target) = (source(), options().start());
    requests::alter_topic(&mut source.client(), "t", &[("min.insync.replicas", "2"), ("retention.bytes", "9000")]);
    let created = target.create_mirror(source.address(), "t");
    target.wait_end("t", 0, 10);
    requests::alter_topic(&mut source.client(), "t", &[("retention.bytes", "-1")]);
    for response in [created, target.alter(&request("promote"))] {
        let warning = response.topics[0].error_message.as_deref().unwrap_or_default();
        assert!(warning.contains("min.insync.replicas is 2 at the source and 1 here"), "{response:?}");
    }
    target.stop();
    target.start_again_with(options().set("log.retention.hours", 1).set("log.cleanup.policy", "compact"));
    for name in ["retention.ms", "retention.bytes", "cleanup.policy"] {
        assert_eq!(setting(&target, "t", name), setting(&source, "t", name), "{name}");
    }
}

#[test]
fn failover_names_the_missing_offsets_and_rewind_fails_without_a_comparison() {
    let (source, target) = (source(), options().start());
    let proxy = Proxy::to(source.address());
    proxy.edit::<FetchRequest>(|_, response| {
        response.responses.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| it.high_watermark = 15);
    });
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 10);
    proxy.redirect(None);
    target.until("the partition's error", || target.mirror_topic("t")?.partitions.pop()?.error);
    assert!(run(&target, "rewind old --yes --timeout 0s", 1).1.contains("topic t was not compared"));

    let (output, errors) = run(&target, "failover old --yes --json", 0);
    assert!(errors.contains("t[0]: offsets 10 to 14") && errors.contains("whose output was not copied"), "{errors}");
    let entries: Value = serde_json::from_str(&output).unwrap();
    let loss = &entries[0]["losses"][0];
    assert!(loss["kind"] == "not_copied" && loss["start_offset"] == 10 && loss["end_offset"] == 15, "{loss}");
}

#[test]
fn verify_does_not_call_a_compacted_topic_equal_without_a_common_batch() {
    let (source, target) = (options().start(), options().start());
    requests::create_topic_with(&mut source.client(), "t", 1, &[("cleanup.policy", "compact")]);
    requests::produce(&mut source.client(), "t", 0, &numbered(0, 1).key("k"));
    target.create_mirror(source.address(), "t");
    target.wait_end("t", 0, 1);
    let compacted = Proxy::to(source.address());
    compacted.edit::<FetchRequest>(|_, response| response.responses[0].partitions[0].records = None);
    let (output, _) = run(&target, &format!("verify old --from {}", compacted.address()), 3);
    assert!(output.contains("not compared"), "{output}");
}
