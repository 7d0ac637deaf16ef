//! A fetcher: one task that follows one leader for its share of the partitions in one log directory.
//!
//! The fetcher works in *rounds*. A round syncs what the last one appended, requests records from the end of each log, and
//! appends them. So a fetch offset means that this broker's disk has everything below it. Only heavy topics are fetched during their
//! syncs (`overlap`). A round touches only the partitions that changed (`replicas`). A partition that has failed, is being truncated, or
//! waits for a slow or busy disk leaves the fetch session and delays no other.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use jackdaw_broker_core::fetch::session::INITIAL_EPOCH;
use jackdaw_broker_core::health::TICK;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::losses;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::{FetchResponse, ResponseError};
use jackdaw_tiered::diskless;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};

use super::assigned::{Assigned, DirId, Traffic, dir_of};
use super::log_starts::LogStarts;
use super::overlap::{self, Overlap};
use super::progress::Progress;
use super::recovery::NewRecords;
use super::replicas::{FIRST_PAUSE, Pause, Replica, Replicas};
use super::round::{self, Fetched, Followed, Key, Outcome, Position, RoundResult, Truncation};
use super::session::FetchSession;
use super::{FETCH_VERSION, lanes, request, silence};
use crate::broker::Broker;
use crate::diskless::follower::Downloader;
use crate::errors::reason;
use crate::partition::throttle::{Throttle, is_adding};
use crate::partition::{Partition, SyncErrors, Wakeups, sync_replicas};
use crate::peer::{Peer, PeerError};
use crate::spawn;

/// How long a newly assigned partition waits before it interrupts the long poll.
const PATIENCE: Duration = Duration::from_millis(5);
/// If the leader does not end an interrupted long poll within this time, the fetcher closes the connection and restarts the
/// session.
const POLL_END_TIMEOUT: Duration = Duration::from_millis(100);
/// After a new assignment has interrupted a Fetch, the next Fetch has a maximum wait of 0, and can be interrupted only after this
/// time. So a stream of new partitions cannot starve the others if the leader is far away or has much to send.
const LONG_PATIENCE: Duration = Duration::from_secs(1);
/// After this time, a round continues without the partitions whose append or sync has not ended.
const DISK_PATIENCE: Duration = Duration::from_millis(250);
/// The maximum wait of a Fetch while a truncation or append job runs, so that the job's partitions return to the session soon.
const JOB_POLL: Duration = Duration::from_millis(5);
/// The maximum number of concurrent truncations in one fetcher.
const TRUNCATIONS_MAX: usize = 4;

/// The broker state that affects the requests for all partitions. When it changes, all partitions are checked again.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Conditions {
    /// The largest batch of a topic without `max.message.bytes`, and the fetch size that follows from it.
    sizes: (usize, usize),
    online_dirs: usize,
}

/// The state of one task that fetches partitions from one leader into one log directory.
pub(super) struct Fetcher {
    broker: Arc<Broker>,
    leader: i32,
    assigned: Arc<Assigned>,
    throttle: Arc<Throttle>,
    replicas: Replicas,
    conditions: Conditions,
    session: FetchSession<Key>,
    /// The background jobs: truncations, and appends that may wait for the disk.
    jobs: JoinSet<Vec<Outcome>>,
    /// The append jobs that a round has stopped waiting for, by log directory. Each directory has at most one.
    late_jobs: Vec<(DirId, AbortHandle)>,
    truncation_permits: Arc<Semaphore>,
    overlap: Overlap,
    log_starts: LogStarts,
    /// When the fetcher last sent a request.
    requested_at: Duration,
    /// Some partition is out of the session and waits for a condition that sends no notification, so the fetcher must poll it.
    has_deferred: bool,
    pause: Pause,
    /// When the current series of failed requests began. `pause` is the backoff for that series.
    failing_since: Option<Duration>,
    /// The jitter that all backoffs share, so that partitions that have failed together are retried in one request.
    jitter: u32,
    peer: Option<((String, u16), Peer)>,
    /// The metadata version at which the peer's address was last checked.
    peer_checked_at: u64,
    /// The value of `replica.socket.timeout.ms`.
    socket_timeout: Duration,
    /// The last request was abandoned because the assignment changed.
    gave_up: bool,
    progress: Progress,
    /// The downloader of shared objects, only in the fetchers of diskless partitions.
    downloader: Option<Downloader>,
}

