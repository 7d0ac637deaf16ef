//! Who may come, and what he may do: TLS, SASL, access rules and quotas, as clients and operators meet them.
#![allow(clippy::unwrap_used, reason = "a test that meets a surprise should stop right there")]
#![allow(clippy::disallowed_methods, reason = "a test measures how long things take and looks at the files")]

mod acl;
mod certificates;
mod cluster;
mod command_config;
mod deployed;
mod group_shares;
mod mirror;
mod node_password;
mod permissions;
mod quota;
mod sasl;
mod schemas;
mod startup;
mod support;
mod tls;
mod undelete;
mod user;
mod user_removal;
