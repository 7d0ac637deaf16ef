//! The task that copies the partitions of one mirror that this broker leads.
//!
//! It finds each partition's leader at the source, gives the partition to a fetcher for that broker, and takes it back for a
//! pause after an error. It never waits itself: requests and appends are tasks of their own, so a slow broker of the source
//! delays only its own partitions. A response costs what it names, however many partitions are idle.
//!
//! - `fetcher`: one connection and its fetch session.
//! - `request`: one Fetch request, and what its response means for each partition.
//! - `append`: applies that to the log.
//! - `confirm`: checks that a gap is no corruption, and hides no transaction marker.
//! - `audit`: checks that it hides no tombstone. Both fetch through a `reader`.
//! - `announce`: stores a gap or an expiry in the metadata before the log passes it.
//! - `transactions`: checks the transactions that an earlier leader or a partial append has left open.
//! - `recheck`: repeats the audit after the log has caught up.
//! - `compare`: finds where the two logs diverge. `tiers` and `deletions`: what a tiered partition needs in addition.
//! - `outcome`: how a partition continues after any of these.

mod announce;
mod append;
mod audit;
mod compare;
mod confirm;
mod deletions;
mod fetcher;
mod outcome;
mod quota_limit;
mod reader;
mod recheck;
mod request;
mod tiers;
mod transactions;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use jackdaw_broker_core::controller::mirrors::{EPOCH_MARGIN, Event, is_epoch_too_close};
use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_protocol::backoff::Backoff;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use uuid::Uuid;

use super::discovery::read_settings;
use super::led::{Key, Led, Task};
use super::reports::{REPEAT_AFTER, Reports};
use super::routes::Routes;
use super::source::{Source, SourceError, SourceMetadata};
use crate::broker::Broker;
use crate::partition::throttle::Throttle;
use crate::spawn;
use announce::Announcer;
use append::Work;
use audit::Auditor;
use deletions::Deletions;
use fetcher::{Fetcher, Finished};
use outcome::{Next, Outcome};
use reader::Reader;
use recheck::Recheck;
use request::{Reply, Response};

/// The first pause of a partition after an error.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
const BACKOFF: Backoff = Backoff::new(FIRST_PAUSE, Duration::from_secs(1));
/// A batch that is corrupt this many times in a row fails its topic.
const CORRUPT_ATTEMPTS: u32 = 3;
/// A fetcher reconnects each time that a partition has failed this often in a row, and its broker is not the leader.
const RECONNECT_AFTER_FAILURES: u32 = 6;
/// An error is logged once a partition has failed this often in a row, and at most once in this time for the whole mirror.
const LOG_AFTER_FAILURES: u32 = 4;
const LOG_EVERY: Duration = Duration::from_secs(60);
/// The period of [`Copier::review`].
const REVIEW_EVERY: Duration = Duration::from_secs(5);
/// A partition reports that it is caught up at most this often: each report is a metadata record.
const MIN_REPORT_MS: i64 = 60_000;
/// A fetcher without partitions keeps its connection for this long.
const KEEP_UNUSED: Duration = Duration::from_secs(10);
/// The MiB by which the responses of all fetchers together may exceed the smallest size. A fetcher holds two responses.
const RESPONSE_BUDGET_MIB: usize = 32;
/// The partitions whose open transactions are checked concurrently.
const TRANSACTION_CHECKS: usize = 8;
const UPLOADS_POLL: Duration = Duration::from_millis(200);
const UPLOADS_STATUS: &str = "waiting for uploads to tiered storage";
const AUDIT_STATUS: &str = "comparing the log with the source's, to check for missing tombstones and markers";

/// The budget that the copiers of a broker share.
pub(super) fn response_budget() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(RESPONSE_BUDGET_MIB))
}

/// A change of the metadata.
pub(super) enum Update {
    /// All partitions of one topic that are to be copied here.
    Topic(Uuid, Vec<Led>),
    /// Bytes per second; 0 for no limit.
    Throttle(u64),
}

/// A broker of the source by host and port, and one of its `num.replica.fetchers` fetchers.
type FetcherId = (Arc<str>, u16, usize);

