//! Opens the log directories at startup, records those that fail, and checks that they belong together.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::limits;
use jackdaw_quorum::DirectoryId;
use jackdaw_storage::{
    BufferBudget, LoadedLog, LogDir, LogDirOptions, OpenError, RecoveryProgress, cluster_id_of, map_budget,
    same_directory,
};
use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};

use crate::partition::bulk_io::Device;
use crate::partition::{DirHandle, Workers};
use crate::spawn::Supervisor;

/// A log directory that could not be opened. The others serve without it.
#[derive(Clone, Debug)]
pub(crate) struct FailedDir {
    /// As `log.dirs` names it.
    pub path: PathBuf,
    /// Why.
    pub reason: String,
}

/// Why none of them is used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DirsError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("{} and {} in log.dirs are the same directory: list it once", first.display(), second.display())]
    Same { first: PathBuf, second: PathBuf },
    #[error(
        "{} has the metadata of cluster {cluster_id}, but no directory in log.dirs has a meta.properties: mount the disks, or \
         correct log.dirs. If they are lost, start with CLUSTER_ID={cluster_id} in the environment, and \
         recreate the topics that stay offline",
        metadata.display()
    )]
    AllNew { metadata: PathBuf, cluster_id: String },
    #[error(transparent)]
    Thread(#[from] std::io::Error),
}

/// What became of `log.dirs`.
pub(crate) struct Opened {
    pub(crate) dir_handles: Vec<Arc<DirHandle>>,
    pub(crate) failed: Vec<FailedDir>,
    /// One of those that failed holds the metadata of Apache Kafka: the others may be Kafka's too.
    pub(crate) has_kafkas: bool,
    pub(crate) cluster_id: String,
}

/// Opens the directories in parallel. A fresh directory joins the cluster of the others.
///
/// # Errors
/// A mistake rather than a failure: a directory named twice, in use by another broker, of another cluster or node. Or no
/// directory can be opened at all.
pub(crate) fn open(config: &Config, clock: &Arc<Clock>, supervisor: &Arc<Supervisor>) -> Result<Opened, DirsError> {
    if let Some((first, second)) = same_directory(&config.log_dirs) {
        return Err(DirsError::Same { first, second });
    }
    // Taken for a failed disk, it would let the other directories begin a new cluster.
    if let Some(path) = config.log_dirs.iter().find(|dir| jackdaw_storage::has_unfinished_restore(dir)) {
        return Err(OpenError::UnfinishedImport { path: path.clone() }.into());
    }
    let mut cluster_id = config.cluster_id.clone().or_else(|| known_cluster(&config.log_dirs));
    // Before a new cluster id is written into them.
    if cluster_id.is_none()
        && config.log_dirs.iter().all(|dir| cluster_id_of(dir).is_ok())
        && let Some(metadata) = config.metadata_log_dir.clone()
        && let Some(cluster_id) = jackdaw_quorum::stored_cluster_id(&super::quorum::folder(&metadata))
    {
        return Err(DirsError::AllNew { metadata, cluster_id });
    }
    let workers = Workers::start(supervisor)?;
    let (mut dir_handles, mut failed, mut mistake) = (Vec::with_capacity(config.log_dirs.len()), Vec::new(), None);
    let (mut devices, burst_bytes) =
        (HashMap::new(), config.memory.unflushed_bytes / config.log_dirs.len().max(1) as u64);
    for (path, opened) in open_all(config, clock, &mut cluster_id) {
        match opened {
            Ok(dir) => {
                let new_device = || Device::new(clock.clone(), burst_bytes, config.log_io_pacing_enable);
                let device = devices.entry(dir.device()).or_insert_with(new_device).clone();
                dir_handles.push(DirHandle::start(
                    Arc::new(dir),
                    device,
                    clock.clone(),
                    workers.clone(),
                    supervisor.clone(),
                )?);
            }
            Err(error) if is_mistake(&error) => mistake = mistake.or(Some(error)),
            Err(error) => failed.push((path, error)),
        }
    }
    if let Some(error) = mistake {
        close(&dir_handles); // as cleanly as they were found
        return Err(error.into());
    }
    if dir_handles.is_empty()
        && let Some((_, error)) = failed.pop()
    {
        return Err(error.into());
    }
    let has_kafkas = failed.iter().any(|(_, error)| matches!(error, OpenError::KafkasMetadata { .. }));
    let report = |(path, error): (&PathBuf, OpenError)| {
        tracing::error!(dir = %path.display(), %error, "cannot open a log directory: its partitions are offline");
        FailedDir { path: path.clone(), reason: error.to_string() }
    };
    let failed = failed.into_iter().map(report).collect();
    Ok(Opened { dir_handles, failed, has_kafkas, cluster_id: cluster_id.unwrap_or_default() })
}

