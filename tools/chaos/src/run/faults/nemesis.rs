//! Injects and heals the scheduled faults.

use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Signal;

use super::multi_step::{Missed, Undo};
use super::schedule::{Fault, Kind};
use crate::run::admin::Admin;
use crate::run::environment::links::Links;
use crate::run::environment::node::{Node, Plan, SNAPSHOT_BYTES, Target};
use crate::run::environment::store::ObjectStore;
use crate::run::exit::RunError;
use crate::run::workloads::load::Key;

/// How long it may take to learn who leads, before somebody is taken by chance.
pub(crate) const LOOKUP: Duration = Duration::from_secs(5);
const CLOCK_JUMP_MAX: i64 = 3600;
/// How long the quorum may take to change its voters.
const VOTERS: Duration = Duration::from_secs(30);

/// The nodes, and all that can be done to them.
pub(crate) struct Nemesis {
    pub(crate) plan: Plan,
    pub(crate) nodes: Vec<Node>,
    pub(crate) links: Links,
    /// Only a run with `--tiered`, `--diskless` or `--backup` has one.
    pub(crate) store: Option<ObjectStore>,
    pub(crate) admin: Admin,
    pub(crate) keys: Vec<Key>,
    /// What the cluster refused to do, and should have done.
    pub(crate) complaints: Vec<String>,
    /// Somebody was taken out of the quorum, and is to be added again.
    voter_is_out: bool,
    /// What is to be as it was when all is healed.
    pub(crate) undo: Vec<Undo>,
    /// Somebody writes in transactions.
    pub(crate) has_transactions: bool,
    /// Numbers the topics that are made in passing.
    pub(crate) topics_made: u64,
    pub(crate) random: StdRng,
}

/// What a fault did, and to whom.
pub(crate) struct Done {
    pub(crate) nodes: Vec<usize>,
    /// Nodes that may end by themselves while it lasts: their power is cut.
    pub(crate) may_die: bool,
    /// Whether it was seen to do what it is for, where that is looked at.
    pub(crate) bit: Option<bool>,
    pub(crate) note: String,
}

impl Done {
    fn tell(&mut self, told: Result<String, Missed>) {
        self.bit = Some(told.is_ok());
        self.note = told.unwrap_or_else(|Missed(why)| why);
    }

    /// Adds what was found afterwards.
    pub(crate) fn tell_more(&mut self, proof: Result<String, String>) {
        self.bit = Some(proof.is_ok());
        let more = proof.unwrap_or_else(|why| why);
        let parts = [std::mem::take(&mut self.note), more];
        self.note = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ");
    }
}

impl Nemesis {
    pub(crate) fn new(plan: Plan, nodes: Vec<Node>, links: Links, admin: Admin, keys: Vec<Key>, seed: u64) -> Nemesis {
        let random = StdRng::seed_from_u64(seed);
        let (complaints, undo) = (Vec::new(), Vec::new());
        let (voter_is_out, has_transactions, topics_made) = (false, false, 0);
        Nemesis {
            plan,
            nodes,
            links,
            store: None,
            admin,
            keys,
            complaints,
            voter_is_out,
            undo,
            has_transactions,
            topics_made,
            random,
        }
    }

    pub(crate) fn node(&mut self, id: usize) -> &mut Node {
        &mut self.nodes[id - 1]
    }

    pub(crate) fn start(&mut self, id: usize) -> Result<(), RunError> {
        self.nodes[id - 1].start(&self.plan)
    }

    /// Starts every node that does not run.
    pub(crate) fn start_all(&mut self) -> Result<(), RunError> {
        self.nodes.iter_mut().try_for_each(|node| node.start(&self.plan))
    }

    fn majority(&self, with: usize) -> Vec<usize> {
        let others = (1..=self.nodes.len()).filter(|id| *id != with);
        std::iter::once(with).chain(others).take(self.nodes.len() / 2 + 1).collect()
    }

    pub(crate) async fn controller(&mut self, otherwise: usize) -> usize {
        let found = self.admin.quorum(LOOKUP).await.map(|(leader, _)| leader);
        found.ok().and_then(|id| usize::try_from(id).ok()).filter(|id| *id > 0).unwrap_or(otherwise)
    }

