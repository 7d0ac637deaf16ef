//! What becomes of partitions when brokers come and go, and when `min.insync.replicas` changes. One record tells of it; the
//! consequences for each partition are computed here, the same on every node, so that the loss of a broker is as cheap to
//! replicate with a hundred thousand partitions as with one.

use std::sync::Arc;

use uuid::Uuid;

use super::catalog::{ApplyError, Catalog};
use super::election::{Election, Goal, is_enough, rules, settle};
use super::eligibility::{may_lead_at_once, unconfirmed_min_isr};
use super::image::{BrokerImage, Configs, Image, PartitionImage, TopicImage};
use super::losses;
use super::record::{ElectionDefaults, Registration};

/// What happened to a broker.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    Registered {
        /// Records that topics with `write.caching=true` had only in memory are in doubt.
        unclean: bool,
        /// All that it held is.
        everything: bool,
        /// None of the disks that it had is here.
        is_empty: bool,
        /// Topics that do not say otherwise are such topics on it.
        cached: bool,
    },
    Fenced,
    Unfenced,
    ShuttingDown,
}

impl Catalog {
    pub(super) fn register(
        &mut self,
        broker: i32,
        registration: &Registration,
        unclean: bool,
        defaults: ElectionDefaults,
    ) {
        super::balancer::note_registration(self.image_mut(), broker);
        let known = self.image().brokers.get(&broker);
        // An unknown one may be a new machine under the id of one that was unregistered.
        let dirs = known.map(|known| &known.registration.dirs);
        let mut gone = dirs.into_iter().flatten().filter(|dir| !registration.dirs.contains(dir)).peekable();
        let everything = known.is_none() || gone.peek().is_some();
        let is_empty = everything && dirs.is_none_or(|dirs| gone.count() == dirs.len());
        let has_lost_disks = is_empty && known.is_some();
        let was_cached = known.is_some_and(|known| known.registration.write_caching);
        let cached = was_cached || registration.write_caching;
        // So it is until a heartbeat says otherwise.
        let cordoned = known.is_some_and(|known| known.cordoned);
        if unclean && known.is_some() {
            Arc::make_mut(&mut self.image_mut().crashed_brokers).insert(broker);
        }
        let registration = registration.clone();
        let now = BrokerImage { registration, fenced: true, in_controlled_shutdown: false, cordoned };
        Arc::make_mut(&mut self.image_mut().brokers).insert(broker, now);
        self.follow(broker, Event::Registered { unclean, everything, is_empty, cached }, defaults);
        if has_lost_disks {
            losses::record_lost_disks(self.image_mut(), broker);
        }
        if unclean || everything {
            losses::record_crash(self.image_mut(), broker);
        }
    }

    pub(super) fn fence(&mut self, broker: i32, epoch: i64, defaults: ElectionDefaults) -> Result<(), ApplyError> {
        self.known(broker, epoch)?.fenced = true;
        self.follow(broker, Event::Fenced, defaults);
        Ok(())
    }

    pub(super) fn unfence(&mut self, broker: i32, epoch: i64, defaults: ElectionDefaults) -> Result<(), ApplyError> {
        self.known(broker, epoch)?.fenced = false;
        self.follow(broker, Event::Unfenced, defaults);
        Ok(())
    }

    pub(super) fn begin_shutdown(
        &mut self,
        broker: i32,
        epoch: i64,
        defaults: ElectionDefaults,
    ) -> Result<(), ApplyError> {
        self.known(broker, epoch)?.in_controlled_shutdown = true;
        losses::forget_crash_if_caught_up(self.image_mut(), broker);
        self.follow(broker, Event::ShuttingDown, defaults);
        Ok(())
    }

    pub(super) fn cordon(&mut self, broker: i32, epoch: i64, cordoned: bool) -> Result<(), ApplyError> {
        self.known(broker, epoch)?.cordoned = cordoned;
        Ok(())
    }

    pub(super) fn unregister(&mut self, broker: i32) -> Result<(), ApplyError> {
        Arc::make_mut(&mut self.image_mut().write_times).remove(&broker);
        Arc::make_mut(&mut self.image_mut().crashed_brokers).remove(&broker);
        let known = Arc::make_mut(&mut self.image_mut().brokers).remove(&broker);
        known.map(|_| ()).ok_or(ApplyError::UnknownBroker { broker, epoch: -1 })
    }

    /// The settings of a topic from now on.
    pub(super) fn configure_topic(&mut self, id: Uuid, configs: &Configs) -> Result<(), ApplyError> {
        let cluster = self.image().cluster_configs.clone();
        self.edit(id, |topic| {
            let before = std::mem::replace(&mut topic.configs, configs.clone());
            if min_isr(&topic.configs, &cluster) != min_isr(&before, &cluster) {
                forget_eligible(topic, &cluster);
            }
        })
    }

    /// The settings of all brokers from now on.
    pub(super) fn configure_brokers(&mut self, configs: &Configs) -> Result<(), ApplyError> {
        let after = Arc::new(configs.clone());
        let before = std::mem::replace(&mut self.image_mut().cluster_configs, after.clone());
        if min_isr(&Configs::new(), &before) == min_isr(&Configs::new(), &after) {
            return Ok(());
        }
        let is_concerned = |topic: &&Arc<TopicImage>| {
            min_isr(&topic.configs, &before) != min_isr(&topic.configs, &after)
                && topic.partitions.iter().any(|p| !p.elr().is_empty())
        };
        let concerned: Vec<Uuid> = self.image().topics().filter(is_concerned).map(|topic| topic.id).collect();
        concerned.into_iter().try_for_each(|id| self.edit(id, |topic| forget_eligible(topic, &after)))
    }

