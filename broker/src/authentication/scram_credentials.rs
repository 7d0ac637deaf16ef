//! Looks up the credential for SCRAM authentication, which belongs to a user or to a delegation token.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::metadata::access::{Access, ScramUsers};
use jackdaw_security::Principal;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::scram::server::{Hello, Looks, made_up};
use jackdaw_security::sasl::scram::{Credential, Hash, MIN_ITERATIONS};

use super::scram_users::{self, NOBODY};
use super::{Authentication, MetadataState};

/// The lifetime of a session that starts before this node has caught up: its credential may have been changed or removed.
const PROVISIONAL_SESSION_MS: i64 = 10_000;

/// The forms of the users' credentials for each mechanism, which the credential of an unknown user imitates.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) users: Arc<ScramUsers>,
    looks: BTreeMap<String, Looks>,
}

impl Seen {
    /// Visits only the users that changed.
    fn update(&mut self, users: &Arc<ScramUsers>) {
        for (_, old, new) in users.changes_since(&self.users).filter(|(name, ..)| *name != NOBODY) {
            for (mechanism, known) in old.into_iter().flatten() {
                self.looks.entry(mechanism.clone()).or_default().remove(&known.salt, known.iterations);
            }
            for (mechanism, known) in new.into_iter().flatten() {
                self.looks.entry(mechanism.clone()).or_default().add(&known.salt, known.iterations);
            }
        }
        self.users = users.clone();
    }
}

/// Whom a login is for, if the proof is right.
pub(super) struct Claim {
    pub(super) principal: Principal,
    pub(super) by_token: bool,
    /// When the session ends at the latest.
    pub(super) until_ms: Option<i64>,
}

impl Authentication {
    /// The credential that a client must prove to know. That of a user who does not exist looks like any other, and nobody
    /// can prove to know it. The second credential, which has the same salt, is accepted too.
    pub(super) fn credential(
        &self,
        access: &Access,
        mechanism: Mechanism,
        hash: Hash,
        hello: &Hello,
    ) -> (Credential, Option<Credential>, Claim) {
        let state = self.metadata_state();
        let (credential, mut claim) = match (hello.is_token, state) {
            // The beginning of the metadata's history may hold a token that was removed later.
            (true, MetadataState::Missing) => self.of_token(&Access::default(), mechanism, hash, &hello.name),
            (true, _) => self.of_token(access, mechanism, hash, &hello.name),
            (false, _) => self.of_user(access, state, mechanism, hash, &hello.name),
        };
        if state != MetadataState::Current {
            let provisional = self.clock.now_ms().saturating_add(PROVISIONAL_SESSION_MS);
            claim.until_ms = Some(claim.until_ms.map_or(provisional, |until| until.min(provisional)));
        }
        let own =
            (state == MetadataState::Stored).then(|| self.own_credential.with_salt_of(&credential, mechanism, hello));
        (credential, own.flatten(), claim)
    }

    /// The cluster's users: those of `--add-scram` until it has any.
    pub(super) fn users<'a>(&'a self, access: &'a Access) -> &'a Arc<ScramUsers> {
        if access.scram.is_empty() { &self.first.scram } else { &access.scram }
    }

    pub(super) fn of_user(
        &self,
        access: &Access,
        state: MetadataState,
        mechanism: Mechanism,
        hash: Hash,
        name: &str,
    ) -> (Credential, Claim) {
        let claim = Claim { principal: Principal::user(name), by_token: false, until_ms: None };
        let users = self.users(access);
        // It is made for everybody, so that time does not tell who exists.
        let unknown = self.nobody(users, mechanism, hash, name);
        let known = if state == MetadataState::Missing {
            self.bootstrap_users.credential(name, mechanism)
        } else {
            let known = users.get(name).filter(|_| name != NOBODY);
            known.and_then(|of_user| of_user.get(mechanism.name())).map(scram_users::credential)
        };
        (known.unwrap_or(unknown), claim)
    }

    fn nobody(&self, users: &Arc<ScramUsers>, mechanism: Mechanism, hash: Hash, name: &str) -> Credential {
        let shared = users.get(NOBODY).and_then(|nobody| nobody.get(mechanism.name()));
        let Some(shared) = shared.map(scram_users::credential) else {
            return made_up(hash, &self.secret, name, &self.usual(hash));
        };
        let mut seen = self.seen.lock();
        if !Arc::ptr_eq(&seen.users, users) {
            seen.update(users);
        }
        let like = seen.looks.get(mechanism.name()).and_then(|looks| looks.choose(&shared.stored_key, name));
        made_up(hash, &shared.stored_key, name, like.unwrap_or(&shared))
    }

    fn usual(&self, hash: Hash) -> Credential {
        let salt = vec![0xff; hash.size()];
        Credential { salt, stored_key: Vec::new(), server_key: Vec::new(), iterations: MIN_ITERATIONS }
    }

    fn of_token(&self, access: &Access, mechanism: Mechanism, hash: Hash, id: &str) -> (Credential, Claim) {
        let unknown = self.tokens.made_up(hash, id).unwrap_or_else(|| self.nobody(&access.scram, mechanism, hash, id));
        let now_ms = self.clock.now_ms();
        let token = access.tokens.get(id).filter(|token| !super::tokens::is_expired(token, now_ms));
        let proven = token.and_then(|token| Some((token, self.tokens.credential(&access.tokens, mechanism, id)?)));
        match proven {
            Some((token, credential)) => {
                let claim = Claim { principal: token.owner.clone(), by_token: true, until_ms: Some(token.expiry_ms) };
                (credential, claim)
            }
            None => (unknown, Claim { principal: Principal::anonymous(), by_token: true, until_ms: None }),
        }
    }
}
