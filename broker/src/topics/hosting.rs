//! Replica hosting: keeps the open partitions of this broker in line with the metadata.
//!
//! The publisher thread (`publish`) applies settings and roles, and publishes the image. It leaves the creation and
//! deletion of logs to one thread for each log directory (`log_worker`). Both change the registry through an `Update`.

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use parking_lot::Mutex;

use super::changes::Changes;
use super::copy_ids::CopyIds;
use super::log_dirs::FailedDir;
use super::log_queues::LogQueues;
use super::moves::Moves;
use super::published::Published;
use super::quorum::MetadataQuorum;
use super::registry::{FindError, Registry};
use super::role_retries::RoleRetries;
use super::verdict::state::Verdicts;
use super::{log_worker, publish};
use crate::partition::{DirHandle, Partition, View};
use crate::spawn::{OnFailure, Supervisor};

/// `request.timeout.ms` may be lowered for requests to other nodes, but the logs of a large topic take seconds.
const MIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Called after each publication, in order, on the thread that publishes: it must not take long. Logs that were created
/// are published too, so several calls may have the same image.
pub(crate) type Listener = dyn Fn(&Arc<Registry>) + Send + Sync;

/// The replicas of this broker, and the published metadata.
pub(super) struct Hosting {
    pub(super) node_id: i32,
    pub(super) clock: Arc<Clock>,
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) config: Arc<ArcSwap<Config>>,
    /// One for each log directory.
    pub(super) dirs: Vec<Arc<DirHandle>>,
    /// The log directories that could not be opened.
    pub(super) failed_dirs: Vec<FailedDir>,
    pub(super) moves: Moves,
    pub(super) role_retries: RoleRetries,
    pub(super) quorum: Arc<MetadataQuorum>,
    /// Locked while the registry changes, and never while a log is created, deleted or moved.
    pub(super) queues: Mutex<LogQueues>,
    /// Whether logs are hosted yet: only after the node has caught up with the cluster's metadata.
    pub(super) hosts: AtomicBool,
    pub(super) published: Published,
    /// Counts the partitions that publications have visited, so that a long one is not taken for a stuck one.
    pub(super) publish_steps: AtomicU64,
    pub(super) listeners: Mutex<Vec<Arc<Listener>>>,
    publisher: Mutex<Option<JoinHandle<()>>>,
    log_workers: Mutex<Vec<JoinHandle<()>>>,
    pub(super) registry: ArcSwap<Registry>,
    pub(super) view: Arc<View>,
    pub(super) changes: Changes,
    /// Partitions may be in log directories that are missing.
    pub(super) has_offline: AtomicBool,
    pub(super) verdicts: Verdicts,
    pub(super) copy_ids: CopyIds,
}

impl Hosting {
    /// Starts to publish what the quorum commits.
    pub(super) fn start(
        quorum: Arc<MetadataQuorum>,
        dirs: Vec<Arc<DirHandle>>,
        failed_dirs: Vec<FailedDir>,
        config: Arc<ArcSwap<Config>>,
        clock: Arc<Clock>,
        supervisor: Arc<Supervisor>,
    ) -> std::io::Result<Arc<Hosting>> {
        let (node_id, view) = (config.load().node_id, View::new(&config.load(), clock.clone()));
        let (senders, receivers): (Vec<_>, Vec<_>) = dirs.iter().map(|_| mpsc::channel()).unzip();
        let hosting = Arc::new_cyclic(|this| Hosting {
            node_id,
            view,
            clock,
            config,
            dirs,
            failed_dirs,
            moves: Moves::default(),
            role_retries: RoleRetries::new(this.clone()),
            supervisor,
            changes: Changes::default(),
            quorum,
            queues: Mutex::new(LogQueues::new(senders)),
            hosts: AtomicBool::new(false),
            published: Published::default(),
            publish_steps: AtomicU64::new(0),
            listeners: Mutex::default(),
            publisher: Mutex::default(),
            log_workers: Mutex::default(),
            registry: ArcSwap::default(),
            has_offline: AtomicBool::new(false),
            verdicts: Verdicts::default(),
            copy_ids: CopyIds::default(),
        });
        for (dir, jobs) in receivers.into_iter().enumerate() {
            let (weak, worker) = (Arc::downgrade(&hosting), std::thread::Builder::new().name("log-worker".to_owned()));
            let run = move || log_worker::run(&weak, dir, &jobs);
            let run = hosting.supervisor.supervise_thread("log-worker", OnFailure::StayStopped, run);
            hosting.log_workers.lock().push(worker.spawn(run)?);
        }
        let (weak, news) = (Arc::downgrade(&hosting), hosting.quorum.news().clone());
        let publisher = std::thread::Builder::new().name("publisher".to_owned());
        let run = move || publish::run(&weak, &news);
        let run = hosting.supervisor.supervise_thread("metadata-publisher", OnFailure::ShutDown, run);
        *hosting.publisher.lock() = Some(publisher.spawn(run)?);
        Ok(hosting)
    }

    /// Waits for the threads, after the quorum has stopped. They finish their queues first: the next startup would keep
    /// an undeleted log as a stray, and take an uncreated one for lost if a log directory is missing.
    pub(super) fn join(&self) {
        // The panic hook has reported any panic.
        let publisher = self.publisher.lock().take();
        if let Some(publisher) = publisher {
            let _ = publisher.join();
        }
        self.role_retries.stop();
        self.queues.lock().stop_workers();
        let workers = std::mem::take(&mut *self.log_workers.lock());
        for worker in workers {
            let _ = worker.join();
        }
    }

    pub(super) fn find(&self, topic: &str, index: i32) -> Result<Arc<Partition>, FindError> {
        self.registry.load().topic(topic).ok_or(FindError::UnknownTopic)?.partition(index).cloned()
    }

    /// Calls `listener` with the current registry, and after every later publication.
    pub(super) fn on_publish(&self, listener: Arc<Listener>) {
        self.listeners.lock().push(listener.clone());
        listener(&self.registry.load_full());
    }

    /// Blocks until the metadata that this node has applied so far is published, and returns its version.
    pub(super) fn wait_published(&self, timeout: Option<Duration>) -> u64 {
        let version = self.quorum.version();
        self.published.wait_for_version(version, timeout);
        version
    }

    /// How long a request waits for its change to take effect here. A disk that hangs must not hold its thread forever,
    /// and the change is committed in any case.
    pub(super) fn request_timeout(&self) -> Duration {
        Duration::from_millis(self.config.load().request_timeout_ms).max(MIN_REQUEST_TIMEOUT)
    }

    /// Whether `cordoned.log.dirs` names the `dir`-th log directory.
    pub(super) fn is_cordoned(&self, dir: usize) -> bool {
        let config = self.config.load();
        let path = self.dirs[dir].dir().path();
        config.cordoned_log_dirs.iter().any(|entry| entry == "*" || std::path::Path::new(entry) == path)
    }

    /// Whether it names all of them: this broker takes no new partition.
    pub(super) fn is_all_cordoned(&self) -> bool {
        !self.dirs.is_empty() && (0..self.dirs.len()).all(|dir| self.is_cordoned(dir))
    }

    /// The index of the log directory that the partition is in now.
    pub(super) fn dir_of(&self, partition: &Partition) -> usize {
        let handle = partition.dir_handle();
        self.dirs.iter().position(|dir| Arc::ptr_eq(dir, &handle)).expect("partitions live in these directories")
    }
}

#[cfg(test)]
mod tests;
