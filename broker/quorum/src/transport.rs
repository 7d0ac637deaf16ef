//! The interface through which a node sends requests to other nodes. The application owns the connections.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use thiserror::Error;

/// The node that a request is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The receiver's `node.id`.
    pub id: u64,
    /// The `host:port` of the receiver's controller listener.
    pub address: String,
}

/// Why a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CallError {
    /// No connection could be established. The caller backs off before it retries.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The request may have been sent, and the receiver may have handled it.
    #[error("no response: {0}")]
    NoResponse(String),
}

/// The future response to a request.
pub type Call<'a> = Pin<Box<dyn Future<Output = Result<Bytes, CallError>> + Send + 'a>>;

/// Sends requests of the quorum to other nodes.
pub trait Transport: Send + Sync + 'static {
    /// Delivers `request` to [`Quorum::handle`](crate::Quorum::handle) on the target, and returns the response. The
    /// call fails once no byte has moved for `deadline`, and the caller may drop it earlier. Requests may be lost,
    /// duplicated and reordered.
    fn call(&self, target: Target, request: Bytes, deadline: Duration) -> Call<'_>;
}

/// The transport of a single-node quorum, which sends no requests. Every call fails.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoTransport;

impl Transport for NoTransport {
    fn call(&self, target: Target, _: Bytes, _: Duration) -> Call<'_> {
        let why = format!("node {} has no controller listener to send requests from", target.id);
        Box::pin(async { Err(CallError::Unreachable(why)) })
    }
}
