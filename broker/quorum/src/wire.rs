//! The encoding of requests and responses between nodes of the quorum. The names of fields and variants are part of the
//! format.
//!
//! ```text
//! offset  size  what
//!      0     1  version of this format: 1
//!      1     4  length of the head, little-endian
//!      5     n  head: JSON
//!    5+n        body: bytes of a snapshot, or nothing
//! ```

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft::{LogId, SnapshotMeta, Vote};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::directory::DirectoryId;
use crate::machine::At;
use crate::store::{Command, Peer, TypeConfig};

const VERSION: u8 = 1;
const HEAD: usize = 5;

/// The size limit of a request or response, in bytes.
pub const MESSAGE_MAX: usize = 64 << 20;

/// Distinguishes a recovered quorum from the quorums that it replaces: 0 before any recovery, and larger after each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Generation(pub(crate) u64);

/// The header of a request, which identifies its sender and its intended receiver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Route {
    pub(crate) cluster: String,
    /// The sender's node id and directory id; `None` for an observer.
    pub(crate) from: Option<(u64, DirectoryId)>,
    /// The node id of the intended receiver; `None` if the sender knows only its address.
    pub(crate) to: Option<u64>,
    /// The position of the latest membership entry in the sender's log, if that entry lists the sender with its current
    /// directory id. A receiver with an older membership may still know the sender by an earlier directory id.
    #[serde(default)]
    pub(crate) named: Option<At>,
    /// The directory id that the sender expects the receiver to have, if it knows one.
    #[serde(default)]
    pub(crate) expects: Option<DirectoryId>,
    /// The sender's generation of the quorum.
    #[serde(default)]
    pub(crate) generation: Generation,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) route: Route,
    #[serde(rename = "ask")]
    pub(crate) kind: RequestKind,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum RequestKind {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(VoteRequest<u64>),
    /// A chunk of a snapshot from the leader. The message's body holds the bytes.
    Install {
        vote: Vote<u64>,
        meta: SnapshotMeta<u64, Peer>,
        offset: u64,
        total: u64,
    },
    /// Requests the receiver's identity and state. It also serves as the pre-vote request.
    Hello,
    /// An observer requests the committed entries that it lacks.
    Pull(Pull),
    /// The leader steps down, so the receiver should start an election. The response is a [`Hello`].
    Resign,
}

