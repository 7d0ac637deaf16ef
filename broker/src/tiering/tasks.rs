//! The background tasks of tiered storage.
//!
//! - `upload`: uploads rolled segments, and backups.
//! - `download`: fills the log of a new leader from its backup.
//! - `reload`: does the same for group offsets and schemas, from their copies.
//! - `retention`: applies retention to both tiers.
//! - `steps`: restarts logs at the end of their tiered records, and raises their log start offsets.
//! - `bucket`: uploads checkpoints, and deletes unused objects.

pub(crate) mod bucket;
mod download;
mod reload;
pub(crate) mod retention;
pub(crate) mod steps;
pub(crate) mod upload;
