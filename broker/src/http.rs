//! HTTP. `server` is the listener of `metrics.listener`: through its `monitor` it serves `metrics` and `health`. `client`
//! downloads OAUTHBEARER signing keys.

pub(crate) mod client;
pub(crate) mod health;
pub(crate) mod metrics;
pub(crate) mod monitor;
pub(crate) mod server;
