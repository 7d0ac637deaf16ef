//! The transactional workload. Each transaction writes to several partitions and then commits, aborts, times out, or is abandoned
//! by a killed producer, which the next producer with the same transactional id fences.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{EntryType, Function, Micro};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::consumer::{self, Consumer};
use super::history::{Process, Recorder};
use super::load::{Key, Load};
use super::transactional_producer::{Ended, TIMEOUT, Transactor};

const PAUSE: Duration = Duration::from_millis(400);
const KEYS_MAX: usize = 3;
const RECORDS_MAX: i64 = 4;
/// So often a transaction reads where it wrote, before it ends.
const POLL_EVERY: Duration = Duration::from_secs(3);
/// A fetch returns at most one segment, and a tiered topic rolls every two seconds. Slower polls would never catch up.
const POLL_EVERY_IF_TIERED: Duration = Duration::from_millis(500);

/// How a transaction is to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Commit,
    Abort,
    /// Its producer is killed before the end.
    Vanish,
    /// Its producer is killed so soon after it asked for the commit, and mostly never hears what came of it.
    InDoubt(Duration),
    /// It is committed when its time is over.
    Late,
}

impl Fate {
    pub(crate) fn draw(random: &mut StdRng) -> Fate {
        match random.random_range(0..100) {
            0..10 => Fate::Abort,
            10..16 => Fate::Vanish,
            16..18 => Fate::Late,
            18..24 => Fate::InDoubt(Duration::from_millis(random.random_range(0..20))),
            _ => Fate::Commit,
        }
    }
}

/// Ends a transaction of which everything is written, as is its fate: what to write into the history, and why.
pub(crate) async fn end(transactor: &mut Transactor, fate: Fate) -> (EntryType, String) {
    match fate {
        Fate::Abort => {
            // If nobody hears it, whoever takes the id over aborts it.
            let _ = transactor.end(false).await;
            return (EntryType::Fail, "aborted".to_owned());
        }
        Fate::Vanish => {
            transactor.vanish();
            return (EntryType::Fail, "the producer was killed".to_owned());
        }
        Fate::Late => tokio::time::sleep(TIMEOUT + Duration::from_secs(1)).await,
        Fate::Commit | Fate::InDoubt(_) => {}
    }
    let ended = match fate {
        Fate::InDoubt(heard) => tokio::time::timeout(heard, transactor.end(true)).await.unwrap_or_else(|_| {
            transactor.vanish();
            Ended::Unknown("the producer was killed during the commit".to_owned())
        }),
        _ => transactor.end(true).await,
    };
    match ended {
        Ended::AsAsked => (EntryType::Ok, String::new()),
        Ended::Refused(why) => (EntryType::Fail, why),
        Ended::Unknown(why) => (EntryType::Info, why),
    }
}

/// One writer, who reads too: nothing of its own that is not committed.
struct Writer<'a> {
    process: Process<'a>,
    load: &'a Load,
    recorder: &'a Recorder,
    random: StdRng,
    transactor: Transactor,
    consumer: Consumer,
    polled: Option<Instant>,
}

/// Writes until told to stop.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let mut writer = Writer {
        process: recorder.process(number, None),
        load: &load,
        recorder: &recorder,
        random: StdRng::seed_from_u64(load.seed ^ u64::from(number) << 24),
        transactor: Transactor::new(&load.bootstrap, format!("writer-{number}"), u64::from(number)),
        consumer: Consumer::new(&load.bootstrap, u64::from(number), load.sources.clone()),
        polled: None,
    };
    writer.process.assign(&writer.consumer.names(), true);
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(PAUSE.mul_f64(writer.random.random_range(0.5..1.5))).await;
        if writer.transactor.take_over().await {
            writer.transaction().await;
        }
    }
    // What it has left open is aborted now, and not when its time is over.
    writer.transactor.take_over().await;
}

impl Writer<'_> {
    /// Some keys, and what is written to each.
    fn draw(&mut self) -> Vec<(Key, Vec<i64>)> {
        let count = self.random.random_range(1..=KEYS_MAX);
        let keys: Vec<Key> = self.load.sources.sample(&mut self.random, count).cloned().collect();
        let mut values = || {
            let count = self.random.random_range(1..=RECORDS_MAX);
            let first = self.recorder.values(count);
            (first..first + count).collect()
        };
        keys.into_iter().map(|key| (key, values())).collect()
    }

    async fn transaction(&mut self) {
        let (batches, fate) = (self.draw(), Fate::draw(&mut self.random));
        let planned = batches.iter().flat_map(|(key, values)| sends(&key.name, values, None));
        self.process.invoke(Function::Txn, planned.collect());
        let until = Instant::now() + TIMEOUT;
        let (mut done, mut refused) = (Vec::new(), None);
        for (key, values) in &batches {
            let sent = match refused {
                None => self.transactor.send(&self.process, key, values, until).await,
                Some(_) => Ok(None),
            };
            done.extend(sends(&key.name, values, sent.as_ref().ok().copied().flatten()));
            refused = refused.or(sent.err());
        }
        let before = self.consumer.positions.clone();
        let interval = if self.load.drawn.tiered { POLL_EVERY_IF_TIERED } else { POLL_EVERY };
        if refused.is_none() && self.polled.is_none_or(|polled| polled.elapsed() > interval) {
            let (read, errors) = self.consumer.poll().await;
            // A key that cannot be read now is read by the next one.
            let _ = consumer::why(&self.process, &errors);
            done.push(Micro::Poll(read));
            self.polled = Some(Instant::now());
        }
        let (kind, why) = match refused {
            None => end(&mut self.transactor, fate).await,
            Some(why) => (end(&mut self.transactor, Fate::Abort).await.0, why),
        };
        if kind == EntryType::Ok {
            self.process.ok(Function::Txn, done);
            return;
        }
        self.process.gave_up(kind, Function::Txn, done, &why);
        (self.consumer.positions, self.polled) = (before, None);
        if kind == EntryType::Info || fate == Fate::Vanish {
            self.process.crash();
            self.process.assign(&self.consumer.names(), false);
        }
    }
}

/// Records of one batch.
pub(crate) fn sends(key: &str, values: &[i64], offset: Option<i64>) -> Vec<Micro> {
    let send = |(at, value): (i64, &i64)| Micro::Send {
        key: key.to_owned(),
        offset: offset.map(|first| first + at),
        value: *value,
    };
    (0..).zip(values).map(send).collect()
}
