//! Share groups at the group coordinator, and their state at the share coordinator.

use jackdaw_protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use jackdaw_protocol::messages::{
    DeleteGroupsRequest, DeleteShareGroupOffsetsRequest, DeleteShareGroupStateRequest,
    DescribeShareGroupOffsetsRequest, FindCoordinatorRequest, GroupId, InitializeShareGroupStateRequest,
    ReadShareGroupStateRequest, ShareGroupDescribeRequest, WriteShareGroupStateRequest,
    delete_share_group_offsets_request as delete_offsets, delete_share_group_state_request as delete,
    initialize_share_group_state_request as initialize, read_share_group_state_request as read,
    write_share_group_state_request as write,
};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::share_group::{alter_offsets, assigned, heartbeat};
use jackdaw_test_support::{Broker, Client, Options, broker, commands};

const GROUP: &str = "workers";
const TOPIC: &str = "jobs";
const STATE: &str = "__share_group_state";
const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
const INVALID_REQUEST: i16 = 42;
const NON_EMPTY_GROUP: i16 = 68;
const GROUP_ID_NOT_FOUND: i16 = 69;
const FENCED_LEADER_EPOCH: i16 = 74;
const FENCED_STATE_EPOCH: i16 = 124;
const ACKNOWLEDGED: i8 = 2;

/// A broker with a topic of two partitions, of which the first has ten records.
struct Fixture {
    broker: Broker,
    client: Client,
}

impl Fixture {
    fn start() -> Fixture {
        Fixture::with(Options::new())
    }

    fn with(options: Options) -> Fixture {
        let options = options.set("offsets.topic.num.partitions", 1);
        let broker = options.set("share.coordinator.state.topic.num.partitions", 1).start();
        let mut client = broker.client();
        requests::create_topic(&mut client, TOPIC, 2);
        requests::produce(&mut client, TOPIC, 0, &Batch::of(["job"; 10]));
        requests::coordinator(&mut client, GROUP);
        Fixture { broker, client }
    }

    fn crash(&mut self) {
        self.broker.kill();
        self.broker.start_again();
        self.client = self.broker.client();
        requests::coordinator(&mut self.client, "another-group");
    }

    /// Joins, and waits for an assignment of `partitions` partitions.
    fn join(&mut self, partitions: usize) {
        self.broker.wait_for("the assignment", || {
            let response = self.client.call(1, &heartbeat(GROUP, "a", 0, &[TOPIC]));
            assert_eq!(response.error_code, 0, "{:?}", response.error_message);
            assigned(&response) == partitions
        });
    }

    fn leave(&mut self) {
        let response = self.client.call(1, &heartbeat(GROUP, "a", -1, &[]));
        assert_eq!((response.error_code, response.member_epoch), (0, -1));
    }

    /// The error of the group, or else those of the partitions.
    fn alter(&mut self, name: &str, offsets: &[i64]) -> Vec<i16> {
        let response = self.client.call(0, &alter_offsets(GROUP, name, offsets));
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        if response.error_code == 0 { partitions.map(|it| it.error_code).collect() } else { vec![response.error_code] }
    }

