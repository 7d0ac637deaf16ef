//! What clients may change before and after a mirror topic becomes writable.

use jackdaw_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::{CreatePartitionsRequest, DeleteRecordsRequest, ResponseError};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Client, requests};

use super::records::mirror_of;
use super::scripted::{Scripted, TOPIC, batches_from, ten};
use super::support::{Destination, options, request};

fn produce(client: &mut Client, acks: i16) -> (i16, String) {
    let request = requests::produce_request(TOPIC, 0, acks, Batch::of(["local"]).bytes());
    let response = client.call(9, &request).responses.remove(0).partition_responses.remove(0);
    (response.error_code, response.error_message.unwrap_or_default().to_string())
}

/// Sends Produce, DeleteRecords, CreatePartitions and a change of a copied setting, and returns their error codes.
fn change(client: &mut Client) -> [i16; 4] {
    let partition = DeleteRecordsPartition::default().with_offset(5);
    let topic = DeleteRecordsTopic::default().with_name(requests::topic(TOPIC)).with_partitions(vec![partition]);
    let delete = DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(30_000);
    let topic = CreatePartitionsTopic::default().with_name(requests::topic(TOPIC)).with_count(2).with_assignments(None);
    let add = CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(30_000);
    [
        produce(client, -1).0,
        client.call(2, &delete).topics[0].partitions[0].error_code,
        client.call(3, &add).results[0].error_code,
        requests::alter(client, &requests::alter_request(2, TOPIC, "retention.ms", 0, Some("-1"))).0,
    ]
}

#[test]
fn records_partitions_and_copied_settings_cannot_be_changed_until_the_topic_is_stopped() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    let (client, rejected) = (&mut mirror.client(), [ResponseError::PolicyViolation.code(); 4]);
    assert_eq!(change(client), rejected);
    assert!(produce(client, 1).1.contains("jackdaw mirror promote old"));
    mirror.alter(&request("pause"));
    assert_eq!(change(client), rejected);
    assert_eq!(batches_from(client, 0), source.batches());

    mirror.alter(&request("failover"));
    mirror.wait_state(TOPIC, "stopped");
    assert_eq!(change(client), [0; 4]);
}

#[test]
fn a_broker_drops_its_block_of_producer_ids_when_the_first_mirror_is_created() {
    let (source, mirror) = (options().start(), options().start());
    let client = &mut mirror.client();
    let theirs = requests::producer_id(&mut source.client()).0;
    assert_eq!(requests::producer_id(client).0, theirs, "both clusters count from the same id");
    mirror.create_mirror(source.address(), "*");
    assert!(requests::producer_id(client).0 >= 1 << 44);
}
