//! Code that the handlers of several APIs share.
//!
//! - `row`, `handler`: what the table of APIs is made of, and what an API implements.
//! - `context`, `authorization`, `throttle`, `response_budget`: the state, ACL checks, quotas and size limits of a
//!   request.
//! - `error_codes`, `topic_failures`: the errors of each response and of each topic, for metrics.
//! - `forward`, `local_dispatch`: requests for the active controller, and requests without a connection.
//! - `group_relay`: offset requests of version 0, which clients send to any broker.
//! - `features`: the check that a kind of groups is enabled.
//! - `share_state`, `share_offsets`: code common to the APIs of the share coordinator, and to those of a share group's offsets.
//! - `share_session`: sessions and acknowledgements of ShareFetch and ShareAcknowledge.
//! - `misuse`, `telemetry`: what handlers pass to misuse detection and to client telemetry.
//! - `admission`: bounds the requests that wait to change the metadata.
//! - `metadata_share`: a principal's share of the limits on partitions and configs.
//! - `topology`, `leader_hints`: brokers, partitions and leaders in responses.
//! - `group`, `txn`, `token`: code common to the group, transaction and delegation token APIs.

pub(super) mod admission;
pub(super) mod authorization;
pub(super) mod context;
pub(super) mod error_codes;
mod features;
pub(crate) mod forward;
pub(super) mod group;
pub(super) mod group_relay;
pub(super) mod handler;
pub(super) mod leader_hints;
pub(crate) mod local_dispatch;
pub(super) mod metadata_share;
pub(super) mod misuse;
pub(super) mod response_budget;
pub(super) mod row;
pub(super) mod share_offsets;
pub(super) mod share_session;
pub(super) mod share_state;
pub(super) mod telemetry;
pub(super) mod throttle;
pub(super) mod token;
pub(super) mod topic_failures;
pub(super) mod topology;
pub(super) mod txn;
