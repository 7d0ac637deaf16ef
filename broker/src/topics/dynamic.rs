//! Settings of brokers and groups made at run time: stored with the metadata, in effect at once and after a restart.

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_broker_core::config::default_min_isr::{self, MIN_ISR};
use jackdaw_broker_core::config::dynamic;
use jackdaw_broker_core::config::{ConfigError, ConfigErrors, TopicConfig, size_rule};
use jackdaw_broker_core::controller::default_replication;
use jackdaw_broker_core::metadata::NotChanged;
use jackdaw_broker_core::metadata::image::{Configs, Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};

use super::{AlterConfigsError, Topics};

/// How many topics lose their default minimum in one change of the metadata, whose size is limited.
const TOPICS_PER_COMMAND: usize = 1_000;

/// Why settings of a broker were not changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AlterBrokerConfigsError<E> {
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
    pub(crate) fn alter_broker_configs<E>(
        &self,
        broker: Option<i32>,
        validate_only: bool,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterBrokerConfigsError<E>> {
        self.command(|writer| {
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
            if validate_only {
                return Ok(());
            }
            // Also if nothing else changes: an earlier attempt may have committed only a part of these records.
            let overrides_defaults = broker.is_none() && default_min_isr::is_set_for_cluster(&after);
            let inheriting =
                if overrides_defaults { default_replication::remove_all_minimums(image) } else { Vec::new() };
            if after == before && inheriting.is_empty() {
                return Ok(());
            }
            let is_other_min = broker.is_some() && before.get(MIN_ISR) != after.get(MIN_ISR);
            let struck_off = if is_other_min { strike_off_eligible(image) } else { Vec::new() };
            // First, and by themselves: they may be more than one command holds.
            if !struck_off.is_empty() {
                self.store
                    .commit(writer, struck_off)
                    .map_err(|error| AlterBrokerConfigsError::Storage(error.into()))?;
            }
            let changed = Record::BrokerConfigsChanged { broker, configs: after };
            self.store.commit(writer, vec![changed]).map_err(|error| AlterBrokerConfigsError::Storage(error.into()))?;
            // Last, so that no topic has a lower minimum in between.
            inheriting.chunks(TOPICS_PER_COMMAND).try_for_each(|records| {
                self.store
                    .commit(writer, records.to_vec())
                    .map_err(|error| AlterBrokerConfigsError::Storage(error.into()))
            })
        })
    }

    /// Replaces the settings of a group by what `change` makes of them. Waits for the disk.
    ///
    /// # Errors
    /// Nothing was changed then.
    pub(crate) fn alter_group_configs<E>(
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
    pub(crate) fn alter_client_metrics<E>(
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
        self.command(|writer| {
            let before = known(writer.catalog.image()).cloned().unwrap_or_default();
            let configs = change(&before).map_err(AlterConfigsError::Refused)?;
            if configs == before {
                return Ok(());
            }
            let changed = record(configs);
            self.store.commit(writer, vec![changed]).map_err(|error| AlterConfigsError::Storage(error.into()))
        })
    }

    /// Puts the settings stored with the metadata into effect, at start, and checks that all topics go with those of
    /// the file, which may have changed.
    pub(super) fn load_dynamic_configs(&self, image: &Image) -> Result<(), ConfigError> {
        let (all, own) = layers(image, self.store.node_id);
        self.tell_other_min_isr(&all);
        if !all.is_empty() || !own.is_empty() {
            let (config, dropped) = self.store.config.load().with_stored_dynamic(all, own);
            for error in dropped {
                tracing::warn!(%error, "ignoring a dynamic setting that is no longer valid");
            }
            self.store.config.store(Arc::new(config));
        }
        let config = self.store.config.load();
        image.topics().try_for_each(|topic| {
            let largest = TopicConfig::resolve(&topic.configs, &config).max_message_bytes;
            size_rule::check_topic(&topic.name, largest, &config)
        })
    }

    /// Says that the file's `min.insync.replicas` is not the one that holds: whoever changed it there expects it to.
    fn tell_other_min_isr(&self, all: &Configs) {
        let file = self.store.config.load().static_min_insync_replicas;
        if let (Some(file), Some(all)) = (file, all.get(MIN_ISR).filter(|all| all.trim().parse().ok() != file)) {
            tracing::warn!(
                "{MIN_ISR}={file} in this broker's configuration is overridden by the cluster-wide value {all}. To \
                 change that: kafka-configs.sh --entity-type brokers --entity-default --alter --add-config \
                 {MIN_ISR}={file}"
            );
        }
    }

    /// Holds what a change brings in against what stands in the file of each broker that it is for: this one's, and what the
    /// others told of theirs when they registered. A conflict that was there before keeps nobody from changing something else.
    fn check_change(&self, image: &Image, changed: Option<i32>, after: &Configs) -> Result<(), ConfigErrors> {
        let config = self.store.config.load();
        let cluster = &*image.cluster_configs;
        let faults = |id: i32, all: &Configs, own: &Configs| match image.brokers.get(&id) {
            _ if id == self.store.node_id => config.with_dynamic(all.clone(), own.clone()).map(drop),
            Some(known) => dynamic::check_other(&known.registration.settings, all, own),
            None => dynamic::check_for_any(all, own),
        };
        let known = image.brokers.keys().chain(image.broker_configs.keys()).copied();
        let concerned = known.chain([self.store.node_id]).chain(changed);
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
    let hint = if is_away {
        format!(" If it is permanently removed, run: jackdaw cluster unregister {id}")
    } else {
        String::new()
    };
    let named = |error: ConfigError| {
        let message = format!("Broker {id} cannot combine this change with its other settings: {error}{hint}");
        ConfigError::new(&error.key, error.value.as_deref(), message)
    };
    ConfigErrors(errors.into_iter().map(named).collect())
}

/// What was set at run time for all brokers, and what for this one beside it. Of `min.insync.replicas` the cluster's holds for
/// everybody: who is eligible is decided by it.
pub(super) fn layers(image: &Image, broker: i32) -> (Configs, Configs) {
    let mut all = Configs::clone(&image.cluster_configs);
    let mut own = own_configs(image, broker);
    if let Some(minimum) = default_min_isr::value(&all) {
        // Clients and the log get the number, and not its stored spelling.
        all.insert(MIN_ISR.to_owned(), minimum.to_string());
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
mod tests;