/// Whether the fetch session has the partitions that are assigned to the fetcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Session {
    Current,
    /// The assignment has changed during a sync, so the round must begin again.
    Outdated,
}

/// The outcome of a request.
enum FetchOutcome {
    With(FetchResponse),
    /// The request was abandoned because the fetcher's assignment changed.
    Interrupted,
    Failed(PeerError),
}

impl Fetcher {
    /// A fetcher of partitions that `leader` leads.
    pub(super) fn new(broker: Arc<Broker>, leader: i32, assigned: Arc<Assigned>, throttle: Arc<Throttle>) -> Fetcher {
        Fetcher {
            socket_timeout: Duration::from_millis(broker.config().replica_socket_timeout_ms),
            progress: Progress::new(leader),
            downloader: Downloader::new(&broker).filter(|_| assigned.traffic == Traffic::Diskless),
            requested_at: Duration::ZERO,
            broker,
            leader,
            assigned,
            throttle,
            replicas: Replicas::default(),
            conditions: Conditions::default(),
            session: FetchSession::default(),
            jobs: JoinSet::new(),
            late_jobs: Vec::new(),
            truncation_permits: Arc::new(Semaphore::new(TRUNCATIONS_MAX)),
            overlap: Overlap::default(),
            log_starts: LogStarts::default(),
            has_deferred: false,
            pause: Pause::default(),
            failing_since: None,
            jitter: rand::random(),
            peer: None,
            peer_checked_at: 0,
            gave_up: false,
        }
    }

    /// Fetches from the leader until the task is dropped.
    pub(super) async fn run(mut self) {
        loop {
            self.round().await;
        }
    }

    async fn round(&mut self) {
        self.apply_changes();
        if self.update_session().await == Session::Outdated {
            return;
        }
        if self.replicas.is_empty() {
            (self.peer, self.failing_since) = (None, None);
            self.broker.topics.view().miss(self.leader, false);
            return self.rest(None).await;
        }
        if self.overlap.is_full() {
            return self.rest(None).await;
        }
        let now = self.broker.clock.monotonic();
        let wait = self.longest_poll(now);
        if self.pause.until > now {
            return self.rest(Some(self.pause.until - now)).await;
        }
        if self.session.is_empty() {
            if now >= self.requested_at + TICK {
                self.requested_at = now;
                silence::report_presence(&self.broker, self.leader);
            }
            return self.rest(Some(wait.clamp(FIRST_PAUSE, TICK))).await;
        }
        self.requested_at = now;
        match self.ask(if self.gave_up { Duration::ZERO } else { wait }).await {
            FetchOutcome::With(mut response) => {
                let _memory = match &mut self.downloader {
                    Some(downloader) => downloader.fill(&mut response, |key| self.session.fetch_offset(&key)).await,
                    None => None,
                };
                self.take(response).await;
            }
            FetchOutcome::Interrupted => {}
            FetchOutcome::Failed(error) => {
                tracing::debug!(leader = self.leader, %error, "replica fetch from the leader failed");
                self.peer = None;
                self.report_broken_link(&error);
                self.pause = self.pause.after_error(self.broker.clock.monotonic(), self.longest_pause(), self.jitter);
            }
        }
    }

    /// Applies the changes since the last round (assignments, notifications, finished jobs, settings), and marks the affected
    /// partitions for a check.
    fn apply_changes(&mut self) {
        self.apply_assignments();
        for key in self.assigned.take_rechecks() {
            if let Some(replica) = self.replicas.get(&key) {
                self.assigned.report_if_moved(key, &replica.followed.partition);
            }
            self.replicas.mark_stale(key);
        }
        while let Some(Ok(ended)) = self.jobs.try_join_next() {
            self.end_job(ended);
        }
        for ended in self.overlap.take_ended() {
            self.end_overlap(ended);
        }
        let largest = self.broker.topics.view().largest_batch();
        let conditions = Conditions {
            sizes: (largest, self.broker.config().effective_replica_fetch_max_bytes(largest)),
            online_dirs: self.broker.dir_handles().iter().filter(|handle| handle.is_available()).count(),
        };
        if std::mem::replace(&mut self.conditions, conditions) != conditions {
            self.replicas.mark_all_stale();
        }
    }

