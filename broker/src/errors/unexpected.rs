//! The only source of UNKNOWN_SERVER_ERROR. That code gives a client no hint, so the broker logs the cause.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::panic::Location;
use std::sync::LazyLock;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::clock::Clock;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::text::escape;
use parking_lot::Mutex;

use crate::metrics::symptoms;

/// Fills an entry of a response until its result replaces it. It is never sent.
pub(crate) const PLACEHOLDER: ResponseError = ResponseError::UnknownServerError;

/// Returns UNKNOWN_SERVER_ERROR for a fault of the broker, which `doctor` reports if it recurs.
#[cold]
#[track_caller]
pub(crate) fn unexpected(cause: &dyn Display) -> ResponseError {
    let error = without_code(cause);
    symptoms::count_with_message(error.code(), &escape(&cause.to_string()));
    error
}

/// Returns UNKNOWN_SERVER_ERROR for a client's mistake that has no other code. Logs `cause` once a minute for each caller,
/// because clients retry.
#[cold]
#[track_caller]
pub(crate) fn without_code(cause: &dyn Display) -> ResponseError {
    static CLOCK: LazyLock<Clock> = LazyLock::new(Clock::new);
    static THROTTLES: Mutex<BTreeMap<&Location<'static>, LogThrottle>> = Mutex::new(BTreeMap::new());
    let now_ms = CLOCK.monotonic().as_millis() as u64;
    if THROTTLES.lock().entry(Location::caller()).or_default().is_due(now_ms) {
        tracing::warn!(%cause, "a request failed with UNKNOWN_SERVER_ERROR; repeats are not logged for a minute");
    }
    ResponseError::UnknownServerError
}

/// [`unexpected`], for a job that ended without a result.
#[track_caller]
pub(crate) fn job_failed() -> ResponseError {
    unexpected(&"its job has panicked, or the broker is shutting down")
}

/// [`without_code`], in place of an error code that the client's version does not know.
#[track_caller]
pub(super) fn too_new(code: i16) -> ResponseError {
    let error = ResponseError::try_from_code(code).unwrap_or(PLACEHOLDER);
    without_code(&format_args!("the client is too old for the actual error, {error:?} ({code})"))
}
