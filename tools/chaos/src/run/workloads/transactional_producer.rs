//! The built-in transactional producer. It uses the protocol of KIP-890: a produce request adds its partition to the transaction,
//! and the epoch increases whenever a transaction ends. (librdkafka uses the earlier protocol.)

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_client::{ClientError, Connection, group_id, text, topic_name};
use jackdaw_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use jackdaw_protocol::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, Request, ResponseError, StrBytes,
    TxnOffsetCommitRequest,
};
use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::client::{ChaosClient, attempt, late};
use super::history::Process;
use super::load::Key;
use super::producer::{BACKOFF, PATIENCE, send_once};
use crate::run::report::loss;

/// A transaction that takes longer is aborted by its coordinator.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(8);
/// How long an end is tried: longer than most faults last, so that most transactions have an end that is known.
const ENDING: Duration = Duration::from_secs(40);
/// How long it is tried to get a producer id.
const TAKE_OVER: Duration = Duration::from_secs(10);
/// Kafka's number for transactional ids where a coordinator is asked for.
pub(crate) const TRANSACTION: i8 = 1;
const PADDING: usize = 30;

/// How a transaction ended.
#[derive(Debug)]
pub(crate) enum Ended {
    /// As it was asked to.
    AsAsked,
    /// Not so, and it never will.
    Refused(String),
    Unknown(String),
}

/// Where somebody reads, for whom offsets are committed.
pub(crate) struct GroupInput<'a> {
    pub(crate) group: &'a str,
    /// The member and its generation.
    pub(crate) membership: (StrBytes, i32),
    /// With the leader epoch of each: whoever goes on there asks no leader of an earlier one.
    pub(crate) offsets: &'a [(Key, i64, i32)],
}

/// One transactional id, and whoever has it.
pub(crate) struct Transactor {
    id: String,
    client: ChaosClient,
    coordinator: Option<i32>,
    /// Producer id and epoch; none before it has taken the id over.
    identity: Option<(i64, i16)>,
    /// The next sequence number of each key.
    sequences: BTreeMap<String, i32>,
}

/// What came of asking until there was an answer.
enum Asked<T> {
    Done(T),
    Refused(ResponseError),
    GivenUp(String),
}

impl Transactor {
    pub(crate) fn new(bootstrap: &[String], id: String, seed: u64) -> Transactor {
        let client = ChaosClient::new(bootstrap, seed);
        Transactor { id, client, coordinator: None, identity: None, sequences: BTreeMap::new() }
    }

    /// As if it had been killed: whatever is open stays open, until the next one of the id takes over.
    pub(crate) fn vanish(&mut self) {
        self.identity = None;
        self.client.forget();
    }

