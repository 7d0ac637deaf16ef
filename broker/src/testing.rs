//! A complete broker for unit tests, which handles requests without a socket.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::io::{Error, ErrorKind};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::quota::Worked;
use jackdaw_protocol::messages::{Decodable, StrBytes, TopicName};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{LogConfig, LogDir, LogDirOptions, OpenError, Operation, Origin, TxnCheck};
use parking_lot::{Condvar, Mutex};
use uuid::Uuid;

use crate::api::{ConnectionInfo, Context, Handler, Reply, Serving};
use crate::broker::Broker;
use crate::net::Outgoing;
use crate::partition::bulk_io::Device;
use crate::partition::{DirHandle, Partition, Records, View, Workers};
use crate::spawn::Supervisor;
use crate::start::StartOptions;
use crate::start::{Running, StartError};
use crate::topics::log_dirs::tests::inject;
use crate::topics::quorum::MetadataQuorum;
use crate::topics::{MetadataError, Topics};

/// Starts a broker as soon as its directories are unlocked. In one process, a task of the previous broker may keep a lock for a
/// moment after the shutdown, and so may a child process that another test is spawning.
pub(crate) async fn start(config: Config) -> Running {
    let mut retries = 0..3_000;
    loop {
        match Broker::start(config.clone(), StartOptions::default()).await {
            Err(StartError::LogDir(OpenError::Locked { .. })) if retries.next().is_some() => {}
            started => return started.unwrap(),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The principal of the requests that tests pass directly to a coordinator.
pub(crate) const PRINCIPAL: &str = "ANONYMOUS";

/// A broker on a directory of its own.
pub(crate) struct TestBroker {
    running: Running,
    dir: tempfile::TempDir,
    connection: Arc<ConnectionInfo>,
}

impl TestBroker {
    pub(crate) async fn start(overrides: &[(&str, &str)]) -> TestBroker {
        TestBroker::start_in(tempfile::tempdir().unwrap(), overrides).await
    }

    /// With the log directories `a` and `b`, and a hook that can hang their operations.
    pub(crate) async fn with_two_dirs(overrides: &[(&str, &str)]) -> (TestBroker, Hang) {
        let dir = tempfile::tempdir().unwrap();
        let (hang, log_dirs) = (Hang::below(dir.path()), format!("{0}/a,{0}/b", dir.path().display()));
        (TestBroker::start_in(dir, &[overrides, &[("log.dirs", &log_dirs)]].concat()).await, hang)
    }

    async fn start_in(dir: tempfile::TempDir, overrides: &[(&str, &str)]) -> TestBroker {
        let has_log_dirs = overrides.iter().any(|(key, _)| *key == "log.dirs");
        let sources = ConfigSources {
            overrides: overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
            data_dir: (!has_log_dirs).then(|| dir.path().join("data")),
            listen: vec!["127.0.0.1:0".to_owned()],
            ..ConfigSources::default()
        };
        let running = start(Config::load(&sources).unwrap().config).await;
        let (listener, local) = running.listening[0].clone();
        let peer = "127.0.0.1:9".parse().unwrap();
        let connection = Arc::new(ConnectionInfo {
            id: 1,
            peer,
            local,
            listener,
            serving: Serving::Clients,
            authenticated: OnceLock::new(),
            login: None,
            worked: Worked::default(),
        });
        TestBroker { running, dir, connection }
    }

    /// Stops cleanly and starts again on the same directory.
    pub(crate) async fn restart(self, overrides: &[(&str, &str)]) -> TestBroker {
        self.restart_after(overrides, |_| {}).await
    }

    /// The same, with something done to the data directory in between.
    pub(crate) async fn restart_after(self, overrides: &[(&str, &str)], tamper: impl FnOnce(&Path)) -> TestBroker {
        let data = self.data_dir();
        let TestBroker { running, dir, .. } = self;
        running.stop().await;
        tamper(&data);
        TestBroker::start_in(dir, overrides).await
    }

    /// For a test of the shutdown. The directory must outlive the broker.
    pub(crate) fn into_parts(self) -> (Running, tempfile::TempDir) {
        (self.running, self.dir)
    }

    pub(crate) fn broker(&self) -> &Arc<Broker> {
        &self.running.broker
    }

    pub(crate) fn data_dir(&self) -> std::path::PathBuf {
        Path::new(self.dir.path()).join("data")
    }

    /// The address that clients are told.
    pub(crate) fn port(&self) -> i32 {
        i32::from(self.connection.local.port())
    }

    /// What a request of that version is handled in.
    pub(crate) fn context(&self, version: i16) -> Context<'_> {
        self.context_of(-1, version)
    }

    fn context_of(&self, api_key: i16, api_version: i16) -> Context<'_> {
        Context { broker: self.broker(), connection: &self.connection, client_id: None, api_key, api_version }
    }

    /// Handles a request of that version, and makes sure that the answer can be written in it.
    pub(crate) async fn ask<H: Handler>(&self, version: i16, request: H) -> H::Response
    where
        H::Response: Clone,
    {
        let response = match request.handle(&self.context(version)) {
            Reply::Now(response) => response,
            Reply::Later(future) => future.await,
            Reply::Close(_) => panic!("no answer"),
        };
        <H as Handler>::encode(response.clone(), 1, version, &mut Outgoing::default()).unwrap();
        response
    }

    /// Sends a request through the table of APIs, as a connection would.
    pub(crate) async fn serve<H: Handler>(&self, version: i16, request: H) -> H::Response {
        let mut body = bytes::BytesMut::new();
        request.encode(&mut body, version).unwrap();
        let begun = crate::api::shared::local_dispatch::begin(&self.context_of(H::KEY, version), H::KEY, body.freeze())
            .unwrap();
        H::Response::decode(&mut begun.finish().await.unwrap(), version).unwrap()
    }

    /// Makes a topic with the broker's defaults for replicas.
    pub(crate) fn create(&self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let command = jackdaw_broker_core::metadata::catalog::CreateTopic {
            partitions,
            configs: configs.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))).collect(),
            ..jackdaw_broker_core::metadata::catalog::CreateTopic::with_defaults(name)
        };
        self.broker().topics.create(&[command], false).remove(0).unwrap();
    }

    /// Sets one config of a topic, without a check of its value.
    pub(crate) fn configure(&self, topic: &str, name: &str, value: &str) {
        let changed = |catalog: &Catalog| {
            let topic = catalog.image().topic(topic).unwrap();
            let mut configs = topic.configs.clone();
            configs.insert(name.to_owned(), value.to_owned());
            (vec![Record::TopicConfigsChanged { id: topic.id, configs }], ())
        };
        self.broker().topics.change(changed).unwrap();
    }

    /// Appends a batch of one record for each timestamp to partition 0.
    pub(crate) fn append(&self, topic: &str, timestamps: &[i64]) {
        let mut results = Vec::new();
        let partition = self.broker().topics.find(topic, 0).unwrap();
        partition.append(from_client(&[batch(timestamps)]), None, self.broker().clock.now_ms(), &mut results);
        results.remove(0).unwrap();
    }

    /// Commits records, and waits for their publication but not for their logs.
    pub(crate) async fn publish(&self, records: Vec<Record>) {
        let topics = &self.broker().topics;
        topics.store().change(|_| (records, ())).unwrap();
        let version = topics.quorum().version();
        until("the metadata is published", || topics.progress().version >= version).await;
    }
}

