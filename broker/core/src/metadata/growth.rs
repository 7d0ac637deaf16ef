//! Limits on how far clients can grow the metadata, which every node keeps in memory.
//!
//! The active controller checks a change before it proposes it. Applying records checks nothing, so stored metadata always
//! loads, and a change that adds nothing always passes. Each type of entry has its own limit, so delegation tokens, which
//! any user can create, cannot block ACLs.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::access::{AccessChange, DelegationToken, QuotaEntity, ScramCredential};
use super::footprint::{acl, configs, credential, mirror, quota, resource, token};
use super::image::{Configs, Image};
use super::mirrors::Mirror;
use super::record::Record;
use super::{deleted_topics, names};
use crate::config::MemoryLimits;

/// The most renewers that a delegation token can have.
pub const MAX_TOKEN_RENEWERS: usize = 100;
/// The most memory that one delegation token can use.
const MAX_TOKEN_BYTES: usize = 64 << 10;
/// The tokens of one owner can use this fraction of the limit on all tokens.
const OWNER_SHARE: usize = 4;

/// A change would grow the metadata above a limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OverLimit {
    /// The entries of one type would use too much memory.
    #[error(
        "the cluster's {entries} would use {bytes} bytes, and metadata.max.bytes.per.type is {limit}: delete some, or \
         raise the setting"
    )]
    Bytes { entries: &'static str, bytes: usize, limit: usize },
    /// The cluster would have too many partitions.
    #[error(
        "the cluster would have {partitions} partitions, and max.partitions.per.broker allows {limit} for its brokers: \
         delete topics, add brokers, or raise the setting"
    )]
    Partitions { partitions: usize, limit: usize },
    /// One delegation token is too large.
    #[error(
        "the delegation token is too large: it can have {MAX_TOKEN_RENEWERS} renewers and {MAX_TOKEN_BYTES} bytes; name \
         fewer or shorter renewers"
    )]
    Token,
    /// One owner would have too many delegation tokens.
    #[error(
        "the owner's delegation tokens would use {bytes} bytes, and one owner can use {limit}, a quarter of \
         metadata.max.bytes.per.type: expire some tokens, or raise the setting"
    )]
    TokensOfOwner { bytes: usize, limit: usize },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EntryType {
    Acl,
    Credential,
    Quota,
    Token,
    TopicConfig,
    BrokerConfig,
    GroupConfig,
    ClientMetrics,
    Mirror,
}

impl EntryType {
    const ALL: [EntryType; 9] = [
        EntryType::Acl,
        EntryType::Credential,
        EntryType::Quota,
        EntryType::Token,
        EntryType::TopicConfig,
        EntryType::BrokerConfig,
        EntryType::GroupConfig,
        EntryType::ClientMetrics,
        EntryType::Mirror,
    ];

    fn plural(self) -> &'static str {
        match self {
            EntryType::Acl => "ACLs",
            EntryType::Credential => "SCRAM credentials",
            EntryType::Quota => "quotas",
            EntryType::Token => "delegation tokens",
            EntryType::TopicConfig => "topic configs",
            EntryType::BrokerConfig => "broker configs",
            EntryType::GroupConfig => "group configs",
            EntryType::ClientMetrics => "client metrics subscriptions",
            EntryType::Mirror => "mirrors",
        }
    }

    /// The estimated memory of all entries of this type.
    fn total(self, image: &Image) -> usize {
        let access = &image.access;
        match self {
            EntryType::Acl => access.acls.summary().bytes + access.acls.summary().index.bytes(),
            EntryType::Credential => access.scram.summary().0,
            EntryType::Quota => access.quotas.0.summary().0,
            EntryType::Token => access.tokens.summary().bytes,
            EntryType::TopicConfig => image.topic_config_bytes,
            EntryType::BrokerConfig => {
                image.broker_configs.values().chain([&*image.cluster_configs]).map(|all| resource("", all)).sum()
            }
            EntryType::GroupConfig => image.group_configs.summary().0,
            EntryType::ClientMetrics => image.client_metrics.summary().0,
            EntryType::Mirror => image.mirrors.by_name.summary().0,
        }
    }
}

