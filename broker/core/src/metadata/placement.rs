//! On which brokers new partitions live. Pure.
//!
//! As in Kafka, the replicas of a partition are spread over the racks first, then over the brokers; the first replica, which
//! leads, is never fenced, and the others are only where nobody else can take them. Where Kafka starts at random and
//! shuffles, we count: the number of replicas that each broker has of the topic decides, and `start` where the turn
//! begins.

use super::image::{BrokerImage, Image, PartitionImage};
use crate::config::definition::list;

/// A registered broker, as placement sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Broker<'a> {
    pub id: i32,
    pub rack: Option<&'a str>,
    pub state: State,
}

/// What a broker may be given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Any replica.
    Active,
    /// Replicas that nobody else can take, since it is not heard.
    Fenced,
    /// In controlled shutdown. It gets what a fenced broker gets, so that topics can be created throughout a rolling restart.
    Stopping,
}

/// Why replicas cannot be placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    #[error("All brokers are currently fenced.")]
    AllFenced,
    #[error(
        "The target replication factor of {wanted} cannot be reached because only {brokers} broker(s) are registered."
    )]
    TooFewBrokers { wanted: usize, brokers: usize },
}

/// The registered brokers.
pub fn brokers(image: &Image) -> Vec<Broker<'_>> {
    let broker = |(id, broker): (&i32, &BrokerImage)| {
        let state = match (broker.in_controlled_shutdown, broker.fenced) {
            (_, true) => State::Fenced,
            (true, false) => State::Stopping,
            (false, false) => State::Active,
        };
        (*id, state)
    };
    let rack = |id: i32| image.brokers.get(&id).and_then(|broker| broker.registration.rack.as_deref());
    image.brokers.iter().map(broker).map(|(id, state)| Broker { id, rack: rack(id), state }).collect()
}

/// A broker's dynamic value of a setting, or else the one that it has registered.
pub(crate) fn broker_setting<'a>(image: &'a Image, broker: i32, name: &str) -> Option<&'a String> {
    let file = &image.brokers.get(&broker)?.registration.settings;
    image
        .broker_configs
        .get(&broker)
        .into_iter()
        .chain([&*image.cluster_configs, file])
        .find_map(|layer| layer.get(name))
}

/// Whether all log directories of a broker are cordoned (KIP-1066). The setting decides where it can, because the broker's
/// heartbeats report a change later, or not at all while it is down.
pub fn is_cordoned(image: &Image, broker: i32) -> bool {
    let Some(known) = image.brokers.get(&broker) else { return false };
    let file = &known.registration.settings;
    // An earlier release does not register the value in its file.
    let Some(cordoned) = broker_setting(image, broker, "cordoned.log.dirs") else { return known.cordoned };
    let cordoned = list(cordoned);
    if cordoned.is_empty() || cordoned == ["*"] {
        return !cordoned.is_empty();
    }
    let dirs = file.get("log.dirs").filter(|dirs| !dirs.is_empty()).or_else(|| file.get("log.dir"));
    match dirs.map(|dirs| list(dirs)) {
        Some(dirs) if dirs.iter().all(|dir| cordoned.contains(dir)) => true,
        Some(dirs) if dirs.len() == known.registration.dirs.len() => false,
        // Only the broker knows which of its directories failed at startup.
        _ => known.cordoned,
    }
}

