//! The APIs of Streams groups, with the internal topics that the broker creates.

use std::time::{Duration, Instant};

use jackdaw_protocol::messages::streams_group_heartbeat_request::{
    Endpoint, KeyValue, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use jackdaw_protocol::messages::*;
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Client, Options};

use crate::with_group;

const MISSING_SOURCE_TOPICS: i8 = 1;

fn beat(group: &str, epoch: i32) -> StreamsGroupHeartbeatRequest {
    let request = StreamsGroupHeartbeatRequest::default().with_group_id(GroupId(text(group)));
    request.with_member_id(text("member")).with_member_epoch(epoch)
}

fn join(group: &str, subtopologies: Vec<Subtopology>) -> StreamsGroupHeartbeatRequest {
    beat(group, 0)
        .with_rebalance_timeout_ms(30_000)
        .with_process_id(Some(text("process")))
        .with_user_endpoint(Some(Endpoint::default().with_host(text("app.test")).with_port(8080)))
        .with_topology(Some(Topology::default().with_subtopologies(subtopologies)))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()))
}

/// A subtopology that reads `GROUP-in` and has the changelog `GROUP-changelog`.
fn table(group: &str) -> Subtopology {
    let compact = KeyValue::default().with_key(text("cleanup.policy")).with_value(text("compact"));
    let changelog = TopicInfo::default().with_name(topic(&format!("{group}-changelog")));
    Subtopology::default()
        .with_subtopology_id(text("0"))
        .with_source_topics(vec![topic(&format!("{group}-in"))])
        .with_state_changelog_topics(vec![changelog.with_topic_configs(vec![compact])])
}

fn without_delay(client: &mut Client, group: &str) {
    set(client, group, "streams.initial.rebalance.delay.ms", "0");
}

fn set(client: &mut Client, group: &str, name: &str, value: &str) {
    let request = requests::alter_request(32, group, name, 0, Some(value));
    assert_eq!(requests::alter(client, &request).0, 0);
}

