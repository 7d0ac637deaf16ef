//! Writes a consumer group, a share group and a Streams group, and checks that a broker has them. The writer also works against
//! Apache Kafka. The members do not leave, so they are part of the stored state.

use std::time::{Duration, Instant};

use jackdaw_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, streams_group_heartbeat_request,
};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::{
    ApiVersionsRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, DeleteGroupsRequest,
    DescribeConfigsRequest, GroupId, ListGroupsRequest, OffsetCommitRequest, OffsetFetchRequest,
    ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
    share_acknowledge_request, share_fetch_request,
};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Client, PATIENCE};

pub(crate) const TOPIC: &str = "work";
pub(crate) const CONSUMERS: &str = "consumers";
pub(crate) const WORKERS: &str = "workers";
pub(crate) const APPLICATION: &str = "application";
const DELETED: &str = "deleted";
const MEMBER: &str = "AAAAAAAAAAAAAAAAAAAAAQ";
const GROUP_RESOURCE: i8 = 32;
const CONFIGS: [(&str, &str, &str); 3] = [
    (CONSUMERS, "consumer.session.timeout.ms", "60000"),
    (WORKERS, "share.auto.offset.reset", "earliest"),
    (APPLICATION, "streams.initial.rebalance.delay.ms", "0"),
];
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

fn group_id(name: &str) -> GroupId {
    GroupId(text(name))
}

/// Polls until `probe` succeeds. Its last error is the message of a timeout.
pub(crate) fn until<T>(mut probe: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match probe() {
            Ok(value) => return value,
            Err(error) => assert!(Instant::now() < deadline, "timed out: {error}"),
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The finalized level of a feature; 0 if it is off.
pub(crate) fn feature_level(client: &mut Client, name: &str) -> i16 {
    let request =
        ApiVersionsRequest::default().with_client_software_name(text("test")).with_client_software_version(text("1"));
    let features = client.call(4, &request).finalized_features;
    features.iter().find(|feature| feature.name.as_str() == name).map_or(0, |feature| feature.max_version_level)
}

/// Joins a consumer group, and returns the epoch in which the member owns the partition.
fn join_consumer_group(client: &mut Client, group: &str) -> i32 {
    let mut request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(text(MEMBER))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![topic(TOPIC)]))
        .with_topic_partitions(Some(Vec::new()));
    until(|| {
        let response = client.call(1, &request);
        assert_eq!(response.error_code, 0, "{response:?}");
        request.member_epoch = response.member_epoch;
        let is_assigned = response.assignment.as_ref().is_some_and(|owned| !owned.topic_partitions.is_empty());
        is_assigned.then_some(response.member_epoch).ok_or(format!("{response:?}"))
    })
}

fn consumer_heartbeat(client: &mut Client, group: &str, epoch: i32) -> i16 {
    let request = ConsumerGroupHeartbeatRequest::default().with_group_id(group_id(group)).with_member_id(text(MEMBER));
    client.call(1, &request.with_member_epoch(epoch)).error_code
}

/// Joins the share group, and waits for the partition.
pub(crate) fn join_share_group(client: &mut Client) {
    let mut request = ShareGroupHeartbeatRequest::default()
        .with_group_id(group_id(WORKERS))
        .with_member_id(text(MEMBER))
        .with_subscribed_topic_names(Some(vec![topic(TOPIC)]));
    until(|| {
        let response = client.call(1, &request);
        assert_eq!(response.error_code, 0, "{response:?}");
        request.member_epoch = response.member_epoch;
        let is_assigned = response.assignment.as_ref().is_some_and(|owned| !owned.topic_partitions.is_empty());
        is_assigned.then_some(()).ok_or(format!("{response:?}"))
    });
}

/// Joins the Streams group, and returns the epoch in which the member has the task.
fn join_streams_group(client: &mut Client) -> i32 {
    use streams_group_heartbeat_request::{Subtopology, Topology};
    let subtopology = Subtopology::default().with_subtopology_id(text("0")).with_source_topics(vec![topic(TOPIC)]);
    let mut request = StreamsGroupHeartbeatRequest::default()
        .with_group_id(group_id(APPLICATION))
        .with_member_id(text(MEMBER))
        .with_process_id(Some(text("process")))
        .with_rebalance_timeout_ms(60_000)
        .with_topology(Some(Topology::default().with_subtopologies(vec![subtopology])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()));
    until(|| {
        let response = client.call(0, &request);
        assert_eq!(response.error_code, 0, "{response:?}");
        (request.member_epoch, request.topology) = (response.member_epoch, None);
        let is_assigned = response.active_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty());
        is_assigned.then_some(response.member_epoch).ok_or(format!("{response:?}"))
    })
}