/// The handle of a directory that a test appends to on its own threads.
pub(crate) fn dir_handle(dir: Arc<LogDir>, clock: Arc<Clock>) -> Arc<DirHandle> {
    DirHandle::start(
        dir,
        Device::new(clock.clone(), 1 << 30, true),
        clock.clone(),
        Workers::unlimited(),
        Supervisor::new(clock),
    )
    .unwrap()
}

/// The topics of a node without a failed directory, and without a broker around them.
pub(crate) fn open_topics(
    quorum: Arc<MetadataQuorum>,
    dirs: Vec<Arc<DirHandle>>,
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
) -> Result<Arc<Topics>, MetadataError> {
    Topics::open(quorum, dirs, Vec::new(), config, clock.clone(), Supervisor::new(clock))
}

/// Gives a partition its role, and retries as the broker does while its log is busy.
pub(crate) fn update_role(partition: &Arc<Partition>, view: &Arc<View>, image: &PartitionImage) {
    if !partition.try_update_role(view, image) {
        while !partition.retry_role(view, image) {
            std::thread::yield_now();
        }
    }
}

/// A client's batches, without a check of their transactions.
pub(crate) fn from_client(batches: &[Batch]) -> Records<'_> {
    Records::new(batches, Origin::Client, TxnCheck::None)
}