/// A task that has ended.
enum Done {
    Metadata(BTreeSet<Key>, Result<SourceMetadata, SourceError>),
    Fetch(FetcherId, Result<Response, SourceError>),
    Job(FetcherId, Finished),
    Audit(Arc<Led>, Next),
    Recheck(Arc<Led>, Result<i64, Next>),
    Deletions,
}

/// What a partition does when its pause ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Resume {
    /// Reads the source's metadata, then fetches.
    Route,
    Fetch,
    /// Fetches if its log is acknowledged.
    AwaitReplicas,
    /// Fetches if few of its segments await their upload.
    AwaitUploads,
    /// Reports the end of its rewind if the followers have truncated too.
    ReportRewind,
    /// Compares again unless the controller has stored the result.
    ConfirmComparison,
    /// Pauses again, until the end of its audit replaces the pause.
    AwaitAudit,
}

/// One partition.
struct Entry {
    led: Arc<Led>,
    /// Its fetcher, and the leader epoch at the source.
    route: Option<(FetcherId, i32)>,
    /// The route with the highest leader epoch so far. A broker that has lost its controller keeps reporting an older one.
    newest_route: Option<(FetcherId, i32)>,
    pause: Option<(Duration, Resume)>,
    failures: u32,
    corrupt_batches: u32,
    reported_caught_up_ms: Option<i64>,
    recheck: Recheck,
}

pub(super) struct Copier {
    broker: Arc<Broker>,
    name: String,
    source: Result<Arc<Source>, SourceError>,
    /// None without a source.
    routes: Option<Arc<Routes>>,
    reports: Arc<Reports>,
    budget: Arc<Semaphore>,
    /// One permit, which bounds the memory of audits.
    audits: Arc<Semaphore>,
    /// The same for rechecks, which must not delay a partition that waits for its audit.
    rechecks: Arc<Semaphore>,
    transaction_checks: Arc<Semaphore>,
    announcer: Announcer,
    deletions: Deletions,
    /// Bytes per second; 0 for no limit.
    rate: u64,
    throttle: Throttle,
    entries: BTreeMap<Key, Entry>,
    fetchers: HashMap<FetcherId, Fetcher>,
    /// When each pause ends. An item is obsolete if its entry has another pause by then.
    pause_ends: BTreeSet<(Duration, Key)>,
    /// The random number of all backoffs, so that partitions that have failed together are retried together.
    jitter: u32,
    /// The partitions for the next Metadata request.
    unrouted: BTreeSet<Key>,
    is_routing: bool,
    review_at: Duration,
    logged_at: Option<Duration>,
    tasks: JoinSet<Done>,
}

impl Copier {
    pub(super) fn new(
        broker: Arc<Broker>,
        name: &str,
        mirror: &Mirror,
        reports: Arc<Reports>,
        budget: Arc<Semaphore>,
    ) -> Copier {
        let source = Source::of(name, mirror).map(Arc::new);
        Copier {
            routes: source.clone().ok().map(|source| broker.mirror_routes.open(name, source)),
            review_at: broker.clock.monotonic() + REVIEW_EVERY,
            announcer: Announcer::new(broker.clone(), reports.clone()),
            deletions: Deletions::new(broker.clone()),
            broker,
            name: name.to_owned(),
            source,
            reports,
            budget,
            audits: Arc::new(Semaphore::new(1)),
            rechecks: Arc::new(Semaphore::new(1)),
            transaction_checks: Arc::new(Semaphore::new(TRANSACTION_CHECKS)),
            rate: mirror.throttle,
            throttle: Throttle::default(),
            entries: BTreeMap::new(),
            fetchers: HashMap::new(),
            pause_ends: BTreeSet::new(),
            jitter: rand::random(),
            unrouted: BTreeSet::new(),
            is_routing: false,
            logged_at: None,
            tasks: JoinSet::new(),
        }
    }