    /// The start offset and the lag of the named partitions, or of all that have state.
    fn offsets(&mut self, partitions: Option<&[i32]>) -> Vec<(i64, i64)> {
        let named = DescribeShareGroupOffsetsRequestTopic::default().with_topic_name(topic(TOPIC));
        let topics = partitions.map(|partitions| vec![named.with_partitions(partitions.to_vec())]);
        let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(id()).with_topics(topics);
        let response = self.client.call(1, &DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]));
        assert_eq!(response.groups[0].error_code, 0);
        let partitions = response.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
        partitions.inspect(|it| assert_eq!(it.error_code, 0)).map(|it| (it.start_offset, it.lag)).collect()
    }

    fn delete_offsets(&mut self) -> i16 {
        let topics = vec![delete_offsets::DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic(TOPIC))];
        let request = DeleteShareGroupOffsetsRequest::default().with_group_id(id()).with_topics(topics);
        let response = self.client.call(0, &request);
        response.responses.first().map_or(response.error_code, |topic| topic.error_code)
    }

    fn delete_group(&mut self) -> i16 {
        self.client.call(2, &DeleteGroupsRequest::default().with_groups_names(vec![id()])).results[0].error_code
    }

    /// The state epoch and the acknowledged ranges of partition 0.
    fn read(&mut self, leader_epoch: i32) -> Result<(i32, Vec<(i64, i64)>), i16> {
        let topic_id = requests::topic_id(&mut self.client, TOPIC).topic_id;
        let partitions = vec![read::PartitionData::default().with_leader_epoch(leader_epoch)];
        let topics = vec![read::ReadStateData::default().with_topic_id(topic_id).with_partitions(partitions)];
        let request = ReadShareGroupStateRequest::default().with_group_id(text(GROUP)).with_topics(topics);
        let result = self.client.call(0, &request).results.remove(0).partitions.remove(0);
        let ranges = result.state_batches.iter().map(|batch| (batch.first_offset, batch.last_offset)).collect();
        if result.error_code == 0 { Ok((result.state_epoch, ranges)) } else { Err(result.error_code) }
    }

    fn write(&mut self, partition: write::PartitionData) -> i16 {
        let topic_id = requests::topic_id(&mut self.client, TOPIC).topic_id;
        let topics = vec![write::WriteStateData::default().with_topic_id(topic_id).with_partitions(vec![partition])];
        let request = WriteShareGroupStateRequest::default().with_group_id(text(GROUP)).with_topics(topics);
        self.client.call(1, &request).results[0].partitions[0].error_code
    }
}

fn id() -> GroupId {
    GroupId(text(GROUP))
}

/// A write to partition 0 that acknowledges the offsets `first` to `last`.
fn progress(state_epoch: i32, start_offset: i64, first: i64, last: i64) -> write::PartitionData {
    let batch = write::StateBatch::default().with_first_offset(first).with_last_offset(last).with_delivery_count(1);
    write::PartitionData::default()
        .with_state_epoch(state_epoch)
        .with_start_offset(start_offset)
        .with_delivery_complete_count((last - first + 1) as i32)
        .with_state_batches(vec![batch.with_delivery_state(ACKNOWLEDGED)])
}

#[test]
fn members_and_acknowledged_state_survive_a_crash() {
    let mut it = Fixture::start();
    it.join(2);
    assert_eq!(it.offsets(None), [(-1, -1), (-1, -1)]);
    let (epoch, _) = it.read(0).unwrap();
    assert_eq!(it.write(progress(epoch, 3, 5, 6)), 0);
    let describe = ShareGroupDescribeRequest::default().with_group_ids(vec![id()]);
    let before = it.client.call(1, &describe).groups.remove(0);
    assert_eq!((before.group_state.as_str(), before.assignor_name.as_str()), ("Stable", "simple"));
    let topics = &before.members[0].assignment.topic_partitions;
    assert_eq!((topics[0].topic_name.as_str(), &topics[0].partitions[..]), (TOPIC, &[0, 1][..]));

    it.crash();
    assert_eq!(it.client.call(1, &describe).groups, [before]);
    assert_eq!(it.offsets(None), [(3, 5), (-1, -1)]);
    assert_eq!(it.read(0), Ok((epoch, vec![(5, 6)])));
}

#[test]
fn offsets_are_altered_and_deleted_only_in_an_empty_group() {
    let mut it = Fixture::start();
    assert_eq!((it.offsets(None), it.offsets(Some(&[0, 7]))), (vec![], vec![(-1, -1); 2]));
    assert_eq!(it.delete_offsets(), GROUP_ID_NOT_FOUND);
    assert_eq!(it.alter("missing", &[1]), [UNKNOWN_TOPIC_OR_PARTITION]);
    assert_eq!(it.alter(TOPIC, &[4, -2, 0]), [0, INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION]);
    it.join(2);
    assert_eq!(it.offsets(None), [(4, 6), (0, 0)], "joining keeps the altered offset");
    assert_eq!([it.alter(TOPIC, &[0])[0], it.delete_offsets(), it.delete_group()], [NON_EMPTY_GROUP; 3]);

    let (epoch, _) = it.read(0).unwrap();
    assert_eq!(it.write(progress(epoch, 6, 8, 8)), 0);
    it.leave();
    assert_eq!(it.alter(TOPIC, &[1]), [0]);
    assert_eq!(it.write(progress(epoch, 9, 9, 9)), FENCED_STATE_EPOCH);
    assert_eq!(it.offsets(Some(&[0])), [(1, 9)]);

    assert_eq!([it.delete_offsets(), it.delete_offsets()], [0, UNKNOWN_TOPIC_OR_PARTITION]);
    assert_eq!((it.offsets(None), it.read(0)), (vec![], Err(INVALID_REQUEST)));
}

