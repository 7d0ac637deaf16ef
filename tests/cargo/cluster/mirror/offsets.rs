//! The copy of group offsets, and the checks of a promotion.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use jackdaw_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use jackdaw_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use jackdaw_protocol::messages::{
    AddOffsetsToTxnRequest, AlterMirrorResponse, DeleteGroupsRequest, DescribeGroupsRequest, EndTxnRequest,
    FetchRequest, FindCoordinatorRequest, GroupId, InitProducerIdRequest, ListGroupsRequest, OffsetCommitRequest,
    OffsetDeleteRequest, OffsetFetchRequest, OffsetForLeaderEpochRequest, ResponseError, TransactionalId,
    TxnOffsetCommitRequest,
};
use jackdaw_protocol::records::Header;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, Cluster, batch, transactions};

use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
use crate::{expected, numbered};

/// A broker whose topic `t` has ten records.
pub(super) fn source() -> Broker {
    let source = options().set(transactions::UNVERIFIED.0, transactions::UNVERIFIED.1).start();
    requests::create_topic(&mut source.client(), "t", 1);
    requests::produce(&mut source.client(), "t", 0, &numbered(0, 10));
    source
}

pub(super) fn commit(address: SocketAddr, group: &str, offset: i64, leader_epoch: i32) {
    let client = &mut Client::connect(address);
    requests::coordinator(client, group);
    let partition = OffsetCommitRequestPartition::default()
        .with_committed_offset(offset)
        .with_committed_leader_epoch(leader_epoch)
        .with_committed_metadata(Some(text("note")));
    let topic = OffsetCommitRequestTopic::default().with_name(requests::topic("t")).with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default().with_group_id(GroupId(text(group))).with_topics(vec![topic]);
    assert_eq!(client.call(7, &request).topics[0].partitions[0].error_code, 0);
}

/// Leaves an offset in an open transaction, and returns the request that commits it.
fn commit_in_transaction(broker: &Broker, group: &str, offset: i64) -> EndTxnRequest {
    let (client, id) = (&mut broker.client(), TransactionalId(text(group)));
    requests::coordinator(client, group);
    let init =
        InitProducerIdRequest::default().with_transactional_id(Some(id.clone())).with_transaction_timeout_ms(600_000);
    let producer = broker.until("a producer id", || {
        client.call(3, &FindCoordinatorRequest::default().with_key(id.0.clone()).with_key_type(1));
        Some(client.call(2, &init)).filter(|it| it.error_code == 0)
    });
    let add = AddOffsetsToTxnRequest::default().with_transactional_id(id.clone()).with_group_id(GroupId(text(group)));
    assert_eq!(client.call(3, &add.with_producer_id(producer.producer_id)).error_code, 0);
    let partition = TxnOffsetCommitRequestPartition::default()
        .with_committed_offset(offset)
        .with_committed_metadata(Some(text("note")));
    let topic = TxnOffsetCommitRequestTopic::default().with_name(requests::topic("t")).with_partitions(vec![partition]);
    let pending = TxnOffsetCommitRequest::default()
        .with_transactional_id(id.clone())
        .with_group_id(GroupId(text(group)))
        .with_producer_id(producer.producer_id)
        .with_topics(vec![topic]);
    assert_eq!(client.call(3, &pending).topics[0].partitions[0].error_code, 0);
    EndTxnRequest::default().with_transactional_id(id).with_producer_id(producer.producer_id).with_committed(true)
}

/// The group's offset in `t-0` with its leader epoch, from whichever broker coordinates it.
pub(super) fn committed(target: &impl Destination, group: &str) -> Option<(i64, i32)> {
    let request = OffsetFetchRequest::default().with_group_id(GroupId(text(group))).with_topics(None);
    let partition =
        target.clients().into_iter().find_map(|mut client| client.call(7, &request).topics.pop()?.partitions.pop())?;
    assert_eq!(partition.metadata.as_deref(), Some("note"));
    Some((partition.committed_offset, partition.committed_leader_epoch))
}

pub(super) fn wait_committed(target: &impl Destination, group: &str, offset: i64) {
    target.until(&format!("{group} to be at {offset}"), || committed(target, group).filter(|it| it.0 == offset));
}