    /// Runs until the sender of `updates` is dropped.
    pub(super) async fn run(mut self, updates: &mut mpsc::UnboundedReceiver<Update>) {
        loop {
            let now = self.now();
            let wake_at = self.advance(now);
            tokio::select! {
                update = updates.recv() => {
                    let Some(update) = update else { return };
                    self.update(update);
                    while let Ok(update) = updates.try_recv() {
                        self.update(update);
                    }
                }
                Some(done) = self.tasks.join_next() => match done {
                    Ok(Done::Metadata(keys, result)) => self.route_all(keys, &result),
                    Ok(Done::Fetch(place, result)) => self.receive(&place, result),
                    Ok(Done::Job(place, finished)) => self.finish(&place, finished),
                    Ok(Done::Audit(led, next)) => self.finish_audit(&led, next),
                    Ok(Done::Recheck(led, result)) => self.finish_recheck(&led, result),
                    Ok(Done::Deletions) => self.deletions.finish(),
                    // The job's partitions would never continue, so the whole copier restarts.
                    Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                    Err(_) => return,
                },
                () = tokio::time::sleep(wake_at.saturating_sub(now)) => {}
            }
        }
    }

    fn now(&self) -> Duration {
        self.broker.clock.monotonic()
    }

    fn update(&mut self, update: Update) {
        let (id, led) = match update {
            Update::Topic(id, led) => (id, led),
            Update::Throttle(rate) => {
                self.rate = rate;
                return;
            }
        };
        let mut new: BTreeMap<Key, Led> = led.into_iter().map(|led| (led.key(), led)).collect();
        let known: Vec<Key> = self.entries.range((id, 0)..=(id, i32::MAX)).map(|(key, _)| *key).collect();
        for key in known {
            if new.get(&key).zip(self.entries.get(&key)).is_some_and(|(led, entry)| led.is_same(&entry.led)) {
                new.remove(&key);
            } else if let Some(entry) = self.entries.remove(&key) {
                if let Some(fetcher) = entry.route.and_then(|(place, _)| self.fetchers.get_mut(&place)) {
                    fetcher.leave(key);
                }
                entry.led.partition.mirror().track(|tracker| tracker.set_error(None));
                entry.led.partition.mirror().notify();
                self.routes.iter().for_each(|routes| routes.set_leader(key, None));
            }
        }
        for (key, led) in new {
            let entry = Entry {
                reported_caught_up_ms: led.stored.caught_up_ms,
                led: Arc::new(led),
                route: None,
                newest_route: None,
                pause: None,
                failures: 0,
                corrupt_batches: 0,
                recheck: Recheck::default(),
            };
            self.entries.insert(key, entry);
            self.unrouted.insert(key);
        }
    }

    /// Starts everything that is due. Returns the time at which more will be.
    fn advance(&mut self, now: Duration) -> Duration {
        while let Some(&(end, key)) = self.pause_ends.first().filter(|(end, _)| *end <= now) {
            self.pause_ends.pop_first();
            let pause = self.entries.get_mut(&key).and_then(|entry| entry.pause.take_if(|pause| pause.0 == end));
            if let Some((_, resume)) = pause {
                self.resume(key, resume);
            }
        }
        if now >= self.review_at {
            self.review(now);
        }
        if !self.is_routing && !self.unrouted.is_empty() {
            self.request_metadata();
        }
        if let Some(commit) = self.deletions.next_commit() {
            self.tasks.spawn(spawn::boxed(commit.map(|()| Done::Deletions)));
        }
        let mut wake_at = self.pause_ends.first().map_or(self.review_at, |(end, _)| self.review_at.min(*end));
        let now_ms = self.broker.clock.now_ms();
        // A quarter of a second's worth keeps the rate even.
        let max_bytes =
            if self.rate == 0 { usize::MAX } else { usize::try_from(self.rate.div_ceil(4)).unwrap_or(usize::MAX) };
        for (place, fetcher) in &mut self.fetchers {
            if let Some(job) = fetcher.next_job(&self.announcer, now_ms) {
                let place = place.clone();
                self.tasks.spawn(spawn::boxed(async move { Done::Job(place, job.await) }));
            }
            if !fetcher.wants_request() {
                continue;
            }
            if fetcher.not_before > now || (self.rate > 0 && !self.throttle.is_open(self.rate as f64, now)) {
                wake_at = wake_at.min(fetcher.not_before.max(now + FIRST_PAUSE));
                continue;
            }
            let (place, response) = (place.clone(), fetcher.send(max_bytes, now));
            self.tasks.spawn(spawn::boxed(async move { Done::Fetch(place, response.await) }));
        }
        wake_at
    }

