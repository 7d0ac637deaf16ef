//! This node's exchanges with the active controller, and its work as the active controller.
//!
//! - `join`, `lifecycle`: startup, registration, heartbeats and controlled shutdown.
//! - `write_times`: both sides of the detection of a log directory that was rolled back.
//! - `copy_ids`: records the current copy of a log.
//! - `suspensions`: returns the replicas in the file `suspended-replicas` of version 0.1.0 to the ELR.
//! - `handover`: both sides of a planned change of leader.
//! - `health`: both sides of the removal of a slow replica or an unreachable leader, and the release of its clients.
//! - `call`: requests to the active controller.
//! - `auto_create`, `producer_ids`, `confirm_leadership`: topic creation, producer id blocks, and the proof that this broker
//!   still leads.
//! - `log_reports`, `log_elections`: both sides of the elections that compare logs.
//! - `members`, `growth`, `features`: on the active controller, broker fencing, growth from one node, and feature levels.
//!
//! # Membership and the quorum
//!
//! - **Unclean elections compare logs** (`broker/core/src/controller/log_election.rs`). Brokers report their logs of
//!   partitions without a leader (`control_plane/log_reports.rs`), and the active controller elects with an ordinary
//!   record. The metadata store rewrites any other command that would elect uncleanly
//!   (`broker/core/src/controller/log_election/deferral.rs`), so nodes of all releases compute the same leaders.
//! - **Brokers without a controller** are observers: they pull committed commands, or a snapshot, from a voter, so no
//!   node has to reach them. An observer whose voter knows no leader tries the next voter.
//! - **Brokers whose controller does not vote**, such as one that was removed from the quorum, are openraft learners.
//!   Their heartbeats carry the controller's address, and the leader replicates to them until they are fenced
//!   (`control_plane/members.rs`).
//! - **A quorum forms** only when every configured voter reports that none exists, has no partitions, and has had no
//!   request from a later voter (`broker/quorum/src/formation.rs`). A voter with an empty log never stands for election, and
//!   votes only for a candidate that knows its directory id. A node with imported metadata forms the quorum alone and
//!   then adds the others (`control_plane/growth.rs`, which also grows the internal topics).
//! - **Recovery** from a lost majority is offline (`broker/quorum/src/recovery.rs`, `broker/core/src/controller/recovery.rs`).
//!   It starts a new generation of the quorum; every request carries the generation, and nodes of an earlier one exit.
//! - **Liveness** (`broker/core/src/controller/liveness.rs`): a broker whose connection closes and that refuses a
//!   connect probe is fenced at once. So is a broker without a heartbeat for `broker.session.timeout.ms`, by the monotonic
//!   clock. `broker.unresponsive.timeout.ms` is enough if it responds neither to its followers nor to a request probe.
//! - **Requests that only the controller decides** are forwarded unchanged, in an Envelope (`broker/src/api.rs` marks
//!   the rows). If that controller steps down without having applied the request, it goes to the next one.

pub(crate) mod auto_create;
pub(crate) mod call;
pub(crate) mod confirm_leadership;
pub(crate) mod copy_ids;
mod features;
pub(crate) mod growth;
pub(crate) mod handover;
pub(crate) mod health;
pub(crate) mod join;
pub(crate) mod lifecycle;
pub(crate) mod log_elections;
pub(crate) mod log_reports;
pub(crate) mod members;
pub(crate) mod producer_ids;
pub(crate) mod suspensions;
pub(crate) mod write_times;
