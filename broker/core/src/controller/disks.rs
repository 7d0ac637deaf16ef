//! What brokers have said of their disks, and how partitions go on without those that failed or are full. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use crate::health::step_down;
use crate::metadata::election::{Election, Goal, is_enough, rules, settle};
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::record::{ElectionDefaults, Record};

/// So many partitions on failed disks one heartbeat names at most, and so many on full ones.
pub const NAMED_AT_ONCE: usize = 1000;

/// Partitions that brokers cannot serve, since their log directories have failed or are not there, by their last
/// heartbeats: each with the broker, and with its epoch, for a disk may be back in the next life.
#[derive(Clone, Debug, Default)]
pub struct Offline(BTreeSet<(i32, i64, Uuid, i32)>);

impl Offline {
    /// The broker cannot serve these, and can serve all others. Where there may be more than one heartbeat names, it cannot
    /// serve those either that it named before in this life: two brokers would hand them to each other for ever.
    pub fn said(&mut self, broker: i32, epoch: i64, partitions: &[(Uuid, i32)]) {
        let may_be_more = partitions.len() >= NAMED_AT_ONCE;
        self.0.retain(|(other, life, ..)| *other != broker || (may_be_more && *life == epoch));
        self.0.extend(partitions.iter().map(|(topic, partition)| (broker, epoch, *topic, *partition)));
    }

    /// The same by a heartbeat, with the metadata as of now. A replica in sync has its log again, on a new disk maybe,
    /// unless this heartbeat names it: else an unclean election could take the partition from it.
    pub fn heard(&mut self, image: &Image, broker: i32, epoch: i64, partitions: &[(Uuid, i32)]) {
        self.0.retain(|(other, _, topic, index)| *other != broker || !image.is_in_sync(broker, *topic, *index));
        self.said(broker, epoch, partitions);
    }

    /// Each broker, as it is registered now, with each partition that it cannot serve.
    pub(super) fn replicas<'a>(&'a self, image: &'a Image) -> impl Iterator<Item = (i32, (Uuid, i32))> + 'a {
        let current = self.0.iter().filter(|(broker, epoch, ..)| image.broker_of_epoch(*broker, *epoch).is_some());
        current.map(|&(broker, _, topic, index)| (broker, (topic, index)))
    }

    /// Whether the broker, as it is registered now, cannot serve this one.
    pub(super) fn contains(&self, image: &Image, broker: i32, topic: Uuid, partition: i32) -> bool {
        let known = image.brokers.get(&broker);
        known.is_some_and(|known| self.0.contains(&(broker, known.registration.epoch, topic, partition)))
    }
}

/// So long, a broker whose disk was full gets nothing from another one whose disk is full.
const FULL_FOR: Duration = Duration::from_secs(30);

/// Partitions that brokers could not append to lately, since their log directories were full: each with the broker, and
/// when it said so last.
#[derive(Clone, Debug, Default)]
pub struct Full(BTreeMap<(i32, Uuid, i32), Duration>);

impl Full {
    /// The broker could not append to these.
    pub fn said(&mut self, now: Duration, broker: i32, partitions: &[(Uuid, i32)]) {
        self.0.retain(|_, said| now.saturating_sub(*said) < FULL_FOR);
        self.0.extend(partitions.iter().map(|(topic, partition)| ((broker, *topic, *partition), now)));
    }

    /// Whether the broker could not append to this one lately.
    fn contains(&self, broker: i32, topic: Uuid, partition: i32) -> bool {
        self.0.contains_key(&(broker, topic, partition))
    }
}

/// How many partitions one heartbeat moves away; the next one takes the rest.
const MOVED_AT_ONCE: usize = 1000;

/// Partitions on a disk that failed leave their broker, if others can go on with them. The logs among them that are only `hung`
/// are intact, so they stay eligible.
pub(super) fn offline_records(
    image: &Image,
    offline: &Offline,
    broker: i32,
    partitions: &[(Uuid, i32)],
    hung: &[(Uuid, i32)],
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let hung: BTreeSet<_> = hung.iter().copied().collect();
    let record = |(id, index): &(Uuid, i32)| {
        let replica = OfflineReplica { broker, is_intact: hung.contains(&(*id, *index)) };
        let topic = image.topic_by_id(*id)?;
        let index = usize::try_from(*index).ok()?;
        let election = match rules(topic, &image.cluster_configs, defaults).unclean {
            true => Election::Unclean,
            false => Election::Online,
        };
        go_on_without(image, offline, topic, index, replica, election, defaults)
    };
    partitions.iter().filter_map(record).take(MOVED_AT_ONCE).collect()
}

