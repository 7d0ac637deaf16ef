//! The workloads that the chaos run lacks without librdkafka: pipelining producers, clients that return to `replaced_leaders`,
//! DeleteRecords, `bursts` of acks=1, and a check of Metadata.
//! `migration` has those of a second cluster. Each ends with its first finding.

mod bursts;
pub(crate) mod migration;
mod replaced_leaders;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use jackdaw_chaos::external::{ChaosClient, attempt};
use jackdaw_client::topics::NewTopic;
use jackdaw_client::{Client, ClientError, ClientSecurity, Connection, Topic, topic_name};
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::produce_response::PartitionProduceResponse;
use jackdaw_protocol::messages::{
    DeleteRecordsRequest, FetchRequest, InitProducerIdRequest, MetadataRequest, ProduceRequest, ResponseError,
};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::plan::Setup;

/// Its replicas delete their segments at different times, so they are not compared.
pub(crate) const TRIMMED: &str = "trimmed";
const PIPELINED: &str = "pipelined";
const IN_FLIGHT: i32 = 5;
const PAUSE: Duration = Duration::from_millis(100);
/// A broker is fenced only for a moment after it begins to listen.
const RECONNECT_PAUSE: Duration = Duration::from_millis(20);
const METADATA_PAUSE: Duration = Duration::from_millis(300);
const TIMEOUT_MS: u16 = 2_000;
const FETCH_BYTES: i32 = 1 << 20;

pub(crate) struct Workloads {
    tasks: JoinSet<Option<String>>,
    is_stopping: Rc<Cell<bool>>,
    /// What is left of the current burst.
    pub(crate) burst_bytes: Rc<Cell<usize>>,
    pub(crate) findings: Vec<String>,
}

impl Workloads {
    pub(crate) fn start(bootstrap: &[String], seed: u64, setup: &Setup) -> Workloads {
        let (mut tasks, is_stopping) = (JoinSet::new(), Rc::new(Cell::new(false)));
        if setup.pipelining {
            tasks.spawn_local(pipeline(ChaosClient::new(bootstrap, seed), is_stopping.clone()));
            tasks.spawn_local(replaced_leaders::run(ChaosClient::new(bootstrap, seed), is_stopping.clone()));
        }
        if setup.deleting_records {
            tasks.spawn_local(delete_records(ChaosClient::new(bootstrap, seed), is_stopping.clone()));
        }
        let burst_bytes = Rc::new(Cell::new(0));
        if setup.has_bursts {
            tasks.spawn_local(bursts::run(ChaosClient::new(bootstrap, seed), burst_bytes.clone(), is_stopping.clone()));
        }
        for address in bootstrap {
            tasks.spawn_local(watch_metadata(address.clone(), is_stopping.clone()));
        }
        Workloads { tasks, is_stopping, burst_bytes, findings: Vec::new() }
    }

    /// Lets each workload complete its current round. Returns whether all have ended.
    pub(crate) fn stop(&mut self) -> bool {
        self.is_stopping.set(true);
        while let Some(ended) = self.tasks.try_join_next() {
            self.findings.extend(ended.unwrap_or_else(|panic| Some(panic.to_string())));
        }
        self.tasks.is_empty()
    }
}

async fn retry<T>(client: &mut ChaosClient, mut request: impl AsyncFnMut(&Client) -> Result<T, ClientError>) -> T {
    loop {
        match attempt(async { request(client.get().await?).await }).await {
            Ok(response) => return response,
            Err(_) => client.forget(),
        }
        sleep(PAUSE).await;
    }
}

async fn create(client: &Client, topic: NewTopic) -> Result<(), ClientError> {
    let topic = NewTopic { partitions: topic.partitions.or(Some(1)), replication_factor: Some(3), ..topic };
    match client.controller().await?.create_topic(&topic, TIMEOUT_MS.into()).await {
        Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) => Ok(()),
        result => result,
    }
}

async fn producer_id(client: &Client) -> Result<i64, ClientError> {
    let response = client.any().await?.send(&InitProducerIdRequest::default().with_transactional_id(None)).await?;
    ClientError::check("producer id", response.error_code, None).map(|()| response.producer_id.0)
}

async fn fetch(client: &Client, name: &str, index: i32, offset: i64) -> Result<Vec<Batch>, ClientError> {
    let topic = client.topic(name).await?;
    fetch_from(&*client.broker(topic.leader(index)?).await?, &topic, index, offset).await
}

async fn fetch_from(leader: &Connection, topic: &Topic, index: i32, offset: i64) -> Result<Vec<Batch>, ClientError> {
    let partition = FetchPartition::default().with_partition(index).with_fetch_offset(offset);
    let partition = partition.with_partition_max_bytes(FETCH_BYTES);
    let wanted = FetchTopic::default().with_topic(topic_name(&topic.name)).with_topic_id(topic.id);
    let request = FetchRequest::default().with_max_wait_ms(100).with_min_bytes(1).with_max_bytes(FETCH_BYTES);
    let mut response = leader.send(&request.with_topics(vec![wanted.with_partitions(vec![partition])])).await?;
    let fetched = response.responses.remove(0).partitions.remove(0);
    ClientError::check("fetch", fetched.error_code, None)?;
    Ok(Batch::split_all(fetched.records.unwrap_or_default()).flatten().collect())
}

