//! An acks=1 producer that writes steadily, and in bursts. In the end, the log must have every acknowledged batch at its offset.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

use jackdaw_chaos::external::ChaosClient;
use jackdaw_client::topics::NewTopic;
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::messages::ProduceRequest;
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use tokio::time::sleep;

use super::{PAUSE, TIMEOUT_MS, create, fetch, retry};
use crate::plan::BURST_TOPIC;

const LARGE_BYTES: usize = 100_000;

/// The offset and the checksum of a batch, which has one record.
type Stored = (i64, u32);

pub(super) async fn run(
    mut client: ChaosClient,
    burst_bytes: Rc<Cell<usize>>,
    is_stopping: Rc<Cell<bool>>,
) -> Option<String> {
    // The leader then syncs its whole backlog at once, as the kernel's writeback would make it.
    let topic =
        || NewTopic { configs: vec![("flush.ms".to_owned(), "500".to_owned())], ..NewTopic::named(BURST_TOPIC) };
    retry(&mut client, async |client| create(client, topic()).await).await;
    let mut acknowledged = Vec::new();
    while !is_stopping.get() {
        let len = burst_bytes.get().min(LARGE_BYTES);
        burst_bytes.set(burst_bytes.get() - len);
        let number = acknowledged.len();
        acknowledged.push(retry(&mut client, async |client| produce(client, number, len, 1).await).await);
        if len == 0 {
            sleep(PAUSE).await;
        }
    }
    let (end, _) = retry(&mut client, async |client| produce(client, acknowledged.len(), 0, -1).await).await;
    let mut stored = BTreeSet::<Stored>::new();
    while let Some(next) = Some(stored.last().map_or(0, |(offset, _)| offset + 1)).filter(|next| *next < end) {
        let batches = retry(&mut client, async |client| fetch(client, BURST_TOPIC, 0, next).await).await;
        stored.extend(batches.iter().map(|batch| (batch.header().base_offset(), batch.header().crc())));
    }
    let lost = Vec::from_iter(acknowledged.iter().filter(|it| !stored.contains(it)));
    let (first, _) = lost.first()?;
    Some(format!("{BURST_TOPIC}-0 lacks {} records of acks=1, the first at offset {first}", lost.len()))
}

async fn produce(client: &Client, number: usize, len: usize, acks: i16) -> Result<Stored, ClientError> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(jiff::Timestamp::now().as_millisecond(), Some(&number.to_be_bytes()), Some(&vec![0; len]), &[]);
    let bytes = builder.build();
    let checksum = Batch::check(bytes.clone()).expect("the builder makes valid batches").header().crc();
    let data = PartitionProduceData::default().with_records(Some(bytes));
    let data = TopicProduceData::default().with_name(topic_name(BURST_TOPIC)).with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(TIMEOUT_MS.into());
    let leader = client.broker(client.leader(BURST_TOPIC, 0).await?).await?;
    let response = leader.send(&request.with_topic_data(vec![data])).await?;
    let appended = &response.responses[0].partition_responses[0];
    ClientError::check("produce", appended.error_code, None).map(|()| (appended.base_offset, checksum))
}
