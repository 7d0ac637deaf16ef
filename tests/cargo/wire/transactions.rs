//! ListTransactions and DescribeTransactions: what the producers with a transactional id are doing.

use jackdaw_test_support::Client;
use jackdaw_test_support::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use jackdaw_test_support::messages::describe_transactions_response::TransactionState;
use jackdaw_test_support::messages::{
    AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, FindCoordinatorRequest,
    InitProducerIdRequest, ListTransactionsRequest, ListTransactionsResponse, ProducerId, TransactionalId,
};
use jackdaw_test_support::producer::insist;
use jackdaw_test_support::requests::{text, topic};

use crate::{client, unique, with_topic};

const INVALID_REQUEST: i16 = 42;
const TRANSACTIONAL_ID_NOT_FOUND: i16 = 105;
const INVALID_REGULAR_EXPRESSION: i16 = 128;

/// A new producer that owns the id: its producer id and epoch.
fn begin(client: &mut Client, id: &TransactionalId) -> (ProducerId, i16) {
    let find = FindCoordinatorRequest::default().with_key_type(1).with_key(id.0.clone());
    assert_eq!(insist(|| client.call(3, &find), |found| found.error_code).error_code, 0);
    let init =
        InitProducerIdRequest::default().with_transactional_id(Some(id.clone())).with_transaction_timeout_ms(60_000);
    let given = insist(|| client.call(4, &init), |given| given.error_code);
    assert_eq!(given.error_code, 0);
    (given.producer_id, given.producer_epoch)
}

fn describe(client: &mut Client, id: &TransactionalId) -> TransactionState {
    let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![id.clone(), id.clone()]);
    let mut states = client.call(0, &request).transaction_states;
    assert_eq!(states.len(), 1, "each id once");
    states.remove(0)
}

fn names(listed: &ListTransactionsResponse) -> Vec<&str> {
    listed.transaction_states.iter().map(|state| state.transactional_id.as_str()).collect()
}

#[test]
fn a_transaction_is_listed_and_described_from_its_beginning_to_its_end() {
    let (mut client, name) = with_topic("described");
    let id = TransactionalId(text(&unique("described")));
    let (producer_id, epoch) = begin(&mut client, &id);
    let state = describe(&mut client, &id);
    assert_eq!((state.error_code, state.transaction_state.as_str(), state.topics.len()), (0, "Empty", 0));
    assert_eq!((state.producer_id, state.producer_epoch), (producer_id, epoch));

    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(producer_id)
        .with_v3_and_below_producer_epoch(epoch)
        .with_v3_and_below_topics(vec![
            AddPartitionsToTxnTopic::default().with_name(topic(&name)).with_partitions(vec![0]),
        ]);
    assert_eq!(client.call(3, &add).results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code, 0);
    let state = describe(&mut client, &id);
    assert_eq!((state.transaction_state.as_str(), state.transaction_timeout_ms), ("Ongoing", 60_000));
    assert!(state.transaction_start_time_ms > 0);
    assert_eq!((&state.topics[0].topic, &state.topics[0].partitions[..]), (&topic(&name), &[0][..]));

    let mine = ListTransactionsRequest::default().with_transactional_id_pattern(Some(id.0.clone()));
    let open = mine.clone().with_state_filters(["Ongoing", "Sleeping"].map(text).to_vec());
    let listed = client.call(2, &open);
    assert_eq!((names(&listed), listed.transaction_states[0].producer_id), (vec![id.as_str()], producer_id));
    assert_eq!(listed.unknown_state_filters, [text("Sleeping")]);
    for version in 0..=2 {
        let by_producer = ListTransactionsRequest::default().with_producer_id_filters(vec![producer_id]);
        assert_eq!(names(&client.call(version, &by_producer)), [id.as_str()], "version {version}");
    }
    assert_eq!(names(&client.call(2, &mine.with_duration_filter(3_600_000))), [""; 0]);

    let end = EndTxnRequest::default().with_transactional_id(id.clone()).with_producer_id(producer_id);
    assert_eq!(client.call(3, &end.with_producer_epoch(epoch).with_committed(true)).error_code, 0);
    while describe(&mut client, &id).transaction_state.as_str() != "CompleteCommit" {}
    assert_eq!(names(&client.call(2, &open)), [""; 0]);
}

#[test]
fn an_unknown_transactional_id_and_a_pattern_that_is_none_have_their_codes() {
    let mut client = client();
    begin(&mut client, &TransactionalId(text(&unique("known"))));
    assert_eq!(describe(&mut client, &TransactionalId(text("unheard of"))).error_code, TRANSACTIONAL_ID_NOT_FOUND);
    assert_eq!(describe(&mut client, &TransactionalId(text(""))).error_code, INVALID_REQUEST);
    let wrong = ListTransactionsRequest::default().with_transactional_id_pattern(Some(text("(")));
    assert_eq!(client.call(2, &wrong).error_code, INVALID_REGULAR_EXPRESSION);
}