fn leader_epoch(broker: &Broker) -> i32 {
    requests::topic_id(&mut broker.client(), "t").partitions[0].leader_epoch
}

/// Waits until a promotion is rejected, with a retriable error, for this reason.
pub(super) fn wait_not_ready(target: &Broker, reason: &str) {
    let has_reason =
        |response: &AlterMirrorResponse| response.error_message.as_ref().is_some_and(|it| it.contains(reason));
    let response = target.until(reason, || {
        let response = target.try_alter(&request("promote"));
        assert_ne!(response.error_code, 0, "promoted despite: {reason}");
        Some(response).filter(has_reason)
    });
    assert!(ResponseError::try_from_code(response.error_code).unwrap().is_retriable(), "{response:?}");
}

#[test]
fn a_group_resumes_at_the_offset_and_epoch_that_it_committed_at_the_source() {
    let (mut source, target) = (source(), options().start());
    source.stop();
    source.start_again();
    requests::produce(&mut source.client(), "t", 0, &numbered(10, 10));
    let (epoch, proxy) = (leader_epoch(&source), Proxy::to(source.address()));
    assert!(epoch > 0);
    proxy.act_as_kafka_2_8();
    commit(source.address(), "app", 12, epoch);
    target.create_mirror(proxy.address(), "t");
    wait_committed(&target, "app", 12);

    // The promotion does not depend on the next periodic copy.
    commit(source.address(), "app", 15, epoch);
    commit(source.address(), "late", 20, epoch);
    target.alter(&request("promote"));
    assert_eq!((committed(&target, "app"), committed(&target, "late")), (Some((15, epoch)), Some((20, epoch))));

    // A consumer waits for metadata with at least that epoch, and validates its position before it fetches.
    target.wait_state("t", "stopped");
    let current = leader_epoch(&target);
    assert!(current >= epoch);
    let partition = OffsetForLeaderPartition::default().with_current_leader_epoch(current).with_leader_epoch(epoch);
    let topic = OffsetForLeaderTopic::default().with_topic(requests::topic("t")).with_partitions(vec![partition]);
    let response = target.client().call(4, &OffsetForLeaderEpochRequest::default().with_topics(vec![topic]));
    let end = &response.topics[0].partitions[0];
    assert_eq!((end.error_code, end.leader_epoch, end.end_offset), (0, epoch, 20));
}

#[test]
fn a_source_that_is_200_ms_away_is_copied_and_promoted() {
    let (source, target) = (source(), options().start());
    let proxy = Proxy::to(source.address());
    proxy.delay(Duration::from_millis(200));
    commit(source.address(), "app", 5, -1);
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 10);
    assert_eq!(requests::texts(&mut target.client(), "t", 0), expected(10));
    commit(source.address(), "app", 7, -1);
    target.alter(&request("promote"));
    assert_eq!(committed(&target, "app"), Some((7, -1)));
}

#[test]
fn commits_of_a_group_that_has_moved_stay_while_others_follow_a_reset() {
    let (source, target) = (source(), options().start());
    commit(source.address(), "moved", 5, -1);
    commit(source.address(), "reset", 99, 0);
    target.create_mirror(source.address(), "t");
    wait_committed(&target, "moved", 5);
    wait_committed(&target, "reset", 10);
    assert_eq!(committed(&target, "reset"), Some((10, -1)), "an offset beyond the end is limited to it");

    commit(target.address(), "moved", 8, -1);
    commit(source.address(), "reset", 2, -1);
    wait_committed(&target, "reset", 2);
    let skipped = target.until("a skipped group", || target.mirror()?.skipped_groups.pop());
    assert_eq!(skipped.name.as_str(), "moved");
    target.alter(&request("promote"));
    assert_eq!(committed(&target, "moved"), Some((8, -1)));
}