    /// A partition that was removed releases its token here, unless a job still works on it.
    fn apply_assignments(&mut self) {
        for (key, followed) in self.assigned.take_changes() {
            if followed.is_none() {
                self.progress.forget(&key);
                self.log_starts.forget(&key);
            }
            if let Some(followed) = &followed {
                // If the log changed its directory before this assignment, the notification went to another fetcher. So check
                // here.
                self.assigned.report_if_moved(key, &followed.partition);
            }
            self.overlap.forget(&key);
            self.replicas.assign(key, followed);
        }
    }

    fn end_overlap(&mut self, ended: overlap::Ended) {
        for key in ended.partitions.into_keys() {
            self.replicas.mark_stale(key);
            if let Some(replica) = self.replicas.get(&key).filter(|_| ended.is_late) {
                replica.has_slow_sync = true;
                self.overlap.forget(&key);
            }
        }
        self.fail_syncs(ended.errors);
    }

    fn fail_syncs(&mut self, errors: SyncErrors) {
        for (key, error) in errors {
            if let Some(replica) = self.replicas.get(&key) {
                round::report_sync_error(&replica.followed, &error);
            }
            self.overlap.forget(&key);
            self.back_off(key);
        }
    }

    /// Syncs the partitions that are marked for a check, and updates their entries in the fetch session.
    async fn update_session(&mut self) -> Session {
        self.has_deferred = false;
        let now = self.broker.clock.monotonic();
        for key in self.log_starts.take_ended(now) {
            self.replicas.mark_stale(key);
        }
        let (mut unsynced, mut slow) = (Vec::new(), Vec::new());
        let (broker, serves_commits) = (self.broker.clone(), self.assigned.traffic != Traffic::CatchUp);
        // A replica that has just caught up brings the backlog of that with it, and no commit waits for it yet.
        let is_newcomer = |key: Key, replica: &Replica| {
            serves_commits && !replica.is_accepted && !broker.topics.image().is_in_sync(broker.node_id(), key.0, key.1)
        };
        for key in self.replicas.take_stale(now) {
            match self.check(key, now) {
                Some(replica) if replica.has_slow_sync || is_newcomer(key, replica) => {
                    slow.push((key, replica.followed.partition.clone()))
                }
                Some(replica) => unsynced.push((key, replica.followed.partition.clone())),
                None => {}
            }
        }
        // If the wait for a sync has already timed out, repeat the request in case the sync has failed, but do not wait again.
        let mut session = Session::Current;
        for (logs, timeout) in [(slow, Duration::ZERO), (unsynced, DISK_PATIENCE)] {
            if !logs.is_empty() && self.sync(logs, timeout).await == Session::Outdated {
                session = Session::Outdated;
            }
        }
        self.log_starts.start_if_due(now);
        session
    }

    /// Meanwhile, partitions can move to another fetcher, as in [`Fetcher::await_jobs`].
    async fn sync(&mut self, logs: Vec<(Key, Arc<Partition>)>, timeout: Duration) -> Session {
        let (keys, partitions): (Vec<_>, Vec<_>) = logs.into_iter().unzip();
        let (mut synced, mut session) = (pin!(sync_replicas(&partitions, timeout)), Session::Current);
        let errors = loop {
            tokio::select! {
                biased;
                errors = &mut synced => break errors,
                () = self.assigned.urgent_change() => self.apply_assignments(),
            }
            session = Session::Outdated;
        };
        self.fail_syncs(errors);
        let now = self.broker.clock.monotonic();
        for key in keys {
            if let Some(replica) = self.check(key, now) {
                replica.has_slow_sync = true;
                self.defer(key);
            }
        }
        session
    }

