//! Puts committed metadata into effect on this node: settings and the roles of open partitions, then the image that
//! handlers read. One thread does it, in the order of the changes, and visits only the partitions that changed.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use jackdaw_broker_core::config::{Config, MirrorMode, TopicConfig};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::machine::News;
use jackdaw_broker_core::metadata::mirrors::{MirrorState, Mirrors};
use jackdaw_broker_core::metadata::tiered::Tiered;
use jackdaw_storage::LogConfig;
use uuid::Uuid;

use super::dynamic::layers;
use super::hosting::Hosting;
use super::registry::Topic;
use super::replica_state::{Action, Facts, Replicas, State, next_action};
use super::update::Update;
use super::verdict::found_logs::{FoundLogs, is_held_without};
use super::verdict::state::Verdict;
use crate::tiering::replica::has_copies;

/// Publishes until `hosting` is dropped, or nothing can change any more.
pub(super) fn run(hosting: &Weak<Hosting>, news: &News) {
    loop {
        let Some(version) = hosting.upgrade().map(|hosting| hosting.published.version()) else { return };
        if !news.wait_beyond(version) {
            return;
        }
        let Some(hosting) = hosting.upgrade() else { return };
        hosting.publish(&mut FoundLogs::default(), false);
    }
}

impl Hosting {
    /// Publishes all that was applied. `found` are the logs that exist on disk already. `at_startup`, every topic is
    /// visited, and the logs that belong to none are set aside.
    pub(super) fn publish(&self, found: &mut FoundLogs, at_startup: bool) {
        let mut update = Update::begin(self);
        let (image, touched) =
            self.quorum.look(|machine| (Arc::new(machine.catalog().image().clone()), self.quorum.news().take()));
        let before = std::mem::replace(&mut update.registry.image, image.clone());
        update.registry.removed_credentials = Arc::new(touched.removed_credentials);
        let replaced = self.follow_configs(&before, &image);
        let new_defaults = replaced.as_ref().is_some_and(|it| !TopicConfig::resolves_equally(it, &self.config.load()));
        self.view.learn(&image);
        if at_startup {
            // By this very image: the logs of a topic that was deleted just now would block the next one of its name.
            self.select_logs(&image, found);
            // Under the lock: a concurrent publication does not know what was found, and would create empty logs.
            self.hosts.store(true, Ordering::Release);
        }
        let may_join_as_before = self.may_join_as_before(&image);
        let was_withholding = update.registry.withholding().len() > 0;
        let may_recreate_now =
            (self.may_miss_logs() || was_withholding) && self.may_join_as_before(&before) && !may_join_as_before;
        let topics: Vec<Uuid> = if !self.hosts.load(Ordering::Acquire) {
            // It is not known yet which of the logs on disk are still wanted.
            Vec::new()
        } else if at_startup || new_defaults || may_recreate_now {
            image.topics().chain(image.topics_removed_since(&before)).map(|topic| topic.id).collect()
        } else if touched.everything {
            different(&before, &image)
        } else {
            touched.topics.into_iter().collect()
        };
        // Deletions first: they reserve the names that recreated topics need. An undeleted topic may have another name by now.
        let is_gone =
            |id: &&Uuid| before.topic_by_id(**id).map(|it| &it.name) != image.topic_by_id(**id).map(|it| &it.name);
        topics.iter().filter(is_gone).for_each(|id| update.remove(*id));
        // Before the roles: a new leader compares its log with the head.
        for (id, series) in image.tiered.series_changed_since(&before.tiered) {
            let index = series.partition();
            if let Some(open) = update.registry.topic_by_id(id).and_then(|topic| topic.partition(index).ok()) {
                open.tiered_replica().set_heads(&self.view, &image.tiered);
            }
        }
        for id in topics.iter().filter(|id| image.topic_by_id(**id).is_some_and(|topic| has_copies(&image, topic))) {
            for open in update.registry.topic_by_id(*id).into_iter().flat_map(|topic| topic.partitions()) {
                open.tiered_replica().set_uncertain_election(&image);
            }
        }
        let mut opener = Opener {
            update: &mut update,
            found,
            mirrors: &image.mirrors,
            tiered: &image.tiered,
            defaults: None,
            new_defaults,
            brokers_changed: touched.everything || may_recreate_now,
            may_join_as_before,
            at_startup,
        };
        topics.iter().filter_map(|id| image.topic_by_id(*id)).for_each(|topic| opener.settle_topic(topic));
        if at_startup {
            // Before the suspects are cleared and empty logs are created, which erases the evidence.
            self.report_unreplicated(found);
        }
        if at_startup || was_withholding {
            update.clear_suspects();
        }
        let is_same =
            Arc::ptr_eq(&before.access.acls, &image.access.acls) && Arc::ptr_eq(&before.brokers, &image.brokers);
        if !is_same || replaced.is_some() {
            update.registry.invalidations.add_all();
        }
        update.publish();
    }

