//! Commands that create, change and delete topics, and the general [`Topics::change`].
//!
//! Each releases the command lock once its records are applied. It then waits for their publication and for the logs that
//! it creates or deletes on this broker, each with a timeout.

use std::borrow::Cow;
use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use jackdaw_broker_core::config::{Config, TopicConfig, internal_topics};
use jackdaw_broker_core::controller::deleted_topics::{self, BestCopies, DeletedTopicError};
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_broker_core::controller::{default_replication, size_rule};
use jackdaw_broker_core::metadata::catalog::{
    AddPartitions, AddPartitionsError, Catalog, CheckConfigs, CreateTopic, CreateTopicError, PRODUCER_ID_BLOCK, Rules,
};
use jackdaw_broker_core::metadata::eligibility::initial_elrs;
use jackdaw_broker_core::metadata::image::{Configs, Image, TopicImage};
use jackdaw_broker_core::metadata::placement::{Broker, State};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{NotChanged, growth};
use uuid::Uuid;

use super::Topics;
use super::error::{ChangeError, DeleteTopicError};
use super::metadata_store::Writer;
use super::registry::Topic;
use crate::partition::DirHandle;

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
        let commands = &*with_required_configs(commands);
        let writer = self.store.join();
        let (config, catalog) = (self.store.config.load_full(), &writer.catalog);
        let mut results =
            catalog.create_topics(commands, &self.rules(catalog.image(), &config, &check_with(&config, catalog)));
        self.commit_results(writer, &mut results, validate_only);
        if !validate_only {
            // Also for a topic that exists already: another client may have created it a moment ago.
            self.wait_for_logs_of(commands.iter().map(|command| command.name.as_str()));
            self.roll_back_failed(&mut results);
        }
        results.into_iter().map(|result| Ok(created(&result?, &config))).collect()
    }

    /// Commits the records among `results`, or only checks them, and waits for their publication. Fails the results that did not
    /// take effect.
    fn commit_results<E: From<NotChanged>>(
        &self,
        writer: Writer<'_>,
        results: &mut [Result<Record, E>],
        validate_only: bool,
    ) {
        let mut records: Vec<Record> = results.iter().flatten().cloned().collect();
        let elrs = records.iter().flat_map(|record| initial_elrs(writer.catalog.image(), record));
        // More could exceed the size of a command.
        let elrs = Vec::from_iter(elrs.take(REPORTED_AT_ONCE));
        records.extend(elrs);
        let checked = if validate_only {
            let checked = growth::check(writer.catalog.image(), &records, &self.store.config.load().memory);
            checked.map_err(|error| ChangeError::from(error).into())
        } else {
            self.check_room(&records).map_err(NotChanged::from)
        };
        let to_commit = if checked.is_ok() && !validate_only { records } else { Vec::new() };
        // After an outer error, even a rejection may be based on a change that was not committed.
        let (error, fails_all) = match self.store.finish(writer, to_commit) {
            Ok(own) => (checked.and(own.map_err(NotChanged::from)).err(), false),
            Err(error) => (Some(error.into()), true),
        };
        if let Some(error) = error {
            results.iter_mut().filter(|it| fails_all || it.is_ok()).for_each(|it| *it = Err(error.clone().into()));
        }
        self.wait_published_for_request();
    }

    /// Refuses new partitions that only this broker would have while every log directory is full, before anything of them is
    /// written down.
    fn check_room(&self, records: &[Record]) -> Result<(), String> {
        let has_room = |handle: &Arc<DirHandle>| handle.dir().is_online() && !handle.dir().is_full();
        if !records.iter().any(|record| self.is_needed_for(record))
            || self.hosting.dirs.iter().any(has_room)
            || !self.hosting.dirs.iter().any(|handle| handle.dir().is_full())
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

    /// Fails the new topics whose logs could not be created and that no other broker has, and removes them, so that the
    /// client can retry. A topic stays if another client has produced to one of its partitions meanwhile.
    fn roll_back_failed(&self, results: &mut [Result<Record, CreateTopicError>]) {
        let is_only_here = |topic: &TopicImage| topic.partitions.iter().all(|p| *p.replicas == [self.store.node_id]);
        let mut failed = Vec::new();
        for result in results {
            if let Ok(Record::TopicCreated { id, .. }) = result
                && let Some(topic) = self.topic_by_id(*id)
                && let Some((_, error)) = topic.replicas.errors().next_back()
                && is_only_here(&topic.image)
            {
                failed.push(topic.id());
                *result = Err(CreateTopicError::Storage(error.to_string().into()));
            }
        }
        if failed.is_empty() {
            return;
        }
        let is_empty = |topic: Arc<Topic>| topic.partitions().all(|partition| partition.log().log_end_offset() == 0);
        let removed = self.change(|catalog| {
            failed.retain(|id| {
                catalog.image().topic_by_id(*id).is_some_and(|topic| is_only_here(topic))
                    && self.topic_by_id(*id).is_some_and(is_empty)
            });
            (failed.iter().map(|id| Record::TopicRemoved { id: *id }).collect(), ())
        });
        if let Err(error) = removed {
            tracing::error!(%error, "cannot roll back a topic whose logs could not be created: its partitions are offline");
        }
    }

    /// Creates topics that clients mentioned, with the broker's defaults; one that has come to be meanwhile is fine.
    pub(crate) fn auto_create(&self, topics: &[String]) -> Vec<Result<Arc<Topic>, CreateTopicError>> {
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
        let writer = self.store.join();
        let (config, catalog) = (self.store.config.load_full(), &writer.catalog);
        let mut results =
            catalog.add_partitions(commands, &self.rules(catalog.image(), &config, &check_with(&config, catalog)));
        self.commit_results(writer, &mut results, validate_only);
        if !validate_only {
            self.wait_for_logs_of(commands.iter().map(|command| command.topic.as_str()));
            for (result, command) in results.iter_mut().zip(commands) {
                let count = usize::try_from(command.count).unwrap_or(0);
                if let Ok(record) = &*result
                    && let Record::PartitionsAdded { id, assignments } = record
                    && self.is_needed_for(record)
                    && let Some(topic) = self.topic_by_id(*id)
                    && let added = (count.saturating_sub(assignments.len())..count)
                    && let Some((_, error)) = topic.replicas.errors().rfind(|(index, _)| added.contains(index))
                {
                    *result = Err(AddPartitionsError::Storage(error.to_string().into()));
                }
            }
        }
        results.into_iter().map(|result| result.map(|_| ())).collect()
    }

    /// Deletes topics with all they hold. Readers in flight finish. Waits for the disk.
    pub fn delete(&self, topics: &[Uuid]) -> Vec<Result<(), DeleteTopicError>> {
        let (writer, mut seen) = (self.store.join(), HashSet::with_capacity(topics.len()));
        let (image, config, now_ms) =
            (writer.catalog.image(), self.store.config.load_full(), self.store.clock.now_ms());
        let removal = |id: &Uuid| {
            let topic = image.topic_by_id(*id).filter(|_| seen.insert(*id)).ok_or(DeleteTopicError::UnknownTopicId)?;
            Ok(deleted_topics::deletion(image, &config, topic, now_ms))
        };
        let mut results: Vec<_> = topics.iter().map(removal).collect();
        self.commit_results(writer, &mut results, false);
        self.wait_for_logs(topics);
        results.into_iter().map(|result| result.map(|_| ())).collect()
    }

    /// Brings a deleted topic back as `name`.
    pub(crate) fn undelete(
        &self,
        id: Uuid,
        name: &str,
        best: &[BestCopies],
        validate_only: bool,
    ) -> Result<(), DeletedTopicError> {
        let config = self.store.config.load_full();
        self.alter_deleted(validate_only, |it| deleted_topics::undeletion(it, id, name, best, &check_with(&config, it)))
    }

    /// Forgets a deleted topic, so that its records are erased.
    pub(crate) fn purge(&self, id: Uuid, validate_only: bool) -> Result<(), DeletedTopicError> {
        self.alter_deleted(validate_only, |catalog| deleted_topics::purge(catalog.image(), id))
    }

    fn alter_deleted(
        &self,
        validate_only: bool,
        decide: impl FnOnce(&Catalog) -> Result<Record, DeletedTopicError>,
    ) -> Result<(), DeletedTopicError> {
        let writer = self.store.join();
        let mut result = decide(&writer.catalog);
        self.commit_results(writer, std::slice::from_mut(&mut result), validate_only);
        result.map(drop)
    }

    /// Changes the metadata as the active controller: `decide` sees the current state and returns the records of the
    /// change, with a result for the caller. Changes are decided one at a time, so the records are applied to that state, which
    /// may include changes that are not committed yet: `decide` must keep nothing of it outside its result. When
    /// this returns, the change is durable and published here, and its logs are created or deleted; a disk that hangs is
    /// awaited only until a timeout. With no records nothing happens.
    ///
    /// # Errors
    /// Nothing was changed then. After [`ChangeError::Storage`] and [`ChangeError::GivesWay`], the outcome is unknown.
    pub fn change<T>(&self, decide: impl FnOnce(&Catalog) -> (Vec<Record>, T)) -> Result<T, ChangeError> {
        let node = self.store.node_id;
        let (result, topics, registers_here) = self.store.change(|catalog| {
            let (records, result) = decide(catalog);
            let topics: Vec<Uuid> =
                records.iter().filter_map(|record| topic_with_other_logs(catalog.image(), record, node)).collect();
            let registers_here = records
                .iter()
                .any(|record| matches!(record, Record::BrokerRegistered { broker, .. } if *broker == node));
            (records, (result, topics, registers_here))
        })?;
        let timeout = Some(self.hosting.request_timeout());
        self.hosting.wait_published(timeout);
        if registers_here {
            // The logs of a replaced disk are recreated once the previous broker epoch has ended.
            self.hosting.published.wait_for_all_logs(timeout);
        }
        self.wait_for_logs(&topics);
        Ok(result)
    }

    /// Producer ids that no producer has or had, and that are this broker's from now on.
    ///
    /// # Errors
    /// This node is not the active controller, or the metadata cannot be stored.
    pub(crate) fn allocate_producer_ids(&self) -> Result<Range<i64>, ChangeError> {
        self.store.change(|catalog| {
            let (record, first) = catalog.allocate_producer_ids(self.store.node_id);
            (vec![record], first..first + PRODUCER_ID_BLOCK)
        })
    }

    pub(super) fn rules<'a>(
        &'a self,
        image: &'a Image,
        config: &Config,
        check_configs: &'a CheckConfigs<'a>,
    ) -> Rules<'a> {
        let brokers = self.uncordoned_brokers(image);
        let replication = default_replication::of_new_topics(image, config, brokers.len());
        Rules {
            brokers,
            default_partitions: config.num_partitions,
            default_replication_factor: replication.factor,
            has_default_min_isr: replication.has_min_isr,
            check_configs,
            new_id: &new_topic_id,
        }
    }

    /// The replication factor that this node, as the controller, would give a topic that is created without one.
    pub(crate) fn default_replication_factor(&self, image: &Image, config: &Config) -> i16 {
        default_replication::of_new_topics(image, config, self.uncordoned_brokers(image).len()).factor
    }

    /// The brokers that may get replicas of new partitions.
    fn uncordoned_brokers<'a>(&self, image: &'a Image) -> Vec<Broker<'a>> {
        let mut brokers = jackdaw_broker_core::metadata::placement::brokers(image);
        if brokers.is_empty() {
            brokers.push(Broker { id: self.store.node_id, rack: None, state: State::Active });
        }
        // A broker whose directories are all cordoned takes no new partition (KIP-1066). Of itself this one knows at once.
        let is_cordoned = |id: i32| match id == self.store.node_id {
            true => self.is_all_cordoned(),
            false => jackdaw_broker_core::metadata::placement::is_cordoned(image, id),
        };
        brokers.retain(|broker| !is_cordoned(broker.id));
        brokers
    }

    /// Calls `run` under the command lock, releases the lock, and waits until the state that `run` left is published.
    pub(super) fn command<T>(&self, run: impl FnOnce(&mut Writer<'_>) -> T) -> T {
        let mut writer = self.store.lock();
        let result = run(&mut writer);
        drop(writer);
        self.wait_published_for_request();
        result
    }

    /// Waits until the applied state is published, for at most the request timeout.
    pub(crate) fn wait_published_for_request(&self) {
        self.hosting.wait_published(Some(self.hosting.request_timeout()));
    }

    fn wait_for_logs(&self, topics: &[Uuid]) {
        self.hosting.published.wait_for_logs(topics, Some(self.hosting.request_timeout()));
    }

    fn wait_for_logs_of<'a>(&self, names: impl Iterator<Item = &'a str>) {
        let topics: Vec<Uuid> = names.filter_map(|name| Some(self.topic(name)?.id())).collect();
        self.wait_for_logs(&topics);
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

/// The topic in which the record may add or remove a replica of `node`.
fn topic_with_other_logs(image: &Image, record: &Record, node: i32) -> Option<Uuid> {
    match record {
        Record::TopicCreated { id, .. } | Record::PartitionsAdded { id, .. } | Record::TopicRemoved { id } => Some(*id),
        Record::PartitionChanged { id, partition, state } => {
            let before = image.topic_by_id(*id)?.partitions.get(usize::try_from(*partition).ok()?)?;
            (before.replicas.contains(&node) != state.replicas.contains(&node)).then_some(*id)
        }
        _ => None,
    }
}

/// Adds the configs that an internal topic needs, where its creator has omitted them.
fn with_required_configs(commands: &[CreateTopic]) -> Cow<'_, [CreateTopic]> {
    let mut completed = Cow::Borrowed(commands);
    for (index, command) in commands.iter().enumerate() {
        for (name, value) in internal_topics::required(&command.name) {
            if command.configs.iter().all(|(given, _)| given != name) {
                completed.to_mut()[index].configs.push(((*name).to_owned(), Some((*value).to_owned())));
            }
        }
    }
    completed
}

/// Checks the settings of a topic about to be made.
pub(super) fn check_with<'a>(
    config: &'a Config,
    catalog: &'a Catalog,
) -> impl Fn(&str, &Configs) -> Result<(), String> + 'a {
    move |topic, configs| {
        jackdaw_broker_core::config::topic::validate_all(topic, configs, config).map_err(|error| error.to_string())?;
        internal_topics::check_topic(topic, &Configs::new(), configs).map_err(|error| error.to_string())?;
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