    /// Updates a partition's entry in the session, or removes it. Returns the partition instead if it needs a sync first.
    fn check(&mut self, key: Key, now: Duration) -> Option<&mut Replica> {
        let is_busy = self.replicas.busy.contains(&key);
        let Some(replica) = self.replicas.get(&key).filter(|replica| !is_busy && replica.pause.until <= now) else {
            self.session.remove(&key);
            return None;
        };
        let followed = replica.followed.clone();
        let is_accepted = replica.is_accepted;
        let is_catching_up = replica.is_catching_up;
        let is_throttled = is_throttled(&self.broker, &key, replica) && !replica.unthrottled.covers_last_response();
        if !followed.turn.has_come() || replica.recovery.must_wait(&self.broker, &followed.partition, now) {
            self.defer(key);
            return None;
        }
        if is_throttled {
            // The throttle sends no notification when it opens or closes, so check the partition in every round.
            self.replicas.mark_stale(key);
            if !self.throttle.is_open(self.throttled_rate(), now) {
                self.session.remove(&key);
                return None;
            }
        }
        let of_brokers = self.conditions.sizes.0;
        let least = self.least_fetch_bytes();
        let max_bytes =
            |topic: usize| self.broker.config().effective_replica_fetch_max_bytes(topic.max(of_brokers)).max(least);
        let params = match round::position(&followed, max_bytes) {
            Position::Synced(params) => params,
            // Commits wait for a replica that fetches at the leader's end, so one outside the ISR first syncs its backlog.
            Position::Unsynced
                if self.overlap.covers(&key)
                    && (is_catching_up
                        || self.broker.topics.image().is_in_sync(self.broker.node_id(), key.0, key.1))
                    && let Some(params) = round::params_during_sync(&followed, max_bytes) =>
            {
                params
            }
            Position::Unsynced => return self.replicas.get(&key),
            Position::Unavailable => {
                self.back_off(key);
                return None;
            }
        };
        let log = followed.partition.log();
        // With `write.caching=true`, nothing else bounds a replica's unsynced bytes.
        if log.is_held_back() && log.durable_offset() < params.synced_offset {
            self.defer(key);
            return None;
        }
        let start = log.log_start_offset();
        if params.log_start_offset < start {
            self.log_starts.request_sync(key, followed.partition.clone());
            // The log is empty. A new leader recognizes that by the reported log start offset, and only a durable one is
            // reported, so wait for its sync.
            if start >= params.fetch_offset && !is_accepted {
                self.defer(key);
                return None;
            }
        }
        self.session.set(key, params);
        self.replicas.get(&key)?.has_slow_sync = false;
        None
    }

    /// The fetch size that replaces a smaller default; otherwise 0. A partition that delays no light topic may fill a whole response,
    /// which saves round trips and syncs. A replica that is catching up keeps small fetches, which delay the others less.
    fn least_fetch_bytes(&self) -> usize {
        let may_grow = matches!(self.assigned.traffic, Traffic::Lane(_) | Traffic::Diskless)
            && self.broker.config().replica_fetch_max_bytes.is_none();
        if may_grow { request::response_bytes(&self.broker) } else { 0 }
    }

    /// Leaves a partition out of this round, and checks it again soon.
    fn defer(&mut self, key: Key) {
        self.session.remove(&key);
        self.replicas.mark_stale(key);
        self.has_deferred = true;
    }

    /// The maximum wait for the next Fetch. It is shortened if a partition that has left the fetch session could rejoin it earlier.
    fn longest_poll(&self, now: Duration) -> Duration {
        let limits = [
            self.replicas.next_pause_end().map(|end| end.saturating_sub(now)),
            self.has_deferred.then_some(FIRST_PAUSE),
            (!self.jobs.is_empty()).then_some(JOB_POLL),
            self.log_starts.next_check(now),
        ];
        let configured = Duration::from_millis(self.broker.config().replica_fetch_wait_max_ms);
        limits.into_iter().flatten().fold(configured, Duration::min)
    }

