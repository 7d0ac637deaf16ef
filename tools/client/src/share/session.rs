//! The share session of one member on one leader: ShareFetch and ShareAcknowledge, which count one epoch.
//!
//! A session has its own connection, because the leader releases the member's records when that connection closes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jackdaw_protocol::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use jackdaw_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use jackdaw_protocol::messages::share_fetch_response::{AcquiredRecords, PartitionData};
use jackdaw_protocol::messages::{
    ResponseError, ShareAcknowledgeRequest, ShareFetchRequest, StrBytes, share_acknowledge_request, share_fetch_request,
};
use tokio::time::Instant;
use uuid::Uuid;

use super::delivery::{Acquired, Delivery};
use crate::{Client, ClientError, Connection, group_id};

/// How long a broker may take to respond, in addition to the wait time of a fetch.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BYTES: i32 = 8 << 20;
const OPEN_EPOCH: i32 = 0;
const CLOSE_EPOCH: i32 = -1;

/// A member and its subscription.
pub(super) struct Identity {
    pub(super) group: String,
    pub(super) member_id: StrBytes,
    pub(super) topic: String,
}

impl Identity {
    pub(super) fn new(group: &str, topic: &str) -> Identity {
        // Kafka 4.1 parses a member id as a UUID in base64.
        let member_id = StrBytes::from_string(URL_SAFE_NO_PAD.encode(Uuid::new_v4().as_bytes()));
        Identity { group: group.to_owned(), member_id, topic: topic.to_owned() }
    }
}

/// What happens to acknowledged records. The values are those of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offsets have no record.
    Gap = 0,
    /// The records were processed.
    Accept = 1,
    /// The records are available for another delivery.
    Release = 2,
    /// The records cannot be processed, and are not delivered again.
    Reject = 3,
}

/// An acknowledgement of consecutive offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgement {
    pub partition: i32,
    pub offsets: RangeInclusive<i64>,
    pub kind: AcknowledgeType,
}

/// The result of an acknowledgement. After an error without an error code, the leader may or may not have applied it.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The broker that delivered the records.
    pub broker: i32,
    pub acknowledgement: Acknowledgement,
    pub result: Result<(), ClientError>,
}

/// The parameters of a ShareFetch request.
pub(super) struct Fetch {
    pub(super) topic_id: Uuid,
    pub(super) partitions: BTreeSet<i32>,
    pub(super) max_records: i32,
    pub(super) is_exact: bool,
    pub(super) max_wait: Duration,
}

/// A request in a session. Each kind can carry acknowledgements.
pub(super) enum Operation {
    Fetch(Fetch),
    Acknowledge,
    /// Closes the session, which releases the remaining records.
    Close,
}

impl Operation {
    /// The number of records that the request may acquire.
    pub(super) fn max_records(&self) -> u64 {
        if let Operation::Fetch(fetch) = self { fetch.max_records.unsigned_abs().into() } else { 0 }
    }
}

/// The result of each partition in a request.
type Results = BTreeMap<i32, Result<(), ClientError>>;

/// The results of one request.
#[derive(Default)]
pub(super) struct Exchange {
    pub(super) requested_at: Option<Instant>,
    pub(super) deliveries: Vec<Delivery>,
    /// For each fetched partition.
    pub(super) results: Results,
    pub(super) outcomes: Vec<Outcome>,
}

/// The state of a session that the leader has opened.
struct Open {
    connection: Arc<Connection>,
    /// The epoch of the next request.
    epoch: i32,
    topic_id: Uuid,
    partitions: BTreeSet<i32>,
}

/// A session, which the next fetch reopens after any error.
pub(super) struct Session {
    pub(super) leader: i32,
    client: Arc<Client>,
    identity: Arc<Identity>,
    open: Option<Open>,
}

