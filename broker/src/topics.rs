//! Topics, their partitions and configs, and the replicas hosted on this broker.
//!
//! [`Topics`] joins two parts. A command becomes records ([`jackdaw_broker_core::metadata`]), the quorum commits them,
//! every node applies them, and logs are created or deleted to match.
//!
//! - The metadata store: `metadata_store` (commits changes), `command_lock`, `command_group`, `quorum` (this node's role in the
//!   metadata quorum), `commands` (topics), `mirrors`, `dynamic` (broker and group settings), `store` (the metadata log of earlier releases).
//! - Replica hosting: `replica_state` (the life of a replica; start here), `hosting`, `registry` (open partitions), `publish` (applies
//!   committed metadata), `log_queues` and `log_worker` (create and delete logs), `update` (replaces the registry), `published` (waits
//!   for that), `role_retries` (roles of busy logs), `moves`, `copy_ids` (which copy of a log is current), `deleted_logs` (what can be
//!   undeleted); at startup `log_dirs` and `verdict` (whether each log is intact).
//!
//! # Metadata changes
//!
//! - **Metadata changes** only through `topics/metadata_store.rs`, on the active controller: the quorum's leader, once
//!   it has applied everything before its term. A decision is a pure function of the state (`controller/`). Its
//!   records are one command, which names the version of that state; a command for another version is rejected. Concurrent
//!   changes share a command. No caller gets a result before the state that it was decided on is committed.
//! - **The controller never waits for a data disk.** The command lock is released once a command is applied. Fencing,
//!   ISR changes and producer ids wait for nothing else, and a heartbeat that changes nothing does not take that lock.
//!   Clients' requests then wait for publication and for their logs. Eight admin requests and eight auto-creations may
//!   block a thread; the others wait as futures (`api/shared/admission.rs`).
//! - **One thread publishes** committed changes, in order (`topics/publish.rs`): the settings and roles of the
//!   partitions that changed, then the image. It never waits for a log: a replica whose log is busy has no role until
//!   `role_retries` gives it one.
//! - **A thread for each log directory creates and deletes logs** (`topics/log_worker.rs`). Until its log exists, a
//!   partition responds NOT_LEADER_OR_FOLLOWER. A partition name has one creation or deletion in flight, so a recreated
//!   topic never meets its predecessor's log. Shutdown waits for the queued ones.
//! - **Large Metadata responses** are copied from cached encodings of their topics (`cluster/metadata_cache.rs`). Above
//!   5,000 partitions they are built on blocking threads, a few at a time (`api/metadata.rs`).

mod changes;
mod command_group;
mod command_lock;
mod commands;
mod copy_ids;
mod deleted_logs;
mod dynamic;
mod error;
mod hosting;
pub(crate) mod log_dirs;
mod log_queues;
mod log_worker;
mod metadata_store;
mod mirrors;
mod moves;
mod placement;
mod publish;
mod published;
pub(crate) mod quorum;
pub(crate) mod registry;
mod replica_state;
mod role_retries;
pub mod seed;
pub(crate) mod store;
mod timed_disk;
mod update;
mod verdict;

use std::collections::{BTreeMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::health::metadata::MetadataProgress;
use jackdaw_broker_core::metadata::image::Image;
use uuid::Uuid;

use crate::partition::{DirHandle, Partition, View};
use crate::spawn::Supervisor;
use crate::topics::log_dirs::FailedDir;
use changes::Changes;
pub(crate) use changes::Removal;
pub use commands::CreatedTopic;
pub(crate) use copy_ids::Entries as CopyIdEntries;
pub(crate) use deleted_logs::DeletedCopy;
pub(crate) use dynamic::AlterBrokerConfigsError;
pub(crate) use error::AlterConfigsError;
pub use error::{ChangeError, DeleteTopicError};
use hosting::Hosting;
pub(crate) use hosting::Listener;
pub(crate) use metadata_store::{Caller, MetadataStore};
pub(crate) use moves::absolute;
pub(crate) use moves::{FutureReplica, MoveError};
pub use quorum::MetadataQuorum;
pub use registry::{FindError, Registry, Topic};
/// Why the metadata cannot be read at start.
pub use store::MetadataError;
use store::{Store, TAKEN_OVER_AT_ONCE};
use verdict::found_logs::FoundLogs;
pub(crate) use verdict::state::MissingLogs;

/// How often [`Topics::call_while`] checks its condition.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Removes its listener when it is dropped.
pub(crate) struct Subscription {
    hosting: Weak<Hosting>,
    listener: Arc<Listener>,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        if let Some(hosting) = self.hosting.upgrade() {
            hosting.listeners.lock().retain(|listener| !Arc::ptr_eq(listener, &self.listener));
        }
    }
}

