//! Partitions on their way to another log directory (AlterReplicaLogDirs, KIP-113).
//!
//! One thread for each directory that something moves into: a slow disk holds up the moves into it and no others. It
//! copies a little of each of its moves in turn, no faster than `replica.alter.log.dirs.io.max.bytes.per.second`, and lets a
//! copy that has caught up take over. Moves that a stop or a crash interrupts begin again at the next start.
//!
//! The metadata names both [copies](super::copy_ids) before the new one may take over, and afterwards the one that is in use.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::copy_ids::Copies;
use jackdaw_broker_core::metadata::names;
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{FutureLog, Log, StorageError};
use parking_lot::{Condvar, Mutex};
use uuid::Uuid;

use super::hosting::Hosting;
use super::registry::FindError;
use crate::partition::{DirHandle, Partition};
use crate::spawn::OnFailure;

/// The time between two checks of whether a move's source still hangs, or the controller has recorded its copy.
const RECORD_PAUSE: Duration = Duration::from_millis(50);

/// The longest `TOPIC-PARTITION` that fits into a file name with the suffix of a copy: a dot, an id and `-future`.
const MAX_MOVABLE_NAME: usize = 255 - (1 + 32 + "-future".len());

/// Why a partition is not moved.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MoveError {
    #[error("the partition does not exist")]
    UnknownPartition,
    #[error("the partition is offline")]
    Offline,
    #[error("{} is not one of this broker's log directories", .0.display())]
    UnknownDir(PathBuf),
    #[error("log directory {} is offline", .0.display())]
    DirOffline(PathBuf),
    #[error("log directory {} is cordoned", .0.display())]
    Cordoned(PathBuf),
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// A partition that is being moved, as DescribeLogDirs shows it.
#[derive(Clone, Debug)]
pub(crate) struct FutureReplica {
    pub topic: Arc<str>,
    pub partition: i32,
    pub size_bytes: u64,
    /// Offsets that the copy lacks.
    pub lag: i64,
}

/// All moves of this broker.
#[derive(Default)]
pub(super) struct Moves {
    state: Mutex<State>,
    wake: Condvar,
    /// Held while a move starts or takes over, which waits for the disks. Taken before `Hosting::queues`.
    switching: Mutex<()>,
}

#[derive(Default)]
struct State {
    moves: Vec<Arc<Move>>,
    /// What moved logs left behind: readable until nobody can be reading it any more.
    left: Vec<Left>,
    /// Directories with a thread, by index.
    busy: Vec<usize>,
    threads: Vec<JoinHandle<()>>,
    /// Where partitions that do not exist yet shall be made, by index of the directory.
    wishes: HashMap<TopicPartition, usize>,
    stopping: bool,
}

struct Move {
    partition: Arc<Partition>,
    dir: usize,
    /// None once it ended.
    future: Mutex<Option<Arc<FutureLog>>>,
    /// The copy ids of the source and of the target.
    ids: [i64; 2],
    stage: Mutex<Stage>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Copying,
    /// The metadata names both copies, or will.
    Announced,
    Ended,
}

struct Left {
    dir: usize,
    handle: Arc<DirHandle>,
    log: Arc<Log>,
    since: Duration,
}

impl Moves {
    /// Lets the moves check whether their copies are recorded.
    pub(super) fn wake(&self) {
        self.wake.notify_all();
    }

    /// Takes the directory that somebody wished this partition into.
    pub(super) fn take_wish(&self, topic: &str, partition: i32) -> Option<usize> {
        let mut state = self.state.lock();
        if state.wishes.is_empty() {
            return None;
        }
        state.wishes.remove(&TopicPartition::new(topic, partition))
    }

    fn wish(&self, topic: &str, partition: i32, dir: usize) {
        // No topic can ever have this name, and the limit below counts entries, not bytes.
        if topic.len() > names::MAX_NAME_LENGTH {
            return;
        }
        let mut state = self.state.lock();
        let key = TopicPartition::new(topic, partition);
        if state.wishes.len() < limits::REMEMBERED_LOG_DIRS || state.wishes.contains_key(&key) {
            state.wishes.insert(key, dir);
        }
    }
}