#[test]
fn promote_waits_for_records_transactions_and_offsets_and_reports_a_late_producer() {
    let (source, target) = (source(), options().start());
    let (client, proxy) = (&mut source.client(), Proxy::to(source.address()));
    commit(source.address(), "app", 5, -1);
    proxy.edit::<FetchRequest>(|_, response| response.error_code = ResponseError::UnknownServerError.code());
    target.create_mirror(proxy.address(), "t");
    wait_not_ready(&target, "ends at offset 0 here, and at 10 at the source");

    assert_eq!(transactions::write(client, "t", 7, 0, "open"), 0);
    proxy.restore::<FetchRequest>();
    wait_not_ready(&target, "open transaction at the source, from offset 10");

    let (is_unstable, address) = (Arc::new(AtomicBool::new(true)), source.address());
    let flag = is_unstable.clone();
    proxy.edit::<OffsetFetchRequest>(move |request, response| {
        match (request.require_stable, flag.load(Ordering::SeqCst)) {
            (true, true) => {
                response.groups[0].topics[0].partitions[0].error_code = ResponseError::UnstableOffsetCommit.code()
            }
            // This is after the check of the records, and before the stop.
            (true, false) => _ = requests::produce(&mut Client::connect(address), "t", 0, &numbered(0, 1)),
            (false, _) => {}
        }
    });
    assert_eq!(transactions::end(client, "t", 7, true), 0);
    wait_not_ready(&target, "a transaction with its offsets is open");

    is_unstable.store(false, Ordering::SeqCst);
    let response = target.try_alter(&request("promote"));
    assert_ne!(response.error_code, 0);
    assert!(response.topics[0].error_message.as_ref().unwrap().contains("ended at offset 12, and now at 13"));
    assert_eq!(target.until("the cause", || target.mirror_topic("t")?.cause).as_str(), "source_moved");
    target.wait_state("t", "stopped");
}

#[test]
fn offsets_and_topics_follow_after_the_controller_is_killed_and_any_broker_promotes() {
    let (source, mut target) = (source(), Cluster::start(3));
    let groups = ["a", "b", "c"];
    groups.iter().for_each(|group| commit(source.address(), group, 3, -1));

    target.create_mirror(source.address(), "t*");
    groups.iter().for_each(|group| wait_committed(&target, group, 3));

    let controller = target.controller();
    target.kill(controller);
    groups.iter().for_each(|group| commit(source.address(), group, 6, -1));
    target.start_node(controller);
    requests::create_topic(&mut source.client(), "t2", 1);
    target.wait_end("t2", 0, 0);
    groups.iter().for_each(|group| wait_committed(&target, group, 6));

    groups.iter().for_each(|group| commit(source.address(), group, 10, -1));
    let other = crate::another(&target, target.controller());
    target.until("the promotion", || (target.client(other).call(0, &request("promote")).error_code == 0).then_some(()));
    assert_eq!(groups.map(|group| committed(&target, group)), [Some((10, -1)); 3]);
    target.wait_state("t", "stopped");
}

#[test]
fn a_restarted_coordinator_keeps_local_commits_and_follows_resets_and_deletions() {
    let (source, mut target) = (source(), options().start());
    let (groups, proxy) = (["moved", "reset", "deleted", "retired", "unlisted"], Proxy::to(source.address()));
    groups.iter().for_each(|group| commit(source.address(), group, 6, -1));
    target.create_mirror(proxy.address(), "t");
    groups.iter().for_each(|group| wait_committed(&target, group, 6));
    commit(target.address(), "moved", 1, -1);
    commit(target.address(), "retired", 6, -1);

    target.kill();
    commit(source.address(), "reset", 2, -1);
    let names = ["deleted", "retired"].map(|group| GroupId(text(group))).to_vec();
    source.client().call(2, &DeleteGroupsRequest::default().with_groups_names(names));
    proxy.edit::<ListGroupsRequest>(|_, response| response.groups.retain(|it| it.group_id.as_str() != "unlisted"));
    target.start_again();
    target.alter(&request("promote"));
    let offsets = groups.map(|group| committed(&target, group).map(|(offset, _)| offset));
    assert_eq!(offsets, [Some(1), Some(2), None, Some(6), Some(6)]);
}

/// A primary that ends at offset 15 and its standby that ends at 20. They diverge at 10.
fn diverged() -> (Broker, Broker) {
    let (primary, standby) = (source(), options().start());
    standby.create_mirror(primary.address(), "t");
    standby.wait_end("t", 0, 10);
    standby.alter(&request("failover"));
    standby.wait_state("t", "stopped");
    requests::produce(&mut primary.client(), "t", 0, &numbered(10, 5));
    requests::produce(&mut standby.client(), "t", 0, &numbered(100, 9));
    (primary, standby)
}

