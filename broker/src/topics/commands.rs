//! Commands that create, change and delete topics, and the general [`Topics::change`].

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use jackdaw_broker_core::config::{Config, TopicConfig};
use jackdaw_broker_core::controller::size_rule;
use jackdaw_broker_core::metadata::catalog::{
    AddPartitions, AddPartitionsError, Catalog, CheckConfigs, CreateTopic, CreateTopicError, PRODUCER_ID_BLOCK, Rules,
};
use jackdaw_broker_core::metadata::growth;
use jackdaw_broker_core::metadata::image::{Configs, Image, TopicImage};
use jackdaw_broker_core::metadata::placement::{Broker, State};
use jackdaw_broker_core::metadata::record::Record;
use uuid::Uuid;

use super::Topics;
use super::error::{AlterConfigsError, ChangeError, DeleteTopicError};
use super::metadata_store::Writer;
use super::registry::Topic;
use crate::partition::Flusher;

/// A topic that was created, or could be.
#[derive(Clone, Debug)]
pub struct CreatedTopic {
    pub image: Arc<TopicImage>,
    pub config: Arc<TopicConfig>,
}

impl Topics {
    /// Creates topics, each or none of its partitions; results are in the order of `commands`. With `validate_only`
    /// nothing changes. Waits for the disk.
    pub fn create(&self, commands: &[CreateTopic], validate_only: bool) -> Vec<Result<CreatedTopic, CreateTopicError>> {
        let mut writer = self.store.lock();
        let config = self.store.config.load_full();
        let catalog = &writer.catalog;
        let mut results =
            catalog.create_topics(commands, &self.rules(catalog.image(), &config, &check_with(&config, catalog)));
        let records: Vec<Record> = results.iter().flatten().cloned().collect();
        if validate_only && let Err(error) = growth::check(catalog.image(), &records, &config.memory) {
            fail_all(&mut results, CreateTopicError::Storage(ChangeError::from(error).into()));
        }
        if !validate_only && !records.is_empty() {
            if let Err(error) = self.check_room(&records) {
                fail_all(&mut results, CreateTopicError::Storage(error.into()));
            } else if let Err(error) = self.commit(&mut writer, &records) {
                fail_all(&mut results, CreateTopicError::Storage(error.into()));
            } else {
                self.take_back(&mut writer, &mut results);
            }
        }
        results.into_iter().map(|result| Ok(created(&result?, &config))).collect()
    }

    /// Refuses new partitions that only this broker would have while every log directory is full, before anything of them is
    /// written down.
    fn check_room(&self, records: &[Record]) -> Result<(), String> {
        let has_room = |flusher: &Arc<Flusher>| flusher.dir().is_online() && !flusher.dir().is_full();
        if !records.iter().any(|record| self.is_needed_for(record))
            || self.hosting.dirs.iter().any(has_room)
            || !self.hosting.dirs.iter().any(|flusher| flusher.dir().is_full())
        {
            return Ok(());
        }
        Err("every log directory is full or offline: free some disk space, then retry".to_owned())
    }

    /// Whether a new partition has no other replica than this broker's.
    fn is_needed_for(&self, record: &Record) -> bool {
        let (Record::TopicCreated { assignments, .. } | Record::PartitionsAdded { assignments, .. }) = record else {
            return false;
        };
        assignments.iter().any(|replicas| *replicas == [self.store.node_id])
    }

    /// Removes topics whose logs could not be made, and that no other broker has, so that the client may try again.
    fn take_back(&self, writer: &mut Writer<'_>, results: &mut [Result<Record, CreateTopicError>]) {
        let made: Vec<Record> = results.iter().flatten().cloned().collect();
        let mut failed = self.hosting.published.failed(&ids(&made));
        let is_only_here =
            |topic: &Arc<TopicImage>| topic.partitions.iter().all(|p| *p.replicas == [self.store.node_id]);
        failed.retain(|id, _| writer.catalog.image().topic_by_id(*id).is_some_and(is_only_here));
        if failed.is_empty() {
            return;
        }
        let records: Vec<Record> = failed.keys().map(|id| Record::TopicRemoved { id: *id }).collect();
        if let Err(error) = self.commit(writer, &records) {
            tracing::error!(%error, "cannot roll back a topic whose logs could not be created: its partitions are offline");
        }
        for result in results {
            if let Ok(Record::TopicCreated { id, .. }) = result
                && let Some(error) = failed.get(id)
            {
                *result = Err(CreateTopicError::Storage(error.clone().into()));
            }
        }
    }