impl Move {
    fn partition_id(&self) -> (Uuid, i32) {
        (self.partition.topic_id(), self.partition.index())
    }

    fn is_of(&self, partition: &Arc<Partition>) -> bool {
        Arc::ptr_eq(&self.partition, partition)
    }

    fn cancel(&self) {
        let Some(future) = self.future.lock().take() else { return };
        let (topic, partition) = (self.partition.topic(), self.partition.index());
        match future.cancel() {
            Ok(()) => tracing::info!(%topic, partition, "cancelled the move to another log directory"),
            Err(error) => {
                tracing::warn!(%topic, partition, %error, "cannot delete the copy of a cancelled move; it remains until the next startup");
            }
        }
    }
}

impl Hosting {
    /// Begins to move a partition to the log directory of that path; one that is there already stays, and a move of it
    /// elsewhere ends. Waits for the disk, but not for the move.
    ///
    /// # Errors
    /// It does not begin. For a partition that does not exist the directory is remembered.
    pub(super) fn move_partition(self: &Arc<Self>, topic: &str, index: i32, path: &str) -> Result<(), MoveError> {
        // First, as in Kafka: no other directory would help.
        let name = format!("{topic}-{index}");
        if name.len() > MAX_MOVABLE_NAME {
            return Err(StorageError::BadName { name }.into());
        }
        let dir = self.dir_of_path(path)?;
        if self.is_cordoned(dir) {
            return Err(MoveError::Cordoned(path.into()));
        }
        // If the partition is deleted meanwhile, `step` ends the move.
        let _switching = self.moves.switching.lock();
        let partition = match self.find(topic, index) {
            Ok(partition) => partition,
            Err(FindError::Offline) => return Err(MoveError::Offline),
            Err(FindError::UnknownTopic | FindError::UnknownPartition | FindError::Elsewhere) => {
                self.moves.wish(topic, index, dir);
                return Err(MoveError::UnknownPartition);
            }
        };
        let is_there = Arc::ptr_eq(&partition.dir_handle(), &self.dirs[dir]);
        let running = self.moves.state.lock().moves.iter().find(|running| running.is_of(&partition)).cloned();
        if let Some(running) = running {
            if running.dir == dir {
                return Ok(()); // it is on its way there
            }
            self.end_move(&running);
        }
        if is_there {
            return Ok(());
        }
        self.remove_left(|left| {
            Arc::ptr_eq(&left.handle, &self.dirs[dir]) && (left.log.topic(), left.log.partition()) == (topic, index)
        });
        let id = (partition.topic_id(), index);
        let source = self.copy_id(id).map_or_else(|| partition.log().read_copy_id(), Ok)?;
        self.copy_ids.note_id(source);
        let ids = [source, self.new_copy_id(&self.registry.load().image, id)];
        let future = Mutex::new(Some(self.begin_copy(dir, &partition, ids[1])?));
        tracing::info!(topic, partition = index, to = path, "started the move to another log directory");
        let running = Arc::new(Move { partition, dir, future, ids, stage: Mutex::new(Stage::Copying) });
        self.moves.state.lock().moves.push(running);
        self.start_mover(dir);
        Ok(())
    }

    fn begin_copy(&self, dir: usize, partition: &Partition, copy_id: i64) -> Result<Arc<FutureLog>, StorageError> {
        let future = self.dirs[dir].dir().begin_move(&partition.log())?;
        // The next startup removes a copy that cannot be cancelled.
        future.write_copy_id(copy_id).inspect_err(|_| drop(future.cancel()))?;
        Ok(Arc::new(future))
    }

    /// Goes on with the moves that were interrupted when the broker stopped.
    pub(super) fn resume_moves(self: &Arc<Self>) {
        for handle in &self.dirs {
            for (topic, partition) in handle.dir().interrupted_moves() {
                let path = absolute(handle.dir().path());
                if let Err(error) = self.move_partition(topic, *partition, &path.to_string_lossy()) {
                    tracing::warn!(topic, partition, to = %path.display(), %error, "cannot resume an interrupted move to another log directory");
                }
            }
        }
    }