    /// Injects a fault; `beside` are the nodes of one that is not healed yet.
    pub(crate) async fn inject(&mut self, fault: &Fault, beside: Option<&[usize]>) -> Result<Done, RunError> {
        let victim = self.victim(fault, beside).await;
        let node = victim.unwrap_or(fault.node);
        let all: Vec<usize> = (1..=self.nodes.len()).collect();
        let nodes = match fault.kind {
            Kind::KillMajority | Kind::EmptyMajority => self.majority(node),
            Kind::KillAll | Kind::PowerCutAll | Kind::ClockJump => all,
            Kind::Ring | Kind::Loss | Kind::Delay | Kind::Disorder | Kind::Resets => Vec::new(),
            Kind::Reassign | Kind::Elections | Kind::RollingRestart => Vec::new(),
            Kind::MinIsr | Kind::ReplaceBroker | Kind::MoveThrottled | Kind::MakeAgain => Vec::new(),
            Kind::ReadErrors | Kind::LosePartition | Kind::CorruptJournal => Vec::new(),
            kind if kind.is_of_the_store() => Vec::new(),
            _ => vec![node],
        };
        let cuts_power = matches!(fault.kind, Kind::PowerCut | Kind::PowerCutAll);
        // Kafka halts where a disk fails it, and a full one does.
        let may_die = cuts_power || matches!(self.plan.target, Target::Kafka(_));
        let mut done = Done { nodes, may_die, bit: None, note: String::new() };
        if victim.is_none() {
            done.tell(Err(Missed("no node reported the coordinator".to_owned())));
        }
        match fault.kind {
            Kind::Mute | Kind::Deafen | Kind::Ring | Kind::Bridge | Kind::IsolateLeader | Kind::IsolateController => {
                self.disturb(fault.kind, node);
            }
            Kind::Loss | Kind::Delay | Kind::Disorder | Kind::Resets => self.disturb(fault.kind, node),
            Kind::StoreDown
            | Kind::StoreSlow
            | Kind::StoreThrottle
            | Kind::StoreLostResponses
            | Kind::StoreCorrupt
            | Kind::StoreMissing => self.disturb_store(fault.kind),
            Kind::Pause => self.node(node).signal(Signal::STOP)?,
            Kind::ClockJump => self.jump()?,
            Kind::PowerCut | Kind::PowerCutAll => self.cut_power(&done.nodes)?,
            Kind::FullDisk => self.volume(node, |volume| volume.fill())?,
            Kind::KillOne
            | Kind::KillLeader
            | Kind::KillController
            | Kind::KillCoordinator
            | Kind::KillMajority
            | Kind::KillAll => self.kill(&done.nodes)?,
            Kind::StopLeader => self.stop(node)?,
            Kind::Wipe => {
                self.kill(&[node])?;
                if let Err(missed) = self.lose_disk(node, beside).await {
                    done.tell(Err(missed));
                }
            }
            Kind::Stutter
            | Kind::SlowDisk
            | Kind::RollingRestart
            | Kind::Reassign
            | Kind::Elections
            | Kind::Membership
            | Kind::MinIsr
            | Kind::ReplaceBroker
            | Kind::ReplaceDisk
            | Kind::MoveThrottled
            | Kind::MakeAgain
            | Kind::KillInstalling
            | Kind::EmptyMajority
            | Kind::ReadErrors
            | Kind::LosePartition
            | Kind::CorruptJournal
            | Kind::FewFiles => {}
        }
        Ok(done)
    }