/// Sends a record in each batch, at a steady pace and before it reads any response.
async fn produce(
    client: &Client,
    topic: &str,
    batches: impl IntoIterator<Item = BatchBuilder>,
) -> Result<Vec<PartitionProduceResponse>, ClientError> {
    produce_to(&*client.broker(client.leader(topic, 0).await?).await?, topic, batches).await
}

async fn produce_to(
    connection: &Connection,
    topic: &str,
    batches: impl IntoIterator<Item = BatchBuilder>,
) -> Result<Vec<PartitionProduceResponse>, ClientError> {
    let (mut in_flight, mut responses) = (Vec::new(), Vec::new());
    for mut batch in batches {
        batch.push(jiff::Timestamp::now().as_millisecond(), None, Some(b"value".as_slice()), &[]);
        let bytes = batch.build();
        let data = PartitionProduceData::default().with_records(Some(bytes.clone()));
        let data = TopicProduceData::default().with_name(topic_name(topic)).with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(TIMEOUT_MS.into());
        in_flight.push(connection.start(&request.with_topic_data(vec![data]), [bytes]).await?);
        sleep(PAUSE).await;
    }
    for request in in_flight {
        let response = request.wait(Duration::from_millis(TIMEOUT_MS.into())).await?;
        responses.extend(response.responses.into_iter().flat_map(|topic| topic.partition_responses));
    }
    Ok(responses)
}

/// One new producer after the other sends its first batches. The oldest unacknowledged one is never out of order.
async fn pipeline(mut client: ChaosClient, is_stopping: Rc<Cell<bool>>) -> Option<String> {
    retry(&mut client, async |client| create(client, NewTopic::named(PIPELINED)).await).await;
    let mut last_offset = -1;
    while !is_stopping.get() {
        let (id, mut oldest) = (retry(&mut client, producer_id).await, 0);
        let finding = retry(&mut client, async |client| {
            let batches = (oldest..IN_FLIGHT).map(|sequence| BatchBuilder::new(Codec::None).producer(id, 0, sequence));
            for response in produce(client, PIPELINED, batches).await? {
                if response.error_code == ResponseError::OutOfOrderSequenceNumber.code() {
                    return Ok(Some("is out of order".to_owned()));
                }
                ClientError::check("produce", response.error_code, None)?;
                if response.base_offset != last_offset + 1 {
                    return Ok(Some(format!("has offset {} after {last_offset}", response.base_offset)));
                }
                (oldest, last_offset) = (oldest + 1, response.base_offset);
            }
            Ok(None)
        });
        if let Some(finding) = finding.await {
            return Some(format!("batch {oldest} of producer {id} in {PIPELINED}-0 {finding}"));
        }
    }
    None
}

/// Deletes each record that it has produced. No later leader has a log start offset below an acknowledged deletion.
async fn delete_records(mut client: ChaosClient, is_stopping: Rc<Cell<bool>>) -> Option<String> {
    retry(&mut client, async |client| create(client, NewTopic::named(TRIMMED)).await).await;
    let mut deleted_before = 0;
    while !is_stopping.get() {
        let returned_from = retry(&mut client, async |client| {
            let appended = produce(client, TRIMMED, [BatchBuilder::new(Codec::None)]).await?.remove(0);
            ClientError::check("produce", appended.error_code, None)?;
            if appended.log_start_offset < deleted_before {
                return Ok(Some(appended.log_start_offset));
            }
            let partition = DeleteRecordsPartition::default().with_offset(appended.base_offset + 1);
            let topic = DeleteRecordsTopic::default().with_name(topic_name(TRIMMED)).with_partitions(vec![partition]);
            let request = DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS.into());
            let response = client.broker(client.leader(TRIMMED, 0).await?).await?.send(&request).await?;
            ClientError::check("delete records", response.topics[0].partitions[0].error_code, None)?;
            deleted_before = appended.base_offset + 1;
            Ok(None)
        });
        if let Some(start) = returned_from.await {
            return Some(format!(
                "deleted records have returned: {TRIMMED}-0 starts at {start} instead of {deleted_before}"
            ));
        }
        sleep(3 * PAUSE).await;
    }
    None
}

/// No Metadata response of this broker is without a broker: librdkafka would never connect again.
async fn watch_metadata(address: String, is_stopping: Rc<Cell<bool>>) -> Option<String> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    while !is_stopping.get() {
        if let Ok(connection) = attempt(Connection::open(&address, "metadata", &ClientSecurity::default())).await {
            while let Some(response) = attempt(connection.send(&request)).await.ok().filter(|_| !is_stopping.get()) {
                if response.brokers.is_empty() {
                    return Some(format!("a Metadata response of {address} has no broker"));
                }
                sleep(METADATA_PAUSE).await;
            }
        }
        sleep(RECONNECT_PAUSE).await;
    }
    None
}
