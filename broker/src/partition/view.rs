//! The cluster state that partitions read, and the queues of their requests to the controller and to background tasks.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::liveness::LEASE;
use jackdaw_broker_core::controller::size_rule;
use jackdaw_broker_core::health::SILENCE;
use jackdaw_broker_core::health::node::Settings;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::image::Image;
use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;

use super::acks::Ack;
use super::leader::{Proposal, Stamp};
use super::throttle::Throttle;
use crate::diskless::queue::UploadQueue;
use crate::partition::{NotDurable, Partition, RoleTask};

/// [`limits::HIGH_WATERMARK_PAUSE`] where consumers fetch from leaders only. A follower then needs the high watermark only
/// if it becomes the leader, and a response for each one would double the replication requests of a quiet cluster.
const LONG_HIGH_WATERMARK_PAUSE: Duration = Duration::from_millis(100);

/// A registered broker, as leaders see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerView {
    /// The broker epoch.
    pub epoch: i64,
    /// Whether the broker may be in an ISR and serve reads: it is neither fenced nor shutting down.
    pub is_active: bool,
    /// `broker.rack`.
    pub rack: Option<String>,
}

/// How a broker treats clients, depending on whether other brokers may have replaced it as a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientAccess {
    Open,
    /// The broker reaches no other node: it may have been replaced, or be the only one left.
    Isolated,
    /// The broker has been replaced as a leader, but its own metadata does not show that yet.
    Closed,
}

impl ClientAccess {
    #[inline]
    fn of(number: u8) -> ClientAccess {
        match number {
            0 => ClientAccess::Open,
            1 => ClientAccess::Isolated,
            _ => ClientAccess::Closed,
        }
    }
}

/// The records that this broker has acknowledged as a leader with acks=1, and discarded because its successor lacked them.
#[derive(Clone, Copy, Default)]
pub(crate) struct DiscardedAcks {
    pub(crate) records: u64,
    /// The monotonic time when such records were last discarded.
    pub(crate) last_at: Duration,
}

/// Brokers by id.
pub type Brokers = HashMap<i32, BrokerView>;

/// A change of in-sync replicas that waits to be sent.
pub(crate) struct IsrRequest {
    /// The partition whose ISR is to change.
    pub partition: Weak<Partition>,
    /// The proposed ISR change.
    pub proposal: Proposal,
}

/// A response that waits for a proof of leadership: see `confirmation`.
pub(super) struct Unconfirmed {
    pub(super) partition: Arc<Partition>,
    /// The leader epoch in which its error was found.
    pub(super) epoch: i32,
    /// The monotonic time at which its error was found.
    pub(super) since: Duration,
    pub(super) ack: Ack,
}

/// The role changes that the replication task has not taken yet, by topic id and partition index.
type RoleTasks = HashMap<(Uuid, i32), (Arc<Partition>, RoleTask)>;

/// The replicas that a full disk or a failed upload blocks, by topic id and partition index, with the leader epoch at that time.
type BlockedReplicas = HashMap<(Uuid, i32), (Arc<Partition>, i32)>;

/// Leaders whose followers are stalled by a corrupt batch, by topic id and partition, with the leader epoch and the batch's
/// offset.
type CorruptBatches = HashMap<(Uuid, i32), (Arc<Partition>, i32, i64)>;