/// A replica that its broker cannot serve.
#[derive(Clone, Copy)]
pub(super) struct OfflineReplica {
    pub(super) broker: i32,
    /// Its log has lost nothing.
    pub(super) is_intact: bool,
}

/// The partition without the replica of a broker that cannot serve it. None where nobody else can go on with it: that disk has
/// all there is, and it may come back.
pub(super) fn go_on_without(
    image: &Image,
    offline: &Offline,
    topic: &TopicImage,
    index: usize,
    OfflineReplica { broker, is_intact }: OfflineReplica,
    election: Election,
    defaults: ElectionDefaults,
) -> Option<Record> {
    let (partition, number) = (topic.partitions.get(index)?, i32::try_from(index).ok()?);
    if partition.leader != broker && !partition.isr.contains(&broker) {
        return None;
    }
    // Two that cannot serve it would hand it to each other for ever. A replica in sync has joined since it said that it
    // cannot: its own heartbeat would have taken it out.
    let is_back = |replica: i32| partition.isr.contains(&replica);
    let is_lost = |replica: i32| !is_back(replica) && offline.contains(image, replica, topic.id, number);
    let can_serve = |replica: i32| replica != broker && !is_lost(replica);
    let may_lead = |replica: i32| image.is_active(replica) && can_serve(replica);
    let others: Vec<i32> = partition.isr.iter().copied().filter(|replica| *replica != broker).collect();
    // Whoever is in sync; where nobody else is, one that is eligible; or any, where records may be lost.
    let heirs: &[i32] = match election {
        Election::Unclean => &partition.replicas,
        _ if others.is_empty() => partition.elr(),
        _ => &others,
    };
    if !heirs.iter().any(|replica| may_lead(*replica)) {
        return None;
    }
    let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
    let lost = (!is_intact).then_some(broker);
    let goal = Goal { isr: Some(&others), lost: lost.as_slice(), ..Goal::elect(election, min_isr) };
    let state = settle(partition, &goal, &may_lead)?.state();
    Some(Record::PartitionChanged { id: topic.id, partition: number, state })
}

/// Partitions on a full disk go on without it, where they can.
pub(super) fn full_records(
    image: &Image,
    full: &Full,
    broker: i32,
    partitions: &[(Uuid, i32)],
    defaults: ElectionDefaults,
) -> Vec<Record> {
    let record = |(id, index): &(Uuid, i32)| go_on_without_full(image, full, *id, *index, broker, defaults);
    partitions.iter().filter_map(record).take(MOVED_AT_ONCE).collect()
}

/// The partition without the replica of a broker whose disk is full, if enough others are in sync: with another leader,
/// or with one follower less. A leader commits nothing, so for it, replicas that can still catch up count too. The broker keeps
/// the records that it has.
pub fn go_on_without_full(
    image: &Image,
    full: &Full,
    id: Uuid,
    index: i32,
    broker: i32,
    defaults: ElectionDefaults,
) -> Option<Record> {
    let topic = image.topic_by_id(id)?;
    let partition = topic.partitions.get(usize::try_from(index).ok()?)?;
    // Where the disks of all are full, each would hand it to the next for ever.
    let has_room = |replica: i32| partition.leader != broker || !full.contains(replica, id, index);
    let min_isr = rules(topic, &image.cluster_configs, defaults).min_insync_replicas;
    let may_join = |it: i32| partition.leader == broker && image.is_active(it) && has_room(it);
    let others =
        partition.replicas.iter().filter(|it| **it != broker && (partition.isr.contains(it) || may_join(**it)));
    // Followers can still fetch the records of `acks=1` that only the leader has.
    (partition.isr.len() > 1 && is_enough(others.count(), min_isr, partition.replicas.len()))
        .then(|| step_down::without(image, topic, (index, partition), broker, min_isr, &has_room))?
}