/// An observer's request for the committed entries that follow `after`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pull {
    pub(crate) after: At,
    pub(crate) max_bytes: u64,
    pub(crate) wait_ms: u64,
    /// The snapshot that the observer is downloading, and how many of its bytes it has.
    pub(crate) partial: Option<(SnapshotId, u64)>,
    /// The leader and the term that the observer knows. The voter responds at once if its own view differs.
    pub(crate) known: (Option<u64>, u64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Response {
    pub(crate) from: (u64, DirectoryId),
    /// The newest version of the command format that the responding node can read.
    #[serde(default)]
    pub(crate) reads: u16,
    /// The responding node's generation of the quorum.
    #[serde(default)]
    pub(crate) generation: Generation,
    #[serde(rename = "answer")]
    pub(crate) kind: ResponseKind,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ResponseKind {
    Append(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    Install {
        vote: Vote<u64>,
        /// How many bytes of the snapshot the receiver has. The next chunk starts at this offset.
        have: u64,
    },
    Hello(Hello),
    Pulled(Pulled),
    Refused(Rejection),
    /// The request is rejected, because the sender belongs to another generation of the quorum.
    OtherGeneration,
}

/// The identity and state of the responding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The node's `node.id`.
    pub(crate) id: u64,
    /// The id of the node's quorum directory.
    pub(crate) directory: DirectoryId,
    /// The voters in the node's latest membership.
    pub(crate) voters: Vec<u64>,
    /// The node is the leader, or receives heartbeats from one.
    #[serde(default)]
    pub(crate) is_led: bool,
    /// The last entry of the node's log. The node votes for no candidate whose log is behind it.
    #[serde(default)]
    pub(crate) last: Option<LogId<u64>>,
    /// The directory id that the node has recorded for the caller, if the caller is a member.
    #[serde(default)]
    pub(crate) knows_caller_by: Option<DirectoryId>,
    /// The node has imported metadata, so it forms the quorum and adds the other founders.
    #[serde(default)]
    pub(crate) seeds: bool,
    /// A description of what shows that a quorum has existed before, if the node's log is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) evidence: Option<String>,
    /// The node's generation of the quorum.
    #[serde(default)]
    pub(crate) generation: Generation,
}

/// The response to an observer's [`Pull`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pulled {
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    pub(crate) voters: BTreeMap<u64, String>,
    pub(crate) news: News,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum News {
    /// Committed commands. `upto` is the observer's new position, which can be after the last command, because some
    /// entries hold none.
    Commands { commands: Vec<(At, Command)>, upto: At },
    /// A chunk of a snapshot. The message's body holds the bytes.
    Snapshot { of: SnapshotId, offset: u64 },
}

/// Identifies a snapshot file. Two voters' snapshots of the same entry can differ in their bytes, so the position alone
/// is not enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotId {
    pub(crate) at: At,
    pub(crate) total: u64,
    pub(crate) crc: u32,
}

/// Why a node rejects a request or a response of another node.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rejection {
    /// The sender belongs to another cluster.
    #[error("this is cluster {own}, not {other}: check the controller addresses and the data directories")]
    OtherCluster {
        /// The receiver's cluster id.
        own: String,
        /// The sender's cluster id.
        other: String,
    },
    /// The request was meant for another node.
    #[error("this is node {own}, not {asked}: the address of node {asked} in controller.quorum.voters is wrong")]
    OtherNode {
        /// The id of the node that received the request.
        own: u64,
        /// The id of the node that the request was meant for.
        asked: u64,
    },
    /// Two nodes have the same id, or a node has lost its directory.
    #[error(
        "node {id} was known with directory {known}, but now reports directory {other}: two nodes have this id, or \
         it lost its directory. A voter that lost its vote may elect two leaders: give one of them another node.id, \
         or remove this voter from the quorum and add it again"
    )]
    OtherDirectory {
        /// The node id whose directory does not match.
        id: u64,
        /// The directory id that is recorded for this node id.
        known: DirectoryId,
        /// The directory id that the node has now.
        other: DirectoryId,
    },
    /// The request is malformed or invalid.
    #[error("cannot parse the request: {0}")]
    NotUnderstood(String),
    /// The observer has applied an entry that is not in the voter's committed log.
    #[error(
        "entry {index} of term {term} was never committed here: one of the two nodes has lost its files, or belongs \
         to another cluster"
    )]
    Diverged {
        /// The index of the observer's last applied entry.
        index: u64,
        /// The term of that entry.
        term: u64,
    },
    /// The receiver has left the quorum, or cannot serve this request in its current state.
    #[error("this node no longer participates in the metadata quorum: {0}")]
    Ended(String),
    /// The receiver's disk is full.
    #[error("this node cannot participate in the metadata quorum until disk space is available: {0}")]
    NoRoom(String),
}

/// Why a message cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum WireError {
    /// The message exceeds [`MESSAGE_MAX`].
    #[error("{bytes} bytes exceed the limit of {MESSAGE_MAX}")]
    TooLarge {
        /// The length of the message.
        bytes: usize,
    },
    /// The message does not follow the format.
    #[error("{0}")]
    Malformed(String),
}

/// The CRC-32C of a snapshot.
pub(crate) fn checksum(bytes: &[u8]) -> u32 {
    let crc = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, bytes);
    u32::try_from(crc).expect("a CRC of 32 bits")
}

pub(crate) fn encode(head: &impl Serialize, body: &[u8]) -> Bytes {
    let head = serde_json::to_vec(head).expect("messages have text keys only");
    let length = u32::try_from(head.len()).expect("commands and batches of them are bounded far below");
    let mut bytes = BytesMut::with_capacity(HEAD + head.len() + body.len());
    bytes.put_u8(VERSION);
    bytes.put_u32_le(length);
    bytes.put_slice(&head);
    bytes.put_slice(body);
    bytes.freeze()
}

/// Decodes the JSON head of a message, and returns it with the body.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &Bytes) -> Result<(T, Bytes), WireError> {
    if bytes.len() > MESSAGE_MAX {
        return Err(WireError::TooLarge { bytes: bytes.len() });
    }
    let malformed = |why: &str| WireError::Malformed(why.to_owned());
    let (version, rest) = bytes.split_first().ok_or_else(|| malformed("the message is empty"))?;
    if *version != VERSION {
        return Err(WireError::Malformed(format!("unsupported version {version}, expected {VERSION}")));
    }
    let (length, rest) = rest.split_first_chunk::<4>().ok_or_else(|| malformed("the length is missing"))?;
    let length = u32::from_le_bytes(*length) as usize;
    let head = rest.get(..length).ok_or_else(|| malformed("the header is truncated"))?;
    let head = serde_json::from_slice(head).map_err(|error| WireError::Malformed(error.to_string()))?;
    Ok((head, bytes.slice(HEAD + length..)))
}