/// What partitions see of the cluster. One for each broker.
pub struct View {
    node: i32,
    incarnation: Uuid,
    in_former_life: AtomicBool,
    node_epoch: AtomicI64,
    clock: Arc<Clock>,
    lag_max: Duration,
    handover_silence: Duration,
    /// `replica.stall.time.max.ms`, or `u64::MAX` if slow replicas are not removed.
    stall_max_ms: AtomicU64,
    client_access: AtomicU8,
    session: Duration,
    /// When the request for the controller's last confirmation of this broker was sent; zero if there was none.
    confirmed_at: Stamp,
    /// The responses that wait for a proof that this broker still leads.
    pub(super) unconfirmed: Mutex<Vec<Unconfirmed>>,
    pub(super) has_unconfirmed: Notify,
    selects_by_rack: bool,
    brokers: ArcSwap<Brokers>,
    /// For each topic that was undeleted, by topic id: the leader epoch in which that happened.
    undeletions: Mutex<HashMap<Uuid, i32>>,
    largest_batch: AtomicUsize,
    /// The partitions for the next [`View::check_lags`].
    pub(super) lag_watched: Mutex<Vec<Weak<Partition>>>,
    isr_requests: Mutex<Vec<IsrRequest>>,
    has_isr_requests: Notify,
    role_tasks: Mutex<RoleTasks>,
    has_role_tasks: Notify,
    /// The tiered partitions whose local logs must be reconciled with the metadata of their records in the object store.
    tier_steps: Mutex<Vec<Weak<Partition>>>,
    has_tier_steps: Notify,
    /// Diskless partitions whose followers wait for an upload.
    pub(crate) uploads: UploadQueue<Weak<Partition>>,
    /// The throttle for the bytes that this broker sends to throttled replicas.
    pub(crate) sent: Throttle,
    /// The throttles for the recovery traffic that this broker sends and receives.
    pub(crate) recovery_sent: Throttle,
    pub(crate) recovery_received: Throttle,
    /// Partitions that this broker leads and where writers wait for followers.
    waited_for: Mutex<Vec<Arc<Partition>>>,
    has_waits: Notify,
    /// The leaders that do not respond to this broker's fetches.
    missed: Mutex<BTreeSet<i32>>,
    /// When the last Fetch request of each follower arrived.
    last_requests: Mutex<HashMap<i32, Duration>>,
    discarded_acks: Mutex<DiscardedAcks>,
    /// When the oldest heartbeat without a response was sent, in milliseconds of the monotonic clock; 0 if there is none.
    unanswered_since: AtomicU64,
    full: Mutex<BlockedReplicas>,
    has_full: Notify,
    corrupt_batches: Mutex<CorruptBatches>,
    /// Notified when a follower reports a new log start offset.
    pub(crate) log_starts: Notify,
}

impl View {
    /// Creates a view that knows no brokers yet.
    pub fn new(config: &Config, clock: Arc<Clock>) -> Arc<View> {
        Arc::new(View {
            node: config.node_id,
            incarnation: Uuid::new_v4(),
            in_former_life: AtomicBool::new(false),
            node_epoch: AtomicI64::new(-1),
            clock,
            lag_max: Duration::from_millis(config.replica_lag_time_max_ms),
            handover_silence: limits::HANDOVER_SILENCE.min(config.timer_caps.handover_silence),
            stall_max_ms: AtomicU64::new(millis_or_max(Settings::of(config).stall_max)),
            client_access: AtomicU8::new(ClientAccess::Open as u8),
            session: Duration::from_millis(config.broker_session_timeout_ms),
            confirmed_at: Stamp::default(),
            unconfirmed: Mutex::default(),
            has_unconfirmed: Notify::new(),
            selects_by_rack: config.selects_replica_by_rack,
            brokers: ArcSwap::default(),
            undeletions: Mutex::default(),
            largest_batch: AtomicUsize::new(0),
            lag_watched: Mutex::default(),
            isr_requests: Mutex::default(),
            has_isr_requests: Notify::new(),
            role_tasks: Mutex::default(),
            has_role_tasks: Notify::new(),
            tier_steps: Mutex::default(),
            has_tier_steps: Notify::new(),
            uploads: UploadQueue::new(config),
            sent: Throttle::default(),
            recovery_sent: Throttle::default(),
            recovery_received: Throttle::default(),
            waited_for: Mutex::default(),
            has_waits: Notify::new(),
            missed: Mutex::default(),
            last_requests: Mutex::default(),
            discarded_acks: Mutex::default(),
            unanswered_since: AtomicU64::new(0),
            full: Mutex::default(),
            has_full: Notify::new(),
            corrupt_batches: Mutex::default(),
            log_starts: Notify::new(),
        })
    }

    /// This broker's node id.
    pub fn node(&self) -> i32 {
        self.node
    }

    /// The incarnation id, which is new at each startup of the process.
    pub fn incarnation(&self) -> Uuid {
        self.incarnation
    }

    /// Whether `image` still has this broker's registration from before its restart. The broker must then not lead any partition:
    /// it may have lost unsynced records, and if it appended others in the same leader epoch, its followers could not detect the
    /// divergence.
    pub(crate) fn is_of_former_life(&self, image: &Image) -> bool {
        let own = image.brokers.get(&self.node);
        own.is_some_and(|own| own.registration.incarnation != self.incarnation)
    }