    /// Whether the controller would still add this broker to an ISR for what it fetched in its previous broker epoch.
    fn may_join_as_before(&self, image: &Image) -> bool {
        self.view.is_of_former_life(image) && image.is_active(self.node_id)
    }

    /// Applies the dynamic settings of this broker. If they have changed, returns the configuration that they replace.
    fn follow_configs(&self, before: &Image, image: &Image) -> Option<Arc<Config>> {
        let node = self.node_id;
        if before.cluster_configs == image.cluster_configs
            && before.broker_configs.get(&node) == image.broker_configs.get(&node)
        {
            return None;
        }
        let (all, own) = layers(image, node);
        let (config, dropped) = self.config.load().with_stored_dynamic(all, own);
        for error in dropped {
            tracing::warn!(%error, "ignoring a dynamic setting that is invalid on this node");
        }
        Some(self.config.swap(Arc::new(config)))
    }
}

/// Brings the hosted partitions of topics in line with their metadata.
struct Opener<'a, 'u> {
    update: &'a mut Update<'u>,
    found: &'a mut FoundLogs,
    mirrors: &'a Mirrors,
    tiered: &'a Tiered,
    /// The settings that all topics without overrides share, once one needs them.
    defaults: Option<Arc<TopicConfig>>,
    new_defaults: bool,
    /// A role depends on the broker epoch too, so unchanged partitions are settled as well.
    brokers_changed: bool,
    /// The previous epoch of this broker may still join an ISR, with records that are no longer here.
    may_join_as_before: bool,
    at_startup: bool,
}

impl Opener<'_, '_> {
    fn settle_topic(&mut self, image: &Arc<TopicImage>) {
        let before = self.update.registry.topic_by_id(image.id).cloned();
        // Each change of a mirror topic's state raises its leader epochs, so it is among the topics that changed.
        let mirror = match self.mirrors.topic(image.id).map(|topic| topic.state) {
            None | Some(MirrorState::Stopped) => MirrorMode::Writable,
            Some(MirrorState::Stopping) => MirrorMode::Stopping,
            Some(_) => MirrorMode::Following,
        };
        let same_config = before.as_ref().filter(|before| {
            !self.new_defaults && before.image.configs == image.configs && before.config.mirror == mirror
        });
        let config = same_config.map_or_else(|| self.resolve_config(image, mirror), |before| before.config.clone());
        let mut topic = match &before {
            Some(before) => Topic { image: image.clone(), config, ..Topic::clone(before) },
            None => Topic {
                image: image.clone(),
                config,
                node_id: self.update.hosting.node_id,
                replicas: Replicas::default(),
                traffic: Arc::default(),
            },
        };
        topic.replicas.grow_to(image.partitions.len());
        if same_config.is_none() {
            for partition in topic.partitions() {
                partition.update_config(topic.config.clone());
                partition.tiered_replica().set_heads(&self.update.hosting.view, self.tiered);
            }
        }
        let settles_all = same_config.is_none() || self.brokers_changed;
        for (index, partition) in image.partitions.iter().enumerate() {
            let was = before.as_ref().and_then(|before| before.image.partitions.get(index));
            if settles_all || was != Some(partition) {
                self.settle(&mut topic, index, was, partition);
            }
        }
        self.update.put(topic);
    }

