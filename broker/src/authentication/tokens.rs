//! Delegation tokens (KIP-48): who may have, renew and end them, and the records of that.

use std::collections::{HashMap, HashSet};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use jackdaw_broker_core::config::sasl::DelegationTokens;
use jackdaw_broker_core::metadata::access::{self, Access, AccessChange, DelegationToken};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::scram::server::made_up;
use jackdaw_security::sasl::scram::{Credential, Hash, MIN_ITERATIONS};
use jackdaw_security::sasl::token::{TokenKey, fresh_id};
use parking_lot::Mutex;

/// What this node knows of them beyond the metadata.
pub struct Tokens {
    key: Option<TokenKey>,
    max_lifetime_ms: i64,
    expiry_time_ms: i64,
    /// What proves tokens by which somebody has logged in: made once, for it costs what a client's login costs.
    proven: Mutex<HashMap<(String, Mechanism), Credential>>,
    by_hmac: Mutex<ByHmac>,
}

/// Finds a token by its HMAC, without computing that of every token for each request.
#[derive(Default)]
struct ByHmac {
    /// The tokens that `ids` is for.
    tokens: access::DelegationTokens,
    ids: HashMap<Vec<u8>, String>,
}

/// The key of a token in [`ByHmac`]. It is an HMAC of the token's HMAC, so the time of a lookup reveals nothing about that secret.
fn blinded(key: &TokenKey, hmac: &[u8]) -> Vec<u8> {
    key.hmac(&format!("lookup {}", BASE64_STANDARD.encode(hmac)))
}

/// Why a request about tokens is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// `delegation.token.secret.key` is not set.
    Disabled,
    NotFound,
    Expired,
    /// It is neither the owner nor a renewer who asks.
    NotTheirs,
    /// The owner or a renewer is no user.
    NoUser,
}

/// A delegation token with its id and its HMAC, as responses describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedToken {
    pub id: String,
    pub hmac: Vec<u8>,
    pub token: DelegationToken,
}

/// Whether its time is over.
pub(crate) fn is_expired(token: &DelegationToken, now_ms: i64) -> bool {
    token.expiry_ms.min(token.max_ms) < now_ms
}

fn may_renew(token: &DelegationToken, who: &Principal) -> bool {
    token.owner == *who || token.renewers.contains(who)
}

/// All who have a part in a token.
fn parties(token: &DelegationToken) -> impl Iterator<Item = &Principal> {
    [&token.owner, &token.requester].into_iter().chain(&token.renewers)
}

fn record(id: &str, token: Option<DelegationToken>) -> Record {
    Record::AccessChanged { change: AccessChange::DelegationToken { id: id.to_owned(), token } }
}

/// The token until then, but no longer than its greatest age.
fn lasting(id: &str, token: &DelegationToken, until_ms: i64) -> (i64, Record) {
    let expiry_ms = until_ms.min(token.max_ms);
    (expiry_ms, record(id, Some(DelegationToken { expiry_ms, ..token.clone() })))
}

/// The records that end all tokens whose time is over.
pub(crate) fn sweep(access: &Access, now_ms: i64) -> Vec<Record> {
    removals(access, |token| is_expired(token, now_ms))
}

/// The records that remove the selected tokens.
pub(super) fn removals(access: &Access, is_selected: impl Fn(&DelegationToken) -> bool) -> Vec<Record> {
    access.tokens.iter().filter(|(_, token)| is_selected(token)).map(|(id, _)| record(id, None)).collect()
}

impl Tokens {
    /// As the configuration says.
    pub fn new(settings: &DelegationTokens) -> Tokens {
        Tokens {
            key: settings.secret_key.as_ref().map(TokenKey::new),
            max_lifetime_ms: settings.max_lifetime_ms,
            expiry_time_ms: settings.expiry_time_ms,
            proven: Mutex::default(),
            by_hmac: Mutex::default(),
        }
    }

    fn key(&self) -> Result<&TokenKey, Refused> {
        self.key.as_ref().ok_or(Refused::Disabled)
    }

