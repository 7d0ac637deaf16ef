//! Topics, their partitions and configs, and the replicas hosted on this broker.
//!
//! Reading order: `quorum` (this node's role in the metadata quorum), `publish` (applies committed metadata),
//! `registry` (open partitions), `hosting` (opens them), `log_dirs` (log directories at startup), `dynamic` (broker and
//! group settings), `store` (the metadata log of earlier releases), `command_lock` (serializes commands). This file
//! connects them: a command becomes records ([`jackdaw_broker_core::metadata`]), the quorum commits them, every node
//! applies them, and logs are created or deleted to match.

mod command_lock;
mod dynamic;
mod error;
mod hosting;
mod known_dirs;
pub(crate) mod log_dirs;
mod moves;
mod placement;
mod publish;
pub(crate) mod quorum;
pub mod registry;
pub mod seed;
pub mod store;

#[doc(hidden)]
pub use crate::compat::topics::*;

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, TopicConfig};
use jackdaw_broker_core::controller::size_rule;
use jackdaw_broker_core::metadata::catalog::{
    AddPartitions, AddPartitionsError, Catalog, CheckConfigs, CreateTopic, CreateTopicError, PRODUCER_ID_BLOCK, Rules,
};
use jackdaw_broker_core::metadata::image::{Configs, Image, TopicImage};
use jackdaw_broker_core::metadata::placement::{Broker, State};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{growth, record_versions};
use jackdaw_security::acl::Acl;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::partition::{Flusher, Partition, View};
use crate::topics::log_dirs::FailedDir;
use command_lock::{Turn, Turns};
pub use dynamic::AlterBrokerConfigsError;
pub use error::{AlterConfigsError, ChangeError, DeleteTopicError};
use hosting::FoundLogs;
use moves::Moves;
pub(crate) use moves::absolute;
pub use moves::{FutureReplica, MoveError};
pub use publish::Listener;
use publish::Published;
pub use quorum::MetadataQuorum;
pub use registry::{FindError, Registry, Topic};
/// Why the metadata cannot be read at start.
pub use store::MetadataError as OpenError;
pub use store::MetadataError;
use store::Store;

/// The level of `metadata.version` that a fresh data directory is formatted with: that of Kafka 4.1 (4.1-IV1).
const METADATA_VERSION_LEVEL: i16 = 27;

/// Records of an earlier release that are proposed together.
const TAKEN_OVER_AT_ONCE: usize = 1000;

/// All topics of this broker. Readers take an immutable [`Registry`]; commands take turns.
pub struct Topics {
    node_id: i32,
    clock: Arc<Clock>,
    config: Arc<ArcSwap<Config>>,
    /// One log directory each.
    dirs: Vec<Arc<Flusher>>,
    /// Those that could not be opened.
    failed_dirs: Vec<FailedDir>,
    moves: Moves,
    quorum: Arc<MetadataQuorum>,
    /// Commands take turns.
    turns: Turns,
    /// Held while what is hosted here changes.
    hosting: Mutex<()>,
    /// Whether logs are hosted yet: only when the node knows what the cluster knows.
    hosts: AtomicBool,
    published: Published,
    publisher: Mutex<Option<JoinHandle<()>>>,
    registry: ArcSwap<Registry>,
    view: Arc<View>,
    /// Partitions may be in log directories that are not here.
    has_offline: AtomicBool,
}

/// Whose turn it is to change the metadata, and the state on which it decides.
struct Writer<'a> {
    catalog: Arc<Catalog>,
    _turn: Turn<'a>,
}

/// A topic that was created, or could be.
#[derive(Clone, Debug)]
pub struct CreatedTopic {
    pub image: Arc<TopicImage>,
    pub config: Arc<TopicConfig>,
}

impl Topics {
    /// Follows what the quorum agrees on. Logs are opened by [`host`](Topics::host).
    ///
    /// # Errors
    /// The system refuses a thread.
    pub fn open(
        quorum: Arc<MetadataQuorum>,
        dirs: Vec<Arc<Flusher>>,
        failed_dirs: Vec<FailedDir>,
        config: Arc<ArcSwap<Config>>,
        clock: Arc<Clock>,
    ) -> Result<Arc<Topics>, OpenError> {
        let (node_id, view) = (config.load().node_id, View::new(&config.load(), clock.clone()));
        let topics = Arc::new(Topics {
            node_id,
            view,
            clock,
            config,
            dirs,
            failed_dirs,
            moves: Moves::default(),
            quorum,
            turns: Turns::default(),
            hosting: Mutex::default(),
            hosts: AtomicBool::new(false),
            published: Published::default(),
            publisher: Mutex::default(),
            registry: ArcSwap::default(),
            has_offline: AtomicBool::new(false),
        });
        let (weak, news) = (Arc::downgrade(&topics), topics.quorum.news().clone());
        let publisher = std::thread::Builder::new().name("publisher".to_owned());
        let publisher = publisher.spawn(move || publish::run(&weak, &news)).map_err(MetadataError::Thread)?;
        *topics.publisher.lock() = Some(publisher);
        Ok(topics)
    }

