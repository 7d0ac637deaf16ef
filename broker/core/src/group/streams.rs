//! Streams groups (KIP-1071): the coordinator knows the application's topology and assigns its tasks.
//!
//! Reading order: [`topology`] and [`layout`] (which tasks exist), `assignor` (who should run them), `reconcile` (how a
//! member gets there), `group` (the state), `endpoints`, [`heartbeat`] (the protocol), [`describe`], and [`records`].

mod assignor;
pub mod describe;
mod endpoints;
mod group;
pub mod heartbeat;
pub mod layout;
mod reconcile;
pub mod records;
pub mod tasks;
pub mod topology;

pub(super) use group::StreamsGroup;

#[cfg(test)]
mod tests;
