//! openraft's state machine, which applies committed commands to the application's [`Machine`], and stores its latest
//! snapshot.
//!
//! The state itself is in memory. At startup it is restored from the snapshot, and openraft replays the entries that
//! were committed since.

use std::io::{self, Cursor};
use std::sync::Arc;

use bytes::Bytes;
use openraft::storage::RaftStateMachine;
use openraft::{
    AnyError, Entry, EntryPayload, LogId, Membership, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError, StorageIOError, StoredMembership,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::disk::Disk;
use crate::disk_space::{DiskSpace, RETRY_PAUSE, is_out_of_space};
use crate::frame;
use crate::store::{Command, Peer, Reply, TypeConfig};

/// The position of an entry in the quorum's log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct At {
    /// The term of the leader that appended the entry.
    pub term: u64,
    /// The entry's index in the log. The indexes of commands have gaps, because some entries hold no command.
    pub index: u64,
}

impl At {
    pub(crate) fn of(id: &LogId<u64>) -> At {
        At { term: id.leader_id.term, index: id.index }
    }
}

/// The application's state machine. It must be deterministic: all members must reach the same state from the same
/// commands.
pub trait Machine: Send + 'static {
    /// Applies a committed command. This cannot fail: the reply reports a command that the application rejects.
    fn apply(&mut self, at: At, command: Command) -> Reply;
    /// Whether the state machine could read every command that it was given. If not, its node creates no snapshot, so
    /// that the command stays in the log for a later release, and does not lead.
    fn has_read_all(&self) -> bool {
        true
    }
    /// Returns a closure that serializes the current state. The closure runs on another thread while further commands
    /// are applied, so it should capture a cheap copy of the state, and do the work only when it is called.
    fn snapshot(&self) -> Box<dyn FnOnce() -> Vec<u8> + Send>;
    /// Replaces the state with that of a snapshot. The error describes why the bytes are invalid.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String>;
}

/// The name of the snapshot file in the quorum's directory.
pub(crate) const SNAPSHOT: &str = "quorum.snapshot";
/// The payload of the last frame of a snapshot file.
const END: &[u8] = b"end";

pub(crate) type Meta = SnapshotMeta<u64, Peer>;
type Stored<T> = Result<T, StorageError<u64>>;

/// A snapshot that was read from the disk. Snapshots are loaded on demand, because one in memory would be a second copy
/// of the state.
pub(crate) struct Loaded {
    pub(crate) meta: Meta,
    pub(crate) data: Bytes,
}

struct State<M> {
    machine: M,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, Peer>,
    /// The metadata of the snapshot on the disk.
    snapshot: Option<Meta>,
    /// Counts the snapshots that were built, so that two snapshots of the same entry get different ids.
    snapshots: u64,
}

/// The state machine of one member. Clones are handles to the same state.
pub struct StateMachine<M> {
    state: Arc<Mutex<State<M>>>,
    disk: Arc<dyn Disk>,
    /// Held while a snapshot is read or written, because openraft can build one while it installs another. The value is
    /// true after [`StateMachine::close`].
    saving: Arc<tokio::sync::Mutex<bool>>,
    applied: watch::Sender<At>,
    status: watch::Sender<SnapshotStatus>,
    space: Arc<DiskSpace>,
}

/// The status of the snapshot on the disk.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SnapshotStatus {
    /// The last entry that the snapshot covers.
    pub(crate) upto: Option<LogId<u64>>,
    /// Writing a newer snapshot has failed, and no further one will be written.
    pub(crate) failed: bool,
}

impl<M> Clone for StateMachine<M> {
    fn clone(&self) -> Self {
        let (state, disk, saving) = (Arc::clone(&self.state), Arc::clone(&self.disk), Arc::clone(&self.saving));
        let (applied, status, space) = (self.applied.clone(), self.status.clone(), Arc::clone(&self.space));
        StateMachine { state, disk, saving, applied, status, space }
    }
}

/// The first frame of a snapshot file. The frames with the application's state follow it.
#[derive(Serialize, Deserialize)]
struct Head {
    meta: Meta,
}

impl<M: Machine> StateMachine<M> {
    /// Creates the state machine, and restores the snapshot on the disk, if one exists.
    pub fn open(disk: Arc<dyn Disk>, machine: M, space: Arc<DiskSpace>) -> io::Result<StateMachine<M>> {
        let membership = StoredMembership::default();
        let mut state = State { machine, applied: None, membership, snapshot: None, snapshots: 0 };
        if let Some(bytes) = disk.load(SNAPSHOT)? {
            let wrong = |why| io::Error::other(format!("{SNAPSHOT}: {why}"));
            let (meta, data) = decode(&bytes).map_err(wrong)?;
            state.restore(meta, data).map_err(wrong)?;
        }
        let applied = watch::Sender::new(state.applied.as_ref().map(At::of).unwrap_or_default());
        let status = watch::Sender::new(SnapshotStatus { upto: state.applied, failed: false });
        Ok(StateMachine { state: Arc::new(Mutex::new(state)), disk, saving: Arc::default(), applied, status, space })
    }

