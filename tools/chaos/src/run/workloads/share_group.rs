//! The built-in share group. Members accept most records and release or reject some, and they leave or crash while they hold locks.
//!
//! The history records every acquisition and the outcome of every acknowledgement. At the end, the group must finish all records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{EntryType, Function, Micro};
use jackdaw_client::share::{AcknowledgeType, Acknowledgement, Delivery, Outcome, ShareConsumer, ShareOptions};
use jackdaw_client::{Client, ClientError, ShareOffsets};
use jackdaw_protocol::records::records;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::client::{ChaosClient, attempt};
use super::consumer::{BATCH_MAX, number};
use super::group_member::{LIFE, PAUSE};
use super::history::{Process, Recorder};
use super::load::{Load, key_name};
use crate::run::report::loss;

pub(crate) const GROUP: &str = "shared";
/// The probability that a record is released, and the last delivery count at which that can happen.
const RELEASE_PROBABILITY: f64 = 0.05;
const LAST_RELEASED_COUNT: u16 = 2;
/// The probability that a record is rejected. The history has that as an accept, because both are final.
const REJECT_PROBABILITY: f64 = 0.02;
/// The pause between polls. It limits the rate of writes to the share state.
const POLL_PAUSE: Duration = Duration::from_millis(40);

/// Runs one member after another until `stop` is set.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let Some(topic) = load.keys.first().map(|key| key.topic.as_str()) else { return };
    let process = recorder.process(number, Some(GROUP));
    let random = StdRng::seed_from_u64(load.seed ^ u64::from(number) << 16);
    let mut member = Member { recorder: &recorder, process, topic, random, pending: BTreeSet::new() };
    let is_stopped = || stop.load(Ordering::Relaxed);
    while !is_stopped() {
        let Ok(mut consumer) = member.connect(&load.bootstrap).await else {
            tokio::time::sleep(PAUSE).await;
            continue;
        };
        let ends = Instant::now() + Duration::from_secs(member.random.random_range(LIFE));
        while !is_stopped() && (Instant::now() < ends || load.enough.load(Ordering::Relaxed)) {
            if let Err(error) = member.step(&mut consumer).await {
                let complaint = format!("a share consumer failed: {error}");
                member.process.complain(&if loss::is_read_error(&error) { loss::mark(complaint) } else { complaint });
                tokio::time::sleep(PAUSE).await;
                break;
            }
            tokio::time::sleep(POLL_PAUSE).await;
        }
        // The other half crash, with fetches in flight or acknowledgements unsent.
        if is_stopped() || member.random.random_bool(0.5) {
            let (outcomes, _) = consumer.close().await;
            member.record_outcomes(outcomes);
        }
        member.abandon_pending();
    }
}

struct Member<'a> {
    recorder: &'a Recorder,
    process: Process<'a>,
    topic: &'a str,
    random: StdRng,
    /// The broker, partition and offset of each accept that has no outcome yet.
    pending: BTreeSet<(i32, i32, i64)>,
}

impl Member<'_> {
    async fn connect(&mut self, bootstrap: &[String]) -> Result<ShareConsumer, ClientError> {
        let mut bootstrap = bootstrap.to_vec();
        bootstrap.shuffle(&mut self.random);
        let client = Arc::new(attempt(Client::connect(&bootstrap)).await?);
        let topic = attempt(client.topic(self.topic)).await?;
        let max_records = if self.random.random_bool(0.5) { 20 } else { 500 };
        let options = ShareOptions { max_records, is_exact: self.random.random(), ..ShareOptions::default() };
        Ok(ShareConsumer::start(&client, GROUP, topic, options))
    }

    /// Polls once. Half of the time it acknowledges in a separate request, and otherwise in the next fetch.
    async fn step(&mut self, consumer: &mut ShareConsumer) -> Result<(), ClientError> {
        let polled = consumer.poll(None).await?;
        // These belong to earlier deliveries, possibly of the same records.
        self.record_outcomes(polled.outcomes);
        for delivery in &polled.deliveries {
            let acquired = acquired_records(delivery)?;
            for &(offset, _, count) in &acquired {
                let is_released = count <= LAST_RELEASED_COUNT && self.random.random_bool(RELEASE_PROBABILITY);
                if is_released {
                    consumer.acknowledge(delivery, offset..=offset, AcknowledgeType::Release);
                } else {
                    let is_rejected = self.random.random_bool(REJECT_PROBABILITY);
                    let kind = if is_rejected { AcknowledgeType::Reject } else { AcknowledgeType::Accept };
                    consumer.acknowledge(delivery, offset..=offset, kind);
                    self.pending.insert((delivery.broker, delivery.partition, offset));
                }
            }
            let now = self.recorder.now();
            let age = polled.requested_at.and_then(|at| i64::try_from(at.elapsed().as_nanos()).ok()).unwrap_or(now);
            let key = key_name(self.topic, delivery.partition);
            let micro = Micro::Acquire { key, records: acquired, since: Some(now - age) };
            self.process.share_step(delivery.broker, micro, None);
        }
        if !polled.deliveries.is_empty() && self.random.random_bool(0.5) {
            self.record_outcomes(consumer.commit().await);
        }
        Ok(())
    }

    fn record_outcomes(&mut self, outcomes: Vec<Outcome>) {
        for Outcome { broker, acknowledgement: Acknowledgement { partition, offsets, kind }, result } in outcomes {
            if kind == AcknowledgeType::Gap {
                continue;
            }
            let (key, is_accept) = (key_name(self.topic, partition), kind != AcknowledgeType::Release);
            let micro = Micro::Acknowledge { is_accept, key, offsets: (*offsets.start(), *offsets.end()) };
            // Even after an error code, the state may have been stored.
            self.process.share_step(broker, micro, result.err().map(|error| error.to_string()));
            for offset in offsets.filter(|_| is_accept) {
                self.pending.remove(&(broker, partition, offset));
            }
        }
    }

    /// Records that the outcomes of the remaining accepts are unknown.
    fn abandon_pending(&mut self) {
        for (broker, partition, offset) in std::mem::take(&mut self.pending) {
            let key = key_name(self.topic, partition);
            let micro = Micro::Acknowledge { is_accept: true, key, offsets: (offset, offset) };
            self.process.share_step(broker, micro, Some("the member crashed".to_owned()));
        }
    }
}

