//! A consume-transform-produce group. Its members copy each record, and commit the copies and the offsets in one transaction.
//! Each record must be copied exactly once, regardless of faults.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{EntryType, Function, Micro};
use jackdaw_client::ClientError;
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::consumer::{self, Read};
use super::group_member::{HEARTBEAT, Member, PAUSE};
use super::history::{Process, Recorder};
use super::load::Load;
use super::transactional_producer::{GroupInput, TIMEOUT, Transactor};
use super::transactional_writer::{Fate, end, sends};
use crate::run::report::loss;

pub(crate) const GROUP: &str = "copiers";
/// Where there is nothing but markers to go past, their offsets are committed so often.
const IDLE: Duration = Duration::from_secs(1);
/// The number of a copy has that of its record in its lower bits: it says what it is a copy of.
const COPY_SHIFT: u32 = 32;
/// Of copies that are missing or too many, so many are told.
const TOLD_MAX: usize = 5;

struct Copier<'a> {
    process: Process<'a>,
    load: &'a Load,
    recorder: &'a Recorder,
    random: StdRng,
    member: Member,
    transactor: Transactor,
    /// What the group had committed, and since when that is so.
    committed: (Vec<i64>, Instant),
}

/// Copies until told to stop.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    recorder.group(GROUP, &load.sources);
    let mut copier = Copier {
        process: recorder.process(number, Some(GROUP)),
        load: &load,
        recorder: &recorder,
        random: StdRng::seed_from_u64(load.seed ^ u64::from(number) << 24),
        member: Member::new(GROUP, &load.sources, &load, number),
        transactor: Transactor::new(&load.bootstrap, format!("copier-{number}"), u64::from(number)),
        committed: (Vec::new(), Instant::now()),
    };
    while !stop.load(Ordering::Relaxed) {
        if copier.member.joined().await {
            copier.work(&stop).await;
        }
        copier.member.make_room().await;
    }
    copier.member.leave().await;
}

