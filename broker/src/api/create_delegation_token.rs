//! CreateDelegationToken, 0 to 3 (KIP-48): a token by which others log in as whom it is for. Version 3 may name another owner
//! than who asks (KIP-373).

use bytes::Bytes;
use jackdaw_broker_core::metadata::growth::MAX_TOKEN_RENEWERS;
use jackdaw_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ResponseError, StrBytes,
};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::token::{NEVER, error, fields, is_allowed, principal};
use super::{Context, Forwarded, Handler, Reply, errors};

const REQUESTER_SINCE: i16 = 3;

impl Handler for CreateDelegationTokenRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<CreateDelegationTokenResponse> {
        let requester = ctx.connection.principal().clone();
        let owner = owner(&self).unwrap_or_else(|| requester.clone());
        let refuse = |error| refused(error, ctx.api_version, (&owner, &requester));
        if !is_allowed(ctx) {
            return Reply::Now(refuse(ResponseError::DelegationTokenRequestNotAllowed));
        }
        // For himself everybody may.
        if owner != requester && !ctx.is_allowed(Operation::CreateTokens, ResourceType::User, &owner.to_string()) {
            return Reply::Now(refuse(ResponseError::DelegationTokenAuthorizationFailed));
        }
        // One renewer above the limit is enough for the change to be rejected, so the rest are not copied.
        let renewers = self.renewers.iter().take(MAX_TOKEN_RENEWERS + 1);
        let renewers = renewers.map(|one| principal(&one.principal_type, &one.principal_name)).collect();
        let tokens = ctx.broker.authentication.tokens();
        let parties = (owner.clone(), requester.clone());
        let created = match tokens.create(parties, renewers, self.max_lifetime_ms, ctx.broker.clock.now_ms()) {
            Ok(created) => created,
            Err(why) => return Reply::Now(refuse(error(why))),
        };
        let (described, record) = created;
        let changed = ctx.broker.blocking(|| ctx.broker.topics.change(|_| (vec![record], ())));
        if changed.is_ok() {
            ctx.tell_set("created", &format!("delegation token {}", described.id), &owner.to_string());
        }
        Reply::Now(match changed {
            Err(error) => refuse(errors::change(&error).error),
            Ok(()) => refused_or_not(0, ctx.api_version, (&owner, &requester))
                .with_issue_timestamp_ms(described.token.issue_ms)
                .with_expiry_timestamp_ms(described.token.expiry_ms)
                .with_max_timestamp_ms(described.token.max_ms)
                .with_token_id(StrBytes::from_string(described.id))
                .with_hmac(Bytes::from(described.hmac)),
        })
    }
}

impl Forwarded for CreateDelegationTokenRequest {
    fn refuse(self, version: i16, error: ResponseError, _message: &str) -> CreateDelegationTokenResponse {
        let nobody = Principal::anonymous();
        refused(error, version, (&owner(&self).unwrap_or_else(|| nobody.clone()), &nobody))
    }

    /// A refusal names who asked: only this broker is sure to know.
    fn is_local(&self, ctx: &Context<'_>) -> bool {
        !is_allowed(ctx)
    }
}

/// Whom the token is to be for, if not for who asks.
fn owner(request: &CreateDelegationTokenRequest) -> Option<Principal> {
    let name = request.owner_principal_name.as_ref().filter(|name| !name.is_empty())?;
    Some(principal(request.owner_principal_type.as_deref().unwrap_or_default(), name))
}

fn refused(error: ResponseError, version: i16, parties: (&Principal, &Principal)) -> CreateDelegationTokenResponse {
    refused_or_not(error.code(), version, parties)
}

fn refused_or_not(
    error_code: i16,
    version: i16,
    (owner, requester): (&Principal, &Principal),
) -> CreateDelegationTokenResponse {
    let (kind, name) = fields(owner);
    let mut response = CreateDelegationTokenResponse::default()
        .with_error_code(error_code)
        .with_principal_type(kind)
        .with_principal_name(name)
        .with_issue_timestamp_ms(NEVER)
        .with_expiry_timestamp_ms(NEVER)
        .with_max_timestamp_ms(NEVER);
    if version >= REQUESTER_SINCE {
        (response.token_requester_principal_type, response.token_requester_principal_name) = fields(requester);
    }
    response
}
