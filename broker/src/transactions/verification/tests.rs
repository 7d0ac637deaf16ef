#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::config::testing::config;
use jackdaw_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};

use super::*;

fn write(id: &str, partitions: &[(&str, i32)]) -> PendingWrite {
    PendingWrite {
        transactional_id: id.into(),
        producer_id: 7,
        producer_epoch: 1,
        partitions: partitions.iter().map(|(topic, index)| TopicPartition::new(*topic, *index)).collect(),
        adds: false,
    }
}

fn waiting(id: &str) -> Waiting {
    Waiting { write: write(id, &[("t", 0)]), response: oneshot::channel().0 }
}

#[test]
fn a_request_names_each_transaction_once() {
    let mut queue: Vec<Waiting> = ["a", "b", "a", "c", "a"].into_iter().map(waiting).collect();
    let ids = |queued: Vec<Waiting>| -> Vec<String> {
        queued.iter().map(|waiting| waiting.write.transactional_id.to_string()).collect()
    };
    assert_eq!(ids(take_distinct(&mut queue)), ["a", "b", "c"]);
    assert_eq!(ids(take_distinct(&mut queue)), ["a"]);
    assert_eq!(ids(take_distinct(&mut queue)), ["a"]);
    assert!(take_distinct(&mut queue).is_empty());
}

#[test]
fn verdicts_are_in_the_order_of_the_partitions_and_a_missing_one_is_an_error() {
    let (one, other) = (write("a", &[("u", 1), ("t", 0), ("u", 0)]), write("b", &[("t", 0)]));
    let request = request(&[&one, &other]);
    assert!(request.transactions.iter().all(|transaction| transaction.verify_only));
    assert_eq!(request.transactions[0].topics.len(), 2, "each topic once");
    let result = |index, error: Option<ResponseError>| {
        let code = error.map_or(0, |error| error.code());
        AddPartitionsToTxnPartitionResult::default().with_partition_index(index).with_partition_error_code(code)
    };
    let topic = |name: &str, results| {
        let name = TopicName(StrBytes::from_string(name.to_owned()));
        AddPartitionsToTxnTopicResult::default().with_name(name).with_results_by_partition(results)
    };
    let topics = vec![
        topic("t", vec![result(0, None)]),
        topic("u", vec![result(0, Some(ResponseError::TransactionAbortable)), result(1, None)]),
    ];
    let id = TransactionalId(StrBytes::from_string("a".to_owned()));
    let transaction = AddPartitionsToTxnResult::default().with_transactional_id(id).with_topic_results(topics);
    let response = AddPartitionsToTxnResponse::default().with_results_by_transaction(vec![transaction]);
    let verdicts = read(response, &[&one, &other]);
    assert_eq!(verdicts[0], [Ok(()), Ok(()), Err(ResponseError::TransactionAbortable)]);
    assert_eq!(verdicts[1], [Err(ResponseError::NetworkException)]);
}

#[test]
fn retries_use_the_configured_backoff_and_maximum_duration() {
    let policy = RetryPolicy::of(&config(&[
        ("add.partitions.to.txn.retry.backoff.ms", "7"),
        ("add.partitions.to.txn.retry.backoff.max.ms", "50"),
    ]));
    let ms = Duration::from_millis;
    assert_eq!((policy.pause_after(ms(49)), policy.pause_after(ms(50))), (Some(ms(7)), None));
}