#[test]
fn a_rewind_lowers_the_offsets_beyond_its_truncation_once() {
    let (mut primary, standby) = diverged();
    commit(primary.address(), "ahead", 15, 0);
    commit(primary.address(), "behind", 4, 0);

    primary.alter(&create_request(standby.address(), "t").with_failback(true).with_group_patterns(Some(Vec::new())));
    primary.wait_state("t", "failed");
    primary.alter(&request("rewind"));
    primary.wait_end("t", 0, 20);
    primary.alter(&request("promote"));
    let offsets = ["ahead", "behind"].map(|group| committed(&primary, group));
    assert_eq!(offsets, [Some((10, -1)), Some((4, 0))]);

    commit(primary.address(), "ahead", 18, -1);
    primary.kill();
    primary.start_again();
    wait_committed(&primary, "ahead", 18);
}

#[test]
fn promote_waits_for_a_transaction_that_holds_the_first_offset_of_a_group() {
    let (source, target) = (source(), options().start());
    let end = commit_in_transaction(&source, "app", 3);
    target.create_mirror(source.address(), "t");
    wait_not_ready(&target, "a transaction with its offsets is open");

    assert_eq!(source.client().call(3, &end).error_code, 0);
    target.alter(&request("promote"));
    assert_eq!(committed(&target, "app"), Some((3, -1)));
}

#[test]
fn a_rewind_keeps_a_local_commit_that_is_later_than_the_failback() {
    let (primary, standby) = diverged();
    let groups = ["before", "after"];
    groups.iter().for_each(|group| commit(standby.address(), group, 18, -1));
    commit(primary.address(), "before", 4, -1);
    primary.alter(&create_request(standby.address(), "t").with_failback(true));
    primary.wait_state("t", "failed");
    commit(primary.address(), "after", 4, -1);
    primary.alter(&request("rewind"));
    primary.wait_end("t", 0, 20);
    primary.alter(&request("promote"));
    assert_eq!(groups.map(|group| committed(&primary, group)), [Some((18, -1)), Some((4, -1))]);
}

#[test]
fn a_rewind_lowers_the_offsets_of_open_transactions() {
    let (mut primary, standby) = diverged();
    commit(primary.address(), "reset", 15, -1);
    let ends = [commit_in_transaction(&primary, "ahead", 15), commit_in_transaction(&primary, "reset", 4)];
    primary.alter(&create_request(standby.address(), "t").with_failback(true));
    primary.alter(&request("rewind"));
    primary.wait_end("t", 0, 20);
    ends.iter().for_each(|end| assert_eq!(primary.client().call(3, end).error_code, 0));
    let offsets = |broker: &Broker| ["ahead", "reset"].map(|group| broker.until(group, || committed(broker, group)).0);
    assert_eq!(offsets(&primary), [10, 4]);
    primary.kill();
    primary.start_again();
    assert_eq!(offsets(&primary), [10, 4]);
}

#[test]
fn a_commit_during_a_rewind_is_not_above_its_truncation() {
    let (primary, standby) = diverged();
    let proxy = Proxy::to(standby.address());
    primary.alter(&create_request(proxy.address(), "t").with_failback(true));
    primary.alter(&request("rewind").with_validate_only(true));
    proxy.edit::<FetchRequest>(|_, response| response.error_code = ResponseError::UnknownServerError.code());
    primary.alter(&request("rewind"));
    primary.wait_state("t", "rewinding");
    commit(primary.address(), "app", 15, 0);
    assert_eq!(committed(&primary, "app"), Some((10, -1)));
}

#[test]
fn a_group_whose_only_offset_is_in_an_open_transaction_is_listed_and_described_as_empty() {
    let broker = source();
    commit_in_transaction(&broker, "app", 3);
    let listed = broker.client().call(4, &ListGroupsRequest::default()).groups.remove(0);
    let described = broker.client().call(5, &DescribeGroupsRequest::default().with_groups(vec![listed.group_id]));
    assert_eq!([listed.group_state.as_str(), described.groups[0].group_state.as_str()], ["Empty"; 2]);
}

