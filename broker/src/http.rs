//! HTTP: the metrics endpoint, and the client that downloads OAUTHBEARER signing keys.

pub(crate) mod client;
pub(crate) mod metrics;
pub(crate) mod server;