/// A batch of one record for each timestamp.
pub(crate) fn batch(timestamps: &[i64]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    for timestamp in timestamps {
        builder.push(*timestamp, Some(b"k"), Some(b"v"), &[]);
    }
    Batch::check(builder.build()).unwrap()
}

/// Takes half of its records from a partition, which had been synced. To be done while the broker is stopped.
#[allow(clippy::disallowed_methods, reason = "a test damages a file")]
pub(crate) fn damage(data_dir: &Path, partition: &str) {
    let file = data_dir.join(partition).join("00000000000000000000.log");
    let bytes = std::fs::read(&file).unwrap();
    std::fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
}

/// The same partition, without records, in a log directory of its own that is full.
pub(crate) fn on_full_disk(partition: &Partition) -> (tempfile::TempDir, Arc<Partition>) {
    let temp = tempfile::tempdir().unwrap();
    let mut options = LogDirOptions::new(1);
    options.faults = Some(Arc::new(|operation: Operation, path: &Path| match operation {
        Operation::Create if path.ends_with("late-0") => Err(Error::from(ErrorKind::StorageFull)),
        _ => Ok(()),
    }));
    let dir = Arc::new(LogDir::open(temp.path(), options, &|_| LogConfig::default(), &|_| {}).unwrap());
    let (topic, id) = (partition.topic().clone(), partition.topic_id());
    let log = dir.create(&topic, id, 0, LogConfig::default()).unwrap();
    dir.create("late", Uuid::from_u128(8), 0, LogConfig::default()).unwrap_err();
    assert!(dir.is_full());
    let handle = dir_handle(dir, Arc::new(Clock::new()));
    (temp, Partition::new(topic, id, 0, log, partition.topic_config(), handle, Arc::default()))
}

/// A topic's name for a request.
pub(crate) fn topic(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// Waits for something that is to come by itself.
pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(tokio::time::timeout(Duration::from_secs(20), waiting).await.is_ok(), "{what}");
}

/// A disk on which chosen operations hang. Dropping it resumes the operations, so that a failed test ends.
pub(crate) struct Hang(Arc<(Mutex<HangState>, Condvar)>);

#[derive(Default)]
struct HangState {
    /// The operation that hangs, and a part of its path.
    rule: Option<(Operation, String)>,
    hanging: usize,
}

impl Hang {
    /// For the log directories that are opened below `root` from now on.
    fn below(root: &Path) -> Hang {
        let shared = Arc::<(Mutex<HangState>, Condvar)>::default();
        let hang = Hang(shared.clone());
        let before = move |operation: Operation, path: &Path| -> std::io::Result<()> {
            let matches = |(wanted, part): &(Operation, String)| {
                *wanted == operation && path.to_string_lossy().contains(part.as_str())
            };
            let mut state = shared.0.lock();
            while state.rule.as_ref().is_some_and(matches) {
                state.hanging += 1;
                shared.1.wait(&mut state);
                state.hanging -= 1;
            }
            Ok(())
        };
        inject(root, Arc::new(before));
        hang
    }

    /// From now on, this operation hangs on paths that contain `part`.
    pub(crate) fn begin(&self, operation: Operation, part: &str) {
        self.0.0.lock().rule = Some((operation, part.to_owned()));
    }

    /// Returns when an operation hangs.
    pub(crate) async fn reached(&self) {
        until("an operation hangs", || self.0.0.lock().hanging > 0).await;
    }

    pub(crate) fn resume(&self) {
        self.0.0.lock().rule = None;
        self.0.1.notify_all();
    }
}

impl Drop for Hang {
    fn drop(&mut self) {
        self.resume();
    }
}