    /// Opens what this broker hosts, and sets aside what no topic accounts for: to be called when the node knows what the
    /// cluster knows. `earlier` is the metadata log of an earlier release, which a node alone takes over.
    ///
    /// # Errors
    /// The metadata cannot be read or written. A partition that cannot be opened is offline, and no error.
    pub fn host(&self, earlier: Option<&Store>) -> Result<(), MetadataError> {
        self.quorum.wait_alone()?;
        if let Some(earlier) = earlier.filter(|_| self.quorum.is_alone()) {
            self.take_over_log(earlier)?;
        }
        self.quorum.set_importing(false);
        self.load_dynamic_configs(self.quorum.catalog().image())?;
        let mut found = FoundLogs::scan(&self.dirs);
        if self.quorum.is_alone() {
            self.begin_alone(&found)?;
        }
        self.publish(&mut found, true);
        self.note_offline(&found);
        Ok(())
    }

    /// The records of an earlier release become the first that the quorum agrees on.
    fn take_over_log(&self, earlier: &Store) -> Result<(), MetadataError> {
        let mut writer = self.turn();
        let records = earlier.left_for(writer.catalog.image())?;
        let count = records.len();
        for records in records.chunks(TAKEN_OVER_AT_ONCE) {
            self.commit_unlimited(&mut writer, records).map_err(in_store)?;
        }
        if count > 0 {
            tracing::info!(
                records = count,
                "migrated the metadata log of an earlier release; the old log is no longer written"
            );
        }
        Ok(())
    }

    fn begin_alone(&self, found: &FoundLogs) -> Result<(), MetadataError> {
        let mut writer = self.turn();
        let image = writer.catalog.image();
        if image.version == 0 && !found.is_empty() {
            let adopted = found.adopted(self.node_id);
            tracing::warn!(
                topics = adopted.len(),
                "no metadata found: recovering the topics from the log directories, with default configs"
            );
            return self.commit_unlimited(&mut writer, &adopted).map_err(in_store);
        }
        Ok(())
    }

    /// This node's part in the metadata quorum.
    pub fn quorum(&self) -> &Arc<MetadataQuorum> {
        &self.quorum
    }

    /// Ends this node's part in the metadata quorum, and the publication of changes. One that makes or deletes logs just then
    /// comes to its end first: the log directories may be closed afterwards.
    pub fn stop(&self) {
        self.published.close();
        self.quorum.stop();
        let publisher = self.publisher.lock().take();
        if let Some(publisher) = publisher {
            // Had it panicked, the panic hook has told.
            let _ = publisher.join();
        }
    }

    /// What partitions see of the cluster.
    pub fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// The metadata as of now.
    pub fn image(&self) -> Arc<Image> {
        self.registry.load().image.clone()
    }

    /// Whether these are the access rules as of now.
    pub fn has_acls(&self, acls: &Arc<BTreeMap<Uuid, Acl>>) -> bool {
        Arc::ptr_eq(&self.registry.load().image.access.acls, acls)
    }

    /// Everything hosted as of now.
    pub fn registry(&self) -> Arc<Registry> {
        self.registry.load_full()
    }

    /// The same for a short look, without a count of references that all cores write to.
    pub fn glance(&self) -> Guard<Arc<Registry>> {
        self.registry.load()
    }

    /// The topic of that name.
    pub fn topic(&self, name: &str) -> Option<Arc<Topic>> {
        self.registry.load().topic(name).cloned()
    }

