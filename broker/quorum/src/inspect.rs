//! Decodes the quorum's files for the offline tools. Nothing is written, and decoding continues after corrupt bytes.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{EntryPayload, Membership};
use serde::Deserialize;

use crate::directory::DirectoryId;
use crate::frame;
use crate::machine::{self, At};
use crate::store::{self, Peer};

/// A range of bytes in a journal: one frame, or invalid bytes between frames.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalSpan {
    /// The offset of the span's first byte.
    pub at: usize,
    /// The offset after the span's last byte.
    pub end: usize,
    /// The decoded content of the span.
    pub content: SpanContent,
}

/// The content of a span of the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpanContent {
    /// A valid record.
    Record {
        /// The sequence number of the sync that made the record durable.
        sync: u64,
        /// The decoded record.
        record: Record,
    },
    /// A frame that has a valid checksum, but cannot be parsed.
    Unknown {
        /// The parser's error message.
        reason: String,
    },
    /// The remains of an unacknowledged write that a crash interrupted. The next startup truncates them.
    Torn,
    /// Bytes that had been synced, and are no longer a valid frame.
    Corrupt,
}

/// One change of the log's state, as stored in the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// The node has voted for a candidate, or has accepted a leader.
    Vote {
        /// The term of the vote.
        term: u64,
        /// The node id of the candidate or leader.
        node: u64,
        /// Whether a majority has elected that node.
        elected: bool,
    },
    /// An entry of the log.
    Entry {
        /// The entry's term and index.
        at: At,
        /// The entry's payload.
        entry: Entry,
    },
    /// The log was truncated.
    Truncate {
        /// The index of the first entry that was removed.
        from: u64,
    },
    /// The start of the log was purged, because a snapshot covers it.
    Purge {
        /// The last entry that was removed.
        upto: At,
    },
    /// The commit index has advanced.
    Committed {
        /// The last entry that is known to be committed.
        upto: Option<At>,
    },
}

/// The payload of a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// The empty entry with which a new leader begins its term.
    Blank,
    /// A command of the application.
    Command(String),
    /// The quorum's membership from this entry on.
    Members(Members),
}

/// The voters and learners of a quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// The ids of the voters. A joint configuration has two sets, the old and the new, and needs a majority of each.
    pub voters: Vec<BTreeSet<u64>>,
    /// The address of each member, and its directory id if that is known.
    pub nodes: BTreeMap<u64, (String, Option<DirectoryId>)>,
}

/// The content of a snapshot file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The last entry that the snapshot covers.
    pub at: At,
    /// The quorum's membership at that entry.
    pub members: Members,
    /// The application's state.
    pub state: Vec<u8>,
}

/// The content of the identity file, which binds a directory to its cluster and node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: String,
    /// The `node.id` of the directory's owner.
    pub node: u64,
    /// The directory's own id.
    pub directory: DirectoryId,
    /// The voters that the node was configured with at its first startup; empty if it was not a founder.
    pub founders: BTreeMap<u64, String>,
}

/// The kinds of file in a quorum's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// The log entries and votes, which [`journal`] decodes.
    Journal,
    /// The latest snapshot, which [`snapshot`] decodes.
    Snapshot,
    /// The identity file, which [`identity`] decodes.
    Identity,
}

impl FileKind {
    /// The kind of the file with this name, which has no directory part; `None` if it is not a file of the quorum.
    #[must_use]
    pub fn of(name: &str) -> Option<FileKind> {
        match name {
            store::JOURNAL => Some(FileKind::Journal),
            machine::SNAPSHOT => Some(FileKind::Snapshot),
            crate::identity::IDENTITY => Some(FileKind::Identity),
            _ => None,
        }
    }
}

/// Splits a journal into consecutive spans that cover all of its bytes.
#[must_use]
pub fn journal(bytes: &[u8]) -> Vec<JournalSpan> {
    let mut spans: Vec<JournalSpan> = Vec::new();
    let (mut at, mut last) = (0, None);
    while at < bytes.len() {
        if let Some(frame) = frame::decode(&bytes[at..]) {
            let end = at + frame.length();
            // A crash tears only the last write. So invalid bytes are corrupt, and not torn, if a frame of a later sync
            // follows them.
            if let Some(hole) = spans.last_mut().filter(|span| span.content == SpanContent::Torn)
                && frame.sync > last.unwrap_or(0) + 1
            {
                hole.content = SpanContent::Corrupt;
            }
            last = Some(frame.sync);
            spans.push(JournalSpan { at, end, content: content(frame) });
            at = end;
            continue;
        }
        let next = (at + 1..bytes.len()).find(|&next| frame::decode(&bytes[next..]).is_some());
        let end = next.unwrap_or(bytes.len());
        spans.push(JournalSpan { at, end, content: SpanContent::Torn });
        at = end;
    }
    spans
}

fn content(frame: frame::Frame<'_>) -> SpanContent {
    match serde_json::from_slice::<store::Record>(frame.payload) {
        Ok(record) => SpanContent::Record { sync: frame.sync, record: of(record) },
        Err(error) => SpanContent::Unknown { reason: error.to_string() },
    }
}

fn of(record: store::Record) -> Record {
    match record {
        store::Record::Vote(vote) => {
            Record::Vote { term: vote.leader_id.term, node: vote.leader_id.node_id, elected: vote.committed }
        }
        store::Record::Entry(entry) => Record::Entry {
            at: At::of(&entry.log_id),
            entry: match entry.payload {
                EntryPayload::Blank => Entry::Blank,
                EntryPayload::Normal(command) => Entry::Command(command.0),
                EntryPayload::Membership(membership) => Entry::Members(members(&membership)),
            },
        },
        store::Record::Truncate(from) => Record::Truncate { from },
        store::Record::Purge(upto) => Record::Purge { upto: At::of(&upto) },
        store::Record::Committed(upto) => Record::Committed { upto: upto.as_ref().map(At::of) },
    }
}

fn members(membership: &Membership<u64, Peer>) -> Members {
    Members {
        voters: membership.get_joint_config().clone(),
        nodes: membership.nodes().map(|(id, peer)| (*id, (peer.address.clone(), peer.directory))).collect(),
    }
}

/// Decodes a snapshot file.
///
/// # Errors
/// The file is corrupt or incomplete, or its header cannot be parsed.
pub fn snapshot(bytes: &[u8]) -> Result<Snapshot, String> {
    let (meta, state) = machine::decode(bytes)?;
    let at = meta.last_log_id.as_ref().map(At::of).unwrap_or_default();
    Ok(Snapshot { at, members: members(meta.last_membership.membership()), state })
}

/// Decodes an identity file.
///
/// # Errors
/// The file is not valid JSON, or lacks a required field.
pub fn identity(bytes: &[u8]) -> Result<Identity, String> {
    #[derive(Deserialize)]
    struct Stored {
        cluster: String,
        node: u64,
        directory: DirectoryId,
        founders: Option<BTreeMap<u64, String>>,
    }
    let stored: Stored = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    let Stored { cluster, node, directory, founders } = stored;
    Ok(Identity { cluster, node, directory, founders: founders.unwrap_or_default() })
}

#[cfg(test)]
mod tests;
