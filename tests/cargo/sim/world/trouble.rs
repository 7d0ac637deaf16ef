//! What happens to brokers, their disks and their settings; and who decides where nobody can go on.

use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use rand::RngExt;

use super::{CONTROLLER, Event, Mistake, NODES, PARTITIONS, TOPIC_ID, TROUBLE, World};
use crate::node::{Role, partition_of};

/// What a controller commits after a record that makes this mistake.
pub(super) fn mistaken(
    mistake: Mistake,
    record: &Record,
    before: &Image,
    after: &Image,
    partition: usize,
) -> Option<Record> {
    let (was, now) = (partition_of(before, partition)?, partition_of(after, partition)?);
    let is_struck_off = |id: &&i32| !now.elr().contains(id) && !now.isr.contains(id);
    let kept: Vec<i32> = match (mistake, record) {
        (Mistake::KeepsEligible, Record::TopicConfigsChanged { .. } | Record::BrokerConfigsChanged { .. }) => {
            was.elr().iter().filter(is_struck_off).copied().collect()
        }
        (Mistake::KnowsWhoWasUnregistered, Record::BrokerRegistered { broker, .. })
            if !before.brokers.contains_key(broker) =>
        {
            was.elr().iter().filter(|id| *id == broker).filter(is_struck_off).copied().collect()
        }
        (Mistake::LeadsWithNothing, Record::BrokerRegistered { broker, .. })
            if before.brokers.contains_key(broker) && now.isr.is_empty() && now.elr().is_empty() =>
        {
            was.isr.iter().chain(was.elr()).copied().collect()
        }
        _ => return None,
    };
    if kept.is_empty() {
        return None;
    }
    let elr = [now.elr(), &kept].concat();
    let state = PartitionState { elr, partition_epoch: now.partition_epoch + 1, ..now.state() };
    Some(Record::PartitionChanged { id: TOPIC_ID, partition: partition as i32, state })
}

impl World {
    pub(super) fn fault(&mut self) -> Result<(), String> {
        if self.is_over {
            return Ok(());
        }
        let wait = self.micros(30_000..500_000);
        self.after(if self.now > TROUBLE { 5 * wait } else { wait }, Event::Fault);
        if self.now > TROUBLE {
            // Little was acknowledged until now: there is more time between the faults, and brokers reach each other.
            self.cut.clear();
            self.choose_leaders()?;
        }
        let node = self.random.random_range(1..=NODES);
        let other = self.random.random_range(0..=NODES);
        match self.random.random_range(0..18) {
            0..4 => self.crash(node),
            4 => (1..=NODES).for_each(|node| self.crash(node)),
            5 => (1..=NODES).filter(|other| *other != node).for_each(|node| self.crash(node)),
            6 => {
                let frozen = self.micros(50_000..2_500_000);
                let index = self.index(node);
                self.nodes[index].frozen_until = self.now + frozen;
            }
            7 => self.cut.extend([(node, other)]),
            8 => self.cut.extend([(node, other), (other, node)]),
            9 => (0..=NODES).for_each(|other| self.cut.extend([(node, other), (other, node)])),
            10 => self.controller_back = self.now + self.micros(50_000..2_000_000),
            11 => return self.change_min_isr(),
            12 => self.replace_disk(node),
            13 => return self.unregister(node),
            14 => self.change_file(node),
            15 => return self.choose_leaders(),
            16 if self.loses_logs => self.lose_log(node),
            _ => self.cut.clear(),
        }
        Ok(())
    }

    /// The power of a node fails: unsynced records are gone, all of them or the last ones.
    fn crash(&mut self, id: i32) {
        let index = self.index(id);
        if !self.nodes[index].up {
            return;
        }
        let wait = self.micros(20_000..1_500_000);
        for partition in 0..PARTITIONS {
            let (synced, end) =
                (self.nodes[index].logs[partition].synced, self.nodes[index].logs[partition].entries.len());
            let kept = self.random.random_range(synced..=end);
            let node = &mut self.nodes[index];
            let (end, (high_watermark, start)) = (kept as i64, node.checkpoints[partition]);
            node.logs[partition].truncate(end);
            node.logs[partition].forget_start(start);
            node.high_watermarks[partition] = high_watermark.min(end);
            self.promises.is_deleted_to(partition, id, node.logs[partition].start);
            node.worked_out[partition] = None;
            node.roles[partition] = Role::None;
        }
        self.nodes[index].up = false;
        if !self.cut.contains(&(id, CONTROLLER)) {
            let (soon, connection) = (self.micros(100..5_000), self.nodes[index].incarnation as u64);
            self.after(soon, Event::Closed { connection });
        }
        self.after(wait, Event::Restart { node: id });
    }