fn commit(client: &mut Client, group: &str, epoch: i32, offset: i64) {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(text(MEMBER))
        .with_generation_id_or_member_epoch(epoch)
        .with_topics(vec![
            OffsetCommitRequestTopic::default().with_name(topic(TOPIC)).with_partitions(vec![partition]),
        ]);
    assert_eq!(client.call(9, &request).topics[0].partitions[0].error_code, 0, "{group}");
}

/// All committed offsets of a group.
pub(crate) fn committed(client: &mut Client, group: &str) -> Vec<i64> {
    let response = client.call(7, &OffsetFetchRequest::default().with_group_id(group_id(group)).with_topics(None));
    assert_eq!(response.error_code, 0, "{group}");
    response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.committed_offset).collect()
}

pub(crate) fn delete_group(client: &mut Client, group: &str) -> i16 {
    client.call(2, &DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)])).results[0].error_code
}

/// The type of a listed group, in lowercase.
pub(crate) fn listed_type(client: &mut Client, group: &str) -> Option<String> {
    let response = client.call(5, &ListGroupsRequest::default());
    assert_eq!(response.error_code, 0);
    let listed = response.groups.iter().find(|listed| listed.group_id.as_str() == group);
    listed.map(|listed| listed.group_type.to_lowercase())
}

/// A share session of the member, on the only partition.
#[derive(Default)]
pub(crate) struct ShareSession {
    epoch: i32,
}

impl ShareSession {
    /// Sends one ShareFetch, and returns the acquired offsets with their delivery counts.
    pub(crate) fn fetch(&mut self, client: &mut Client) -> Result<Vec<(i64, i16)>, String> {
        let wanted = share_fetch_request::FetchTopic::default()
            .with_topic_id(requests::topic_id(client, TOPIC).topic_id)
            .with_partitions(vec![share_fetch_request::FetchPartition::default()]);
        let request = ShareFetchRequest::default()
            .with_group_id(Some(group_id(WORKERS)))
            .with_member_id(Some(text(MEMBER)))
            .with_share_session_epoch(self.epoch)
            .with_max_wait_ms(100)
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_max_records(100)
            .with_batch_size(100)
            .with_topics(vec![wanted]);
        let response = client.call(1, &request);
        assert_eq!(response.error_code, 0, "{response:?}");
        self.epoch += 1;
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let ranges = partitions.flat_map(|partition| &partition.acquired_records);
        let acquired: Vec<_> = ranges
            .flat_map(|range| (range.first_offset..=range.last_offset).map(|offset| (offset, range.delivery_count)))
            .collect();
        if acquired.is_empty() { Err(format!("{response:?}")) } else { Ok(acquired) }
    }

    /// Fetches until the record at `last` is acquired.
    fn acquire_up_to(&mut self, client: &mut Client, last: i64) -> Vec<(i64, i16)> {
        let mut acquired = Vec::new();
        while acquired.iter().all(|(offset, _)| *offset != last) {
            acquired.extend(until(|| self.fetch(client)));
        }
        acquired
    }

    /// Acknowledges the offsets from 0 on, each with its type.
    fn acknowledge(&mut self, client: &mut Client, types: &[i8]) {
        use share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch};
        let batch = AcknowledgementBatch::default()
            .with_last_offset(types.len() as i64 - 1)
            .with_acknowledge_types(types.to_vec());
        let acknowledged = AcknowledgeTopic::default()
            .with_topic_id(requests::topic_id(client, TOPIC).topic_id)
            .with_partitions(vec![AcknowledgePartition::default().with_acknowledgement_batches(vec![batch])]);
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(group_id(WORKERS)))
            .with_member_id(Some(text(MEMBER)))
            .with_share_session_epoch(self.epoch)
            .with_topics(vec![acknowledged]);
        let response = client.call(1, &request);
        assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0), "{response:?}");
        self.epoch += 1;
    }
}

