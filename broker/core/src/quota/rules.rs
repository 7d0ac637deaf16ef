//! Which quota holds for whom, in Kafka's order: the closest to one user and one client id wins.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use imbl::{HashMap, OrdMap};

use crate::metadata::access::{QuotaEntity, Quotas};

/// What has a quota for users and client ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Bytes a second that are produced.
    Produce,
    /// Bytes a second that are fetched.
    Fetch,
    /// Time of the broker's threads, in percent of one.
    Request,
    /// Partitions a second that are created or deleted.
    Mutation,
}

/// Connections a second from one address.
pub const CONNECTION_RATE: &str = "connection_creation_rate";

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";

impl Kind {
    pub const ALL: [Kind; 4] = [Kind::Produce, Kind::Fetch, Kind::Request, Kind::Mutation];

    /// Kafka's name of the quota.
    pub fn key(self) -> &'static str {
        match self {
            Kind::Produce => "producer_byte_rate",
            Kind::Fetch => "consumer_byte_rate",
            Kind::Request => "request_percentage",
            Kind::Mutation => "controller_mutation_rate",
        }
    }
}

/// A user and a client id: those of a request, or those whose use is counted together. Then an empty one stands for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Who<'a> {
    pub user: &'a str,
    pub client_id: &'a str,
}

/// Quotas of one kind on one level: for a user, for those without a quota of their own, or for anybody.
#[derive(Clone, Debug, Default, PartialEq)]
struct Level {
    /// For all client ids together.
    whole: Option<f64>,
    client_ids: HashMap<Arc<str>, f64>,
    other_client_ids: Option<f64>,
}

impl Level {
    /// The quota of a client id here. Who names none has none.
    fn of_client(&self, client_id: &str) -> Option<f64> {
        let own = || self.client_ids.get(client_id).copied().or(self.other_client_ids);
        if client_id.is_empty() { None } else { own() }
    }

    fn set(&mut self, client_id: Option<&Option<String>>, limit: Option<f64>) {
        match (client_id, limit) {
            (None, _) => self.whole = limit,
            (Some(None), _) => self.other_client_ids = limit,
            (Some(Some(id)), Some(limit)) => {
                self.client_ids.insert(id.as_str().into(), limit);
            }
            (Some(Some(id)), None) => {
                self.client_ids.remove(id.as_str());
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.whole.is_none() && self.other_client_ids.is_none() && self.client_ids.is_empty()
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Levels {
    users: HashMap<Arc<str>, Arc<Level>>,
    other_users: Level,
    anybody: Level,
}

/// All quotas, arranged for lookups. Clones share their memory.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rules {
    kinds: [Levels; Kind::ALL.len()],
    /// Entities can spell one address in several ways. The last spelling applies.
    addresses: HashMap<IpAddr, Arc<BTreeMap<String, f64>>>,
    hosts: OrdMap<Arc<str>, f64>,
    other_addresses: Option<f64>,
}

impl Rules {
    /// The rules of `after`, given that these are the rules of `before`. Only the entities that differ are visited.
    pub(super) fn updated(&self, before: &Quotas, after: &Quotas) -> Rules {
        let mut rules = self.clone();
        for (entity, old, new) in after.0.changes_since(&before.0) {
            // The new value of a quota that the entity has or had.
            let changed = |key: &str| {
                let [old, new] = [old, new].map(|limits| Some(limits?.get(key)?.0));
                old.or(new).map(|_| new)
            };
            for kind in Kind::ALL {
                if let Some(limit) = changed(kind.key()) {
                    rules.kinds[kind as usize].set(entity, limit);
                }
            }
            if let Some((host, limit)) = entity.get(IP).zip(changed(CONNECTION_RATE)) {
                rules.set_rate(host.as_deref(), limit);
            }
        }
        rules
    }

    fn set_rate(&mut self, host: Option<&str>, limit: Option<f64>) {
        let Some(host) = host else {
            self.other_addresses = limit;
            return;
        };
        let Ok(address) = host.parse::<IpAddr>().map(|address| address.to_canonical()) else {
            match limit {
                Some(limit) => self.hosts.insert(host.into(), limit),
                None => self.hosts.remove(host),
            };
            return;
        };
        let mut spellings = self.addresses.remove(&address).unwrap_or_default();
        match limit {
            Some(limit) => Arc::make_mut(&mut spellings).insert(host.to_owned(), limit),
            None => Arc::make_mut(&mut spellings).remove(host),
        };
        if !spellings.is_empty() {
            self.addresses.insert(address, spellings);
        }
    }

    /// The quota that holds for a request, and whose use counts against it.
    pub fn find<'a>(&self, kind: Kind, who: Who<'a>) -> Option<(Who<'a>, f64)> {
        let levels = &self.kinds[kind as usize];
        for level in levels.users.get(who.user).map(|own| &**own).into_iter().chain([&levels.other_users]) {
            if let Some(limit) = level.of_client(who.client_id) {
                return Some((who, limit));
            }
            if let Some(limit) = level.whole {
                return Some((Who { client_id: "", ..who }, limit));
            }
        }
        Some((Who { user: "", ..who }, levels.anybody.of_client(who.client_id)?))
    }

    /// The connections a second that may come from an address. `is_at` knows the addresses of names.
    pub fn connections(&self, address: IpAddr, is_at: impl Fn(&str, IpAddr) -> bool) -> Option<f64> {
        let named = || self.hosts.iter().find(|(host, _)| is_at(host, address)).map(|(_, limit)| *limit);
        let own = self.addresses.get(&address).and_then(|spellings| spellings.values().next_back());
        own.copied().or_else(named).or(self.other_addresses)
    }
}

impl Levels {
    fn set(&mut self, entity: &QuotaEntity, limit: Option<f64>) {
        let client_id = entity.get(CLIENT_ID);
        match entity.get(USER) {
            None => self.anybody.set(client_id, limit),
            Some(None) => self.other_users.set(client_id, limit),
            Some(Some(user)) => {
                let mut level = self.users.remove(user.as_str()).unwrap_or_default();
                Arc::make_mut(&mut level).set(client_id, limit);
                if !level.is_empty() {
                    self.users.insert(user.as_str().into(), level);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
