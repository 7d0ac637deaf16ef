//! The built-in consumers. Each reads manually assigned partitions, commits to its own group, and sometimes resumes from that commit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{EntryType, Function, Micro};
use jackdaw_client::{ClientError, Committed, READ_COMMITTED, group_id, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use jackdaw_protocol::messages::{FetchRequest, OffsetCommitRequest, OffsetFetchRequest, ResponseError, StrBytes};
use jackdaw_protocol::records::{Batch, records};

use super::client::{ChaosClient, attempt};
use super::history::{Process, Recorder};
use super::load::{Key, Load};
use crate::run::report::loss;

pub(crate) const COMMIT_EVERY: Duration = Duration::from_secs(2);
/// A consumer lives so long before it is torn down, and another goes on at its committed offsets.
const LIFE: Duration = Duration::from_secs(15);
const BACKOFF: Duration = Duration::from_millis(100);
const MAX_WAIT_MS: i32 = 300;
/// A poll fetches from one leader at a time, so each leader that the final read has finished delays the others by this much.
const FINAL_MAX_WAIT_MS: i32 = 5;
const PARTITION_MAX_BYTES: i32 = 1 << 20;
/// Of one batch, decompressed.
pub(super) const BATCH_MAX: usize = 16 << 20;

/// Offset and number of each record, by key.
pub(crate) type Read = BTreeMap<String, Vec<(i64, i64)>>;

/// One consumer: where it stands in each of its keys.
pub(crate) struct Consumer {
    pub(crate) client: ChaosClient,
    keys: Vec<Key>,
    /// The next offset of each key, in their order.
    pub(crate) positions: Vec<i64>,
    /// In whose name it commits: a member of the group and its generation, or nobody's.
    membership: (StrBytes, i32),
    max_wait_ms: i32,
}

impl Consumer {
    pub(crate) fn new(bootstrap: &[String], seed: u64, keys: Vec<Key>) -> Consumer {
        let (client, positions) = (ChaosClient::new(bootstrap, seed), vec![0; keys.len()]);
        Consumer { client, keys, positions, membership: (StrBytes::default(), -1), max_wait_ms: MAX_WAIT_MS }
    }

    /// Other keys from now on, given to a member of a group.
    pub(crate) fn take(&mut self, keys: Vec<Key>, member: StrBytes, generation: i32) {
        self.positions = vec![0; keys.len()];
        (self.keys, self.membership) = (keys, (member, generation));
    }

    /// Commits in another generation or member epoch from now on, with the same keys and positions.
    pub(crate) fn set_generation(&mut self, generation: i32) {
        self.membership.1 = generation;
    }

    pub(crate) fn membership(&self) -> (StrBytes, i32) {
        self.membership.clone()
    }

    pub(crate) fn keys_are_none(&self) -> bool {
        self.keys.is_empty()
    }

    /// Its keys, where it stands in each, and the highest leader epoch that it knows there.
    pub(crate) fn places(&self) -> impl Iterator<Item = (Key, i64, i32)> {
        let places = self.keys.iter().zip(&self.positions);
        places.map(|(key, position)| (key.clone(), *position, self.client.epoch(&key.name)))
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.keys.iter().map(|key| key.name.clone()).collect()
    }

    /// One fetch from every leader; moves on by what came. Some keys may fail while others bring records.
    pub(crate) async fn poll(&mut self) -> (Read, Vec<ClientError>) {
        let mut read = Read::new();
        let mut errors = Vec::new();
        let mut by_leader: BTreeMap<i32, Vec<usize>> = BTreeMap::new();
        for at in 0..self.keys.len() {
            match attempt(self.client.leader(&self.keys[at])).await {
                Ok(leader) => by_leader.entry(leader).or_default().push(at),
                Err(why) => {
                    self.client.forget();
                    errors.push(why);
                }
            }
        }
        for (leader, keys) in by_leader {
            if let Err(why) = attempt(self.fetch(leader, &keys, (&mut read, &mut errors))).await {
                if !matches!(why, ClientError::Kafka { .. }) {
                    self.client.forget();
                }
                errors.push(why);
            }
        }
        (read, errors)
    }

    async fn fetch(
        &mut self,
        leader: i32,
        keys: &[usize],
        (read, errors): (&mut Read, &mut Vec<ClientError>),
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<FetchPartition>> = BTreeMap::new();
        for &at in keys {
            let partition = FetchPartition::default()
                .with_partition(self.keys[at].partition)
                .with_current_leader_epoch(self.client.epoch(&self.keys[at].name))
                .with_fetch_offset(self.positions[at])
                .with_partition_max_bytes(PARTITION_MAX_BYTES);
            topics.entry(&self.keys[at].topic).or_default().push(partition);
        }
        let topics = topics
            .into_iter()
            .map(|(name, list)| FetchTopic::default().with_topic(topic_name(name)).with_partitions(list));
        let request = FetchRequest::default()
            .with_max_wait_ms(self.max_wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(8 << 20)
            .with_isolation_level(READ_COMMITTED)
            .with_session_epoch(-1)
            .with_topics(topics.collect());
        let client = self.client.get().await?;
        let answer = client.broker(leader).await?.send(&request).await?;
        ClientError::check("fetch", answer.error_code, None)?;
        for topic in answer.responses {
            for data in topic.partitions {
                let is_it = |key: &&usize| {
                    self.keys[**key].partition == data.partition_index && *self.keys[**key].topic == **topic.topic
                };
                let Some(&at) = keys.iter().find(is_it) else { continue };
                let what = self.keys[at].name.clone();
                let place = format!("{what} at {} on node {leader}", self.positions[at]);
                if let Err(error) = ClientError::check(&place, data.error_code, None) {
                    client.forget_leader(&self.keys[at].topic).await;
                    errors.push(error);
                    continue;
                }
                let aborted = data.aborted_transactions.iter().flatten();
                let aborted: Vec<_> = aborted.map(|one| (one.first_offset, one.producer_id.0)).collect();
                let records = data.records.unwrap_or_default();
                match values(&what, self.positions[at], records, &mut Committed::new(&aborted)) {
                    Ok((found, next)) => {
                        self.positions[at] = next;
                        if !found.is_empty() {
                            read.entry(what).or_default().extend(found);
                        }
                    }
                    Err(error) => errors.push(error),
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn commit(&mut self, group: &str) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (key, position) in self.keys.iter().zip(&self.positions) {
            let partition = OffsetCommitRequestPartition::default()
                .with_partition_index(key.partition)
                .with_committed_offset(*position)
                .with_committed_leader_epoch(self.client.epoch(&key.name))
                .with_committed_metadata(Some(StrBytes::default()));
            topics.entry(&key.topic).or_default().push(partition);
        }
        let topics = topics
            .into_iter()
            .map(|(name, list)| OffsetCommitRequestTopic::default().with_name(topic_name(name)).with_partitions(list));
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(group))
            .with_generation_id_or_member_epoch(self.membership.1)
            .with_member_id(self.membership.0.clone())
            .with_topics(topics.collect());
        let answer = self.client.get().await?.coordinator(group).await?.send(&request).await?;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.try_for_each(|partition| ClientError::check("commit", partition.error_code, None))
    }

    /// What the group had committed; with it comes how new a leader has to be.
    pub(crate) async fn committed(&mut self, group: &str) -> Result<BTreeMap<String, Option<i64>>, ClientError> {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for key in &self.keys {
            topics.entry(&key.topic).or_default().push(key.partition);
        }
        let topics = topics.into_iter().map(|(name, list)| {
            OffsetFetchRequestTopics::default().with_name(topic_name(name)).with_partition_indexes(list)
        });
        let asked = OffsetFetchRequestGroup::default()
            .with_group_id(group_id(group))
            .with_member_id(None)
            .with_topics(Some(topics.collect()));
        let request = OffsetFetchRequest::default().with_groups(vec![asked]).with_require_stable(true);
        let answer = self.client.get().await?.coordinator(group).await?.send(&request).await?;
        let mut found = BTreeMap::new();
        for group in &answer.groups {
            ClientError::check("committed offsets", group.error_code, None)?;
            for topic in &group.topics {
                for partition in &topic.partitions {
                    ClientError::check("committed offsets", partition.error_code, None)?;
                    let name = super::load::key_name(&topic.name, partition.partition_index);
                    self.client.learn(&name, partition.committed_leader_epoch);
                    found.insert(name, Some(partition.committed_offset).filter(|offset| *offset >= 0));
                }
            }
        }
        Ok(found)
    }
}

/// Reads until told to stop.
pub(crate) async fn run(number: u32, keys: Vec<Key>, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let group = format!("assigned-{number}");
    let process = recorder.process(number, Some(&group));
    recorder.group(&group, &keys);
    let mut consumer = Consumer::new(&load.bootstrap, u64::from(number), keys);
    process.assign(&consumer.names(), true);
    let (mut born, mut last_commit, mut out_of_range) = (Instant::now(), Instant::now(), 0);
    while !stop.load(Ordering::Relaxed) {
        let error = poll(&process, &mut consumer).await;
        match &error {
            Some(why) if why.contains("OFFSET_OUT_OF_RANGE") => out_of_range += 1,
            Some(_) => {}
            None => out_of_range = 0,
        }
        if error.is_some() {
            tokio::time::sleep(BACKOFF).await;
        }
        if last_commit.elapsed() > COMMIT_EVERY {
            if commit(&process, &group, &mut consumer).await.is_err() {
                consumer.client.forget();
            }
            last_commit = Instant::now();
        }
        // What was committed, as the one who comes after would be told; out of range for long, only the beginning is left.
        if born.elapsed() > LIFE || out_of_range > 50 {
            consumer.client.forget();
            let from_start = out_of_range > 50;
            if begin_again(&process, &group, &mut consumer, from_start).await {
                (born, out_of_range) = (Instant::now(), 0);
            }
        }
    }
}

/// A poll that is written down; its error, if some key failed.
pub(crate) async fn poll(process: &Process<'_>, consumer: &mut Consumer) -> Option<String> {
    read(process, consumer).await.1
}

/// The same, with what was read.
async fn read(process: &Process<'_>, consumer: &mut Consumer) -> (Read, Option<String>) {
    let before = consumer.positions.clone();
    process.invoke(Function::Poll, vec![Micro::Poll(Read::new())]);
    let (read, errors) = consumer.poll().await;
    let error = why(process, &errors);
    match &error {
        Some(why) if read.is_empty() => {
            consumer.positions = before;
            process.failed(EntryType::Fail, Function::Poll, why);
        }
        _ => {
            process.ok(Function::Poll, vec![Micro::Poll(read.clone())]);
        }
    }
    (read, error)
}

/// What was wrong with a poll, if anything was; what no fault excuses is complained of.
pub(crate) fn why(process: &Process<'_>, errors: &[ClientError]) -> Option<String> {
    for error in errors.iter().filter(|error| loss::is_read_error(error)) {
        process.complain(&loss::mark(error));
    }
    let why: Vec<String> = errors.iter().map(ToString::to_string).collect();
    Some(why.join("; ")).filter(|why| !why.is_empty())
}

/// A commit of all positions that is written down.
pub(crate) async fn commit(process: &Process<'_>, group: &str, consumer: &mut Consumer) -> Result<(), ClientError> {
    let offsets = consumer.names().into_iter().zip(consumer.positions.iter().copied()).collect();
    process.invoke(Function::Poll, vec![Micro::Commit(offsets)]);
    let done = attempt(consumer.commit(group)).await;
    match &done {
        Ok(()) => {
            process.ok(Function::Poll, Vec::new());
        }
        Err(error) => {
            let refused =
                [ResponseError::IllegalGeneration, ResponseError::UnknownMemberId, ResponseError::RebalanceInProgress];
            // Who is no member, or of another generation, is refused before anything is written.
            let never = error.code().is_some_and(|code| refused.contains(&code));
            let kind = if never { EntryType::Fail } else { EntryType::Info };
            process.failed(kind, Function::Poll, &error.to_string());
        }
    }
    done
}

/// Reads where the group had committed, writes that down, and goes there; false if nobody said it.
pub(crate) async fn resume(process: &Process<'_>, group: &str, consumer: &mut Consumer) -> bool {
    let Some(found) = observe_committed(process, group, consumer).await else { return false };
    let names = consumer.names();
    for (name, position) in names.iter().zip(&mut consumer.positions) {
        *position = found.get(name).copied().flatten().unwrap_or(0);
    }
    true
}

pub(crate) async fn observe_committed(
    process: &Process<'_>,
    group: &str,
    consumer: &mut Consumer,
) -> Option<BTreeMap<String, Option<i64>>> {
    let asked = vec![Micro::Committed(consumer.names().into_iter().map(|name| (name, None)).collect())];
    process.invoke(Function::Observe, asked);
    match attempt(consumer.committed(group)).await {
        Ok(found) => {
            process.ok(Function::Observe, vec![Micro::Committed(found.clone())]);
            Some(found)
        }
        Err(error) => {
            consumer.client.forget();
            process.failed(EntryType::Fail, Function::Observe, &error.to_string());
            None
        }
    }
}

async fn begin_again(process: &Process<'_>, group: &str, consumer: &mut Consumer, from_start: bool) -> bool {
    let Some(found) = observe_committed(process, group, consumer).await else { return false };
    process.crash();
    let names = consumer.names();
    for (name, position) in names.iter().zip(&mut consumer.positions) {
        *position = found.get(name).copied().flatten().filter(|_| !from_start).unwrap_or(0);
    }
    process.assign(&names, from_start);
    true
}

/// Offset and number of each committed record from `from` on, and the offset after them.
fn values(
    what: &str,
    from: i64,
    bytes: bytes::Bytes,
    committed: &mut Committed,
) -> Result<(Vec<(i64, i64)>, i64), ClientError> {
    let garbled = |reason: String| ClientError::Garbled { address: what.to_owned(), api: "Fetch", reason };
    let (mut found, mut next) = (Vec::new(), from);
    for batch in Batch::split_all(bytes) {
        let batch = batch.map_err(|error| garbled(error.to_string()))?;
        next = next.max(batch.header().last_offset().saturating_add(1));
        if !committed.admits(&batch) {
            continue;
        }
        let decoded = records(&batch, BATCH_MAX).map_err(|error| garbled(error.to_string()))?;
        for record in decoded.iter() {
            let record = record.map_err(|error| garbled(error.to_string()))?;
            let offset = decoded.offset(&record);
            if offset >= from {
                found.push((
                    offset,
                    number(&record.value).ok_or_else(|| garbled("a record that no producer sent".into()))?,
                ));
            }
        }
    }
    Ok((found, next))
}

/// The number at the beginning of a value.
pub(super) fn number(value: &Option<&[u8]>) -> Option<i64> {
    let text = value.as_ref()?.split(|byte| *byte == b' ').next()?;
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// Reads every key from its beginning to `ends`, as the final phase does: what was read, and what is left out after `patience`.
pub(crate) async fn read_all(
    process: &Process<'_>,
    consumer: &mut Consumer,
    ends: &[i64],
    patience: Duration,
) -> (Read, Vec<String>) {
    process.assign(&consumer.names(), true);
    consumer.max_wait_ms = FINAL_MAX_WAIT_MS;
    let mut all = Read::new();
    let deadline = Instant::now() + patience;
    let out_of_range = ResponseError::OffsetOutOfRange.code();
    loop {
        let left: Vec<String> = (consumer.names().into_iter().zip(&consumer.positions).zip(ends))
            .filter(|((_, at), end)| at < end)
            .map(|((name, at), end)| format!("{name}: read up to offset {at} of {end}"))
            .collect();
        if left.is_empty() || Instant::now() > deadline {
            return (all, left);
        }
        let (found, error) = read(process, consumer).await;
        found.into_iter().for_each(|(key, records)| all.entry(key).or_default().extend(records));
        if let Some(why) = error {
            if why.contains(&jackdaw_client::code_name(out_of_range)) {
                return (all, left.into_iter().map(|key| format!("{key} ({why})")).collect());
            }
            tokio::time::sleep(BACKOFF).await;
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
