//! A consumer that rereads the tiered topics from random offsets. Every read of an offset must return the same records,
//! whichever tier serves it. Its reads are not in the history, which they would multiply.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::consumer::{Consumer, Read};
use super::load::{Key, Load};
use super::side_topics::Side;
use crate::run::report::loss;

const PAUSE: Duration = Duration::from_millis(100);
/// The most partitions that it reads.
const MAX_PARTITIONS: usize = 32;
/// It stops after this many complaints.
const MAX_COMPLAINTS: usize = 10;

/// The offset and the number of a record.
type Record = (i64, i64);

/// All committed records of a partition below `end`, as they were first read.
#[derive(Debug, Default)]
struct Known {
    records: Vec<Record>,
    end: i64,
}

impl Known {
    /// Compares a read of the offsets `from..to` with the earlier ones, and adds what is new. `from` is at most `end`.
    fn add(&mut self, from: i64, to: i64, found: &[Record]) -> Result<(), String> {
        let (old, new) = found.split_at(found.partition_point(|(offset, _)| *offset < self.end));
        let position = |offset: i64| self.records.partition_point(|record| record.0 < offset);
        let expected = &self.records[position(from)..position(to.max(from))];
        if let Some(at) = (0..old.len().max(expected.len())).find(|at| old.get(*at) != expected.get(*at)) {
            let (is, was) = (show(old.get(at)), show(expected.get(at)));
            return Err(format!("a read from offset {from} returned {is} where an earlier read returned {was}"));
        }
        self.records.extend(new);
        self.end = self.end.max(to);
        Ok(())
    }
}

fn show(record: Option<&Record>) -> String {
    record.map_or_else(|| "no record".to_owned(), |(offset, value)| format!("record {value} at offset {offset}"))
}

/// What the replayer has read.
#[derive(Debug, Default)]
pub(crate) struct Replayed {
    partitions: Vec<(String, Known)>,
    complaints: Vec<String>,
}

impl Replayed {
    /// Its complaints, including the differences from the final read.
    pub(crate) fn judge(self, last: &Read) -> Vec<String> {
        let Replayed { partitions, mut complaints } = self;
        for (name, mut known) in partitions {
            // A final read that did not finish has its own complaint.
            let Some(found) = last.get(&name) else { continue };
            let end = found.last().map_or(0, |(offset, _)| offset + 1);
            complaints.extend(known.add(0, end, found).err().map(|why| loss::mark(format!("{name}: {why}"))));
        }
        complaints
    }
}

pub(crate) fn start(load: &Load) -> Side<Replayed> {
    let keys: Vec<Key> = load.sources.iter().chain(&load.keys).take(MAX_PARTITIONS).cloned().collect();
    let (consumer, random) = (Consumer::new(&load.bootstrap, load.seed, keys), StdRng::seed_from_u64(load.seed));
    Side::start(|stop| replay(consumer, random, stop))
}

async fn replay(mut consumer: Consumer, mut random: StdRng, stop: Arc<AtomicBool>) -> Replayed {
    let mut partitions: Vec<_> = consumer.names().into_iter().map(|name| (name, Known::default())).collect();
    let mut complaints = Vec::new();
    while !stop.load(Ordering::Relaxed) && complaints.len() < MAX_COMPLAINTS {
        let mut draw = |end: i64| if random.random_bool(0.5) { end } else { random.random_range(0..=end) };
        let starts: Vec<i64> = partitions.iter().map(|(_, known)| draw(known.end)).collect();
        consumer.positions.clone_from(&starts);
        let (read, errors) = consumer.poll().await;
        complaints.extend(errors.iter().filter(|error| loss::is_read_error(error)).map(loss::mark));
        for (((name, known), from), to) in partitions.iter_mut().zip(starts).zip(&consumer.positions) {
            let found = read.get(name).map_or(&[][..], Vec::as_slice);
            complaints.extend(known.add(from, *to, found).err().map(|why| loss::mark(format!("{name}: {why}"))));
        }
        tokio::time::sleep(PAUSE).await;
    }
    Replayed { partitions, complaints }
}

#[cfg(test)]
mod tests;