    /// Takes the id over, unless it has it; whether it has.
    pub(crate) async fn take_over(&mut self) -> bool {
        if self.identity.is_some() {
            return true;
        }
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(&self.id).into()))
            .with_transaction_timeout_ms(i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX))
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let asked = self.insist(&request, TAKE_OVER, |answer| answer.error_code).await;
        if let Asked::Done(answer) = asked {
            self.have((answer.producer_id.0, answer.producer_epoch));
        }
        self.identity.is_some()
    }

    /// The producer id and epoch, once it has them.
    pub(crate) fn identity(&self) -> Option<(i64, i16)> {
        self.identity
    }

    fn have(&mut self, identity: (i64, i16)) {
        self.identity = Some(identity);
        self.sequences.clear();
    }

    /// Writes records to a partition, again and again until it has them, refuses them, or it is too late: the first offset, if it
    /// is told.
    pub(crate) async fn send(
        &mut self,
        process: &Process<'_>,
        key: &Key,
        values: &[i64],
        until: Instant,
    ) -> Result<Option<i64>, String> {
        let (id, epoch) = self.identity.ok_or("the producer has no producer id")?;
        let sequence = self.sequences.entry(key.name.clone()).or_default();
        let mut builder = BatchBuilder::new(Codec::None).producer(id, epoch, *sequence).transactional(true);
        let now = jiff::Timestamp::now().as_millisecond();
        for value in values {
            builder.push(now, None, Some(format!("{value} {}", "·".repeat(PADDING)).as_bytes()), &[]);
        }
        *sequence += i32::try_from(values.len()).unwrap_or(1);
        let bytes = builder.build();
        loop {
            let sending = send_once(&mut self.client, key, -1, Some(&self.id), &bytes);
            let sent = tokio::time::timeout(PATIENCE, sending).await.unwrap_or_else(|_| Err(late(PATIENCE)));
            let why = match sent.map(|(code, offset)| (ResponseError::try_from_code(code), offset)) {
                Ok((None, offset)) => return Ok(Some(offset).filter(|offset| *offset >= 0)),
                Ok((Some(ResponseError::DuplicateSequenceNumber), _)) => return Ok(None),
                Ok((Some(error), _)) => {
                    let why = jackdaw_client::code_name(error.code());
                    if error == ResponseError::OutOfOrderSequenceNumber {
                        // Each batch was acknowledged before the next one was sent: the leader lacks one.
                        process.complain(&loss::mark(format!("{}: {why}", key.name)));
                    }
                    if !passes(error) {
                        return Err(why);
                    }
                    why
                }
                Err(error) => error.to_string(),
            };
            self.client.forget();
            if Instant::now() > until {
                return Err(why);
            }
            tokio::time::sleep(BACKOFF).await;
        }
    }

    /// Commits offsets of a group, which count when the transaction is committed.
    pub(crate) async fn commit_offsets(&mut self, place: &GroupInput<'_>, until: Instant) -> Result<(), ClientError> {
        let request = self.offsets_request(place)?;
        loop {
            let asked = async {
                let answer = self.client.get().await?.coordinator(place.group).await?.send(&request).await?;
                let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.try_for_each(|partition| ClientError::check("offsets", partition.error_code, None))
            };
            match attempt(asked).await {
                Ok(()) => return Ok(()),
                Err(error) if error.code().is_some_and(|code| !passes(code)) || Instant::now() > until => {
                    return Err(error);
                }
                Err(_) => self.client.forget(),
            }
            tokio::time::sleep(BACKOFF).await;
        }
    }

    fn offsets_request(&self, place: &GroupInput<'_>) -> Result<TxnOffsetCommitRequest, ClientError> {
        let no_id = || ClientError::NoLeader { what: format!("transactional id {}", self.id) };
        let (id, epoch) = self.identity.ok_or_else(no_id)?;
        let mut topics: BTreeMap<&str, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
        for (key, offset, epoch) in place.offsets {
            let partition = TxnOffsetCommitRequestPartition::default()
                .with_partition_index(key.partition)
                .with_committed_offset(*offset)
                .with_committed_leader_epoch(*epoch)
                .with_committed_metadata(Some(StrBytes::default()));
            topics.entry(&key.topic).or_default().push(partition);
        }
        let topics = topics.into_iter().map(|(name, partitions)| {
            TxnOffsetCommitRequestTopic::default().with_name(topic_name(name)).with_partitions(partitions)
        });
        let (member, generation) = place.membership.clone();
        Ok(TxnOffsetCommitRequest::default()
            .with_transactional_id(text(&self.id).into())
            .with_group_id(group_id(place.group))
            .with_producer_id(id.into())
            .with_producer_epoch(epoch)
            .with_generation_id(generation)
            .with_member_id(member)
            .with_topics(topics.collect()))
    }

    /// Commits or aborts. Whoever does not know what came of it has the id no more, and takes it over again.
    pub(crate) async fn end(&mut self, commit: bool) -> Ended {
        let Some((id, epoch)) = self.identity else {
            return Ended::Refused("the producer has no producer id".to_owned());
        };
        let request = EndTxnRequest::default()
            .with_transactional_id(text(&self.id).into())
            .with_producer_id(id.into())
            .with_producer_epoch(epoch)
            .with_committed(commit);
        match self.insist(&request, ENDING, |answer| answer.error_code).await {
            Asked::Done(answer) => {
                self.have((answer.producer_id.0, answer.producer_epoch));
                Ended::AsAsked
            }
            // Also if it was asked before and had no answer: a commit that is decided is confirmed as often as one asks.
            Asked::Refused(error) => {
                self.identity = None;
                Ended::Refused(jackdaw_client::code_name(error.code()))
            }
            Asked::GivenUp(why) => {
                self.identity = None;
                Ended::Unknown(why)
            }
        }
    }

    /// Asks the coordinator of the id until it says yes or no for good.
    async fn insist<R: Request>(
        &mut self,
        request: &R,
        patience: Duration,
        code: impl Fn(&R::Response) -> i16,
    ) -> Asked<R::Response> {
        let deadline = Instant::now() + patience;
        loop {
            let asked = async { self.coordinator().await?.send(request).await };
            let why = match attempt(asked).await {
                Ok(answer) => match ResponseError::try_from_code(code(&answer)) {
                    None => return Asked::Done(answer),
                    Some(error) if !passes(error) => return Asked::Refused(error),
                    Some(error) => jackdaw_client::code_name(error.code()),
                },
                Err(error) => {
                    self.client.forget();
                    error.to_string()
                }
            };
            self.coordinator = None;
            if Instant::now() > deadline {
                return Asked::GivenUp(why);
            }
            tokio::time::sleep(BACKOFF).await;
        }
    }

    async fn coordinator(&mut self) -> Result<Arc<Connection>, ClientError> {
        let client = self.client.get().await?;
        let node = match self.coordinator {
            Some(node) => node,
            None => {
                let request = FindCoordinatorRequest::default()
                    .with_key_type(TRANSACTION)
                    .with_coordinator_keys(vec![text(&self.id)]);
                let answer = client.any().await?.send(&request).await?;
                let found = answer.coordinators.first();
                let found = found.ok_or_else(|| ClientError::NoLeader { what: self.id.clone() })?;
                ClientError::check("coordinator", found.error_code, None)?;
                found.node_id.0
            }
        };
        self.coordinator = Some(node);
        client.broker(node).await
    }
}

/// Whether the same request may succeed a little later.
fn passes(error: ResponseError) -> bool {
    error.is_retriable() || error == ResponseError::ConcurrentTransactions
}
