//! Checks that a fault took effect, by comparing the cluster state before the fault with the state just before it is healed.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::{Partition, Topic};

use super::cluster_changes::numbers;
use super::nemesis::{Done, Nemesis};
use super::schedule::Kind;

/// How long the clocks of nodes may differ from ours without a jump.
const CLOCK_SLACK_MS: i64 = 1_000;
const CLOCKS: &str = "clocks";
const PATIENCE: Duration = Duration::from_secs(5);

pub(crate) type Topics = BTreeMap<String, Topic>;

/// What a fault is held against.
#[derive(Default)]
pub(crate) struct Before {
    pub(crate) topics: Topics,
    controller: i32,
    touched: u64,
    store_requests: u64,
}

/// What has changed for some nodes.
#[derive(Debug, Default, PartialEq, Eq)]
struct Change {
    /// Partitions that one of them led, and that others lead now, or nobody.
    replaced: usize,
    /// Partitions for which one of them was in sync, and is no more.
    dropped: usize,
    /// Partitions with another leader, whoever it was.
    led_anew: usize,
}

impl Nemesis {
    /// The cluster as all nodes see it but these, which are out of order already.
    pub(crate) async fn look_before(&mut self, beside: &[usize]) -> Before {
        let mut before = Before { controller: -1, ..Before::default() };
        for node in (1..=self.nodes.len()).filter(|id| !beside.contains(id)) {
            if let Some((topics, controller)) = self.admin.seen_by(node).await {
                learn(&mut before.topics, topics);
                before.controller = if controller > 0 { controller } else { before.controller };
            }
        }
        before.touched = self.links.touched();
        before.store_requests = self.affected_store_requests();
        before
    }

    /// What shows that a fault bit, or that it did not; none where it has told so itself.
    pub(crate) async fn prove(&mut self, kind: Kind, before: &Before, done: &Done) -> Option<Result<String, String>> {
        let packets = self.links.touched() - before.touched;
        match kind {
            _ if kind.shows_to_clients_only() => return None,
            Kind::RollingRestart => return Some(handed_over(&before.topics, &self.look_before(&[]).await.topics)),
            // It has told if the disk was kept.
            Kind::Wipe => return done.bit.is_none().then(|| Ok(String::new())),
            Kind::Loss | Kind::Delay | Kind::Disorder | Kind::Resets => {
                let said = format!("{packets} packets affected");
                return Some(if packets > 0 { Ok(said) } else { Err(said) });
            }
            _ if kind.is_of_the_store() => {
                let requests = self.affected_store_requests() - before.store_requests;
                let note = format!("{requests} requests affected");
                return Some(if requests > 0 { Ok(note) } else { Err(note) });
            }
            Kind::ClockJump => return Some(self.has_jumped().await),
            _ if done.bit.is_some() => return None,
            _ => {}
        }
        let victims: Vec<i32> = done.nodes.iter().filter_map(|id| i32::try_from(*id).ok()).collect();
        let (mut most, mut controller) = (Change::default(), before.controller);
        for node in (1..=self.nodes.len()).filter(|id| !done.nodes.contains(id)) {
            // One that is cut off tells of the time before.
            if let Some((topics, active)) = self.admin.seen_by(node).await {
                let change = change(&before.topics, &topics, &victims);
                most.replaced = most.replaced.max(change.replaced);
                most.dropped = most.dropped.max(change.dropped);
                most.led_anew = most.led_anew.max(change.led_anew);
                controller = if active <= 0 || active == before.controller { controller } else { active };
            }
        }
        let moved = before.controller > 0 && controller != before.controller;
        let (is_shown, missing) = match kind {
            Kind::KillController | Kind::IsolateController => (moved, "the active controller did not change"),
            // Who coordinates leads the partition where that is written down.
            Kind::KillLeader | Kind::StopLeader | Kind::IsolateLeader | Kind::KillCoordinator => {
                (most.replaced > 0, "no leader was replaced")
            }
            Kind::Elections => (most.led_anew > 0, "no leader changed"),
            Kind::Ring | Kind::Bridge => (moved || packets > 0, "no packets were dropped"),
            _ => (moved || most.replaced + most.dropped > 0, "no leader, ISR or controller changed"),
        };
        if !is_shown {
            return Some(Err(missing.to_owned()));
        }
        let mut said = Vec::new();
        if most.replaced > 0 {
            said.push(format!("{} leaders replaced", most.replaced));
        }
        if most.dropped > 0 {
            said.push(format!("removed from {} ISRs", most.dropped));
        }
        if kind == Kind::Elections {
            said.push(format!("{} partitions changed leader", most.led_anew));
        }
        if moved {
            said.push("new active controller".to_owned());
        }
        if said.is_empty() {
            said.push(format!("{packets} packets affected"));
        }
        Some(Ok(said.join(", ")))
    }