    /// Watches the status of the snapshot on the disk.
    pub(crate) fn snapshot_status(&self) -> watch::Receiver<SnapshotStatus> {
        self.status.subscribe()
    }

    /// The last membership that was applied.
    pub(crate) fn membership(&self) -> Membership<u64, Peer> {
        self.state.lock().membership.membership().clone()
    }

    /// Reads the latest snapshot. If no file descriptor is available, returns a snapshot of the current state instead,
    /// because openraft would shut down on the error.
    pub(crate) async fn load(&self) -> io::Result<Option<Loaded>> {
        let (saving, disk) = (Arc::clone(&self.saving), Arc::clone(&self.disk));
        let _saving = saving.lock().await;
        if self.state.lock().snapshot.is_none() {
            return Ok(None);
        }
        let read = tokio::task::spawn_blocking(move || {
            let bytes = disk.load(SNAPSHOT)?.ok_or(io::ErrorKind::NotFound)?;
            let (meta, data) = decode(&bytes).map_err(|why| io::Error::other(format!("{SNAPSHOT}: {why}")))?;
            Ok(Some(Loaded { meta, data: data.into() }))
        });
        let read: io::Result<Option<Loaded>> = read.await.unwrap_or_else(|error| Err(io::Error::other(error)));
        match read {
            Err(error) if is_out_of_space(&error) => match self.snapshot_current().await? {
                Some((meta, data)) => Ok(Some(Loaded { meta, data: data.into() })),
                None => Err(error),
            },
            read => read,
        }
    }

    /// Serializes the current state, without storing it or blocking further commands. Returns `None` if the state
    /// machine could not read a command, because the snapshot would claim to cover that command.
    async fn snapshot_current(&self) -> io::Result<Option<(Meta, Vec<u8>)>> {
        let (meta, data) = {
            let mut state = self.state.lock();
            if !state.machine.has_read_all() {
                return Ok(None);
            }
            state.snapshots += 1;
            let last = state.applied.map_or("none".to_owned(), |id| format!("{}-{}", id.leader_id, id.index));
            let snapshot_id = format!("{last}-{}", state.snapshots);
            let meta = Meta { last_log_id: state.applied, last_membership: state.membership.clone(), snapshot_id };
            (meta, state.machine.snapshot())
        };
        Ok(Some((meta, tokio::task::spawn_blocking(data).await?)))
    }

    /// Watches the last entry that was applied.
    pub fn applied(&self) -> watch::Receiver<At> {
        self.applied.subscribe()
    }

    fn publish_applied(&self) {
        let applied = self.state.lock().applied.as_ref().map(At::of).unwrap_or_default();
        self.applied.send_if_modified(|known| std::mem::replace(known, applied) != applied);
    }

    /// Runs a closure on the application's state machine. No command is applied meanwhile.
    pub fn read<T>(&self, inspect: impl FnOnce(&M) -> T) -> T {
        inspect(&self.state.lock().machine)
    }

