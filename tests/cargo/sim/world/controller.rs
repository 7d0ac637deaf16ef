//! The active controller: the product's own functions decide, and here are the connections and the time that they need.

use std::time::Duration;

use jackdaw_broker::partition::leader::{Answer, Proposal};
use jackdaw_broker_core::controller::disks::{Full, Offline};
use jackdaw_broker_core::controller::isr::{self, IsrChange, IsrError};
use jackdaw_broker_core::controller::liveness::{Due, ProbeResult};
use jackdaw_broker_core::controller::log_election::{LogElections, LogEnd, ReplicaState, Report, Settings};
use jackdaw_broker_core::controller::registration::suspects;
use jackdaw_broker_core::controller::registration::{self, Heartbeat, RegistrationError, RegistrationRequest};
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record::Record;
use uuid::Uuid;

use super::{CONTROLLER, DEFAULTS, Event, Message, Mistake, NODES, PARTITIONS, TOPIC_ID, World, trouble};
use crate::node::{CLUSTER, ELECTION_FEATURE, partition_of};

impl World {
    /// Keeps removed replicas eligible until a leader confirms the ISR. It is an option, so that the kept seeds keep their histories.
    pub(crate) fn require_confirmations(&mut self) {
        self.commit(Record::FeatureLevelChanged { name: ELECTION_FEATURE.to_owned(), level: 1 }).unwrap();
    }

    pub(super) fn commit(&mut self, record: Record) -> Result<(), String> {
        let before = self.catalog.image().clone();
        self.apply(record.clone())?;
        for partition in 0..PARTITIONS {
            if let Some(wrong) = trouble::mistaken(self.mistake, &record, &before, self.catalog.image(), partition) {
                self.apply(wrong)?;
            }
        }
        for partition in 0..PARTITIONS {
            for (partition, node) in self.members(partition) {
                let node = &self.nodes[node];
                self.promises.is_held(partition, node.id, &node.logs[partition])?;
            }
        }
        (1..=NODES).for_each(|node| self.send(CONTROLLER, node, Message::Metadata));
        Ok(())
    }

    fn apply(&mut self, record: Record) -> Result<(), String> {
        self.catalog.apply(&record).map_err(|error| error.to_string())?;
        if self.tells {
            println!("{:9.3} {record:?}", self.now.as_secs_f64());
            for partition in 0..PARTITIONS {
                println!("          {partition}: {:?}", partition_of(self.catalog.image(), partition));
            }
        }
        self.committed.push(record);
        Ok(())
    }

    /// Indexes of the nodes that hold all that was acknowledged, by the metadata: any of them may come to lead. Not with
    /// another disk than the one that the metadata know of: it has to register first.
    pub(super) fn members(&self, partition: usize) -> Vec<(usize, usize)> {
        let Some(image) = partition_of(self.catalog.image(), partition) else { return Vec::new() };
        let brokers = &self.catalog.image().brokers;
        let has_its_disk = |id: &&i32| {
            let node = &self.nodes[self.index(**id)];
            let dir = node.dir_of(partition).to_string();
            let is_served = !node.missing[partition] && !node.withheld[partition];
            is_served && brokers.get(id).is_some_and(|known| known.registration.dirs.contains(&dir))
        };
        image.isr.iter().chain(image.elr()).filter(has_its_disk).map(|id| (partition, self.index(*id))).collect()
    }

