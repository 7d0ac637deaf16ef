//! A consumer of one topic in a share group (KIP-932).
//!
//! A background task sends the heartbeats ([`membership`]). Each leader has a share session with at most one request in
//! flight ([`session`]). [`delivery`] separates the acquired records from the gaps between them.
//!
//! The caller polls, processes the records, acknowledges them, and polls again: the next fetch carries the
//! acknowledgements. Records are never acknowledged implicitly. The leader releases the remaining ones when their lock
//! expires, or when the consumer is closed or dropped.

mod delivery;
mod membership;
mod session;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::{Client, ClientError, Topic};
pub use delivery::Delivery;
pub(crate) use membership::Failure;
use membership::Membership;
pub use session::{AcknowledgeType, Acknowledgement, Outcome};
use session::{Exchange, Fetch, Identity, Operation, Session};

/// The interval between metadata requests while fetches succeed.
const METADATA_MAX_AGE: Duration = Duration::from_secs(5);
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// How a [`ShareConsumer`] fetches.
#[derive(Debug, Clone, Copy)]
pub struct ShareOptions {
    /// The number of records that one fetch acquires.
    pub max_records: i32,
    /// Whether `max_records` is exact (KIP-1206). Otherwise, and on older brokers, a fetch acquires whole batches.
    pub is_exact: bool,
    /// How long a leader waits for records.
    pub max_wait: Duration,
}

impl Default for ShareOptions {
    /// The defaults of Kafka's Java client.
    fn default() -> ShareOptions {
        ShareOptions { max_records: 500, is_exact: false, max_wait: Duration::from_millis(500) }
    }
}

/// The result of one poll: the response of one leader, or nothing.
#[derive(Debug, Default)]
pub struct Polled {
    pub deliveries: Vec<Delivery>,
    /// A time before the request that acquired `deliveries` was sent.
    pub requested_at: Option<Instant>,
    /// The outcomes of earlier acknowledgements.
    pub outcomes: Vec<Outcome>,
}

/// A member of a share group. Dropping it closes its connections without leaving the group, like a crash.
pub struct ShareConsumer {
    client: Arc<Client>,
    identity: Arc<Identity>,
    options: ShareOptions,
    membership: Membership,
    topic: Topic,
    refresh_at: Instant,
    /// Sessions without a request in flight, the least recently used first.
    idle: VecDeque<Session>,
    requests: JoinSet<(Session, Exchange)>,
    /// For each leader with a request in flight, the number of records that the request may acquire.
    in_flight: BTreeMap<i32, u64>,
    /// Acknowledgements that have not been sent, by the broker that delivered their records.
    unsent: BTreeMap<i32, Vec<Acknowledgement>>,
    /// Outcomes that have not been returned to the caller.
    outcomes: Vec<Outcome>,
    /// Assigned partitions whose last fetch failed.
    failures: BTreeMap<i32, Failure>,
}

impl ShareConsumer {
    /// Starts joining `group` in the background. [`ShareConsumer::poll`] reports a failure to join.
    pub fn start(client: &Arc<Client>, group: &str, topic: Topic, options: ShareOptions) -> ShareConsumer {
        let identity = Arc::new(Identity::new(group, &topic.name));
        ShareConsumer {
            client: Arc::clone(client),
            membership: Membership::start(client, &identity),
            identity,
            options,
            topic,
            refresh_at: Instant::now() + METADATA_MAX_AGE,
            idle: VecDeque::new(),
            requests: JoinSet::new(),
            in_flight: BTreeMap::new(),
            unsent: BTreeMap::new(),
            outcomes: Vec::new(),
            failures: BTreeMap::new(),
        }
    }

    /// The partitions that are assigned to this member, or the error that ended its membership.
    pub fn assignment(&self) -> Result<BTreeSet<i32>, ClientError> {
        self.membership.partitions(self.topic.id)
    }

    /// The oldest error of the heartbeat or of an assigned partition that is still being retried.
    pub fn failure(&self) -> Option<Failure> {
        self.failures.values().cloned().chain(self.membership.failure()).min_by_key(|failure| failure.since)
    }

    /// Sends the pending acknowledgements, and waits about `max_wait` for the next response. The fetches in flight
    /// together request at most `limit` records, because each acquisition counts towards a record's delivery limit.
    ///
    /// Retriable errors are retried; see [`ShareConsumer::failure`]. This method is cancel safe.
    pub async fn poll(&mut self, limit: Option<u64>) -> Result<Polled, ClientError> {
        self.refresh_metadata().await?;
        self.dispatch(limit)?;
        let exchange = tokio::select! {
            biased;
            Some(Ok(completed)) = self.requests.join_next() => Some(self.complete(completed)),
            () = self.membership.changed() => None,
            () = tokio::time::sleep(self.options.max_wait + RETRY_BACKOFF) => None,
        };
        let Exchange { deliveries, results, requested_at, .. } = exchange.unwrap_or_default();
        for (partition, result) in results {
            match result {
                Ok(()) => drop(self.failures.remove(&partition)),
                Err(error) => self.fail(partition, error)?,
            }
        }
        for delivery in &deliveries {
            for gap in &delivery.gaps {
                self.acknowledge(delivery, gap.clone(), AcknowledgeType::Gap);
            }
        }
        Ok(Polled { deliveries, requested_at, outcomes: std::mem::take(&mut self.outcomes) })
    }