/// Restarts a broker whose stored offsets all have the commit time of a clock that is wrong by `error_ms`.
fn restart_with_commit_times(broker: &mut Broker, error_ms: i64) {
    broker.stop();
    let entries = std::fs::read_dir(broker.data_dir()).unwrap().flatten();
    let mut changed = 0;
    for entry in entries.filter(|it| it.file_name().to_string_lossy().starts_with("__consumer_offsets-")) {
        let path = entry.path().join("00000000000000000000.log");
        let Ok(mut bytes) = std::fs::read(&path) else { continue };
        let mut start = 0;
        while let Ok(size) = Header::parse(&bytes[start..]).map(|header| header.size_in_bytes()) {
            let stored = &mut bytes[start..start + size];
            // The commit time follows the metadata.
            if let Some(at) = stored.windows(4).position(|it| it == b"note") {
                stored[at + 4..at + 12].copy_from_slice(&(batch::now_ms() + error_ms).to_be_bytes());
                batch::seal(stored);
                changed += 1;
            }
            start += size;
        }
        std::fs::write(path, bytes).unwrap();
    }
    assert!(changed > 0);
    broker.start_again();
}

#[test]
fn commit_times_do_not_decide_which_offsets_predate_a_rewind() {
    let (mut primary, standby) = diverged();
    let before = commit_in_transaction(&primary, "before", 15);
    primary.alter(&create_request(standby.address(), "t").with_failback(true));
    primary.alter(&request("rewind"));
    primary.wait_end("t", 0, 20);
    for end in [before, commit_in_transaction(&primary, "after", 17)] {
        assert_eq!(primary.client().call(3, &end).error_code, 0);
    }
    commit(primary.address(), "last", 18, -1);
    for error_ms in [3_600_000, -3_600_000] {
        restart_with_commit_times(&mut primary, error_ms);
        let offsets = ["before", "after", "last"].map(|group| primary.until(group, || committed(&primary, group)).0);
        assert_eq!(offsets, [10, 17, 18], "with a clock error of {error_ms} ms");
    }
}

#[test]
fn the_only_offset_of_a_group_can_be_deleted_while_its_transaction_is_open() {
    let broker = source();
    commit_in_transaction(&broker, "app", 3);
    let topic = OffsetDeleteRequestTopic::default()
        .with_name(requests::topic("t"))
        .with_partitions(vec![OffsetDeleteRequestPartition::default()]);
    let delete = OffsetDeleteRequest::default().with_group_id(GroupId(text("app"))).with_topics(vec![topic]);
    assert_eq!(broker.client().call(0, &delete).error_code, 0);
    assert!(broker.client().call(4, &ListGroupsRequest::default()).groups.is_empty());
}

#[test]
fn a_group_does_not_advance_past_input_whose_output_is_not_copied() {
    let (source, mut target) = (source(), options().start());
    let proxy = Proxy::to(source.address());
    requests::create_topic(&mut source.client(), "t-output", 1);
    let groups = ["app", "reset", "moved"];
    groups.iter().for_each(|group| commit(source.address(), group, 3, 0));
    target.create_mirror(proxy.address(), "t*");
    groups.iter().for_each(|group| wait_committed(&target, group, 3));
    target.wait_end("t", 0, 10);

    target.kill();
    proxy.edit::<FetchRequest>(|_, response| {
        response.responses.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| it.records = None);
    });
    requests::produce(&mut source.client(), "t-output", 0, &numbered(3, 5));
    commit(source.address(), "app", 8, 0);
    commit(source.address(), "moved", 8, 0);
    target.start_again();
    // Resets are not held back. The second one shows that a whole copy has ended.
    for offset in [2, 1] {
        commit(source.address(), "reset", offset, 0);
        wait_committed(&target, "reset", offset);
    }
    assert_eq!(committed(&target, "app"), Some((3, 0)));
    commit(target.address(), "moved", 6, 0);
    requests::delete_records(&mut source.client(), "t", 0, 5);
    wait_committed(&target, "app", 5);
    proxy.restore::<FetchRequest>();
    wait_committed(&target, "app", 8);
    target.alter(&request("promote"));
    assert_eq!(committed(&target, "moved"), Some((6, 0)), "an older commit replaced a local one");
}