impl Session {
    pub(super) fn new(client: &Arc<Client>, identity: &Arc<Identity>, leader: i32) -> Session {
        Session { leader, client: Arc::clone(client), identity: Arc::clone(identity), open: None }
    }

    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Sends one request. Every acknowledgement gets an outcome; adjacent ones of the same type are merged.
    pub(super) async fn exchange(&mut self, operation: Operation, acknowledgements: Vec<Acknowledgement>) -> Exchange {
        let acknowledgements = merged(acknowledgements);
        let mut exchange = Exchange { requested_at: Some(Instant::now()), ..Exchange::default() };
        let acknowledged = match (operation, self.open.take()) {
            (Operation::Fetch(fetch), open) => {
                // The offsets of a recreated topic are those of other records.
                let open = open.filter(|open| open.topic_id == fetch.topic_id);
                let sent = if open.is_some() { &acknowledgements[..] } else { &[] };
                let fetched = self.fetch(open, &fetch, sent, &mut exchange).await;
                for &partition in &fetch.partitions {
                    let result = fetched.as_ref().map(|_| ()).map_err(ClientError::clone);
                    exchange.results.entry(partition).or_insert(result);
                }
                fetched
            }
            (Operation::Acknowledge, Some(open)) => self.acknowledge(open, &acknowledgements).await,
            (Operation::Close, Some(open)) => {
                self.acknowledge(Open { epoch: CLOSE_EPOCH, ..open }, &acknowledgements).await
            }
            (Operation::Acknowledge | Operation::Close, None) => Ok(Results::new()),
        };
        for acknowledgement in acknowledgements {
            let partition = acknowledgement.partition;
            let result = match &acknowledged {
                Ok(results) => results.get(&partition).cloned().unwrap_or_else(|| {
                    let reason = "the share session in which the records were acquired has ended";
                    self.check(partition, ResponseError::ShareSessionNotFound.code(), Some(reason))
                }),
                Err(error) => Err(error.clone()),
            };
            exchange.outcomes.push(Outcome { broker: self.leader, acknowledgement, result });
        }
        exchange
    }

    /// Adds the records and the errors of partitions to `exchange`, and returns the results of the acknowledgements.
    async fn fetch(
        &mut self,
        open: Option<Open>,
        fetch: &Fetch,
        acknowledgements: &[Acknowledgement],
        exchange: &mut Exchange,
    ) -> Result<Results, ClientError> {
        let open = match open {
            Some(open) => open,
            None => {
                let connection = self.client.dial(self.leader).await?;
                Open { connection, epoch: OPEN_EPOCH, topic_id: fetch.topic_id, partitions: BTreeSet::new() }
            }
        };
        let request = self.fetch_request(&open, fetch, acknowledgements);
        let response = open.connection.send_within(&request, fetch.max_wait + REQUEST_TIMEOUT).await?;
        ClientError::check(self.what(), response.error_code, response.error_message.as_deref())?;
        let mut acknowledged: Results = acknowledgements.iter().map(|it| (it.partition, Ok(()))).collect();
        for data in response.responses.into_iter().flat_map(|topic| topic.partitions) {
            let partition = data.partition_index;
            if let Some(result) = acknowledged.get_mut(&partition) {
                *result = self.check(partition, data.acknowledge_error_code, data.acknowledge_error_message.as_deref());
            }
            match self.delivery(data) {
                Ok(delivery) if delivery.acquired.is_empty() && delivery.gaps.is_empty() => {}
                Ok(delivery) => exchange.deliveries.push(delivery),
                Err(error) => drop(exchange.results.insert(partition, Err(error))),
            }
        }
        self.open = Some(Open { epoch: next_epoch(open.epoch), partitions: fetch.partitions.clone(), ..open });
        Ok(acknowledged)
    }

