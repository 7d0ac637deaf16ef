//! The commands that administer a cluster as its clients, one in each module.
//!
//! Reading order: `topic` shows the form of a command: its arguments, a plain `run`, and the async code that this starts. The
//! others can be read in any order. `cluster` has the reassignment plans that `topic` and `broker` use too; `position`
//! and `log_facts` are helpers.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod acl;
pub mod apply;
pub mod broker;
pub mod client_list;
pub mod cluster;
pub mod config;
pub mod doctor;
pub mod feature;
pub mod group;
pub mod log_dir;
mod log_facts;
pub mod mirror;
mod position;
pub mod quota;
pub mod schema;
pub mod token;
pub mod topic;
pub mod txn;
pub mod unmatched;
pub mod user;
pub mod zookeeper_bridge;
