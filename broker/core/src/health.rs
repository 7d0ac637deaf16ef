//! When a node counts as failed, and what follows. Pure.
//!
//! There are three conditions. A node is *silent* if no byte of it arrives, *slow* if it alone delays commits, and *behind* by
//! Kafka's lag. Load is none of them: a busy node sends requests, and its peers share its delays.
//!
//! | condition | observation | deadline | action | way back | decided in |
//! |---|---|---|---|---|---|
//! | silent | the voters get no message from the active controller | `controller.quorum.election.timeout.ms` | elect another | it follows that one | `jackdaw_quorum` |
//! | silent | the controller gets no response from a broker | none if it refuses a connect probe; `broker.unresponsive.timeout.ms` if neither its followers nor a request probe get one; else `broker.session.timeout.ms` | fence it | its next heartbeat | [`liveness`](crate::controller::liveness) |
//! | silent | no follower gets a response from a leader that the controller reaches | a third of the session | replace the leader | a preferred election after the [`backoff`] | [`reports`] |
//! | silent | a leader gets no request from a follower | `replica.stall.time.max.ms` | it leaves the ISRs that keep two others | it catches up | `broker/src/partition/leader.rs` |
//! | silent | a broker gets no metadata | three [`SILENCE`]s, and one if it is degraded; without a known successor, `broker.metadata.stall.timeout.ms` | send its clients elsewhere | its metadata catches up | [`metadata`] |
//! | slow | a log directory delays commits far more than those of all other brokers, or not even one operation ends | `replica.stall.time.max.ms`; `log.dir.io.timeout.ms` | it leaves the ISRs that keep two others; it leaves all | its [`backoff`] without a relapse; the operation ends | [`directory`] |
//! | slow | the active controller's node has left ISRs | none | resign, if the other voters can replace it | the next election | [`node`] |
//! | behind | a follower lacks records | `replica.lag.time.max.ms` | it leaves the ISR | it catches up | `broker/src/partition/leader.rs` |
//!
//! [`node`] has all that a broker decides about itself, and [`step_down`] the partitions' states after a verdict. The broker's own
//! [bulk IO](crate::bulk_io) keeps a disk's queue short, so it is no cause of a verdict.
//!
//! The ISR may shrink at any time, and a leader waits for its successor (`broker/src/control_plane/handover.rs`). So a wrong verdict
//! costs a copy or a pause, and never a record.

pub mod backoff;
pub mod directory;
pub mod metadata;
pub mod node;
pub mod reports;
pub mod step_down;
mod timer;

use std::time::Duration;

/// The time between two checks.
pub const TICK: Duration = Duration::from_millis(200);
/// A response that is this late counts as missing.
pub const SILENCE: Duration = Duration::from_millis(500);
/// What has arrived while this process was paused is read within this time.
pub const READ_WITHIN: Duration = Duration::from_millis(100);
