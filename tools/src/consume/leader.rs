//! Reads the partitions that one broker leads, one request after another, and hands on checked batches.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchRequest, FetchResponse, ResponseError};
use jackdaw_protocol::records::Batch;
use tokio::sync::mpsc;

use super::fetcher::{Fetched, News, Results, Scope};
use super::range;
use super::start::Start;
use crate::client::{ClientError, EARLIEST, LATEST, READ_COMMITTED, READ_UNCOMMITTED, topic_name};
use crate::output;

const MAX_WAIT_MS: i32 = 500;
/// Enough to keep a connection busy, little enough to hold a few of them in memory.
const MAX_BYTES: i32 = 8 << 20;
const PARTITION_MAX_BYTES: i32 = 1 << 20;
/// After so long without an answer, it is looked whether another broker leads.
const SILENCE: Duration = Duration::from_secs(2);
/// After so many answers in a row without any record, there is none up to the end: cleaning took the last ones.
const EMPTY_ANSWERS: u32 = 3;

/// Where a partition is read from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Place {
    Start(Start),
    Offset(i64),
}

/// By partition.
pub(super) type Places = BTreeMap<i32, Place>;

/// What the driver learns.
pub(super) enum Report {
    /// These can be read here.
    Read(BTreeSet<i32>),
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
    ends: BTreeMap<i32, i64>,
    /// Of which nothing was heard yet.
    fresh: BTreeSet<i32>,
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
        self.fresh.extend(more.keys());
        self.places.extend(more);
    }

    fn give_back(&mut self, places: Places, error: ClientError) {
        self.fresh.retain(|index| !places.contains_key(index));
        // The driver ends this task with itself.
        let _ = self.reports.send(Report::Failed(places, error));
    }

    fn give_back_one(&mut self, index: i32, error: ClientError) {
        if let Some(place) = self.places.remove(&index) {
            self.give_back(Places::from([(index, place)]), error);
        }
    }

    async fn step(&mut self) -> Result<(), ClientError> {
        self.begin().await?;
        let offsets: BTreeMap<i32, i64> = self
            .places
            .iter()
            .filter_map(|(&index, place)| if let Place::Offset(offset) = place { Some((index, *offset)) } else { None })
            .collect();
        if offsets.is_empty() {
            return Ok(());
        }
        let answer = self.while_leading(self.fetch(&offsets)).await?;
        ClientError::check(format!("fetch from broker {}", self.leader), answer.error_code, None)?;
        self.settle(answer, &offsets).await
    }

    /// Finds out where new partitions begin.
    async fn begin(&mut self) -> Result<(), ClientError> {
        let starts: BTreeMap<i32, Start> = self
            .places
            .iter()
            .filter_map(|(&index, place)| if let Place::Start(start) = place { Some((index, *start)) } else { None })
            .collect();
        if starts.is_empty() {
            return Ok(());
        }
        let Scope { client, topic, isolation, .. } = &self.scope;
        let resolving = async { Ok(range::find(client, self.leader, topic, &starts, *isolation).await) };
        let (found, result) = self.while_leading(resolving).await?;
        for (&index, &range) in &found {
            self.places.insert(index, Place::Offset(range.offset));
            if self.scope.until_end {
                self.ends.insert(index, range.end);
            }
            self.tell(News::Began(index, range)).await;
        }
        if found.len() < starts.len() {
            let what = || format!("offsets of {}", self.scope.topic);
            let error = result.err().unwrap_or_else(|| ClientError::NoLeader { what: what() });
            let missing = starts.keys().filter(|index| !found.contains_key(index));
            let places: Places = missing.filter_map(|index| self.places.remove_entry(index)).collect();
            self.give_back(places, error);
        }
        Ok(())
    }

    async fn fetch(&self, offsets: &BTreeMap<i32, i64>) -> Result<FetchResponse, ClientError> {
        let wanted = offsets.iter().map(|(&index, &offset)| {
            FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(PARTITION_MAX_BYTES)
        });
        let topic = FetchTopic::default().with_topic(topic_name(&self.scope.topic)).with_partitions(wanted.collect());
        let request = FetchRequest::default()
            .with_max_wait_ms(MAX_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(MAX_BYTES)
            .with_isolation_level(self.scope.isolation)
            .with_topics(vec![topic]);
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
            let Ok(topic) = self.scope.client.topic(&self.scope.topic).await else { continue };
            if self.places.keys().any(|&index| topic.leader(index).is_ok_and(|leader| leader != self.leader)) {
                return Err(ClientError::NoLeader { what: format!("{} at broker {}", self.scope.topic, self.leader) });
            }
        }
    }

    /// Hands on what came, partition by partition.
    async fn settle(&mut self, answer: FetchResponse, offsets: &BTreeMap<i32, i64>) -> Result<(), ClientError> {
        let parts = || answer.responses.iter().flat_map(|topic| &topic.partitions);
        let is_empty =
            answer.throttle_time_ms == 0 && parts().all(|data| data.records.as_ref().is_none_or(|r| r.is_empty()));
        self.empty_answers = if is_empty { self.empty_answers + 1 } else { 0 };
        let has_no_more = self.scope.until_end && self.empty_answers >= EMPTY_ANSWERS;
        let mut read = BTreeSet::new();
        for data in answer.responses.into_iter().flat_map(|topic| topic.partitions) {
            let index = data.partition_index;
            let Some(&from) = offsets.get(&index) else { continue };
            if data.error_code == ResponseError::OffsetOutOfRange.code() {
                match self.nearest(index, from).await {
                    Ok(next) => self.go_on(Fetched::nothing(index, self.leader, from, next)).await,
                    Err(error) => self.give_back_one(index, error),
                }
                continue;
            }
            if let Err(error) = ClientError::check(format!("{}[{index}]", self.scope.topic), data.error_code, None) {
                self.give_back_one(index, error);
                continue;
            }
            if self.fresh.remove(&index) {
                read.insert(index);
            }
            let end =
                if self.scope.isolation == READ_COMMITTED { data.last_stable_offset } else { data.high_watermark };
            let mut fetched = self.checked(from, data)?;
            if has_no_more {
                fetched.next = fetched.next.max(end);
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
            self.places.insert(fetched.partition, Place::Offset(fetched.next));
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
    async fn nearest(&self, index: i32, from: i64) -> Result<i64, ClientError> {
        let Scope { client, topic, .. } = &self.scope;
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

    fn checked(&self, from: i64, data: PartitionData) -> Result<Fetched, ClientError> {
        let mut fetched = Fetched::nothing(data.partition_index, self.leader, from, from);
        for batch in Batch::split_all(data.records.unwrap_or_default()) {
            let batch = batch.map_err(|error| ClientError::Garbled {
                address: format!("broker {}", self.leader),
                api: "Fetch",
                reason: format!("{}[{}] after offset {}: {error}", self.scope.topic, fetched.partition, fetched.next),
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
    fn nothing(partition: i32, broker: i32, from: i64, next: i64) -> Fetched {
        Fetched { partition, broker, batches: Vec::new(), from, next, aborted: Vec::new() }
    }
}
