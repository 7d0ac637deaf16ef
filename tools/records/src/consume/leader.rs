//! Reads the partitions that one broker leads, one request after another, and hands on checked batches.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use jackdaw_client::consumer::range::{self, Range};
use jackdaw_client::consumer::start::Start;
use jackdaw_client::consumer::subscription::{TopicPartition, by_topic, label};
use jackdaw_client::{ClientError, EARLIEST, LATEST, Offsets, READ_COMMITTED, READ_UNCOMMITTED, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchRequest, FetchResponse, ResponseError};
use jackdaw_protocol::records::Batch;
use jackdaw_terminal::output;
use tokio::sync::mpsc;

use super::fetcher::{Fetched, News, Results, Scope};

const MAX_WAIT_MS: i32 = 500;
/// Enough to keep a connection busy, little enough to hold a few of them in memory.
const MAX_BYTES: i32 = 8 << 20;
/// After so long without an answer, it is looked whether another broker leads.
const SILENCE: Duration = Duration::from_secs(2);
/// After so many answers in a row without any record, a local log has none up to the end: cleaning took the last ones.
const EMPTY_ANSWERS: u32 = 3;
/// The timestamp for which ListOffsets returns the local log start offset.
const EARLIEST_LOCAL: i64 = -4;

/// Where a partition is read from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Position {
    Start(Start),
    Offset(i64),
}

/// By partition.
pub(super) type Places = BTreeMap<TopicPartition, Position>;

/// What the driver learns.
pub(super) enum Report {
    /// These can be read here.
    Read(BTreeSet<TopicPartition>),
    /// These cannot, now or ever.
    Failed(Places, ClientError),
}

struct Reader {
    scope: Scope,
    leader: i32,
    results: Results,
    reports: mpsc::UnboundedSender<Report>,
    places: Places,
    /// Where reading ends, if it does.
    ends: Offsets,
    /// Of which nothing was heard yet.
    fresh: BTreeSet<TopicPartition>,
    empty_answers: u32,
}

/// Reads what is given until the driver ends.
pub(super) async fn read(
    scope: Scope,
    leader: i32,
    mut given: mpsc::UnboundedReceiver<Places>,
    results: Results,
    reports: mpsc::UnboundedSender<Report>,
) {
    let (places, ends, fresh) = (Places::new(), BTreeMap::new(), BTreeSet::new());
    let mut reader = Reader { scope, leader, results, reports, places, ends, fresh, empty_answers: 0 };
    loop {
        if reader.places.is_empty() {
            let Some(more) = given.recv().await else { return };
            reader.take(more);
        }
        while let Ok(more) = given.try_recv() {
            reader.take(more);
        }
        if let Err(error) = reader.step().await {
            let all = std::mem::take(&mut reader.places);
            reader.give_back(all, error);
        }
    }
}

impl Reader {
    fn take(&mut self, more: Places) {
        self.fresh.extend(more.keys().cloned());
        self.places.extend(more);
    }

    fn give_back(&mut self, places: Places, error: ClientError) {
        self.fresh.retain(|partition| !places.contains_key(partition));
        // The driver ends this task with itself.
        let _ = self.reports.send(Report::Failed(places, error));
    }

    fn give_back_one(&mut self, partition: &TopicPartition, error: ClientError) {
        if let Some(entry) = self.places.remove_entry(partition) {
            self.give_back(Places::from([entry]), error);
        }
    }

    async fn step(&mut self) -> Result<(), ClientError> {
        self.begin().await?;
        let offsets = self.places.iter().filter_map(|(partition, place)| match place {
            Position::Offset(offset) => Some((partition.clone(), *offset)),
            Position::Start(_) => None,
        });
        let offsets: Offsets = offsets.collect();
        if offsets.is_empty() {
            return Ok(());
        }
        let answer = self.while_leading(self.fetch(&offsets)).await?;
        ClientError::check(format!("fetch from broker {}", self.leader), answer.error_code, None)?;
        self.settle(answer, &offsets).await
    }