    /// Closes unused connections, refreshes the routes, and reports when partitions were caught up, for their next leaders.
    fn review(&mut self, now: Duration) {
        self.review_at = now + REVIEW_EVERY;
        self.fetchers.retain(|_, fetcher| !fetcher.is_unused() || now < fetcher.used_at + KEEP_UNUSED);
        self.routes.iter().for_each(|routes| routes.close_idle(now));
        self.retry_rechecks();
        // A leader that has not learned of its successor keeps responding without an error.
        self.unrouted.extend(self.entries.keys());
        for entry in self.entries.values_mut().filter(|entry| entry.led.is_matched()) {
            let (since_ms, period_ms) = entry
                .led
                .track(|tracker, retention_ms| (tracker.needed_since_ms(), (retention_ms / 8).max(MIN_REPORT_MS)));
            if let Some(at_ms) = since_ms
                && entry.reported_caught_up_ms.is_none_or(|reported| at_ms.saturating_sub(reported) >= period_ms)
            {
                entry.reported_caught_up_ms = Some(at_ms);
                self.reports.send(&entry.led, Event::CaughtUp(at_ms));
            }
        }
    }

    fn request_metadata(&mut self) {
        let keys = std::mem::take(&mut self.unrouted);
        let entries = keys.iter().filter_map(|key| self.entries.get(key));
        let is_compacted =
            |led: &&Arc<Led>| led.partition.with_config(|it| it.compact) || led.watch.lock().has_met_gap();
        let compacted: Vec<Arc<Led>> = entries.clone().map(|entry| &entry.led).filter(is_compacted).cloned().collect();
        let mut names: Vec<Arc<str>> = entries.map(|entry| entry.led.partition.topic().clone()).collect();
        names.dedup();
        let (broker, source) = (self.broker.clone(), self.source.clone());
        self.is_routing = true;
        self.tasks.spawn(spawn::boxed(async move {
            let result = async {
                let source = source?;
                let metadata = source.metadata(Some(&names)).await?;
                read_delete_retention(&broker, &source, &compacted).await?;
                Ok::<_, SourceError>(metadata)
            };
            Done::Metadata(keys, result.await)
        }));
    }

    fn route_all(&mut self, keys: BTreeSet<Key>, result: &Result<SourceMetadata, SourceError>) {
        self.is_routing = false;
        let fetchers = self.broker.config().num_replica_fetchers.max(1);
        for key in keys {
            let Some(entry) = self.entries.get_mut(&key).filter(|entry| entry.pause.is_none()) else { continue };
            let found =
                result.as_ref().map_err(ToString::to_string).and_then(|found| route(found, &entry.led, fetchers));
            let found = found.map(|found| {
                let newer = entry.newest_route.take().filter(|newest| (0..newest.1).contains(&found.1));
                entry.newest_route.insert(newer.unwrap_or(found)).clone()
            });
            if let Some((_, current_epoch)) = entry.route {
                if found.is_ok_and(|(_, source_epoch)| source_epoch > current_epoch) {
                    self.pause(key, Duration::ZERO, Resume::Route);
                }
                continue;
            }
            match found {
                Ok((place, source_epoch)) => {
                    if is_epoch_too_close(entry.led.epoch, source_epoch) {
                        self.reports.send(&entry.led, Event::SourceEpoch(source_epoch));
                    }
                    self.routes.iter().for_each(|routes| routes.set_leader(key, Some((place.0.clone(), place.1))));
                    entry.route = Some((place, source_epoch));
                    self.join(key);
                }
                Err(reason) => self.back_off(key, Resume::Route, &reason),
            }
        }
    }

    /// Gives a partition to the fetcher of its route.
    fn join(&mut self, key: Key) {
        let now = self.now();
        let (Some(Entry { led, route: Some((place, source_epoch)), .. }), Ok(source)) =
            (self.entries.get(&key), &self.source)
        else {
            return;
        };
        let (led, source_epoch, end) = (led.clone(), *source_epoch, led.position());
        let new = || Fetcher::new(|| source.connect(&place.0, place.1), now);
        let fetcher = self.fetchers.entry(place.clone()).or_insert_with(new);
        if source_epoch < 0 || end.last_epoch <= source_epoch {
            fetcher.join(led, source_epoch, end);
        } else if end.last_epoch - source_epoch >= EPOCH_MARGIN / 4 {
            // The log was written here after an earlier stop. The source cannot compare an epoch that it has not reached.
            let reply = Reply::Diverged { epoch: source_epoch, end_offset: end.offset };
            fetcher.push(led, Work::Apply { from: end.offset, source_epoch, reply });
        } else {
            let last = end.last_epoch;
            let reason =
                format!("the source reports leader epoch {source_epoch}, but has sent records of leader epoch {last}");
            self.back_off(key, Resume::Route, &reason);
        }
    }

