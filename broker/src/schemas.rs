//! The Schema Registry, and the validation of produced records. Their decisions are in `jackdaw_schemas`.
//!
//! A node that serves the API or validates records keeps a copy of `_schemas` in memory (`state`), which `follower` reads from
//! the partition's leader. `server` receives a request, and `requests` decides it on that copy. If it changes the state, `leader`
//! appends its records, but only if the log still ends where the copy does. Otherwise the node catches up and decides again.
//! So the registry needs no election, and the leader needs no listener. `topic` creates or adopts `_schemas`, `validation`
//! checks batches, `audit` parses the schemas for `doctor`, and `backup` copies the state to the bucket.
//!
//! # Invariants
//!
//! - A copy has only records that are on the disks of all in-sync replicas. If the log loses some, the copy is read again.
//! - "Not found", and the rejection of a record for its id, follow a catch-up that began after the request arrived. Without
//!   one, the error is retriable.
//! - If the log may lack ids that clients know, the next write skips them (`Snapshot::with_safe_ids`).
//! - The leader appends only to a topic with `schema.registry.managed`, to which no client can produce.
//! - A node that neither serves the API nor validates does nothing, except as that leader.

pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod follower;
pub(crate) mod leader;
mod permissions;
mod requests;
pub(crate) mod server;
pub(crate) mod state;
mod topic;
pub(crate) mod validation;