/// Creates the topic with six records, and the groups.
pub(crate) fn write(client: &mut Client) {
    requests::create_topic_with(client, TOPIC, 1, &[("retention.ms", "-1")]);
    for number in 0..6 {
        requests::produce(client, TOPIC, 0, &Batch::of([format!("job {number}")]));
    }
    for (group, key, value) in CONFIGS {
        let (error, message) =
            requests::alter(client, &requests::alter_request(GROUP_RESOURCE, group, key, 0, Some(value)));
        assert_eq!(error, 0, "{message}");
        until(|| (group_config(client, group, key) == value).then_some(()).ok_or(format!("{key} is not set")));
    }
    requests::coordinator(client, CONSUMERS);

    let epoch = join_consumer_group(client, DELETED);
    commit(client, DELETED, epoch, 1);
    assert_eq!(consumer_heartbeat(client, DELETED, -1), 0);
    assert_eq!(delete_group(client, DELETED), 0);

    join_share_group(client);
    let mut session = ShareSession::default();
    assert_eq!(session.acquire_up_to(client, 5).len(), 6);
    session.acknowledge(client, &[ACCEPT, ACCEPT, RELEASE, REJECT, ACCEPT]);

    let epoch = join_consumer_group(client, CONSUMERS);
    commit(client, CONSUMERS, epoch, 3);
    let epoch = join_streams_group(client);
    commit(client, APPLICATION, epoch, 4);
}

fn group_config(client: &mut Client, group: &str, key: &str) -> String {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(text(group))
        .with_configuration_keys(Some(vec![text(key)]));
    let response = client.call(4, &DescribeConfigsRequest::default().with_resources(vec![resource]));
    response.results[0].configs[0].value.as_deref().unwrap().to_owned()
}

/// Checks that the broker has everything that [`write`] wrote, and that the members can continue.
pub(crate) fn check(client: &mut Client) {
    for (group, key, value) in CONFIGS {
        assert_eq!(group_config(client, group, key), value, "{key}");
    }
    requests::coordinator(client, CONSUMERS);
    for (group, kind) in
        [(CONSUMERS, Some("consumer")), (WORKERS, Some("share")), (APPLICATION, Some("streams")), (DELETED, None)]
    {
        assert_eq!(listed_type(client, group).as_deref(), kind, "{group}");
    }
    assert_eq!([CONSUMERS, APPLICATION, DELETED].map(|group| committed(client, group)), [vec![3], vec![4], vec![]]);

    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(CONSUMERS)]);
    let group = client.call(1, &request).groups.remove(0);
    let [member] = &group.members[..] else { panic!("{group:?}") };
    assert_eq!((member.member_id.as_str(), &member.assignment.topic_partitions[0].partitions[..]), (MEMBER, &[0][..]));
    assert_eq!(consumer_heartbeat(client, CONSUMERS, member.member_epoch), 0);
    commit(client, CONSUMERS, member.member_epoch, 5);

    let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![group_id(APPLICATION)]);
    let group = client.call(0, &request).groups.remove(0);
    let [member] = &group.members[..] else { panic!("{group:?}") };
    assert_eq!((member.member_id.as_str(), &member.assignment.active_tasks[0].partitions[..]), (MEMBER, &[0][..]));
    let subtopologies = group.topology.as_ref().and_then(|topology| topology.subtopologies.as_ref()).unwrap();
    assert_eq!(subtopologies[0].source_topics, [topic(TOPIC)]);
    let heartbeat =
        StreamsGroupHeartbeatRequest::default().with_group_id(group_id(APPLICATION)).with_member_id(text(MEMBER));
    assert_eq!(client.call(0, &heartbeat.with_member_epoch(member.member_epoch)).error_code, 0);

    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(WORKERS)]);
    let group = client.call(1, &request).groups.remove(0);
    let [member] = &group.members[..] else { panic!("{group:?}") };
    assert_eq!((member.member_id.as_str(), &member.assignment.topic_partitions[0].partitions[..]), (MEMBER, &[0][..]));
    // Offset 5 was never acknowledged. Its first delivery is stored only if the session closed before the shutdown.
    let acquired = ShareSession::default().acquire_up_to(client, 5);
    assert!(matches!(acquired[..], [(2, 2), (5, 1 | 2)]), "{acquired:?}");
}
