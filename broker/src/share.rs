//! Share groups (KIP-932): members consume the same partitions, and acknowledge each record.
//!
//! Parts of the broker, in layer 2:
//!
//! - `leader`: share sessions, and the share partitions that this broker leads. Its header follows a ShareFetch request.
//! - `coordinator`: the share coordinator, which stores the state of share partitions.
//! - `calls`: the commands that wait to be sent to other share coordinators.
//!
//! Work with the whole broker, in layer 4:
//!
//! - `partition_task`: loads and stores one share partition, and writes its dead letters.
//! - `state`: the client of the share coordinators, and the jobs that initialize, alter and delete state.
//! - `retention`: the start offsets of share groups, which count as their committed offsets.
//!
//! Membership belongs to the group coordinator (`coordinator/groups/share.rs`). The pure state machines are in
//! `broker/core/src/share/`.

pub(crate) mod calls;
pub(crate) mod coordinator;
pub(crate) mod leader;
pub(crate) mod partition_task;
pub(crate) mod retention;
pub(crate) mod state;
