//! Sends the batches of one partition in order, a few at a time, and again where that may help.
//!
//! With acks=all the batches carry a producer id and sequence numbers, so that sending again neither doubles nor
//! reorders records (KIP-98). A batch that is lost for good leaves a gap in the sequence. Those behind it were written, or are
//! refused: when each has its answer, the refused ones go on under a new producer id.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::BoxFuture;
use jackdaw_client::{Client, ClientError, is_retriable};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::messages::produce_response::PartitionProduceResponse;
use jackdaw_protocol::records::{Batch, BatchBuilder, stamp_producer};
use jackdaw_terminal::output;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::Instant;

use super::producer_id::{LatestId, ProducerId};
use super::requests::{BatchResult, Requests};
use super::transaction::Transactions;

/// What brokers remember of a producer, hence how many batches may be under way (KIP-98).
const IN_FLIGHT: usize = 5;
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// After so long without an answer, another leader is looked for.
const SILENCE: Duration = Duration::from_secs(2);
/// A connection that is silent for so long is replaced, or for a third of the timeout, which leaves time for a retry.
const MAX_CONNECTION_SILENCE: Duration = Duration::from_secs(10);

/// Receives the line numbers of each acknowledged batch.
pub(crate) type Observer = Arc<dyn Fn(&[u64]) + Send + Sync>;

/// What all partitions share.
pub(super) struct Shared {
    pub(super) client: Arc<Client>,
    pub(super) topic: String,
    pub(super) acks: i16,
    /// How long a batch is tried.
    pub(super) timeout: Duration,
    pub(super) observer: Option<Observer>,
    pub(super) transactions: Option<Transactions>,
    pub(super) producer_id: LatestId,
    pub(super) requests: Requests,
    pub(super) written: AtomicU64,
    pub(super) failed: AtomicU64,
}

/// Records on their way, with the lines they come from.
pub(super) struct Sealed {
    pub(super) builder: BatchBuilder,
    pub(super) lines: Vec<u64>,
    /// Gives its bytes back to the budget when the batch is done.
    pub(super) budget: OwnedSemaphorePermit,
}

type Answering = BoxFuture<'static, BatchResult>;

struct InFlight {
    bytes: Bytes,
    lines: Vec<u64>,
    since: Instant,
    /// The broker that it was sent to.
    leader: i32,
    answer: Answering,
    _budget: OwnedSemaphorePermit,
}

#[derive(Debug, Clone, Copy)]
struct Identity {
    id: i64,
    epoch: i16,
    next_sequence: i32,
}

/// The sender of one partition.
pub(super) struct PartitionSender {
    shared: Arc<Shared>,
    partition: i32,
    identity: Option<Identity>,
    /// The producer id of the latest sequence, also after its end.
    used_id: Option<ProducerId>,
    in_flight: VecDeque<InFlight>,
    /// A batch of this identity was lost: the broker refuses those behind it.
    has_gap: bool,
    /// Batches that were refused for the gap, in order.
    held: Vec<InFlight>,
    /// Such batches that wait for their place in the new sequence.
    to_restamp: VecDeque<InFlight>,
    /// A batch of this identity was written.
    is_known: bool,
}

impl PartitionSender {
    pub(super) fn new(shared: Arc<Shared>, partition: i32) -> PartitionSender {
        let (in_flight, held, to_restamp) = (VecDeque::new(), Vec::new(), VecDeque::new());
        let (has_gap, is_known) = (false, false);
        PartitionSender {
            shared,
            partition,
            identity: None,
            used_id: None,
            in_flight,
            has_gap,
            held,
            to_restamp,
            is_known,
        }
    }

    /// The first batch of an identity is sent alone. Kafka accepts any sequence number from a producer that it does not know,
    /// so the second batch would overtake a first one that has to be retried.
    fn may_send(&self) -> bool {
        let window = if self.identity.is_some() && !self.is_known { 1 } else { IN_FLIGHT };
        !self.has_gap && self.in_flight.len() < window
    }

    /// Sends all that comes, until the channel is closed and everything is answered.
    pub(super) async fn run(mut self, mut batches: mpsc::Receiver<Sealed>) {
        let mut more = true;
        while more || !self.in_flight.is_empty() || !self.to_restamp.is_empty() {
            if self.may_send()
                && let Some(batch) = self.to_restamp.pop_front()
            {
                self.send_restamped(batch).await;
                continue;
            }
            tokio::select! {
                sealed = batches.recv(), if more && self.may_send() => match sealed {
                    Some(sealed) => self.accept(sealed).await,
                    None => more = false,
                },
                answer = first_answer(&mut self.in_flight), if !self.in_flight.is_empty() => self.settle(answer).await,
                () = tokio::time::sleep(SILENCE), if !self.in_flight.is_empty() => self.look_for_leader().await,
            }
        }
    }