/// All topics of this broker. Readers take an immutable [`Registry`]; commands run one at a time.
pub struct Topics {
    store: MetadataStore,
    hosting: Arc<Hosting>,
    is_stalled: AtomicBool,
}

impl Topics {
    /// Follows what the quorum agrees on. Logs are opened by [`host`](Topics::host).
    ///
    /// # Errors
    /// The system refuses a thread.
    pub(crate) fn open(
        quorum: Arc<MetadataQuorum>,
        dirs: Vec<Arc<DirHandle>>,
        failed_dirs: Vec<FailedDir>,
        config: Arc<ArcSwap<Config>>,
        clock: Arc<Clock>,
        supervisor: Arc<Supervisor>,
    ) -> Result<Arc<Topics>, MetadataError> {
        let store = MetadataStore::new(quorum.clone(), config.clone(), clock.clone());
        let hosting =
            Hosting::start(quorum, dirs, failed_dirs, config, clock, supervisor).map_err(MetadataError::Thread)?;
        Ok(Arc::new(Topics { store, hosting, is_stalled: AtomicBool::new(false) }))
    }

    /// Opens what this broker hosts, and sets aside what no topic accounts for: to be called when the node knows what the
    /// cluster knows. `earlier` is the metadata log of an earlier release, which a node alone takes over.
    ///
    /// # Errors
    /// The metadata cannot be read or written. A partition that cannot be opened is offline, and no error.
    pub fn host(&self, earlier: Option<&Store>) -> Result<(), MetadataError> {
        self.store.quorum.wait_alone()?;
        // The logs of all topics that were created after the unreadable record would be taken for strays.
        if !self.store.quorum.look(jackdaw_quorum::Machine::has_read_all) {
            return Err(MetadataError::LaterRelease);
        }
        if let Some(earlier) = earlier.filter(|_| self.store.quorum.is_alone()) {
            self.take_over_log(earlier)?;
        }
        self.store.quorum.set_importing(false);
        self.load_dynamic_configs(self.store.quorum.catalog().image())?;
        let mut found = FoundLogs::scan(&self.hosting.dirs);
        if self.store.quorum.is_alone() {
            self.begin_alone(&found)?;
        }
        self.hosting.publish(&mut found, true);
        self.finish_verdicts(&found);
        self.hosting.published.wait_for_all_logs(None);
        Ok(())
    }

    /// The records of an earlier release become the first that the quorum agrees on.
    fn take_over_log(&self, earlier: &Store) -> Result<(), MetadataError> {
        let mut writer = self.store.lock();
        let records = earlier.left_for(writer.catalog.image())?;
        let count = records.len();
        for records in records.chunks(TAKEN_OVER_AT_ONCE) {
            self.store.commit_unlimited(&mut writer, records).map_err(in_store)?;
        }
        if count > 0 {
            tracing::info!(
                records = count,
                "moved the metadata of an import, a restore or an earlier release into the quorum; the old log is no longer written"
            );
        }
        Ok(())
    }

    fn begin_alone(&self, found: &FoundLogs) -> Result<(), MetadataError> {
        let mut writer = self.store.lock();
        let image = writer.catalog.image();
        if image.version == 0 && !found.is_empty() {
            let adopted = found.adopted(self.store.node_id);
            tracing::warn!(
                topics = adopted.len(),
                "no metadata found: recovering the topics from the log directories, with default configs"
            );
            return self.store.commit_unlimited(&mut writer, &adopted).map_err(in_store);
        }
        Ok(())
    }

