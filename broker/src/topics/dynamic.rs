//! Settings of brokers and groups made at run time: stored with the metadata, in effect at once and after a restart.

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_broker_core::config::dynamic;
use jackdaw_broker_core::config::{ConfigError, ConfigErrors, TopicConfig, size_rule};
use jackdaw_broker_core::metadata::NotChanged;
use jackdaw_broker_core::metadata::image::{Configs, Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};

use super::{AlterConfigsError, Topics};

const MIN_ISR: &str = "min.insync.replicas";

/// Why settings of a broker were not changed.
#[derive(Debug, thiserror::Error)]
pub enum AlterBrokerConfigsError<E> {
    /// The caller's own check.
    #[error("{0}")]
    Refused(E),
    /// They do not go with those that stand.
    #[error("{0}")]
    Invalid(ConfigErrors),
    #[error(transparent)]
    Storage(NotChanged),
}

impl Topics {
    /// Replaces the settings of one broker, or of all, by what `change` makes of them. If they are for this broker they
    /// are in effect when this returns, for topics that inherit them too. Waits for the disk.
    ///
    /// # Errors
    /// Nothing was changed then.
    pub fn alter_broker_configs<E>(
        &self,
        broker: Option<i32>,
        validate_only: bool,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterBrokerConfigsError<E>> {
        let mut writer = self.turn();
        let image = writer.catalog.image();
        let before = match broker {
            None => Configs::clone(&image.cluster_configs),
            Some(id) => own_configs(image, id),
        };
        let after = change(&before).map_err(AlterBrokerConfigsError::Refused)?;
        if broker.is_some() {
            check_min_isr(&before, &after).map_err(AlterBrokerConfigsError::Invalid)?;
        }
        self.check_change(image, broker, &after).map_err(AlterBrokerConfigsError::Invalid)?;
        if validate_only || after == before {
            return Ok(());
        }
        let is_other_min = broker.is_some() && before.get(MIN_ISR) != after.get(MIN_ISR);
        let struck_off = if is_other_min { strike_off_eligible(image) } else { Vec::new() };
        // First, and by themselves: they may be more than one command holds.
        if !struck_off.is_empty() {
            self.commit(&mut writer, &struck_off).map_err(|error| AlterBrokerConfigsError::Storage(error.into()))?;
        }
        let changed = Record::BrokerConfigsChanged { broker, configs: after };
        self.commit(&mut writer, &[changed]).map_err(|error| AlterBrokerConfigsError::Storage(error.into()))
    }

    /// Replaces the settings of a group by what `change` makes of them. Waits for the disk.
    ///
    /// # Errors
    /// Nothing was changed then.
    pub fn alter_group_configs<E>(
        &self,
        group: &str,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterConfigsError<E>> {
        let record = |configs| Record::GroupConfigsChanged { group: group.to_owned(), configs };
        self.replace(|image| image.group_configs.get(group), record, change)
    }

    /// Replaces the settings of a subscription to client metrics by what `change` makes of them; without any it is gone. Waits
    /// for the disk.
    ///
    /// # Errors
    /// Nothing was changed then.
    pub fn alter_client_metrics<E>(
        &self,
        name: &str,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterConfigsError<E>> {
        let record = |configs| Record::ClientMetricsChanged { name: name.to_owned(), configs };
        self.replace(|image| image.client_metrics.get(name), record, change)
    }

    fn replace<E>(
        &self,
        known: impl Fn(&Image) -> Option<&Configs>,
        record: impl FnOnce(Configs) -> Record,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterConfigsError<E>> {
        let mut writer = self.turn();
        let before = known(writer.catalog.image()).cloned().unwrap_or_default();
        let configs = change(&before).map_err(AlterConfigsError::Refused)?;
        if configs == before {
            return Ok(());
        }
        self.commit(&mut writer, &[record(configs)]).map_err(|error| AlterConfigsError::Storage(error.into()))
    }

    /// Puts the settings stored with the metadata into effect, at start, and checks that all topics go with those of
    /// the file, which may have changed.
    pub(super) fn load_dynamic_configs(&self, image: &Image) -> Result<(), ConfigError> {
        let (all, own) = layers(image, self.node_id);
        self.tell_other_min_isr(&all);
        if !all.is_empty() || !own.is_empty() {
            let (config, dropped) = self.config.load().with_stored_dynamic(all, own);
            for error in dropped {
                tracing::warn!(%error, "a setting made at run time does not hold any more and is not in effect");
            }
            self.config.store(Arc::new(config));
        }
        let config = self.config.load();
        image.topics().try_for_each(|topic| {
            let largest = TopicConfig::resolve(&topic.configs, &config).max_message_bytes;
            size_rule::check_topic(&topic.name, largest, &config)
        })
    }

    /// Says that the file's `min.insync.replicas` is not the one that holds: whoever changed it there expects it to.
    fn tell_other_min_isr(&self, all: &Configs) {
        let config = self.config.load();
        let file = config.values.fixed.get(MIN_ISR).map(|given| given.value.trim());
        if let (Some(file), Some(all)) = (file, all.get(MIN_ISR).filter(|all| Some(all.trim()) != file)) {
            tracing::warn!(
                "{MIN_ISR}={file} of this broker's own configuration does not hold: the cluster has {all}, set for all brokers. \
                 Change it there: kafka-configs.sh --entity-type brokers --entity-default --alter --add-config {MIN_ISR}={file}"
            );
        }
    }

    /// Holds what a change brings in against what stands in the file of each broker that it is for: this one's, and what the
    /// others told of theirs when they registered. A conflict that was there before keeps nobody from changing something else.
    fn check_change(&self, image: &Image, changed: Option<i32>, after: &Configs) -> Result<(), ConfigErrors> {
        let config = self.config.load();
        let cluster = &*image.cluster_configs;
        let faults = |id: i32, all: &Configs, own: &Configs| match image.brokers.get(&id) {
            _ if id == self.node_id => config.with_dynamic(all.clone(), own.clone()).map(drop),
            Some(known) => dynamic::check_other(&known.registration.settings, all, own),
            None => dynamic::check_for_any(all, own),
        };
        let known = image.brokers.keys().chain(image.broker_configs.keys()).copied();
        let concerned = known.chain([self.node_id]).chain(changed);
        let concerned: BTreeSet<i32> = concerned.filter(|id| changed.is_none_or(|changed| changed == *id)).collect();
        for id in concerned {
            let own = own_configs(image, id);
            let then = if changed.is_none() { faults(id, after, &own) } else { faults(id, cluster, after) };
            let Err(ConfigErrors(mut new)) = then else { continue };
            if let Err(ConfigErrors(known)) = faults(id, cluster, &own) {
                new.retain(|error| !known.contains(error));
            }
            if !new.is_empty() {
                let is_away = image.brokers.get(&id).is_some_and(|known| known.fenced);
                return Err(of_broker(id, is_away, after, new));
            }
        }
        Ok(())
    }
}

/// Names the broker that could not take a change, unless that is wrong by itself. One that is away may be gone for good.
fn of_broker(id: i32, is_away: bool, change: &Configs, errors: Vec<ConfigError>) -> ConfigErrors {
    if dynamic::check_for_any(change, &Configs::new()).is_err() {
        return ConfigErrors(errors);
    }
    let hint =
        if is_away { format!(" If it will not come back: jackdaw cluster unregister {id}") } else { String::new() };
    let named = |error: ConfigError| {
        let message = format!("Broker {id} could not take this beside its other settings: {error}{hint}");
        ConfigError::new(&error.key, error.value.as_deref(), message)
    };
    ConfigErrors(errors.into_iter().map(named).collect())
}

/// What was set at run time for all brokers, and what for this one beside it. Of `min.insync.replicas` the cluster's holds for
/// everybody: who is eligible is decided by it.
pub(super) fn layers(image: &Image, broker: i32) -> (Configs, Configs) {
    let (all, mut own) = (Configs::clone(&image.cluster_configs), own_configs(image, broker));
    if all.contains_key(MIN_ISR) {
        own.remove(MIN_ISR);
    }
    (all, own)
}

fn own_configs(image: &Image, broker: i32) -> Configs {
    image.broker_configs.get(&broker).cloned().unwrap_or_default()
}

/// Who may lead without a loss depends on what leaders acknowledge by: one number for all of them, as in Kafka (KIP-966).
fn check_min_isr(before: &Configs, after: &Configs) -> Result<(), ConfigErrors> {
    match after.get(MIN_ISR).filter(|value| before.get(MIN_ISR) != Some(value)) {
        None => Ok(()),
        Some(value) => Err(ConfigErrors(vec![ConfigError::new(
            MIN_ISR,
            Some(value),
            format!("{MIN_ISR}={value} cannot be set for one broker: set it for all brokers, or for a topic."),
        )])),
    }
}

/// One broker acknowledges by another minimum from now on, where neither the cluster nor the topic has one: whoever is eligible
/// there would miss what comes. Where nobody is in sync, nothing comes.
fn strike_off_eligible(image: &Image) -> Vec<Record> {
    let goes_by_files =
        |topic: &&Arc<TopicImage>| !image.cluster_configs.contains_key(MIN_ISR) && !topic.configs.contains_key(MIN_ISR);
    let of_topic = |topic: &Arc<TopicImage>| {
        let id = topic.id;
        let partitions = (0..).zip(&topic.partitions).filter(|(_, now)| !now.isr.is_empty() && !now.elr().is_empty());
        let record = move |(partition, now): (i32, &PartitionImage)| {
            let (elr, last_known_elr, partition_epoch) = (Vec::new(), Vec::new(), now.partition_epoch + 1);
            let state = PartitionState { elr, last_known_elr, partition_epoch, ..now.state() };
            Record::PartitionChanged { id, partition, state }
        };
        partitions.map(record).collect::<Vec<_>>()
    };
    image.topics().filter(goes_by_files).flat_map(of_topic).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

    use std::convert::Infallible;
    use std::path::Path;

    use arc_swap::ArcSwap;
    use jackdaw_broker_core::clock::Clock;
    use jackdaw_broker_core::config::{Config, ConfigSources};
    use jackdaw_broker_core::controller::testing::{DEFAULTS, far_epoch, registered, registration};
    use jackdaw_broker_core::metadata::catalog::CreateTopic;
    use jackdaw_broker_core::metadata::record::Registration;
    use jackdaw_storage::{LogDir, LogDirOptions};

    use super::*;
    use crate::partition::Flusher;
    use crate::topics::{MetadataQuorum, OpenError};

    fn open(dir: &Path, overrides: &[(&str, &str)]) -> Result<(Arc<Topics>, Arc<ArcSwap<Config>>), OpenError> {
        let overrides = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let config = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let config = Arc::new(ArcSwap::from_pointee(config));
        let clock = Arc::new(Clock::new());
        let log = config.load().topic_defaults.log();
        let logs = LogDir::open(dir, LogDirOptions::new(1), &|_| log.clone(), &|_| {}).unwrap();
        let flusher = Flusher::start(Arc::new(logs), clock.clone()).unwrap();
        let quorum = MetadataQuorum::alone(1, &dir.join("quorum"), flusher.dir().cluster_id())?;
        let topics = Topics::open(Arc::new(quorum), vec![flusher], Vec::new(), config.clone(), clock)?;
        if let Err(error) = topics.host(None) {
            close(topics);
            return Err(error);
        }
        Ok((topics, config))
    }

    fn close(topics: Arc<Topics>) {
        topics.stop();
        let flusher = topics.dirs()[0].clone();
        flusher.stop();
        flusher.dir().close().unwrap();
    }

    fn one(name: &str, value: &str) -> Configs {
        Configs::from([(name.to_owned(), value.to_owned())])
    }

    fn set(topics: &Topics, broker: Option<i32>, configs: Configs) -> Result<(), AlterBrokerConfigsError<Infallible>> {
        topics.alter_broker_configs(broker, false, |_| Ok(configs))
    }

    fn make_topic(topics: &Topics, configs: &[(&str, &str)]) -> Result<(), String> {
        let configs = configs.iter().map(|(k, v)| ((*k).to_owned(), Some((*v).to_owned()))).collect();
        let command = CreateTopic { configs, ..CreateTopic::with_defaults("t") };
        topics.create(&[command], false).remove(0).map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn a_setting_made_at_run_time_reaches_topics_at_once_and_survives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, config) = open(dir.path(), &[]).unwrap();
        make_topic(&topics, &[]).unwrap();
        set(&topics, None, one("message.max.bytes", "2000000")).unwrap();
        assert_eq!(config.load().message_max_bytes, 2_000_000);
        assert_eq!(topics.partition("t", 0).unwrap().topic_config().max_message_bytes, 2_000_000);
        set(&topics, Some(1), one("message.max.bytes", "3000000")).unwrap();
        set(&topics, Some(2), one("message.max.bytes", "4000000")).unwrap();
        close(topics);
        let (topics, config) = open(dir.path(), &[]).unwrap();
        assert_eq!(config.load().message_max_bytes, 3_000_000);
        assert_eq!(topics.partition("t", 0).unwrap().topic_config().max_message_bytes, 3_000_000);
        close(topics);
    }

    #[test]
    fn a_change_that_does_not_hold_or_is_only_tried_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, config) = open(dir.path(), &[]).unwrap();
        let refused = set(&topics, None, one("message.max.bytes", "many"));
        assert!(matches!(refused, Err(AlterBrokerConfigsError::Invalid(_))));
        let of_another = set(&topics, Some(2), one("log.cleaner.backoff.ms", "abc"));
        assert!(matches!(of_another, Err(AlterBrokerConfigsError::Invalid(_))), "no broker would take it");
        topics.alter_broker_configs::<Infallible>(None, true, |_| Ok(one("message.max.bytes", "5"))).unwrap();
        assert_eq!(config.load().message_max_bytes, 1_048_588);
        assert!(topics.image().cluster_configs.is_empty());
        close(topics);
    }

    #[test]
    fn what_any_broker_would_refuse_is_refused_and_an_old_conflict_is_in_nobodys_way() {
        const BUFFER: &str = "log.cleaner.dedupe.buffer.size";
        let dir = tempfile::tempdir().unwrap();
        let (topics, _) = open(dir.path(), &[]).unwrap();
        set(&topics, Some(2), one("log.cleaner.min.compaction.lag.ms", "2000")).unwrap();
        let refused = set(&topics, None, one("log.cleaner.max.compaction.lag.ms", "1000")).unwrap_err().to_string();
        assert!(
            refused.contains("min.compaction.lag.ms=2000") && refused.contains("max.compaction.lag.ms=1000"),
            "{refused}"
        );
        set(&topics, None, one(BUFFER, "50000000")).unwrap();
        close(topics);
        let (topics, config) = open(dir.path(), &[("log.cleaner.threads", "100")]).unwrap();
        assert_eq!(config.load().log_cleaner_dedupe_buffer_size, 134_217_728, "which the file's threads contradict");
        let both = Configs::from(
            [one(BUFFER, "50000000"), one("log.retention.ms", "77")].map(|one| one.into_iter().next().unwrap()),
        );
        set(&topics, None, both).unwrap();
        assert_eq!(config.load().topic_defaults.retention_ms, 77);
        close(topics);
    }

    #[test]
    fn a_change_for_all_brokers_is_refused_by_the_name_of_the_one_whose_file_contradicts_it() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, _) = open(dir.path(), &[]).unwrap();
        let settings = one("log.cleaner.max.compaction.lag.ms", "1000");
        let other = Registration { settings, ..registration(2, far_epoch(2)) };
        topics.change(|_| (registered(2, other).to_vec(), ())).unwrap();
        let change = one("log.cleaner.min.compaction.lag.ms", "2000");
        for whose in [None, Some(2)] {
            let refused = set(&topics, whose, change.clone()).unwrap_err().to_string();
            assert!(refused.contains("Broker 2 could not take this") && !refused.contains("unregister"), "{refused}");
        }
        set(&topics, Some(1), change.clone()).unwrap();
        let fenced = Record::BrokerFenced { broker: 2, epoch: far_epoch(2), defaults: DEFAULTS };
        topics.change(|_| (vec![fenced], ())).unwrap();
        let refused = set(&topics, None, change.clone()).unwrap_err().to_string();
        assert!(refused.contains("jackdaw cluster unregister 2"), "{refused}");
        topics.change(|_| (vec![Record::BrokerUnregistered { broker: 2 }], ())).unwrap();
        set(&topics, None, change).unwrap();
        let wrong = set(&topics, None, one("log.retention.ms", "0")).unwrap_err().to_string();
        assert!(!wrong.contains("Broker"), "no broker would take it: {wrong}");
        close(topics);
    }

    #[test]
    fn the_size_rule_is_kept_when_a_topic_is_made_and_when_the_broker_starts() {
        let dir = tempfile::tempdir().unwrap();
        let fetch = [("replica.fetch.max.bytes", "2000000")];
        let (topics, _) = open(dir.path(), &fetch).unwrap();
        let error = make_topic(&topics, &[("max.message.bytes", "2000001")]).unwrap_err();
        assert!(error.contains("Topic t") && error.contains("replica.fetch.max.bytes=2000000"), "{error}");
        close(topics);
        let (topics, _) = open(dir.path(), &[]).unwrap();
        make_topic(&topics, &[("max.message.bytes", "2000001")]).unwrap();
        close(topics);
        let error = open(dir.path(), &fetch).map(drop).unwrap_err().to_string();
        assert!(error.contains("Topic t") && error.contains("max.message.bytes=2000001"), "{error}");
    }

    #[test]
    fn no_broker_has_a_minimum_of_replicas_in_sync_of_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, _) = open(dir.path(), &[]).unwrap();
        let refused = set(&topics, Some(1), one("min.insync.replicas", "2")).unwrap_err().to_string();
        assert!(refused.contains("set it for all brokers, or for a topic"), "{refused}");
        set(&topics, None, one("min.insync.replicas", "2")).unwrap();
        close(topics);
    }

    #[test]
    fn one_minimum_set_for_all_brokers_holds_for_one_that_an_earlier_release_gave_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, config) = open(dir.path(), &[("min.insync.replicas", "4")]).unwrap();
        let own = Record::BrokerConfigsChanged { broker: Some(1), configs: one(MIN_ISR, "3") };
        topics.change(|_| (vec![own], ())).unwrap();
        assert_eq!(config.load().topic_defaults.min_insync_replicas, 3);
        set(&topics, None, one(MIN_ISR, "2")).unwrap();
        assert_eq!(config.load().topic_defaults.min_insync_replicas, 2);
        close(topics);
        let (topics, config) = open(dir.path(), &[]).unwrap();
        assert_eq!(config.load().topic_defaults.min_insync_replicas, 2);
        close(topics);
    }

    #[test]
    fn a_minimum_of_one_broker_that_an_earlier_release_set_and_that_is_removed_leaves_nobody_eligible() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, _) = open(dir.path(), &[]).unwrap();
        let own = Record::BrokerConfigsChanged { broker: Some(1), configs: one(MIN_ISR, "2") };
        let created = |name: &str, id, configs| {
            let created = Record::TopicCreated { name: name.to_owned(), id, assignments: vec![vec![1, 2]], configs };
            let (replicas, isr, elr) = (vec![1, 2], vec![1], vec![2]);
            let state = PartitionState { replicas, isr, elr, leader: 1, partition_epoch: 1, ..Default::default() };
            [created, Record::PartitionChanged { id, partition: 0, state }]
        };
        let by_file = created("by-file", uuid::Uuid::from_u128(1001), Configs::new());
        let by_itself = created("by-itself", uuid::Uuid::from_u128(1002), one(MIN_ISR, "2"));
        topics.change(|_| ([own].into_iter().chain(by_file).chain(by_itself).collect(), ())).unwrap();
        let eligible =
            || ["by-file", "by-itself"].map(|name| topics.image().topic(name).unwrap().partitions[0].elr().len());
        assert_eq!(eligible(), [1, 1]);
        set(&topics, Some(1), Configs::new()).unwrap();
        assert_eq!(eligible(), [0, 1]);
        close(topics);
    }

    #[test]
    fn settings_of_a_group_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        let (topics, _) = open(dir.path(), &[]).unwrap();
        topics.alter_group_configs::<Infallible>("g", |_| Ok(one("share.isolation.level", "read_committed"))).unwrap();
        close(topics);
        let (topics, _) = open(dir.path(), &[]).unwrap();
        assert_eq!(topics.image().group_configs["g"], one("share.isolation.level", "read_committed"));
        close(topics);
    }
}