    /// What moves into the `dir`-th log directory.
    pub(super) fn futures_in(&self, dir: usize) -> Vec<FutureReplica> {
        let moves = self.moves.state.lock().moves.clone();
        let describe = |running: &Arc<Move>| {
            let future = running.future.lock().clone()?;
            let (topic, partition) = (running.partition.topic().clone(), running.partition.index());
            Some(FutureReplica { topic, partition, size_bytes: future.size_bytes(), lag: future.lag() })
        };
        moves.iter().filter(|running| running.dir == dir).filter_map(describe).collect()
    }

    /// Ends all threads. Moves are left as they are.
    pub(super) fn stop_moves(&self) {
        let threads = {
            let mut state = self.moves.state.lock();
            state.stopping = true;
            std::mem::take(&mut state.threads)
        };
        self.moves.wake.notify_all();
        for thread in threads {
            // Had it panicked, the panic hook has told.
            let _ = thread.join();
        }
        self.remove_left(|_| true);
    }

    /// The directory with that path, which must be written as DescribeLogDirs shows it, as in Kafka.
    fn dir_of_path(&self, path: &str) -> Result<usize, MoveError> {
        let is_it = |dir: &Path| absolute(dir).as_os_str() == path;
        if self.failed_dirs.iter().any(|failed| is_it(&failed.path)) {
            return Err(MoveError::DirOffline(path.into()));
        }
        let dir = self.dirs.iter().position(|handle| is_it(handle.dir().path()));
        let dir = dir.ok_or_else(|| MoveError::UnknownDir(path.into()))?;
        if self.dirs[dir].dir().is_online() { Ok(dir) } else { Err(MoveError::DirOffline(path.into())) }
    }

    /// Gives a move up, if it has not ended.
    fn end_move(&self, ended: &Arc<Move>) {
        // First, because the next move of the partition may follow at once.
        self.record_outcome(ended, ended.ids[0]);
        self.moves.state.lock().moves.retain(|running| !Arc::ptr_eq(running, ended));
        ended.cancel();
    }

    fn start_mover(self: &Arc<Self>, dir: usize) {
        let mut state = self.moves.state.lock();
        self.moves.wake.notify_all();
        if state.stopping || state.busy.contains(&dir) {
            return;
        }
        let hosting = self.clone();
        let run = self.supervisor.supervise_thread("log-mover", OnFailure::StayStopped, move || hosting.run_mover(dir));
        match std::thread::Builder::new().name("mover".into()).spawn(run) {
            Ok(thread) => {
                state.busy.push(dir);
                state.threads.retain(|thread| !thread.is_finished());
                state.threads.push(thread);
            }
            Err(error) => {
                tracing::error!(%error, "cannot start the thread for moves between log directories; retrying when the next move is requested")
            }
        }
    }

    fn run_mover(self: Arc<Self>, dir: usize) {
        while let Some(moves) = self.next_moves(dir) {
            let copied: usize = moves.iter().map(|running| self.step(running)).sum();
            let is_waiting = |running: &Arc<Move>| running.future.lock().is_some() && !self.may_take_over(running);
            if copied == 0 && !moves.is_empty() && moves.iter().all(is_waiting) {
                self.moves.wake.wait_for(&mut self.moves.state.lock(), RECORD_PAUSE);
            }
            self.remove_left(|left| {
                left.dir == dir && self.clock.monotonic() - left.since >= limits::MOVED_LOG_READABLE
            });
            self.throttle(copied, moves);
        }
    }

    /// The moves into a directory; waits while there is only something to be removed later. `None` if the thread must
    /// end.
    fn next_moves(&self, dir: usize) -> Option<Vec<Arc<Move>>> {
        let mut state = self.moves.state.lock();
        loop {
            let moves: Vec<_> = state.moves.iter().filter(|running| running.dir == dir).cloned().collect();
            let has_left = state.left.iter().any(|left| left.dir == dir);
            if state.stopping || (moves.is_empty() && !has_left) {
                state.busy.retain(|&busy| busy != dir);
                return None;
            }
            if !moves.is_empty() {
                return Some(moves);
            }
            if self.moves.wake.wait_for(&mut state, limits::MOVED_LOG_READABLE).timed_out() {
                return Some(Vec::new());
            }
        }
    }