    pub(super) fn restart(&mut self, node: i32) -> Result<(), String> {
        let index = self.index(node);
        self.lives += 1;
        let incarnation = self.lives;
        let node_state = &mut self.nodes[index];
        (node_state.up, node_state.incarnation, node_state.catches_up_to) = (true, incarnation, self.committed.len());
        for log in &mut node_state.logs {
            // A start syncs what it found before anything is appended.
            log.synced = log.entries.len();
        }
        node_state.take_roles(self.mistake, self.now, &mut self.promises)?;
        self.after(Duration::ZERO, Event::Tick { node, incarnation });
        Ok(())
    }

    /// For the topic or for all brokers; or the files of the brokers say it again.
    fn change_min_isr(&mut self) -> Result<(), String> {
        let min_isr = self.random.random_range(0..=3);
        let configs = (min_isr > 0).then(|| ("min.insync.replicas".to_owned(), min_isr.to_string()));
        let configs = configs.into_iter().collect();
        self.commit(match self.sets_for_all {
            true => Record::BrokerConfigsChanged { broker: None, configs },
            false => Record::TopicConfigsChanged { id: TOPIC_ID, configs },
        })
    }

    /// Another `min.insync.replicas` in the file of one broker, which is restarted for that.
    fn change_file(&mut self, id: i32) {
        let (index, min_isr) = (self.index(id), self.random.random_range(1..=2));
        self.crash(id);
        self.nodes[index].min_isr = min_isr;
    }

    /// A node comes back with one disk or all of them empty, if others have what it had.
    fn replace_disk(&mut self, id: i32) {
        if !(0..PARTITIONS).all(|partition| self.who_has_all(partition).any(|other| other != id)) {
            return;
        }
        self.crash(id);
        let (index, disk, all) =
            (self.index(id), self.random.random_range(0..PARTITIONS), self.random.random_bool(0.5));
        let disks = if all { 0..PARTITIONS } else { disk..disk + 1 };
        let gone: Vec<usize> = disks.flat_map(|disk| self.nodes[index].replace_disk(disk)).collect();
        gone.into_iter().for_each(|partition| self.promises.is_deleted_to(partition, id, 0));
    }

    /// A node crashes and loses one log, or its end, if another one has everything.
    fn lose_log(&mut self, id: i32) {
        let (index, partition) = (self.index(id), self.random.random_range(0..PARTITIONS));
        if !self.who_has_all(partition).any(|other| other != id) {
            return;
        }
        self.crash(id);
        let node = &mut self.nodes[index];
        let kept = self.random.random_range(0..=node.logs[partition].entries.len()) as i64;
        node.logs[partition].truncate(if self.random.random_bool(0.5) { 0 } else { kept });
        node.logs[partition].forget_start(0);
        (node.high_watermarks[partition], node.checkpoints[partition]) = (0, (0, 0));
        node.withheld[partition] = self.mistake != Mistake::HidesLostLog;
        self.promises.is_deleted_to(partition, id, 0);
    }

    /// Replicas that have every record that was acknowledged or read.
    fn who_has_all(&self, partition: usize) -> impl Iterator<Item = i32> {
        let replicas = partition_of(self.catalog.image(), partition).map(|image| &image.replicas[..]);
        let has_all = move |id: &i32| self.promises.is_all(partition, &self.nodes[self.index(*id)].logs[partition]);
        replicas.unwrap_or_default().iter().copied().filter(has_all)
    }

    /// Where nobody in sync or eligible is left, the operator has one lead that still has everything. There always is one.
    pub(super) fn choose_leaders(&mut self) -> Result<(), String> {
        for partition in 0..PARTITIONS {
            let Some(now) = partition_of(self.catalog.image(), partition).cloned() else { continue };
            let mut holders = now.isr.iter().chain(now.elr());
            if let Some(first) = holders.clone().next().copied() {
                if holders.all(|id| self.nodes[self.index(*id)].missing[partition]) {
                    // Their records are gone, and they hold its place.
                    self.unregister(first)?;
                }
                continue;
            }
            let fit: Vec<i32> = self.who_has_all(partition).collect();
            if fit.is_empty() {
                return Err(format!("partition {partition}: nobody has all that was acknowledged and read"));
            }
            if let Some(leader) = fit.into_iter().find(|id| self.catalog.image().is_active(*id)) {
                let (leader_epoch, partition_epoch) = (now.leader_epoch + 1, now.partition_epoch + 1);
                let state = PartitionState { leader, isr: vec![leader], leader_epoch, partition_epoch, ..now.state() };
                self.commit(Record::PartitionChanged { id: TOPIC_ID, partition: partition as i32, state })?;
            }
        }
        Ok(())
    }
}
