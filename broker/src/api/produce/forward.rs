//! The batches of a `ProduceRun` that go to the source of a mirror (see `mirror/forwarding.rs`).
//!
//! They go in rounds. A round sends all that it can, pipelined, and ends when their copies are in the local logs. The batches
//! behind a producer's first one wait for the next round: if the source rejected that one, it would accept any other as the first.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_storage::{AppendError, Appended, Preview};

use super::{AppendKey, Failure, MIN_ACKS_1_TIMEOUT, ProduceRun, same_partition};
use crate::broker::Broker;
use crate::mirror::forwarding::{self, Forward, Turn};

impl ProduceRun {
    /// Forwards the items in `forwarded`. Those of a topic that is promoted meanwhile move to `queued`.
    pub(super) async fn forward(&mut self, broker: &Broker, deferred_at: Duration) {
        let timeout = |acks, timeout_ms| match u64::try_from(timeout_ms) {
            Ok(timeout_ms @ 1..) if acks == super::ALL => Duration::from_millis(timeout_ms),
            _ => MIN_ACKS_1_TIMEOUT,
        };
        let deadline =
            deferred_at + self.requests.iter().map(|it| timeout(it.acks, it.timeout_ms)).min().unwrap_or_default();
        while !self.forwarded.is_empty() {
            let (due, is_late) = (std::mem::take(&mut self.forwarded), deadline <= broker.clock.monotonic());
            let (mut forwards, mut sent, mut delayed) = (Vec::new(), Vec::new(), None);
            for group in due.chunk_by(same_partition) {
                let partition = self.items[group[0].1].partition.clone();
                let turn = match is_late {
                    true => Turn::Rejected(ResponseError::RequestTimedOut.into()),
                    false => forwarding::begin(broker, &partition),
                };
                match turn {
                    Turn::Forward(mut forward) => {
                        sent.push((self.select(broker, group, &mut forward), forward.epoch));
                        forwards.push(forward);
                    }
                    Turn::Delayed(until) => {
                        self.forwarded.extend_from_slice(group);
                        delayed = Some((partition, until));
                    }
                    Turn::Local => self.queued.extend_from_slice(group),
                    Turn::Rejected(failure) => group.iter().for_each(|it| self.settle(it.1, Err(failure.clone()))),
                }
            }
            let throttle_ms = forwarding::send_all(broker, &mut forwards, deadline).await;
            self.requests.iter_mut().for_each(|request| request.throttle_ms = request.throttle_ms.max(throttle_ms));
            let mut copies = Vec::new();
            for forward in forwards {
                copies.push(forward.copied(broker, deadline));
            }
            for ((items, epoch), results) in sent.into_iter().zip(join_all(copies).await) {
                for (item, result) in items.into_iter().zip(results) {
                    self.settle_forwarded(broker, item, epoch, result);
                }
            }
            if let Some((partition, until)) = delayed {
                forwarding::await_turn(broker, &partition, until.min(deadline)).await;
            }
        }
    }

    /// Adds to `forward` the batches of one partition that are new and in order, and returns their items.
    fn select(&mut self, broker: &Broker, group: &[AppendKey], forward: &mut Forward) -> Vec<usize> {
        let (mut items, mut producers) = (Vec::new(), HashMap::new());
        for (at, &(_, item)) in group.iter().enumerate() {
            let (partition, batch) = (&self.items[item].partition, &self.batches[item]);
            let producer_id = batch.header().producer_id();
            let preview = match producers.get(&producer_id) {
                Some(Preview::First) => {
                    self.forwarded.extend_from_slice(&group[at..]);
                    break;
                }
                // The source checks the sequence numbers that follow.
                None if producer_id >= 0 => {
                    partition.read_locked(|| partition.log().preview(batch, &self.rejections.gate(broker, partition)))
                }
                _ => Ok(Preview::Next),
            };
            match preview {
                Ok(Preview::Duplicate(appended)) => self.settle_forwarded(broker, item, forward.epoch, Ok(appended)),
                Ok(preview) => {
                    producers.insert(producer_id, preview);
                    forward.batches.push(batch.clone());
                    items.push(item);
                }
                Err(error) => self.settle_append(broker, item, Err(error)),
            }
        }
        items
    }

    fn settle_forwarded(&mut self, broker: &Broker, item: usize, epoch: i32, result: Result<Appended, Failure>) {
        self.epochs[item] = epoch;
        match result {
            // Its predecessor may await a retry.
            Err(failure) if failure.error == ResponseError::OutOfOrderSequenceNumber => {
                let header = self.batches[item].header();
                let (producer_id, epoch, sequence) =
                    (header.producer_id(), header.producer_epoch(), header.base_sequence());
                let error = AppendError::OutOfOrderSequence { producer_id, epoch, sequence, last_sequence: -1 };
                self.settle_append(broker, item, Err(error));
            }
            result => self.settle(item, result),
        }
    }
}
