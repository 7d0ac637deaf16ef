#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::messages::alter_partition_response as told;

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_a_controller_of_before_knows_nothing_of_is_asked_of_the_next_one() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    let partition = broker.broker().topics.partition("t", 0).unwrap();
    let key = (partition.topic_id(), 0);
    let proposal = Proposal {
        number: 1,
        leader_epoch: 0,
        partition_epoch: 5,
        isr: vec![(1, 1), (2, 2)],
        added: vec![2],
        removed: Vec::new(),
        min_isr: 1,
    };
    for (error, is_left) in [(ResponseError::NotController, true), (ResponseError::InvalidUpdateVersion, false)] {
        let mut waiting = PendingProposals::from([(key, (partition.clone(), proposal.clone()))]);
        let data = told::PartitionData::default().with_error_code(error.code());
        let topic = told::TopicData::default().with_topic_id(key.0).with_partitions(vec![data]);
        let response = AlterPartitionResponse::default().with_topics(vec![topic]);
        answer(broker.broker(), &mut waiting, &response, &mut Summary::default());
        assert_eq!(waiting.contains_key(&key), is_left, "{error}");
    }
}