    /// Resolves the first offsets of new partitions.
    async fn begin(&mut self) -> Result<(), ClientError> {
        let starts = self.places.iter().filter_map(|(partition, place)| match place {
            Position::Start(start) => Some((partition.clone(), *start)),
            Position::Offset(_) => None,
        });
        let starts: BTreeMap<TopicPartition, Start> = starts.collect();
        for (topic, starts) in by_topic(&starts) {
            let (found, result) = self.while_leading(async { Ok(self.ranges(topic, &starts).await) }).await?;
            let mut missing = Places::new();
            for &index in starts.keys() {
                let partition = (topic.to_owned(), index);
                let Some(&range) = found.get(&index) else {
                    missing.extend(self.places.remove_entry(&partition));
                    continue;
                };
                self.places.insert(partition.clone(), Position::Offset(range.offset));
                if self.scope.end.is_some() {
                    self.ends.insert(partition.clone(), range.end);
                }
                self.tell(News::Began(partition, range)).await;
            }
            if !missing.is_empty() {
                let error = result.err().unwrap_or(ClientError::NoLeader { what: format!("offsets of {topic}") });
                self.give_back(missing, error);
            }
        }
        Ok(())
    }

    /// The range to read of each partition that can be resolved, and the error of the others.
    async fn ranges(
        &self,
        topic: &str,
        starts: &BTreeMap<i32, Start>,
    ) -> (BTreeMap<i32, Range>, Result<(), ClientError>) {
        let Scope { client, isolation, end, .. } = &self.scope;
        let (found, result) = range::find(client, self.leader, topic, starts, *isolation).await;
        let Some(end) = end.filter(|end| *end != Start::End) else { return (found, result) };
        let ends: BTreeMap<i32, Start> = starts.keys().map(|&index| (index, end)).collect();
        let (ends, end_result) = range::find(client, self.leader, topic, &ends, *isolation).await;
        let bounded = |(index, range): (i32, Range)| {
            Some((index, Range { end: range.end.min(ends.get(&index)?.offset), ..range }))
        };
        (found.into_iter().filter_map(bounded).collect(), result.and(end_result))
    }

