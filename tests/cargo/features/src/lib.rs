//! Has no code. As a default member of the workspace, it gives `cargo run` the features that the tests enable.
//!
//! Cargo cannot limit a feature to one profile, and tokio's pausable clock adds about 250 instructions to a request. So release
//! builds select `-p jackdaw`, as `cargo install` does, which leaves this crate out.

// Cargo would report the dependencies as unused.
use {jackdaw_broker_core as _, tokio as _};
