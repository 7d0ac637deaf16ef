//! Transactions without a coordinator: where a broker does not ask for one, a producer begins by writing, and a marker ends it.

use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use kafka_protocol::messages::{ProduceRequest, TransactionalId, WriteTxnMarkersRequest};

use crate::batch::{self, Batch};
use crate::requests::{self, text, topic};
use crate::wire::Client;

/// The setting that such a broker has.
pub const UNVERIFIED: (&str, &str) = ("transaction.partition.verification.enable", "false");
/// The isolation level of readers of committed records.
pub const COMMITTED: i8 = 1;

/// One record of a transaction for partition 0, with acks=all, still to be sent.
pub fn record(id: &str, (producer, epoch): (i64, i16), sequence: i32, name: &str, value: &str) -> ProduceRequest {
    let batch = Batch::of([value]).producer(producer, epoch, sequence).transactional();
    requests::produce_request(name, 0, -1, batch.bytes()).with_transactional_id(Some(TransactionalId(text(id))))
}

/// One batch of a transaction, with acks=all; the error code.
pub fn write(client: &mut Client, name: &str, producer: i64, sequence: i32, value: &str) -> i16 {
    let request = record("a producer", (producer, 0), sequence, name, value);
    client.call(11, &request).responses[0].partition_responses[0].error_code
}

/// Writes the marker that ends a transaction; the error code.
pub fn end(client: &mut Client, name: &str, producer: i64, committed: bool) -> i16 {
    let topics = vec![WritableTxnMarkerTopic::default().with_name(topic(name)).with_partition_indexes(vec![0])];
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.into())
        .with_transaction_result(committed)
        .with_topics(topics);
    let answer = client.call(1, &WriteTxnMarkersRequest::default().with_markers(vec![marker]));
    answer.markers[0].topics[0].partitions[0].error_code
}

/// What a fetch of partition 0 gives, without waiting.
pub fn fetch(
    client: &mut Client,
    version: i16,
    name: &str,
    isolation: i8,
    offset: i64,
    max_bytes: i32,
) -> PartitionData {
    let mut request = requests::fetch_request(name, 0, offset, 0, 0).with_isolation_level(isolation);
    if version >= 13 {
        request.topics[0].topic_id = requests::topic_id(client, name).topic_id;
        request.topics[0].topic = Default::default();
    }
    request.topics[0].partitions[0].partition_max_bytes = max_bytes;
    client.call(version, &request).responses.remove(0).partitions.remove(0)
}

/// The values in an answer. A marker's is none that anybody wrote.
pub fn texts(data: &PartitionData) -> Vec<String> {
    batch::texts(data.records.clone().unwrap())
}

/// Producers and first offsets of the aborted transactions in an answer.
pub fn aborted(data: &PartitionData) -> Option<Vec<(i64, i64)>> {
    let aborted = data.aborted_transactions.as_ref()?;
    Some(aborted.iter().map(|txn| (txn.producer_id.0, txn.first_offset)).collect())
}
