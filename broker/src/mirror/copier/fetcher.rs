//! A fetcher: one connection and one fetch session with a broker of the source.
//!
//! It is a pipeline of three stages. While one response is in flight, the one before it is checked and appended on a blocking
//! thread, and earlier ones are synced and replicated. So a fetcher holds at most two responses.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use futures_util::future::{join, join_all};
use jackdaw_broker_core::fetch::session::Params;
use jackdaw_broker_core::mirroring::batches::Position;
use jackdaw_broker_core::mirroring::fetch_size;
use jackdaw_broker_core::mirroring::progress::Contact;
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use jackdaw_protocol::messages::{FetchRequest, ResponseError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use super::announce::Announcer;
use super::append::{self, Step, Work};
use super::deletions::{Deletions, starts_before};
use super::outcome::{Next, Outcome};
use super::quota_limit::QuotaLimit;
use super::request::{self, Reply, Response, SessionTopics};
use crate::mirror::led::{Key, Led, Task};
use crate::mirror::source::{SourceConnection, SourceError, topic_name};
use crate::replication::session::{Ask, FetchSession};
use crate::spawn;

/// How long the source may hold a request without records. A partition that joins the session waits as long.
const MAX_WAIT_MS: i32 = 500;
/// The same when partitions have just joined, or a job is about to return some to the session.
const SHORT_WAIT_MS: i32 = 10;
/// The pause after a response that brought an error or only parts of batches.
const PAUSE: Duration = Duration::from_millis(50);
/// A job waits for the acknowledgement of earlier ones beyond these limits, so that the followers keep up.
const UNACKNOWLEDGED_BYTES: u64 = 32 << 20;
const UNACKNOWLEDGED_JOBS: usize = 64;
/// After this time, the job continues without the partitions that it waited for.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(1);
/// The partitions whose gaps a job confirms concurrently.
const CONFIRMATIONS: usize = 16;

/// A partition in the session.
struct Member {
    led: Arc<Led>,
    source_epoch: i32,
    /// Where its log will end once the received records are appended.
    next: Position,
    /// The number of requests that were sent before it joined. Their responses are not for this member.
    joined_after: u64,
}

/// The work of one response.
#[derive(Default)]
struct Job {
    work: Vec<(Arc<Led>, Work)>,
    received_ms: Option<i64>,
    /// Some of its partitions have left the session until it ends.
    returns_partitions: bool,
}

/// A job that has ended.
pub(super) struct Finished {
    pub(super) outcomes: Vec<Outcome>,
    /// When its response arrived, if that counts for the idle partitions.
    pub(super) received_ms: Option<i64>,
    /// The bytes that it has requested to confirm gaps.
    pub(super) probe_bytes: usize,
}

/// What one job has appended.
struct Appended {
    bytes: u64,
    ends: Vec<(Key, i64)>,
}

pub(super) struct Fetcher {
    connection: Arc<SourceConnection>,
    /// Opened at the first gap, because the source may hold a request on the other one.
    probe_connection: Arc<SourceConnection>,
    session: FetchSession<Key>,
    members: HashMap<Key, Member>,
    /// Partitions that have left since the last request, which must name them.
    left: HashMap<Key, Arc<Led>>,
    topics: Arc<SessionTopics>,
    has_new_topics: bool,
    has_new_members: bool,
    requests: u64,
    /// When the request in flight was sent.
    sent_at: Option<Duration>,
    pub(super) not_before: Duration,
    /// When it last sent a request.
    pub(super) used_at: Duration,
    size: usize,
    /// For the part of `size` above the minimum.
    reserved: Option<OwnedSemaphorePermit>,
    quota_limit: QuotaLimit,
    queued: VecDeque<Job>,
    /// Whether a job is running, and whether it returns partitions to the session.
    running: Option<bool>,
    unacknowledged: VecDeque<Appended>,
    /// The source's log start offset for members whose own is lower. That follows only up to the local high watermark.
    log_starts: HashMap<Key, i64>,
    pub(super) contact: Arc<Contact>,
}

impl Fetcher {
    pub(super) fn new(connect: impl Fn() -> SourceConnection, now: Duration) -> Fetcher {
        Fetcher {
            connection: Arc::new(connect()),
            probe_connection: Arc::new(connect()),
            session: FetchSession::default(),
            members: HashMap::default(),
            left: HashMap::default(),
            topics: Arc::default(),
            has_new_topics: false,
            has_new_members: false,
            requests: 0,
            sent_at: None,
            not_before: now,
            used_at: now,
            size: fetch_size::MIN_BYTES,
            reserved: None,
            quota_limit: QuotaLimit::default(),
            queued: VecDeque::new(),
            running: None,
            unacknowledged: VecDeque::new(),
            log_starts: HashMap::default(),
            contact: Arc::default(),
        }
    }

    /// Whether it has neither partitions nor work.
    pub(super) fn is_unused(&self) -> bool {
        self.members.is_empty() && self.sent_at.is_none() && self.running.is_none() && self.queued.is_empty()
    }

    /// Replaces its connections, which may lead to another broker than their address does by now.
    pub(super) fn reconnect(&mut self, connect: impl Fn() -> SourceConnection) {
        (self.connection, self.probe_connection) = (Arc::new(connect()), Arc::new(connect()));
        self.session.restart();
    }

    pub(super) fn has(&self, key: &Key) -> bool {
        self.members.contains_key(key)
    }

    pub(super) fn join(&mut self, led: Arc<Led>, source_epoch: i32, next: Position) {
        let key = led.key();
        self.has_new_topics |= !self.topics.contains(led.partition.topic(), key.0);
        let member = Member { led, source_epoch, next, joined_after: self.requests };
        self.session.set(key, member.params());
        self.members.insert(key, member);
        self.has_new_members = true;
    }

    /// Takes a partition out of the session. Work that is queued for it is still done.
    pub(super) fn leave(&mut self, key: Key) {
        if let Some(member) = self.members.remove(&key) {
            self.session.discard(key);
            self.log_starts.remove(&key);
            member.led.partition.mirror().track(|tracker| tracker.leave_session());
            self.left.insert(key, member.led);
        }
    }

    /// Queues work for a partition that is not in the session.
    pub(super) fn push(&mut self, led: Arc<Led>, work: Work) {
        self.queued.push_back(Job { work: vec![(led, work)], received_ms: None, returns_partitions: true });
    }

    /// Whether the pipeline has a place for another request.
    pub(super) fn wants_request(&self) -> bool {
        self.sent_at.is_none() && self.queued.is_empty() && !self.members.is_empty()
    }

    /// The next request, for at most `max_bytes`. Its result must be passed to [`Fetcher::receive`].
    pub(super) fn send(
        &mut self,
        max_bytes: usize,
        now: Duration,
    ) -> impl Future<Output = Result<Response, SourceError>> + Send + use<> {
        // A new topic may need another version of Fetch, or replace a local topic with the same source.
        if std::mem::take(&mut self.has_new_topics) {
            self.session.restart();
            self.topics = Arc::new(SessionTopics::of(self.members.values().map(|member| &*member.led)));
        }
        let ask = self.session.next_request();
        // A new member's lag is unknown, and its rewind cannot end, until the first response.
        let is_urgent = self.running == Some(true) || std::mem::take(&mut self.has_new_members);
        let max_bytes = self.quota_limit.apply(self.size.min(max_bytes));
        let request = self
            .request(ask)
            .with_max_wait_ms(if is_urgent { SHORT_WAIT_MS } else { MAX_WAIT_MS })
            .with_max_bytes(i32::try_from(max_bytes).unwrap_or(i32::MAX));
        self.left.clear();
        self.requests += 1;
        (self.sent_at, self.used_at) = (Some(now), now);
        let (connection, topics) = (self.connection.clone(), self.topics.clone());
        async move { request::fetch(&connection, &request, &topics).await }
    }

    fn request(&self, ask: Ask<Key>) -> FetchRequest {
        let mut topics: BTreeMap<Uuid, FetchTopic> = BTreeMap::new();
        for (key, params) in ask.partitions {
            let Some(Member { led, .. }) = self.members.get(&key) else { continue };
            let name = || topic_name(led.partition.topic());
            let topic = || FetchTopic::default().with_topic(name()).with_topic_id(led.source_id);
            topics.entry(key.0).or_insert_with(topic).partitions.push(
                FetchPartition::default()
                    .with_partition(key.1)
                    .with_current_leader_epoch(params.current_leader_epoch)
                    .with_fetch_offset(params.fetch_offset)
                    .with_last_fetched_epoch(params.last_fetched_epoch)
                    .with_partition_max_bytes(params.max_bytes),
            );
        }
        let mut forgotten: BTreeMap<Uuid, ForgottenTopic> = BTreeMap::new();
        for key in ask.forgotten {
            let Some(led) = self.left.get(&key) else { continue };
            let name = || topic_name(led.partition.topic());
            let topic = || ForgottenTopic::default().with_topic(name()).with_topic_id(led.source_id);
            forgotten.entry(key.0).or_insert_with(topic).partitions.push(key.1);
        }
        FetchRequest::default()
            .with_min_bytes(1)
            .with_session_id(ask.session_id)
            .with_session_epoch(ask.session_epoch)
            .with_topics(topics.into_values().collect())
            .with_forgotten_topics_data(forgotten.into_values().collect())
    }

    /// Queues the work of a response, and advances the session past its records. Returns their bytes, and the partitions
    /// that have failed.
    pub(super) fn receive(
        &mut self,
        result: Result<Response, SourceError>,
        budget: &Arc<Semaphore>,
        deletions: &mut Deletions,
        (now, now_ms): (Duration, i64),
    ) -> (usize, Vec<(Key, SourceError)>) {
        let elapsed = now.saturating_sub(self.sent_at.take().unwrap_or(now));
        let response = match result {
            Ok(Response { error: Some(error), .. }) => {
                self.session.forget();
                self.not_before = now + PAUSE;
                let failure = (!is_session_error(error)).then_some(SourceError::Rejected { api: "Fetch", error });
                return (0, failure.map(|error| self.fail_all(&error)).unwrap_or_default());
            }
            Ok(response) => response,
            Err(error) => {
                self.session.restart();
                self.resize(fetch_size::MIN_BYTES, budget);
                return (0, self.fail_all(&error));
            }
        };
        self.session.answered(response.session_id);
        let mut job = Job { received_ms: (!response.is_throttled).then_some(now_ms), ..Job::default() };
        let (mut bytes, mut has_advanced, mut failed) = (0, false, Vec::new());
        for (key, reply) in response.partitions {
            if let Ok(Reply::Records { records, .. }) = &reply {
                bytes += records.len();
            }
            match reply {
                _ if self.members.get(&key).is_none_or(|member| member.joined_after == self.requests) => {}
                Ok(reply) => has_advanced |= self.accept(key, reply, &mut job),
                Err(error) => failed.push((key, error)),
            }
        }
        if bytes > 0 && !has_advanced {
            self.not_before = now + PAUSE;
        }
        self.resize(fetch_size::next(self.size, bytes, elapsed), budget);
        self.quota_limit.update(response.is_throttled, bytes);
        self.add_trims(&mut job, deletions);
        self.queued.push_back(job);
        (bytes, failed)
    }

    fn fail_all(&self, error: &SourceError) -> Vec<(Key, SourceError)> {
        self.members.keys().map(|key| (*key, error.clone())).collect()
    }

    /// Adds a member's reply to the job. Returns whether its position has advanced.
    fn accept(&mut self, key: Key, reply: Reply, job: &mut Job) -> bool {
        let Some(member) = self.members.get_mut(&key) else { return false };
        let (led, from, source_epoch) = (member.led.clone(), member.next.offset, member.source_epoch);
        let has_advanced = match &reply {
            Reply::Records { records, .. } if led.task == Task::Copy => {
                member.next = member.next.after(records);
                self.session.set(key, member.params());
                member.next.offset != from
            }
            _ => {
                self.leave(key);
                job.returns_partitions = true;
                false
            }
        };
        job.work.push((led, Work::Apply { from, source_epoch, reply }));
        has_advanced
    }

    fn add_trims(&mut self, job: &mut Job, deletions: &mut Deletions) {
        self.log_starts.retain(|key, source_start| {
            let Some(Member { led, .. }) = self.members.get(key) else { return false };
            let log = led.partition.log();
            let offset = log.high_watermark().min(*source_start);
            if !deletions.queue(led, offset) && log.log_start_offset() < offset {
                job.work.push((led.clone(), Work::Trim(offset)));
            }
            starts_before(led, *source_start)
        });
    }

    fn resize(&mut self, wanted: usize, budget: &Arc<Semaphore>) {
        if wanted == self.size {
            return;
        }
        self.reserved = None;
        let reserve = |size: usize| {
            let permits = u32::try_from(size / fetch_size::MIN_BYTES - 1).ok()?;
            Some((size, Some(budget.clone().try_acquire_many_owned(permits).ok()?)))
        };
        (self.size, self.reserved) =
            reserve(wanted).or_else(|| reserve(self.size)).unwrap_or((fetch_size::MIN_BYTES, None));
    }

    /// The next job, unless one is running. Its result must be passed to [`Fetcher::finish`].
    pub(super) fn next_job(
        &mut self,
        announcer: &Announcer,
        now_ms: i64,
    ) -> Option<impl Future<Output = Finished> + Send + use<>> {
        if self.running.is_some() {
            return None;
        }
        let job = self.queued.pop_front()?;
        self.running = Some(job.returns_partitions);
        let (awaited, connection) = (self.take_overdue(), self.probe_connection.clone());
        let announcer = announcer.clone();
        Some(async move {
            let (work, mut outcomes) = without_stalled(job.work, awaited).await;
            let probe_bytes = run_all(work, &connection, &announcer, &mut outcomes, now_ms).await;
            Finished { outcomes, received_ms: job.received_ms, probe_bytes }
        })
    }

    /// The appends that must be acknowledged before the next job.
    fn take_overdue(&mut self) -> Vec<(Arc<Led>, i64)> {
        let mut bytes: u64 = self.unacknowledged.iter().map(|appended| appended.bytes).sum();
        let mut overdue = Vec::new();
        while (bytes > UNACKNOWLEDGED_BYTES || self.unacknowledged.len() > UNACKNOWLEDGED_JOBS)
            && let Some(oldest) = self.unacknowledged.pop_front()
        {
            bytes -= oldest.bytes;
            let ends = oldest.ends.into_iter().filter_map(|(key, end)| Some((&self.members.get(&key)?.led, end)));
            // A rewind may have truncated the log since.
            let is_missing = |(led, end): &(&Arc<Led>, i64)| {
                *end <= led.partition.log().log_end_offset() && !led.partition.is_acknowledged(*end, led.epoch)
            };
            overdue.extend(ends.filter(is_missing).map(|(led, end)| (led.clone(), end)));
        }
        overdue
    }

    pub(super) fn finish(&mut self, outcomes: &[Outcome]) {
        self.running = None;
        let mut appended = Appended { bytes: 0, ends: Vec::new() };
        for Outcome { led, copied, .. } in outcomes {
            let Some((copied, source_start)) = copied else { continue };
            if copied.bytes > 0 {
                appended.bytes += copied.bytes;
                appended.ends.push((led.key(), copied.end_offset));
            }
            if starts_before(led, *source_start) && self.has(&led.key()) {
                self.log_starts.insert(led.key(), *source_start);
            }
        }
        if appended.bytes > 0 {
            self.unacknowledged.push_back(appended);
        }
    }
}

impl Member {
    fn params(&self) -> Params {
        Params {
            fetch_offset: self.next.offset,
            synced_offset: self.next.offset,
            log_start_offset: -1,
            max_bytes: fetch_size::MAX_BYTES as i32,
            current_leader_epoch: self.source_epoch,
            // A source without leader epochs cannot compare them.
            last_fetched_epoch: if self.source_epoch < 0 { -1 } else { self.next.last_epoch },
        }
    }
}

fn is_session_error(error: ResponseError) -> bool {
    use ResponseError::{FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch};
    matches!(error, FetchSessionIdNotFound | InvalidFetchSessionEpoch | FetchSessionTopicIdError)
}

/// Does the work of a job. Partitions with a gap follow the others, once it is confirmed. Returns the bytes requested for that.
async fn run_all(
    mut work: Vec<(Arc<Led>, Work)>,
    connection: &Arc<SourceConnection>,
    announcer: &Announcer,
    outcomes: &mut Vec<Outcome>,
    now_ms: i64,
) -> usize {
    let (mut waiting, mut probe_bytes) = (Vec::new(), 0);
    while !work.is_empty() || !waiting.is_empty() {
        let mut announcing = Vec::new();
        for step in run_blocking(std::mem::take(&mut work), now_ms).await {
            match step {
                Step::Done(outcome) => outcomes.push(outcome),
                Step::Announce(led, expired) => announcing.push(async move {
                    let stored = announcer.store(&led, expired.end - expired.start).await;
                    (led, stored.map(|_| Work::Skip(expired)))
                }),
                Step::Confirm(led, unconfirmed) => {
                    probe_bytes += unconfirmed.probe_bytes();
                    let confirmed =
                        spawn::boxed(unconfirmed.confirm(led.clone(), connection.clone(), announcer.clone()));
                    waiting.push(async move { (led, confirmed.await.map(Work::Append)) });
                }
            }
        }
        let next = waiting.split_off(waiting.len().saturating_sub(CONFIRMATIONS));
        let (announced, confirmed) = join(join_all(announcing), join_all(next)).await;
        for (led, result) in announced.into_iter().chain(confirmed) {
            match result {
                Ok(more) => work.push((led, more)),
                Err(next) => outcomes.push(Outcome { led, copied: None, next }),
            }
        }
    }
    probe_bytes
}

async fn run_blocking(work: Vec<(Arc<Led>, Work)>, now_ms: i64) -> Vec<Step> {
    let leds: Vec<_> = work.iter().map(|(led, _)| led.clone()).collect();
    for led in &leds {
        led.partition.await_disk().await;
    }
    let run = move || work.into_iter().map(|(led, work)| append::run(led, work, now_ms)).collect::<Vec<_>>();
    // The panic hook has logged a panic.
    let retry = |led| Step::Done(Outcome { led, copied: None, next: Next::Retry("internal error".to_owned()) });
    spawn::blocking(run).await.unwrap_or_else(|_| leds.into_iter().map(retry).collect())
}

/// Waits until the `awaited` offsets are acknowledged. A partition where that fails gets an outcome instead of its work.
async fn without_stalled(
    mut work: Vec<(Arc<Led>, Work)>,
    awaited: Vec<(Arc<Led>, i64)>,
) -> (Vec<(Arc<Led>, Work)>, Vec<Outcome>) {
    if awaited.is_empty() {
        return (work, Vec::new());
    }
    let waits: Vec<_> = awaited.iter().map(|(led, end)| led.partition.durable(*end, led.epoch)).collect();
    // The results are checked below, also after a timeout.
    let _ = tokio::time::timeout(ACKNOWLEDGEMENT_TIMEOUT, join_all(waits)).await;
    let (mut stalled, mut outcomes) = (HashSet::default(), Vec::new());
    for (led, end) in awaited {
        if !led.partition.is_acknowledged(end, led.epoch) && stalled.insert(led.key()) {
            outcomes.push(Outcome { led, copied: None, next: Next::Stalled });
        }
    }
    work.retain(|(led, _)| !stalled.contains(&led.key()));
    (work, outcomes)
}
