use std::sync::atomic::AtomicI32;

use jackdaw_protocol::messages::api_versions_response::ApiVersion;
use jackdaw_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use jackdaw_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use jackdaw_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, BrokerId, FetchResponse, MetadataRequest, MetadataResponse,
};
use jackdaw_test_support::fake::{FakeBroker, with_nodes};

use super::*;
use crate::run::faults::cluster_changes::numbers;

#[test]
fn records_that_are_damaged_or_gone_are_never_right_and_a_leader_that_moved_is() {
    let read = |bytes: Vec<u8>| values("chaos-0", 0, bytes.into(), &mut Committed::new(&[]));
    let mut bytes = numbers(7..8, 10, None).to_vec();
    assert_eq!(read(bytes.clone()).unwrap(), (vec![(0, 7)], 1));
    *bytes.last_mut().unwrap() ^= 1;
    assert!(loss::is_read_error(&read(bytes).unwrap_err()), "its checksum is wrong");
    let answer = |code: ResponseError| ClientError::check("chaos-0", code.code(), None).unwrap_err();
    assert!(loss::is_read_error(&answer(ResponseError::OffsetOutOfRange)));
    assert!(!loss::is_read_error(&answer(ResponseError::NotLeaderOrFollower)));
}

/// The address of two leaders of the topic `t`. That of partition 0 returns one record for each fetch. That of partition 1 has no
/// records, and adds to `waited_ms` how long a real broker would wait for them.
fn busy_and_idle_leader(waited_ms: Arc<AtomicI32>) -> String {
    let broker = FakeBroker::listen();
    let address = broker.address();
    let partition = |at| MetadataResponsePartition::default().with_partition_index(at).with_leader_id(BrokerId(at + 1));
    let topic = MetadataResponseTopic::default()
        .with_name(Some(topic_name("t")))
        .with_partitions(vec![partition(0), partition(1)]);
    let mut metadata = MetadataResponse::default().with_brokers(vec![Default::default()]).with_topics(vec![topic]);
    with_nodes(&mut metadata, &[address, address]);
    broker.answer(move |call| match call.api {
        ApiKey::ApiVersions => {
            let api = |key: ApiKey| ApiVersion::default().with_api_key(key as i16).with_max_version(11);
            let apis = vec![api(ApiKey::Fetch), api(ApiKey::Metadata)];
            call.reply::<ApiVersionsRequest>(&ApiVersionsResponse::default().with_api_keys(apis))
        }
        ApiKey::Metadata => call.reply::<MetadataRequest>(&metadata),
        _ => {
            let request: FetchRequest = call.request();
            let fetched = &request.topics[0].partitions[0];
            if fetched.partition == 1 {
                waited_ms.fetch_add(request.max_wait_ms, Ordering::Relaxed);
                return call.reply::<FetchRequest>(&FetchResponse::default());
            }
            let mut batch = numbers(0..1, 10, None).to_vec();
            batch[..8].copy_from_slice(&fetched.fetch_offset.to_be_bytes());
            let data = PartitionData::default().with_records(Some(batch.into()));
            let topic = FetchableTopicResponse::default().with_topic(topic_name("t")).with_partitions(vec![data]);
            call.reply::<FetchRequest>(&FetchResponse::default().with_responses(vec![topic]))
        }
    });
    address.to_string()
}

#[tokio::test]
async fn idle_leader_does_not_delay_the_final_read() {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&directory.path().join("history.jsonl")).unwrap();
    let waited_ms = Arc::new(AtomicI32::new(0));
    let key = |partition| Key { name: format!("t-{partition}"), topic: "t".to_owned(), partition };
    let mut consumer = Consumer::new(&[busy_and_idle_leader(waited_ms.clone())], 1, vec![key(0), key(1)]);
    let (read, unread) = read_all(&recorder.process(1, None), &mut consumer, &[100, 0], Duration::from_secs(60)).await;
    assert_eq!((read["t-0"].len(), unread), (100, vec![]));
    assert!(waited_ms.load(Ordering::Relaxed) < 1000, "waited {waited_ms:?} ms");
}