/// The name of each type of entry that `metadata.max.bytes.per.type` limits, and the bytes that it uses.
pub fn usage_by_type(image: &Image) -> [(&'static str, usize); 9] {
    EntryType::ALL.map(|entry_type| (entry_type.plural(), entry_type.total(image)))
}

/// A limit that principals without cluster permissions can fill, with their own topics or groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharedLimit {
    /// `max.partitions.per.broker`, in partitions.
    Partitions,
    /// In bytes.
    TopicConfigs,
    /// In bytes.
    GroupConfigs,
}

impl SharedLimit {
    /// The amount in use, and the capacity.
    pub fn usage(self, image: &Image, limits: &MemoryLimits) -> (usize, usize) {
        match self {
            Self::Partitions => {
                (image.partition_count(), limits.partitions_per_broker.saturating_mul(image.brokers.len().max(1)))
            }
            Self::TopicConfigs => (EntryType::TopicConfig.total(image), limits.metadata_bytes_per_type),
            Self::GroupConfigs => (EntryType::GroupConfig.total(image), limits.metadata_bytes_per_type),
        }
    }

    /// The amount that the configs of the topic or group `name` use.
    pub fn cost(self, name: &str, all: &Configs) -> usize {
        match self {
            Self::Partitions => 0,
            Self::TopicConfigs => configs(all),
            Self::GroupConfigs => resource(name, all),
        }
    }

    /// The amount that the topics or groups with a matching name use. It visits all of them.
    pub fn held(self, image: &Image, matches: &dyn Fn(&str) -> bool) -> usize {
        let topics = image.topics().filter(|topic| matches(&topic.name));
        let groups = image.group_configs.iter().filter(|(name, _)| matches(name));
        match self {
            Self::Partitions => topics.map(|topic| topic.partitions.len()).sum(),
            Self::TopicConfigs => topics.map(|topic| configs(&topic.configs)).sum(),
            Self::GroupConfigs => groups.map(|(name, all)| resource(name, all)).sum(),
        }
    }
}

/// Checks that applying `records` to `image` does not grow it above `limits`.
///
/// # Errors
/// The first limit that the change would exceed.
pub fn check(image: &Image, records: &[Record], limits: &MemoryLimits) -> Result<(), OverLimit> {
    let limit = limits.metadata_bytes_per_type;
    let mut changes: BTreeMap<EntryType, (usize, usize)> = BTreeMap::new();
    let mut new_partitions = 0;
    for record in records {
        match record {
            // The coordinators need their topics, however full the cluster is.
            Record::TopicCreated { name, .. } if names::is_internal(name) => continue,
            Record::TopicCreated { assignments, .. } | Record::PartitionsAdded { assignments, .. } => {
                new_partitions += assignments.len();
            }
            Record::TopicUndeleted { id, .. } => {
                if let Some(topic) = deleted_topics::get(image, *id) {
                    new_partitions += topic.partitions.len();
                    changes.entry(EntryType::TopicConfig).or_default().1 += configs(&topic.configs);
                }
            }
            Record::AccessChanged { change: AccessChange::DelegationToken { id, token: Some(new) } }
                if !image.access.tokens.contains_key(id) =>
            {
                check_new_token(image, new, limit / OWNER_SHARE)?;
            }
            _ => {}
        }
        if let Some((entry_type, removed, added)) = replaced_bytes(image, record) {
            let sums = changes.entry(entry_type).or_default();
            *sums = (sums.0 + removed, sums.1 + added);
        }
    }
    if let Some((_, added)) = changes.get_mut(&EntryType::Acl) {
        *added += index_growth(image, records);
    }
    for (entry_type, (removed, added)) in changes.into_iter().filter(|(_, (removed, added))| added > removed) {
        let bytes = entry_type.total(image) + added - removed;
        if bytes > limit {
            return Err(OverLimit::Bytes { entries: entry_type.plural(), bytes, limit });
        }
    }
    let (existing, limit) = SharedLimit::Partitions.usage(image, limits);
    let partitions = existing + new_partitions;
    if new_partitions > 0 && partitions > limit { Err(OverLimit::Partitions { partitions, limit }) } else { Ok(()) }
}

