//! HTTP. `server` is the listener of `metrics.listener`: through its `monitor` it serves `metrics` and `health`.

pub(crate) mod health;
pub(crate) mod metrics;
pub(crate) mod monitor;
pub(crate) mod server;