    /// Copies some of a partition, or ends its move. Returns how many bytes were copied.
    fn step(&self, running: &Arc<Move>) -> usize {
        // Not under the locks: the disk may be slow, and others ask how far it is, or have to learn who leads what.
        let Some(future) = running.future.lock().clone() else { return 0 };
        let chunk = self.move_rate().min(limits::MOVE_CHUNK_BYTES);
        let copied = match future.copy(chunk) {
            Ok(copied) if copied > 0 && !future.is_close(chunk as u64) => return copied,
            copied => copied.and_then(|copied| future.sync().map(|()| copied)),
        };
        let copied = match copied {
            Ok(copied) => copied,
            Err(error) => {
                self.fail(running, future, &error);
                return 0;
            }
        };
        self.announce(running);
        if self.may_take_over(running) {
            self.switch(running, future);
        } else if !self.is_hosted(running) {
            self.end_move(running);
        }
        copied
    }

    /// A partition leaves the registry before its log is deleted.
    fn is_hosted(&self, running: &Move) -> bool {
        self.find(running.partition.topic(), running.partition.index()).is_ok_and(|hosted| running.is_of(&hosted))
    }

    /// Requests an entry that names both copies, once.
    fn announce(&self, running: &Move) {
        let (mut stage, [id, next]) = (running.stage.lock(), running.ids);
        if *stage == Stage::Copying && self.is_hosted(running) {
            *stage = Stage::Announced;
            self.copy_ids.request(running.partition_id(), Copies::new(id, Some(next)));
        }
    }

    /// Whether that entry is recorded, and the source does not hang, which would delay every other move.
    fn may_take_over(&self, running: &Move) -> bool {
        let from = running.partition.dir_handle();
        *running.stage.lock() == Stage::Announced
            && !self.copy_ids.is_awaited(running.partition_id())
            && !(from.health.is_hung() && from.dir().is_online())
    }

    /// Requests an entry that names only the copy which stays in use, unless the move has ended before.
    fn record_outcome(&self, running: &Move, copy_id: i64) {
        let mut stage = running.stage.lock();
        // Not for a replica that was removed: it may have returned with another copy.
        if std::mem::replace(&mut *stage, Stage::Ended) == Stage::Announced && self.is_hosted(running) {
            self.copy_ids.request(running.partition_id(), Copies::of(copy_id));
        }
    }

    /// Lets the copy take over, unless the move was given up meanwhile.
    fn switch(&self, running: &Arc<Move>, future: Arc<FutureLog>) {
        let _switching = self.moves.switching.lock();
        if !self.is_hosted(running) || running.future.lock().is_none() {
            return self.end_move(running);
        }
        if let Err(error) = self.take_over(running, &future) {
            return self.fail(running, future, &error);
        }
        running.future.lock().take();
        self.end_move(running);
    }

    fn take_over(&self, running: &Move, future: &FutureLog) -> Result<(), StorageError> {
        let (partition, to) = (&running.partition, &self.dirs[running.dir]);
        let (from, old) = (partition.dir_handle(), partition.log().clone());
        let from_dir = self.dir_of(partition);
        future.take_over(|log| {
            // Before the move can be seen, so that a shutdown waits for the entry.
            self.record_outcome(running, running.ids[1]);
            partition.move_to(log.clone(), to.clone());
        })?;
        partition.resume_syncs();
        {
            let mut queues = self.queues.lock();
            queues.loads[from_dir] -= 1;
            queues.loads[running.dir] += 1;
            // A concurrent publication may have given new settings only to the old log.
            partition.update_config(partition.topic_config());
        }
        // The last of it was copied and not synced, and nobody may write any more.
        partition.sync_soon();
        let left = Left { dir: running.dir, handle: from.clone(), log: old.clone(), since: self.clock.monotonic() };
        self.moves.state.lock().left.push(left);
        tracing::info!(
            topic = %partition.topic(), partition = partition.index(), from = %from.dir().path().display(),
            to = %to.dir().path().display(), "moved to another log directory"
        );
        // The old directory's checkpoint may say more of the log than the new one holds of the next that is moved there.
        if let Err(error) = to.dir().checkpoint() {
            tracing::warn!(dir = %to.dir().path().display(), %error, "cannot write the checkpoint");
        }
        Ok(())
    }