impl Copier<'_> {
    /// Copies until it has to join again, or its time is up.
    async fn work(&mut self, stop: &AtomicBool) {
        let (mut is_placed, mut beaten) = (false, Instant::now());
        while !stop.load(Ordering::Relaxed) && !self.member.is_old() {
            // First of all, it aborts what the one before it has left open.
            let is_ready = self.transactor.take_over().await;
            is_placed = is_placed || is_ready && self.begin().await;
            let mut done = Ok(());
            if !is_ready || !is_placed || self.member.consumer.keys_are_none() {
                tokio::time::sleep(PAUSE).await;
            } else {
                done = self.copy().await;
                is_placed = done.is_ok();
            }
            // Who commits nothing for long has to say that it is there.
            if !matches!(done, Err(Some(_))) && beaten.elapsed() > HEARTBEAT {
                done = self.member.heartbeat().await.map_err(Some);
                beaten = Instant::now();
            }
            if let Err(Some(error)) = done
                && self.member.failed(&error).await
            {
                return;
            }
        }
    }

    /// Goes where the group had committed; false if nobody says where that is, as long as a transaction is open there.
    async fn begin(&mut self) -> bool {
        self.process.crash();
        self.process.subscribe(&self.member.consumer.names());
        let is_placed = self.member.consumer.keys_are_none()
            || consumer::resume(&self.process, GROUP, &mut self.member.consumer).await;
        self.committed = (self.member.consumer.positions.clone(), Instant::now());
        is_placed
    }

    /// One transaction: reads, writes copies, commits offsets. If it was not committed, the member has to begin again; the error
    /// is that of the group, if there was one.
    async fn copy(&mut self) -> Result<(), Option<ClientError>> {
        self.process.invoke(Function::Txn, vec![Micro::Poll(Read::new())]);
        let (read, errors) = self.member.consumer.poll().await;
        let why = consumer::why(&self.process, &errors);
        let has_moved = self.member.consumer.positions != self.committed.0 && self.committed.1.elapsed() > IDLE;
        if read.is_empty() && !has_moved {
            match why {
                None => self.process.ok(Function::Txn, Vec::new()),
                Some(why) => {
                    tokio::time::sleep(PAUSE).await;
                    self.process.failed(EntryType::Fail, Function::Txn, &why)
                }
            };
            return Ok(());
        }
        let mut done = vec![Micro::Poll(read.clone())];
        let written = self.write(&read, &mut done).await;
        let (kind, why) = match &written {
            Ok(()) if self.load.enough.load(Ordering::Relaxed) => end(&mut self.transactor, Fate::Commit).await,
            Ok(()) => end(&mut self.transactor, Fate::draw(&mut self.random)).await,
            Err((why, _)) => (end(&mut self.transactor, Fate::Abort).await.0, why.clone()),
        };
        if kind == EntryType::Ok {
            self.process.ok(Function::Txn, done);
            self.committed = (self.member.consumer.positions.clone(), Instant::now());
            return Ok(());
        }
        self.process.gave_up(kind, Function::Txn, done, &why);
        Err(written.err().and_then(|(_, error)| error))
    }

    /// The copies and the offsets.
    async fn write(&mut self, read: &Read, done: &mut Vec<Micro>) -> Result<(), (String, Option<ClientError>)> {
        let (copies, attempt) = (&self.load.copies, self.recorder.values(1) << COPY_SHIFT);
        let mut batches: BTreeMap<usize, Vec<i64>> = BTreeMap::new();
        for (at, records) in read.values().enumerate() {
            batches.entry(at % copies.len()).or_default().extend(records.iter().map(|(_, value)| attempt | value));
        }
        let until = Instant::now() + TIMEOUT;
        for (at, values) in &batches {
            let sent = self.transactor.send(&self.process, &copies[*at], values, until).await;
            done.extend(sends(&copies[*at].name, values, sent.as_ref().ok().copied().flatten()));
            sent.map_err(|why| (why, None))?;
        }
        let consumer = &self.member.consumer;
        let offsets: Vec<_> = consumer.places().collect();
        done.push(Micro::Commit(offsets.iter().map(|(key, offset, _)| (key.name.clone(), *offset)).collect()));
        let place = GroupInput { group: GROUP, membership: consumer.membership(), offsets: &offsets };
        self.transactor.commit_offsets(&place, until).await.map_err(|error| (error.to_string(), Some(error)))
    }
}

/// Records that have no copy or several, and copies of nothing, after everything was read.
pub(crate) fn judge(load: &Load, read: &Read) -> Vec<String> {
    let values = |names: &mut dyn Iterator<Item = &str>| -> Vec<i64> {
        names.filter_map(|name| read.get(name)).flatten().map(|(_, value)| *value).collect()
    };
    let mut copies: BTreeMap<i64, usize> = BTreeMap::new();
    for copy in values(&mut load.copies.iter().map(|key| key.name.as_str())) {
        *copies.entry(copy & ((1 << COPY_SHIFT) - 1)).or_default() += 1;
    }
    let mut wrong = Vec::new();
    for value in values(&mut load.sources.iter().map(|key| key.name.as_str())) {
        match copies.remove(&value) {
            Some(1) => {}
            Some(times) => wrong.push(loss::mark(format!("record {value} was copied {times} times"))),
            // The copiers may not have reached it.
            None => wrong.push(format!("record {value} was copied 0 times")),
        }
    }
    wrong.extend(copies.keys().map(|value| loss::mark(format!("record {value} has a copy, but no original"))));
    wrong.sort_by_key(|complaint| !loss::is_marked(complaint));
    let more = wrong.len().saturating_sub(TOLD_MAX);
    wrong.truncate(TOLD_MAX);
    wrong.extend((more > 0).then(|| format!("{more} more records were not copied exactly once")));
    wrong
}

#[cfg(test)]
mod tests;
