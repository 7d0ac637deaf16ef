//! A replica that alone delays commits leaves the ISR, and a leader that does hands over. Pure, and internal to Jackdaw.
//!
//! - `detector`: a broker compares the delay of each log directory with that of the other brokers.
//! - `reports`: on the active controller, the delays of all brokers, and the leaders that their followers cannot reach.
//! - `step_down`: the state of a partition without such a replica.
//!
//! A broker measures only its own disks and its own scheduling, so distance never counts. A follower that is frozen or partitioned
//! cannot report, and its leader removes it after the same time (`broker/src/partition/leader.rs`).
//!
//! The ISR may shrink at any time, and a leader waits for its successor (`broker/src/control_plane/handover.rs`). So a wrong verdict
//! costs a copy or a pause, and never a record.

pub mod detector;
pub mod reports;
pub mod stall;
pub mod step_down;
