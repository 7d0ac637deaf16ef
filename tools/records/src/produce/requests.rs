//! Combines the batches of all partitions that one broker leads into pipelined Produce requests.
//!
//! A request takes the batches that are waiting when it is sent. A partition submits its next batch only after the last one was
//! written or abandoned, so its batches keep their order, and a request has at most one of them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::produce_response::PartitionProduceResponse;
use jackdaw_protocol::messages::{ProduceRequest, ProduceResponse};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The most record bytes of a request with several batches, as with Java's `max.request.size`.
const REQUEST_BYTES: usize = 1 << 20;
/// The most requests that await their responses from one broker. Further batches wait, and so fill the next request.
const IN_FLIGHT: usize = 32;

/// The result of one batch. With `acks=0`, it is an empty response.
pub(super) type BatchResult = Result<PartitionProduceResponse, ClientError>;

/// A batch that waits for a request.
struct Queued {
    partition: i32,
    records: Bytes,
    /// Dropped when the batch is written, or has failed. Closed if its partition has abandoned it.
    unwritten: oneshot::Sender<()>,
    result: oneshot::Sender<BatchResult>,
}

/// What all requests have in common.
pub(super) struct Destination {
    pub(super) client: Arc<Client>,
    pub(super) topic: String,
    /// A request without its batches.
    pub(super) empty: ProduceRequest,
    /// How long a response may take.
    pub(super) timeout: Duration,
}

/// The queues of all brokers. The task of each ends when this is dropped.
pub(super) struct Requests {
    destination: Arc<Destination>,
    queues: Mutex<HashMap<i32, mpsc::UnboundedSender<Queued>>>,
}

impl Requests {
    pub(super) fn new(destination: Destination) -> Requests {
        Requests { destination: Arc::new(destination), queues: Mutex::default() }
    }

    /// Writes a batch to a broker, and returns the future of its result. Dropping this future abandons the batch.
    pub(super) async fn write(&self, broker: i32, partition: i32, records: Bytes) -> BoxFuture<'static, BatchResult> {
        let ((unwritten, written), (result, received)) = (oneshot::channel(), oneshot::channel());
        let start = || {
            let (queue, batches) = mpsc::unbounded_channel();
            tokio::spawn(self.destination.clone().send_all(broker, batches));
            queue
        };
        let queued = Queued { partition, records, unwritten, result };
        let _ = self.queues.lock().entry(broker).or_insert_with(start).send(queued);
        let _ = written.await;
        let destination = self.destination.clone();
        Box::pin(async move {
            let omitted = || format!("{}[{partition}] in the response of broker {broker}", destination.topic);
            received.await.unwrap_or_else(|_| Err(ClientError::NoLeader { what: omitted() }))
        })
    }
}

impl Destination {
    async fn send_all(self: Arc<Self>, broker: i32, mut queue: mpsc::UnboundedReceiver<Queued>) {
        let (window, mut waiting) = (Arc::new(Semaphore::new(IN_FLIGHT)), Vec::new());
        while !waiting.is_empty() || queue.recv_many(&mut waiting, usize::MAX).await > 0 {
            let Ok(permit) = window.clone().acquire_owned().await else { return };
            waiting.extend(std::iter::from_fn(|| queue.try_recv().ok()));
            let batches = take_request(&mut waiting);
            if batches.is_empty() {
                continue;
            }
            let (mut data, mut unwritten, mut results) = (Vec::new(), Vec::new(), HashMap::new());
            for batch in batches {
                data.push((batch.partition, batch.records));
                unwritten.push(batch.unwritten);
                results.insert(batch.partition, batch.result);
            }
            let is_abandoned = async {
                for batch in &mut unwritten {
                    batch.closed().await;
                }
            };
            let response = tokio::select! {
                written = self.write(broker, data) => written.unwrap_or_else(|error| Box::pin(async { Err(error) })),
                // A frozen broker accepts no bytes, and its partitions have new leaders.
                () = is_abandoned => continue,
            };
            tokio::spawn(async move {
                deliver(response.await, results);
                drop(permit);
            });
        }
    }

    /// Returns the future of the response, which is `None` with `acks=0`.
    async fn write(
        &self,
        broker: i32,
        batches: Vec<(i32, Bytes)>,
    ) -> Result<BoxFuture<'static, Result<Option<ProduceResponse>, ClientError>>, ClientError> {
        let data = |(partition, records): &(i32, Bytes)| {
            PartitionProduceData::default().with_index(*partition).with_records(Some(records.clone()))
        };
        let topic = TopicProduceData::default().with_name(topic_name(&self.topic));
        let request =
            self.empty.clone().with_topic_data(vec![topic.with_partition_data(batches.iter().map(data).collect())]);
        let records = Vec::from_iter(batches.into_iter().map(|(_, records)| records));
        let connection = self.client.broker(broker).await?;
        if request.acks == 0 {
            connection.send_unanswered(&request, records).await?;
            return Ok(Box::pin(async { Ok(None) }));
        }
        let response = connection.start(&request, records).await?.wait(self.timeout);
        Ok(Box::pin(async { response.await.map(Some) }))
    }
}

/// Removes the abandoned batches, and the oldest others that fit into a request, which it returns.
fn take_request(waiting: &mut Vec<Queued>) -> Vec<Queued> {
    waiting.retain(|batch| !batch.unwritten.is_closed());
    let sizes = waiting.iter().scan(0, |bytes, batch| {
        *bytes += batch.records.len();
        Some(*bytes)
    });
    let fitting = sizes.take_while(|bytes| *bytes <= REQUEST_BYTES).count();
    waiting.drain(..fitting.max(1).min(waiting.len())).collect()
}

fn deliver(
    response: Result<Option<ProduceResponse>, ClientError>,
    mut results: HashMap<i32, oneshot::Sender<BatchResult>>,
) {
    match response {
        Ok(Some(response)) => {
            for partition in response.responses.into_iter().flat_map(|topic| topic.partition_responses) {
                if let Some(result) = results.remove(&partition.index) {
                    let _ = result.send(Ok(partition));
                }
            }
        }
        Ok(None) => results.into_values().for_each(|result| drop(result.send(Ok(PartitionProduceResponse::default())))),
        Err(error) => results.into_values().for_each(|result| drop(result.send(Err(error.clone())))),
    }
}
