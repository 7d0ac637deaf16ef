//! Who may do what, and how much of it, as the cluster agrees on it: access rules, credentials, quotas, tokens.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, Index, Lookup};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::footprint::{self, Footprint, TokenFootprint};
use super::persistent_map::{PersistentMap, Summary};

/// ACLs by id.
pub type Acls = PersistentMap<Uuid, Acl, AclIndexes>;
/// SCRAM credentials by user and mechanism.
pub type ScramUsers = PersistentMap<String, BTreeMap<String, ScramCredential>, Footprint>;
/// Delegation tokens by id.
pub type DelegationTokens = PersistentMap<String, DelegationToken, TokenFootprint>;

/// The security metadata and quotas. Each part has its own `Arc`, so comparing pointers shows whether it changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Access {
    /// ACLs by their ids.
    pub acls: Arc<Acls>,
    /// Credentials of users by SCRAM mechanism.
    pub scram: Arc<ScramUsers>,
    /// What clients may use.
    pub quotas: Arc<Quotas>,
    /// Delegation tokens by their ids.
    pub tokens: Arc<DelegationTokens>,
}

/// What is derived from the ACLs. It changes with them, so no request ever waits for an index to be built.
#[derive(Clone, Default)]
pub struct AclIndexes {
    /// Authorizes requests.
    pub index: Index,
    /// Finds ACLs by their fields.
    pub lookup: Lookup,
    pub(super) bytes: usize,
}

impl Summary<Uuid, Acl> for AclIndexes {
    fn add(&mut self, id: &Uuid, acl: &Arc<Acl>) {
        self.index.insert(acl);
        self.lookup.insert(*id, acl);
        self.bytes += footprint::acl(acl);
    }

    fn remove(&mut self, id: &Uuid, acl: &Arc<Acl>) {
        self.index.remove(acl);
        self.lookup.remove(*id, acl);
        self.bytes -= footprint::acl(acl);
    }
}

/// What is kept of a password: it proves that somebody knows it, and does not tell it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    #[serde(with = "base64_text")]
    pub salt: Vec<u8>,
    #[serde(with = "base64_text")]
    pub stored_key: Vec<u8>,
    #[serde(with = "base64_text")]
    pub server_key: Vec<u8>,
    pub iterations: i32,
}

/// A token that somebody may log in with instead of its owner (KIP-48).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationToken {
    pub owner: Principal,
    /// Who asked for it.
    pub requester: Principal,
    /// Who may renew it, besides the owner.
    pub renewers: Vec<Principal>,
    pub issue_ms: i64,
    pub expiry_ms: i64,
    /// No renewal goes beyond.
    pub max_ms: i64,
}

/// Whose a quota is: values by entity type (`user`, `client-id`, `ip`); none stands for all that have no quota of their own.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// Quotas by entity and by Kafka's names of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(QuotaEntity, BTreeMap<String, Limit>)>", into = "Vec<(QuotaEntity, BTreeMap<String, Limit>)>")]
pub struct Quotas(pub PersistentMap<QuotaEntity, BTreeMap<String, Limit>, Footprint>);

/// The value of a quota. Two are equal if their bits are.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Limit(pub f64);

impl PartialEq for Limit {
    fn eq(&self, other: &Limit) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

impl Eq for Limit {}

impl std::fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

impl From<Vec<(QuotaEntity, BTreeMap<String, Limit>)>> for Quotas {
    fn from(stored: Vec<(QuotaEntity, BTreeMap<String, Limit>)>) -> Quotas {
        Quotas(stored.into_iter().collect())
    }
}

impl From<Quotas> for Vec<(QuotaEntity, BTreeMap<String, Limit>)> {
    fn from(quotas: Quotas) -> Vec<(QuotaEntity, BTreeMap<String, Limit>)> {
        quotas.0.iter().map(|(entity, limits)| (entity.clone(), limits.clone())).collect()
    }
}

/// One change of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum AccessChange {
    AclCreated {
        id: Uuid,
        acl: Acl,
    },
    AclDeleted {
        id: Uuid,
    },
    /// The user's credential for that mechanism from now on, or none.
    ScramCredential {
        user: String,
        mechanism: String,
        credential: Option<ScramCredential>,
    },
    /// The quotas of that entity from now on, all of them.
    Quotas {
        entity: Vec<(String, Option<String>)>,
        limits: BTreeMap<String, Limit>,
    },
    /// The token from now on, or none.
    DelegationToken {
        id: String,
        token: Option<DelegationToken>,
    },
}

impl Access {
    /// Takes in a change.
    pub fn apply(&mut self, change: &AccessChange) {
        match change.clone() {
            AccessChange::AclCreated { id, acl } => {
                Arc::make_mut(&mut self.acls).insert(id, acl);
            }
            AccessChange::AclDeleted { id } => {
                Arc::make_mut(&mut self.acls).remove(&id);
            }
            AccessChange::ScramCredential { user, mechanism, credential } => {
                let users = Arc::make_mut(&mut self.scram);
                let mut mechanisms = users.get(&user).cloned().unwrap_or_default();
                match credential {
                    Some(credential) => mechanisms.insert(mechanism, credential),
                    None => mechanisms.remove(&mechanism),
                };
                match mechanisms.is_empty() {
                    true => users.remove(&user),
                    false => users.insert(user, mechanisms),
                };
            }
            AccessChange::Quotas { entity, limits } => {
                let (entity, quotas): (QuotaEntity, _) =
                    (entity.into_iter().collect(), Arc::make_mut(&mut self.quotas));
                match limits.is_empty() {
                    true => quotas.0.remove(&entity),
                    false => quotas.0.insert(entity, limits),
                };
            }
            AccessChange::DelegationToken { id, token } => {
                let tokens = Arc::make_mut(&mut self.tokens);
                match token {
                    Some(token) => tokens.insert(id, token),
                    None => tokens.remove(&id),
                };
            }
        }
    }

    /// Whether nothing was ever set.
    pub fn is_empty(&self) -> bool {
        let Access { acls, scram, quotas, tokens } = self;
        acls.is_empty() && scram.is_empty() && quotas.0.is_empty() && tokens.is_empty()
    }
}

mod base64_text {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        BASE64_STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests;