/// Sends `request`, and then heartbeats until a response satisfies `is_done`.
fn until(
    client: &mut Client,
    mut request: StreamsGroupHeartbeatRequest,
    is_done: impl Fn(&StreamsGroupHeartbeatResponse) -> bool,
) -> StreamsGroupHeartbeatResponse {
    let started = Instant::now();
    loop {
        let response = client.call(0, &request);
        assert!(response.error_code == 0 && started.elapsed() < Duration::from_secs(60), "{response:?}");
        if is_done(&response) {
            return response;
        }
        request = beat(&request.group_id, response.member_epoch);
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn has_tasks(response: &StreamsGroupHeartbeatResponse) -> bool {
    response.active_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty())
}

fn reports(response: &StreamsGroupHeartbeatResponse, detail: &str) -> bool {
    response.status.iter().flatten().any(|status| status.status_detail.contains(detail))
}

fn describe(client: &mut Client, group: &str) -> streams_group_describe_response::DescribedGroup {
    client.call(0, &StreamsGroupDescribeRequest::default().with_group_ids(vec![GroupId(text(group))])).groups.remove(0)
}

#[test]
fn a_member_gets_its_internal_topics_and_tasks_and_commits_in_a_transaction() {
    let (mut client, group) = with_group("streams");
    let source = format!("{group}-in");
    without_delay(&mut client, &group);
    let joined = client.call(0, &join(&group, vec![table(&group)]));
    assert_eq!(joined.status.unwrap()[0].status_code, MISSING_SOURCE_TOPICS);
    assert_eq!(describe(&mut client, &group).group_state.as_str(), "NotReady");

    requests::create_topic(&mut client, &source, 2);
    let assigned = until(&mut client, beat(&group, joined.member_epoch), has_tasks);
    assert_eq!(assigned.status, Some(Vec::new()), "KAFKA-19945: null would keep the earlier status");
    assert_eq!(assigned.active_tasks.unwrap()[0].partitions, [0, 1]);
    assert_eq!((assigned.standby_tasks, assigned.warmup_tasks), (Some(Vec::new()), Some(Vec::new())));
    let endpoint = &assigned.partitions_by_user_endpoint.unwrap()[0];
    assert_eq!((endpoint.user_endpoint.port, &endpoint.active_partitions[0].topic), (8080, &topic(&source)));

    let resource = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text(&format!("{group}-changelog")))
        .with_configuration_keys(Some(vec![text("cleanup.policy")]));
    let configs = client.call(4, &DescribeConfigsRequest::default().with_resources(vec![resource]));
    assert_eq!(configs.results[0].configs[0].value, Some(text("compact")));

    let described = describe(&mut client, &group);
    assert_eq!(described.group_state.as_str(), "Stable");
    assert_eq!(described.members[0].assignment.active_tasks[0].partitions, [0, 1]);
    assert_eq!(described.topology.unwrap().subtopologies.unwrap()[0].state_changelog_topics[0].partitions, 2);
    let listed = client.call(5, &ListGroupsRequest::default().with_types_filter(vec![text("streams")])).groups;
    assert!(listed.iter().any(|it| it.group_id.as_str() == group && it.protocol_type.as_str() == "streams"));

    let mut producer = Producer::begin(&mut client, &group, Protocol::Old, 30_000);
    let epoch = assigned.member_epoch;
    assert_eq!(producer.commit_offset_as(&mut client, ("member", epoch - 1), &group, &source, 1), 22);
    assert_eq!(producer.commit_offset_as(&mut client, ("member", epoch), &group, &source, 1), 0);
    assert_eq!(producer.end(&mut client, true), 0);

    let delete = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(&group))]);
    assert_eq!(client.call(2, &delete).results[0].error_code, 68, "NON_EMPTY_GROUP");
    assert_eq!(client.call(0, &beat(&group, -1)).member_epoch, -1);
    assert_eq!(client.call(2, &delete).results[0].error_code, 0);
    assert_eq!(describe(&mut client, &group).error_code, 69);
}

#[test]
fn a_failed_creation_is_reported_in_the_status() {
    let (mut client, group) = with_group("streams-replicas");
    requests::create_topic(&mut client, &format!("{group}-in"), 1);
    let mut subtopology = table(&group);
    subtopology.state_changelog_topics[0].replication_factor = 3;
    let failed = format!("Creation failed: {group}-changelog (");
    until(&mut client, join(&group, vec![subtopology]), |response| reports(response, &failed));
}

#[test]
fn invalid_joins_are_rejected_and_create_no_group() {
    let (mut client, group) = with_group("streams-invalid");
    let repartition = |partitions| vec![TopicInfo::default().with_name(topic("r")).with_partitions(partitions)];
    let cycle = Subtopology::default().with_repartition_sink_topics(vec![topic("r")]);
    let sources = |count: usize| (0..count).map(|n| topic(&format!("{n:0>200}"))).collect::<Vec<_>>();
    let valid = || join(&group, vec![table(&group)]);
    let cases = [
        (join(&group, vec![cycle.with_repartition_source_topics(repartition(0))]), 130, "loops"),
        (join(&group, vec![table(&group).with_repartition_source_topics(repartition(i32::MAX))]), 130, "2147483647"),
        (join(&group, vec![table(&group).with_source_topics(sources(6000))]), 130, "max.message.bytes"),
        (join(&group, vec![table(&group).with_source_topics(sources(50_000))]), 130, "exceeds the limit"),
        (join(&group, vec![table(&group).with_source_topic_regex(vec![text(".*")])]), 42, "Regular expressions"),
        (valid().with_instance_id(Some(text(""))), 42, "InstanceId can't be empty."),
        (valid().with_task_offsets(Some(vec![TaskOffset::default(); 2])), 42, "duplicate entry"),
        (beat(&group, -2), 42, "InstanceId can't be null."),
        (valid().with_standby_tasks(None), 42, "all must be non-null"),
        (valid().with_active_tasks(Some(vec![TaskIds::default().with_partitions(vec![0; 200_000])])), 42, "200000"),
        (valid().with_client_tags(Some(vec![KeyValue::default(); 30_000])), 42, "30000 client.tag"),
        (valid().with_user_endpoint(Some(Endpoint::default().with_host(text(&"h".repeat(256))))), 42, "256 bytes"),
        (beat(&group, 5), 69, "not found."),
    ];
    for (request, code, cause) in cases {
        let response = client.call(0, &request);
        assert!(
            response.error_code == code && response.error_message.as_ref().unwrap().contains(cause),
            "{response:?}"
        );
    }
    assert_eq!(describe(&mut client, &group).error_code, 69);
}

