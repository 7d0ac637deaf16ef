//! The availability matrix: each test is an event that the fault model tolerates, on a cluster of its own under traffic.
//!
//! Every partition with enough running replicas must acknowledge writes within 10 s, without an operator. If another
//! partition does not, `doctor` must name the cause (`diagnosis`). Then all nodes return:
//! the cluster must be healthy, have every acknowledged record at its offset, and raise no alarm that the event does not justify.
//!
//! `setup` starts a cluster, `traffic` writes to each `topic`, `run` has the steps of events, and `verdict` the final checks. The other modules
//! are the events. `--show-output` prints the outages, and `--test-threads` sets the number of concurrent clusters.
//!
//! Needs `rsync`, and root for the events with file systems of their own. Network partitions and corruption are in the chaos runs.
#![allow(clippy::unwrap_used, reason = "a test stops at the first unexpected result")]
#![allow(clippy::disallowed_methods, reason = "these tests measure time and change files")]

mod copies;
mod crashes;
mod diagnosis;
mod disks;
mod healing;
mod moves;
mod rack_consumers;
mod run;
mod setup;
mod starvation;
mod topic;
mod traffic;
mod verdict;
