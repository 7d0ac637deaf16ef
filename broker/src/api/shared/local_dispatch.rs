//! Dispatches requests that have no connection of their own: those from this node, and those inside an Envelope.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};

use bytes::{Buf, Bytes};
use jackdaw_broker_core::quota::Worked;
use jackdaw_protocol::messages;

use crate::api::{ConnectionInfo, Context, Served, Serving, find};
use crate::broker::{AnswerHere, Broker};
use crate::net::Outgoing;

/// Handles a request of this node itself, as the active controller would one that came on its listener. Gives the body of the
/// answer.
pub(crate) fn answer(broker: Arc<Broker>, key: i16, version: i16, body: Bytes) -> AnswerHere {
    Box::pin(async move { begin_own(&broker, key, version, body)?.finish().await })
}

fn begin_own(broker: &Arc<Broker>, key: i16, version: i16, body: Bytes) -> Result<Begun, String> {
    let nowhere = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
    let listener = "this node".into();
    let connection = Arc::new(ConnectionInfo {
        id: 0,
        peer: nowhere,
        local: nowhere,
        listener,
        serving: Serving::Controller,
        authenticated: OnceLock::new(),
        login: None,
        worked: Worked::default(),
    });
    let ctx = Context { broker, connection: &connection, client_id: None, api_key: key, api_version: version };
    begin(&ctx, key, body)
}

/// A request whose work is done.
pub(crate) struct Begun {
    served: Served,
    out: Outgoing,
    has_tags: bool,
}

/// Does the work of a request of a served version.
pub(crate) fn begin(ctx: &Context<'_>, key: i16, body: Bytes) -> Result<Begun, String> {
    let serve = find(key).and_then(|row| row.each()).ok_or_else(|| format!("API key {key} is not supported"))?;
    let mut out = Outgoing::default();
    let served = serve(ctx, 0, body, &mut out);
    let has_tags = messages::response_header_version(key, ctx.api_version) == Some(1);
    Ok(Begun { served, out, has_tags })
}

impl Begun {
    /// The body of the answer.
    pub(crate) async fn finish(self) -> Result<Bytes, String> {
        let mut out = match self.served {
            Served::Answered => self.out,
            Served::Later(coming) => coming.await,
            Served::Silent => return Err("the request produced no response".to_owned()),
            Served::Close(reason) => return Err(reason),
        };
        if let Some(reason) = out.take_broken() {
            return Err(reason);
        }
        let mut frame = out.into_bytes();
        // Length and header, which the caller replaces by its own.
        let head = 8 + usize::from(self.has_tags);
        if frame.len() < head {
            return Err("the response has no header".to_owned());
        }
        frame.advance(head);
        Ok(frame)
    }
}
