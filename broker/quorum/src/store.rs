//! openraft's log storage, on top of the journal.
//!
//! The journal records each change in order: entries, votes, truncations, purges, and the commit index. Replaying it
//! restores the state in memory. A purge rewrites the journal if most of its records are obsolete.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{self, Cursor};
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{
    AnyError, Entry, EntryPayload, LogId, LogState, Membership, OptionalSend, RaftLogReader, StorageError,
    StorageIOError, Vote,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};

use crate::clock::Runtime;
use crate::directory::DirectoryId;
use crate::disk::Disk;
use crate::disk_space::{DiskSpace, is_out_of_space};
use crate::frame::PAYLOAD_MAX;
use crate::journal::{Journal, JournalError};
use crate::machine::{At, SnapshotStatus};
use crate::writer::Done;

/// A change that the application proposes. The quorum treats the text as opaque.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command(pub String);

/// The application's result of applying a command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reply(pub String);

/// The address and the directory id of a member, as stored in membership entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The `host:port` of the member's controller listener.
    pub address: String,
    /// The id of the member's quorum directory, if it is known. A member that returns with another id has lost its vote
    /// and its log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<DirectoryId>,
}

openraft::declare_raft_types!(
    /// The types of the metadata quorum.
    pub TypeConfig:
        D = Command,
        R = Reply,
        NodeId = u64,
        Node = Peer,
        Entry = Entry<TypeConfig>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = Runtime,
);

/// The name of the journal file in the quorum's directory.
pub(crate) const JOURNAL: &str = "quorum.journal";
/// A journal of fewer bytes is never rewritten.
const REWRITE_MIN: usize = 1 << 20;

/// The bytes of disk space that a leader reserves in addition to a command, for votes and membership changes.
const MARGIN: u64 = 64 << 10;

/// One change of the log's state, as stored in the journal.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Record {
    Entry(Entry<TypeConfig>),
    Vote(Vote<u64>),
    /// Removes the entries from this index on.
    Truncate(u64),
    /// Removes the entries up to and including this one.
    Purge(LogId<u64>),
    Committed(Option<LogId<u64>>),
}

#[derive(Debug, Default)]
struct State {
    entries: BTreeMap<u64, Entry<TypeConfig>>,
    /// The size in bytes of each entry's journal record, by log index.
    sizes: BTreeMap<u64, usize>,
    vote: Option<Vote<u64>>,
    purged: Option<LogId<u64>>,
    committed: Option<LogId<u64>>,
    /// The total size of all records in the journal, in bytes.
    written: usize,
    /// The total size of the records whose entries are still in the log, in bytes.
    live: usize,
}

impl State {
    fn apply(&mut self, record: Record, size: usize) {
        self.written += size;
        match record {
            Record::Entry(entry) => {
                let index = entry.log_id.index;
                self.drop_from(index);
                self.sizes.insert(index, size);
                self.entries.insert(index, entry);
                self.live += size;
            }
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Truncate(from) => self.drop_from(from),
            Record::Purge(upto) => {
                self.entries = self.entries.split_off(&(upto.index + 1));
                let kept = self.sizes.split_off(&(upto.index + 1));
                self.live -= self.sizes.values().sum::<usize>();
                self.sizes = kept;
                self.purged = self.purged.max(Some(upto));
            }
            Record::Committed(committed) => self.committed = committed,
        }
    }

    fn drop_from(&mut self, index: u64) {
        self.entries.split_off(&index);
        self.live -= self.sizes.split_off(&index).values().sum::<usize>();
    }

    /// The fewest journal records that restore this state.
    fn records(&self) -> Vec<Record> {
        let mut records: Vec<Record> = self.vote.map(Record::Vote).into_iter().collect();
        records.extend(self.purged.map(Record::Purge));
        records.extend(self.entries.values().cloned().map(Record::Entry));
        // Always the last record: corruption is detected only by the frames after it, and this is the only record that
        // is safe to lose.
        records.push(Record::Committed(self.committed));
        records
    }
}

