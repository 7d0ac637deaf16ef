//! Produces one record.

use jackdaw_client::partitioner::partition_of_key;
use jackdaw_client::{Client, ClientError, human, topic_name};
use jackdaw_protocol::messages::ProduceRequest;
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::records::{BatchBuilder, Codec};

const PRODUCE_TIMEOUT_MS: i32 = 15_000;

/// A record to produce.
#[derive(Debug, Clone, Default)]
pub struct NewRecord {
    /// If `None`, the key selects the partition as in Kafka's Java client, and without a key it is random.
    pub partition: Option<i32>,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// Produces one record to an existing topic with acks=all, and returns its partition and offset. It does not retry,
/// so it never writes a duplicate.
pub async fn produce(client: &Client, name: &str, record: &NewRecord) -> Result<(i32, i64), ClientError> {
    let topic = client.topic(name).await?;
    let count = (topic.partitions.len() as i32).max(1);
    let by_key = record.key.as_deref().map(|key| partition_of_key(key, count));
    let partition = record.partition.or(by_key).unwrap_or_else(|| rand::random_range(0..count));
    let headers: Vec<_> = record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(human::now_ms(), record.key.as_deref(), record.value.as_deref(), &headers);
    let data = PartitionProduceData::default().with_index(partition).with_records(Some(batch.build()));
    let request = ProduceRequest::default()
        .with_transactional_id(None)
        .with_acks(-1)
        .with_timeout_ms(PRODUCE_TIMEOUT_MS)
        .with_topic_data(vec![TopicProduceData::default().with_name(topic_name(name)).with_partition_data(vec![data])]);
    let leader = client.broker(topic.leader(partition)?).await?;
    let response = leader.send(&request).await?;
    let Some(result) = response.responses.iter().flat_map(|topic| &topic.partition_responses).next() else {
        let reason = "it has no partition".to_owned();
        return Err(ClientError::Garbled { address: leader.address().to_owned(), api: "Produce", reason });
    };
    let of_record = result.record_errors.first().and_then(|error| error.batch_index_error_message.as_deref());
    ClientError::check(
        format!("{name}[{partition}]"),
        result.error_code,
        of_record.or(result.error_message.as_deref()),
    )?;
    Ok((partition, result.base_offset))
}