    async fn accept(&mut self, sealed: Sealed) {
        let mut builder = sealed.builder.transactional(self.shared.transactions.is_some());
        if self.shared.acks == -1 {
            match self.identity(builder.count() as i32).await {
                Ok(Identity { id, epoch, next_sequence }) => builder = builder.producer(id, epoch, next_sequence),
                // The first releases of Apache Kafka with a quorum had no producer ids.
                Err(ClientError::Unsupported { .. }) => {}
                Err(error) => return self.lose(&sealed.lines, &error),
            }
        }
        let bytes = builder.build();
        let (leader, answer) = Self::transmit(&self.shared, self.partition, bytes.clone()).await;
        let since = Instant::now();
        let batch = InFlight { bytes, lines: sealed.lines, since, leader, answer, _budget: sealed.budget };
        self.in_flight.push_back(batch);
    }

    /// Takes the next `count` sequence numbers; they wrap around at 2^31.
    async fn identity(&mut self, count: i32) -> Result<Identity, ClientError> {
        let current = match self.identity {
            Some(identity) => identity,
            None => self.new_identity().await?,
        };
        let next_sequence = current.next_sequence.wrapping_add(count) & i32::MAX;
        self.identity = Some(Identity { next_sequence, ..current });
        Ok(current)
    }

    async fn new_identity(&mut self) -> Result<Identity, ClientError> {
        if let Some(transactions) = &self.shared.transactions {
            // After a lost batch, the sequence cannot restart within the epoch.
            if self.shared.failed.load(Ordering::Relaxed) > 0 {
                let (code, reason) = (ResponseError::OperationNotAttempted.code(), "an earlier batch failed");
                return Err(ClientError::kafka(format!("transactional id {}", transactions.id), code, Some(reason)));
            }
            let (id, epoch) = transactions.producer();
            return Ok(Identity { id, epoch, next_sequence: 0 });
        }
        let Shared { producer_id, client, timeout, .. } = &*self.shared;
        let (id, epoch) = producer_id.after(self.used_id, client, *timeout).await?;
        self.used_id = Some((id, epoch));
        Ok(Identity { id, epoch, next_sequence: 0 })
    }

    /// Writes a batch to the leader, and says who that is; errors are found in the answer.
    async fn transmit(shared: &Shared, partition: i32, bytes: Bytes) -> (i32, Answering) {
        let Shared { client, topic, requests, .. } = shared;
        let leader = match client.leader(topic, partition).await {
            Ok(leader) => leader,
            Err(error) => return (-1, Box::pin(async { Err(error) })),
        };
        // A frozen broker takes nothing more once the buffers between are full, and one whose quota is used up nothing for a
        // while. The write continues meanwhile, because the Metadata request may have to wait for it on the same connection.
        let moved = async {
            loop {
                tokio::time::sleep(SILENCE).await;
                client.forget_leader(topic).await;
                if client.leader(topic, partition).await.is_ok_and(|now| now != leader) {
                    return ClientError::NoLeader { what: format!("{topic}[{partition}] at broker {leader}") };
                }
            }
        };
        tokio::select! {
            answer = requests.write(leader, partition, bytes) => (leader, answer),
            error = moved => (leader, Box::pin(async { Err(error) })),
        }
    }

    /// Takes the answer to the oldest batch.
    async fn settle(&mut self, answer: BatchResult) {
        let Some(oldest) = self.in_flight.front() else { return };
        let expired = oldest.since.elapsed() > self.shared.timeout;
        let result = match answer {
            Ok(response) => result(response, expired),
            Err(error) if error.is_retriable() && !expired => SendResult::Again,
            Err(error) => SendResult::Unreachable(error),
        };
        let result = match result {
            SendResult::Refused(answer) if self.has_gap && is_out_of_order(&answer) => SendResult::BehindGap,
            // All before it are written: a leader that does not know that was frozen, and still takes itself for the
            // leader.
            SendResult::Refused(answer) if !expired && is_out_of_order(&answer) => SendResult::Again,
            // Its time is up, and no answer was a no for good: the leader may have it, as one that waits for replicas.
            SendResult::Refused(answer) if is_retriable(answer.error_code) => {
                SendResult::Unreachable(self.refusal(&answer))
            }
            result => result,
        };
        match result {
            SendResult::Written => {
                self.is_known = true;
                if let Some(batch) = self.in_flight.pop_front() {
                    self.shared.written.fetch_add(batch.lines.len() as u64, Ordering::Relaxed);
                    if let Some(observer) = &self.shared.observer {
                        observer(&batch.lines);
                    }
                }
            }
            SendResult::Again => {
                tokio::time::sleep(RETRY_BACKOFF).await;
                self.shared.client.forget_leader(&self.shared.topic).await;
                self.send_again().await;
            }
            SendResult::BehindGap => self.held.extend(self.in_flight.pop_front()),
            SendResult::Refused(answer) => {
                if let Some(batch) = self.in_flight.pop_front() {
                    self.report(&batch.lines, &answer);
                }
                self.has_gap = true;
            }
            SendResult::Unreachable(error) => {
                if let Some(batch) = self.in_flight.pop_front() {
                    self.give_up(&batch.lines, &format_args!("may not have been written: {error}"));
                }
                self.has_gap = true;
            }
        }
        if self.has_gap && self.in_flight.is_empty() {
            self.start_over();
        }
    }

