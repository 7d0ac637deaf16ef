//! Limits the responses of list and describe requests, where a few bytes of request can select all of the broker's state.
//!
//! One response can have `admin.response.max.bytes`. It gets less while other large responses are unread, so that many
//! connections cannot multiply the limit. A list is never truncated: it is complete, or it is an error.

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::limits::{LARGE_RESPONSE_BYTES, UNSENT_RESPONSES};
use jackdaw_protocol::messages::{Encodable, ResponseError};

use crate::api::Context;
use crate::errors::Failure;

/// Several of these responses have no field for a message, so the log has the reason.
static LOG: LogThrottle = LogThrottle::new();

/// The bytes that are left for one response.
pub(crate) struct ResponseLimit {
    /// `None` after a part did not fit, so that no later part is accepted.
    left: Option<usize>,
    /// `admin.response.max.bytes`
    configured: usize,
    /// Unread responses have lowered the limit.
    is_lowered: bool,
    version: i16,
    now_ms: u64,
}

/// A part of a response does not fit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TooLarge {
    configured: usize,
    is_lowered: bool,
}

impl ResponseLimit {
    pub(crate) fn new(ctx: &Context<'_>) -> ResponseLimit {
        let configured = ctx.broker.config().memory.response_bytes;
        let unsent = ctx.broker.connections.unsent_bytes(ctx.connection.id, configured);
        let free = configured.saturating_mul(UNSENT_RESPONSES).saturating_sub(unsent);
        let left = configured.min(free.max(LARGE_RESPONSE_BYTES));
        let (version, now_ms) = (ctx.api_version, ctx.broker.clock.coarse_ms());
        ResponseLimit { left: Some(left), configured, is_lowered: left < configured, version, now_ms }
    }

    /// Accounts for `bytes` of the response.
    pub(crate) fn take(&mut self, bytes: usize) -> Result<(), TooLarge> {
        self.left = self.left.and_then(|left| left.checked_sub(bytes));
        if self.left.is_some() {
            return Ok(());
        }
        let error = TooLarge { configured: self.configured, is_lowered: self.is_lowered };
        if LOG.is_due(self.now_ms) {
            tracing::warn!("rejected a list or describe request: {}", error.message());
        }
        Err(error)
    }

    /// Builds one part and accounts for it. After a part did not fit, `build` is not called.
    pub(crate) fn admit<T: Encodable>(&mut self, build: impl FnOnce() -> T) -> Result<T, TooLarge> {
        self.take(0)?;
        let part = build();
        // A part that cannot be encoded is reported when the response is encoded.
        self.take(part.compute_size(self.version).unwrap_or(0))?;
        Ok(part)
    }

    /// Collects all parts, or stops at the first that does not fit.
    pub(crate) fn collect<T: Encodable>(&mut self, parts: impl Iterator<Item = T>) -> Result<Vec<T>, TooLarge> {
        parts.map(|part| self.admit(|| part)).collect()
    }
}

impl TooLarge {
    /// Retriable if the response may fit once other clients have read theirs.
    pub(crate) fn error(self) -> ResponseError {
        if self.is_lowered { ResponseError::ThrottlingQuotaExceeded } else { ResponseError::PolicyViolation }
    }

    /// Like [`TooLarge::error`], for a request that consumers send. Older Java consumers retry only coordinator errors,
    /// and throw any other error from `poll`.
    pub(crate) fn consumer_error(self) -> ResponseError {
        if self.is_lowered { ResponseError::CoordinatorLoadInProgress } else { self.error() }
    }

    pub(crate) fn message(self) -> String {
        let setting = format!("admin.response.max.bytes={}", self.configured);
        match self.is_lowered {
            true => format!("unread responses fill the memory that {setting} allows: retry later"),
            false => format!("the response is larger than {setting}: request less at once, or raise the setting"),
        }
    }
}

impl From<TooLarge> for Failure {
    fn from(error: TooLarge) -> Failure {
        Failure::with(error.error(), error.message())
    }
}
