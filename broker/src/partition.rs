//! One partition: its log, its role, and the requests that wait for its records or acknowledgements.
//!
//! - `leader`, `follower`, `throttle`: pure replication state, driven by fetch requests and responses. `role` connects them to
//!   the log. `role_change`: changes of role while a write is in flight. `handover`: planned changes of leader.
//! - `validation`: checks of produced batches. `read`, `cold_reads`: reads for consumers and followers.
//! - `down_conversion`: message sets for clients older than Kafka 0.11.
//! - `fetch_set`, `retained_sets`, `fetch_wait`: the partitions of one client, and when its fetch responds.
//! - `fetch_waiters`, `ack_waiters`, `acks`: waiting fetches and appends. `wakeups`: one wakeup for a whole request.
//! - `confirmation`: final errors that wait for a proof that this broker still leads.
//! - `directory`: the handle on a log directory, with its health and its disk space.
//! - `bulk_io`: the turns of bulk IO at a device.
//! - `flusher`, `flush_scheduler`: the sync threads and the order of their jobs.
//! - `blocking`, `disk_queue`, `workers`, `stall`: keep waits for the disk off the request workers.
//! - `fetcher_link`: on a follower, notices for the fetcher and its wait for syncs.
//! - `isr_membership`: which replicas have left the ISR, and when.
//! - `lag_watch`: on a leader, the periodic check for lagging followers.
//! - `removal`: when compaction may remove tombstones and markers, and which followers have missed some.
//! - `new_producers`: the broker's state for producers that their log does not know.
//! - `traffic`: the bytes, records and requests of a topic, for metrics.
//! - `view`: the cluster state that partitions read, and the queues for the work that they request.
//!
//! The operations of mirrors, tiered storage and diskless topics on a partition are in `mirror/replica.rs`,
//! `tiering/replica.rs` and `diskless/leader.rs`.
//!
//! If this broker has the only replica, the high watermark follows the log end offset; otherwise it follows the ISR
//! (`role`). acks=all always waits for the disk: an append notifies the `flusher`, which syncs every log requested
//! since its last sync, so all appends of a cycle share one sync.

mod ack_waiters;
mod acks;
mod blocking;
pub(crate) mod bulk_io;
pub(crate) mod cold_reads;
pub(crate) mod confirmation;
mod directory;
mod disk_queue;
pub(crate) mod down_conversion;
pub(crate) mod fetch_set;
pub(crate) mod fetch_wait;
mod fetch_waiters;
mod fetcher_link;
mod flush_scheduler;
mod flusher;
pub mod follower;
mod handover;
pub(crate) mod invalidations;
mod isr_membership;
mod lag_watch;
pub mod leader;
mod location;
pub(crate) mod new_producers;
pub(crate) mod read;
mod removal;
pub(crate) mod retained_sets;
mod role;
mod role_change;
mod settings;
mod stall;
pub(crate) mod throttle;
pub(crate) mod traffic;
mod undeletion;
pub(crate) mod validation;
mod view;
mod wakeups;
mod workers;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, Ordering};

use arc_swap::ArcSwap;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{Append, AppendError, AppendOptions, Appended, Buffering, Log, Origin, StorageError, Ticket};
use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use ack_waiters::Waits;
pub(crate) use acks::Acks;
pub(crate) use acks::NotDurable;
use blocking::Gate;
pub(crate) use blocking::{Records, tend};
pub use directory::DirHandle;
use disk_queue::Appending;
use fetch_waiters::FetchWaiters;
pub(crate) use fetch_waiters::UNKNOWN_BYTES;
pub use fetch_waiters::{FetchWaiter, Reader, Watch};
use fetcher_link::FetcherLink;
pub(crate) use fetcher_link::{Rechecks, ReplicaSyncs, SyncErrors, sync_replicas};
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::retention::history::RetentionHistory;
use location::LogLocation;
pub use location::LogRef;
pub(crate) use removal::{RemovalLimits, resume};
pub use role::NotServed;
use role::Role;
pub(crate) use role::{ReplicaRefused, RoleTask};
use settings::BatchSettings;
pub(crate) use stall::AppendMutex;
use traffic::{Flow, Traffic};
pub(crate) use view::ClientAccess;
pub(crate) use view::IsrRequest;
pub use view::{BrokerView, Brokers, View};
pub(crate) use wakeups::Wakeups;
pub(crate) use workers::{Workers, off_worker};

use crate::mirror::state::MirrorState;
use crate::tiering::state::LazyTierState;

