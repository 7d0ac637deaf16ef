//! A source whose only partition has whatever log a test gives it. It responds to Fetch by Apache Kafka's rules.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_protocol::messages::fetch_request::FetchPartition;
use jackdaw_protocol::messages::fetch_response::{EpochEndOffset, FetchableTopicResponse, PartitionData};
use jackdaw_protocol::messages::{
    DescribeConfigsRequest, FetchRequest, ListOffsetsRequest, MetadataRequest, ResponseError,
};
use jackdaw_protocol::records::Header;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, Client, requests};

use super::proxy::Proxy;
use super::support::options;

/// The name of the topic.
pub(crate) const TOPIC: &str = "t";

/// The source's partition.
#[derive(Clone, Default)]
pub(crate) struct SourceLog {
    pub(crate) start: i64,
    pub(crate) batches: Vec<Bytes>,
    pub(crate) leader_epoch: i32,
    /// The log end offset, unless it is set.
    pub(crate) high_watermark: Option<i64>,
    /// The index of the first batch of a second segment. A response ends with its segment.
    pub(crate) second_segment: Option<usize>,
    /// Applied to the records of the next response that has any.
    pub(crate) damage: Option<fn(&mut Vec<u8>)>,
}

pub(crate) struct Scripted {
    pub(crate) proxy: Proxy,
    log: Arc<Mutex<SourceLog>>,
    pub(crate) broker: Broker,
}

/// A batch with the base offset and leader epoch that a source has assigned.
pub(crate) fn stored(batch: &Batch, base_offset: i64, leader_epoch: i32) -> Bytes {
    let mut bytes = batch.bytes().to_vec();
    bytes[..8].copy_from_slice(&base_offset.to_be_bytes());
    bytes[12..16].copy_from_slice(&leader_epoch.to_be_bytes());
    bytes.into()
}

/// Ten records from `base_offset` on, whose values name the leader epoch.
pub(crate) fn ten(base_offset: i64, leader_epoch: i32) -> Bytes {
    stored(&Batch::of((0..10).map(|at| format!("{at} of epoch {leader_epoch}"))), base_offset, leader_epoch)
}

/// What a replica returns to a consumer for partition 0.
pub(crate) fn fetch(client: &mut Client, offset: i64) -> PartitionData {
    client
        .call(requests::FETCH, &requests::fetch_request(TOPIC, 0, offset, 0, 0))
        .responses
        .remove(0)
        .partitions
        .remove(0)
}

/// All batches that a replica serves from `offset` on.
pub(crate) fn batches_from(client: &mut Client, offset: i64) -> Vec<Bytes> {
    try_batches_from(offset, |offset| Some(fetch(client, offset))).unwrap()
}

/// The batches that `fetch` returns from `offset` on, until a response has no records. `None` if a fetch fails before that.
pub(crate) fn try_batches_from(
    mut offset: i64,
    mut fetch: impl FnMut(i64) -> Option<PartitionData>,
) -> Option<Vec<Bytes>> {
    let mut batches = Vec::new();
    loop {
        let mut records = fetch(offset)?.records.unwrap_or_default();
        if records.is_empty() {
            return Some(batches);
        }
        while !records.is_empty() {
            offset = header(&records).last_offset() + 1;
            batches.push(records.split_to(header(&records).size_in_bytes()));
        }
    }
}

fn header(batch: &[u8]) -> Header<'_> {
    Header::parse(batch).unwrap()
}

impl Scripted {
    /// The topic has these settings.
    pub(crate) fn start(log: SourceLog, configs: &[(&str, &str)]) -> Scripted {
        let broker = options().start();
        requests::create_topic_with(&mut broker.client(), TOPIC, 1, configs);
        let log = Arc::new(Mutex::new(log));
        Scripted { proxy: Scripted::serve(&broker, &log), log, broker }
    }

    /// A broker of the same cluster that has these batches, and leads in the leader epoch of the last one.
    pub(crate) fn another_broker(&self, batches: &[Bytes]) -> Proxy {
        Scripted::replica_of(&self.broker, batches)
    }

    /// The same for the cluster of any broker that has the topic.
    pub(crate) fn replica_of(broker: &Broker, batches: &[Bytes]) -> Proxy {
        Scripted::serve(broker, &Arc::new(Mutex::new(SourceLog::of(batches))))
    }