    fn fail(&self, running: &Arc<Move>, future: Arc<FutureLog>, error: &StorageError) {
        if matches!(error, StorageError::Truncated { .. }) && self.begin_anew(running, future) {
            return;
        }
        if !matches!(error, StorageError::Deleted { .. }) {
            let (topic, partition) = (running.partition.topic(), running.partition.index());
            let to = self.dirs[running.dir].dir().path().display();
            tracing::error!(%topic, partition, %to, %error, "move to another log directory failed; the partition stays in its current directory");
        }
        self.end_move(running);
    }

    /// A follower's log was cut where it parts from the leader's, and the copy holds what was cut: the move begins again. Not
    /// if it was given up meanwhile.
    fn begin_anew(&self, running: &Move, old: Arc<FutureLog>) -> bool {
        let mut future = running.future.lock();
        if future.take().is_none() {
            return false;
        }
        if let Err(error) = old.cancel() {
            let (topic, partition) = (running.partition.topic(), running.partition.index());
            tracing::warn!(%topic, partition, %error, "cannot delete an obsolete copy of a partition; it remains until the next startup");
        }
        drop(old);
        *future = self.begin_copy(running.dir, &running.partition, running.ids[1]).ok();
        future.is_some()
    }

    /// Prepares the deletion of partitions that have left the registry: waits for a move that is taking over, and deletes
    /// the old logs of finished moves, because a topic of the same name may come next. Later steps end their moves.
    pub(super) fn end_moves_of(&self, partitions: &[Arc<Partition>]) {
        let moves = self.moves.state.lock().moves.clone();
        let moving: HashSet<_> = moves.iter().map(|running| Arc::as_ptr(&running.partition)).collect();
        if partitions.iter().any(|partition| moving.contains(&Arc::as_ptr(partition))) {
            drop(self.moves.switching.lock());
        }
        self.remove_left(|Left { log, .. }| {
            partitions.iter().any(|gone| (&**gone.topic(), gone.index()) == (log.topic(), log.partition()))
        });
    }

    /// Deletes what moved logs have left, where `due` says so.
    fn remove_left(&self, due: impl Fn(&Left) -> bool) {
        let due: Vec<Left> = {
            let mut state = self.moves.state.lock();
            let (due, keep) = std::mem::take(&mut state.left).into_iter().partition(|left| due(left));
            state.left = keep;
            due
        };
        for left in due {
            let dir = left.handle.dir();
            if let Err(error) = dir.discard(std::slice::from_ref(&left.log), Reason::Moved) {
                let (topic, partition) = (left.log.topic(), left.log.partition());
                let dir = dir.path().display();
                tracing::warn!(topic, partition, %dir, %error, "cannot delete the old files of a moved partition; they remain until the next startup");
            } else if let Err(error) = dir.checkpoint() {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot write the checkpoint");
            }
        }
    }

    /// `replica.alter.log.dirs.io.max.bytes.per.second`
    fn move_rate(&self) -> usize {
        self.config.load().replica_alter_log_dirs_io_max_bytes_per_second.max(1)
    }

    /// Waits as long as the bytes just copied are to take, at a rate that may change meanwhile. A move whose entry is recorded meanwhile
    /// takes over at once, because until then a startup needs both of its disks.
    fn throttle(&self, mut copied: usize, mut moves: Vec<Arc<Move>>) {
        let started = self.clock.monotonic();
        loop {
            copied +=
                moves.extract_if(.., |running| self.may_take_over(running)).map(|it| self.step(&it)).sum::<usize>();
            let until = started + Duration::from_secs_f64(copied as f64 / self.move_rate() as f64);
            let wait = until.checked_sub(self.clock.monotonic()).filter(|wait| *wait > limits::MOVE_PAUSE_MIN);
            moves.retain(|running| *running.stage.lock() == Stage::Announced);
            let longest = if moves.is_empty() { Duration::from_secs(1) } else { RECORD_PAUSE };
            let mut state = self.moves.state.lock();
            let Some(wait) = wait.filter(|_| !state.stopping) else { return };
            self.moves.wake.wait_for(&mut state, wait.min(longest));
        }
    }
}

/// As DescribeLogDirs shows it.
pub(crate) fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

#[cfg(test)]
mod tests;
