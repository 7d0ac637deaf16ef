//! The metadata quorum: openraft behind a small interface, with its own file formats.
//!
//! A [`Quorum`] is a voter. It is [started](Quorum::start) on a directory, accepts [commands](Quorum::propose) while it is
//! the [leader](Quorum::leadership), and applies committed commands to the application's [`Machine`]. Nodes communicate
//! through the application's [`Transport`], which delivers bytes to [`Quorum::handle`]. An [`Observer`] replicates without
//! voting.
//!
//! Reading order:
//! - `frame`: pure; the journal's byte format, and the detection of torn writes.
//! - `disk`, `journal`, `writer`, `disk_space`: one append-only file and its single writer, which syncs it and waits while
//!   the disk is full.
//! - `store`: openraft's log storage, on the journal.
//! - `machine`: openraft's state machine, which applies committed commands and writes snapshots. `compact`: triggers
//!   snapshots by size and by time.
//! - `options`, `directory`, `identity`: startup options, and the ids that bind files and votes to a node.
//! - `transport`, `wire`, `network`, `serve`: requests between nodes: their transport, encoding, sending and handling.
//! - `leadership`: the current leader, and when it is ready. `silence`: when to suspect it. `election`: the loop that starts
//!   elections, and the vote. `clock`: openraft's ticks. `members`: membership changes. `observer`: replication without a
//!   vote. `download`: the snapshot that observers are reading.
//! - `formation`: when voters with empty logs may form a quorum. `recovery`: a new quorum from one member's files.
//! - `node`: combines these parts. `tasks`: reports their panics. `inspect`: reads the files for tools.
//!
//! **Invariants.**
//! - A vote, truncation or purge is on disk before it is acknowledged, and entries are on disk before their callback runs.
//!   All are written in request order. A write waits while the disk is full. Any other failed write or sync stops the store
//!   and is not retried, because the kernel may have dropped the data that it could not write. A torn tail is truncated.
//!   Corruption before the last sync fails startup, because a voter that loses its state may elect two leaders.
//! - For the same reason, a member is identified by its directory id. A node that returns with another id cannot vote until
//!   it is removed from the quorum and added again. Directory ids are written to the log as soon as they are known.
//! - A node with an empty log never stands for election, and votes only for a candidate that knows its directory. It writes the
//!   first entry only after every other founder has reported that no quorum exists.
//! - Each recovery starts a new generation of the quorum. Nodes of different generations exchange neither votes nor entries.
//! - A leader is [ready](Leadership::ready) once it has applied everything that was committed before its term, and for as
//!   long as a majority responds to it. Only then does it accept commands.
//! - A voter of a formed quorum starts an election only after a majority has reported that it has no leader.
//! - Time is monotonic: no decision depends on the wall clock.
//! - Received bytes are validated before openraft sees them, and use at most a small multiple of their length in memory.

#![expect(clippy::result_large_err, reason = "openraft defines the errors")]

mod clock;
mod compact;
mod directory;
mod disk;
mod disk_space;
mod download;
mod election;
mod formation;
mod frame;
mod identity;
pub mod inspect;
mod journal;
mod leadership;
mod machine;
mod members;
mod network;
mod node;
mod observer;
mod options;
mod recovery;
mod serve;
mod silence;
mod store;
mod tasks;
mod transport;
mod wire;
mod writer;

pub use directory::DirectoryId;
pub use disk::{Append, Disk};
pub use disk_space::DiskSpace;
pub use identity::stored_cluster_id;
pub use journal::JournalError;
pub use leadership::Leadership;
pub use machine::{At, Machine, StateMachine};
pub use members::{Member, MemberStatus, MembershipError, Status};
pub use node::{COMMAND_MAX, ProposeError, Quorum};
pub use observer::{ObserveError, Observer};
pub use options::{Options, StartError, Voters};
pub use recovery::{Recovery, Survivor};
pub use store::{Command, Peer, Reply, Store, TypeConfig};
pub use tasks::QuorumTask;
pub use transport::{Call, CallError, NoTransport, Target, Transport};
pub use wire::{MESSAGE_MAX, Rejection, WireError};
pub use writer::Writer;