    fn resume(&mut self, key: Key, resume: Resume) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        let (led, partition) = (&entry.led, &entry.led.partition);
        match resume {
            Resume::ReportRewind if led.leader().is_rewind_replicated() => {
                self.reports.send(led, Event::Rewound);
                self.pause(key, REPEAT_AFTER, resume);
            }
            Resume::ConfirmComparison => {
                let image = self.broker.topics.image();
                if image.mirrors.topic(key.0).is_some_and(|topic| topic.partition(key.1).is_done) {
                    self.entries.remove(&key);
                } else {
                    self.resume(key, Resume::Route);
                }
            }
            Resume::AwaitAudit => self.pause(key, REVIEW_EVERY, resume),
            Resume::ReportRewind => self.pause(key, FIRST_PAUSE, resume),
            Resume::AwaitReplicas if !partition.is_acknowledged(partition.log().log_end_offset(), led.epoch) => {
                self.back_off(key, resume, "waiting for the local disk and the in-sync replicas");
            }
            Resume::AwaitUploads if led.has_upload_backlog() => {
                partition.mirror().track(|tracker| tracker.set_error(Some(UPLOADS_STATUS.into())));
                self.pause(key, UPLOADS_POLL, resume);
            }
            Resume::Fetch | Resume::AwaitReplicas | Resume::AwaitUploads if entry.route.is_some() => self.join(key),
            Resume::Route | Resume::Fetch | Resume::AwaitReplicas | Resume::AwaitUploads => {
                entry.route = None;
                self.unrouted.insert(key);
            }
        }
    }

    /// Takes a partition out of its fetch session for `duration`.
    fn pause(&mut self, key: Key, duration: Duration, resume: Resume) {
        // On a grid, so that partitions that have failed together share their next Metadata request.
        let step = FIRST_PAUSE.as_millis();
        let end = self.now() + duration;
        let end = if duration.is_zero() {
            end
        } else {
            Duration::from_millis((end.as_millis().div_ceil(step) * step) as u64)
        };
        let Some(entry) = self.entries.get_mut(&key) else { return };
        if let Some(fetcher) = entry.route.as_ref().and_then(|(place, _)| self.fetchers.get_mut(place)) {
            fetcher.leave(key);
        }
        entry.pause = Some((end, resume));
        self.pause_ends.insert((end, key));
    }

    /// Pauses a partition after an error, each time for longer.
    fn back_off(&mut self, key: Key, resume: Resume, reason: &str) {
        let now = self.now();
        let Some(entry) = self.entries.get_mut(&key) else { return };
        let pause = BACKOFF.pause(entry.failures, self.jitter);
        entry.failures = entry.failures.saturating_add(1);
        let partition = &entry.led.partition;
        partition.mirror().track(|tracker| tracker.set_error(Some(reason.into())));
        if entry.failures >= LOG_AFTER_FAILURES && self.logged_at.is_none_or(|at| now >= at + LOG_EVERY) {
            self.logged_at = Some(now);
            let (mirror, topic) = (&self.name, partition.topic());
            tracing::warn!(%mirror, %topic, partition = key.1, reason, "cannot mirror a partition; retrying");
        }
        self.pause(key, pause, resume);
    }

    fn receive(&mut self, place: &FetcherId, result: Result<Response, SourceError>) {
        let now = (self.now(), self.broker.clock.now_ms());
        let Some(fetcher) = self.fetchers.get_mut(place) else { return };
        let (bytes, failed) = fetcher.receive(result, &self.budget, &mut self.deletions, now);
        if self.rate > 0 {
            self.throttle.spend(bytes);
        }
        let is_due = |entry: &Entry| (entry.failures + 1).is_multiple_of(RECONNECT_AFTER_FAILURES);
        if let Ok(source) = &self.source
            && failed.iter().any(|(key, error)| error.is_wrong_broker() && self.entries.get(key).is_some_and(is_due))
        {
            fetcher.reconnect(|| source.connect(&place.0, place.1));
        }
        for (key, error) in failed {
            self.back_off(key, Resume::Route, &error.to_string());
        }
    }

    fn finish(&mut self, place: &FetcherId, Finished { mut outcomes, received_ms, probe_bytes }: Finished) {
        if self.rate > 0 {
            self.throttle.spend(probe_bytes);
        }
        let Some(fetcher) = self.fetchers.get_mut(place) else { return };
        outcomes.retain(|it| self.entries.get(&it.led.key()).is_some_and(|entry| Arc::ptr_eq(&entry.led, &it.led)));
        fetcher.finish(&outcomes);
        let (contact, at_ms) = (fetcher.contact.clone(), received_ms.unwrap_or_else(|| self.broker.clock.now_ms()));
        for Outcome { led, copied, next } in outcomes {
            let key = led.key();
            if let Some((copied, source_start)) = copied {
                if copied.end_offset >= copied.high_watermark {
                    self.plan_recheck(&led, source_start, copied.end_offset);
                }
                let is_member = self.fetchers.get(place).is_some_and(|fetcher| fetcher.has(&key));
                led.track(|tracker, _| tracker.record(&copied, at_ms, is_member.then_some(&contact)));
                let Some(entry) = self.entries.get_mut(&key) else { continue };
                if matches!((&next, is_member), (Next::Continue, true) | (Next::Rewound, _)) {
                    entry.failures = 0;
                    led.partition.mirror().track(|tracker| tracker.set_error(None));
                }
                if copied.bytes > 0 {
                    entry.corrupt_batches = 0;
                }
                if is_member && matches!(next, Next::Continue) && led.must_await_uploads(&copied, at_ms) {
                    self.pause(key, FIRST_PAUSE, Resume::AwaitUploads);
                }
            }
            self.proceed(&led, next);
        }
        if let Some(at_ms) = received_ms {
            contact.responded(at_ms);
        }
    }

    /// `None` while the partition has no route.
    fn auditor(&self, key: Key) -> Option<Auditor> {
        let entry = self.entries.get(&key)?;
        let (place, source_epoch) = entry.route.as_ref()?;
        let connection = Arc::new(self.source.as_ref().ok()?.connect(&place.0, place.1));
        let reader = Reader { led: entry.led.clone(), connection, source_epoch: *source_epoch };
        Some(Auditor { reader, rate: self.rate })
    }

    /// Pauses a partition while `check` runs with one of `permits`.
    fn start_audit<F>(&mut self, led: &Arc<Led>, permits: Arc<Semaphore>, check: impl FnOnce(Auditor) -> F)
    where
        F: Future<Output = Result<(), Next>> + Send + 'static,
    {
        let Some(auditor) = self.auditor(led.key()) else { return };
        let (audited, check) = (auditor.reader.led.clone(), check(auditor));
        self.tasks.spawn(spawn::boxed(async move {
            let _permit = permits.acquire().await;
            Done::Audit(audited, check.await.err().unwrap_or(Next::Moved))
        }));
        led.partition.mirror().track(|tracker| tracker.set_error(Some(AUDIT_STATUS.into())));
        self.pause(led.key(), REVIEW_EVERY, Resume::AwaitAudit);
    }

    fn finish_audit(&mut self, led: &Arc<Led>, next: Next) {
        if self.entries.get(&led.key()).is_some_and(|entry| Arc::ptr_eq(&entry.led, led)) {
            self.proceed(led, next);
        }
    }

    fn report_comparison(&mut self, led: &Arc<Led>, result: Event) {
        led.partition.mirror().track(|tracker| tracker.set_error(None));
        self.reports.send(led, result);
        self.pause(led.key(), REPEAT_AFTER, Resume::ConfirmComparison);
    }

    fn proceed(&mut self, led: &Arc<Led>, next: Next) {
        let key = led.key();
        let Some(entry) = self.entries.get_mut(&key) else { return };
        if let (None, Some(&at_ms)) = (entry.reported_caught_up_ms, led.matched_ms.get()) {
            entry.reported_caught_up_ms = Some(at_ms);
            self.reports.send(led, Event::CaughtUp(at_ms));
        }
        match next {
            Next::Rewound if led.task == Task::Compare => self.report_comparison(led, Event::Rewound),
            Next::Fail { cause, reason, diverged_at } if led.task == Task::Compare => {
                self.report_comparison(led, Event::Failed { cause, reason, diverged_at });
            }
            Next::Continue => {}
            // The job before this one has failed, and paused the partition.
            Next::Superseded if entry.pause.is_some() => {}
            Next::Superseded => self.pause(key, FIRST_PAUSE, Resume::Fetch),
            Next::Moved => self.pause(key, Duration::ZERO, Resume::Fetch),
            Next::Rewound => self.pause(key, Duration::ZERO, Resume::ReportRewind),
            Next::Audit { source_start } => {
                self.start_audit(led, self.audits.clone(), |it| async move { it.run(source_start).await });
            }
            Next::CheckTransactions { source_start } => {
                let permits = self.transaction_checks.clone();
                self.start_audit(led, permits, |it| async move { it.check_transactions(source_start).await });
            }
            Next::Stalled => self.pause(key, Duration::ZERO, Resume::AwaitReplicas),
            Next::Retry(reason) => self.back_off(key, Resume::Route, &reason),
            Next::Corrupt(reason) => {
                entry.corrupt_batches += 1;
                if entry.corrupt_batches >= CORRUPT_ATTEMPTS {
                    return self.proceed(led, append::bad_batch(led, &reason));
                }
                self.back_off(key, Resume::Route, &reason);
            }
            Next::EpochAhead(epoch, reason) => {
                self.reports.send(led, Event::SourceEpoch(epoch));
                self.back_off(key, Resume::Route, &reason);
            }
            Next::Fail { cause, reason, diverged_at } => {
                // The error prevents a promotion until the controller has the report.
                led.partition.mirror().track(|tracker| tracker.set_error(Some(reason.as_str().into())));
                self.reports.send(led, Event::Failed { cause, reason, diverged_at });
                self.pause(key, REPEAT_AFTER, Resume::Route);
            }
        }
    }
}

