//! SaslAuthenticate, 0 to 2: one token of a login, and the broker's answer (KIP-152). Version 1 tells how long the login holds
//! (KIP-368).

use std::sync::OnceLock;

use bytes::Bytes;
use jackdaw_protocol::messages::{ResponseError, SaslAuthenticateRequest, SaslAuthenticateResponse, StrBytes};

use super::{Authenticated, Context, Handler, Reply};
use crate::authentication::login::{Answer, NotTaken};
use crate::authentication::{Authentication, Login};

const SESSION_SINCE: i16 = 1;

impl Handler for SaslAuthenticateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<SaslAuthenticateResponse> {
        let connection = ctx.connection;
        let Some(login) = &connection.login else {
            let message = "SaslAuthenticate request received after successful authentication";
            return Reply::Now(refused(ResponseError::IllegalSaslState, message));
        };
        Reply::Now(answer(login, &self, ctx.api_version, &ctx.broker.authentication, &connection.authenticated))
    }
}

/// The answer where a login is as far as this.
pub(crate) fn answer(
    login: &Login,
    request: &SaslAuthenticateRequest,
    version: i16,
    authentication: &Authentication,
    who: &OnceLock<Authenticated>,
) -> SaslAuthenticateResponse {
    match login.take(&request.auth_bytes, authentication, who) {
        Ok(Answer { token, session_ms }) => SaslAuthenticateResponse::default()
            .with_auth_bytes(Bytes::from(token))
            .with_session_lifetime_ms(if version >= SESSION_SINCE { session_ms } else { 0 }),
        Err(NotTaken::State(message)) => refused(ResponseError::IllegalSaslState, message),
        Err(NotTaken::Refused(message)) => refused(ResponseError::SaslAuthenticationFailed, &message),
    }
}

fn refused(error: ResponseError, message: &str) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(error.code())
        .with_error_message(Some(StrBytes::from_string(message.to_owned())))
}
