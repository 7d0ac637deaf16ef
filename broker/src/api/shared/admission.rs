//! Bounds the threads that wait for the metadata's command lock, or for the logs of a new topic.
//!
//! A request that may change the metadata needs a permit. Without one it waits as a future, which holds no thread, so
//! its API must be `exclusive`. Fencing, heartbeats and ISR changes need none: each broker sends them one at a time.

use crate::api::{Context, Served};
use crate::net::Outgoing;
use crate::topics::Caller;

/// Calls `serve` with a permit: at once if one is free, and else after the requests that wait already.
pub(crate) fn admit(
    caller: Caller,
    ctx: &Context<'_>,
    out: &mut Outgoing,
    serve: impl FnOnce(&Context<'_>, &mut Outgoing) -> Served + Send + 'static,
) -> Served {
    admit_boxed(caller, ctx, out, Box::new(serve))
}

type BoxedServe = Box<dyn FnOnce(&Context<'_>, &mut Outgoing) -> Served + Send>;

/// Not generic, so that it is compiled once and not for each API.
fn admit_boxed(caller: Caller, ctx: &Context<'_>, out: &mut Outgoing, serve: BoxedServe) -> Served {
    if let Ok(_permit) = ctx.broker.topics.store().permits(caller).try_acquire() {
        return serve(ctx, out);
    }
    let (broker, connection, client_id) = (ctx.broker.clone(), ctx.connection.clone(), ctx.client_id.cloned());
    let (api_key, api_version) = (ctx.api_key, ctx.api_version);
    Served::Later(Box::pin(async move {
        let permit = broker.topics.store().permits(caller).acquire().await;
        let (client_id, mut out) = (client_id.as_ref(), Outgoing::default());
        let served =
            serve(&Context { broker: &broker, connection: &connection, client_id, api_key, api_version }, &mut out);
        drop(permit);
        match served {
            Served::Answered | Served::Silent => out,
            Served::Later(response) => response.await,
            Served::Close(reason) => Outgoing::broken(reason),
        }
    }))
}

#[cfg(test)]
mod tests;
