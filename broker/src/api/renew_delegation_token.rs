//! RenewDelegationToken, 0 to 2 (KIP-48): lets a token hold for longer, up to its greatest age.

use jackdaw_protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse, ResponseError};

use super::shared::token::{NEVER, change, is_allowed};
use super::{Context, Forwarded, Handler, Reply};
use crate::authentication::tokens::Tokens;

impl Handler for RenewDelegationTokenRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<RenewDelegationTokenResponse> {
        let changed = change(ctx, Tokens::renew, (&self.hmac[..], self.renew_period_ms));
        let expires = |expiry_ms| RenewDelegationTokenResponse::default().with_expiry_timestamp_ms(expiry_ms);
        Reply::Now(changed.map_or_else(refused, expires))
    }
}

impl Forwarded for RenewDelegationTokenRequest {
    fn refuse(self, _version: i16, error: ResponseError, _message: &str) -> RenewDelegationTokenResponse {
        refused(error)
    }

    fn is_local(&self, ctx: &Context<'_>) -> bool {
        !is_allowed(ctx)
    }
}

fn refused(error: ResponseError) -> RenewDelegationTokenResponse {
    RenewDelegationTokenResponse::default().with_error_code(error.code()).with_expiry_timestamp_ms(NEVER)
}