/// Returns the results in the order of `log.dirs`. Fresh directories are opened last, and not at all after a mistake, because
/// opening one writes the node id and the cluster id into it.
fn open_all<'a>(
    config: &'a Config,
    clock: &Arc<Clock>,
    cluster_id: &mut Option<String>,
) -> Vec<(&'a PathBuf, Result<LogDir, OpenError>)> {
    let is_fresh = |path: &&PathBuf| matches!(cluster_id_of(path), Ok(None));
    let (mut fresh, mut next): (Vec<_>, Vec<_>) = config.log_dirs.iter().partition(is_fresh);
    let mut results = Vec::with_capacity(config.log_dirs.len());
    let shared = options(config);
    loop {
        let options = LogDirOptions { cluster_id: cluster_id.clone(), ..shared.clone() };
        results.extend(in_parallel(&next, |path| (*path, open_one(path, options.clone(), config, clock))));
        if cluster_id.is_none() {
            *cluster_id = results.iter().find_map(|(_, dir)| Some(dir.as_ref().ok()?.cluster_id().to_owned()));
        }
        if fresh.is_empty() || results.iter().any(|(_, dir)| dir.as_ref().is_err_and(is_mistake)) {
            break;
        }
        // The first directory of a new cluster generates its id.
        let count = if cluster_id.is_some() { fresh.len() } else { 1 };
        next = fresh.drain(..count).collect();
    }
    results.sort_by_key(|(path, _)| config.log_dirs.iter().position(|listed| listed == *path));
    results
}

/// Runs `work` for each directory on its own thread, and returns the results in the same order.
pub(crate) fn in_parallel<D: Sync, T: Send>(dirs: &[D], work: impl Fn(&D) -> T + Sync) -> Vec<T> {
    let Some((first, others)) = dirs.split_first() else { return Vec::new() };
    std::thread::scope(|scope| {
        let work = &work;
        let spawn =
            |dir| (dir, std::thread::Builder::new().name("log-dir".into()).spawn_scoped(scope, move || work(dir)));
        let threads: Vec<_> = others.iter().map(spawn).collect();
        let mut results = vec![work(first)];
        for (dir, thread) in threads {
            results.push(match thread {
                Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                // Without a thread it only takes longer.
                Err(_) => work(dir),
            });
        }
        results
    })
}

fn open_one(path: &Path, options: LogDirOptions, config: &Config, clock: &Arc<Clock>) -> Result<LogDir, OpenError> {
    let defaults = config.topic_defaults.log();
    let report = RecoveryReport::new(clock);
    #[cfg(test)]
    let options = tests::with_injected_faults(path, options);
    LogDir::open(path, options, &|_| defaults.clone(), &|progress| report.note(path, &progress))
}

/// How each directory is opened. Clones share the budget of the tail buffers.
fn options(config: &Config) -> LogDirOptions {
    LogDirOptions {
        recovery_threads: config.num_recovery_threads_per_data_dir,
        journal_bytes: config.log_journal_max_bytes as u64,
        buffer_budget: (config.log_journal_max_bytes > 0).then(|| BufferBudget::new(config.log_journal_buffer_bytes)),
        map_budget: map_budget(config.log_dirs.len()),
        descriptor_budget: open_files_max() / 2 / config.log_dirs.len().max(1),
        ..LogDirOptions::new(config.node_id)
    }
}

/// What the process may have open. Connections need their part.
fn open_files_max() -> usize {
    let limit = getrlimit(Resource::Nofile).current;
    limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
}

