//! The transport layer that the broker's servers and its outbound clients share.
//!
//! - `bind`, `stream`, `tls`: sockets and TLS.
//! - `buffers`, `outgoing`, `request_budget`, `unsent`, `backlogs`: memory for requests and responses.
//! - `response_queue`: the order of the responses on a connection.
//! - `connections`, `hosts`: connection limits, and the host names in them.

pub(crate) mod backlogs;
pub(crate) mod bind;
pub(crate) mod buffers;
pub(crate) mod connections;
mod hosts;
pub(crate) mod outgoing;
pub(crate) mod request_budget;
pub(crate) mod response_queue;
pub(crate) mod socket_handle;
pub(crate) mod stream;
pub(crate) mod tls;
mod unsent;

pub use connections::Registry;
pub(crate) use connections::Software;
pub(crate) use hosts::{is_at, is_known};
pub use outgoing::Outgoing;
pub use request_budget::RequestBudget;
pub use tls::{Dial, NoTls, Tls};
pub(crate) use unsent::counted;