    /// Whether the leader of a topic that takes the broker's time has another one than we.
    async fn has_jumped(&mut self) -> Result<String, String> {
        let by_broker = [("message.timestamp.type".to_owned(), "LogAppendTime".to_owned())];
        let made = self.admin.create(CLOCKS, 1, 3, &by_broker, PATIENCE).await;
        made.map_err(|error| error.to_string())?;
        let now = jiff::Timestamp::now().as_millisecond();
        let appended =
            self.admin.send(CLOCKS, 0, &numbers(0..1, 0, None), PATIENCE).await.map_err(|error| error.to_string())?;
        let ahead = appended.at_ms - now;
        let said = format!("the clock of one node is {:.1} s ahead", ahead as f64 / 1000.0);
        if ahead.abs() > CLOCK_SLACK_MS { Ok(said) } else { Err(said) }
    }
}

/// Adds what one more node sees, which may be behind the others: of a partition, the latest leader counts.
fn learn(known: &mut Topics, seen: Topics) {
    for (name, topic) in seen {
        let older = known.entry(name).or_insert_with(|| topic.clone());
        for (index, partition) in topic.partitions {
            if older.partitions.get(&index).is_none_or(|older| older.leader_epoch < partition.leader_epoch) {
                older.partitions.insert(index, partition);
            }
        }
    }
}

/// Whether every node that led something has given some of it up, if only for a while.
fn handed_over(before: &Topics, now: &Topics) -> Result<String, String> {
    let mut led_anew: BTreeMap<i32, usize> = BTreeMap::new();
    for (name, topic) in before {
        for (index, was) in topic.partitions.iter().filter(|(_, was)| was.leader > 0) {
            let is = now.get(name).and_then(|topic| topic.partitions.get(index));
            *led_anew.entry(was.leader).or_default() +=
                usize::from(is.is_some_and(|is| is.leader_epoch > was.leader_epoch));
        }
    }
    match led_anew.iter().find(|(_, count)| **count == 0) {
        Some((node, _)) => Err(format!("node {node} never gave up leadership")),
        None if led_anew.is_empty() => Err("no node reported the partition leaders".to_owned()),
        None => Ok(format!("{} partitions in a new leader epoch", led_anew.values().sum::<usize>())),
    }
}

fn change(before: &Topics, now: &Topics, victims: &[i32]) -> Change {
    let mut change = Change::default();
    for (name, topic) in before {
        for (index, was) in &topic.partitions {
            let is = now.get(name).and_then(|topic| topic.partitions.get(index));
            // Who is behind tells of the time before.
            let Some(is) = is.filter(|is| is.leader_epoch >= was.leader_epoch) else { continue };
            let lost = |list: fn(&Partition) -> &Vec<i32>, id: &i32| list(was).contains(id) && !list(is).contains(id);
            change.led_anew += usize::from(was.leader != is.leader);
            change.replaced += usize::from(was.leader != is.leader && victims.contains(&was.leader));
            change.dropped += usize::from(victims.iter().any(|id| lost(|partition| &partition.in_sync, id)));
        }
    }
    change
}

#[cfg(test)]
mod tests;
