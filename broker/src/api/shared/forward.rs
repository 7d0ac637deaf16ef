//! Forwards requests that only the active controller can handle, and relays its responses.
//!
//! An API is forwarded if its row is built with [`forwarded_row`](super::row::forwarded_row). The request is sent
//! unchanged to the controller's listener, in an Envelope with the client's address and principal.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::future::BoxFuture;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{
    CreateTopicsRequest, Decodable, DefaultPrincipalData, Encodable, EnvelopeRequest, HeaderVersion, Request,
    ResponseError, StrBytes,
};
use uuid::Uuid;

use super::admission::admit;
use super::error_codes::ErrorCodes;
use super::handler::{serve, write};
use super::throttle;
use crate::api::errors::Failure;
use crate::api::{ConnectionInfo, Context, Handler, Reply, Served, Serving, decode};
use crate::broker::Broker;
use crate::control_plane::auto_create;
use crate::control_plane::call::{ControllerRequest, call_controller};
use crate::net::Outgoing;
use crate::tiering::disabling::Comparison;
use crate::topics::Caller;

/// A request that only the active controller decides.
pub(crate) trait Forwarded: Handler + ControllerRequest {
    /// Whether it never changes the metadata, and so needs no permit.
    const IS_READ_ONLY: bool = false;

    /// The answer to a request that found no controller: everything in it failed, for this reason.
    fn refuse(self, version: i16, error: ResponseError, message: &str) -> Self::Response;

    /// Whether this broker answers by itself what is asked.
    fn is_local(&self, _ctx: &Context<'_>) -> bool {
        false
    }

    /// Why this broker does not even pass the request on: for what it alone knows, such as its own file.
    fn objection(&self, _ctx: &Context<'_>) -> Option<Failure> {
        None
    }

    /// The topics whose tiering the request disables. This broker compares their replicas before it forwards the request.
    fn disables_tiering(&self, _ctx: &Context<'_>) -> Vec<Uuid> {
        Vec::new()
    }
}

/// Handles the request if this node is the active controller, and passes it on if it is not, or gives way meanwhile.
pub(crate) fn serve_or_forward<H: Forwarded>(
    ctx: &Context<'_>,
    correlation_id: i32,
    body: Bytes,
    out: &mut Outgoing,
) -> Served {
    let (version, is_client) = (ctx.api_version, ctx.connection.serving == Serving::Clients);
    if ctx.broker.channel.is_active() {
        let serve = if is_client { serve_here::<H> } else { serve::<H> };
        // Each other broker forwards over one connection, and so blocks one thread at most.
        let is_from_here = is_client || ctx.connection.id == 0;
        if H::IS_READ_ONLY || !is_from_here {
            return serve(ctx, correlation_id, body, out);
        }
        return admit(Caller::Admin, ctx, out, move |ctx, out| serve(ctx, correlation_id, body, out));
    }
    let request = match decode::<H>(version, body.clone()) {
        Ok(request) => request,
        Err(reason) => return Served::Close(reason),
    };
    if request.is_local(ctx) {
        return serve::<H>(ctx, correlation_id, body, out);
    }
    let to = Address { correlation_id, version, throttle_ms: throttle::of_request(ctx) };
    if !is_client {
        // Clients that ask here look for the active controller by themselves.
        let message = "This is not the correct controller for this cluster.";
        return to.answer::<H>(request.refuse(version, ResponseError::NotController, message), out);
    }
    if let Some(failure) = request.objection(ctx) {
        let message = failure.message.unwrap_or_default();
        return to.answer::<H>(request.refuse(version, failure.error, &message), out);
    }
    let sent = send_envelope(ctx.broker.clone(), envelope::<H>(ctx, &body), H::KEY, request.disables_tiering(ctx));
    Served::Later(Box::pin(pass_on(ctx.broker.clone(), sent, request, to)))
}

/// Handles a client's request as the active controller. If this one gives way before it has carried out anything, the next one is
/// asked.
fn serve_here<H: Forwarded>(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    let version = ctx.api_version;
    let request = match decode::<H>(version, body.clone()) {
        Ok(request) => request,
        Err(reason) => return Served::Close(reason),
    };
    let reply = request.handle(ctx);
    let throttle_ms = if H::ASKS_QUOTAS { 0 } else { throttle::of_request(ctx) };
    let to = Address { correlation_id, version, throttle_ms };
    let is_final = |response: &H::Response| H::error_code(response) != ResponseError::NotController.code();
    let coming = match reply {
        Reply::Now(response) if is_final(&response) => return to.answer::<H>(response, out),
        Reply::Now(response) => Box::pin(std::future::ready(response)),
        Reply::Later(future) => future,
        Reply::Close(reason) => return Served::Close(reason),
    };
    let (broker, envelope) = (ctx.broker.clone(), envelope::<H>(ctx, &body));
    Served::Later(Box::pin(async move {
        let response = coming.await;
        if is_final(&response) {
            return to.answer_alone::<H>(response);
        }
        match decode::<H>(version, body) {
            Ok(request) => {
                pass_on(broker.clone(), send_envelope(broker, envelope, H::KEY, Vec::new()), request, to).await
            }
            Err(reason) => Outgoing::broken(reason),
        }
    }))
}

/// The body of the controller's response. The future is boxed, so that it is compiled once and not for each API.
type Sent = BoxFuture<'static, Result<Bytes, (ResponseError, String)>>;

