//! Streams groups (KIP-1071): the coordinator knows the application's topology and assigns its tasks.
//!
//! Reading order: [`topology`] and [`layout`] (which tasks exist), `assignor` (who should run them), `reconcile` (how a
//! member gets there), `group` (the state), `static_members`, `task_offsets`, `endpoints`, [`heartbeat`] (the protocol),
//! `member_settings`, [`describe`], and [`records`].

mod assignor;
pub mod describe;
mod endpoints;
mod group;
pub mod heartbeat;
pub mod layout;
pub mod member_settings;
mod reconcile;
pub mod records;
mod static_members;
pub mod task_offsets;
pub mod tasks;
pub mod topology;

pub(super) use group::StreamsGroup;

#[cfg(test)]
mod tests;