    /// The token that `hmac` proves.
    fn find<'a>(
        &self,
        tokens: &'a access::DelegationTokens,
        hmac: &[u8],
    ) -> Result<(&'a String, &'a DelegationToken), Refused> {
        let key = self.key()?;
        let mut by_hmac = self.by_hmac.lock();
        let before = std::mem::replace(&mut by_hmac.tokens, tokens.clone());
        for (id, _, token) in tokens.changes_since(&before) {
            let place = blinded(key, &key.hmac(id));
            match token {
                Some(_) => by_hmac.ids.insert(place, id.clone()),
                None => by_hmac.ids.remove(&place),
            };
        }
        let id = by_hmac.ids.get(&blinded(key, hmac)).filter(|id| key.is_of(id, hmac));
        id.and_then(|id| tokens.get_key_value(id)).ok_or(Refused::NotFound)
    }

    /// A new token of `owner`, asked for by `requester`. A lifetime of 0 or less is the longest.
    pub fn create(
        &self,
        (owner, requester): (Principal, Principal),
        renewers: Vec<Principal>,
        lifetime_ms: i64,
        now_ms: i64,
    ) -> Result<(DescribedToken, Record), Refused> {
        let key = self.key()?;
        if renewers.iter().chain([&owner]).any(|who| who.kind != jackdaw_security::principal::USER) {
            return Err(Refused::NoUser);
        }
        let lifetime_ms = if lifetime_ms > 0 { lifetime_ms.min(self.max_lifetime_ms) } else { self.max_lifetime_ms };
        let max_ms = now_ms.saturating_add(lifetime_ms);
        let expiry_ms = now_ms.saturating_add(self.expiry_time_ms).min(max_ms);
        let token = DelegationToken { owner, requester, renewers, issue_ms: now_ms, expiry_ms, max_ms };
        let id = fresh_id();
        let record = record(&id, Some(token.clone()));
        Ok((DescribedToken { hmac: key.hmac(&id), id, token }, record))
    }

    /// When the token expires from now on. A period of 0 or less is the usual one.
    pub(crate) fn renew(
        &self,
        tokens: &access::DelegationTokens,
        who: &Principal,
        (hmac, period_ms): (&[u8], i64),
        now_ms: i64,
    ) -> Result<(i64, Record), Refused> {
        let (id, token) = self.find(tokens, hmac)?;
        if is_expired(token, now_ms) {
            return Err(Refused::Expired);
        }
        if !may_renew(token, who) {
            return Err(Refused::NotTheirs);
        }
        let period_ms = if period_ms > 0 { period_ms.min(self.expiry_time_ms) } else { self.expiry_time_ms };
        Ok(lasting(id, token, now_ms.saturating_add(period_ms)))
    }

    /// The same; a period below 0 ends the token at once.
    pub(crate) fn expire(
        &self,
        tokens: &access::DelegationTokens,
        who: &Principal,
        (hmac, period_ms): (&[u8], i64),
        now_ms: i64,
    ) -> Result<(i64, Record), Refused> {
        let (id, token) = self.find(tokens, hmac)?;
        if !may_renew(token, who) {
            return Err(Refused::NotTheirs);
        }
        if period_ms < 0 {
            return Ok((now_ms, record(id, None)));
        }
        if is_expired(token, now_ms) {
            return Err(Refused::Expired);
        }
        Ok(lasting(id, token, now_ms.saturating_add(period_ms)))
    }

    /// The tokens of these owners, or all, of which `who` may know: his own, and those that `may_see` lets him.
    pub(crate) fn describe(
        &self,
        tokens: &access::DelegationTokens,
        who: &Principal,
        owners: Option<&[Principal]>,
        may_see: impl Fn(&str, &Principal) -> bool,
    ) -> Result<Vec<DescribedToken>, Refused> {
        let key = self.key()?;
        let owners: Option<HashSet<&Principal>> = owners.map(|owners| owners.iter().collect());
        let is_asked = |token| owners.as_ref().is_none_or(|owners| parties(token).any(|one| owners.contains(one)));
        let is_seen =
            |id: &str, token: &DelegationToken| parties(token).any(|one| one == who) || may_see(id, &token.owner);
        let seen = tokens.iter().filter(|(id, token)| is_asked(token) && is_seen(id, token));
        Ok(seen
            .map(|(id, token)| DescribedToken { id: id.clone(), hmac: key.hmac(id), token: token.clone() })
            .collect())
    }

    /// What a login by the token of this id must prove to know. The first one costs some thousand hashes.
    pub(super) fn credential(
        &self,
        tokens: &access::DelegationTokens,
        mechanism: Mechanism,
        id: &str,
    ) -> Option<Credential> {
        let (key, hash) = (self.key.as_ref()?, mechanism.hash()?);
        let place = (id.to_owned(), mechanism);
        if let Some(known) = self.proven.lock().get(&place) {
            return Some(known.clone());
        }
        let salt = self.made_up(hash, id)?.salt;
        let credential = Credential::of_password(hash, key.password(id).reveal().as_bytes(), salt, MIN_ITERATIONS);
        let mut proven = self.proven.lock();
        proven.retain(|(id, _), _| tokens.contains_key(id));
        proven.insert(place, credential.clone());
        Some(credential)
    }

    /// The credential of a token that does not exist. It has the salt that it would have if it did.
    pub(super) fn made_up(&self, hash: Hash, id: &str) -> Option<Credential> {
        let secret = self.key.as_ref()?.hmac("");
        let salt = vec![0xff; hash.size()];
        let like = Credential { salt, stored_key: Vec::new(), server_key: Vec::new(), iterations: MIN_ITERATIONS };
        Some(made_up(hash, &secret, id, &like))
    }
}

#[cfg(test)]
mod tests;
