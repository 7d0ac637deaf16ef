//! SaslHandshake, 0 and 1: agrees on the mechanism of a login (KIP-43). After version 0, tokens follow without requests around
//! them; after version 1 they come in SaslAuthenticate.

use jackdaw_protocol::messages::{ResponseError, SaslHandshakeRequest, SaslHandshakeResponse, StrBytes};

use super::{Context, Handler, Reply};
use crate::authentication::Login;
use crate::authentication::login::NotBegun;

impl Handler for SaslHandshakeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<SaslHandshakeResponse> {
        let now_ms = ctx.broker.authentication.monotonic_ms();
        Reply::Now(answer(ctx.connection.login.as_ref(), &self, ctx.api_version, now_ms))
    }
}

/// The answer where a login is as far as this; none stands for a listener that does not speak SASL.
pub(crate) fn answer(
    login: Option<&Login>,
    request: &SaslHandshakeRequest,
    version: i16,
    now_ms: u64,
) -> SaslHandshakeResponse {
    let begun = login.map_or(Err(NotBegun::State), |login| login.begin(&request.mechanism, version == 0, now_ms));
    let mechanisms = || login.into_iter().flat_map(Login::mechanism_names).map(StrBytes::from_static_str);
    let response = SaslHandshakeResponse::default();
    match begun {
        Ok(()) => response.with_mechanisms(mechanisms().collect()),
        Err(NotBegun::Mechanism) => response
            .with_error_code(ResponseError::UnsupportedSaslMechanism.code())
            .with_mechanisms(mechanisms().collect()),
        Err(NotBegun::State) => response.with_error_code(ResponseError::IllegalSaslState.code()),
    }
}