/// Relays the response of the active controller.
async fn pass_on<H: Forwarded>(broker: Arc<Broker>, sent: Sent, request: H, to: Address) -> Outgoing {
    let data = match sent.await {
        Ok(data) => data,
        Err((error, message)) => return to.answer_alone::<H>(request.refuse(to.version, error, &message)),
    };
    let mut out = Outgoing::default();
    match read_answer::<H>(to.version, &data) {
        Some(response) if broker.quotas.is_on() => return to.answer_alone::<H>(response),
        Some(response) => response.each_error_code(|code| out.errors.add(code)),
        None => {}
    }
    let flexible = <H::Response as HeaderVersion>::header_version(to.version) >= 1;
    let len = data.len();
    out.frame_of_parts(to.correlation_id, flexible, [data], len);
    out
}

/// Sends a request to the active controller, wherever it is. `disabled` is [`Forwarded::disables_tiering`].
fn send_envelope(broker: Arc<Broker>, mut envelope: EnvelopeRequest, api_key: i16, disabled: Vec<Uuid>) -> Sent {
    Box::pin(async move {
        if !disabled.is_empty() {
            // The rejection is not left to the controller, because one of an earlier release ignores the tag.
            let compared = Comparison::default().complete(&broker, &disabled).await.into_passed();
            let compared = compared.map_err(|rejected| (ResponseError::InvalidConfig, rejected.to_string()))?;
            envelope = envelope.with_field(fields::COMPARED, compared);
        }
        let within = Duration::from_millis(broker.config().request_timeout_ms);
        let response = call_controller(&broker, &envelope, within).await.map_err(|error| {
            tracing::warn!(%error, api_key, "cannot forward a request to the active controller");
            (ResponseError::RequestTimedOut, error.to_string())
        })?;
        match (response.response_data, ResponseError::try_from_code(response.error_code)) {
            (Some(data), None) => Ok(data),
            (_, error) => {
                let error = error.unwrap_or_else(|| crate::errors::unexpected(&"the controller's response is empty"));
                Err((error, "The controller did not accept the request.".to_owned()))
            }
        }
    })
}

/// Which request an answer is for, and how long its client is to wait.
#[derive(Clone, Copy)]
struct Address {
    correlation_id: i32,
    version: i16,
    throttle_ms: i32,
}

impl Address {
    fn answer<H: Forwarded>(self, response: H::Response, out: &mut Outgoing) -> Served {
        match write::<H>(response, self.throttle_ms, self.correlation_id, self.version, out) {
            Ok(()) => Served::Answered,
            Err(reason) => Served::Close(reason),
        }
    }

    /// An answer that comes later.
    fn answer_alone<H: Forwarded>(self, response: H::Response) -> Outgoing {
        let mut out = Outgoing::default();
        match write::<H>(response, self.throttle_ms, self.correlation_id, self.version, &mut out) {
            Ok(()) => out,
            Err(reason) => Outgoing::broken(reason),
        }
    }
}

/// Whether a controller's answer says that another one is to be asked.
pub(crate) fn gave_way<H: Forwarded>(version: i16, data: &Bytes) -> bool {
    let answer = read_answer::<H>(version, data);
    answer.is_some_and(|answer| H::error_code(&answer) == ResponseError::NotController.code())
}

/// The controller's answer, whose throttle time holds on this connection.
pub(crate) fn read_answer<H: Handler>(version: i16, data: &Bytes) -> Option<H::Response> {
    guard::check_response(H::KEY, version, data).ok()?;
    H::Response::decode(&mut data.clone(), version).ok()
}

/// The request with its header, as it would be on a connection, and whom it came from.
pub(crate) fn envelope<H: Handler>(ctx: &Context<'_>, body: &Bytes) -> EnvelopeRequest {
    wrap(ctx, H::KEY, H::header_version(ctx.api_version), body)
}

fn wrap(ctx: &Context<'_>, api_key: i16, header_version: i16, body: &Bytes) -> EnvelopeRequest {
    let client_id = ctx.client_id.map(|id| id.as_bytes());
    let mut data = BytesMut::with_capacity(11 + client_id.map_or(0, <[u8]>::len) + body.len());
    data.put_i16(api_key);
    data.put_i16(ctx.api_version);
    data.put_i32(0);
    // Two bytes said its length when it came.
    data.put_i16(client_id.map_or(-1, |id| id.len() as i16));
    data.put_slice(client_id.unwrap_or_default());
    if header_version >= 2 {
        data.put_u8(0);
    }
    data.put_slice(body);
    let host = match ctx.connection.peer.ip() {
        IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
        IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
    };
    EnvelopeRequest::default()
        .with_request_data(data.freeze())
        .with_request_principal(Some(principal(ctx.connection)))
        .with_client_host_address(host)
}

/// Wraps a request so that the controller authorizes and charges it as this client's.
pub(crate) fn as_client(request: &CreateTopicsRequest, ctx: &Context<'_>) -> Option<EnvelopeRequest> {
    let (api_key, api_version) = (CreateTopicsRequest::KEY, auto_create::ENVELOPED_VERSION);
    let mut body = BytesMut::new();
    request.encode(&mut body, api_version).ok()?;
    Some(envelope::<CreateTopicsRequest>(&Context { api_key, api_version, ..*ctx }, &body.freeze()))
}

/// Whose request it is, as Kafka's default principal builder writes it.
fn principal(connection: &ConnectionInfo) -> Bytes {
    let known = connection.principal();
    let data = DefaultPrincipalData::default()
        .with_type(StrBytes::from_string(known.kind.clone()))
        .with_name(StrBytes::from_string(known.name.clone()))
        .with_token_authenticated(connection.is_by_token());
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    data.encode(&mut bytes, 0).expect("version 0 has every field");
    bytes.freeze()
}

#[cfg(test)]
mod tests;
