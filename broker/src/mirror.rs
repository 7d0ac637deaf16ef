//! Mirrors: copies of another cluster's topics, with the same offsets and bytes.
//!
//! - `source`: the client for the source cluster.
//! - `leaders`: gives each partition that this broker leads (`led`) to a `copier`, which fetches and appends, or to `stop`.
//!   Both send `reports` to the controller.
//! - `tasks`: runs each mirror's `poller`, for the topics that `discovery` finds, and its copier of group `offsets`.
//! - `promotion`: checks that nothing is left to copy.

mod copier;
pub(crate) mod discovery;
pub(crate) mod leaders;
mod led;
mod offsets;
mod poller;
pub(crate) mod promotion;
mod reports;
pub(crate) mod source;
mod stop;
pub(crate) mod tasks;