    /// Creates topics that clients mentioned, with the broker's defaults; one that has come to be meanwhile is fine.
    pub fn auto_create(&self, topics: &[String]) -> Vec<Result<Arc<Topic>, CreateTopicError>> {
        let commands: Vec<_> = topics.iter().map(|name| CreateTopic::with_defaults(name)).collect();
        let results = self.create(&commands, false);
        let registry = self.hosting.registry.load();
        let topic = |(result, name): (Result<_, CreateTopicError>, &String)| match (result, registry.topic(name)) {
            (Ok(_) | Err(CreateTopicError::AlreadyExists { .. }), Some(topic)) => Ok(topic.clone()),
            (Ok(_), None) => Err(CreateTopicError::Storage(
                format!("topic {name} was deleted immediately after its creation").into(),
            )),
            (Err(error), _) => Err(error),
        };
        results.into_iter().zip(topics).map(topic).collect()
    }

    /// Adds partitions; results are in the order of `commands`. Waits for the disk.
    pub fn add_partitions(
        &self,
        commands: &[AddPartitions],
        validate_only: bool,
    ) -> Vec<Result<(), AddPartitionsError>> {
        let mut writer = self.store.lock();
        let config = self.store.config.load_full();
        let catalog = &writer.catalog;
        let mut results =
            catalog.add_partitions(commands, &self.rules(catalog.image(), &config, &check_with(&config, catalog)));
        let records: Vec<Record> = results.iter().flatten().cloned().collect();
        if validate_only && let Err(error) = growth::check(catalog.image(), &records, &config.memory) {
            fail_all(&mut results, AddPartitionsError::Storage(ChangeError::from(error).into()));
        }
        if !validate_only && !records.is_empty() {
            if let Err(error) = self.check_room(&records) {
                fail_all(&mut results, AddPartitionsError::Storage(error.into()));
            } else if let Err(error) = self.commit(&mut writer, &records) {
                fail_all(&mut results, AddPartitionsError::Storage(error.into()));
            } else {
                let failed = self.hosting.published.failed(&ids(&records));
                for result in &mut results {
                    if let Ok(record) = &*result
                        && let Record::PartitionsAdded { id, .. } = record
                        && self.is_needed_for(record)
                        && let Some(error) = failed.get(id)
                    {
                        *result = Err(AddPartitionsError::Storage(error.clone().into()));
                    }
                }
            }
        }
        results.into_iter().map(|result| result.map(|_| ())).collect()
    }

    /// Deletes topics with all they hold. Readers in flight finish. Waits for the disk.
    pub fn delete(&self, topics: &[Uuid]) -> Vec<Result<(), DeleteTopicError>> {
        let mut writer = self.store.lock();
        let known = |id: &Uuid| writer.catalog.image().topic_by_id(*id).is_some();
        let mut results: Vec<Result<Record, DeleteTopicError>> = Vec::with_capacity(topics.len());
        let mut seen = HashSet::with_capacity(topics.len());
        for id in topics {
            results.push(if known(id) && seen.insert(*id) {
                Ok(Record::TopicRemoved { id: *id })
            } else {
                Err(DeleteTopicError::UnknownTopicId)
            });
        }
        let records: Vec<Record> = results.iter().flatten().cloned().collect();
        if !records.is_empty()
            && let Err(error) = self.commit(&mut writer, &records)
        {
            fail_all(&mut results, DeleteTopicError::Storage(error.into()));
        }
        results.into_iter().map(|result| result.map(|_| ())).collect()
    }

    /// Replaces a topic's overrides by what `change` makes of them; running partitions follow at once. `change` runs
    /// while no other command does, so that nobody's change is lost. Waits for the disk.
    pub fn alter_topic_configs<E>(
        &self,
        topic: &str,
        change: impl FnOnce(&Configs) -> Result<Configs, E>,
    ) -> Result<(), AlterConfigsError<E>> {
        let mut writer = self.store.lock();
        let topic = writer.catalog.image().topic(topic).cloned().ok_or(AlterConfigsError::UnknownTopic)?;
        let configs = change(&topic.configs).map_err(AlterConfigsError::Refused)?;
        if configs == topic.configs {
            return Ok(());
        }
        self.commit(&mut writer, &[Record::TopicConfigsChanged { id: topic.id, configs }])
            .map_err(|error| AlterConfigsError::Storage(error.into()))
    }

    /// Changes the metadata as the active controller: `decide` sees the state as of now and gives the records of the
    /// change, with an answer for the caller. Commands take turns, so the state is still this when the records are
    /// applied. When it returns, the change is durable and published here. With no records nothing happens.
    ///
    /// # Errors
    /// Nothing was changed then, or, after [`ChangeError::Storage`] and [`ChangeError::GivesWay`], nobody knows.
    pub fn change<T>(&self, decide: impl FnOnce(&Catalog) -> (Vec<Record>, T)) -> Result<T, ChangeError> {
        let mut writer = self.store.lock();
        writer.catalog = self.store.quorum.active_catalog()?;
        let (records, answer) = decide(&writer.catalog);
        if !records.is_empty() {
            self.commit(&mut writer, &records)?;
        }
        Ok(answer)
    }