struct Shared {
    journal: Journal,
    state: Mutex<State>,
    /// The status of the snapshot on the disk. It is unset if the log is used without a state machine.
    kept: OnceLock<watch::Receiver<SnapshotStatus>>,
}

/// The log of one member of the quorum. Clones are handles to the same log.
#[derive(Clone)]
pub struct Store {
    shared: Arc<Shared>,
}

type Result<T> = std::result::Result<T, StorageError<u64>>;

impl Store {
    /// Opens or creates the log on the disk.
    pub fn open(disk: &Arc<dyn Disk>) -> std::result::Result<Store, JournalError> {
        let path = Path::new(&disk.name()).join(JOURNAL);
        let (journal, payloads) = Journal::open(disk, JOURNAL)?;
        let mut state = State::default();
        for (number, payload) in payloads.iter().enumerate() {
            let record = serde_json::from_slice(payload).map_err(|error| JournalError::Unknown {
                path: path.clone(),
                number,
                error,
            })?;
            state.apply(record, payload.len());
        }
        Ok(Store { shared: Arc::new(Shared { journal, state: Mutex::new(state), kept: OnceLock::new() }) })
    }

    /// Makes each later purge wait until a snapshot on the disk covers the purged entries.
    pub(crate) fn purge_only_after_snapshot(&self, kept: watch::Receiver<SnapshotStatus>) {
        let _ = self.shared.kept.set(kept);
    }

    /// The tracker of whether the journal's disk is full.
    pub(crate) fn space(&self) -> &Arc<DiskSpace> {
        self.shared.journal.space()
    }

    /// Reserves disk space for a command of this many bytes, and for the quorum's own small records.
    pub(crate) async fn reserve(&self, command: usize) -> io::Result<()> {
        let (done, reserved) = done();
        self.shared.journal.reserve(2 * command as u64 + MARGIN, done);
        wait(reserved).await
    }

    /// The id of the log's last entry, even if that entry was purged.
    pub(crate) fn last(&self) -> Option<LogId<u64>> {
        let state = self.shared.state.lock();
        state.entries.last_key_value().map(|(_, entry)| entry.log_id).or(state.purged)
    }

    /// The last entry that is known to be committed.
    pub(crate) fn committed(&self) -> Option<LogId<u64>> {
        self.shared.state.lock().committed
    }

    /// The latest term that this node has voted in or followed.
    pub(crate) fn term(&self) -> u64 {
        self.shared.state.lock().vote.map_or(0, |vote| vote.leader_id.term)
    }

    /// Copies the entries from this index on.
    pub(crate) fn entries_from(&self, index: u64) -> Vec<Entry<TypeConfig>> {
        self.shared.state.lock().entries.range(index..).map(|(_, entry)| entry.clone()).collect()
    }

    /// Writes records, and blocks the thread until they are synced.
    pub(crate) fn record_blocking(&self, records: Vec<Record>) -> io::Result<()> {
        let (sender, synced) = std::sync::mpsc::channel();
        self.record(records, Box::new(move |result| drop(sender.send(result))))?;
        synced.recv().unwrap_or_else(|_| Err(io::Error::other("the metadata journal's thread has stopped")))
    }

    /// The id of the last entry that was purged.
    pub(crate) fn purged(&self) -> Option<LogId<u64>> {
        self.shared.state.lock().purged
    }

    /// The index up to which the log can be purged after a snapshot of `upto`; `None` if nothing can. The latest
    /// entries up to `upto` are retained, within the limits `entries` and `bytes`.
    pub(crate) fn purgeable_upto(&self, upto: u64, entries: u64, bytes: u64) -> Option<u64> {
        let state = self.shared.state.lock();
        let mut kept = (0, 0);
        for (index, size) in state.sizes.range(..=upto).rev() {
            kept = (kept.0 + 1, kept.1 + *size as u64);
            if kept.0 > entries || kept.1 > bytes {
                return Some(*index);
            }
        }
        None
    }

