//! Which quota holds for whom, in Kafka's order: the closest to one user and one client id wins.

use std::collections::HashMap;
use std::net::IpAddr;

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
    client_ids: HashMap<String, f64>,
    other_client_ids: Option<f64>,
}

impl Level {
    /// The quota of a client id here. Who names none has none.
    fn of_client(&self, client_id: &str) -> Option<f64> {
        let own = || self.client_ids.get(client_id).copied().or(self.other_client_ids);
        if client_id.is_empty() { None } else { own() }
    }

    fn set(&mut self, client_id: Option<&Option<String>>, limit: f64) {
        match client_id {
            None => self.whole = Some(limit),
            Some(None) => self.other_client_ids = Some(limit),
            Some(Some(id)) => {
                self.client_ids.insert(id.clone(), limit);
            }
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Levels {
    users: HashMap<String, Level>,
    other_users: Level,
    anybody: Level,
}

/// All quotas, ready to be looked up.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rules {
    kinds: [Levels; Kind::ALL.len()],
    addresses: HashMap<IpAddr, f64>,
    hosts: Vec<(String, f64)>,
    other_addresses: Option<f64>,
}

impl Rules {
    pub fn new(quotas: &Quotas) -> Rules {
        let mut rules = Rules::default();
        for (entity, limits) in &quotas.0 {
            for kind in Kind::ALL {
                if let Some(limit) = limits.get(kind.key()) {
                    rules.kinds[kind as usize].set(entity, limit.0);
                }
            }
            if let Some((host, limit)) = entity.get(IP).zip(limits.get(CONNECTION_RATE)) {
                rules.set_rate(host.as_deref(), limit.0);
            }
        }
        rules
    }

    fn set_rate(&mut self, host: Option<&str>, limit: f64) {
        match host.map(|host| (host, host.parse::<IpAddr>())) {
            None => self.other_addresses = Some(limit),
            Some((_, Ok(address))) => {
                self.addresses.insert(address.to_canonical(), limit);
            }
            Some((name, Err(_))) => self.hosts.push((name.to_owned(), limit)),
        }
    }

    /// The quota that holds for a request, and whose use counts against it.
    pub fn find<'a>(&self, kind: Kind, who: Who<'a>) -> Option<(Who<'a>, f64)> {
        let levels = &self.kinds[kind as usize];
        for level in levels.users.get(who.user).into_iter().chain([&levels.other_users]) {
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
        self.addresses.get(&address).copied().or_else(named).or(self.other_addresses)
    }
}

impl Levels {
    fn set(&mut self, entity: &QuotaEntity, limit: f64) {
        let level = match entity.get(USER) {
            None => &mut self.anybody,
            Some(None) => &mut self.other_users,
            Some(Some(user)) => self.users.entry(user.clone()).or_default(),
        };
        level.set(entity.get(CLIENT_ID), limit);
    }
}

#[cfg(test)]
mod tests;
