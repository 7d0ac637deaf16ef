//! HTTP: `server` serves the text that `metrics` renders, and `client` downloads OAUTHBEARER signing keys.

pub(crate) mod client;
pub(crate) mod metrics;
pub(crate) mod server;