#[test]
fn a_deleted_group_and_a_recreated_topic_start_without_state() {
    let mut it = Fixture::start();
    assert_eq!(it.alter(TOPIC, &[4]), [0]);
    assert_eq!(it.delete_group(), 0);
    it.crash();
    assert_eq!((it.delete_group(), it.offsets(Some(&[0]))), (GROUP_ID_NOT_FOUND, vec![(-1, -1)]));

    assert_eq!(it.alter(TOPIC, &[4]), [0]);
    it.join(2);
    let end = requests::list_offset(&mut it.client, STATE, 0, -1);
    requests::delete_topic(&mut it.client, TOPIC);
    requests::create_topic(&mut it.client, TOPIC, 1);
    it.join(1);
    assert_eq!(it.offsets(None), [(-1, -1)]);
    assert_eq!(requests::list_offset(&mut it.client, STATE, 0, -1), end + 1, "a snapshot");
    let mut purge = std::process::Command::new(broker::binary());
    purge.args(["topic", "purge", TOPIC, "--yes", "-b", &it.broker.address().to_string()]);
    commands::run(&mut purge, "").expect(0);
    it.broker.wait_for("two tombstones", || requests::list_offset(&mut it.client, STATE, 0, -1) == end + 3);
}

#[test]
fn an_added_partition_starts_at_the_beginning_and_a_new_topic_follows_the_reset_strategy() {
    let mut it = Fixture::start();
    it.join(2);
    requests::add_partitions(&mut it.client, TOPIC, 3);
    requests::produce(&mut it.client, TOPIC, 2, &Batch::of(["job"; 7]));
    it.join(3);
    assert_eq!(it.offsets(None), [(-1, -1), (-1, -1), (0, 7)]);

    requests::create_topic(&mut it.client, "mails", 1);
    requests::produce(&mut it.client, "mails", 0, &Batch::of(["old"]));
    let subscribe = heartbeat(GROUP, "a", 0, &[TOPIC, "mails"]);
    it.broker.wait_for("the assignment", || assigned(&it.client.call(1, &subscribe)) == 4);
    let mut offsets = it.offsets(None);
    offsets.sort_unstable();
    assert_eq!(offsets, [(-1, -1), (-1, -1), (-1, -1), (0, 7)]);
}

#[test]
fn a_partition_whose_state_is_missing_starts_at_the_beginning() {
    let mut it = Fixture::start();
    it.join(2);
    let topic_id = requests::topic_id(&mut it.client, TOPIC).topic_id;
    let deleted = delete::DeleteStateData::default().with_topic_id(topic_id);
    let topics = vec![deleted.with_partitions(vec![delete::PartitionData::default()])];
    it.client.call(0, &DeleteShareGroupStateRequest::default().with_group_id(text(GROUP)).with_topics(topics));
    assert_eq!(it.read(0), Err(INVALID_REQUEST));
    it.crash();
    it.join(2);
    let deadline = std::time::Instant::now() + jackdaw_test_support::PATIENCE;
    while it.read(0).is_err() {
        assert!(std::time::Instant::now() < deadline, "the state stays missing");
    }
    assert_eq!(it.offsets(None), [(0, 10), (-1, -1)]);

    it.leave();
    assert_eq!(it.delete_offsets(), 0);
    it.join(2);
    assert_eq!(it.offsets(None), [(-1, -1); 2], "share.auto.offset.reset applies after a deletion");
}

