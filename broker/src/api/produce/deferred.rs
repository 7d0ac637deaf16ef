//! Produce requests that cannot be appended immediately, because they wait for a slow disk, a transaction coordinator, schema
//! validation or the source of a mirror.
//!
//! Their `ProduceRun` is finished on its own task, and the connection's later requests are appended after it. While it waits for
//! anything but a coordinator, the connection handles no further request: that keeps the requests in order and bounds their
//! memory.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::Header;
use tokio::sync::oneshot;

use super::{ALL, AppendKey, ProduceRun, ResponseEncoder, same_partition};
use crate::api::ConnectionInfo;
use crate::broker::Broker;
use crate::clients::activity::Identity;
use crate::clients::disk_waits::Access;
use crate::clients::monitor;
use crate::net::Outgoing;
use crate::net::response_queue::ResponseQueue;
use crate::partition::Records;
use crate::spawn;

/// Pipelined produce requests of one connection whose records are not all appended yet.
pub(super) struct Unfinished {
    /// This channel closes once all records of these requests are appended.
    appended: oneshot::Receiver<()>,
    /// These requests, or earlier ones of the connection, wait for a disk, schema validation or a source.
    waits_for_disk: bool,
}

impl Unfinished {
    pub(super) fn is_over(&mut self) -> bool {
        !matches!(self.appended.try_recv(), Err(oneshot::error::TryRecvError::Empty))
    }
}

impl ProduceRun {
    /// Whether earlier Produce requests wait for a disk, schema validation or a source. The connection must handle no request until
    /// [`ProduceRun::poll_disk`] is ready.
    pub(crate) fn waits_for_disk(&self) -> bool {
        self.before.as_ref().is_some_and(|before| before.waits_for_disk)
    }

    /// Ready once the connection's earlier Produce requests are appended.
    pub(crate) fn poll_disk(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.before.as_mut().is_some_and(|before| Pin::new(&mut before.appended).poll(cx).is_pending()) {
            return Poll::Pending;
        }
        self.before = None;
        Poll::Ready(())
    }

    /// Appends the remaining records on a separate task, after the connection's earlier requests, `before`.
    pub(super) fn finish_later(
        &mut self,
        before: Option<Unfinished>,
        broker: &Arc<Broker>,
        connection: &Arc<ConnectionInfo>,
        responses: &mut ResponseQueue,
    ) {
        let (appending, appended) = oneshot::channel::<()>();
        let mut run = std::mem::take(self);
        self.rejections = run.rejections.for_next_run();
        let needs_validation = !run.unvalidated.is_empty();
        let needs_append = needs_validation || before.is_some();
        let waits_for_disk = needs_validation
            || !run.queued.is_empty()
            || !run.forwarded.is_empty()
            || before.as_ref().is_some_and(|before| before.waits_for_disk);
        self.before = Some(Unfinished { appended, waits_for_disk });
        // If the connection waits for the append, the records are freed before its next request. So their bytes do not count in
        // the response queue, where they would block further requests until the followers have replicated them.
        let bytes = if waits_for_disk { size_of_val(&run.outcomes[..]) } else { run.bytes };
        let (broker, connection) = (broker.clone(), connection.clone());
        let (deferred_at, client) = (broker.clock.monotonic(), monitor::client());
        let task = spawn::task(async move {
            if needs_validation {
                Box::pin(run.validate(&broker)).await;
            }
            if let Some(before) = before {
                // The task of the earlier requests signals completion by dropping the sender, so the error is expected.
                let _ = before.appended.await;
            }
            if needs_append {
                run.append(&broker, broker.clock.now_ms());
            }
            if !run.forwarded.is_empty() {
                Box::pin(run.forward(&broker, deferred_at)).await;
            }
            run.append_queued(&broker, client.as_deref(), deferred_at).await;
            run.begin_transactions(&broker).await;
            run.rejections.end_run();
            // Free the batches, because the response may wait for a long time and does not need them.
            run.batches.clear();
            drop(appending);
            let mut responses = ResponseQueue::counted_in(broker.requests.clone());
            let encoder = ResponseEncoder { broker: &broker, connection: &connection };
            let answered = run.answer(&encoder, &|| client.clone(), &mut responses);
            drop(run);
            match answered {
                Ok(()) => responses.into_one().await,
                Err(reason) => Outgoing::broken(reason),
            }
        });
        let response = async move { task.await.unwrap_or_else(|error| Outgoing::broken(error.to_string())) };
        responses.later(None, Box::pin(response), bytes);
    }

    /// Appends the items that wait for a disk. An item whose request timeout, counted from `deferred_at`, expires before its
    /// append gets REQUEST_TIMED_OUT instead.
    pub(super) async fn append_queued(&mut self, broker: &Broker, client: Option<&Identity>, deferred_at: Duration) {
        let clock = &broker.clock;
        let (queued, mut results) = (std::mem::take(&mut self.queued), Vec::new());
        let deadlines = self.deadlines(deferred_at);
        for group in queued.chunk_by(same_partition) {
            let (partition, batches) = (&self.items[group[0].1].partition, self.batches_of(group));
            let records = self.records(group, &batches, self.txn_check());
            let is_overdue = |turn: &AppendKey| deadlines[self.items[turn.1].outcome] <= clock.monotonic();
            let gate = self.rejections.gate(broker, partition);
            let at_once = if group.iter().any(is_overdue) {
                None
            } else {
                partition.try_append(records, Some(&gate), clock.now_ms(), &mut results)
            };
            let append = || {
                let (expired, due): (Vec<AppendKey>, Vec<AppendKey>) = group.iter().partition(|turn| is_overdue(turn));
                if due.is_empty() {
                    return (-1, due, expired);
                }
                // The expired batches are not recorded as rejected yet. Report them to `gate` here, so that it does not let a
                // later batch of a new producer overtake them.
                let gate = |header: &Header<'_>, producers, follows_rejection: bool| {
                    gate(header, producers, follows_rejection || !expired.is_empty())
                };
                let epoch = partition.append_blocking(
                    Records { batches: &self.batches_of(&due), ..records },
                    Some(&gate),
                    clock.now_ms(),
                    &mut results,
                );
                (epoch, due, expired)
            };
            let (epoch, due, expired) = match at_once {
                Some(epoch) => (epoch, group.to_vec(), Vec::new()),
                None => {
                    // This includes the wait after another producer of the partition.
                    let held_back = client.filter(|_| partition.log().is_held_back());
                    let _wait =
                        held_back.and_then(|it| broker.clients.begin_disk_wait(it, Access::Write, partition.topic()));
                    partition.in_append_queue(records, append).await
                }
            };
            drop((batches, gate));
            // The expired batches are recorded first, because the error of a later batch depends on them.
            for (_, item) in expired {
                self.settle(item, Err(ResponseError::RequestTimedOut.into()));
            }
            self.settle_together(broker, &due, epoch, &mut results);
        }
    }

    /// The append deadline of each entry in `outcomes`. As in Kafka, only a request with acks=all and a timeout has one: the
    /// producers of other requests may not retry, and would lose the records that back-pressure has delayed.
    fn deadlines(&self, deferred_at: Duration) -> Vec<Duration> {
        let mut deadlines = Vec::with_capacity(self.outcomes.len());
        for request in &self.requests {
            let deadline = match u64::try_from(request.timeout_ms) {
                Ok(timeout_ms @ 1..) if request.acks == ALL => deferred_at + Duration::from_millis(timeout_ms),
                _ => Duration::MAX,
            };
            deadlines.extend(std::iter::repeat_n(deadline, request.outcomes));
        }
        deadlines
    }
}