    /// Waits without a request, until the assignment changes, or a job or an overlapped sync ends.
    async fn rest(&mut self, at_most: Option<Duration>) {
        tokio::select! {
            () = self.assigned.urgent_change() => {}
            Some(Ok(ended)) = self.jobs.join_next() => self.end_job(ended),
            _ = self.overlap.next_end() => {}
            () = tokio::time::sleep(at_most.unwrap_or_default()), if at_most.is_some() => {}
        }
    }

    fn throttled_rate(&self) -> f64 {
        self.broker.config().follower_replication_throttled_rate as f64
    }

    fn longest_pause(&self) -> Duration {
        Duration::from_millis(self.broker.config().replica_fetch_backoff_ms)
    }

    fn back_off(&mut self, key: Key) {
        self.session.remove(&key);
        self.replicas.back_off(key, self.broker.clock.monotonic(), self.longest_pause(), self.jitter);
    }

    /// Updates the connection to the leader's registered address. A new connection restarts the fetch session.
    fn update_peer(&mut self) -> Result<(), PeerError> {
        let image = self.broker.topics.image();
        if self.peer.is_some() && self.peer_checked_at == image.version {
            return Ok(());
        }
        let Some(address) = self.broker.channel.broker_address(&image, self.leader) else {
            return Err(PeerError::Unreachable {
                address: format!("broker {}", self.leader),
                reason: "it is not registered".to_owned(),
            });
        };
        if self.peer.as_ref().is_none_or(|(known, _)| *known != address) {
            self.session.restart();
            self.peer = Some((address.clone(), self.broker.channel.unshared(self.leader, address)));
        }
        self.peer_checked_at = image.version;
        Ok(())
    }

    async fn ask(&mut self, wait: Duration) -> FetchOutcome {
        if let Err(error) = self.update_peer() {
            return FetchOutcome::Failed(error);
        }
        let ask = self.session.next_request();
        let mut request = request::fetch(&self.broker, ask, wait);
        if let Some(downloader) = &mut self.downloader
            && downloader.is_ready().await
        {
            request = request.with_min_bytes(1).with_field(fields::POINTER_FORMAT, diskless::FORMAT);
        }
        if self.assigned.dir_handle(self.broker.dir_handles()).is_some_and(|it| it.health.is_degraded()) {
            request = request.with_field(fields::IS_DEGRADED, ());
        }
        let Some((_, peer)) = &self.peer else { return FetchOutcome::Interrupted };
        let timeout = self.socket_timeout + wait;
        let silence = silence::watch(&self.broker, self.leader, peer, wait);
        let patience = if self.gave_up { LONG_PATIENCE } else { PATIENCE };
        let has_others = async {
            self.assigned.urgent_change().await;
            // A response that is arriving is not abandoned.
            peer.unless_silent(patience, std::future::pending::<()>()).await;
            if request.session_epoch != INITIAL_EPOCH
                && peer.call(&silence::empty_request(&self.broker), FETCH_VERSION, POLL_END_TIMEOUT).await.is_ok()
            {
                // The empty request has ended the long poll, so wait for the poll's response, which arrives first.
                std::future::pending::<()>().await;
            }
        };
        let has_syncs = !self.overlap.is_empty();
        let report_syncs = self.overlap.report_ends(&self.broker, peer, timeout);
        let answer = tokio::select! {
            biased;
            answer = peer.call(&request, FETCH_VERSION, timeout) => Some(answer),
            () = has_others => None,
            never = silence => match never {},
            never = report_syncs, if has_syncs => match never {},
        };
        self.gave_up = answer.is_none();
        match answer {
            Some(Ok(response)) => FetchOutcome::With(response),
            Some(Err(error)) => FetchOutcome::Failed(error),
            None => {
                // Drop the connection, because on it the request for the new partitions would queue after the pending long poll.
                self.peer = None;
                FetchOutcome::Interrupted
            }
        }
    }

    /// Notifies the controller if connections to the leader keep failing, for example because a firewall rejects them.
    fn report_broken_link(&mut self, error: &PeerError) {
        let now = self.broker.clock.monotonic();
        let is_link =
            matches!(error, PeerError::Refused { .. } | PeerError::Unreachable { .. } | PeerError::Closed { .. });
        self.failing_since = self.failing_since.filter(|_| self.pause.failures > 0).or(Some(now));
        let has_lasted = self.failing_since.is_some_and(|since| now >= since + limits::FOLLOWERS_ASK_WITHIN);
        if is_link && has_lasted {
            silence::report(&self.broker, self.leader, true);
        }
    }

