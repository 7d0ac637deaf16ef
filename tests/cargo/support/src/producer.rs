//! A transactional producer as clients have it: it finds its coordinator, adds partitions, writes, commits offsets, ends.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, FindCoordinatorRequest, GroupId,
    InitProducerIdRequest, TransactionalId, TxnOffsetCommitRequest,
};

use crate::batch::Batch;
use crate::requests::{self, text, topic};
use crate::wire::Client;

/// What passes by itself: the coordinator or the partition is on its way, or the last transaction still ends.
const ASK_AGAIN: [i16; 7] = [3, 6, 14, 15, 16, 19, 51];

const PATIENCE: Duration = Duration::from_secs(60);

/// How producers take part in transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Partitions are added before they are written to.
    Old,
    /// A write adds its partition, and the epoch rises with every transaction (KIP-890).
    New,
}

/// A producer with a transactional id.
pub struct Producer {
    id: TransactionalId,
    protocol: Protocol,
    /// Its producer id and epoch.
    pub identity: (i64, i16),
    sequences: HashMap<String, i32>,
}

/// Asks until the answer's code is none that passes by itself, for a minute at most.
pub fn insist<T>(mut ask: impl FnMut() -> T, code: impl Fn(&T) -> i16) -> T {
    let begun = Instant::now();
    loop {
        let answer = ask();
        if !ASK_AGAIN.contains(&code(&answer)) {
            return answer;
        }
        assert!(begun.elapsed() < PATIENCE, "still answered with code {}", code(&answer));
    }
}

impl Producer {
    /// A producer that takes over the id; transactions may take so long.
    pub fn begin(client: &mut Client, id: &str, protocol: Protocol, timeout_ms: i32) -> Producer {
        let id = TransactionalId(text(id));
        let mut producer = Producer { id, protocol, identity: (-1, -1), sequences: HashMap::new() };
        assert_eq!(producer.take_over(client, timeout_ms), 0);
        producer
    }

    /// InitProducerId, with the identity that it has; the error code.
    pub fn take_over(&mut self, client: &mut Client, timeout_ms: i32) -> i16 {
        let find = FindCoordinatorRequest::default().with_key_type(1).with_key(self.id.0.clone());
        insist(|| client.call(3, &find), |found| found.error_code);
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.id.clone()))
            .with_transaction_timeout_ms(timeout_ms)
            .with_producer_id(self.identity.0.into())
            .with_producer_epoch(self.identity.1);
        let answer = insist(|| client.call(4, &request), |answer| answer.error_code);
        if answer.error_code == 0 {
            self.identity = (answer.producer_id.0, answer.producer_epoch);
            self.sequences.clear();
        }
        answer.error_code
    }

    /// Writes one record to partition 0 of a topic; the error code.
    pub fn write(&mut self, client: &mut Client, name: &str, value: &str) -> i16 {
        if self.protocol == Protocol::Old {
            let code = self.add(client, name);
            if code != 0 {
                return code;
            }
        }
        let sequence = self.sequences.entry(name.to_owned()).or_default();
        let batch = Batch::of([value]).producer(self.identity.0, self.identity.1, *sequence).transactional();
        let request =
            requests::produce_request(name, 0, -1, batch.bytes()).with_transactional_id(Some(self.id.clone()));
        let version = if self.protocol == Protocol::Old { 11 } else { 12 };
        let code =
            insist(|| client.call(version, &request).responses[0].partition_responses[0].error_code, |code| *code);
        *sequence += i32::from(code == 0);
        code
    }

    /// AddPartitionsToTxn for partition 0 of a topic; the error code.
    pub fn add(&self, client: &mut Client, name: &str) -> i16 {
        let added = AddPartitionsToTxnTopic::default().with_name(topic(name)).with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id.clone())
            .with_v3_and_below_producer_id(self.identity.0.into())
            .with_v3_and_below_producer_epoch(self.identity.1)
            .with_v3_and_below_topics(vec![added]);
        let mut ask =
            || client.call(3, &request).results_by_topic_v3_and_below.remove(0).results_by_partition.remove(0);
        insist(|| ask().partition_error_code, |code| *code)
    }

    /// Commits the offset that a group has read to in partition 0 of a topic; the error code.
    pub fn commit_offset(&self, client: &mut Client, group: &str, name: &str, offset: i64) -> i16 {
        self.commit_offset_as(client, ("", -1), group, name, offset)
    }

    /// The same for a member of the group, in a generation.
    pub fn commit_offset_as(
        &self,
        client: &mut Client,
        (member, generation): (&str, i32),
        group: &str,
        name: &str,
        offset: i64,
    ) -> i16 {
        let group = GroupId(text(group));
        if self.protocol == Protocol::Old {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.id.clone())
                .with_producer_id(self.identity.0.into())
                .with_producer_epoch(self.identity.1)
                .with_group_id(group.clone());
            let code = insist(|| client.call(3, &request).error_code, |code| *code);
            if code != 0 {
                return code;
            }
        }
        let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset);
        let committed = TxnOffsetCommitRequestTopic::default().with_name(topic(name)).with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.id.clone())
            .with_group_id(group)
            .with_member_id(text(member))
            .with_generation_id_or_member_epoch(generation)
            .with_producer_id(self.identity.0.into())
            .with_producer_epoch(self.identity.1)
            .with_topics(vec![committed]);
        let version = if self.protocol == Protocol::Old { 4 } else { 5 };
        insist(|| client.call(version, &request).topics[0].partitions[0].error_code, |code| *code)
    }

    /// Commits or aborts; the error code.
    pub fn end(&mut self, client: &mut Client, commit: bool) -> i16 {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.identity.0.into())
            .with_producer_epoch(self.identity.1)
            .with_committed(commit);
        let version = if self.protocol == Protocol::Old { 4 } else { 5 };
        let answer = insist(|| client.call(version, &request), |answer| answer.error_code);
        if answer.error_code == 0 && self.protocol == Protocol::New {
            self.identity = (answer.producer_id.0, answer.producer_epoch);
            self.sequences.clear();
        }
        answer.error_code
    }
}