#[test]
fn the_share_coordinator_rejects_invalid_and_stale_requests() {
    let mut it = Fixture::start();
    let mut find = |version: i16, key: &str| {
        let request = FindCoordinatorRequest::default().with_key_type(2).with_coordinator_keys(vec![text(key)]);
        it.client.call(version, &request).coordinators[0].error_code
    };
    let key = "a:b:AAAAAAAAAAAAAAAAAAAAAQ:0";
    assert_eq!([find(5, key), find(6, GROUP), find(6, "g:no-id:0"), find(6, key)], [42, 42, 42, 0]);
    assert_eq!(it.read(0), Err(INVALID_REQUEST));

    let topic_id = requests::topic_id(&mut it.client, TOPIC).topic_id;
    let partition = |index| initialize::PartitionData::default().with_partition(index).with_state_epoch(5);
    let topics = vec![
        initialize::InitializeStateData::default()
            .with_topic_id(topic_id)
            .with_partitions([0, 2, -1].map(partition).into()),
    ];
    let request = InitializeShareGroupStateRequest::default().with_group_id(text(GROUP)).with_topics(topics);
    let codes: Vec<i16> = it.client.call(0, &request).results[0].partitions.iter().map(|it| it.error_code).collect();
    assert_eq!(codes, [0, UNKNOWN_TOPIC_OR_PARTITION, INVALID_REQUEST]);

    let mut unknown_state = progress(5, 0, 1, 1);
    unknown_state.state_batches[0].delivery_state = 9;
    let batch = progress(5, 0, 1, 1).state_batches.remove(0);
    let oversized = progress(5, 0, 1, 1).with_state_batches(vec![batch; 100_000]);
    for invalid in [progress(5, 0, 3, 1), unknown_state, oversized] {
        assert_eq!(it.write(invalid), INVALID_REQUEST);
    }
    assert_eq!(it.read(1), Ok((5, vec![])));
    assert_eq!((it.write(progress(5, 0, 1, 1)), it.read(0)), (FENCED_LEADER_EPOCH, Err(FENCED_LEADER_EPOCH)));
}

#[test]
fn a_huge_subscription_and_other_kinds_of_groups_leave_a_share_group_alone() {
    let mut it = Fixture::start();
    it.join(2);
    let names: Vec<String> = (0..50_000).map(|index| format!("{index:0200}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let rejected = it.client.call(1, &heartbeat(GROUP, "b", 0, &names));
    assert!(rejected.error_code != 0 && rejected.error_message.unwrap().contains("does not fit"));
    assert_eq!(requests::commit(&mut it.client, GROUP, TOPIC, 1, ""), GROUP_ID_NOT_FOUND);
    assert_eq!(requests::commit(&mut it.client, "classic", TOPIC, 1, ""), 0);
    assert_eq!(it.client.call(1, &heartbeat("classic", "a", 0, &[TOPIC])).error_code, GROUP_ID_NOT_FOUND);
    it.join(2);
}

#[test]
fn the_state_log_is_pruned_without_losing_idle_partitions() {
    let options = Options::new()
        .set("share.coordinator.snapshot.update.records.per.snapshot", 4)
        .set("share.coordinator.cold.partition.snapshot.interval.ms", 50)
        .set("share.coordinator.state.topic.prune.interval.ms", 50)
        .set("share.coordinator.state.topic.compression.codec", 1)
        .set("share.coordinator.state.topic.segment.bytes", 1 << 20)
        .set("share.coordinator.write.timeout.ms", 30_000);
    let mut it = Fixture::with(options);
    assert_eq!(it.alter(TOPIC, &[0, 0]), [0, 0]);
    let (epoch, _) = it.read(0).unwrap();
    for offset in 0..10 {
        assert_eq!(it.write(progress(epoch, 0, 2 * offset, 2 * offset)), 0);
    }
    it.broker.wait_for("pruning", || requests::list_offset(&mut it.client, STATE, 0, -2) >= 8);
    it.broker.stop();
    it.broker.start_again();
    it.client = it.broker.client();
    requests::coordinator(&mut it.client, "another-group");
    assert_eq!(it.offsets(None)[1], (0, 0));
    assert_eq!(it.read(0), Ok((epoch, (0..10).map(|offset| (2 * offset, 2 * offset)).collect())));
}

#[test]
fn retention_holds_records_for_a_share_group_and_warns_of_them() {
    let mut it = Fixture::with(
        Options::new().set("log.retention.check.interval.ms", 50).set("log.retention.arrival.time.enable", false),
    );
    let configs = [("retention.ms", "3600000"), ("internal.segment.bytes", "300"), ("retention.hold.groups", GROUP)];
    requests::create_topic_with(&mut it.client, "held", 1, &configs);
    for hours in [4, 3, 2, 0] {
        requests::produce(&mut it.client, "held", 0, &Batch::of(["job"; 10]).timestamp(now_ms() - hours * 3_600_000));
    }
    assert_eq!(it.alter("held", &[15]), [0]);
    it.broker.wait_for_log("they are held for it");
    assert_eq!(requests::list_offset(&mut it.client, "held", 0, -2), 10);
}