    /// The topic of that id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<Arc<Topic>> {
        self.registry.load().topic_by_id(id).cloned()
    }

    /// The partition, if it exists and is online.
    pub fn partition(&self, topic: &str, index: i32) -> Option<Arc<Partition>> {
        self.find(topic, index).ok()
    }

    /// The partition of a topic named by id, if it exists and is online.
    pub fn partition_by_id(&self, id: Uuid, index: i32) -> Option<Arc<Partition>> {
        self.registry.load().topic_by_id(id)?.partition(index).ok().cloned()
    }

    /// The partition, or why there is none.
    pub fn find(&self, topic: &str, index: i32) -> Result<Arc<Partition>, FindError> {
        self.registry.load().topic(topic).ok_or(FindError::UnknownTopic)?.partition(index).cloned()
    }

    /// Log directories that could not be opened.
    pub fn failed_dirs(&self) -> &[FailedDir] {
        &self.failed_dirs
    }

    /// The log directories that could be opened.
    pub fn dirs(&self) -> &[Arc<Flusher>] {
        &self.dirs
    }

    /// The partitions in the `dir`-th log directory.
    pub fn partitions_in(&self, dir: usize) -> Vec<Arc<Partition>> {
        let registry = self.registry.load();
        let hosted = registry.topics().flat_map(|topic| topic.hosted.iter().flatten());
        hosted.filter(|partition| Arc::ptr_eq(&partition.flusher(), &self.dirs[dir])).cloned().collect()
    }

    /// Whether any log directory is online.
    pub fn takes_writes(&self) -> bool {
        self.dirs.iter().any(|flusher| flusher.dir().is_online())
    }

    /// Creates topics, each or none of its partitions; results are in the order of `commands`. With `validate_only`
    /// nothing changes. Waits for the disk.
    pub fn create(&self, commands: &[CreateTopic], validate_only: bool) -> Vec<Result<CreatedTopic, CreateTopicError>> {
        let mut writer = self.turn();
        let config = self.config.load_full();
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
            || self.dirs.iter().any(has_room)
            || !self.dirs.iter().any(|flusher| flusher.dir().is_full())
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
        assignments.iter().any(|replicas| *replicas == [self.node_id])
    }

    /// Removes topics whose logs could not be made, and that no other broker has, so that the client may try again.
    fn take_back(&self, writer: &mut Writer<'_>, results: &mut [Result<Record, CreateTopicError>]) {
        let made: Vec<Record> = results.iter().flatten().cloned().collect();
        let mut failed = self.published.failed(&ids(&made));
        let is_only_here = |topic: &Arc<TopicImage>| topic.partitions.iter().all(|p| *p.replicas == [self.node_id]);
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
        let registry = self.registry.load();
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
        let mut writer = self.turn();
        let config = self.config.load_full();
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
                let failed = self.published.failed(&ids(&records));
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
        let mut writer = self.turn();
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
        let mut writer = self.turn();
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
        let mut writer = self.turn();
        writer.catalog = self.quorum.active_catalog()?;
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
            let (record, first) = catalog.allocate_producer_ids(self.node_id);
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
            brokers.push(Broker { id: self.node_id, rack: None, state: State::Active });
        }
        // A broker whose directories are all cordoned takes no new partition (KIP-1066). Of itself this one knows at once.
        let is_cordoned = |id: i32| match id == self.node_id {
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

    /// The next change is the caller's.
    fn turn(&self) -> Writer<'_> {
        let turn = self.turns.wait(self.clock.monotonic());
        Writer { catalog: self.quorum.catalog(), _turn: turn }
    }

    /// When the oldest command came, by the monotonic clock, that has not had its turn or is being carried out.
    pub(crate) fn oldest_command(&self) -> Option<Duration> {
        self.turns.oldest()
    }

    /// Has the quorum agree on records that were decided on the writer's state. Afterwards they are durable, applied, and
    /// published here, unless this node stops.
    fn commit(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        // The response to CreateDelegationToken has no field for the reason.
        static LOG: LogThrottle = LogThrottle::new();
        if self.quorum.is_importing() {
            return Err(ChangeError::NotController { leader: None });
        }
        growth::check(writer.catalog.image(), records, &self.config.load().memory).inspect_err(|error| {
            if LOG.is_due(self.clock.coarse_ms()) {
                tracing::warn!(%error, "rejected a metadata change");
            }
        })?;
        self.commit_unlimited(writer, records)
    }

    /// Like [`Topics::commit`], for state that is already on disk and must load even above the limits.
    fn commit_unlimited(&self, writer: &mut Writer<'_>, records: &[Record]) -> Result<(), ChangeError> {
        let image = writer.catalog.image();
        record_versions::check(image, records, self.node_id, || self.quorum.voters_read())?;
        let base = image.version;
        let format = (base == 0).then(format_record);
        let has_format = records.iter().any(|record| matches!(record, Record::FeatureLevelChanged { .. }));
        let records: Vec<Record> = format.filter(|_| !has_format).into_iter().chain(records.iter().cloned()).collect();
        // Whoever keeps the state makes the change copy all of it.
        writer.catalog = Arc::default();
        let proposed = jackdaw_broker_core::metadata::machine::by_command(&records)
            .try_fold(base, |base, records| self.quorum.propose(base, records));
        // Of a node that stops meanwhile nobody reads any more what it would publish: the change stands all the same.
        let outcome = proposed.map(|version| self.published.wait_for(version));
        writer.catalog = self.quorum.catalog();
        outcome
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

fn in_store(error: ChangeError) -> MetadataError {
    match error {
        ChangeError::Storage(error) => error,
        error => MetadataError::Refused(error.to_string()),
    }
}

/// The first record of all.
fn format_record() -> Record {
    Record::FeatureLevelChanged { name: "metadata.version".into(), level: METADATA_VERSION_LEVEL }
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
fn new_topic_id() -> Uuid {
    const DASH_IN_BASE64: u8 = 62;
    loop {
        let id = Uuid::new_v4();
        if id.as_u128() > 100 && id.as_bytes()[0] >> 2 != DASH_IN_BASE64 {
            return id;
        }
    }
}

#[cfg(test)]
mod tests;