#[test]
fn topics_need_describe_and_internal_topics_need_create() {
    let broker = Options::new()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", true)
        .set("offsets.topic.num.partitions", 1)
        .start();
    let mut client = broker.client();
    let (topic_type, cluster_type, all, create, describe_operation, alter) = (2, 4, 2, 5, 8, 7);
    let acl = |client: &mut Client, resource_type: i8, name: &str, operation: i8, allows: bool| {
        let acl = create_acls_request::AclCreation::default()
            .with_resource_type(resource_type)
            .with_resource_name(text(name))
            .with_resource_pattern_type(3)
            .with_principal(text("User:ANONYMOUS"))
            .with_host(text("*"))
            .with_operation(operation)
            .with_permission_type(if allows { 3 } else { 2 });
        assert_eq!(client.call(3, &CreateAclsRequest::default().with_creations(vec![acl])).results[0].error_code, 0);
    };
    requests::coordinator(&mut client, "app");
    requests::create_topic(&mut client, "app-in", 1);
    without_delay(&mut client, "app");
    acl(&mut client, cluster_type, "kafka-cluster", alter, true);
    acl(&mut client, topic_type, "app-changelog", describe_operation, true);
    let request = join("app", vec![table("app")]);
    assert!(reports(&client.call(0, &request), "Unauthorized to CREATE on topics app-changelog"));
    acl(&mut client, topic_type, "app-changelog", create, true);
    until(&mut client, request.clone(), has_tasks);

    acl(&mut client, topic_type, "app-in", all, false);
    assert_eq!(client.call(0, &request).error_code, 29);
    let hidden = describe(&mut client, "app");
    assert_eq!((hidden.error_code, hidden.topology, hidden.members.len()), (29, None, 0));
}

#[test]
fn endpoints_above_the_response_limit_are_omitted_until_they_fit() {
    let options = Options::new().set("admin.response.max.bytes", 65_536).set("offsets.topic.num.partitions", 1);
    let broker = options.set("log.write.caching", true).start();
    let mut client = broker.client();
    assert_eq!(client.call(0, &join("app", Vec::new())).error_code, 16, "NOT_COORDINATOR before FindCoordinator");
    requests::coordinator(&mut client, "app");
    let request = join("app", vec![table("app")]);
    for port in 0..260_u16 {
        let endpoint = Endpoint::default().with_host(text(&"h".repeat(255))).with_port(port);
        let other = request.clone().with_member_id(text(&port.to_string())).with_user_endpoint(Some(endpoint));
        assert_eq!(client.call(0, &other).error_code, 0);
    }
    let joined = client.call(0, &request);
    assert!(joined.error_code == 0 && joined.active_tasks.is_some() && joined.partitions_by_user_endpoint.is_none());

    let raise = requests::alter_request(4, "", "admin.response.max.bytes", 0, Some("1000000"));
    assert_eq!(requests::alter(&mut client, &raise).0, 0);
    let next = beat("app", joined.member_epoch).with_endpoint_information_epoch(joined.endpoint_information_epoch);
    assert_eq!(client.call(0, &next).partitions_by_user_endpoint.unwrap().len(), 261);
}

