//! What an API implements, and the steps around it: decode the request, handle it, encode the response.

use std::pin::Pin;

use bytes::Bytes;
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{Encodable, HeaderVersion, Request};
use jackdaw_protocol::splice::Appender;

use super::admission::admit;
use super::context::Context;
use super::error_codes::ErrorCodes;
use super::throttle::{self, Throttled};
use crate::net::Outgoing;
use crate::net::response_queue::PendingResponse;
use crate::topics::Caller;

/// What a handler answers.
///
/// A handler changes state before it returns, and leaves only the waiting to `Later`: so requests of one connection take
/// effect in order, and one that waits does not hold up the work of those behind it. An API that has to change state in
/// its future is marked `exclusive` in the table.
pub(crate) enum Reply<R> {
    /// The answer.
    Now(R),
    /// The answer, once the future is done.
    Later(Pin<Box<dyn Future<Output = R> + Send>>),
    /// Close the connection, for this reason.
    Close(String),
}

impl<R> Reply<R> {
    /// An answer that waits.
    pub(crate) fn later(future: impl Future<Output = R> + Send + 'static) -> Reply<R> {
        Reply::Later(Box::pin(future))
    }
}

/// An API: its versions and what it does.
pub(crate) trait Handler: Request<Response: Send + Throttled + ErrorCodes> + Send + 'static {
    /// Lowest version served.
    const MIN: i16 = <Self as jackdaw_protocol::messages::Message>::VERSIONS.min;
    /// Highest version served.
    const MAX: i16 = <Self as jackdaw_protocol::messages::Message>::VERSIONS.max;
    /// Lowest version named in ApiVersions.
    const ADVERTISED_MIN: i16 = Self::MIN;
    /// Whether it asks the quotas for thread time by itself, or has none.
    const ASKS_QUOTAS: bool = false;

    /// Whether handling this request may create a topic as a side effect. It then waits for a permit, so its API must be
    /// `exclusive`.
    fn auto_creates(&self, _ctx: &Context<'_>) -> bool {
        false
    }

    /// Does the work of one request of version `ctx.api_version`.
    fn handle(self, ctx: &Context<'_>) -> Reply<Self::Response>;

    /// Appends a response to `out`.
    fn encode(response: Self::Response, correlation_id: i32, version: i16, out: &mut Outgoing) -> Result<(), String> {
        let flexible = <Self::Response as HeaderVersion>::header_version(version) >= 1;
        out.frame(correlation_id, flexible, |tail| response.encode(&mut Appender(tail), version))
            .map_err(|error| format!("cannot encode the response in version {version}: {error}"))
    }
}

/// What became of a request.
pub enum Served {
    /// Its answer is in `Outgoing`.
    Answered,
    /// Its answer comes.
    Later(PendingResponse),
    /// It has no answer.
    Silent,
    /// The connection must be closed.
    Close(String),
}

/// Guards and decodes a request body of a version in the served range.
pub(crate) fn decode<R: Request>(version: i16, body: Bytes) -> Result<R, String> {
    let mut body = guard::readable_request(R::KEY, version, body).map_err(|error| error.to_string())?;
    R::decode(&mut body, version).map_err(|error| error.to_string())
}

pub(crate) fn serve<H: Handler>(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    match decode::<H>(ctx.api_version, body) {
        Ok(request) if request.auto_creates(ctx) => {
            admit(Caller::AutoCreation, ctx, out, move |ctx, out| respond(request, ctx, correlation_id, out))
        }
        Ok(request) => respond(request, ctx, correlation_id, out),
        Err(reason) => Served::Close(reason),
    }
}

fn respond<H: Handler>(request: H, ctx: &Context<'_>, correlation_id: i32, out: &mut Outgoing) -> Served {
    let version = ctx.api_version;
    let reply = request.handle(ctx);
    let throttle_ms = if H::ASKS_QUOTAS { 0 } else { throttle::of_request(ctx) };
    match reply {
        Reply::Now(response) => match write::<H>(response, throttle_ms, correlation_id, version, out) {
            Ok(()) => Served::Answered,
            Err(reason) => Served::Close(reason),
        },
        Reply::Later(future) => Served::Later(Box::pin(async move {
            let mut out = Outgoing::default();
            match write::<H>(future.await, throttle_ms, correlation_id, version, &mut out) {
                Ok(()) => out,
                Err(reason) => Outgoing::broken(reason),
            }
        })),
        Reply::Close(reason) => Served::Close(reason),
    }
}

/// Writes a response with a throttle time of at least `throttle_ms`, during which the connection is not read.
pub(crate) fn write<H: Handler>(
    mut response: H::Response,
    throttle_ms: i32,
    correlation_id: i32,
    version: i16,
    out: &mut Outgoing,
) -> Result<(), String> {
    let throttle_ms = response.throttle(throttle_ms);
    response.each_error_code(|code| out.errors.add(code));
    <H as Handler>::encode(response, correlation_id, version, out)?;
    out.pause(throttle_ms);
    Ok(())
}
