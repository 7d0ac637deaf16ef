//! DescribeDelegationToken, 0 to 3 (KIP-48): the tokens that the principal owns or may describe. Version 3 names the requester of
//! each (KIP-373).

use bytes::Bytes;
use jackdaw_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use jackdaw_protocol::messages::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, ResponseError, StrBytes,
};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Operation, ResourceType};

use super::shared::response_budget::ResponseLimit;
use super::shared::token::{error, fields, is_allowed, principal};
use super::{Context, Handler, Reply};
use crate::authentication::tokens::DescribedToken;

const REQUESTER_SINCE: i16 = 3;

impl Handler for DescribeDelegationTokenRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeDelegationTokenResponse> {
        let refused = |error: ResponseError| DescribeDelegationTokenResponse::default().with_error_code(error.code());
        if !is_allowed(ctx) {
            return Reply::Now(refused(ResponseError::DelegationTokenRequestNotAllowed));
        }
        let owners = self.owners.map(|owners| {
            owners.iter().map(|one| principal(&one.principal_type, &one.principal_name)).collect::<Vec<_>>()
        });
        let (image, who) = (ctx.broker.topics.image(), ctx.connection.principal());
        let tokens = ctx.broker.authentication.tokens();
        let may_see = |id: &str, owner: &Principal| {
            ctx.would_be_allowed(Operation::Describe, ResourceType::DelegationToken, id)
                || ctx.would_be_allowed(Operation::DescribeTokens, ResourceType::User, &owner.to_string())
        };
        Reply::Now(match tokens.describe(&image.access.tokens, who, owners.as_deref(), may_see) {
            Err(why) => refused(error(why)),
            Ok(tokens) => {
                let tokens = tokens.into_iter().map(|token| described(token, ctx.api_version));
                match ResponseLimit::new(ctx).collect(tokens) {
                    Ok(tokens) => DescribeDelegationTokenResponse::default().with_tokens(tokens),
                    Err(too_large) => refused(too_large.error()),
                }
            }
        })
    }
}

fn described(DescribedToken { id, hmac, token }: DescribedToken, version: i16) -> DescribedDelegationToken {
    let (kind, name) = fields(&token.owner);
    let renewers = token.renewers.iter().map(|renewer| {
        let (kind, name) = fields(renewer);
        DescribedDelegationTokenRenewer::default().with_principal_type(kind).with_principal_name(name)
    });
    let mut described = DescribedDelegationToken::default()
        .with_principal_type(kind)
        .with_principal_name(name)
        .with_issue_timestamp(token.issue_ms)
        .with_expiry_timestamp(token.expiry_ms)
        .with_max_timestamp(token.max_ms)
        .with_token_id(StrBytes::from_string(id))
        .with_hmac(Bytes::from(hmac))
        .with_renewers(renewers.collect());
    if version >= REQUESTER_SINCE {
        (described.token_requester_principal_type, described.token_requester_principal_name) = fields(&token.requester);
    }
    described
}