#[test]
fn version_1_has_the_member_settings_the_missing_tags_and_the_assignor() {
    let (mut client, group) = with_group("streams-version-1");
    set(&mut client, &group, "streams.rack.aware.assignment.tags", "zone,rack");
    let offsets = |offset| Some(vec![TaskOffset::default().with_subtopology_id(text("0")).with_offset(offset)]);
    let request = join(&group, vec![table(&group)]);
    // Kafka 4.4 fails on an endpoint while source topics are missing.
    let joined = client.call(1, &request.with_user_endpoint(None));
    assert_eq!((joined.task_offset_interval_ms, joined.acceptable_recovery_lag), (60_000, 10_000));
    assert!(reports(&joined, "[zone, rack]") && !joined.topology_description_required, "{joined:?}");
    assert_eq!(joined.status.unwrap().last().unwrap().status_code, 6);
    let report = beat(&group, joined.member_epoch).with_task_offsets(offsets(5)).with_task_end_offsets(offsets(9));
    let epoch = client.call(1, &report).member_epoch;
    let old = client.call(0, &beat(&group, epoch).with_task_offsets(offsets(7)));
    assert!(old.error_code == 0 && !reports(&old, "zone"), "{old:?}");

    for includes_topology in [false, true] {
        let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![GroupId(text(&group))]);
        let described = client.call(1, &request.with_include_topology_description(includes_topology)).groups.remove(0);
        assert_eq!((described.assignor_name, described.topology_description), (Some(text("sticky")), None));
        assert_eq!(described.topology_description_status, i8::from(includes_topology));
        let member = &described.members[0];
        assert_eq!((member.task_offsets[0].offset, member.task_end_offsets[0].offset), (7, 9));
    }
}

#[test]
fn a_topology_description_is_rejected_for_lack_of_a_plugin() {
    let (mut client, group) = with_group("streams-description");
    let request = StreamsGroupTopologyDescriptionUpdateRequest::default().with_group_id(GroupId(text(&group)));
    let response = client.call(0, &request);
    assert_eq!(response.error_code, 35);
    assert!(response.error_message.unwrap().contains("no streams group topology description plugin"));
}

#[test]
fn a_static_member_inherits_the_epoch_and_tasks_of_its_predecessor() {
    let (mut client, group) = with_group("streams-static");
    requests::create_topic(&mut client, &format!("{group}-in"), 2);
    without_delay(&mut client, &group);
    let instance = Some(text("instance"));
    let first = join(&group, vec![table(&group)]).with_instance_id(instance.clone());
    let second = first.clone().with_member_id(text("second"));
    let assigned = until(&mut client, first, has_tasks);
    assert_eq!(client.call(1, &second).error_code, 111, "UNRELEASED_INSTANCE_ID");
    let leave = beat(&group, -2).with_instance_id(instance);
    assert_eq!(client.call(1, &leave).member_epoch, -2);
    let joined = client.call(1, &second);
    assert_eq!((joined.member_epoch, joined.active_tasks), (assigned.member_epoch, assigned.active_tasks));
    assert_eq!(client.call(1, &leave).error_code, 82, "FENCED_INSTANCE_ID");
}

#[test]
fn a_group_without_endpoints_sends_no_list_and_its_errors_have_kafkas_text() {
    let (mut client, group) = with_group("streams-messages");
    let joined = client.call(0, &join(&group, vec![table(&group)]).with_user_endpoint(None));
    assert_eq!(
        (joined.error_code, joined.endpoint_information_epoch, joined.partitions_by_user_endpoint),
        (0, 0, None)
    );
    let fenced = client.call(0, &beat(&group, 999)).error_message.unwrap();
    assert!(fenced.starts_with("The streams group member has a greater member epoch (999)"), "{fenced:?}");
    let unknown = client.call(0, &beat(&group, 2).with_member_id(text("other"))).error_message.unwrap();
    assert_eq!(unknown.as_str(), format!("Member other is not a member of group {group}."));
}
