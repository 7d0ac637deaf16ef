//! Producers whose leader lacks a batch that it has acknowledged.

use jackdaw_protocol::messages::api_versions_response::ApiVersion;
use jackdaw_protocol::messages::find_coordinator_response::Coordinator;
use jackdaw_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use jackdaw_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use jackdaw_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, BrokerId, FindCoordinatorRequest, FindCoordinatorResponse,
    InitProducerIdResponse, MetadataRequest, MetadataResponse, ProduceResponse,
};
use jackdaw_test_support::fake::{FakeBroker, Reply};

use super::*;
use crate::run::workloads::transactional_producer::{TIMEOUT, Transactor};

const TOPIC: &str = "t";

/// The address of a broker that leads everything, and says of each batch that it lacks the one before. `was_asked` is set with
/// the first.
fn forgetful(was_asked: &Arc<AtomicBool>) -> String {
    let (broker, was_asked) = (FakeBroker::listen(), Arc::clone(was_asked));
    let address = broker.address();
    broker.answer(move |asked| match asked.api {
        ApiKey::ApiVersions => {
            let apis = [
                (ApiKey::Produce, 9),
                (ApiKey::Metadata, 9),
                (ApiKey::FindCoordinator, 4),
                (ApiKey::InitProducerId, 4),
            ];
            let api = |(api, version): (ApiKey, i16)| {
                ApiVersion::default().with_api_key(api as i16).with_min_version(version).with_max_version(version)
            };
            let apis = apis.into_iter().map(api).collect();
            asked.reply::<ApiVersionsRequest>(&ApiVersionsResponse::default().with_api_keys(apis))
        }
        ApiKey::Metadata => {
            let node = MetadataResponseBroker::default()
                .with_node_id(BrokerId(1))
                .with_host(text(&address.ip().to_string()))
                .with_port(address.port().into());
            let partition = MetadataResponsePartition::default().with_leader_id(BrokerId(1));
            let topic =
                MetadataResponseTopic::default().with_name(Some(topic_name(TOPIC))).with_partitions(vec![partition]);
            asked.reply::<MetadataRequest>(
                &MetadataResponse::default().with_brokers(vec![node]).with_topics(vec![topic]),
            )
        }
        ApiKey::FindCoordinator => {
            let found = Coordinator::default().with_node_id(BrokerId(1));
            asked.reply::<FindCoordinatorRequest>(&FindCoordinatorResponse::default().with_coordinators(vec![found]))
        }
        ApiKey::InitProducerId => {
            asked.reply::<InitProducerIdRequest>(&InitProducerIdResponse::default().with_producer_id(5.into()))
        }
        ApiKey::Produce => {
            was_asked.store(true, Ordering::Relaxed);
            let code = ResponseError::OutOfOrderSequenceNumber.code();
            let partition = PartitionProduceResponse::default().with_error_code(code);
            let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
            asked.reply::<ProduceRequest>(&ProduceResponse::default().with_responses(vec![topic]))
        }
        _ => Reply::Silence,
    });
    address.to_string()
}

fn key() -> Key {
    Key { name: "t-0".to_owned(), topic: TOPIC.to_owned(), partition: 0 }
}

#[tokio::test]
async fn a_leader_that_lacks_a_batch_is_complained_of() {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::create(&directory.path().join("history.jsonl")).unwrap());
    let enough = Arc::new(AtomicBool::new(false));
    let load = Load { bootstrap: vec![forgetful(&enough)], keys: vec![key()], acks: -1, ..Load::default() };
    run(7, Arc::new(load), Arc::clone(&recorder), enough).await;
    assert_eq!(recorder.complaints(), ["process 7: [DATA_LOSS] t-0: OUT_OF_ORDER_SEQUENCE_NUMBER"]);
}

#[tokio::test]
async fn a_leader_that_lacks_a_batch_of_a_transaction_is_complained_of() {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&directory.path().join("history.jsonl")).unwrap();
    let mut transactor = Transactor::new(&[forgetful(&Arc::default())], "writer".to_owned(), 1);
    assert!(transactor.take_over().await);
    let sent = transactor.send(&recorder.process(7, None), &key(), &[1], Instant::now() + TIMEOUT).await;
    assert_eq!(sent, Err("OUT_OF_ORDER_SEQUENCE_NUMBER".to_owned()));
    assert_eq!(recorder.complaints(), ["process 7: [DATA_LOSS] t-0: OUT_OF_ORDER_SEQUENCE_NUMBER"]);
}
