//! Estimates of the memory that metadata entries use. The maps keep running totals of them, which `growth` compares with the
//! limits. `tests/cargo/allocations/charges.rs` compares them with the allocator.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use jackdaw_security::Principal;
use jackdaw_security::acl::Acl;

use super::access::{DelegationToken, Limit, QuotaEntity, ScramCredential};
use super::mirrors::Mirror;
use super::persistent_map::Summary;

/// A node of a B-tree of strings, which is allocated for eleven entries.
const MAP_BYTES: usize = 560;
/// The shared key and value of an entry in a `PersistentMap`, and its part of a node.
const ENTRY_BYTES: usize = 192;
/// The overhead of a string's allocation.
const TEXT_BYTES: usize = 24;
/// The rule of one quota, and the first node of a user's rules for client ids.
const RULE_BYTES: usize = 320;
const CLIENT_RULES_BYTES: usize = 1152;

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

/// Without its part of the authorizer's index, which counts its own memory. 256 bytes are for the fragments of heap that
/// its many small allocations keep resident.
pub(super) fn acl(acl: &Acl) -> usize {
    608 + acl.resource.len() + acl.host.len() + principal(&acl.principal)
}

pub(super) fn credential(user: &str, credential: &ScramCredential) -> usize {
    3 * MAP_BYTES + user.len() + credential.salt.len() + credential.stored_key.len() + credential.server_key.len()
}

/// The keys of `limits` are a few fixed names. Each limit also has an entry in the broker's rules, with copies of the names.
pub(super) fn quota(entity: &QuotaEntity, limits: &BTreeMap<String, Limit>) -> usize {
    let names: usize = entity.values().flatten().map(String::len).sum();
    let rule = RULE_BYTES + names + if entity.len() > 1 { CLIENT_RULES_BYTES } else { 0 };
    if limits.is_empty() { 0 } else { 3 * MAP_BYTES + names + limits.len() * rule }
}

pub(super) fn token(token: &DelegationToken) -> usize {
    512 + [&token.owner, &token.requester].into_iter().chain(&token.renewers).map(principal).sum::<usize>()
}

pub(super) fn configs(configs: &BTreeMap<String, String>) -> usize {
    // After a split, a node may have only five entries.
    let nodes = if configs.len() <= 11 { configs.len().min(1) } else { configs.len() / 5 + 1 };
    nodes * MAP_BYTES + configs.iter().map(|(key, value)| 2 * TEXT_BYTES + key.len() + value.len()).sum::<usize>()
}

pub(super) fn mirror(name: &str, mirror: &Mirror) -> usize {
    let lists = [&mirror.bootstrap_servers, &mirror.source_brokers, &mirror.topic_patterns, &mirror.group_patterns];
    let texts =
        lists.into_iter().flatten().chain(&mirror.released).map(|text| size_of::<String>() + TEXT_BYTES + text.len());
    2 * MAP_BYTES + name.len() + mirror.source_cluster_id.len() + configs(&mirror.properties.0) + texts.sum::<usize>()
}

/// A resource that exists only while it has configs.
pub(super) fn resource(name: &str, all: &BTreeMap<String, String>) -> usize {
    if all.is_empty() { 0 } else { ENTRY_BYTES + name.len() + configs(all) }
}
