//! Estimates of the memory that metadata entries use. The maps keep running totals of them, which `growth` compares with the
//! limits.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use jackdaw_security::Principal;
use jackdaw_security::acl::Acl;

use super::access::{DelegationToken, Limit, QuotaEntity, ScramCredential};
use super::mirrors::Mirror;
use super::persistent_map::Summary;

/// The first node of a map that belongs to one entry.
const MAP_BYTES: usize = 512;

/// The estimated bytes of all entries of a map.
#[derive(Clone, Default)]
pub struct Footprint(pub(super) usize);

/// Makes [`Footprint`] a summary of the maps with these entries.
macro_rules! sum_of {
    ($key:ty, $value:ty, $bytes:expr) => {
        impl Summary<$key, $value> for Footprint {
            fn add(&mut self, key: &$key, value: &Arc<$value>) {
                self.0 += $bytes(key, value);
            }

            fn remove(&mut self, key: &$key, value: &Arc<$value>) {
                self.0 -= $bytes(key, value);
            }
        }
    };
}

sum_of!(String, BTreeMap<String, ScramCredential>, credentials);
sum_of!(QuotaEntity, BTreeMap<String, Limit>, quota);
sum_of!(String, BTreeMap<String, String>, resource);
sum_of!(String, Mirror, mirror);

/// The estimated bytes of all delegation tokens, and of those of each owner.
#[derive(Clone, Default)]
pub struct TokenFootprint {
    pub(super) bytes: usize,
    by_owner: OrdMap<Arc<Principal>, usize>,
}

impl TokenFootprint {
    pub(super) fn of_owner(&self, owner: &Principal) -> usize {
        self.by_owner.get(owner).copied().unwrap_or(0)
    }

    fn set(&mut self, owner: &Principal, bytes: usize) {
        match bytes {
            0 => self.by_owner.remove(owner),
            _ => self.by_owner.insert(Arc::new(owner.clone()), bytes),
        };
    }
}

impl Summary<String, DelegationToken> for TokenFootprint {
    fn add(&mut self, _: &String, added: &Arc<DelegationToken>) {
        self.bytes += token(added);
        self.set(&added.owner, self.of_owner(&added.owner) + token(added));
    }

    fn remove(&mut self, _: &String, removed: &Arc<DelegationToken>) {
        self.bytes -= token(removed);
        self.set(&removed.owner, self.of_owner(&removed.owner) - token(removed));
    }
}

fn credentials(user: &str, by_mechanism: &BTreeMap<String, ScramCredential>) -> usize {
    by_mechanism.values().map(|one| credential(user, one)).sum()
}

fn principal(principal: &Principal) -> usize {
    112 + principal.kind.len() + principal.name.len()
}

/// The index of the authorizer has two more copies of the resource name.
pub(super) fn acl(acl: &Acl) -> usize {
    160 + 3 * acl.resource.len() + acl.host.len() + principal(&acl.principal)
}

pub(super) fn credential(user: &str, credential: &ScramCredential) -> usize {
    2 * MAP_BYTES + user.len() + credential.salt.len() + credential.stored_key.len() + credential.server_key.len()
}

/// The keys of `limits` are a few fixed names.
pub(super) fn quota(entity: &QuotaEntity, limits: &BTreeMap<String, Limit>) -> usize {
    if limits.is_empty() { 0 } else { 2 * MAP_BYTES + entity.values().flatten().map(String::len).sum::<usize>() }
}

pub(super) fn token(token: &DelegationToken) -> usize {
    256 + [&token.owner, &token.requester].into_iter().chain(&token.renewers).map(principal).sum::<usize>()
}

pub(super) fn configs(configs: &BTreeMap<String, String>) -> usize {
    configs.iter().map(|(key, value)| 32 + key.len() + value.len()).sum()
}

pub(super) fn mirror(name: &str, mirror: &Mirror) -> usize {
    let lists = [&mirror.bootstrap_servers, &mirror.source_brokers, &mirror.topic_patterns, &mirror.group_patterns];
    let texts = lists.into_iter().flatten().chain(&mirror.released).map(|text| 32 + text.len());
    MAP_BYTES + name.len() + mirror.source_cluster_id.len() + configs(&mirror.properties.0) + texts.sum::<usize>()
}

/// A resource that exists only while it has configs.
pub(super) fn resource(name: &str, all: &BTreeMap<String, String>) -> usize {
    if all.is_empty() { 0 } else { MAP_BYTES + name.len() + configs(all) }
}