    /// This node's part in the metadata quorum.
    pub fn quorum(&self) -> &Arc<MetadataQuorum> {
        &self.store.quorum
    }

    /// Ends this node's part in the metadata quorum, and the publication of changes. Waits for the logs that are being
    /// created or deleted, so the log directories may be closed afterwards.
    pub fn stop(&self) {
        self.hosting.published.close();
        self.store.quorum.stop();
        self.hosting.join();
    }

    /// The counts of ISR changes and unclean elections.
    pub(crate) fn changes(&self) -> &Changes {
        &self.hosting.changes
    }

    /// What partitions see of the cluster.
    pub fn view(&self) -> &Arc<View> {
        &self.hosting.view
    }

    /// The metadata as of now.
    pub fn image(&self) -> Arc<Image> {
        self.hosting.registry.load().image.clone()
    }

    /// Everything hosted as of now.
    pub fn registry(&self) -> Arc<Registry> {
        self.hosting.registry.load_full()
    }

    /// The same for a short look, without a count of references that all cores write to.
    pub(crate) fn glance(&self) -> Guard<Arc<Registry>> {
        self.hosting.registry.load()
    }

    /// The topic of that name.
    pub fn topic(&self, name: &str) -> Option<Arc<Topic>> {
        self.hosting.registry.load().topic(name).cloned()
    }