/// Replicas for `count` partitions, the leader of each first. The rotation over the brokers begins at `start`. Brokers with few
/// leaders and replicas of the topic's `existing` partitions come first.
pub(super) fn place(
    brokers: &[Broker<'_>],
    existing: &[PartitionImage],
    start: usize,
    count: usize,
    factor: usize,
) -> Result<Vec<Vec<i32>>, PlacementError> {
    let mut seats = seats(brokers);
    for (position, id) in existing.iter().flat_map(|partition| partition.replicas.iter().enumerate()) {
        if let Some(seat) = seats.iter_mut().find(|seat| seat.id == *id) {
            seat.replicas += 1;
            seat.leaders += usize::from(position == 0);
        }
    }
    if !seats.iter().any(|seat| seat.active) {
        return Err(if brokers.is_empty() {
            PlacementError::TooFewBrokers { wanted: factor, brokers: 0 }
        } else {
            PlacementError::AllFenced
        });
    }
    if factor > seats.len() {
        return Err(PlacementError::TooFewBrokers { wanted: factor, brokers: seats.len() });
    }
    let racks = seats.iter().map(|seat| seat.rack).max().map_or(0, |last| last + 1);
    let mut placed: Vec<_> = (start..start + count).map(|turn| place_one(&mut seats, racks, turn, factor)).collect();
    placed.iter_mut().rev().for_each(|chosen| even_out(&mut seats, chosen));
    Ok(placed.into_iter().map(|chosen| chosen.into_iter().map(|at| seats[at].id).collect()).collect())
}

/// Moves the followers of one partition to brokers of the same rack that have at least two replicas fewer. Such gaps arise
/// because a follower is chosen before the leaders of later partitions are.
fn even_out(seats: &mut [Seat], chosen: &mut [usize]) {
    for position in 1..chosen.len() {
        let from = chosen[position];
        let is_better =
            |seat: &Seat| seat.active && seat.rack == seats[from].rack && seat.replicas + 1 < seats[from].replicas;
        let better = (0..seats.len()).filter(|at| is_better(&seats[*at]) && !chosen.contains(at));
        if let Some(to) = better.min_by_key(|at| seats[*at].replicas) {
            seats[from].replicas -= 1;
            seats[to].replicas += 1;
            chosen[position] = to;
        }
    }
}

/// A broker while replicas are given out.
struct Seat {
    id: i32,
    rack: usize,
    active: bool,
    leaders: usize,
    replicas: usize,
}

/// In an order in which neighbors are of different racks, so that taking turns spreads over racks by itself.
fn seats(brokers: &[Broker<'_>]) -> Vec<Seat> {
    let mut racks: Vec<Option<&str>> = brokers.iter().map(|broker| broker.rack).collect();
    racks.sort_unstable();
    racks.dedup();
    let mut by_rack: Vec<Vec<&Broker<'_>>> = vec![Vec::new(); racks.len()];
    for broker in brokers {
        if let Ok(rack) = racks.binary_search(&broker.rack) {
            by_rack[rack].push(broker);
        }
    }
    by_rack.iter_mut().for_each(|rack| rack.sort_unstable_by_key(|broker| broker.id));
    let longest = by_rack.iter().map(Vec::len).max().unwrap_or(0);
    let rounds = (0..longest).flat_map(|round| {
        by_rack.iter().enumerate().filter_map(move |(rack, brokers)| Some((rack, *brokers.get(round)?)))
    });
    let seat = |(rack, broker): (usize, &Broker<'_>)| Seat {
        id: broker.id,
        rack,
        active: broker.state == State::Active,
        leaders: 0,
        replicas: 0,
    };
    rounds.map(seat).collect()
}

/// The indexes in `seats` of one partition's replicas.
fn place_one(seats: &mut [Seat], racks: usize, turn: usize, factor: usize) -> Vec<usize> {
    let count = seats.len();
    // How far behind the one whose turn it is. The turn of followers slips once a round, so that the partitions which
    // one broker leads do not all have their followers on the same others.
    let behind = |at: usize, first: usize| (at + count - first % count) % count;
    let mut chosen: Vec<usize> = Vec::with_capacity(factor);
    let mut used = vec![0usize; racks];
    for replica in 0..factor {
        let open = (0..count).filter(|at| !chosen.contains(at));
        let next = match replica {
            0 => open.filter(|&at| seats[at].active).min_by_key(|&at| (seats[at].leaders, behind(at, turn))),
            _ => open.min_by_key(|&at| {
                let seat = &seats[at];
                let first = chosen[0] + 1 + turn / count;
                (used[seat.rack], !seat.active, seat.replicas, behind(at, first))
            }),
        };
        let Some(at) = next else { break };
        used[seats[at].rack] += 1;
        seats[at].replicas += 1;
        seats[at].leaders += usize::from(replica == 0);
        chosen.push(at);
    }
    chosen
}

#[cfg(test)]
mod tests;