    /// The last membership in the log, if the log holds one.
    pub(crate) fn last_membership(&self) -> Option<Membership<u64, Peer>> {
        let state = self.shared.state.lock();
        state.entries.values().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(membership) => Some(membership.clone()),
            _ => None,
        })
    }

    /// At startup, makes a former leader win a new election before it leads again, unless it is the only voter. Its
    /// followers may have entries that its own disk has lost, and would mistake new entries of the old term for those.
    pub(crate) fn require_reelection(&self, id: u64, members: &Membership<u64, Peer>) {
        let mut state = self.shared.state.lock();
        if let Some(vote) = state.vote.as_mut().filter(|vote| vote.leader_id.node_id == id) {
            vote.committed &= members.voter_ids().eq([id]);
        }
    }

    /// The total size of the entries in the log, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.shared.state.lock().live as u64
    }

    /// Whether this log has never stored a vote or an entry.
    pub(crate) fn is_fresh(&self) -> bool {
        let state = self.shared.state.lock();
        state.vote.is_none() && state.entries.is_empty() && state.purged.is_none()
    }

    /// The commands that follow `after`, up to the applied entry `upto`, and the position of the last entry that they
    /// cover. Returns `None` if the entries were purged, or the log has another term at either position. The first
    /// command is returned even if it exceeds `max_bytes`.
    pub(crate) fn commands(&self, after: At, upto: At, max_bytes: u64) -> Option<(Vec<(At, Command)>, At)> {
        let state = self.shared.state.lock();
        // Right after a new leader's snapshot was installed, the log may still hold uncommitted entries that are about
        // to be purged.
        if state.entries.get(&upto.index).is_none_or(|entry| entry.log_id.leader_id.term != upto.term) {
            return None;
        }
        let known = match state.entries.get(&after.index) {
            Some(entry) => entry.log_id.leader_id.term == after.term,
            None => state.purged.map_or(after == At::default(), |id| At::of(&id) == after),
        };
        // An observer without any state starts at the first entry, whose index is 0.
        let from = if after == At::default() && state.purged.is_none() { 0 } else { after.index + 1 };
        if !known && from > 0 {
            return None;
        }
        let (mut commands, mut reached, mut bytes) = (Vec::new(), after, 0);
        for (_, entry) in state.entries.range(from..=upto.index.max(from)) {
            let at = At::of(&entry.log_id);
            if at > upto {
                break;
            }
            if let EntryPayload::Normal(command) = &entry.payload {
                bytes += command.0.len() as u64;
                if bytes > max_bytes && !commands.is_empty() {
                    break;
                }
                commands.push((at, command.clone()));
            }
            reached = at;
        }
        Some((commands, reached))
    }

    /// Applies records to the state in memory, and queues them for the journal under the same lock, so that both have
    /// the same order.
    fn record(&self, records: Vec<Record>, done: Done) -> io::Result<()> {
        let payloads = encode(&records)?;
        let mut state = self.shared.state.lock();
        for (record, payload) in records.into_iter().zip(&payloads) {
            state.apply(record, payload.len());
        }
        self.shared.journal.append(payloads, done);
        Ok(())
    }

    async fn record_durably(&self, record: Record) -> io::Result<()> {
        let (done, synced) = done();
        self.record(vec![record], done)?;
        wait(synced).await
    }

    /// Rewrites the journal if most of its records are obsolete.
    async fn rewrite(&self) -> io::Result<()> {
        let (done, synced) = done();
        let before = {
            let mut state = self.shared.state.lock();
            if state.written < REWRITE_MIN || state.written / 2 < state.live {
                return Ok(());
            }
            let payloads = encode(&state.records())?;
            let shorter = payloads.iter().map(Vec::len).sum();
            self.shared.journal.rewrite(payloads, done);
            std::mem::replace(&mut state.written, shorter)
        };
        match wait(synced).await {
            // The old journal is still valid, and the next purge retries the rewrite.
            Err(error) if is_out_of_space(&error) => {
                self.shared.state.lock().written += before;
                Ok(())
            }
            done => done,
        }
    }
}