    /// Writes a snapshot unless a newer one is stored, and retries while the disk is full. `blocks_raft` means that
    /// openraft is blocked by this write. The node then reports its full disk and rejects requests, which would
    /// otherwise queue in memory.
    async fn save(&self, meta: &Meta, data: &[u8], blocks_raft: bool) -> Stored<()> {
        let mut has_warned = false;
        let bytes = Arc::new(encode(meta, data));
        let error = loop {
            match self.try_to_save(meta, &bytes).await {
                Ok(()) => {
                    if has_warned && blocks_raft {
                        self.space.report(None);
                    }
                    return Ok(());
                }
                Err(error) if is_out_of_space(&error) && !self.space.is_closed() => {
                    if blocks_raft {
                        self.space.report(Some(&error));
                    }
                    if !std::mem::replace(&mut has_warned, true) {
                        tracing::warn!(
                            %error,
                            "no disk space for a metadata snapshot; it is written when space is available"
                        );
                    }
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Err(error) => break error,
            }
        };
        self.status.send_modify(|status| status.failed = true);
        Err(StorageIOError::write_snapshot(Some(meta.signature()), AnyError::new(&error)).into())
    }

    /// Waits for a snapshot that is being written, and rejects later ones. openraft builds snapshots in a task that
    /// outlives its shutdown. That task must not replace the snapshot after a restarted node has loaded its state from
    /// this directory.
    pub(crate) async fn close(&self) {
        *self.saving.lock().await = true;
    }

    async fn try_to_save(&self, meta: &Meta, bytes: &Arc<Vec<u8>>) -> io::Result<()> {
        let saving = Arc::clone(&self.saving);
        let is_closed = saving.lock().await;
        if *is_closed {
            return Err(io::Error::other("the node has shut down"));
        }
        let known = self.state.lock().snapshot.as_ref().and_then(|known| known.last_log_id);
        // A newer snapshot may have been installed meanwhile, and must not be overwritten.
        if known > meta.last_log_id {
            return Ok(());
        }
        let (disk, bytes) = (Arc::clone(&self.disk), Arc::clone(bytes));
        let written = tokio::task::spawn_blocking(move || disk.replace(SNAPSHOT, &bytes)).await;
        written.unwrap_or_else(|error| Err(io::Error::other(error)))?;
        self.state.lock().snapshot = Some(meta.clone());
        self.status.send_modify(|status| status.upto = meta.last_log_id);
        Ok(())
    }
}

impl<M: Machine> State<M> {
    fn restore(&mut self, meta: Meta, data: Vec<u8>) -> Result<(), String> {
        self.machine.restore(&data)?;
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.snapshot = Some(meta);
        Ok(())
    }
}

fn encode(meta: &Meta, data: &[u8]) -> Vec<u8> {
    let head = serde_json::to_vec(&Head { meta: meta.clone() }).expect("ids, numbers and addresses");
    let mut bytes = Vec::with_capacity(head.len() + data.len() + 64);
    frame::encode(1, &head, &mut bytes);
    data.chunks(frame::PAYLOAD_MAX).for_each(|chunk| frame::encode(1, chunk, &mut bytes));
    // The end marker reveals a file that was truncated between two frames.
    frame::encode(1, END, &mut bytes);
    bytes
}

pub(crate) fn decode(bytes: &[u8]) -> Result<(Meta, Vec<u8>), String> {
    let scan = frame::scan(bytes).map_err(|corruption| format!("corrupt at byte {}", corruption.at))?;
    match &scan.frames[..] {
        [head, chunks @ .., end] if scan.intact == bytes.len() && end.payload == END => {
            let head: Head = serde_json::from_slice(head.payload).map_err(|error| error.to_string())?;
            let chunks: Vec<&[u8]> = chunks.iter().map(|chunk| chunk.payload).collect();
            Ok((head.meta, chunks.concat()))
        }
        _ => Err(format!("corrupt at byte {}", scan.intact)),
    }
}

impl<M: Machine> RaftSnapshotBuilder<TypeConfig> for StateMachine<M> {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<TypeConfig>> {
        let (meta, data) = loop {
            let now = self.snapshot_current().await;
            if let Some(now) = now.map_err(|error| StorageIOError::read_state_machine(AnyError::new(&error)))? {
                break now;
            }
            if self.space.is_closed() {
                let why = AnyError::error("this node cannot read all committed entries");
                return Err(StorageIOError::read_state_machine(why).into());
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        };
        self.save(&meta, &data, false).await?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(data)) })
    }
}

impl<M: Machine> RaftStateMachine<TypeConfig> for StateMachine<M> {
    type SnapshotBuilder = StateMachine<M>;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, Peer>)> {
        let state = self.state.lock();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<Reply>>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut state = self.state.lock();
        let mut replies = Vec::new();
        for entry in entries {
            state.applied = Some(entry.log_id);
            replies.push(match entry.payload {
                EntryPayload::Blank => Reply::default(),
                EntryPayload::Normal(command) => state.machine.apply(At::of(&entry.log_id), command),
                EntryPayload::Membership(membership) => {
                    state.membership = StoredMembership::new(Some(entry.log_id), membership);
                    Reply::default()
                }
            });
        }
        drop(state);
        self.publish_applied();
        Ok(replies)
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine<M> {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::new(Cursor::new(Vec::new())))
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        let data = snapshot.into_inner();
        self.save(meta, &data, true).await?;
        let taken = self.state.lock().restore(meta.clone(), data);
        taken.map_err(|why| StorageIOError::read_snapshot(Some(meta.signature()), AnyError::error(why)))?;
        self.publish_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<TypeConfig>>> {
        let loaded = self.load().await;
        let loaded = loaded.map_err(|error| StorageIOError::read_snapshot(None, AnyError::new(&error)))?;
        Ok(loaded.map(|Loaded { meta, data }| Snapshot { meta, snapshot: Box::new(Cursor::new(data.into())) }))
    }
}