    fn serve(broker: &Broker, log: &Arc<Mutex<SourceLog>>) -> Proxy {
        let proxy = Proxy::to(broker.address());
        let shared = log.clone();
        proxy.edit::<MetadataRequest>(move |_, response| {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.leader_epoch = shared.lock().unwrap().leader_epoch);
        });
        let shared = log.clone();
        proxy.edit::<ListOffsetsRequest>(move |request, response| {
            let log = shared.lock().unwrap();
            let is_earliest = request.topics[0].partitions[0].timestamp == -2;
            let found = &mut response.topics[0].partitions[0];
            (found.error_code, found.offset) = (0, if is_earliest { log.start } else { log.high_watermark() });
        });
        let shared = log.clone();
        proxy.edit::<FetchRequest>(move |request, response| {
            std::thread::sleep(Duration::from_millis(10));
            let topic = &request.topics[0];
            let data = shared.lock().unwrap().read(&topic.partitions[0]);
            let topic = FetchableTopicResponse::default().with_topic(topic.topic.clone()).with_topic_id(topic.topic_id);
            // Without a session, each request has the fetch offset.
            (response.error_code, response.session_id) = (0, 0);
            response.responses = vec![topic.with_partitions(vec![data])];
        });
        proxy
    }

    /// With these batches, in the leader epoch of the last one.
    pub(crate) fn with(batches: &[Bytes]) -> Scripted {
        Scripted::start(SourceLog::of(batches), &[])
    }

    /// Responds as to a principal without DESCRIBE_CONFIGS.
    pub(crate) fn deny_settings(&self) {
        self.proxy.edit::<DescribeConfigsRequest>(|_, response| {
            response.results[0].error_code = ResponseError::TopicAuthorizationFailed.code();
        });
    }

    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut SourceLog) -> T) -> T {
        change(&mut self.log.lock().unwrap())
    }

    pub(crate) fn batches(&self) -> Vec<Bytes> {
        self.change(|log| log.batches.clone())
    }
}

impl SourceLog {
    fn of(batches: &[Bytes]) -> SourceLog {
        let leader_epoch = batches.last().map_or(0, |batch| header(batch).leader_epoch().max(0));
        SourceLog { batches: batches.to_vec(), leader_epoch, ..SourceLog::default() }
    }

    fn end(&self) -> i64 {
        self.batches.last().map_or(self.start, |batch| header(batch).last_offset() + 1)
    }

    fn high_watermark(&self) -> i64 {
        self.high_watermark.unwrap_or(self.end())
    }

    /// The largest leader epoch that is not above `requested`, and its end offset.
    fn epoch_end(&self, requested: i32) -> (i32, i64) {
        let headers = || self.batches.iter().map(|batch| header(batch));
        let epoch = headers().map(|it| it.leader_epoch()).filter(|epoch| (0..=requested).contains(epoch)).max();
        let next = headers().find(|it| it.leader_epoch() > requested);
        (epoch.unwrap_or(requested), next.map_or(self.end(), |it| it.base_offset()))
    }

    fn read(&mut self, request: &FetchPartition) -> PartitionData {
        let error =
            |error: ResponseError| PartitionData::default().with_error_code(error.code()).with_high_watermark(-1);
        let (offset, last_epoch, high_watermark) =
            (request.fetch_offset, request.last_fetched_epoch, self.high_watermark());
        if request.current_leader_epoch != self.leader_epoch {
            return error(ResponseError::FencedLeaderEpoch);
        }
        let data = PartitionData::default().with_high_watermark(high_watermark).with_log_start_offset(self.start);
        let (epoch, end_offset) = self.epoch_end(last_epoch);
        if offset >= self.start && last_epoch >= 0 && (epoch < last_epoch || end_offset < offset) {
            return data.with_diverging_epoch(EpochEndOffset::default().with_epoch(epoch).with_end_offset(end_offset));
        }
        if !(self.start..=self.end()).contains(&offset) {
            return error(ResponseError::OffsetOutOfRange);
        }
        let (first, second) = self.batches.split_at(self.second_segment.unwrap_or(self.batches.len()));
        let is_before = |batch: &Bytes| header(batch).last_offset() < offset;
        let is_in_second = second.first().is_some_and(|batch| header(batch).base_offset() <= offset);
        let segment = if is_in_second || first.iter().all(is_before) { second } else { first };
        let visible =
            segment.iter().skip_while(|it| is_before(it)).take_while(|it| header(it).last_offset() < high_watermark);
        let mut records: Vec<u8> = visible.flat_map(|batch| batch.to_vec()).collect();
        if let Some(damage) = self.damage.take_if(|_| !records.is_empty()) {
            damage(&mut records);
        }
        data.with_records(Some(records.into()))
    }
}