    fn resolve_config(&mut self, topic: &TopicImage, mirror: MirrorMode) -> Arc<TopicConfig> {
        let config = self.update.hosting.config.load();
        if topic.configs.is_empty() && mirror == MirrorMode::Writable {
            return self.defaults.get_or_insert_with(|| Arc::new(config.topic_defaults.clone())).clone();
        }
        let mut resolved = TopicConfig::resolve(&topic.configs, &config);
        resolved.mirror = mirror;
        Arc::new(resolved)
    }

    fn settle(&mut self, topic: &mut Topic, index: usize, was: Option<&PartitionImage>, partition: &PartitionImage) {
        #[cfg(test)]
        {
            self.update.queues.settled += 1;
        }
        let hosting = self.update.hosting;
        hosting.publish_steps.fetch_add(1, Ordering::Relaxed);
        let is_ours = |partition: &PartitionImage| partition.replicas.contains(&hosting.node_id);
        if let Some(was) = was.filter(|_| partition.leader == hosting.node_id) {
            hosting.changes.count(&self.update.registry.image, was, partition);
        }
        if let Some(open) = &topic.replicas.hosted()[index] {
            if let Some(was) = was {
                open.note_isr_removals(&hosting.view, was, partition);
            }
            hosting.update_role(open, partition);
        }
        let state = topic.replicas.state(index);
        let may_recreate = hosting.failed_dirs.is_empty() && !self.may_join_as_before;
        let facts = Facts {
            is_assigned: is_ours(partition),
            was_assigned: was.is_some_and(is_ours),
            is_replaceable: may_recreate && is_held_without(hosting.node_id, partition),
            must_withhold: matches!(state, State::Withheld(_))
                && hosting.must_withhold(&topic.image, index, self.may_join_as_before),
            at_startup: self.at_startup,
        };
        match next_action(state, facts) {
            Action::Keep => {}
            Action::Inspect => self.inspect(topic, index, facts.is_replaceable),
            Action::Open => self.update.open_when_recorded(topic, index, None),
            Action::Remove => self.update.remove_replica(topic, index),
        }
    }

    /// Opens the partition's log if it was found, and else creates it, unless it may be in a directory that is missing.
    /// A suspect replica is withheld instead.
    fn inspect(&mut self, topic: &mut Topic, index: usize, is_held_by_others: bool) {
        let hosting = self.update.hosting;
        let replica = (&*topic.image, index as i32);
        let (verdict, found) = hosting.verdict(&self.update.registry.image, replica, is_held_by_others, self.found);
        if let Some((dir, _)) = &found {
            self.update.queues.loads[*dir] += 1;
        }
        if let Some((_, log)) = found.as_ref().filter(|_| verdict == Verdict::Suspect) {
            // Now, because this may write a file, and a later publication must not wait for a disk.
            log.learn_topic_id(topic.id());
            // Without its partition, compaction would not know what the other replicas still need.
            log.update_config(LogConfig { compact: false, ..LogConfig::clone(&topic.config.shared_log()) });
        }
        match verdict {
            Verdict::Absent => {}
            Verdict::Suspect if hosting.must_withhold(&topic.image, index, self.may_join_as_before) => {
                topic.replicas.withhold(index, found);
            }
            Verdict::Intact | Verdict::Suspect => self.update.open_when_recorded(topic, index, found),
        }
    }
}

/// The topics that differ. Images share what is the same, so most cost a comparison of pointers.
fn different(before: &Image, after: &Image) -> Vec<Uuid> {
    let gone = after.topics_removed_since(before).map(|topic| topic.id);
    let is_same = |known: &Arc<TopicImage>, topic: &Arc<TopicImage>| Arc::ptr_eq(known, topic) || known == topic;
    let is_other = |topic: &&Arc<TopicImage>| !before.topic_by_id(topic.id).is_some_and(|known| is_same(known, topic));
    gone.chain(after.topics().filter(is_other).map(|topic| topic.id)).collect()
}

#[cfg(test)]
mod tests;
