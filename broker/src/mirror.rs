//! Mirrors: copies of another cluster's topics, with the same offsets and bytes.
//!
//! - `source`: the client for the source cluster.
//! - `leaders`: gives each partition that this broker leads (`led`) to a `copier`, which fetches and appends, or to `stop`.
//!   Both send `reports` to the controller.

mod copier;
pub(crate) mod leaders;
mod led;
mod reports;
pub(crate) mod source;
mod stop;