/// Updates [`Led::watch`]. After a pause or an outage, the first fetch precedes the controller's copy of the settings.
async fn read_delete_retention(broker: &Broker, source: &Source, partitions: &[Arc<Led>]) -> Result<(), SourceError> {
    let mut names: Vec<Arc<str>> = partitions.iter().map(|led| led.partition.topic().clone()).collect();
    names.dedup();
    let settings = read_settings(broker, source, &names).await?;
    for led in partitions {
        let retention_ms = match settings.get(led.partition.topic()) {
            Some(Ok(configs)) => configs.get("delete.retention.ms").and_then(|value| value.parse().ok()),
            // A topic that is missing or denied cannot be fetched either, and must not delay the others.
            Some(Err(_)) => continue,
            None => None,
        };
        led.watch.lock().read(retention_ms, broker.clock.now_ms());
    }
    Ok(())
}

/// The fetcher for a partition, and its leader epoch at the source.
fn route(metadata: &SourceMetadata, led: &Led, fetchers: usize) -> Result<(FetcherId, i32), String> {
    let (name, (id, index)) = (led.partition.topic(), led.key());
    let topic = match metadata.topics.get(name) {
        Some(Ok(topic)) => topic,
        Some(Err(error)) => return Err(SourceError::Rejected { api: "Metadata", error: *error }.to_string()),
        None => return Err("the source does not list the topic".to_owned()),
    };
    if !led.source_id.is_nil() && topic.id != led.source_id {
        return Err("the source has another topic of this name".to_owned());
    }
    let index = index.unsigned_abs() as usize;
    let partition = topic.partitions.get(index).ok_or("the source does not list the partition")?;
    let (host, port) = metadata.brokers.get(&partition.leader).ok_or("the partition has no leader at the source")?;
    let number = (usize::from(id.as_bytes()[0]) + index / metadata.brokers.len()) % fetchers;
    Ok(((host.as_str().into(), *port, number), partition.leader_epoch))
}