    /// Whether the last applied metadata still has this broker's registration from before its restart.
    pub(crate) fn is_in_former_life(&self) -> bool {
        self.in_former_life.load(Ordering::Acquire)
    }

    /// This broker's current broker epoch; -1 before its registration.
    pub(crate) fn node_epoch(&self) -> i64 {
        self.node_epoch.load(Ordering::Acquire)
    }

    /// Monotonic time.
    pub fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    /// Records that the controller confirmed this broker, in response to a request that was sent `at`. For a short lease from
    /// that time, the controller does not replace this broker as a leader for being unresponsive.
    pub(crate) fn heard(&self, at: Duration) {
        self.confirmed_at.set(at);
        self.settle_confirmations();
    }

    /// The latest time at which this broker is known to have had the current metadata; zero if there is none.
    pub(super) fn confirmed_at(&self) -> Duration {
        self.confirmed_at.get()
    }

    /// Whether the lease from the controller's last confirmation is still valid. The lease also expires while this process is
    /// paused, which the process could not otherwise detect.
    pub(crate) fn is_heard(&self) -> bool {
        let at = self.confirmed_at();
        !at.is_zero() && self.clock.monotonic() < at + self.session.min(LEASE)
    }

    /// Records that a heartbeat was sent to the controller at the time `at`.
    pub(crate) fn asks_controller(&self, at: Duration) {
        let at = u64::try_from(at.as_millis()).unwrap_or(u64::MAX).max(1);
        let _ = self.unanswered_since.compare_exchange(0, at, Ordering::AcqRel, Ordering::Relaxed);
    }

    /// Records that the controller has responded to a heartbeat.
    pub(crate) fn controller_answered(&self) {
        self.unanswered_since.store(0, Ordering::Release);
    }

    /// Whether heartbeats have had no response for too long, because the controller is unreachable or there is none.
    pub(crate) fn is_unanswered(&self) -> bool {
        let since = self.unanswered_since.load(Ordering::Acquire);
        since > 0 && self.clock.monotonic().saturating_sub(Duration::from_millis(since)) >= SILENCE
    }

    /// Records that a replica is blocked, as by a full disk, and triggers an immediate report to the controller.
    pub(crate) fn tell_full(&self, partition: &Arc<Partition>) {
        let (key, epoch) = ((partition.topic_id(), partition.index()), partition.leader_epoch());
        let before = self.full.lock().insert(key, (partition.clone(), epoch));
        if before.is_none_or(|(_, before)| before != epoch) {
            self.has_full.notify_one();
        }
    }

    /// Waits until another replica is reported as blocked, by a full disk or by corruption.
    pub(crate) async fn new_full_partition(&self) {
        self.has_full.notified().await;
    }

    /// The replicas that are still blocked by a full disk or cannot upload. `counts` filters them by topic id and partition index.
    pub(crate) fn full_partitions(&self, counts: impl Fn(Uuid, i32) -> bool) -> Vec<(Uuid, i32)> {
        let mut full = self.full.lock();
        // Drop the entries of earlier leader epochs. Under a new leader the replica may need no more disk space; if it does, it
        // is reported again.
        full.retain(|(id, index), (partition, epoch)| {
            let is_blocked =
                partition.dir_handle().dir().is_full() || (partition.is_leader() && partition.tier().blocks_uploads());
            is_blocked && partition.leader_epoch() == *epoch && counts(*id, *index)
        });
        full.keys().copied().collect()
    }

    /// Records that the leader of `epoch` cannot replicate its batch at `offset`, and returns whether that is new.
    pub(crate) fn report_corrupt_batch(&self, partition: &Arc<Partition>, epoch: i32, offset: i64) -> bool {
        let key = (partition.topic_id(), partition.index());
        let before = self.corrupt_batches.lock().insert(key, (partition.clone(), epoch, offset));
        self.has_full.notify_one();
        before.is_none_or(|(_, before, _)| before != epoch)
    }

    /// The partitions that this broker still leads with a corrupt batch, and whether that batch blocks the high watermark.
    pub(crate) fn corrupt_leaders(&self) -> Vec<((Uuid, i32), bool)> {
        let mut batches = self.corrupt_batches.lock();
        batches.retain(|_, (partition, epoch, offset)| {
            let log = partition.log();
            partition.leads_in(*epoch) && !log.is_deleted() && *offset >= log.local_start_offset()
        });
        batches
            .iter()
            .map(|(key, (partition, _, offset))| (*key, *offset >= partition.log().high_watermark()))
            .collect()
    }