/// The point at which a fetching client's log diverges from this log (KIP-595).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The largest leader epoch in this log that is not above the client's last fetched epoch.
    pub epoch: i32,
    /// The end offset of `epoch` in this log.
    pub end_offset: i64,
}

/// A partition that this broker has a replica of.
pub struct Partition {
    topic: Arc<str>,
    topic_id: Uuid,
    index: i32,
    /// The log and its directory's sync threads. The log may be moved to another log directory while it is in use.
    location: ArcSwap<LogLocation>,
    role: ArcSwap<Role>,
    /// Held during a role change, and by operations during which the role must not change.
    changing_role: Mutex<()>,
    /// Held while the role or the location is replaced, and while a leader raises the high watermark. Never held during a wait
    /// for the append lock.
    raising_alone: Mutex<()>,
    /// The high watermark has risen while a slow write held the append lock, and the last stable offset has not followed.
    is_stable_offset_due: AtomicBool,
    isr_membership: isr_membership::IsrMembership,
    config: ArcSwap<TopicConfig>,
    retention_history: Mutex<RetentionHistory>,
    setting_aside: Mutex<()>,
    settings: BatchSettings,
    is_diskless: AtomicBool,
    mirror: MirrorState,
    tier: LazyTierState,
    /// Offsets below this one must be synced before they are acknowledged, even with `write.caching=true`.
    sync_required_below: AtomicI64,
    /// Set if the last append came from a coordinator or waits for the ISR. The high watermark then waits for the leader's own sync
    /// even if no acknowledgement wait is registered: followers can sync the records before the writer registers its wait, and
    /// the writer may never register one.
    commits_after_sync: AtomicBool,
    /// On a follower: every assigned replica has the log below this offset, as the leader last reported.
    replicated_offset: AtomicI64,
    /// On a follower that has copied a compacted log: the state that lets it resume the copy under another leader.
    copied: Mutex<Option<Box<resume::CopyState>>>,
    /// On a leader: the next check for lagging followers includes this partition.
    is_lag_watched: AtomicBool,
    /// The leader epoch in which the last handover (a planned change of leader) began; -1 if there was none.
    handover_epoch: AtomicI32,
    /// The offset after the last record that this process has acknowledged with acks=1. A truncation lowers it to the log end
    /// offset.
    acks_1_end: AtomicI64,
    /// On a follower: the link to the fetcher.
    fetcher_link: Mutex<FetcherLink>,
    /// The fetches of consumers, which wait for the high watermark to advance.
    fetchers: FetchWaiters,
    /// The fetches of followers, which wait for the log end offset to advance.
    replica_fetchers: FetchWaiters,
    /// The produce requests that wait until all records below an offset are acknowledged.
    waits: Mutex<Waits>,
    /// Shared with the topic and its other partitions.
    traffic: Arc<Traffic>,
    /// The bytes that were appended as the leader, and sent to consumers.
    produced: AtomicU64,
    consumed: AtomicU64,
}

impl Partition {
    /// Creates a partition for `log`, initially as the only replica: all records of the log are committed. `traffic` has the
    /// counters of its topic.
    pub(crate) fn new(
        topic: Arc<str>,
        topic_id: Uuid,
        index: i32,
        log: Arc<Log>,
        config: Arc<TopicConfig>,
        handle: Arc<DirHandle>,
        traffic: Arc<Traffic>,
    ) -> Arc<Partition> {
        // After a crash, the existing records may include an unsynced transaction marker, to which `write.caching` must not apply.
        let sync_required_below = if is_internal(&topic) { i64::MAX } else { log.log_end_offset() };
        Arc::new(Partition {
            commits_after_sync: AtomicBool::new(is_internal(&topic)),
            sync_required_below: AtomicI64::new(sync_required_below),
            retention_history: Mutex::new(RetentionHistory::new(log.size_bytes() > 0)),
            setting_aside: Mutex::new(()),
            is_diskless: AtomicBool::new(config.is_diskless() && !is_internal(&topic)),
            topic,
            topic_id,
            index,
            location: ArcSwap::from_pointee(LogLocation::new(log, handle)),
            role: ArcSwap::from_pointee(Role::alone()),
            changing_role: Mutex::new(()),
            raising_alone: Mutex::new(()),
            is_stable_offset_due: AtomicBool::new(false),
            isr_membership: isr_membership::IsrMembership::default(),
            settings: BatchSettings::of(&config),
            mirror: MirrorState::new(config.mirror),
            config: ArcSwap::new(config),
            tier: LazyTierState::default(),
            replicated_offset: AtomicI64::new(0),
            copied: Mutex::default(),
            produced: AtomicU64::new(0),
            consumed: AtomicU64::new(0),
            is_lag_watched: AtomicBool::new(false),
            handover_epoch: AtomicI32::new(-1),
            acks_1_end: AtomicI64::new(0),
            fetcher_link: Mutex::default(),
            fetchers: FetchWaiters::default(),
            replica_fetchers: FetchWaiters::default(),
            waits: Mutex::default(),
            traffic,
        })
    }

