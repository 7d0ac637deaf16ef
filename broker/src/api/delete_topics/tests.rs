use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::shard::FetchedOffset;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{GroupId, OffsetCommitRequest};

use super::*;
use crate::testing::{TestBroker, topic};

#[tokio::test(flavor = "multi_thread")]
async fn groups_have_forgotten_a_topic_when_its_deletion_is_answered() {
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    test.create("t", 1, &[]);
    let offset = OffsetCommitRequestPartition::default().with_partition_index(0).with_committed_offset(5);
    let offsets = OffsetCommitRequestTopic::default().with_name(topic("t")).with_partitions(vec![offset]);
    let group = GroupId(StrBytes::from_static_str("g"));
    let commit = OffsetCommitRequest::default().with_group_id(group).with_topics(vec![offsets]);
    assert_eq!(test.ask(8, commit).await.topics[0].partitions[0].error_code, 0);
    let deletion = DeleteTopicsRequest::default().with_topic_names(vec![topic("t")]);
    assert_eq!(test.ask(5, deletion).await.responses[0].error_code, 0);
    let left = test.broker().groups.fetch_offsets(&"g".into(), &[TopicPartition::new("t", 0)], false).wait().await;
    assert_eq!(left, Ok(vec![FetchedOffset::Missing]));
}