    fn known(&mut self, broker: i32, epoch: i64) -> Result<&mut BrokerImage, ApplyError> {
        let known = Arc::make_mut(&mut self.image_mut().brokers).get_mut(&broker);
        let known = known.filter(|known| known.registration.epoch == epoch);
        known.ok_or(ApplyError::UnknownBroker { broker, epoch })
    }

    fn follow(&mut self, broker: i32, event: Event, defaults: ElectionDefaults) {
        // One after the other, so that what each leaves is there for the next: all of a hundred thousand partitions at
        // once would be twice the memory.
        let topics: Vec<Arc<TopicImage>> = self.image().topics().cloned().collect();
        for topic in topics {
            if let Some(after) = follow_topic(self.image(), &topic, broker, event, defaults) {
                losses::record_elections(self.image_mut(), topic.id, (0..).zip(&after.partitions));
                self.image_mut().put(after);
            }
        }
    }
}

/// `min.insync.replicas` as it was set at run time; none where each broker's file has it.
fn min_isr<'a>(topic: &'a Configs, cluster: &'a Configs) -> Option<&'a str> {
    let own = topic.get("min.insync.replicas").or_else(|| cluster.get("min.insync.replicas"));
    own.map(|value| value.trim())
}

/// Leaders may acknowledge with fewer replicas than before: those who left the ISR until now, and hold everything because
/// nothing could be acknowledged without them, will miss what comes (KIP-966). Where nobody leads, nothing comes.
fn forget_eligible(topic: &mut TopicImage, cluster: &Configs) {
    // The values in the files are not known here: the least, then.
    let least = ElectionDefaults { min_insync_replicas: 1, unclean: false };
    let min_isr = rules(topic, cluster, least).min_insync_replicas;
    for partition in &mut topic.partitions {
        if !partition.isr.is_empty() && is_enough(partition.isr.len(), min_isr, partition.replicas.len()) {
            partition.forget_eligible();
        }
    }
}

/// The topic afterwards, if anything of it is different.
fn follow_topic(
    image: &Image,
    topic: &TopicImage,
    broker: i32,
    event: Event,
    defaults: ElectionDefaults,
) -> Option<TopicImage> {
    let concerned = |partition: &PartitionImage| match event {
        Event::Unfenced => partition.leader == PartitionImage::NO_LEADER && partition.replicas.contains(&broker),
        Event::Registered { .. } => partition.replicas.contains(&broker),
        Event::Fenced | Event::ShuttingDown => partition.leader == broker || partition.isr.contains(&broker),
    };
    if !topic.partitions.iter().any(concerned) {
        return None;
    }
    let rules = rules(topic, &image.cluster_configs, defaults);
    let lossy = match event {
        Event::Registered { everything: true, .. } => true,
        Event::Registered { unclean: true, cached, .. } => is_cached(image, topic, broker, cached),
        _ => false,
    };
    let mut after: Option<TopicImage> = None;
    for (index, partition) in topic.partitions.iter().enumerate().filter(|(_, partition)| concerned(partition)) {
        if let Some(next) = follow_partition(image, partition, broker, event, rules, lossy) {
            after.get_or_insert_with(|| topic.clone()).partitions[index] = next;
        }
    }
    after
}

/// Whether the broker acknowledged for the topic what it had only in memory.
pub(crate) fn is_cached(image: &Image, topic: &TopicImage, broker: i32, by_its_file: bool) -> bool {
    let own = image.broker_configs.get(&broker).and_then(|own| own.get("log.write.caching"));
    let given = topic.configs.get("write.caching").or(own).or_else(|| image.cluster_configs.get("log.write.caching"));
    given.map_or(by_its_file, |value| value.trim().eq_ignore_ascii_case("true"))
}

fn follow_partition(
    image: &Image,
    partition: &PartitionImage,
    broker: i32,
    event: Event,
    rules: ElectionDefaults,
    lossy: bool,
) -> Option<PartitionImage> {
    let may_lead = |replica: i32| may_lead_at_once(image, partition, replica);
    let election = if rules.unclean { Election::Unclean } else { Election::Online };
    let min_isr = match event {
        // The node that shuts down may be the last controller, and then no leader could confirm the smaller ISR.
        Event::ShuttingDown => rules.min_insync_replicas,
        _ => unconfirmed_min_isr(image, partition, rules.min_insync_replicas),
    };
    let goal = Goal { awaits_all: true, ..Goal::elect(election, min_isr) };
    if event == Event::Unfenced {
        return settle(partition, &goal, &may_lead);
    }
    let others: Vec<i32> = partition.isr.iter().copied().filter(|replica| *replica != broker).collect();
    if event == Event::ShuttingDown && !others.iter().any(|replica| may_lead(*replica)) {
        // No other member of the ISR can take over, so the broker keeps the partition until it is fenced.
        return None;
    }
    // The last one that knows anything is not struck off: it has all that is left. With nothing left it would only make the
    // others drop what they have: then it is for the operator to say who leads.
    let knows_anything = !matches!(event, Event::Registered { is_empty: true, .. });
    let has_others = match knows_anything {
        true => !others.is_empty() || partition.elr().iter().any(|replica| *replica != broker),
        false => partition.replicas.len() > 1,
    };
    let lost = [broker];
    let lost: &[i32] = if lossy && has_others { &lost } else { &[] };
    let mut after = settle(partition, &Goal { isr: Some(&others), lost, ..goal }, &may_lead)?;
    if matches!(event, Event::Registered { .. }) && after.leader == PartitionImage::NO_LEADER {
        // The leader has ended, and nobody leads in this epoch any more: the next leader's is the next one.
        after.leader_epoch = partition.leader_epoch;
    }
    Some(after)
}

#[cfg(test)]
mod tests;