fn encode(records: &[Record]) -> io::Result<Vec<Vec<u8>>> {
    let encode = |record| {
        let payload = serde_json::to_vec(record)?;
        if payload.len() > PAYLOAD_MAX {
            let why = format!("a record of {} bytes is larger than {PAYLOAD_MAX}", payload.len());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        Ok(payload)
    };
    records.iter().map(encode).collect()
}

fn done() -> (Done, oneshot::Receiver<io::Result<()>>) {
    let (sender, receiver) = oneshot::channel();
    // The send fails only if the caller has stopped waiting.
    let done = move |result| drop(sender.send(result));
    (Box::new(done), receiver)
}

async fn wait(synced: oneshot::Receiver<io::Result<()>>) -> io::Result<()> {
    synced.await.unwrap_or_else(|_| Err(io::Error::other("the metadata journal's thread has stopped")))
}

fn logs(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_logs(AnyError::new(&error)).into()
}

impl RaftLogReader<TypeConfig> for Store {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<TypeConfig>>> {
        // `BTreeMap::range` panics if a range ends before it starts.
        let state = self.shared.state.lock();
        let entries = state.entries.range((range.start_bound().cloned(), Bound::Unbounded));
        Ok(entries.take_while(|(index, _)| range.contains(*index)).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<TypeConfig> for Store {
    type LogReader = Store;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>> {
        Ok(LogState { last_purged_log_id: self.purged(), last_log_id: self.last() })
    }

    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<()> {
        let saved = self.record_durably(Record::Vote(*vote)).await;
        saved.map_err(|error| StorageIOError::write_vote(AnyError::new(&error)).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>> {
        Ok(self.shared.state.lock().vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<()> {
        // The commit index is written with the next sync. If a crash loses it, the node only applies the latest entries
        // later.
        let records = vec![Record::Committed(committed)];
        let payloads = encode(&records).map_err(logs)?;
        let mut state = self.shared.state.lock();
        for (record, payload) in records.into_iter().zip(&payloads) {
            state.apply(record, payload.len());
        }
        self.shared.journal.note(payloads);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>> {
        Ok(self.shared.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<TypeConfig>) -> Result<()>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let records = entries.into_iter().map(Record::Entry).collect();
        self.record(records, Box::new(move |result| callback.log_io_completed(result))).map_err(logs)
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<()> {
        if let Some(committed) = self.committed().filter(|committed| committed.index >= log_id.index) {
            let (from, upto) = (log_id.index, committed.index);
            let why = format!(
                "the leader's log diverges at entry {from}, but entries up to {upto} are committed here: other voters have lost \
                 their data. This node keeps its log"
            );
            return Err(logs(io::Error::other(why)));
        }
        self.record_durably(Record::Truncate(log_id.index)).await.map_err(logs)
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<()> {
        // openraft purges as soon as it has begun to install a snapshot. The purge waits for the snapshot, because
        // after a crash a member with neither the entries nor the snapshot could not start.
        if let Some(kept) = self.shared.kept.get() {
            let mut kept = kept.clone();
            let kept = kept.wait_for(|kept| kept.failed || kept.upto >= Some(log_id)).await;
            if !kept.is_ok_and(|kept| !kept.failed) {
                return Err(logs(io::Error::other("the snapshot that holds these entries was not stored")));
            }
        }
        self.record_durably(Record::Purge(log_id)).await.map_err(logs)?;
        self.rewrite().await.map_err(logs)
    }
}

#[cfg(test)]
mod tests;
