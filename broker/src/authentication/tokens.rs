//! Delegation tokens (KIP-48): who may have, renew and end them, and the records of that.

use std::collections::{BTreeMap, HashMap, HashSet};

use jackdaw_broker_core::config::sasl::DelegationTokens;
use jackdaw_broker_core::metadata::access::{Access, AccessChange, DelegationToken};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::scram::server::made_up;
use jackdaw_security::sasl::scram::{Credential, Hash, MIN_ITERATIONS};
use jackdaw_security::sasl::token::{TokenKey, fresh_id};
use parking_lot::Mutex;

/// All tokens, by their ids.
pub type Known = BTreeMap<String, DelegationToken>;

/// What this node knows of them beyond the metadata.
pub struct Tokens {
    key: Option<TokenKey>,
    max_lifetime_ms: i64,
    expiry_time_ms: i64,
    /// What proves tokens by which somebody has logged in: made once, for it costs what a client's login costs.
    proven: Mutex<HashMap<(String, Mechanism), Credential>>,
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

/// A token with its id and what proves it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    pub id: String,
    pub hmac: Vec<u8>,
    pub token: DelegationToken,
}

/// Whether its time is over.
pub fn is_expired(token: &DelegationToken, now_ms: i64) -> bool {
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
pub fn sweep(access: &Access, now_ms: i64) -> Vec<Record> {
    access.tokens.iter().filter(|(_, token)| is_expired(token, now_ms)).map(|(id, _)| record(id, None)).collect()
}

impl Tokens {
    /// As the configuration says.
    pub fn new(settings: &DelegationTokens) -> Tokens {
        Tokens {
            key: settings.secret_key.as_ref().map(TokenKey::new),
            max_lifetime_ms: settings.max_lifetime_ms,
            expiry_time_ms: settings.expiry_time_ms,
            proven: Mutex::default(),
        }
    }

    fn key(&self) -> Result<&TokenKey, Refused> {
        self.key.as_ref().ok_or(Refused::Disabled)
    }

    /// The token that `hmac` proves.
    fn find<'a>(&self, tokens: &'a Known, hmac: &[u8]) -> Result<(&'a String, &'a DelegationToken), Refused> {
        let key = self.key()?;
        tokens.iter().find(|(id, _)| key.is_of(id, hmac)).ok_or(Refused::NotFound)
    }

    /// A new token of `owner`, asked for by `requester`. A lifetime of 0 or less is the longest.
    pub fn create(
        &self,
        (owner, requester): (Principal, Principal),
        renewers: Vec<Principal>,
        lifetime_ms: i64,
        now_ms: i64,
    ) -> Result<(Told, Record), Refused> {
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
        Ok((Told { hmac: key.hmac(&id), id, token }, record))
    }

    /// When the token expires from now on. A period of 0 or less is the usual one.
    pub fn renew(
        &self,
        tokens: &Known,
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
    pub fn expire(
        &self,
        tokens: &Known,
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
    pub fn describe(
        &self,
        tokens: &Known,
        who: &Principal,
        owners: Option<&[Principal]>,
        may_see: impl Fn(&str, &Principal) -> bool,
    ) -> Result<Vec<Told>, Refused> {
        let key = self.key()?;
        let owners: Option<HashSet<&Principal>> = owners.map(|owners| owners.iter().collect());
        let is_asked = |token| owners.as_ref().is_none_or(|owners| parties(token).any(|one| owners.contains(one)));
        let is_seen =
            |id: &str, token: &DelegationToken| parties(token).any(|one| one == who) || may_see(id, &token.owner);
        let seen = tokens.iter().filter(|(id, token)| is_asked(token) && is_seen(id, token));
        Ok(seen.map(|(id, token)| Told { id: id.clone(), hmac: key.hmac(id), token: token.clone() }).collect())
    }

    /// What a login by the token of this id must prove to know. The first one costs some thousand hashes.
    pub(super) fn credential(&self, tokens: &Known, mechanism: Mechanism, id: &str) -> Option<Credential> {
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
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

    use jackdaw_broker_core::config::testing::config;

    use super::*;

    const DAY: i64 = 86_400_000;

    fn tokens() -> Tokens {
        let secret_key = Some("key".into());
        Tokens::new(&DelegationTokens {
            secret_key,
            max_lifetime_ms: 7 * DAY,
            expiry_time_ms: DAY,
            check_interval_ms: 1,
        })
    }

    fn user(name: &str) -> Principal {
        Principal::user(name)
    }

    fn apply(access: &mut Access, record: &Record) {
        let Record::AccessChanged { change } = record else { panic!("{record:?}") };
        access.apply(change);
    }

    #[test]
    fn a_token_lives_as_long_as_it_is_renewed_and_no_longer_than_its_greatest_age() {
        let (tokens, mut access) = (tokens(), Access::default());
        let renewers = vec![user("renewer")];
        let (told, record) = tokens.create((user("alice"), user("admin")), renewers, 2 * DAY, 0).unwrap();
        assert_eq!((told.token.expiry_ms, told.token.max_ms), (DAY, 2 * DAY));
        apply(&mut access, &record);
        let renew =
            |who, period, now| tokens.renew(&access.tokens, &user(who), (&told.hmac, period), now).map(|it| it.0);
        assert_eq!(renew("alice", 10, 5), Ok(15));
        assert_eq!(renew("renewer", -1, DAY), Ok(2 * DAY));
        assert_eq!(renew("admin", -1, DAY), Err(Refused::NotTheirs));
        assert_eq!(renew("alice", -1, DAY + 1), Err(Refused::Expired));
        assert_eq!(sweep(&access, DAY), []);
        let swept = sweep(&access, DAY + 1);
        apply(&mut access, &swept[0]);
        assert!(access.tokens.is_empty());
    }

    #[test]
    fn no_token_may_become_older_than_is_set() {
        let config = config(&[("delegation.token.secret.key", "key"), ("delegation.token.max.lifetime.ms", "5")]);
        let tokens = Tokens::new(&config.sasl.delegation_tokens);
        let (told, _) = tokens.create((user("alice"), user("alice")), Vec::new(), DAY, 0).unwrap();
        assert_eq!((told.token.expiry_ms, told.token.max_ms), (5, 5));
    }

    #[test]
    fn a_node_with_another_secret_key_knows_no_token_of_this_one() {
        let of = |key| Tokens::new(&config(&[("delegation.token.secret.key", key)]).sasl.delegation_tokens);
        let mut access = Access::default();
        let (told, record) = of("key").create((user("alice"), user("alice")), Vec::new(), 0, 0).unwrap();
        apply(&mut access, &record);
        let renew = |key| of(key).renew(&access.tokens, &user("alice"), (&told.hmac, 10), 5).map(|it| it.0);
        assert_eq!([renew("key"), renew("other")], [Ok(15), Err(Refused::NotFound)]);
    }

    #[test]
    fn who_has_no_part_in_a_token_neither_ends_nor_sees_it() {
        let (tokens, mut access) = (tokens(), Access::default());
        let (told, record) = tokens.create((user("alice"), user("admin")), Vec::new(), 0, 0).unwrap();
        apply(&mut access, &record);
        let expire = |who, period, hmac| tokens.expire(&access.tokens, &user(who), (hmac, period), 5).map(|it| it.0);
        assert_eq!(expire("eve", -1, &told.hmac), Err(Refused::NotTheirs));
        assert_eq!(expire("alice", -1, b"guess"), Err(Refused::NotFound));
        assert_eq!(expire("alice", 10, &told.hmac), Ok(15));
        assert_eq!(expire("alice", -1, &told.hmac), Ok(5));
        let seen = |who: &str, owners: Option<&[Principal]>| {
            tokens.describe(&access.tokens, &user(who), owners, |_, _| false).unwrap().len()
        };
        assert_eq!((seen("alice", None), seen("admin", None), seen("eve", None)), (1, 1, 0));
        assert_eq!((seen("alice", Some(&[user("eve")])), seen("alice", Some(&[user("alice")]))), (0, 1));
    }

    #[test]
    fn without_a_secret_key_there_are_no_tokens() {
        let tokens = Tokens::new(&DelegationTokens::default());
        let created = tokens.create((user("a"), user("a")), Vec::new(), 0, 0);
        assert_eq!(created.unwrap_err(), Refused::Disabled);
        let odd = Principal { kind: "Group".to_owned(), name: "a".to_owned() };
        for (owner, renewers) in [(user("a"), vec![odd.clone()]), (odd, Vec::new())] {
            let created = self::tokens().create((owner, user("a")), renewers, 0, 0);
            assert_eq!(created.unwrap_err(), Refused::NoUser);
        }
    }
}
