//! The session of a share group's member on one broker, for partition 0 of one topic. It does not join the group.

use kafka_protocol::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use kafka_protocol::messages::share_fetch_response::PartitionData;
use kafka_protocol::messages::{
    FindCoordinatorRequest, GroupId, InitializeShareGroupStateRequest, ShareAcknowledgeRequest, ShareFetchRequest,
    ShareFetchResponse, initialize_share_group_state_request as initialize, share_acknowledge_request as acknowledge,
};

use crate::requests::{self, text};
use crate::shared::unique;
use crate::wire::Client;

pub const ACCEPT: i8 = 1;
pub const RELEASE: i8 = 2;
pub const REJECT: i8 = 3;
/// The wait time of a fetch that expects records.
pub const WAIT_MS: i32 = 20_000;

const GROUP_RESOURCE: i8 = 32;
const SHARE_COORDINATOR: i8 = 2;

/// First offset, last offset and delivery count.
pub type Range = (i64, i64, i16);

/// Changes a setting of a group.
pub fn set(client: &mut Client, group: &str, key: &str, value: &str) {
    let request = requests::alter_request(GROUP_RESOURCE, group, key, 0, Some(value));
    assert_eq!(requests::alter(client, &request), (0, String::new()));
}

/// Initializes the share state of partition 0, if this broker is its coordinator and ready. Returns whether it did.
pub fn try_initialize(client: &mut Client, group: &str, topic: &str, state_epoch: i32, start_offset: i64) -> bool {
    // Any key creates the coordinator's topic.
    let find = FindCoordinatorRequest::default().with_key_type(SHARE_COORDINATOR);
    client.call(6, &find.with_coordinator_keys(vec![text("g:AAAAAAAAAAAAAAAAAAAAAQ:0")]));
    let partition = initialize::PartitionData::default().with_state_epoch(state_epoch).with_start_offset(start_offset);
    let topic = initialize::InitializeStateData::default().with_topic_id(requests::topic_id(client, topic).topic_id);
    let request = InitializeShareGroupStateRequest::default().with_group_id(text(group));
    let response = client.call(0, &request.with_topics(vec![topic.with_partitions(vec![partition])]));
    response.results[0].partitions[0].error_code == 0
}

/// The acquired ranges of a response.
pub fn acquired(response: &ShareFetchResponse) -> Vec<Range> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let ranges = partitions.flat_map(|partition| {
        assert_eq!((partition.error_code, partition.acknowledge_error_code), (0, 0), "{partition:?}");
        &partition.acquired_records
    });
    ranges.map(|range| (range.first_offset, range.last_offset, range.delivery_count)).collect()
}

pub struct ShareConsumer {
    pub client: Client,
    /// The epoch of the next request.
    pub epoch: i32,
    template: ShareFetchRequest,
}

impl ShareConsumer {
    pub fn new(mut client: Client, group: &str, topic: &str) -> ShareConsumer {
        let topic = FetchTopic::default().with_topic_id(requests::topic_id(&mut client, topic).topic_id);
        let template = ShareFetchRequest::default()
            .with_group_id(Some(GroupId(text(group))))
            .with_member_id(Some(text(&unique("member"))))
            .with_min_bytes(1)
            .with_batch_size(500)
            .with_topics(vec![topic.with_partitions(vec![FetchPartition::default()])]);
        ShareConsumer { client, epoch: 0, template }
    }

    /// The next ShareFetch of the session.
    pub fn request(&mut self, max_records: i32, max_wait_ms: i32) -> ShareFetchRequest {
        self.epoch += 1;
        let request = self.template.clone().with_share_session_epoch(self.epoch - 1);
        request.with_max_records(max_records).with_max_wait_ms(max_wait_ms)
    }

    /// Sends a fetch that waits for records, and returns its correlation id.
    pub fn send_fetch(&mut self, max_records: i32) -> i32 {
        let request = self.request(max_records, WAIT_MS);
        self.client.send(1, &request)
    }

    pub fn receive(&mut self, correlation_id: i32) -> Vec<Range> {
        acquired(&self.client.recv::<ShareFetchRequest>(1, correlation_id))
    }

    /// Waits for records.
    pub fn fetch(&mut self, max_records: i32) -> Vec<Range> {
        let sent = self.send_fetch(max_records);
        self.receive(sent)
    }

    /// The result of a fetch that waits for at most `max_wait_ms`.
    pub fn poll(&mut self, max_wait_ms: i32) -> PartitionData {
        let request = self.request(500, max_wait_ms);
        self.client.call(1, &request).responses.remove(0).partitions.remove(0)
    }

    /// Acknowledges a range, and waits for more records in the same request.
    pub fn acknowledge_and_fetch(&mut self, first: i64, last: i64, types: &[i8]) -> Vec<Range> {
        let mut request = self.request(500, WAIT_MS);
        let batch = AcknowledgementBatch::default().with_first_offset(first).with_last_offset(last);
        request.topics[0].partitions[0].acknowledgement_batches.push(batch.with_acknowledge_types(types.to_vec()));
        acquired(&self.client.call(1, &request))
    }

    /// The next ShareAcknowledge of the session.
    pub fn acknowledgement(&mut self, first: i64, last: i64, types: &[i8]) -> ShareAcknowledgeRequest {
        let fetch = self.request(0, 0);
        let batch = acknowledge::AcknowledgementBatch::default().with_first_offset(first).with_last_offset(last);
        let partition = acknowledge::AcknowledgePartition::default()
            .with_acknowledgement_batches(vec![batch.with_acknowledge_types(types.to_vec())]);
        let topic = acknowledge::AcknowledgeTopic::default().with_topic_id(fetch.topics[0].topic_id);
        ShareAcknowledgeRequest::default()
            .with_group_id(fetch.group_id)
            .with_member_id(fetch.member_id)
            .with_share_session_epoch(fetch.share_session_epoch)
            .with_topics(vec![topic.with_partitions(vec![partition])])
    }

    /// Acknowledges a range, and returns the error code of the request or else of the partition.
    pub fn acknowledge(&mut self, first: i64, last: i64, types: &[i8]) -> i16 {
        let request = self.acknowledgement(first, last, types);
        let response = self.client.call(1, &request);
        response.responses.first().map_or(response.error_code, |topic| topic.partitions[0].error_code)
    }
}