/// Stops the sync threads and closes the log directories cleanly, in parallel.
pub(crate) fn close(dir_handles: &[Arc<DirHandle>]) {
    in_parallel(dir_handles, |handle| {
        handle.stop();
        if let Err(error) = handle.dir().close() {
            tracing::error!(dir = %handle.dir().path().display(), %error, "cannot close the log directory cleanly; it will be recovered at the next startup");
        }
    });
}

/// Of the first directory that has one. A directory that cannot be read is reported when it is opened.
pub(crate) fn known_cluster(dirs: &[PathBuf]) -> Option<String> {
    dirs.iter().find_map(|dir| cluster_id_of(dir).ok().flatten())
}

/// Whether any of them can be read. A node that can read none would take itself for new, and wait for the others to say so in vain.
///
/// # Errors
/// None can: why the first of them cannot.
pub(crate) fn check_any_is_readable(dirs: &[PathBuf]) -> Result<(), OpenError> {
    let mut unread = None;
    for dir in dirs {
        match cluster_id_of(dir) {
            Ok(_) => return Ok(()),
            Err(error) => unread = unread.or(Some(error)),
        }
    }
    unread.map_or(Ok(()), Err)
}

/// The id of the directory that `folder` is in, if both are new: a quorum's folder that was lost must not be taken for the same.
pub(crate) fn fresh_id(dirs: &[Arc<LogDir>], folder: &Path) -> Option<DirectoryId> {
    let dir = dirs.iter().find(|dir| Some(dir.path()) == folder.parent())?;
    dir.is_fresh().then(|| DirectoryId(dir.directory_id()))
}

/// Serving without the directory would hide what is wrong with the configuration.
fn is_mistake(error: &OpenError) -> bool {
    matches!(error, OpenError::Locked { .. } | OpenError::OtherCluster { .. } | OpenError::OtherNode { .. })
}

/// Syncs what the last run had not, while requests are served.
pub(crate) fn finish_recovery(handle: &DirHandle) {
    if let Err(error) = handle.dir().finish_recovery() {
        tracing::warn!(dir = %handle.dir().path().display(), %error, "cannot fsync the recovered logs");
    }
}

/// Tells what a recovery cut, and, every few seconds, how far it has come.
pub(crate) struct RecoveryReport<'a> {
    clock: &'a Clock,
    started: Duration,
    told: Mutex<Duration>,
}

impl<'a> RecoveryReport<'a> {
    pub(crate) fn new(clock: &'a Clock) -> RecoveryReport<'a> {
        let now = clock.monotonic();
        RecoveryReport { clock, started: now, told: Mutex::new(now) }
    }

    pub(crate) fn note(&self, dir: &Path, progress: &RecoveryProgress) {
        let RecoveryProgress { loaded, total, bytes_done, bytes_total, log } = progress;
        if let Some(LoadedLog { topic, partition, checked_bytes, cut_bytes }) = log {
            if *cut_bytes > 0 {
                tracing::warn!(%topic, partition, cut_bytes, "recovery: truncating an incomplete write left by an unclean shutdown");
            }
            tracing::debug!(%topic, partition, loaded, total, checked_bytes, "log loaded");
        }
        let now = self.clock.monotonic();
        let is_last = loaded == total && now - self.started >= limits::RECOVERY_REPORT;
        {
            let mut told = self.told.lock();
            if now - *told < limits::RECOVERY_REPORT && !is_last {
                return;
            }
            *told = now;
        }
        let mib = |bytes: u64| bytes >> 20;
        let seconds_left = seconds_left(now - self.started, *bytes_done, *bytes_total);
        tracing::info!(
            dir = %dir.display(),
            partitions = format!("{loaded} of {total}"),
            mib_checked = format!("{} of {}", mib(*bytes_done), mib(*bytes_total)),
            percent = share(*bytes_done, *bytes_total),
            seconds_left,
            "loading the logs"
        );
    }
}

fn share(done: u64, total: u64) -> u64 {
    (done * 100).checked_div(total).unwrap_or(100).min(100)
}

/// At the pace so far.
fn seconds_left(elapsed: Duration, done: u64, total: u64) -> u64 {
    let left = total.saturating_sub(done) as f64;
    (elapsed.as_secs_f64() * left / done.max(1) as f64).ceil() as u64
}

#[cfg(test)]
pub(crate) mod tests;