    async fn take(&mut self, response: FetchResponse) {
        if response.error_code != 0 {
            let (leader, code) = (self.leader, response.error_code);
            tracing::debug!(leader, error = %reason(code, None), "resetting the fetch session");
            self.session.restart();
            let is_session = matches!(
                ResponseError::try_from_code(code),
                Some(ResponseError::FetchSessionIdNotFound | ResponseError::InvalidFetchSessionEpoch)
            );
            if !is_session {
                self.pause = self.pause.after_error(self.broker.clock.monotonic(), self.longest_pause(), self.jitter);
            }
            return;
        }
        self.pause = Pause::default();
        // Clear any report that the leader is unresponsive, because the controller replaces a leader that stays reported.
        silence::report(&self.broker, self.leader, false);
        self.session.answered(response.session_id);
        let (now, now_ms) = (self.broker.clock.monotonic(), self.broker.clock.now_ms());
        let heavy = self.report_heavy(&response);
        let for_threads = self.take_inline(response, now, now_ms);
        if !for_threads.is_empty() {
            self.take_on_threads(for_threads, now_ms).await;
        }
        self.start_overlap(heavy);
        self.progress.tell(now);
    }

    /// Reports the heavy topics of a response, and returns those of their partitions that may be fetched during their syncs. The
    /// result holds no token, so a partition can move during the appends.
    fn report_heavy(&mut self, response: &FetchResponse) -> Vec<(Key, Weak<Followed>)> {
        let heavy = lanes::heavy_in(response);
        for (topic, bytes) in &heavy {
            match self.assigned.traffic {
                Traffic::InSync | Traffic::Lane(_) => self.assigned.report_heavy(*topic, *bytes),
                Traffic::CatchUp => {
                    let handle = self.assigned.dir_handle(self.broker.dir_handles());
                    handle.inspect(|handle| handle.bulk_io.note_background_work("a catch-up"));
                }
                Traffic::Diskless => {}
            }
        }
        let mut partitions = Vec::new();
        if response.has_field(fields::READS_SYNCED_OFFSET) {
            for topic in response.responses.iter().filter(|topic| heavy.contains_key(&topic.topic_id)) {
                let with_records = topic.partitions.iter().filter(|data| round::record_bytes(data) > 0);
                let keys = with_records.map(|data| (topic.topic_id, data.partition_index));
                partitions
                    .extend(keys.filter_map(|key| Some((key, Arc::downgrade(&self.replicas.get(&key)?.followed)))));
            }
        }
        partitions
    }

    /// Starts the syncs of these partitions, unless they need none, were reassigned, or their appends are late.
    fn start_overlap(&mut self, heavy: Vec<(Key, Weak<Followed>)>) {
        let mut partitions: overlap::Partitions =
            heavy.into_iter().filter_map(|(key, followed)| Some((key, followed.upgrade()?))).collect();
        partitions.retain(|key, followed| {
            let log = followed.partition.log();
            followed.partition.on_disk_of(&log) < log.log_end_offset()
                && !self.replicas.busy.contains(key)
                && self.replicas.get(key).is_some_and(|replica| Arc::ptr_eq(&replica.followed, followed))
        });
        self.overlap.start(partitions, DISK_PATIENCE);
    }

