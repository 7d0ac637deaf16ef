//! Offline recovery from the loss of a majority: one member's log becomes that of a new quorum, in which it is the only
//! voter.
//!
//! Nothing is removed from the log. Entries that are not known to be committed are kept too, because the lost majority
//! may have committed them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, Membership, Vote};

use crate::disk::{Append, Disk};
use crate::identity::{self, IDENTITY};
use crate::inspect;
use crate::journal::Directory;
use crate::machine::{self, At, Machine, SNAPSHOT};
use crate::options::StartError;
use crate::store::{Command, JOURNAL, Peer, Record, Store};
use crate::writer::Writer;

/// A summary of the files of a surviving member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survivor {
    /// The cluster id.
    pub cluster: String,
    /// The member's `node.id`.
    pub node: u64,
    /// The last entry of the member's log. Of several survivors, the one with the greatest value has lost the fewest
    /// entries.
    pub last: At,
    /// The voters of the former quorum, with their addresses.
    pub voters: BTreeMap<u64, String>,
}

/// A wrapper that prevents writes to a disk. Opening a journal for writing truncates its tail, which a running node may
/// have synced meanwhile.
struct ReadOnly(Arc<dyn Disk>);

impl Disk for ReadOnly {
    fn load(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.0.load(name)
    }

    fn replace(&self, _: &str, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn append(&self, _: &str, _: u64) -> io::Result<Box<dyn Append>> {
        Ok(Box::new(ReadOnly(Arc::clone(&self.0))))
    }

    fn run(&self, _: Writer) -> io::Result<Option<JoinHandle<()>>> {
        Ok(None)
    }

    fn name(&self) -> String {
        self.0.name()
    }
}

impl Append for ReadOnly {
    fn write(&mut self, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }
}

/// A recovery that has read the files and has not changed any of them yet.
pub struct Recovery {
    disk: Arc<dyn Disk>,
    /// The bytes of the journal when it was read, to detect a later write.
    journal: Vec<u8>,
    survivor: Survivor,
    /// This node's address and directory id in the new membership.
    peer: Peer,
    last: LogId<u64>,
}

impl Recovery {
    /// Reads the files in `directory`, and applies the snapshot and all later entries to `machine`.
    ///
    /// # Errors
    /// A file is missing or corrupt, the log is empty, or the machine cannot read an entry.
    pub fn open(directory: &Path, machine: &mut impl Machine) -> Result<Recovery, StartError> {
        let io = |error| StartError::Io { path: directory.to_owned(), error };
        let invalid = |why: String| io(io::Error::other(why));
        directory.metadata().map_err(io)?;
        let disk: Arc<dyn Disk> = Arc::new(Directory::open(directory).map_err(io)?);
        let required = |name: &str| disk.load(name).map_err(io)?.ok_or_else(|| invalid(format!("{name} is missing")));
        let own = inspect::identity(&required(IDENTITY)?).map_err(|why| invalid(format!("{IDENTITY}: {why}")))?;
        let journal = required(JOURNAL)?;
        let read_only: Arc<dyn Disk> = Arc::new(ReadOnly(Arc::clone(&disk)));
        let store = Store::open(&read_only)?;
        let (mut last, mut membership) = (None, Membership::default());
        if let Some(bytes) = disk.load(SNAPSHOT).map_err(io)? {
            let corrupt = |why| invalid(format!("{SNAPSHOT}: {why}"));
            let (meta, state) = machine::decode(&bytes).map_err(corrupt)?;
            machine.restore(&state).map_err(corrupt)?;
            (last, membership) = (meta.last_log_id, meta.last_membership.membership().clone());
        }
        if let Some(purged) = store.purged().filter(|purged| Some(*purged) > last) {
            return Err(invalid(format!("entries up to {} are in neither the log nor the snapshot", purged.index)));
        }
        for entry in store.entries_from(last.map_or(0, |last| last.index + 1)) {
            last = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(command) => drop(machine.apply(At::of(&entry.log_id), command)),
                EntryPayload::Membership(members) => membership = members,
            }
        }
        if !machine.has_read_all() {
            return Err(invalid("a later release wrote this metadata: recover with that release".to_owned()));
        }
        let empty = || invalid("the metadata log is empty: recover from another controller".to_owned());
        let last = last.filter(|last| last.index > 0).ok_or_else(empty)?;
        let address = |id: u64| membership.get_node(&id).map(|peer| peer.address.clone()).unwrap_or_default();
        let voters = membership.voter_ids().map(|id| (id, address(id))).collect();
        let peer = Peer { address: address(own.node), directory: Some(own.directory) };
        let survivor = Survivor { cluster: own.cluster, node: own.node, last: At::of(&last), voters };
        Ok(Recovery { disk, journal, survivor, peer, last })
    }

    /// A summary of the files that were read.
    pub fn survivor(&self) -> &Survivor {
        &self.survivor
    }

    /// Appends `commands`, and makes this node the only voter of a new generation. `now_ms`, the wall clock,
    /// distinguishes generations that were recovered from the same files. An interrupted recovery can be repeated.
    ///
    /// # Errors
    /// A file cannot be written, or a node has written to the journal since [`Recovery::open`].
    pub fn finish(self, commands: Vec<Command>, now_ms: u64) -> Result<(), StartError> {
        let io = |error| StartError::Io { path: PathBuf::from(self.disk.name()), error };
        if self.disk.load(JOURNAL).map_err(io)?.as_ref() != Some(&self.journal) {
            let why =
                format!("{JOURNAL} has changed since it was read: stop the node that is running on it, and retry");
            return Err(io(io::Error::other(why)));
        }
        let store = Store::open(&self.disk)?;
        let node = self.survivor.node;
        let term = store.term().max(self.last.leader_id.term) + 1;
        let mut records = vec![Record::Vote(Vote::new_committed(term, node))];
        if store.last().is_none_or(|last| last.index < self.last.index) {
            // The node stopped after it had installed a snapshot, and before it purged the log.
            records.push(Record::Purge(self.last));
        }
        // The membership entry is written last, so that after a torn write this node cannot lead with only a part of `commands`.
        let alone = Membership::new(vec![BTreeSet::from([node])], BTreeMap::from([(node, self.peer.clone())]));
        let mut log_id = self.last;
        for payload in commands.into_iter().map(EntryPayload::Normal).chain([EntryPayload::Membership(alone)]) {
            log_id = LogId::new(CommittedLeaderId::new(term, node), log_id.index + 1);
            records.push(Record::Entry(Entry { log_id, payload }));
        }
        records.push(Record::Committed(Some(log_id)));
        // The generation comes first, so that the new entries never reach a former voter.
        identity::start_generation(&self.disk, now_ms).map_err(io)?;
        // Turns a full disk into an error. A running node would wait for space instead.
        store.space().close();
        store.record_blocking(records).map_err(io)
    }
}
