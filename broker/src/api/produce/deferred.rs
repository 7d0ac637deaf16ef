//! Runs that cannot be appended at once, because they wait for a slow disk or for the coordinator of a transaction.
//!
//! Such a run is finished on its own task, and the connection's later runs are appended after it. While a run waits for a
//! disk, its connection handles no further request: that keeps the requests in order and bounds their memory.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use jackdaw_storage::Origin;
use tokio::sync::oneshot;

use super::{Asker, ProduceRun, same_partition};
use crate::api::ConnectionInfo;
use crate::broker::Broker;
use crate::net::Outgoing;
use crate::net::response_queue::Answers;
use crate::partition::Records;

/// A run whose records are not all appended yet.
pub(super) struct Unfinished {
    /// Closed once they are.
    appended: oneshot::Receiver<()>,
    /// This run or an earlier one waits for a disk.
    waits_for_disk: bool,
}

impl Unfinished {
    pub(super) fn is_over(&mut self) -> bool {
        !matches!(self.appended.try_recv(), Err(oneshot::error::TryRecvError::Empty))
    }
}

impl ProduceRun {
    /// Whether the previous run waits for a disk. The connection must handle no request until [`ProduceRun::poll_disk`] is ready.
    pub(crate) fn waits_for_disk(&self) -> bool {
        self.before.as_ref().is_some_and(|before| before.waits_for_disk)
    }

    /// Ready once the previous run is appended.
    pub(crate) fn poll_disk(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.before.as_mut().is_some_and(|before| Pin::new(&mut before.appended).poll(cx).is_pending()) {
            return Poll::Pending;
        }
        self.before = None;
        Poll::Ready(())
    }

    /// Finishes the run on its own task, after the run `before` it.
    pub(super) fn finish_later(
        &mut self,
        before: Option<Unfinished>,
        broker: &Arc<Broker>,
        connection: &Arc<ConnectionInfo>,
        answers: &mut Answers,
    ) {
        let (appending, appended) = oneshot::channel::<()>();
        let mut run = std::mem::take(self);
        let waits_for_disk = !run.queued.is_empty() || before.as_ref().is_some_and(|before| before.waits_for_disk);
        self.before = Some(Unfinished { appended, waits_for_disk });
        let (bytes, broker, connection) = (run.bytes, broker.clone(), connection.clone());
        let task = tokio::spawn(async move {
            if let Some(before) = before {
                // It ends by being dropped.
                let _ = before.appended.await;
                run.append(broker.clock.now_ms());
            }
            run.append_queued().await;
            run.begin_transactions(&broker).await;
            // The response may wait for long, and does not need them.
            run.batches.clear();
            drop(appending);
            let mut answers = Answers::default();
            let answered = run.answer(&Asker { broker: &broker, connection: &connection }, &mut answers);
            drop(run);
            match answered {
                Ok(()) => answers.into_one().await,
                Err(reason) => Outgoing::broken(reason),
            }
        });
        let answer = async move { task.await.unwrap_or_else(|error| Outgoing::broken(error.to_string())) };
        answers.later_to(Box::pin(answer), bytes);
    }

    /// Appends the items that wait for a disk.
    async fn append_queued(&mut self) {
        let (queued, mut results) = (std::mem::take(&mut self.queued), Vec::new());
        for group in queued.chunk_by(same_partition) {
            let batches = self.batches_of(group);
            let records = Records { batches: &batches, origin: Origin::Client, check: self.txn_check() };
            let epoch = self.items[group[0].1].partition.append_queued(records, &mut results).await;
            drop(batches);
            self.settle_together(group, epoch, &mut results);
        }
    }
}