    /// The request names only the partitions that are added, removed or acknowledged.
    fn fetch_request(&self, open: &Open, fetch: &Fetch, acknowledgements: &[Acknowledgement]) -> ShareFetchRequest {
        let added = fetch.partitions.difference(&open.partitions);
        let mut named: BTreeMap<i32, Vec<_>> = added.map(|&partition| (partition, Vec::new())).collect();
        for Acknowledgement { partition, offsets, kind } in acknowledgements {
            let batch = share_fetch_request::AcknowledgementBatch::default()
                .with_first_offset(*offsets.start())
                .with_last_offset(*offsets.end())
                .with_acknowledge_types(vec![*kind as i8]);
            named.entry(*partition).or_default().push(batch);
        }
        let partition = |(index, batches)| {
            FetchPartition::default().with_partition_index(index).with_acknowledgement_batches(batches)
        };
        let mut request = ShareFetchRequest::default()
            .with_group_id(Some(group_id(&self.identity.group)))
            .with_member_id(Some(self.identity.member_id.clone()))
            .with_share_session_epoch(open.epoch)
            .with_max_wait_ms(i32::try_from(fetch.max_wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(MAX_BYTES)
            .with_max_records(fetch.max_records)
            .with_batch_size(fetch.max_records)
            .with_share_acquire_mode(i8::from(fetch.is_exact));
        if !named.is_empty() {
            let partitions = named.into_iter().map(partition).collect();
            request.topics.push(FetchTopic::default().with_topic_id(open.topic_id).with_partitions(partitions));
        }
        let removed: Vec<i32> = open.partitions.difference(&fetch.partitions).copied().collect();
        if !removed.is_empty() {
            let topic = ForgottenTopic::default().with_topic_id(open.topic_id).with_partitions(removed);
            request.forgotten_topics_data.push(topic);
        }
        request
    }

    fn delivery(&self, data: PartitionData) -> Result<Delivery, ClientError> {
        let partition = data.partition_index;
        self.check(partition, data.error_code, data.error_message.as_deref())?;
        let acquired = |range: &AcquiredRecords| Acquired {
            offsets: range.first_offset..=range.last_offset,
            delivery_count: range.delivery_count,
        };
        let ranges = data.acquired_records.iter().map(acquired).collect();
        Delivery::new(partition, self.leader, data.records.unwrap_or_default(), ranges).map_err(|reason| {
            let reason = format!("{}[{partition}]: {reason}", self.identity.topic);
            ClientError::Garbled { address: format!("broker {}", self.leader), api: "ShareFetch", reason }
        })
    }

    async fn acknowledge(&mut self, open: Open, acknowledgements: &[Acknowledgement]) -> Result<Results, ClientError> {
        let batch = |it: &Acknowledgement| {
            share_acknowledge_request::AcknowledgementBatch::default()
                .with_first_offset(*it.offsets.start())
                .with_last_offset(*it.offsets.end())
                .with_acknowledge_types(vec![it.kind as i8])
        };
        let partition = |all: &[Acknowledgement]| {
            AcknowledgePartition::default()
                .with_partition_index(all[0].partition)
                .with_acknowledgement_batches(all.iter().map(batch).collect())
        };
        let mut request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(group_id(&self.identity.group)))
            .with_member_id(Some(self.identity.member_id.clone()))
            .with_share_session_epoch(open.epoch);
        if !acknowledgements.is_empty() {
            let partitions = acknowledgements.chunk_by(|a, b| a.partition == b.partition).map(partition).collect();
            request.topics.push(AcknowledgeTopic::default().with_topic_id(open.topic_id).with_partitions(partitions));
        }
        let response = open.connection.send_within(&request, REQUEST_TIMEOUT).await?;
        ClientError::check(self.what(), response.error_code, response.error_message.as_deref())?;
        if open.epoch != CLOSE_EPOCH {
            self.open = Some(Open { epoch: next_epoch(open.epoch), ..open });
        }
        let mut results = Results::new();
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let partition = data.partition_index;
            results.insert(partition, self.check(partition, data.error_code, data.error_message.as_deref()));
        }
        Ok(results)
    }

    fn check(&self, partition: i32, code: i16, message: Option<&str>) -> Result<(), ClientError> {
        ClientError::check(format!("{}[{partition}]", self.identity.topic), code, message)
    }

    fn what(&self) -> String {
        format!("share session of group {} on broker {}", self.identity.group, self.leader)
    }
}

fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

/// Sorts acknowledgements as the protocol requires, and merges adjacent ones of the same type.
fn merged(mut acknowledgements: Vec<Acknowledgement>) -> Vec<Acknowledgement> {
    acknowledgements.sort_by_key(|it| (it.partition, *it.offsets.start()));
    acknowledgements.dedup_by(|next, previous| {
        let continues = (next.partition, next.kind) == (previous.partition, previous.kind)
            && previous.offsets.end().checked_add(1) == Some(*next.offsets.start());
        if continues {
            previous.offsets = *previous.offsets.start()..=*next.offsets.end();
        }
        continues
    });
    acknowledgements
}
