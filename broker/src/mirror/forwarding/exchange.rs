//! Sends forwarded batches to the source's leaders, and translates their responses.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::produce_response::PartitionProduceResponse;
use jackdaw_protocol::messages::{ProduceRequest, ProduceResponse, ResponseError};
use jackdaw_storage::Appended;

use super::{Forward, unavailable};
use crate::broker::Broker;
use crate::errors::{self, Failure};
use crate::mirror::source::topic_name;

/// Gives each batch its result at the source, by `deadline` on the monotonic clock. Returns the source's throttle time in
/// milliseconds.
pub(crate) async fn send_all(broker: &Broker, forwards: &mut [Forward], deadline: Duration) -> i32 {
    let mut by_leader = BTreeMap::<_, Vec<&mut Forward>>::new();
    for forward in forwards.iter_mut().filter(|forward| !forward.batches.is_empty()) {
        by_leader.entry((forward.mirror.clone(), forward.leader.clone())).or_default().push(forward);
    }
    let mut calls = Vec::new();
    for forwards in by_leader.into_values() {
        calls.push(send(broker, forwards, deadline));
    }
    join_all(calls).await.into_iter().max().unwrap_or(0)
}

async fn send(broker: &Broker, mut forwards: Vec<&mut Forward>, deadline: Duration) -> i32 {
    let Some((routes, leader)) = forwards.first().map(|it| (it.routes.clone(), it.leader.clone())) else { return 0 };
    let patience = deadline.saturating_sub(broker.clock.monotonic());
    let (requests, connection, mut responses) = (requests(&forwards, patience), routes.take(&leader), Vec::new());
    let sent = tokio::time::timeout(patience, connection.call_all(&requests, &mut responses)).await;
    let by_partition = Vec::from_iter(responses.iter().map(by_partition));
    let mut is_reusable = responses.len() == requests.len();
    for forward in &mut forwards {
        for index in 0..forward.batches.len() {
            let key = (&**forward.partition.topic(), forward.partition.index());
            let result = match (by_partition.get(index).and_then(|responses| responses.get(&key)), &sent) {
                (Some(response), _) => {
                    // Its address may have come to lead to another broker.
                    is_reusable &= !ResponseError::try_from_code(response.error_code).is_some_and(is_elsewhere);
                    translate(broker, forward, index, response)
                }
                (None, Ok(Err(error))) => Err(unavailable(&forward.mirror, &error.to_string())),
                (None, _) => {
                    let reason = format!("the source of mirror {} has not responded", forward.mirror);
                    Err(Failure::with(ResponseError::RequestTimedOut, reason))
                }
            };
            forward.results.push(result);
        }
    }
    if is_reusable {
        routes.put_back(leader, connection, broker.clock.monotonic());
    }
    responses.iter().map(|response| response.throttle_time_ms).max().unwrap_or(0)
}

/// A request has one batch for each partition, so the nth request has the nth batches.
fn requests(forwards: &[&mut Forward], timeout: Duration) -> Vec<ProduceRequest> {
    let mut requests: Vec<BTreeMap<&str, Vec<PartitionProduceData>>> = Vec::new();
    for forward in forwards {
        requests.resize_with(requests.len().max(forward.batches.len()), BTreeMap::new);
        for (topics, batch) in requests.iter_mut().zip(&forward.batches) {
            let data = PartitionProduceData::default().with_index(forward.partition.index());
            topics.entry(forward.partition.topic()).or_default().push(data.with_records(Some(batch.bytes().clone())));
        }
    }
    let topic = |(name, data)| TopicProduceData::default().with_name(topic_name(name)).with_partition_data(data);
    let empty =
        ProduceRequest::default().with_acks(-1).with_timeout_ms(timeout.as_millis().try_into().unwrap_or(i32::MAX));
    let request = |topics: BTreeMap<_, _>| empty.clone().with_topic_data(topics.into_iter().map(topic).collect());
    requests.into_iter().map(request).collect()
}

fn by_partition(response: &ProduceResponse) -> HashMap<(&str, i32), &PartitionProduceResponse> {
    let topics = response.responses.iter();
    topics.flat_map(|topic| topic.partition_responses.iter().map(|it| ((topic.name.as_str(), it.index), it))).collect()
}

/// Whether the error would make a client look for another leader, in the wrong cluster.
fn is_elsewhere(error: ResponseError) -> bool {
    use ResponseError::{KafkaStorageError, LeaderNotAvailable, NotLeaderOrFollower, UnknownTopicOrPartition};
    matches!(error, NotLeaderOrFollower | LeaderNotAvailable | UnknownTopicOrPartition | KafkaStorageError)
}

fn translate(
    broker: &Broker,
    forward: &Forward,
    index: usize,
    response: &PartitionProduceResponse,
) -> Result<Appended, Failure> {
    let (mirror, base_offset) = (&forward.mirror, response.base_offset);
    if let Some(error) = ResponseError::try_from_code(response.error_code) {
        let reason = errors::reason(response.error_code, response.error_message.as_deref().map(str::to_owned));
        if is_elsewhere(error) {
            return Err(unavailable(mirror, &format!("the source reports {reason}")));
        }
        // Clients would end on this error, although the permission is not theirs.
        if error == ResponseError::TopicAuthorizationFailed {
            const DENIED: &str = "its principal lacks the Write permission on the topic at the source";
            if forward.routes.may_log(broker.clock.monotonic()) {
                tracing::warn!(
                    mirror,
                    topic = &**forward.partition.topic(),
                    "a mirror cannot forward writes: {DENIED}"
                );
            }
            return Err(unavailable(mirror, DENIED));
        }
        let records = response.record_errors.iter();
        let records =
            records.map(|it| (it.batch_index, it.batch_index_error_message.as_deref().unwrap_or_default().into()));
        let failure = Failure::with(error, format!("the source of mirror {mirror} rejected the batch: {reason}"));
        return Err(Failure { records: records.collect(), ..failure });
    }
    let last_offset = base_offset.checked_add(forward.batches[index].header().last_offset_delta().into());
    match last_offset.filter(|last| forward.log_end <= base_offset && *last < i64::MAX) {
        Some(last_offset) => Ok(Appended {
            base_offset,
            last_offset,
            log_append_time: response.log_append_time_ms,
            log_start_offset: response.log_start_offset,
            duplicate: false,
        }),
        // The source has lost records, or has recreated the topic.
        None => {
            Err(unavailable(mirror, &format!("the source has put it at offset {base_offset}, which is taken here")))
        }
    }
}