    /// Topic name.
    pub fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    /// Topic id.
    pub fn topic_id(&self) -> Uuid {
        self.topic_id
    }

    /// Index within the topic.
    pub fn index(&self) -> i32 {
        self.index
    }

    /// The traffic counters of the partition's topic.
    pub(crate) fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// The partition's mirror mode and mirroring progress.
    #[inline]
    pub(crate) fn mirror(&self) -> &MirrorState {
        &self.mirror
    }

    /// Whether `diskless.enable` applies to the partition's topic.
    #[inline]
    pub(crate) fn is_diskless(&self) -> bool {
        self.is_diskless.load(Ordering::Relaxed)
    }

    /// The partition's tiered storage state.
    pub(crate) fn tier(&self) -> &LazyTierState {
        &self.tier
    }

    /// The log with its sync threads, for several steps that must use the same ones even if the log is moved.
    pub(crate) fn location(&self) -> Arc<LogLocation> {
        self.location.load_full()
    }

    /// The partition's current log. A move to another log directory replaces it.
    pub fn log(&self) -> LogRef {
        LogRef::new(self.location.load())
    }

    /// Calls `ask` on the log and returns its result. If the log was moved meanwhile, the call is repeated on the new log, which
    /// may have been copied before the first call took effect.
    pub(crate) fn on_log<T>(&self, ask: impl Fn(&Log) -> T) -> T {
        loop {
            let location = self.location.load();
            let answer = ask(&location.log);
            if Arc::ptr_eq(&location, &self.location.load()) {
                return answer;
            }
        }
    }

    /// The ticket under which the coordinator must verify the transaction of `batch` before the append; `None` if that
    /// transaction is already open in the log. See [`Log::ticket`].
    pub fn ticket(&self, batch: &Batch, is_first_of_epoch: bool, fresh: Ticket) -> Option<Ticket> {
        self.read_locked(|| self.on_log(|log| log.ticket(batch, is_first_of_epoch, fresh)))
    }

    /// The sync threads of the directory that the log is in.
    pub(crate) fn dir_handle(&self) -> Arc<DirHandle> {
        self.location.load().handle.clone()
    }

    /// Identifies the directory that the log is in.
    pub(crate) fn directory_address(&self) -> usize {
        Arc::as_ptr(&self.location.load().handle).addr()
    }

    /// Switches the partition to a copy of its log in another directory. The copy must be complete, and the caller must block
    /// appends to the old log during this call.
    pub(crate) fn move_to(self: &Arc<Self>, log: Arc<Log>, handle: Arc<DirHandle>) {
        {
            // The role and the high watermark change without the append lock, so the copy may lack the latest values.
            let _role_stays = self.raising_alone.lock();
            log.raise_fence(self.leader_epoch());
            log.raise_high_watermark(self.log().high_watermark());
            self.location.store(Arc::new(LogLocation::new(log, handle)));
        }
        self.advance_stable_offset(&self.location.load());
        self.wake_fetches();
        self.notify_fetcher();
    }

    /// The current leader epoch, whether this broker or another one is the leader.
    pub fn leader_epoch(&self) -> i32 {
        self.role.load().epoch
    }

    /// The largest leader epoch that is not above `requested`, and its end offset (KIP-101). The current epoch counts even before
    /// anything is appended in it: it begins at the log end offset.
    pub fn epoch_end_offset(&self, requested: i32) -> Option<(i32, i64)> {
        let log = self.log();
        let (current, end) = (self.leader_epoch(), log.log_end_offset());
        self.read_locked(|| match log.latest_epoch() {
            Some(latest) if latest >= current => log.epoch_end_offset(requested),
            _ if requested < 0 || requested > current => None,
            _ if requested == current => Some((current, end)),
            Some(latest) if requested >= latest => Some((latest, end)),
            Some(_) => log.epoch_end_offset(requested),
            None => Some((requested, end)),
        })
    }