    /// Queues an acknowledgement of acquired records for the next poll, commit or close.
    pub fn acknowledge(&mut self, delivery: &Delivery, offsets: RangeInclusive<i64>, kind: AcknowledgeType) {
        let acknowledgement = Acknowledgement { partition: delivery.partition, offsets, kind };
        self.unsent.entry(delivery.broker).or_default().push(acknowledgement);
    }

    /// Sends the acknowledgements of the last poll's records without fetching, and waits for their outcomes.
    pub async fn commit(&mut self) -> Vec<Outcome> {
        for _ in 0..self.idle.len() {
            let Some(mut session) = self.idle.pop_front() else { break };
            if let Some(acknowledgements) = self.unsent.remove(&session.leader) {
                self.outcomes.extend(session.exchange(Operation::Acknowledge, acknowledgements).await.outcomes);
            }
            self.idle.push_back(session);
        }
        std::mem::take(&mut self.outcomes)
    }

    /// Sends the pending acknowledgements, releases all other records, and leaves the group. Returns the remaining
    /// outcomes, and the result of leaving.
    pub async fn close(mut self) -> (Vec<Outcome>, Result<(), ClientError>) {
        let mut closed = BTreeSet::new();
        loop {
            while let Some(session) = self.idle.pop_front() {
                if closed.insert(session.leader) {
                    self.send(session, Operation::Close);
                }
            }
            let Some(Ok(completed)) = self.requests.join_next().await else { break };
            self.complete(completed);
        }
        (self.outcomes, self.membership.leave().await)
    }

    async fn refresh_metadata(&mut self) -> Result<(), ClientError> {
        if Instant::now() < self.refresh_at {
            return Ok(());
        }
        let refreshed = self.client.topic(&self.topic.name).await;
        self.refresh_at = Instant::now() + METADATA_MAX_AGE;
        match refreshed {
            Ok(topic) => self.topic = topic,
            // The known leaders may still work.
            Err(error) if error.is_retriable() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// The assigned partitions by leader.
    fn placement(&mut self) -> Result<BTreeMap<i32, BTreeSet<i32>>, ClientError> {
        let assigned = self.assignment()?;
        self.failures.retain(|partition, _| assigned.contains(partition));
        let mut placement: BTreeMap<i32, BTreeSet<i32>> = BTreeMap::new();
        for partition in assigned {
            match self.topic.leader(partition) {
                Ok(leader) => drop(placement.entry(leader).or_default().insert(partition)),
                Err(error) => self.fail(partition, error)?,
            }
        }
        Ok(placement)
    }

    /// Starts the next request of each idle session.
    fn dispatch(&mut self, limit: Option<u64>) -> Result<(), ClientError> {
        let mut placement = self.placement()?;
        for &leader in placement.keys() {
            if !self.in_flight.contains_key(&leader) && self.idle.iter().all(|session| session.leader != leader) {
                self.idle.push_back(Session::new(&self.client, &self.identity, leader));
            }
        }
        for session in std::mem::take(&mut self.idle) {
            let partitions = placement.remove(&session.leader).unwrap_or_default();
            let budget = limit.map_or(u64::MAX, |limit| limit.saturating_sub(self.in_flight.values().sum()));
            let max_records = self.options.max_records.min(i32::try_from(budget).unwrap_or(i32::MAX));
            let unsent = self.unsent.get(&session.leader).map_or(&[][..], Vec::as_slice);
            // An acknowledgement in a fetch would add its partition to the session again.
            if max_records > 0 && !partitions.is_empty() && unsent.iter().all(|it| partitions.contains(&it.partition)) {
                let ShareOptions { is_exact, max_wait, .. } = self.options;
                let fetch = Fetch { topic_id: self.topic.id, partitions, max_records, is_exact, max_wait };
                self.send(session, Operation::Fetch(fetch));
            } else if !unsent.is_empty() {
                self.send(session, Operation::Acknowledge);
            } else if partitions.is_empty() && session.is_open() {
                self.send(session, Operation::Close);
            } else {
                self.idle.push_back(session);
            }
        }
        Ok(())
    }

    fn send(&mut self, mut session: Session, operation: Operation) {
        let acknowledgements = self.unsent.remove(&session.leader).unwrap_or_default();
        self.in_flight.insert(session.leader, operation.max_records());
        self.requests.spawn(async move {
            let exchange = session.exchange(operation, acknowledgements).await;
            if exchange.deliveries.is_empty() && exchange.results.iter().any(|(_, result)| result.is_err()) {
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
            (session, exchange)
        });
    }

    fn complete(&mut self, (session, mut exchange): (Session, Exchange)) -> Exchange {
        self.in_flight.remove(&session.leader);
        self.idle.push_back(session);
        self.outcomes.append(&mut exchange.outcomes);
        exchange
    }

    /// Records a retriable error of a partition, whose leader may have changed. Returns any other error.
    fn fail(&mut self, partition: i32, error: ClientError) -> Result<(), ClientError> {
        if !error.is_retriable() {
            return Err(error);
        }
        let failure = Failure::after(self.failures.get(&partition), error);
        self.failures.insert(partition, failure);
        self.refresh_at = self.refresh_at.min(Instant::now() + RETRY_BACKOFF);
        Ok(())
    }
}