    /// What a fault goes on doing while it lasts.
    pub(crate) async fn last(&mut self, fault: &Fault, done: &mut Done) -> Result<(), RunError> {
        let (lasts, deadline) = (fault.lasts(), Instant::now() + fault.lasts());
        match fault.kind {
            Kind::RollingRestart => self.roll().await?,
            Kind::Membership => done.tell(self.change_voters(fault.node).await),
            Kind::Reassign => done.tell(self.reassign_all(deadline).await),
            Kind::MinIsr => done.tell(self.lower_minimum(lasts).await),
            Kind::ReplaceBroker => done.tell(self.replace_broker(lasts).await),
            Kind::ReplaceDisk => done.tell(self.replace_disk(fault.node, lasts).await),
            Kind::ReadErrors => done.tell(self.fail_reads(fault.node, lasts).await),
            Kind::LosePartition => done.tell(self.lose_partition(lasts).await),
            Kind::CorruptJournal => done.tell(self.corrupt_journal(lasts).await),
            Kind::MoveThrottled => done.tell(self.move_throttled(lasts).await),
            Kind::MakeAgain => done.tell(self.make_again(lasts).await),
            Kind::KillInstalling => done.tell(self.kill_installing(fault.node, lasts).await),
            Kind::EmptyMajority => {
                let waited = self.start_empty(&done.nodes, lasts).await?;
                let note = format!("{waited} of {} empty voters waited for the quorum", done.nodes.len());
                done.tell(if waited > 0 { Ok(note) } else { Err(Missed(note)) });
            }
            Kind::FullDisk => done.tell(self.want_room(fault.node, lasts).await),
            Kind::FewFiles => done.tell(self.want_files(fault.node, lasts).await),
            _ => {
                while Instant::now() < deadline {
                    self.go_on(fault.kind, &done.nodes).await?;
                }
            }
        }
        Ok(())
    }