/// The offset, value and delivery count of each acquired record.
fn acquired_records(delivery: &Delivery) -> Result<Vec<(i64, i64, u16)>, ClientError> {
    let garbled = |reason: String| ClientError::Garbled {
        address: format!("broker {}", delivery.broker),
        api: "ShareFetch",
        reason,
    };
    let mut acquired = Vec::new();
    for batch in &delivery.batches {
        let decoded = records(batch, BATCH_MAX).map_err(|error| garbled(error.to_string()))?;
        for record in decoded.iter() {
            let record = record.map_err(|error| garbled(error.to_string()))?;
            let offset = decoded.offset(&record);
            if let Some(count) = delivery.delivery_count(offset) {
                let value = number(&record.value).ok_or_else(|| garbled("a record that no producer sent".into()))?;
                acquired.push((offset, value, u16::try_from(count).unwrap_or(0)));
            }
        }
    }
    Ok(acquired)
}

/// Waits until the group has finished all records below `ends`, and records how far it came. Returns a complaint if it stalled.
pub(crate) async fn catch_up(
    ends: &[(String, i64)],
    load: &Load,
    process: &Process<'_>,
    patience: Duration,
) -> Option<String> {
    let deadline = Instant::now() + patience;
    let ends: BTreeMap<String, i64> = ends.iter().cloned().collect();
    let mut client = ChaosClient::new(&load.bootstrap, load.seed);
    loop {
        process.invoke(Function::Observe, Vec::new());
        let unfinished = match attempt(async { client.get().await?.share_offsets(GROUP).await }).await {
            Ok(offsets) => {
                let (finished, unfinished) = progress(load, &ends, &offsets);
                process.ok(Function::Observe, finished);
                unfinished
            }
            Err(error) => {
                client.forget();
                process.failed(EntryType::Fail, Function::Observe, &error.to_string());
                vec![error.to_string()]
            }
        };
        if unfinished.is_empty() {
            return None;
        }
        if Instant::now() > deadline {
            let (seconds, unfinished) = (patience.as_secs(), unfinished.join(", "));
            return Some(format!("group {GROUP} is stalled {seconds} s after the last fault was healed: {unfinished}"));
        }
        tokio::time::sleep(5 * PAUSE).await;
    }
}

/// How far each partition is finished, and a description of each that has not reached its end. The stored start offset
/// may trail the last acknowledgement, so a lag of 0 also counts.
fn progress(load: &Load, ends: &BTreeMap<String, i64>, offsets: &ShareOffsets) -> (Vec<Micro>, Vec<String>) {
    let (mut finished, mut unfinished) = (Vec::new(), Vec::new());
    for key in &load.keys {
        let (partition, end) = ((key.topic.clone(), key.partition), ends.get(&key.name).copied().unwrap_or(0));
        let start = offsets.starts.get(&partition).copied().unwrap_or(0);
        let offset = if offsets.lags.get(&partition) == Some(&0) { end } else { start };
        finished.push(Micro::Finished { key: key.name.clone(), offset, delivery_limit: load.groups.delivery_limit });
        if offset < end {
            unfinished.push(format!("{} at {offset} of {end}", key.name));
        }
    }
    (finished, unfinished)
}
