//! What users rely on, each test with the broker it needs.
#![allow(clippy::unwrap_used, reason = "a test that meets a surprise should stop right there")]
#![allow(clippy::disallowed_methods, reason = "a test measures how long things take and looks at the files")]

mod arrival;
mod compaction;
mod configs;
mod damage;
mod discard_format;
mod exactly_once;
mod forward_format;
mod group_kinds;
mod idempotence;
mod idle;
mod import;
mod kafka_defaults;
mod log_dirs;
mod long_poll;
mod mirror_format;
mod moves;
mod offset_expiry;
mod old_state;
mod pages;
mod read_errors;
mod rebalance;
mod reference;
mod restart;
mod retention;
mod shortened_retention;
mod size_rule;
mod start;
mod transactions;
mod txn_abort;
mod undelete_format;
mod upgrade;

use jackdaw_test_support::shared::{client, unique, with_topic};