    async fn go_on(&mut self, kind: Kind, nodes: &[usize]) -> Result<(), RunError> {
        // Now and then longer than leaders wait for a follower. Who is frozen for less is missed by clients only.
        let most = if kind == Kind::SlowDisk { 5_000 } else { 1_500 };
        let short = Duration::from_millis(self.random.random_range(100..most));
        let node = nodes.first().copied().unwrap_or(1);
        match kind {
            Kind::Stutter => {
                self.node(node).signal(Signal::STOP)?;
                tokio::time::sleep(short).await;
                self.node(node).signal(Signal::CONT)?;
            }
            Kind::SlowDisk => {
                // A volume that was frozen is thawed even if the run ends here: when its node is dropped.
                self.volume(node, |volume| volume.freeze())?;
                tokio::time::sleep(short).await;
                self.volume(node, |volume| {
                    volume.thaw();
                    Ok(())
                })?;
            }
            Kind::Elections => {
                let _ = self.shuffle_leaders().await;
                let _ = self.admin.elect_preferred().await;
            }
            _ => {}
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        Ok(())
    }

    /// Everything as it should be, whatever was done before: nodes run, links carry, disks have room.
    pub(crate) fn heal(&mut self) -> Result<(), RunError> {
        self.links.heal();
        self.heal_store();
        for node in &mut self.nodes {
            node.signal(Signal::CONT)?;
            node.limit_files(None)?;
            node.snapshot_bytes = SNAPSHOT_BYTES;
            for volume in &node.volumes {
                volume.thaw();
                volume.empty()?;
            }
            if self.plan.faketime.is_some() {
                node.set_clock(&self.plan, 0)?;
            }
        }
        self.start_all()
    }

    /// Heals one fault while another one lasts, which goes on.
    pub(crate) fn heal_one(
        &mut self,
        fault: &Fault,
        done: &Done,
        beside: Option<(&Fault, &Done)>,
    ) -> Result<(), RunError> {
        if fault.kind.is_of_the_network() {
            self.links.heal();
            if let Some((other, done)) = beside.filter(|(other, _)| other.kind.is_of_the_network()) {
                self.disturb(other.kind, done.nodes.first().copied().unwrap_or(other.node));
            }
        }
        if fault.kind.is_of_the_store() {
            self.heal_store();
            if let Some((other, _)) = beside {
                self.disturb_store(other.kind);
            }
        }
        let is_busy = |id: usize| beside.is_some_and(|(_, done)| done.nodes.contains(&id));
        for node in self.nodes.iter_mut().filter(|node| done.nodes.contains(&node.id) && !is_busy(node.id)) {
            node.signal(Signal::CONT)?;
            node.volumes.iter().for_each(crate::run::environment::volume::Volume::thaw);
            node.start(&self.plan)?;
        }
        Ok(())
    }

    /// Notices who ended by itself; a node whose disk failed may, and is started again when all is healed.
    pub(crate) fn look(&mut self, now: &str, may_die: &[usize]) {
        for node in &mut self.nodes {
            let allowed = may_die.contains(&node.id);
            node.look(now, allowed);
        }
    }

    fn disturb(&mut self, kind: Kind, node: usize) {
        if matches!(kind, Kind::Loss | Kind::Delay | Kind::Disorder | Kind::Resets) {
            self.degrade(kind);
        } else {
            self.partition(kind, node);
        }
    }

    fn partition(&self, kind: Kind, node: usize) {
        let nodes = self.nodes.len();
        // Of a bridge, the node itself sees both sides, and they see only it.
        let side = move |id: usize| match (id + nodes - node) % nodes {
            0 => 0,
            next if next <= nodes / 2 => 1,
            _ => -1,
        };
        // Host 0 is the clients: they see everybody.
        let cut = move |from: usize, to: usize| {
            let both = from > 0 && to > 0;
            both && match kind {
                Kind::Mute => from == node,
                Kind::Deafen => to == node,
                // Of five, each sees its two neighbours, and with them a majority; of three, one neighbour hears it.
                Kind::Ring if nodes > 3 => to != from % nodes + 1 && from != to % nodes + 1,
                Kind::Ring => to != from % nodes + 1,
                Kind::Bridge => side(from) * side(to) < 0,
                _ => from == node || to == node,
            }
        };
        self.links.change(cut, |link| link.cut = true);
    }

    fn degrade(&mut self, kind: Kind) {
        let loss = self.random.random_range(0.02..0.15);
        let delay = Duration::from_millis(self.random.random_range(10..150));
        self.links.change(
            |_, _| true,
            |link| match kind {
                Kind::Loss => link.loss = loss,
                Kind::Delay => (link.delay, link.jitter) = (delay, delay / 10),
                Kind::Disorder => (link.doubled, link.jitter) = (0.2, Duration::from_millis(10)),
                _ => link.reset = 0.01,
            },
        );
    }

    fn jump(&mut self) -> Result<(), RunError> {
        for node in &self.nodes {
            node.set_clock(&self.plan, self.random.random_range(-CLOCK_JUMP_MAX..=CLOCK_JUMP_MAX))?;
        }
        Ok(())
    }

    pub(crate) fn kill(&mut self, nodes: &[usize]) -> Result<(), RunError> {
        self.look_before_an_end();
        self.kill_at_once(nodes)
    }

    /// SIGTERM, and waits for the end.
    pub(crate) fn stop(&mut self, id: usize) -> Result<(), RunError> {
        self.look_before_an_end();
        self.node(id).stop()
    }

    /// Who has ended by itself must not pass for one that is ended now.
    pub(crate) fn look_before_an_end(&mut self) {
        // Of Kafka any may: see `inject`.
        let is_kafka = matches!(self.plan.target, Target::Kafka(_));
        let may_die: Vec<usize> = (1..=self.nodes.len()).filter(|_| is_kafka).collect();
        self.look("a fault, before it was killed or stopped", &may_die);
    }

    fn kill_at_once(&mut self, nodes: &[usize]) -> Result<(), RunError> {
        // All first, so that none sees another go.
        nodes.iter().try_for_each(|id| self.nodes[*id - 1].signal(Signal::KILL))?;
        nodes.iter().for_each(|id| self.nodes[*id - 1].kill());
        Ok(())
    }

    pub(crate) fn cut_power(&mut self, nodes: &[usize]) -> Result<(), RunError> {
        if nodes.len() > 1 {
            // All at the same instant: none does anything more while the disk of another is cut. One alone may notice that its
            // disk fails before it ends.
            nodes.iter().try_for_each(|id| self.nodes[*id - 1].signal(Signal::STOP))?;
        }
        for id in nodes {
            self.volume(*id, |volume| volume.cut_power())?;
        }
        self.kill_at_once(nodes)?;
        nodes.iter().for_each(|id| self.node(*id).note_lost_writes());
        nodes.iter().try_for_each(|id| self.volume(*id, |volume| volume.mount_again()))?;
        for id in nodes.iter().filter(|_| matches!(self.plan.target, Target::Jackdaw(_))) {
            if let Some(findings) = self.nodes[*id - 1].verify_logs()? {
                self.complaints.push(format!("`jackdaw log verify` fails after a power cut of node {id}: {findings}"));
            }
        }
        Ok(())
    }

    fn volume(
        &self,
        id: usize,
        what: impl Fn(&crate::run::environment::volume::Volume) -> Result<(), RunError>,
    ) -> Result<(), RunError> {
        self.nodes[id - 1].volumes.iter().try_for_each(what)
    }

    /// Stops and starts one node after the other; the next when the one before is in sync again.
    async fn roll(&mut self) -> Result<(), RunError> {
        for id in 1..=self.nodes.len() {
            self.stop(id)?;
            self.start(id)?;
            let _ = self.settle(Duration::from_secs(60)).await;
        }
        Ok(())
    }

    async fn change_voters(&mut self, id: usize) -> Result<String, Missed> {
        self.take_out_or_complain(id).await?;
        tokio::time::sleep(Duration::from_secs(2)).await;
        self.bring_in().await;
        Ok(format!("voter {id} was removed and added again"))
    }

    /// Takes a node out of the quorum, as one does before its disk is replaced.
    pub(crate) async fn take_out(&mut self, id: usize) -> Result<(), Missed> {
        if matches!(self.plan.target, Target::Kafka(_)) {
            // With controller.quorum.voters its voters are who they are, whatever is on their disks.
            return Ok(());
        }
        self.voter_is_out = true;
        let deadline = Instant::now() + VOTERS;
        loop {
            let error = match self.admin.quorum(LOOKUP).await {
                Ok((_, voters)) => match voters.iter().find(|voter| usize::try_from(voter.id) == Ok(id)) {
                    // That it is gone is asked again: an answer may be lost, and the change made.
                    Some(voter) => self.admin.remove_voter(voter).await.err(),
                    None => return Ok(()),
                },
                Err(error) => Some(error),
            };
            if Instant::now() > deadline {
                let error = error.map_or_else(|| "it is still a voter".to_owned(), |error| error.to_string());
                return Err(Missed(format!("voter {id} was not removed within {} s: {error}", VOTERS.as_secs())));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// The same where no other fault is in the way of the voters that are left: a failure is a complaint.
    pub(crate) async fn take_out_or_complain(&mut self, id: usize) -> Result<(), Missed> {
        let taken = self.take_out(id).await;
        if let Err(Missed(why)) = &taken {
            self.complaints.push(why.clone());
        }
        taken
    }

    /// Adds every node to the quorum that was taken out of it.
    pub(crate) async fn bring_in(&mut self) {
        let deadline = Instant::now() + VOTERS;
        while self.voter_is_out {
            let error = match self.admin.quorum(LOOKUP).await {
                Ok((_, voters)) => {
                    let is_voter = |id: usize| voters.iter().any(|voter| usize::try_from(voter.id) == Ok(id));
                    let out = (1..=self.nodes.len()).find(|id| !is_voter(*id));
                    let Some(out) = out else {
                        self.voter_is_out = false;
                        return;
                    };
                    let address = self.plan.controller_address(out);
                    self.admin.add_voter(i32::try_from(out).unwrap_or(0), &address).await.err()
                }
                Err(error) => Some(error),
            };
            if Instant::now() > deadline {
                let error = error.map_or_else(|| "it is not a voter".to_owned(), |error| error.to_string());
                self.complaints.push(format!("a voter was not added again within {} s: {error}", VOTERS.as_secs()));
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits until every partition has a leader and all its replicas in sync, and all nodes are there: how long that took,
    /// or what is still missing.
    pub(crate) async fn settle(&mut self, patience: Duration) -> Result<Duration, String> {
        let started = Instant::now();
        loop {
            let missing = self.admin.missing().await;
            match missing {
                None => return Ok(started.elapsed()),
                Some(missing) if started.elapsed() > patience => return Err(missing),
                Some(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