    async fn fetch(&self, offsets: &Offsets) -> Result<FetchResponse, ClientError> {
        let partition = |(index, offset): (i32, i64)| {
            FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(self.scope.partition_max_bytes)
        };
        let topics = by_topic(offsets).into_iter().map(|(name, offsets)| {
            FetchTopic::default()
                .with_topic(topic_name(name))
                .with_partitions(offsets.into_iter().map(partition).collect())
        });
        let request = FetchRequest::default()
            .with_max_wait_ms(MAX_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(MAX_BYTES.max(self.scope.partition_max_bytes))
            .with_isolation_level(self.scope.isolation)
            .with_topics(topics.collect());
        let connection = self.scope.client.broker(self.leader).await?;
        let answer = connection.send(&request).await;
        if matches!(answer, Err(ClientError::Timeout { .. })) {
            self.scope.client.forget(&connection).await;
        }
        answer
    }

    /// Waits for an answer as long as this broker leads: it may be frozen or unplugged, and another one lead meanwhile.
    async fn while_leading<T>(&self, asked: impl Future<Output = Result<T, ClientError>>) -> Result<T, ClientError> {
        let mut asked = pin!(asked);
        loop {
            tokio::select! {
                answer = &mut asked => return answer,
                () = tokio::time::sleep(SILENCE) => {}
            }
            let names: Vec<&str> = by_topic(&self.places).into_keys().collect();
            let Ok((topics, _)) = self.scope.client.topics_named(&names).await else { continue };
            for (name, index) in self.places.keys() {
                if topics.get(name).is_some_and(|topic| topic.leader(*index).is_ok_and(|now| now != self.leader)) {
                    return Err(ClientError::NoLeader { what: format!("{name} at broker {}", self.leader) });
                }
            }
        }
    }

    /// Passes a response on, partition by partition.
    async fn settle(&mut self, answer: FetchResponse, offsets: &Offsets) -> Result<(), ClientError> {
        let parts = || answer.responses.iter().flat_map(|topic| &topic.partitions);
        let is_empty =
            answer.throttle_time_ms == 0 && parts().all(|data| data.records.as_ref().is_none_or(|r| r.is_empty()));
        self.empty_answers = if is_empty { self.empty_answers + 1 } else { 0 };
        let has_no_more = self.scope.end.is_some() && self.empty_answers >= EMPTY_ANSWERS;
        let mut read = BTreeSet::new();
        let mut partitions = Vec::new();
        for topic in answer.responses {
            let name = topic.topic.to_string();
            partitions.extend(topic.partitions.into_iter().map(|data| ((name.clone(), data.partition_index), data)));
        }
        for (partition, data) in partitions {
            let Some(&from) = offsets.get(&partition) else { continue };
            if data.error_code == ResponseError::OffsetOutOfRange.code() {
                match self.nearest(&partition.0, partition.1, from).await {
                    Ok(next) => self.go_on(Fetched::nothing(partition, self.leader, from, next)).await,
                    Err(error) => self.give_back_one(&partition, error),
                }
                continue;
            }
            if let Err(error) = ClientError::check(label(&partition), data.error_code, None) {
                self.give_back_one(&partition, error);
                continue;
            }
            read.extend(self.fresh.take(&partition));
            let end =
                if self.scope.isolation == READ_COMMITTED { data.last_stable_offset } else { data.high_watermark };
            let mut fetched = self.checked(partition, from, data)?;
            if has_no_more && from < end && !self.is_remote(&fetched.partition, from).await? {
                fetched.next = end;
            }
            if fetched.next > from {
                self.go_on(fetched).await;
            }
        }
        if !read.is_empty() {
            // The driver ends this task with itself.
            let _ = self.reports.send(Report::Read(read));
        }
        Ok(())
    }

    async fn go_on(&mut self, fetched: Fetched) {
        if self.ends.get(&fetched.partition).is_some_and(|end| fetched.next >= *end) {
            // What comes there from now on would hide that the others have no more records.
            self.places.remove(&fetched.partition);
        } else {
            self.places.insert(fetched.partition.clone(), Position::Offset(fetched.next));
        }
        self.tell(News::Fetched(fetched)).await;
    }

    async fn tell(&self, news: News) {
        if self.results.send(Ok(news)).await.is_err() {
            // Nobody reads any more; the task is about to be aborted.
            std::future::pending().await
        }
    }

    /// Where reading goes on when there is no record at an offset.
    async fn nearest(&self, topic: &str, index: i32, from: i64) -> Result<i64, ClientError> {
        let client = &self.scope.client;
        let (mut starts, mut ends) = (BTreeMap::new(), BTreeMap::new());
        client.list_offsets_at(self.leader, topic, &[(index, EARLIEST)], READ_UNCOMMITTED, &mut starts).await?;
        client.list_offsets_at(self.leader, topic, &[(index, LATEST)], READ_UNCOMMITTED, &mut ends).await?;
        let unknown = || ClientError::NoLeader { what: format!("{topic}[{index}]") };
        let (&first, &end) = starts.get(&index).zip(ends.get(&index)).ok_or_else(unknown)?;
        if from < first {
            output::complain(&format_args!(
                "{topic}[{index}]: offset {from} was deleted, continuing at the log start offset {first}"
            ));
            return Ok(first);
        }
        if from > end {
            output::complain(&format_args!(
                "{topic}[{index}]: offset {from} is beyond the log end, continuing at offset {end}: was the topic \
                 recreated?"
            ));
            return Ok(end);
        }
        // It is there by now: a leader that is new may have had to catch up.
        Err(unknown())
    }

    /// Whether only the object store has this offset. Responses are empty for as long as that is slow.
    async fn is_remote(&self, (topic, index): &TopicPartition, offset: i64) -> Result<bool, ClientError> {
        let (client, mut starts) = (&self.scope.client, BTreeMap::new());
        client.list_offsets_at(self.leader, topic, &[(*index, EARLIEST_LOCAL)], READ_UNCOMMITTED, &mut starts).await?;
        Ok(starts.get(index).is_some_and(|start| offset < *start))
    }

    fn checked(&self, partition: TopicPartition, from: i64, data: PartitionData) -> Result<Fetched, ClientError> {
        let mut fetched = Fetched::nothing(partition, self.leader, from, from);
        for batch in Batch::split_all(data.records.unwrap_or_default()) {
            let batch = batch.map_err(|error| ClientError::Garbled {
                address: format!("broker {}", self.leader),
                api: "Fetch",
                reason: format!("{} after offset {}: {error}", label(&fetched.partition), fetched.next),
            })?;
            fetched.next = fetched.next.max(batch.header().last_offset().saturating_add(1));
            fetched.batches.push(batch);
        }
        let aborted = data.aborted_transactions.filter(|_| self.scope.isolation == READ_COMMITTED).unwrap_or_default();
        fetched.aborted = aborted.iter().map(|aborted| (aborted.first_offset, aborted.producer_id.0)).collect();
        Ok(fetched)
    }
}

impl Fetched {
    fn nothing(partition: TopicPartition, broker: i32, from: i64, next: i64) -> Fetched {
        Fetched { partition, broker, batches: Vec::new(), from, next, aborted: Vec::new() }
    }
}