    /// Nobody has answered for a while: the leader may be frozen or unplugged, and another one lead.
    async fn look_for_leader(&mut self) {
        let shared = Arc::clone(&self.shared);
        shared.client.forget_leader(&shared.topic).await;
        let asked = self.in_flight.front().map(|oldest| oldest.leader);
        let limit = MAX_CONNECTION_SILENCE.min(shared.timeout / 3);
        if shared.client.leader(&shared.topic, self.partition).await.is_ok_and(|leader| Some(leader) != asked) {
            self.send_again().await;
        } else if let Some(oldest) = self.in_flight.front().filter(|oldest| oldest.since.elapsed() > limit) {
            shared.client.drop_if_silent(oldest.leader, limit).await;
        }
    }

    /// Sends everything under way once more, in order. Answers to the earlier attempts are not waited for.
    async fn send_again(&mut self) {
        for index in 0..self.in_flight.len() {
            let sent = Self::transmit(&self.shared, self.partition, self.in_flight[index].bytes.clone()).await;
            let batch = &mut self.in_flight[index];
            (batch.leader, batch.answer) = sent;
        }
    }

    /// Goes on after a lost batch, when all behind it have their answers: those that were refused begin a new sequence.
    fn start_over(&mut self) {
        (self.has_gap, self.is_known, self.identity) = (false, false, None);
        self.to_restamp = self.held.drain(..).chain(self.to_restamp.drain(..)).collect();
    }

    async fn send_restamped(&mut self, mut batch: InFlight) {
        match self.identity(batch.lines.len() as i32).await {
            Ok(identity) => restamp(&mut batch.bytes, identity),
            Err(error) => return self.lose(&batch.lines, &error),
        }
        batch.since = Instant::now();
        (batch.leader, batch.answer) = Self::transmit(&self.shared, self.partition, batch.bytes.clone()).await;
        self.in_flight.push_back(batch);
    }

    /// Tells which records of a refused batch are to blame, where the broker says so (KIP-467).
    fn report(&self, lines: &[u64], answer: &PartitionProduceResponse) {
        for record in &answer.record_errors {
            let message = record.batch_index_error_message.as_deref().unwrap_or("invalid record");
            if let Some(line) = usize::try_from(record.batch_index).ok().and_then(|index| lines.get(index)) {
                output::complain(&format_args!("line {line}: {message}"));
            }
        }
        self.lose(lines, &self.refusal(answer));
    }

    fn refusal(&self, answer: &PartitionProduceResponse) -> ClientError {
        let what = format!("{}[{}]", self.shared.topic, self.partition);
        ClientError::kafka(what, answer.error_code, answer.error_message.as_deref())
    }

    fn lose(&self, lines: &[u64], reason: &ClientError) {
        self.give_up(lines, &format_args!("not written: {reason}"));
    }

    fn give_up(&self, lines: &[u64], what: &dyn std::fmt::Display) {
        self.shared.failed.fetch_add(lines.len() as u64, Ordering::Relaxed);
        output::complain(&format_args!("{} {what}", line_ranges(lines)));
    }
}

async fn first_answer(in_flight: &mut VecDeque<InFlight>) -> BatchResult {
    match in_flight.front_mut() {
        Some(batch) => (&mut batch.answer).await,
        None => std::future::pending().await,
    }
}

enum SendResult {
    Written,
    Again,
    /// Refused only because one before it is missing.
    BehindGap,
    Refused(PartitionProduceResponse),
    Unreachable(ClientError),
}

fn result(partition: PartitionProduceResponse, expired: bool) -> SendResult {
    match partition.error_code {
        0 => SendResult::Written,
        // Written by an earlier attempt, so long ago that the broker forgot its offset.
        code if code == ResponseError::DuplicateSequenceNumber.code() => SendResult::Written,
        code if is_retriable(code) && !expired => SendResult::Again,
        code if code == ResponseError::ConcurrentTransactions.code() && !expired => SendResult::Again,
        _ => SendResult::Refused(partition),
    }
}

fn is_out_of_order(answer: &PartitionProduceResponse) -> bool {
    answer.error_code == ResponseError::OutOfOrderSequenceNumber.code()
}

fn restamp(bytes: &mut Bytes, identity: Identity) {
    let Ok(batch) = Batch::check(bytes.clone()) else { return };
    let header = stamp_producer(&batch, identity.id, identity.epoch, identity.next_sequence);
    let mut stamped = BytesMut::with_capacity(bytes.len());
    stamped.extend_from_slice(&header);
    stamped.extend_from_slice(&batch.body());
    *bytes = stamped.freeze();
}

/// "line 4", "lines 4-9, 12".
fn line_ranges(lines: &[u64]) -> String {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for &line in lines {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == line => *last = line,
            _ => ranges.push((line, line)),
        }
    }
    let text = |&(first, last): &(u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    let word = if lines.len() == 1 { "line" } else { "lines" };
    format!("{word} {}", ranges.iter().map(text).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests;