    /// Handles the partitions that need not wait for the disk, and returns the others.
    fn take_inline(&mut self, response: FetchResponse, now: Duration, now_ms: i64) -> BTreeMap<DirId, Vec<Fetched>> {
        let (is_small, _wakeups) = (round::is_small(&response), Wakeups::delay());
        self.late_jobs.retain(|(_, job)| !job.is_finished());
        let mut by_dir: BTreeMap<DirId, Vec<Fetched>> = BTreeMap::new();
        let mut last_dir = None;
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic_id, data.partition_index);
                let Some(followed) = self.replicas.get(&key).map(|replica| replica.followed.clone()) else { continue };
                let dir = dir_of(&followed.partition);
                if self.late_jobs.iter().any(|(late, _)| *late == dir) {
                    // The response is dropped, because an earlier append to this directory is still running. The leader resends
                    // records by itself, but within a session it does not repeat the offsets of a response without records.
                    if data.records.as_ref().is_none_or(bytes::Bytes::is_empty) {
                        self.session.discard(key);
                    }
                    self.back_off(key);
                    continue;
                }
                // The leader is adding it to the ISR, so it must not wait in a job with the replicas that are catching up.
                let is_joining = || self.assigned.traffic == Traffic::CatchUp && round::lacks_little(&followed, &data);
                let inline = if (is_small || is_joining()) && round::only_appends(&followed, &data) {
                    if last_dir.replace(dir).is_some_and(|last| last != dir) {
                        Wakeups::deliver();
                    }
                    followed.partition.try_append_fetched(data, |data| round::take(&followed, data, now_ms))
                } else {
                    Err(data)
                };
                match inline {
                    Ok(result) => self.apply((key, followed, result), now),
                    Err(data) => by_dir.entry(dir).or_default().push((key, followed, data)),
                }
            }
        }
        by_dir
    }

    /// Handles the partitions of each log directory in a job of its own, and waits for the jobs unless a disk is slow.
    async fn take_on_threads(&mut self, by_dir: BTreeMap<DirId, Vec<Fetched>>, now_ms: i64) {
        let mut awaited: Vec<(DirId, AbortHandle)> = Vec::new();
        for (dir, fetched) in by_dir {
            self.replicas.busy.extend(fetched.iter().map(|(key, ..)| *key));
            let failed: Vec<Outcome> =
                fetched.iter().map(|(key, followed, _)| (*key, followed.clone(), RoundResult::BackOff)).collect();
            let take = move |(key, followed, data): Fetched| {
                let result = if round::only_appends(&followed, &data) {
                    followed.partition.append_fetched(|| round::take(&followed, data, now_ms))
                } else {
                    round::take(&followed, data, now_ms)
                };
                (key, followed, result)
            };
            let is_background =
                fetched.iter().all(|(key, ..)| self.replicas.get(key).is_some_and(|it| it.is_catching_up));
            let runtime = tokio::runtime::Handle::current();
            let work = move || {
                // An append may spawn a task, which must run on the main runtime's workers.
                let _entered = runtime.enter();
                fetched.into_iter().map(take).collect()
            };
            let job = async move {
                if is_background { spawn::background(work) } else { spawn::blocking(work) }.await.unwrap_or(failed)
            };
            awaited.push((dir, self.jobs.spawn(spawn::job(job))));
        }
        self.await_jobs(awaited).await;
    }

    /// Meanwhile, other partitions can move to another fetcher. So the commits of a replica that has joined the ISR do not wait for
    /// the replicas that are catching up.
    async fn await_jobs(&mut self, mut awaited: Vec<(DirId, AbortHandle)>) {
        let all_ended = async {
            while !awaited.is_empty() {
                tokio::select! {
                    biased;
                    ended = self.jobs.join_next_with_id() => {
                        let Some(Ok((id, outcomes))) = ended else { break };
                        awaited.retain(|(_, job)| job.id() != id);
                        self.end_job(outcomes);
                    }
                    () = self.assigned.urgent_change() => self.apply_assignments(),
                }
            }
        };
        let is_late = tokio::time::timeout(DISK_PATIENCE, all_ended).await.is_err();
        if is_late {
            self.late_jobs.append(&mut awaited);
            self.replicas.busy.iter().for_each(|key| self.session.remove(key));
        }
    }

    fn apply(&mut self, (key, followed, result): Outcome, now: Duration) {
        self.replicas.mark_stale(key);
        let Some(replica) = self.replicas.get(&key).filter(|replica| Arc::ptr_eq(&replica.followed, &followed)) else {
            return; // the partition was reassigned while its job ran
        };
        replica.is_catching_up = matches!(result, RoundResult::Fine { bytes: 1.., lag: 1.. });
        match result {
            RoundResult::Fine { bytes, lag } => {
                if bytes > 0 && self.overlap.covers(&key) {
                    // No round waits for these records, even if they are few.
                    followed.partition.ask_for_sync();
                }
                if !is_throttled(&self.broker, &key, replica) {
                    replica.unthrottled = NewRecords::default();
                } else if is_adding(&self.broker.topics.image(), key.0, key.1, self.broker.node_id()) {
                    self.throttle.spend(bytes);
                } else {
                    self.throttle.spend(replica.unthrottled.excess(&followed.partition, (bytes, lag), now));
                }
                replica.recovery.count(&self.broker, &followed.partition, (bytes, lag), now);
                (replica.pause, replica.caught_up) = (Pause::default(), lag == 0);
                replica.is_accepted = true;
                self.progress.note(&followed.partition, lag, now);
                if lag == 0 {
                    self.assigned.report_traffic(key, Traffic::InSync);
                } else if replica.is_catching_up {
                    // The replica is not in sync, because an in-sync replica has every record below the high watermark.
                    self.assigned.report_traffic(key, Traffic::CatchUp);
                }
            }
            // The next check adds the partition to the session again, so the next request names it even at the same offset.
            RoundResult::Retry => self.session.remove(&key),
            RoundResult::Truncate(truncation) => self.start_truncation(key, followed, truncation),
            RoundResult::BackOff => self.back_off(key),
            RoundResult::MovedToTieredStorage { local_start } => {
                let target = local_start.filter(|_| !self.broker.config().remote.follower_skips_tiered);
                followed.partition.tiered_replica().moved_to_tiered_storage(
                    self.broker.topics.view(),
                    followed.epoch,
                    target,
                );
                self.back_off(key);
            }
            RoundResult::Full => {
                // Report the full disk only while this replica is in the ISR, because only then do producers wait for it.
                if self.broker.topics.image().is_in_sync(self.broker.node_id(), key.0, key.1) {
                    self.broker.topics.view().tell_full(&followed.partition);
                }
                self.back_off(key);
            }
            RoundResult::Gone => self.assigned.remove_same(&key, &followed),
        }
    }

    /// Suspends the fetching of a partition, and truncates its log on another thread.
    fn start_truncation(&mut self, key: Key, followed: Arc<Followed>, truncation: Truncation) {
        self.replicas.busy.insert(key);
        self.overlap.forget(&key);
        let (permits, view) = (self.truncation_permits.clone(), self.broker.topics.view().clone());
        let last_uncertain = losses::last_uncertain_election(&self.broker.topics.image(), key.0, key.1);
        self.jobs.spawn(spawn::job(async move {
            let _permit = permits.acquire().await;
            let on_thread = followed.clone();
            let truncate = move || {
                let truncation = truncation.after_elections(&on_thread.partition.log(), last_uncertain);
                round::truncate(&on_thread, truncation, &view)
            };
            let outcome = blocking(truncate).await;
            vec![(key, followed, outcome.unwrap_or(RoundResult::BackOff))]
        }));
    }

    fn end_job(&mut self, outcomes: Vec<Outcome>) {
        let now = self.broker.clock.monotonic();
        for outcome in outcomes {
            self.replicas.busy.remove(&outcome.0);
            self.apply(outcome, now);
        }
    }
}

/// Whether the follower throttle applies to a replica. It never applies in the ISR, where producers wait for the replica.
/// `caught_up` alone does not show that: the replica may have no response from a new leader yet, as just after a reassignment.
fn is_throttled(broker: &Broker, key: &Key, replica: &Replica) -> bool {
    let (partition, node) = (&replica.followed.partition, broker.node_id());
    !replica.caught_up
        && partition.with_config(|config| config.follower_replication_throttled_replicas.contains(key.1, node))
        && !broker.topics.image().is_in_sync(node, key.0, key.1)
        && !partition.has_just_left_isr(broker.topics.view(), node)
}

/// Runs `work` on a thread that may wait for the disk. `None` after a panic, which the panic hook has logged.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    spawn::blocking(work).await.ok()
}

#[cfg(test)]
mod tests;
