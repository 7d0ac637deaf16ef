//! What the producers have sent, and the check of both clusters' logs against it.
//!
//! - Before the control batch of the stop, the local log equals the source's.
//! - An acknowledged batch is at its offset in the local log, and in the source's if that has acknowledged it.
//! - In each log, an idempotent producer's batches are stored once and in order, and a plain one no more often than it was sent.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use jackdaw_chaos::external::ChaosClient;
use jackdaw_client::{LATEST, READ_UNCOMMITTED};
use jackdaw_protocol::records::{Batch, records};

use super::producer::RECORDS;
use super::{Checked, PARTITIONS, Side, State};
use crate::log;
use crate::plan::MIRRORED_TOPIC;
use crate::workloads::{fetch, retry};

const MAX_DECODED_BYTES: usize = 1 << 10;

/// The numbers of a log's batches, by their base offsets. A control batch has none.
type Log = BTreeMap<i64, Option<usize>>;

struct Entry {
    producer: String,
    partition: i32,
    is_idempotent: bool,
    sends: usize,
    acknowledged: BTreeSet<(Side, i64)>,
}

/// A batch's number is its index.
#[derive(Default)]
pub(super) struct Ledger(Vec<Entry>);

impl Ledger {
    /// Returns the number of a new batch.
    pub(super) fn add(&mut self, producer: &str, partition: i32, is_idempotent: bool) -> usize {
        let producer = producer.to_owned();
        self.0.push(Entry { producer, partition, is_idempotent, sends: 0, acknowledged: BTreeSet::new() });
        self.0.len() - 1
    }

    pub(super) fn note_send(&mut self, number: usize) {
        self.0[number].sends += 1;
    }

    pub(super) fn note_acknowledgement(&mut self, number: usize, side: Side, offset: i64) {
        self.0[number].acknowledged.insert((side, offset));
    }

    fn check(&self, partition: i32, source: &Log, local: &Log) -> Checked {
        let (stop, _) = local.iter().find(|(_, number)| number.is_none()).ok_or("the local log has no stop")?;
        let mut copied = source.range(..stop).chain(local.range(..stop)).map(|(offset, _)| offset);
        if let Some(offset) = copied.find(|offset| source.get(offset) != local.get(offset)) {
            return Err(format!("the logs differ at offset {offset}, before the stop at {stop}"));
        }
        let mut counts = BTreeMap::new();
        for (number, entry) in self.0.iter().enumerate().filter(|(_, entry)| entry.partition == partition) {
            for (side, offset) in &entry.acknowledged {
                let is_in = |log: &Log| log.get(offset) == Some(&Some(number));
                if !is_in(local) || (*side == Side::Source && !is_in(source)) {
                    let producer = &entry.producer;
                    return Err(format!(
                        "a batch is not at offset {offset}, where {side:?} has acknowledged it: {number} of {producer}; \
                         the stop is at {stop}"
                    ));
                }
                *counts.entry((*side, offset > stop)).or_insert(0) += 1;
            }
        }
        log(&format!("acknowledged batches of partition {partition}, by (side, after the stop): {counts:?}"));
        self.check_order(partition, source).map_err(|finding| format!("{finding} at the source"))?;
        self.check_order(partition, local).map_err(|finding| format!("{finding}; the stop is at {stop}"))
    }

    fn check_order(&self, partition: i32, log: &Log) -> Checked {
        let (mut copies, mut latest) = (vec![0; self.0.len()], BTreeMap::new());
        for (offset, number) in log.iter().filter_map(|(offset, number)| Some((offset, (*number)?))) {
            let entry = self.0.get(number).filter(|entry| entry.partition == partition);
            let entry = entry.ok_or_else(|| format!("no producer has sent the batch at offset {offset}"))?;
            let what = || format!("{number} of {} at offset {offset}", entry.producer);
            copies[number] += 1;
            if copies[number] > if entry.is_idempotent { 1 } else { entry.sends } {
                return Err(format!("a batch is duplicated: {}", what()));
            }
            if entry.is_idempotent && latest.insert(&entry.producer, number) > Some(number) {
                return Err(format!("a batch is out of order: {}", what()));
            }
        }
        Ok(())
    }
}

pub(super) async fn check_logs(state: Rc<State>, seed: u64) -> Checked {
    for partition in 0..PARTITIONS {
        let source = read(state.client(Side::Source, seed), partition).await;
        let local = read(state.client(Side::Local, seed), partition).await;
        let checked = source.and_then(|source| state.ledger.borrow().check(partition, &source, &local?));
        checked.map_err(|finding| format!("{MIRRORED_TOPIC}-{partition}: {finding}"))?;
    }
    Ok(())
}

async fn read(mut client: ChaosClient, partition: i32) -> Checked<Log> {
    let wanted = [(partition, LATEST)];
    let ends = retry(&mut client, async |client| client.list_offsets(MIRRORED_TOPIC, &wanted, READ_UNCOMMITTED).await);
    let (end, mut next, mut log) = (ends.await[&partition], 0, Log::new());
    while next < end {
        for batch in retry(&mut client, async |client| fetch(client, MIRRORED_TOPIC, partition, next).await).await {
            let header = batch.header();
            let number = number_of(&batch);
            if header.base_offset() != next || number.is_some() == header.is_control() {
                return Err(format!("the batch at offset {next} is missing or corrupt"));
            }
            log.insert(next, number);
            next = header.last_offset() + 1;
        }
    }
    Ok(log)
}

/// None unless it is a producer's batch with all of its records.
fn number_of(batch: &Batch) -> Option<usize> {
    let decoded = records(batch, MAX_DECODED_BYTES).ok().filter(|_| batch.header().record_count() == RECORDS)?;
    let value = decoded.iter().next()?.ok()?.value?;
    Some(usize::from_be_bytes(value.try_into().ok()?))
}
