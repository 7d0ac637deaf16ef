//! Time and memory limits for connections to a SASL listener that have not authenticated yet.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::limits;
use jackdaw_protocol::frame::Frame;
use jackdaw_protocol::messages::{ApiVersionsRequest, Request, SaslAuthenticateRequest, SaslHandshakeRequest};
use tokio::time::{Instant, Sleep};

use crate::api::{self, Row};
use crate::authentication::{Barred, Login};
use crate::net::tls::step_deadline;

/// The deadlines of a connection that has not authenticated yet.
pub(crate) struct LoginDeadlines {
    step: Pin<Box<Sleep>>,
    step_timeout: Duration,
    total: Instant,
}

impl LoginDeadlines {
    pub(crate) fn until(deadline: Instant, step_timeout: Duration) -> LoginDeadlines {
        let step = Box::pin(tokio::time::sleep_until(step_deadline(step_timeout, deadline)));
        LoginDeadlines { step, step_timeout, total: deadline }
    }

    /// Gives the client time for its next request.
    pub(crate) fn begin_step(&mut self) {
        self.step.as_mut().reset(step_deadline(self.step_timeout, self.total));
    }

    /// Ready when the current step, or the whole authentication, has timed out.
    pub(crate) fn poll_late(&mut self, cx: &mut Context<'_>) -> Poll<Barred> {
        self.step.as_mut().poll(cx).map(|()| Barred {
            kind: "authentication timed out",
            why: match self.step.deadline() == self.total {
                true => format!("the client did not authenticate within {:?}", limits::LOGIN_TOTAL),
                false => format!(
                    "the client sent no request for {:?}: it may not be configured for SASL, or may poll too rarely",
                    self.step_timeout
                ),
            },
        })
    }

    /// The latest time to close the connection. It is extended if `delay`, the wait after a failed authentication, is longer than
    /// the timeout of one step.
    pub(crate) fn end(&self, delay: Duration) -> Instant {
        self.step.deadline() + delay.saturating_sub(self.step_timeout)
    }
}

/// Runs `work` until the deadline `end`, if there is one. After the deadline, `work` is still polled once.
pub(crate) async fn until(end: Option<Instant>, work: impl Future<Output = ()>) {
    match end {
        Some(end) => {
            let _ = tokio::time::timeout_at(end, work).await;
        }
        None => work.await,
    }
}

/// Whether a request is allowed before authentication, and can advance or fail it.
pub(crate) fn is_of_login(row: &Row) -> bool {
    [SaslHandshakeRequest::KEY, SaslAuthenticateRequest::KEY, ApiVersionsRequest::KEY].contains(&row.key)
}

/// The token of a request, if it needs [`Login::verify_ticket`] before it is handled.
#[cold]
pub(crate) fn ticket_in(login: &Login, frame: &Frame) -> Option<Bytes> {
    if frame.api_key != SaslAuthenticateRequest::KEY || !login.awaits_ticket() {
        return None;
    }
    // Ignore a decoding error here, because the SaslAuthenticate handler reports it.
    api::decode::<SaslAuthenticateRequest>(frame.api_version, frame.body.clone()).ok().map(|request| request.auth_bytes)
}

/// Accepts a request if the client's SASL session is valid, or if the request is a step of authentication.
pub(crate) fn check(login: &Login, row: &Row, coarse_ms: u64) -> Result<(), Barred> {
    if login.is_open(coarse_ms) || is_of_login(row) {
        return Ok(());
    }
    Err(match login.has_been_open() {
        true => Barred {
            kind: "session expired",
            why: format!(
                "received {} after the SASL session expired (connections.max.reauth.ms, or the token's lifetime)",
                row.name
            ),
        },
        false => Barred {
            kind: "request before authentication",
            why: format!("received {} first: set the client's security.protocol and sasl.mechanism", row.name),
        },
    })
}

/// The error for a request that exceeds the size limit before authentication.
pub(crate) fn too_large(size: u32, limit: usize) -> Barred {
    let why = format!("a request of {size} bytes before authentication exceeds sasl.server.max.receive.size={limit}");
    Barred { kind: "request too large", why }
}
