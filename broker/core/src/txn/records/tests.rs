#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use super::*;

/// The records of `__transaction_state` that Apache Kafka 2.8.2 and 4.3.1 wrote for the same history. Each line has the
/// release, the key and the value. The history has two transactions of one producer, one whose producer is fenced, one that
/// times out, and the expiry of all ids.
const KAFKA_RECORDS: &str = include_str!("../../../tests/fixtures/transaction-state-kafka.txt");

fn from_hex(text: &str) -> Vec<u8> {
    let pairs = text.as_bytes().as_chunks::<2>().0.iter();
    pairs.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
}

/// The records that one Kafka release wrote, each with its encoded value.
pub(in crate::txn) fn kafka_records(release: &str) -> impl Iterator<Item = (Record, Option<Vec<u8>>)> {
    let lines = KAFKA_RECORDS.lines().map(|line| line.split(' ').collect::<Vec<_>>());
    lines.filter(move |line| line[0] == release).map(|line| {
        let (key, value) = (from_hex(line[1]), (line[2] != "-").then(|| from_hex(line[2])));
        let record = Record::decode(&key, value.as_deref()).unwrap().unwrap();
        assert_eq!(record.key(), key);
        (record, value)
    })
}

#[test]
fn records_that_kafka_wrote_are_encoded_to_the_same_bytes() {
    for release in ["2.8.2", "4.3.1"] {
        assert_eq!(kafka_records(release).count(), 21);
        for (record, value) in kafka_records(release) {
            let partitions = record.value.as_ref().map_or(&[][..], |value| &value.partitions);
            if partitions.chunk_by(|a, b| a.topic == b.topic).count() < 2 {
                assert_eq!(record.value(), value, "{record:?}");
            } else {
                // Kafka does not sort the topics, so only the lengths can be compared.
                assert_eq!(record.value().map(|ours| ours.len()), value.map(|kafkas| kafkas.len()));
            }
        }
    }
}

fn value() -> TransactionValue {
    TransactionValue {
        producer_id: 4000,
        previous_producer_id: 3999,
        next_producer_id: 4001,
        producer_epoch: 7,
        timeout_ms: 60_000,
        state: State::PrepareCommit,
        partitions: vec![TopicPartition::new("a", 0), TopicPartition::new("a", 300), TopicPartition::new("b", 1)],
        updated_ms: 2_000,
        started_ms: 1_000,
        client_version: TxnVersion::V2,
        is_flexible: true,
    }
}

#[test]
fn values_survive_the_round_trip_in_both_forms() {
    let classic = TransactionValue {
        previous_producer_id: NO_PRODUCER_ID,
        next_producer_id: NO_PRODUCER_ID,
        client_version: TxnVersion::V0,
        is_flexible: false,
        ..value()
    };
    for value in [value(), classic.clone(), TransactionValue { state: State::Empty, partitions: vec![], ..classic }] {
        let record = Record { id: "orders-1".into(), value: Some(value) };
        assert_eq!(Record::decode(&record.key(), record.value().as_deref()), Ok(Some(record.clone())));
    }
    let end = Record { id: "orders-1".into(), value: None };
    assert_eq!(Record::decode(&end.key(), None), Ok(Some(end)));
}

#[test]
fn truncated_values_are_rejected_and_corrupt_lengths_do_not_panic() {
    for is_flexible in [true, false] {
        let bytes = TransactionValue { is_flexible, ..value() }.encode();
        for end in 0..bytes.len() {
            assert!(TransactionValue::decode(&bytes[..end]).is_err(), "{end} of {}", bytes.len());
        }
        for at in 0..bytes.len() {
            let mut corrupt = bytes.clone();
            corrupt[at..].fill(0x7f);
            let _ = TransactionValue::decode(&corrupt);
            corrupt[at..].fill(0xff);
            let _ = TransactionValue::decode(&corrupt);
        }
    }
}

#[test]
fn unknown_versions_and_states_are_rejected_and_unknown_key_types_are_skipped() {
    assert_eq!(TransactionValue::decode(&[0, 2]), Err(RecordError::UnknownVersion(2)));
    let mut dead = value().encode();
    dead[16] = 6;
    assert_eq!(TransactionValue::decode(&dead), Err(RecordError::UnknownState(6)));
    assert_eq!(Record::decode(&[0, 1, 0, 1, b'g'], Some(&[0, 0])), Ok(None));
}