    /// [`Partition::epoch_end_offset`] for clients.
    pub(crate) fn known_epoch_end(&self, requested: i32) -> Option<(i32, i64)> {
        let (epoch, end) = self.epoch_end_offset(requested)?;
        // Consumers validate their positions again when mirroring stops, because that raises the leader epoch.
        let may_continue = self.mirror.may_continue_at_source(end, || self.log().log_end_offset());
        Some((epoch, if may_continue { i64::MAX } else { end }))
    }

    /// Where a fetching client's log diverges from this log, if it does. The client's last record is just below `offset`, and has
    /// the leader epoch `last_epoch`.
    pub fn divergence(&self, last_epoch: i32, offset: i64) -> Option<Divergence> {
        // The usual case needs no append lock, which a slow write may hold: the current epoch ends at the log end offset.
        if last_epoch < 0 || (last_epoch == self.leader_epoch() && offset <= self.log().log_end_offset()) {
            return None;
        }
        let (epoch, end_offset) = self.epoch_end_offset(last_epoch)?;
        (epoch < last_epoch || end_offset < offset).then_some(Divergence { epoch, end_offset })
    }

    pub(crate) fn count_produced(&self, bytes: u64) {
        self.traffic.add(Flow::BytesIn, bytes);
        self.produced.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn count_consumed(&self, bytes: u64) {
        if bytes > 0 {
            self.traffic.add(Flow::BytesOut, bytes);
            self.consumed.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    pub(crate) fn produced_bytes(&self) -> u64 {
        self.produced.load(Ordering::Relaxed)
    }

    pub(crate) fn consumed_bytes(&self) -> u64 {
        self.consumed.load(Ordering::Relaxed)
    }

    /// The topic's configuration in effect.
    pub fn topic_config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Calls `look` with the topic's configuration, without the cost of cloning its `Arc`.
    pub(crate) fn with_config<T>(&self, look: impl FnOnce(&TopicConfig) -> T) -> T {
        look(&self.config.load())
    }

    /// What this replica remembers of its earlier retention. The lock must not be held across IO.
    pub(crate) fn retention_history(&self) -> MutexGuard<'_, RetentionHistory> {
        self.retention_history.lock()
    }

    /// Held while expired records are set aside, which blocks. Local and tiered retention may find the same records concurrently.
    pub(crate) fn lock_setting_aside(&self) -> MutexGuard<'_, ()> {
        self.setting_aside.lock()
    }

    /// Puts a changed topic configuration into effect. It never waits: it leaves the mirror mode to [`Partition::try_update_role`].
    pub(crate) fn update_config(&self, config: Arc<TopicConfig>) {
        self.with_config(|old| self.retention_history().note_change(old, &config));
        self.log().update_config(config.shared_log());
        let is_diskless = config.is_diskless() && !is_internal(&self.topic);
        self.config.store(config.clone());
        self.settings.update(&config);
        if self.is_diskless.swap(is_diskless, Ordering::Relaxed) != is_diskless {
            self.wake_followers();
        }
        self.notify_fetcher();
    }

    /// Appends on the calling thread. The `appending` guard is dropped as soon as the write has finished.
    fn append_at(
        self: &Arc<Self>,
        location: &Arc<LogLocation>,
        appending: Appending<'_>,
        records @ Records { batches, origin, .. }: Records<'_>,
        gate: Gate<'_>,
        now_ms: i64,
        results: &mut Vec<Result<Appended, AppendError>>,
    ) -> i32 {
        let (first, role) = (results.len(), self.role.load());
        if !role.leads() {
            let refused = AppendError::Fenced { epoch: role.epoch, current: role.epoch };
            results.resize(first + batches.len(), Err(refused));
            return role.epoch;
        }
        if self.mirror.is_read_only() {
            results.resize(first + batches.len(), Err(AppendError::ReadOnlyMirror));
            return role.epoch;
        }
        // Without followers, consumers can read a record before it is synced. It is therefore written to the file at once, so
        // that it survives a crash of the process.
        let buffering = match role.leading() {
            _ if !records.awaits_sync || self.settings.write_caching() => Buffering::Off,
            Some(_) => Buffering::Deferred,
            None => Buffering::Copied,
        };
        self.append_to(location, (role.epoch, buffering), records, gate, now_ms, results);
        drop(appending);
        // If the log was moved or the leader epoch changed since `location` and `role` were loaded, nothing was appended.
        let has_changed = matches!(
            results.get(first),
            Some(Err(AppendError::Storage(StorageError::Moved { .. }) | AppendError::Fenced { .. }))
        );
        if has_changed && !(Arc::ptr_eq(&self.location.load(), location) && Arc::ptr_eq(&self.settled_role(), &role)) {
            results.truncate(first);
            return self.append(records, gate, now_ms, results);
        }
        let appended = results[first..].iter().zip(batches).filter_map(|(result, batch)| match result {
            Ok(appended) if !appended.duplicate => Some((appended, batch.bytes().len())),
            _ => None,
        });
        let (mut end, mut records, mut bytes) = (-1, 0, 0);
        for (appended, len) in appended {
            end = appended.last_offset + 1;
            records += end.abs_diff(appended.base_offset);
            bytes += len;
        }
        if end >= 0 {
            self.traffic.add(Flow::MessagesIn, records);
            self.count_produced(bytes as u64);
            if origin != Origin::Client && self.require_sync_of_markers(batches, end) {
                self.ask_for_sync();
            }
            if self.settings.flushes()
                && let Err(error) = self.flush_as_set(location, origin == Origin::Client)
            {
                results.truncate(first);
                results.resize(first + batches.len(), Err(error.into()));
                return role.epoch;
            }
            // A transaction marker makes an unknown number of earlier bytes readable for read_committed consumers.
            let readable = if origin == Origin::Client { bytes } else { UNKNOWN_BYTES };
            if role.leading().is_none() && self.raise_alone(location, end) {
                self.fetchers.appended(readable);
            } else {
                self.fetchers.appended_uncommitted(end, readable);
                let view = role.leading().filter(|_| self.is_diskless()).map(|leading| &leading.view);
                if view.is_some_and(|view| self.withhold_appended(view, &(end - records as i64..end), batches)) {
                    self.replica_fetchers.withheld(bytes);
                } else {
                    self.replica_fetchers.appended(bytes);
                }
                self.update_replicas();
            }
        } else if let Some(Err(AppendError::Storage(error))) = results.get(first)
            && error.is_full_disk()
        {
            self.tell_full();
        }
        if location.log.is_fenced(role.epoch) {
            self.reject_if_deposed(role.epoch, &mut results[first..]);
        }
        role.epoch
    }

    /// Only writes to the log. The caller must check the role first, and afterwards advance the high watermark and wake fetches.
    pub(crate) fn append_to(
        &self,
        location: &LogLocation,
        (leader_epoch, buffering): (i32, Buffering),
        Records { batches, origin, check, .. }: Records<'_>,
        gate: Gate<'_>,
        now_ms: i64,
        results: &mut Vec<Result<Appended, AppendError>>,
    ) {
        let as_append = |batch| Append { batch, leader_epoch, origin };
        let appends = match batches {
            [batch] => &[as_append(batch)][..],
            _ => &Vec::from_iter(batches.iter().map(as_append)),
        };
        location.log.append(appends, AppendOptions { check, gate, buffering }, now_ms, results);
        if location.log.needs_tending() {
            tend(location);
        }
    }

    /// After a leader's append of `bytes`, of which consumers can read `readable`: requests a sync, and notifies waiting fetches.
    pub(crate) fn sync_and_publish(self: &Arc<Self>, end: i64, bytes: usize, readable: usize) {
        if self.on_disk() < end {
            self.ask_for_sync();
        }
        if self.role.load().leading().is_none() && self.raise_alone(&self.location.load_full(), end) {
            self.fetchers.appended(readable);
        } else {
            self.fetchers.appended_uncommitted(end, readable);
            self.replica_fetchers.appended(bytes);
            self.update_replicas();
        }
    }

    /// Registers a waiting fetch. Records that become readable for `reader` count towards the bytes that the fetch waits for,
    /// until it has enough or the [`Watch`] is dropped.
    pub fn watch(self: &Arc<Self>, waiter: &Arc<FetchWaiter>, reader: Reader) -> Watch {
        Watch::new(self, waiter.clone(), reader, 0)
    }

    /// Makes every registered fetch read this partition again. Sessions skip idle partitions, so this must follow each change
    /// of the log start offset, the role or the log that is not an append.
    pub(crate) fn wake_fetches(&self) {
        self.fetchers.wake_all();
        self.replica_fetchers.wake_all();
    }

    /// [`Partition::wake_fetches`] for the followers only.
    pub(crate) fn wake_followers(&self) {
        self.replica_fetchers.wake_all();
    }

    /// The number of fetches that a change would notify.
    #[cfg(test)]
    pub(crate) fn armed_fetches(&self) -> usize {
        self.fetchers.armed() + self.replica_fetchers.armed()
    }

    fn fetchers_of(&self, reader: Reader) -> &FetchWaiters {
        match reader {
            Reader::Consumer => &self.fetchers,
            Reader::Replica => &self.replica_fetchers,
        }
    }
}