    /// Producer ids that no producer has or had, and that are this broker's from now on.
    ///
    /// # Errors
    /// This node is not the active controller, or the metadata cannot be stored.
    pub fn allocate_producer_ids(&self) -> Result<Range<i64>, ChangeError> {
        self.change(|catalog| {
            let (record, first) = catalog.allocate_producer_ids(self.store.node_id);
            (vec![record], first..first + PRODUCER_ID_BLOCK)
        })
    }

    /// The first of [`Topics::allocate_producer_ids`], for programs that take one at a time.
    pub fn next_producer_id(&self) -> Result<i64, ChangeError> {
        Ok(self.allocate_producer_ids()?.start)
    }

    fn rules<'a>(&'a self, image: &'a Image, config: &Config, check_configs: &'a CheckConfigs<'a>) -> Rules<'a> {
        let mut brokers = jackdaw_broker_core::metadata::placement::brokers(image);
        if brokers.is_empty() {
            brokers.push(Broker { id: self.store.node_id, rack: None, state: State::Active });
        }
        // A broker whose directories are all cordoned takes no new partition (KIP-1066). Of itself this one knows at once.
        let is_cordoned = |id: i32| match id == self.store.node_id {
            true => self.is_all_cordoned(),
            false => image.brokers.get(&id).is_some_and(|known| known.cordoned),
        };
        brokers.retain(|broker| !is_cordoned(broker.id));
        Rules {
            brokers,
            default_partitions: config.num_partitions,
            default_replication_factor: config.default_replication_factor,
            check_configs,
            new_id: &new_topic_id,
        }
    }

    /// Commits records, and waits until they are published or this node shuts down.
    pub(super) fn commit(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        self.store.commit(writer, records).map(|version| self.hosting.published.wait_for(version))
    }
}

fn created(record: &Record, config: &Config) -> CreatedTopic {
    let mut preview = Catalog::default();
    let applied = preview.apply(record);
    let image = match record {
        Record::TopicCreated { id, .. } if applied.is_ok() => preview.image().topic_by_id(*id).cloned(),
        _ => None,
    };
    let image = image.expect("creating a topic produces a topic record");
    let config = Arc::new(TopicConfig::resolve(&image.configs, config));
    CreatedTopic { image, config }
}

fn ids(records: &[Record]) -> Vec<Uuid> {
    let id = |record: &Record| match record {
        Record::TopicCreated { id, .. }
        | Record::PartitionsAdded { id, .. }
        | Record::TopicRemoved { id }
        | Record::LeaderEpochsRaised { id, .. }
        | Record::PartitionChanged { id, .. }
        | Record::TopicConfigsChanged { id, .. } => Some(*id),
        Record::BrokerConfigsChanged { .. }
        | Record::GroupConfigsChanged { .. }
        | Record::ClientMetricsChanged { .. }
        | Record::ProducerIdsAllocated { .. }
        | Record::FeatureLevelChanged { .. }
        | Record::BrokerStarted { .. }
        | Record::BrokerRegistered { .. }
        | Record::BrokerFenced { .. }
        | Record::BrokerUnfenced { .. }
        | Record::BrokerInControlledShutdown { .. }
        | Record::BrokerCordoned { .. }
        | Record::BrokerUnregistered { .. }
        | Record::AccessChanged { .. }
        | Record::LogDirsChanged { .. } => None,
    };
    records.iter().filter_map(id).collect()
}

fn fail_all<T, E: Clone>(results: &mut [Result<T, E>], error: E) {
    for result in results.iter_mut().filter(|result| result.is_ok()) {
        *result = Err(error.clone());
    }
}

/// Checks the settings of a topic about to be made.
fn check_with<'a>(config: &'a Config, catalog: &'a Catalog) -> impl Fn(&str, &Configs) -> Result<(), String> + 'a {
    move |topic, configs| {
        jackdaw_broker_core::config::topic::validate_all(topic, configs, config).map_err(|error| error.to_string())?;
        size_rule::check_topic(catalog.image(), topic, configs).map_err(|conflict| conflict.to_string())
    }
}

/// A random id as Kafka makes them: not one of the first hundred, which are reserved, and not one whose text begins
/// with a dash, which command lines take for an option.
pub(super) fn new_topic_id() -> Uuid {
    const DASH_IN_BASE64: u8 = 62;
    loop {
        let id = Uuid::new_v4();
        if id.as_u128() > 100 && id.as_bytes()[0] >> 2 != DASH_IN_BASE64 {
            return id;
        }
    }
}
