//! Envelope, 0: a client's request, as the broker that got it passes it on to the active controller (KIP-590).
//!
//! Only on the controller listener, and only for requests that are forwarded. The client's address and principal travel along.
//! If the controller has given way before it carried out anything, the envelope itself says NOT_CONTROLLER, and that broker asks the
//! next controller.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use jackdaw_broker_core::quota::Worked;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::frame;
use jackdaw_protocol::messages::{Decodable, DefaultPrincipalData, EnvelopeRequest, EnvelopeResponse, ResponseError};
use jackdaw_security::Principal;
use jackdaw_security::acl::Operation;

use super::shared::local_dispatch;
use super::{Authenticated, ConnectionInfo, Context, Handler, Reply, Serving};
use crate::tiering::disabling::Comparison;

impl Handler for EnvelopeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<EnvelopeResponse> {
        if ctx.check_cluster(Operation::ClusterAction).is_err() {
            return Reply::Now(refused(ResponseError::ClusterAuthorizationFailed));
        }
        if !ctx.broker.channel.is_active() {
            return Reply::Now(refused(ResponseError::NotController));
        }
        let compared = self.field(fields::COMPARED).unwrap_or_default();
        Comparison::with_forwarded(compared, || begin(&self, ctx)).unwrap_or_else(|error| Reply::Now(refused(error)))
    }
}

fn begin(envelope: &EnvelopeRequest, ctx: &Context<'_>) -> Result<Reply<EnvelopeResponse>, ResponseError> {
    let invalid = |_| ResponseError::InvalidRequest;
    let frame = frame::parse_header(envelope.request_data.clone(), super::is_flexible);
    let frame = frame.map_err(|_| ResponseError::InvalidRequest)?;
    let row = super::find(frame.api_key).filter(|row| row.is_forwarded).ok_or(ResponseError::InvalidRequest)?;
    if !(row.min..=row.max).contains(&frame.api_version) {
        return Err(ResponseError::UnsupportedVersion);
    }
    let client = address(&envelope.client_host_address).ok_or(ResponseError::InvalidRequest)?;
    let connection = Arc::new(ConnectionInfo {
        id: ctx.connection.id,
        peer: SocketAddr::new(client, 0),
        local: ctx.connection.local,
        listener: ctx.connection.listener.clone(),
        serving: Serving::Controller,
        authenticated: principal(envelope).map_err(invalid)?.into(),
        login: None,
        worked: Worked::default(),
    });
    let inner = Context {
        broker: ctx.broker,
        connection: &connection,
        client_id: frame.client_id.as_ref(),
        api_key: frame.api_key,
        api_version: frame.api_version,
    };
    let begun = local_dispatch::begin(&inner, frame.api_key, frame.body).map_err(|_| ResponseError::InvalidRequest)?;
    let version = frame.api_version;
    Ok(Reply::later(async move {
        match begun.finish().await {
            Ok(answer) if (row.gave_way)(version, &answer) => refused(ResponseError::NotController),
            Ok(answer) => EnvelopeResponse::default().with_response_data(Some(answer)),
            Err(reason) => {
                tracing::warn!(reason, "a forwarded request produced no response");
                refused(ResponseError::InvalidRequest)
            }
        }
    }))
}

/// Who sent the request that was passed on; `User:ANONYMOUS` where an earlier release does not tell.
fn principal(envelope: &EnvelopeRequest) -> Result<Authenticated, String> {
    let Some(mut bytes) = envelope.request_principal.clone().filter(|bytes| !bytes.is_empty()) else {
        return Ok(Authenticated { principal: Principal::anonymous(), by_token: false });
    };
    if bytes.try_get_i16() != Ok(0) {
        return Err("unsupported principal version: expected 0".to_owned());
    }
    let data = DefaultPrincipalData::decode(&mut bytes, 0).map_err(|error| error.to_string())?;
    let principal = Principal { kind: data._type.to_string(), name: data.name.to_string() };
    Ok(Authenticated { principal, by_token: data.token_authenticated })
}

/// The bytes of an address, as Java gives them.
fn address(bytes: &Bytes) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)).ok()
}

fn refused(error: ResponseError) -> EnvelopeResponse {
    EnvelopeResponse::default().with_response_data(None).with_error_code(error.code())
}
