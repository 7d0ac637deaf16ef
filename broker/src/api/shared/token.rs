//! Code shared by the four delegation token APIs.

use jackdaw_broker_core::metadata::access::{AccessChange, DelegationTokens};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::{ResponseError, StrBytes};
use jackdaw_security::Principal;

use crate::api::{Context, errors};
use crate::authentication::tokens::{Refused, Tokens};

/// Kafka's time of what never was.
pub(crate) const NEVER: i64 = -1;

/// Whether requests about tokens are taken from whoever asks: he must have said who he is, and not by a token.
pub(crate) fn is_allowed(ctx: &Context<'_>) -> bool {
    !ctx.connection.is_by_token() && *ctx.connection.principal() != Principal::anonymous()
}

/// The error for a refusal.
pub(crate) fn error(refused: Refused) -> ResponseError {
    match refused {
        Refused::Disabled => ResponseError::DelegationTokenAuthDisabled,
        Refused::NotFound => ResponseError::DelegationTokenNotFound,
        Refused::Expired => ResponseError::DelegationTokenExpired,
        Refused::NotTheirs => ResponseError::DelegationTokenOwnerMismatch,
        Refused::NoUser => ResponseError::InvalidPrincipalType,
    }
}

/// Renews a token, or ends it: what is decided, and when the token expires from now on.
type Decide = fn(&Tokens, &DelegationTokens, &Principal, (&[u8], i64), i64) -> Result<(i64, Record), Refused>;

/// Has `decide` change the token that an HMAC proves, by a period in ms; when it expires from now on.
pub(crate) fn change(ctx: &Context<'_>, decide: Decide, wish: (&[u8], i64)) -> Result<i64, ResponseError> {
    if !is_allowed(ctx) {
        return Err(ResponseError::DelegationTokenRequestNotAllowed);
    }
    let (tokens, who) = (ctx.broker.authentication.tokens(), ctx.connection.principal());
    let now_ms = ctx.broker.clock.now_ms();
    let changed = ctx.broker.blocking(|| {
        ctx.broker.topics.change(|catalog| {
            let known = &catalog.image().access.tokens;
            match decide(tokens, known, who, wish, now_ms) {
                Ok((expiry_ms, record)) => {
                    let audited = audited(&record, known);
                    (vec![record], Ok((expiry_ms, audited)))
                }
                Err(why) => (Vec::new(), Err(error(why))),
            }
        })
    });
    let (expiry_ms, audited) = changed.map_err(|error| errors::change(&error).error)??;
    if let Some((verb, token, owner)) = audited {
        ctx.tell_set(verb, &token, &owner);
    }
    Ok(expiry_ms)
}

/// The parts of the audit log's line for a changed token: the action, the token, and its owner.
fn audited(record: &Record, known: &DelegationTokens) -> Option<(&'static str, String, String)> {
    let Record::AccessChanged { change: AccessChange::DelegationToken { id, token } } = record else { return None };
    let before = known.get(id)?;
    let verb = match token {
        None => "expired",
        Some(after) if after.expiry_ms < before.expiry_ms => "shortened",
        Some(_) => "renewed",
    };
    Some((verb, format!("delegation token {id}"), before.owner.to_string()))
}

/// A principal as it comes in two fields.
pub(crate) fn principal(kind: &str, name: &str) -> Principal {
    Principal { kind: kind.to_owned(), name: name.to_owned() }
}

/// The two fields of a principal.
pub(crate) fn fields(principal: &Principal) -> (StrBytes, StrBytes) {
    (StrBytes::from_string(principal.kind.clone()), StrBytes::from_string(principal.name.clone()))
}
