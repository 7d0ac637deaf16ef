//! ExpireDelegationToken, 0 to 2 (KIP-48): lets a token end sooner, or at once.

use jackdaw_protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse, ResponseError};

use super::shared::token::{NEVER, change, is_allowed};
use super::{Context, Forwarded, Handler, Reply};
use crate::authentication::tokens::Tokens;

impl Handler for ExpireDelegationTokenRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ExpireDelegationTokenResponse> {
        let changed = change(ctx, Tokens::expire, (&self.hmac[..], self.expiry_time_period_ms));
        let expires = |expiry_ms| ExpireDelegationTokenResponse::default().with_expiry_timestamp_ms(expiry_ms);
        Reply::Now(changed.map_or_else(refused, expires))
    }
}

impl Forwarded for ExpireDelegationTokenRequest {
    fn refuse(self, _version: i16, error: ResponseError, _message: &str) -> ExpireDelegationTokenResponse {
        refused(error)
    }

    fn is_local(&self, ctx: &Context<'_>) -> bool {
        !is_allowed(ctx)
    }
}

fn refused(error: ResponseError) -> ExpireDelegationTokenResponse {
    ExpireDelegationTokenResponse::default().with_error_code(error.code()).with_expiry_timestamp_ms(NEVER)
}
