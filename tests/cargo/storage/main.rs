//! The storage crate through its public API, on real files. Each module is one subject.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock, and inspect and corrupt files")]

mod buffers;
mod cache;
mod checkpointer;
mod committed;
mod compaction;
mod corruption;
mod crashes;
mod damage;
mod discard;
mod follow;
mod full_disk;
mod journal;
mod keys;
mod limits;
mod local_start;
mod log;
mod log_start;
mod lookup;
mod lost_segments;
mod model;
mod moves;
mod pacing;
mod producer_reset;
mod quarantine;
mod read_errors;
mod rebuild;
mod recovery;
mod removal;
mod reserve;
mod retain;
mod roll;
mod strays;
mod support;
mod suspects;
mod sync_errors;
mod tiered;
mod truncate;
mod undelete;
mod writeback;
