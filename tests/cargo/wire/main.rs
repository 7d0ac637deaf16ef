//! Bytes in, bytes out: what one connection sees, API by API and version by version.
#![allow(clippy::unwrap_used, reason = "a test that meets a surprise should stop right there")]
#![allow(clippy::disallowed_methods, reason = "a test measures how long things take and looks at the files")]

mod api_versions;
mod client_metrics;
mod client_telemetry;
mod compression;
mod config_bounds;
mod connection;
mod consumer_groups;
mod every_version;
mod features;
mod fetch;
mod groups;
mod list_offsets;
mod log_dirs;
mod message_sets;
mod metadata;
mod misuse;
mod monitoring;
mod monitoring_apis;
mod newest_versions;
mod nothing_there;
mod old_versions;
mod produce;
mod request_metrics;
mod share_fetch;
mod share_groups;
mod streams_groups;
mod timestamps;
mod topic_ids;
mod topics;
mod transactions;

use jackdaw_test_support::shared::{client, unique, with_topic};
use jackdaw_test_support::{Client, requests};

/// A connection, and the name of a group whose coordinator answers.
fn with_group(what: &str) -> (Client, String) {
    let (mut client, group) = (client(), unique(what));
    requests::coordinator(&mut client, &group);
    (client, group)
}