    /// For how long a follower's fetch proves that this broker is still the leader: longer than the interval between two fetches,
    /// and much shorter than the broker session timeout.
    pub(crate) fn asked_within(&self) -> Duration {
        limits::FOLLOWERS_ASK_WITHIN.min(self.session / 2)
    }

    /// `replica.lag.time.max.ms`.
    pub(crate) fn lag_max(&self) -> Duration {
        self.lag_max
    }

    /// How long a handover waits for a follower that sends no request.
    pub(crate) fn handover_silence(&self) -> Duration {
        self.handover_silence
    }

    /// `replica.stall.time.max.ms`.
    pub(crate) fn stall_max(&self) -> Duration {
        Duration::from_millis(self.stall_max_ms.load(Ordering::Relaxed))
    }

    /// Sets `replica.stall.time.max.ms`; `None` if slow replicas are not removed.
    pub(crate) fn set_stall_max(&self, stall_max: Option<Duration>) {
        self.stall_max_ms.store(millis_or_max(stall_max), Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn client_access(&self) -> ClientAccess {
        ClientAccess::of(self.client_access.load(Ordering::Relaxed))
    }

    pub(crate) fn replace_client_access(&self, access: ClientAccess) -> ClientAccess {
        ClientAccess::of(self.client_access.swap(access as u8, Ordering::Relaxed))
    }

    /// Fails the writes that wait for followers, with a retriable error.
    pub(crate) fn fail_waits(&self) {
        let partitions = self.waited_for.lock().clone();
        partitions.iter().for_each(|partition| partition.synced(Err(NotDurable::CutOff)));
    }

    /// Whether consumers are sent to replicas of their own rack (KIP-392).
    pub(crate) fn selects_by_rack(&self) -> bool {
        self.selects_by_rack
    }

    /// How long a follower's fetch waits for records before it responds with only a new high watermark.
    pub(super) fn high_watermark_pause(&self) -> Duration {
        if self.selects_by_rack { limits::HIGH_WATERMARK_PAUSE } else { LONG_HIGH_WATERMARK_PAUSE }
    }

    /// The largest batch that any broker accepts for a topic that has no `max.message.bytes` of its own.
    pub fn largest_batch(&self) -> usize {
        self.largest_batch.load(Ordering::Relaxed)
    }

    /// The registered brokers, as of the last applied metadata.
    pub fn brokers(&self) -> Guard<Arc<Brokers>> {
        self.brokers.load()
    }

    pub(super) fn undeletion_epoch(&self, topic_id: Uuid) -> Option<i32> {
        self.undeletions.lock().get(&topic_id).copied()
    }

    pub(super) fn wall_ms(&self) -> i64 {
        self.clock.now_ms()
    }

    /// Applies the brokers and undeletions in the metadata. To be called before partitions get the same image.
    pub fn learn(&self, image: &Image) {
        let view = |broker: &jackdaw_broker_core::metadata::image::BrokerImage| BrokerView {
            epoch: broker.registration.epoch,
            is_active: broker.is_active(),
            rack: broker.registration.rack.clone(),
        };
        let brokers: Brokers = image.brokers.iter().map(|(&id, broker)| (id, view(broker))).collect();
        self.in_former_life.store(self.is_of_former_life(image), Ordering::Release);
        if let Some(own) = brokers.get(&self.node) {
            self.node_epoch.store(own.epoch, Ordering::Release);
        }
        let largest = usize::try_from(size_rule::largest_of_brokers(image)).unwrap_or(usize::MAX);
        self.largest_batch.store(largest, Ordering::Relaxed);
        *self.undeletions.lock() = deleted_topics::undeletions(image).map(|(id, it)| (id, it.leader_epoch)).collect();
        if **self.brokers.load() != brokers {
            self.brokers.store(Arc::new(brokers));
        }
    }

    #[cfg(test)]
    pub(crate) fn set_former_life(&self, is_former: bool) {
        self.in_former_life.store(is_former, Ordering::Release);
    }

    #[cfg(test)]
    pub(crate) fn set_brokers(&self, brokers: Brokers) {
        self.node_epoch.store(brokers.get(&self.node).map_or(-1, |own| own.epoch), Ordering::Release);
        self.brokers.store(Arc::new(brokers));
    }

    pub(crate) fn ask(&self, partition: &Arc<Partition>, proposal: Proposal) {
        self.isr_requests.lock().push(IsrRequest { partition: Arc::downgrade(partition), proposal });
        self.has_isr_requests.notify_one();
    }

    /// Waits until ISR changes are queued for the controller, and takes all of them.
    pub(crate) async fn isr_requests(&self) -> Vec<IsrRequest> {
        loop {
            let asked = self.has_isr_requests.notified();
            let requests = self.isr_requests_now();
            if !requests.is_empty() {
                return requests;
            }
            asked.await;
        }
    }

    /// Takes the queued ISR changes, without waiting.
    pub(crate) fn isr_requests_now(&self) -> Vec<IsrRequest> {
        std::mem::take(&mut *self.isr_requests.lock())
    }

    pub(crate) fn set_role_task(&self, partition: &Arc<Partition>, task: RoleTask) {
        self.role_tasks.lock().insert((partition.topic_id(), partition.index()), (partition.clone(), task));
        self.has_role_tasks.notify_one();
    }

    pub(crate) fn queue_tier_steps(&self, partition: &Arc<Partition>) {
        self.tier_steps.lock().push(Arc::downgrade(partition));
        self.has_tier_steps.notify_one();
    }

    /// Waits for partitions that need a task for `TieredReplica::next_step`. Cancel-safe.
    pub(crate) async fn tier_steps(&self) -> Vec<Arc<Partition>> {
        loop {
            let queued = std::mem::take(&mut *self.tier_steps.lock());
            if !queued.is_empty() {
                return queued.iter().filter_map(Weak::upgrade).collect();
            }
            self.has_tier_steps.notified().await;
        }
    }

    pub(crate) fn watch_waits(&self, partition: &Arc<Partition>) {
        self.waited_for.lock().push(partition.clone());
        self.has_waits.notify_one();
    }

    /// Waits until some partition has appends that wait for followers, then checks those partitions for stalled followers.
    /// Returns whether this broker's leadership of any of them is unconfirmed.
    pub(crate) async fn look_after_waits(&self) -> bool {
        loop {
            let waited = self.has_waits.notified();
            let partitions = std::mem::take(&mut *self.waited_for.lock());
            if !partitions.is_empty() {
                let still: Vec<_> = partitions.into_iter().filter(|partition| partition.look_after_waits()).collect();
                let in_doubt = still.iter().any(|partition| !partition.leadership_confirmed());
                self.waited_for.lock().extend(still);
                return in_doubt;
            }
            waited.await;
        }
    }

    /// Records whether a leader that this broker fetches from is unresponsive. Returns whether that has changed.
    pub(crate) fn miss(&self, broker: i32, is_missed: bool) -> bool {
        let mut missed = self.missed.lock();
        if is_missed { missed.insert(broker) } else { missed.remove(&broker) }
    }

    /// The leaders that do not respond to this broker's fetches.
    pub(crate) fn missed(&self) -> Vec<i32> {
        self.missed.lock().iter().copied().collect()
    }

    pub(crate) fn note_request(&self, follower: i32, arrived: Duration) {
        self.last_requests.lock().insert(follower, arrived);
    }

    pub(super) fn last_request(&self, follower: i32) -> Option<Duration> {
        self.last_requests.lock().get(&follower).copied()
    }

    pub(crate) fn count_discarded_acks(&self, records: u64) {
        let mut discarded = self.discarded_acks.lock();
        *discarded = DiscardedAcks { records: discarded.records + records, last_at: self.now() };
    }

    /// The acks=1 records that this broker has acknowledged and then discarded, since startup.
    pub(crate) fn discarded_acks(&self) -> DiscardedAcks {
        *self.discarded_acks.lock()
    }

    /// Waits until roles have changed, and takes the latest task of each affected partition.
    pub(crate) async fn role_tasks(&self) -> Vec<(Arc<Partition>, RoleTask)> {
        loop {
            let changed = self.has_role_tasks.notified();
            let tasks = std::mem::take(&mut *self.role_tasks.lock());
            if !tasks.is_empty() {
                return tasks.into_values().collect();
            }
            changed.await;
        }
    }
}

fn millis_or_max(time: Option<Duration>) -> u64 {
    time.and_then(|it| it.as_millis().try_into().ok()).unwrap_or(u64::MAX)
}
