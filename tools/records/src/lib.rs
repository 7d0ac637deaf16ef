//! `jackdaw produce` and `jackdaw consume`, whose code Kafka's console and performance tools use too.
//!
//! Reading order: `produce`, with its `input`, `batches` and `sender`; then `consume`, with its `session`, `fetcher`, `leader`
//! and `sink`.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod consume;
pub mod produce;