    /// The topic of that id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<Arc<Topic>> {
        self.hosting.registry.load().topic_by_id(id).cloned()
    }

    /// The partition, if it exists and is online.
    pub fn partition(&self, topic: &str, index: i32) -> Option<Arc<Partition>> {
        self.find(topic, index).ok()
    }

    /// The partition of a topic named by id, if it exists and is online.
    pub(crate) fn partition_by_id(&self, id: Uuid, index: i32) -> Option<Arc<Partition>> {
        self.hosting.registry.load().topic_by_id(id)?.partition(index).ok().cloned()
    }

    /// The partition, or why there is none.
    pub fn find(&self, topic: &str, index: i32) -> Result<Arc<Partition>, FindError> {
        self.hosting.find(topic, index)
    }

    /// Log directories that could not be opened.
    pub(crate) fn failed_dirs(&self) -> &[FailedDir] {
        &self.hosting.failed_dirs
    }

    /// The log directories that could be opened.
    pub fn dirs(&self) -> &[Arc<DirHandle>] {
        &self.hosting.dirs
    }

    /// The partitions in the `dir`-th log directory.
    pub(crate) fn partitions_in(&self, dir: usize) -> Vec<Arc<Partition>> {
        let registry = self.hosting.registry.load();
        let hosted = registry.topics().flat_map(|topic| topic.partitions());
        hosted.filter(|partition| Arc::ptr_eq(&partition.dir_handle(), &self.hosting.dirs[dir])).cloned().collect()
    }

    /// Whether any log directory is online.
    pub(crate) fn takes_writes(&self) -> bool {
        self.hosting.dirs.iter().any(|handle| handle.dir().is_online())
    }

    /// Whether `cordoned.log.dirs` names the `dir`-th log directory.
    pub fn is_cordoned(&self, dir: usize) -> bool {
        self.hosting.is_cordoned(dir)
    }

    /// Whether it names all of them: this broker takes no new partition.
    pub(crate) fn is_all_cordoned(&self) -> bool {
        self.hosting.is_all_cordoned()
    }

    /// The log directories to register with: those that are present, and missing ones that may hold partitions.
    pub(crate) fn dirs_to_remember(&self) -> BTreeMap<String, String> {
        self.hosting.dirs_to_remember()
    }

    /// Whether partitions may be in log directories that are missing.
    pub(crate) fn may_miss_logs(&self) -> bool {
        self.hosting.may_miss_logs()
    }

    /// Retries the creation of logs that failed, for example on a full disk. Waits for the disk.
    pub(crate) fn make_missing_logs(&self) {
        self.hosting.retry_failed_logs();
    }

    /// Starts to move a partition to the log directory of that path, and cancels a move of it to another one. Waits for
    /// the disk, but not for the move.
    ///
    /// # Errors
    /// The move does not start. For a partition that does not exist, the directory is remembered.
    pub(crate) fn move_partition(self: &Arc<Self>, topic: &str, index: i32, path: &str) -> Result<(), MoveError> {
        self.hosting.move_partition(topic, index, path)
    }

    /// Resumes the moves that a shutdown or a crash interrupted.
    pub(crate) fn resume_moves(self: &Arc<Self>) {
        self.hosting.resume_moves();
    }

    /// The partitions that are being moved into the `dir`-th log directory.
    pub(crate) fn futures_in(&self, dir: usize) -> Vec<FutureReplica> {
        self.hosting.futures_in(dir)
    }

    /// Ends the threads that move partitions. The next startup resumes their moves.
    pub(crate) fn stop_moves(&self) {
        self.hosting.stop_moves();
    }

    /// Calls `listener` with the current registry, and after every later publication, one call at a time and in their order.
    /// Waits for a publication that is in flight.
    pub(crate) fn on_publish(&self, listener: Arc<Listener>) {
        let _no_publication = self.hosting.queues.lock();
        self.hosting.on_publish(listener);
    }

    /// [`Topics::on_publish`] until the result is dropped, for a task that may restart. It does not wait, so the first call of
    /// `listener` may be concurrent with a later one.
    #[must_use]
    pub(crate) fn subscribe(&self, listener: Arc<Listener>) -> Subscription {
        self.hosting.on_publish(listener.clone());
        Subscription { hosting: Arc::downgrade(&self.hosting), listener }
    }

    /// Blocks until the metadata that this node has applied so far is published, and returns its version.
    pub(crate) fn wait_published(&self) -> u64 {
        self.hosting.wait_published(None)
    }

    /// How far the metadata is in effect everywhere on this node. Never waits for the publisher.
    pub(crate) fn progress(&self) -> MetadataProgress {
        let steps = self.hosting.publish_steps.load(Ordering::Relaxed);
        MetadataProgress { version: self.hosting.published.version(), steps }
    }

    /// Whether this node has stopped applying metadata, so that its leaders and ACLs may be stale.
    #[inline]
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Relaxed)
    }

    pub(crate) fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    /// Whether logs are being created, opened or deleted, or a change of the metadata is being applied. Never waits.
    pub(crate) fn is_changing_logs(&self) -> bool {
        self.hosting.queues.try_lock().is_none_or(|queues| !queues.is_idle())
    }

    /// The topic names and partition indexes whose creation or deletion waits for a log directory that hangs. Never waits for
    /// the publisher: `None` during a long publication.
    pub(crate) fn hung_log_changes(&self) -> Option<HashSet<(Arc<str>, usize)>> {
        let dirs = &self.hosting.dirs;
        if !dirs.iter().any(|handle| handle.health.is_hung()) {
            return Some(HashSet::new());
        }
        Some(self.hosting.queues.try_lock_for(CHECK_INTERVAL)?.busy_in(|dir| dirs[dir].health.is_hung()))
    }

    /// The metadata store, for changes that must not wait for this node's log directories.
    pub(crate) fn store(&self) -> &MetadataStore {
        &self.store
    }

    /// What `call` comes to, or `None` once the metadata do not say `still` any more: who is asked as the leader of something
    /// may be frozen, and answer long after another one leads, or never.
    pub(crate) async fn call_while<T>(
        &self,
        still: impl Fn(&Image) -> bool,
        call: impl Future<Output = T>,
    ) -> Option<T> {
        tokio::pin!(call);
        while still(&self.image()) {
            tokio::select! {
                answer = &mut call => return Some(answer),
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
            }
        }
        None
    }
}

fn in_store(error: ChangeError) -> MetadataError {
    match error {
        ChangeError::Storage(error) => error,
        error => MetadataError::Refused(error.to_string()),
    }
}

#[cfg(test)]
mod tests;
