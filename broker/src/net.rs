//! Sockets: the only module that names them.
//!
//! Named here is what the broker is made of. [`listener`], [`early`] and [`metrics`] serve it: they stand above `api`, and only
//! `start` names them.

mod answers;
mod budget;
mod buffers;
mod connection;
pub mod early;
mod entry;
mod fetch;
mod hosts;
mod link;
pub mod listener;
mod login;
pub mod metrics;
mod outgoing;
mod peer;
mod registry;
mod stranger;
mod stream;
mod tls;
mod unsent;

pub use answers::{Answers, LaterAnswer};
pub use budget::RequestBudget;
pub use fetch::fetch;
pub use hosts::{is_at, is_known};
pub use outgoing::Outgoing;
pub use peer::{Peer, PeerConfig, PeerError};
pub use registry::Registry;
pub use tls::{Dial, NoTls, Tls};
pub(crate) use unsent::unsent_bytes;
