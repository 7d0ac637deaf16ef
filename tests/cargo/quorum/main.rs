//! The quorum crate through its public API. Each module is one subject.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock, and inspect and corrupt files")]

mod node;
mod simulation;
mod store;
mod support;