/// The bytes that the new ACLs add to the authorizer's index. They depend on the principals and patterns that it already has.
fn index_growth(image: &Image, records: &[Record]) -> usize {
    let before = &image.access.acls.summary().index;
    let mut after = before.clone();
    for record in records {
        if let Record::AccessChanged { change: AccessChange::AclCreated { acl, .. } } = record {
            after.insert(&Arc::new(acl.clone()));
        }
    }
    after.bytes() - before.bytes()
}

fn check_new_token(image: &Image, new: &DelegationToken, limit: usize) -> Result<(), OverLimit> {
    if new.renewers.len() > MAX_TOKEN_RENEWERS || token(new) > MAX_TOKEN_BYTES {
        return Err(OverLimit::Token);
    }
    let bytes = image.access.tokens.summary().of_owner(&new.owner) + token(new);
    if bytes > limit { Err(OverLimit::TokensOfOwner { bytes, limit }) } else { Ok(()) }
}

/// The type of the entry that `record` writes, and its size before and after. `None` if clients cannot grow it.
fn replaced_bytes(image: &Image, record: &Record) -> Option<(EntryType, usize, usize)> {
    let of_resource = |entry_type, name: &str, old: Option<&Configs>, new: &Configs| {
        Some((entry_type, old.map_or(0, |old| resource(name, old)), resource(name, new)))
    };
    match record {
        Record::TopicCreated { configs: new, .. } => Some((EntryType::TopicConfig, 0, configs(new))),
        Record::TopicConfigsChanged { id, configs: new } => {
            Some((EntryType::TopicConfig, configs(&image.topic_by_id(*id)?.configs), configs(new)))
        }
        Record::BrokerConfigsChanged { broker, configs } => {
            let old = broker.map_or(Some(&*image.cluster_configs), |broker| image.broker_configs.get(&broker));
            of_resource(EntryType::BrokerConfig, "", old, configs)
        }
        Record::GroupConfigsChanged { group, configs } => {
            of_resource(EntryType::GroupConfig, group, image.group_configs.get(group), configs)
        }
        Record::ClientMetricsChanged { name, configs } => {
            of_resource(EntryType::ClientMetrics, name, image.client_metrics.get(name), configs)
        }
        Record::AccessChanged { change } => Some(replaced_access_bytes(image, change)),
        Record::MirrorChanged { name, mirror: new } => {
            let size = |one: Option<&Mirror>| one.map_or(0, |one| mirror(name, one));
            Some((EntryType::Mirror, size(image.mirrors.get(name)), size(new.as_ref())))
        }
        // The size of a mirror topic's state is bounded by its partitions, and no limit may block a failover.
        _ => None,
    }
}

fn replaced_access_bytes(image: &Image, change: &AccessChange) -> (EntryType, usize, usize) {
    let access = &image.access;
    match change {
        AccessChange::AclCreated { acl: new, .. } => (EntryType::Acl, 0, acl(new)),
        AccessChange::AclDeleted { id } => (EntryType::Acl, access.acls.get(id).map_or(0, acl), 0),
        AccessChange::ScramCredential { user, mechanism, credential: new } => {
            let size = |one: Option<&ScramCredential>| one.map_or(0, |one| credential(user, one));
            (EntryType::Credential, size(access.scram.get(user).and_then(|all| all.get(mechanism))), size(new.as_ref()))
        }
        AccessChange::Quotas { entity, limits } => {
            let entity: QuotaEntity = entity.iter().cloned().collect();
            let old = access.quotas.0.get(&entity).map_or(0, |old| quota(&entity, old));
            (EntryType::Quota, old, quota(&entity, limits))
        }
        AccessChange::DelegationToken { id, token: new } => {
            (EntryType::Token, access.tokens.get(id).map_or(0, token), new.as_ref().map_or(0, token))
        }
    }
}
