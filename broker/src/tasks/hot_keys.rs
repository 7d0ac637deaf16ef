//! Reads the keys of sampled batches for the hot key detector, one batch at a time and off the request workers.

use std::hash::BuildHasher;
use std::sync::Arc;

use foldhash::fast::RandomState;
use jackdaw_protocol::records::{HEADER_LEN, Header, RecordIter};

use crate::broker::Broker;
use crate::clients::Sample;
use crate::clients::hot_keys::{HotKeys, Keys};

/// A batch whose records decompress to more is skipped.
const MAX_RECORD_BYTES: usize = 8 << 20;
/// The records of a batch whose keys are read.
const MAX_KEYS: usize = 1_000;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (mut hot_keys, hasher) = (HotKeys::default(), RandomState::default());
    while let Some(sample) = broker.clients.next_sample().await {
        let (shared, hasher) = (broker.clone(), hasher.clone());
        let work = move || {
            examine(&sample, &mut hot_keys, &hasher, &shared);
            hot_keys
        };
        hot_keys = broker.clients.offload(work).await.unwrap_or_default();
    }
}

fn examine(sample: &Sample, hot_keys: &mut HotKeys, hasher: &RandomState, broker: &Broker) {
    let partition = &sample.partition;
    let Some(topic) = broker.topics.topic_by_id(partition.topic_id()) else { return };
    if topic.partitions().nth(1).is_none() {
        return;
    }
    let Some(hashes) = key_hashes(&sample.batch, hasher) else { return };
    let keys = Keys {
        connection: sample.connection,
        topic: topic.id(),
        partition: partition.index(),
        hashes: &hashes,
        records: sample.records,
    };
    let end_offsets = || topic.partitions().map(|replica| (replica.index(), replica.log().log_end_offset())).collect();
    if let Some(observation) = hot_keys.sample(&keys, end_offsets, broker.clients.now_ms()) {
        broker.clients.report(&sample.client, observation.of_topic(Some(topic.name().clone())));
    }
}

fn key_hashes(batch: &[u8], hasher: &RandomState) -> Option<Vec<Option<u64>>> {
    let codec = Header::parse(batch).ok()?.codec().ok()?;
    let body = codec.decompress(batch.get(HEADER_LEN..)?, MAX_RECORD_BYTES).ok()?;
    let records = RecordIter::new(&body).take(MAX_KEYS).map_while(Result::ok);
    Some(records.map(|record| record.key.map(|key| hasher.hash_one(key))).collect())
}