    pub(super) fn at_controller(&mut self, from: i32, message: Message) -> Result<(), String> {
        if self.controller_back > self.now {
            return Ok(());
        }
        match message {
            Message::Register(wish, reported) => self.register(&wish, &reported),
            Message::Heartbeat(beat) => self.heartbeat(&beat),
            Message::Propose { partition, broker_epoch, proposal } => {
                self.proposed(from, partition, broker_epoch, &proposal)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn register(&mut self, wish: &RegistrationRequest, reported: &[(Uuid, i32)]) -> Result<(), String> {
        let presence = self.liveness.presence(self.now, wish.broker);
        let mut wish = wish.clone();
        wish.extras.min_insync_replicas = self.told(wish.extras.min_insync_replicas);
        match registration::register(self.catalog.image(), CLUSTER, presence, &wish, DEFAULTS) {
            Ok(granted) => {
                let removals = suspects::removals(self.catalog.image(), &wish, reported, DEFAULTS);
                // Without lost logs they only note missing disks, and would change the histories of the kept seeds.
                let removals = if self.loses_logs { removals } else { Vec::new() };
                removals.into_iter().chain(granted.records).try_for_each(|record| self.commit(record))?;
                self.liveness.heartbeat_received(
                    self.now,
                    wish.broker,
                    granted.epoch,
                    Some(wish.incarnation.as_u128() as u64),
                );
                Ok(())
            }
            // It asks again.
            Err(RegistrationError::Duplicate { .. }) => Ok(()),
            Err(refused) => Err(refused.to_string()),
        }
    }

    /// What a broker says of its `min.insync.replicas`, as it arrives.
    fn told(&self, min_isr: Option<i32>) -> Option<i32> {
        min_isr.filter(|_| self.mistake != Mistake::HidesItsMinimum)
    }

    fn heartbeat(&mut self, beat: &Heartbeat) -> Result<(), String> {
        let decided =
            registration::heartbeat(self.catalog.image(), &Offline::default(), &Full::default(), beat, DEFAULTS);
        let Ok(verdict) = decided else { return Ok(()) };
        verdict.records.into_iter().try_for_each(|record| self.commit(record))?;
        let incarnation = self.catalog.image().brokers[&beat.broker].registration.incarnation;
        self.liveness.heartbeat_received(self.now, beat.broker, beat.epoch, Some(incarnation.as_u128() as u64));
        self.liveness.report_silent(self.now, beat.broker, &beat.missed);
        self.elect_by_logs(beat)
    }

    /// The broker reports its logs of the partitions that it knows to have no leader, and the controller elects what is due.
    fn elect_by_logs(&mut self, beat: &Heartbeat) -> Result<(), String> {
        let (node, image) = (&self.nodes[self.index(beat.broker)], self.catalog.image());
        if !node.up || image.brokers[&node.id].registration.incarnation != node.application().incarnation {
            return Ok(());
        }
        let report = |index: usize| {
            let known =
                partition_of(node.catalog.image(), index).filter(|it| it.leader == PartitionImage::NO_LEADER)?;
            let entries = Some(&node.logs[index].entries).filter(|entries| entries.len() == node.logs[index].synced)?;
            let last_epoch = entries.last().map(|entry| entry.epoch).filter(|epoch| *epoch >= 0);
            let state = match node.missing[index] || node.withheld[index] {
                true => ReplicaState::Offline,
                false => ReplicaState::Intact(LogEnd { last_epoch, end_offset: entries.len() as i64 }),
            };
            Some(Report { partition: (TOPIC_ID, index as i32), leader_epoch: known.leader_epoch, state })
        };
        let reports: Vec<Report> = (0..PARTITIONS).filter_map(report).collect();
        self.elections.report(image, beat.broker, beat.epoch, &reports).map_err(|stale| stale.to_string())?;
        let settings = Settings { unclean_wait: Duration::MAX, recovery_wait: Duration::MAX, defaults: DEFAULTS };
        let due = self.elections.due(image, self.now, &settings);
        due.into_iter().try_for_each(|elected| self.commit(elected.record))
    }

    fn proposed(&mut self, from: i32, partition: usize, broker_epoch: i64, proposal: &Proposal) -> Result<(), String> {
        let change = IsrChange {
            topic: TOPIC_ID,
            partition: partition as i32,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.isr.clone(),
            is_recovering: false,
            min_isr: self.told(i32::try_from(proposal.min_isr).ok()),
        };
        let image = self.catalog.image();
        let is_known = image.broker_of_epoch(from, broker_epoch).is_some();
        let answer = match isr::change(image, from, &change, DEFAULTS) {
            _ if !is_known => Answer::Unknown,
            Ok(done) => {
                done.record.map_or(Ok(()), |record| self.commit(record))?;
                let (isr, partition_epoch) = (done.after.isr.to_vec(), done.after.partition_epoch);
                let goes_on = (done.after.leader, done.after.leader_epoch) == (from, proposal.leader_epoch);
                if goes_on { Answer::Committed { isr, partition_epoch } } else { Answer::Unknown }
            }
            Err(IsrError::Ineligible { .. }) => Answer::Refused,
            Err(_) => Answer::Unknown,
        };
        let (leader_epoch, number) = (proposal.leader_epoch, proposal.number);
        self.send(CONTROLLER, from, Message::Answer { partition, leader_epoch, number, answer });
        Ok(())
    }

    /// The operator takes a broker out of the cluster. If it still lives, it registers again.
    pub(super) fn unregister(&mut self, broker: i32) -> Result<(), String> {
        let Ok(records) = registration::unregister(self.catalog.image(), broker, DEFAULTS) else { return Ok(()) };
        records.into_iter().try_for_each(|record| self.commit(record))?;
        self.liveness.forget(broker);
        Ok(())
    }

    // liveness

    pub(super) fn look(&mut self) -> Result<(), String> {
        if self.controller_back > self.now {
            self.is_new = true;
            return Ok(());
        }
        if std::mem::take(&mut self.is_new) {
            self.elections = LogElections::default();
            let active = self.catalog.image().brokers.iter().filter(|(_, known)| !known.fenced);
            self.liveness.begin(self.now, active.map(|(id, known)| (*id, known.registration.epoch)));
        }
        let due = self.liveness.tick(self.now);
        self.act(due)
    }

    fn act(&mut self, due: Due) -> Result<(), String> {
        for (broker, epoch) in due.connect_probes {
            let wait = self.micros(100..5_000);
            self.after(wait, Event::ConnectProbeEnded { broker, epoch });
        }
        for (broker, epoch) in due.request_probes {
            let wait = self.micros(100..500_000);
            self.after(wait, Event::RequestProbeEnded { broker, epoch });
        }
        for (broker, epoch) in due.fence {
            if let Some(record) = registration::fence(self.catalog.image(), broker, epoch, DEFAULTS) {
                self.commit(record)?;
            }
        }
        Ok(())
    }

    pub(super) fn closed(&mut self, connection: u64) -> Result<(), String> {
        self.liveness.closed(self.now, connection);
        self.look()
    }

    pub(super) fn connect_probe_ended(&mut self, broker: i32, epoch: i64) -> Result<(), String> {
        let result = self.find(broker, ProbeResult::Reached);
        let due = self.liveness.connect_probe_ended(self.now, broker, epoch, result);
        if self.controller_back > self.now { Ok(()) } else { self.act(due) }
    }

    pub(super) fn request_probe_ended(&mut self, broker: i32, epoch: i64) -> Result<(), String> {
        let result = self.find(broker, ProbeResult::Unknown);
        let due = self.liveness.request_probe_ended(self.now, broker, epoch, result);
        if self.controller_back > self.now { Ok(()) } else { self.act(due) }
    }

    /// What becomes of a connection to a broker, which may be `frozen`.
    fn find(&self, broker: i32, frozen: ProbeResult) -> ProbeResult {
        let node = &self.nodes[self.index(broker)];
        match node.up {
            _ if self.cut.contains(&(CONTROLLER, broker)) || self.cut.contains(&(broker, CONTROLLER)) => {
                ProbeResult::Unknown
            }
            false => ProbeResult::Refused,
            true if node.frozen_until > self.now => frozen,
            true => ProbeResult::Reached,
        }
    }
}
