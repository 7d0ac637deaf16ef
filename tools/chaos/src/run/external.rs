//! The workloads and their checks, for a cluster that another program runs: the simulator in `tests/simulation/src/`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_checker::Weight;
use jackdaw_checker::entry::Mark;
use jackdaw_tiered::mock::MockS3;

use super::admin::Admin;
use super::environment::store::ObjectStore;
pub use super::node_settings::NodeSettings;
pub use super::operator::shrink::remove_steps;
use super::random_config::{Drawn, Fixed};
use super::report::bucket::Contents;
use super::report::verdict::{self, Ended};
use super::report::{incidents, loss};
use super::session::{self, COPIES, SOURCES, TOPIC, keys_of};
pub use super::workloads::client::{ChaosClient, attempt};
use super::workloads::clients::Workload;
use super::workloads::history::Recorder;
use super::workloads::load::Load;
use super::workloads::side_topics::{PATIENCE, Side};
use super::workloads::{broker_assigned, compacted_topic, group_settings, offset_checks};

/// The topic of the plain producers.
pub const MAIN_TOPIC: &str = TOPIC;
/// Marks a finding as lost, corrupt or duplicated data.
pub const DATA_LOSS: &str = loss::CODE;
const HISTORY: &str = "history.jsonl";

type Outcome<T> = Result<T, Box<dyn Error>>;
/// Boxed, so that it is compiled only in this crate.
type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The workloads of a run. Each partition has a producer, and one consumer reads half of the partitions.
#[derive(Debug, Clone)]
pub struct Selection {
    pub partitions: u8,
    /// The mean time between two sends of a producer.
    pub pause: Duration,
    pub topic_configs: Vec<(String, String)>,
    /// A classic, a KIP-848 and a share group.
    pub groups: bool,
    pub transactions: bool,
    /// Topics with compaction, retention and weaker acks.
    pub side_topics: bool,
    /// Needs an object store.
    pub tiered: bool,
}

/// Running workloads. Their history is stored in the working directory.
pub struct Clients {
    admin: Admin,
    load: Arc<Load>,
    recorder: Arc<Recorder>,
    workload: Workload,
    side_topics: Option<(Side<compacted_topic::Acknowledged>, offset_checks::Places)>,
}

impl Clients {
    /// The broker settings that the workloads need.
    pub fn broker_settings() -> Vec<String> {
        group_settings::broker_settings()
    }

    /// Creates the topics, and starts the workloads. `bootstrap` has all brokers, in the order of their ids.
    pub fn start(bootstrap: Vec<String>, seed: u64, selection: &Selection) -> Pending<'_, Outcome<Clients>> {
        Box::pin(async move {
            let (members, writers) = (2 * u32::from(selection.groups), u32::from(selection.transactions));
            let drawn = Drawn {
                record_size: 20_000,
                transactional: writers,
                copiers: writers,
                consumer_members: members,
                share_members: members,
                tiered: selection.tiered,
                ..Fixed::default().draw(seed)
            };
            let mut admin = Admin::new(&bootstrap);
            let groups = broker_assigned::prepare(&mut admin, &drawn, &[], &mut Vec::new()).await?;
            let main = (TOPIC, selection.partitions.into());
            let [sources, copies] = [SOURCES, COPIES].map(|topic| selection.transactions.then_some(topic));
            let configs = [selection.topic_configs.clone(), drawn.tiering_settings()].concat();
            for (name, partitions) in [Some(main), sources, copies].into_iter().flatten() {
                admin.create(name, partitions, 3, &configs, PATIENCE).await?;
            }
            let load = Arc::new(Load {
                bootstrap,
                keys: keys_of(main),
                sources: sources.map(keys_of).unwrap_or_default(),
                copies: copies.map(keys_of).unwrap_or_default(),
                seed,
                acks: -1,
                pause: selection.pause,
                producers: selection.partitions.into(),
                consumers: 1,
                members,
                groups,
                drawn,
                share_of_large: 0.05,
                enough: Arc::default(),
            });
            let recorder = Arc::new(Recorder::create(Path::new(HISTORY))?);
            let (workload, mut side_topics) = (Workload::start(&load, &recorder, None)?, None);
            if selection.side_topics {
                let compacted = compacted_topic::start(&mut admin, &load.bootstrap, seed).await?;
                side_topics = Some((compacted, offset_checks::start(&mut admin, &load).await?));
            }
            Ok(Clients { admin, load, recorder, workload, side_topics })
        })
    }

    /// Records a fault or its end in the history, and returns the time.
    pub fn mark_fault(&self, note: &str) -> i64 {
        self.recorder.mark(Mark::Fault, note)
    }

    /// A partition of the main topic that has acknowledged no send since such a time.
    pub fn silent_partition(&self, since: i64) -> Option<u32> {
        self.recorder.silent_since(since, self.load.producers)
    }

    /// What the cluster lacks for a full recovery: a broker, a leader or a member of an ISR.
    pub fn missing(&mut self) -> Pending<'_, Option<String>> {
        Box::pin(async {
            let missing = self.admin.missing().await;
            if missing.is_none() {
                self.recorder.mark(Mark::Whole, "");
            }
            missing
        })
    }

    /// Stops the workloads, reads all records from a recovered cluster, and returns the findings. `freeze` must end all writes to
    /// the disks, and `dir_with` returns the log directory in which a node has a partition.
    pub fn verify<'a>(
        self,
        freeze: &'a mut dyn FnMut(),
        dir_with: &'a dyn Fn(usize, &str) -> Option<PathBuf>,
    ) -> Pending<'a, Outcome<Vec<String>>> {
        let Clients { mut admin, load, recorder, mut workload, side_topics } = self;
        Box::pin(async move {
            let mut ended = Ended::default();
            workload.stop_producers(PATIENCE).await;
            if let Some((compacted, others)) = side_topics {
                let (compacted, others) = (compacted.stop().await, others.stop().await);
                ended.complaints = compacted_topic::judge(&load.bootstrap, compacted).await;
                offset_checks::judge(&load, others, &mut ended.complaints, &mut ended.left_out).await;
            }
            session::stop_consumers(&mut admin, &mut workload, &load, &recorder, &mut ended).await?;
            session::read_all(&mut admin, &mut workload, &load, &recorder, &mut ended).await?;
            freeze();
            let partitions = ended.ends.iter().map(|(name, ..)| name.clone()).collect();
            let tiered = load.drawn.tiered.then_some(Contents { partitions, ..Contents::default() });
            let replicas = verdict::compare_replicas(dir_with, &ended.ends, tiered.as_ref(), Path::new("."))?;
            let report = verdict::check(Path::new(HISTORY))?;
            let anomalies = report.findings.iter().filter(|found| found.weight == Weight::Error).map(|found| {
                let text = format!("{}: {}", found.kind.name(), found.shown.first().map_or("", |first| &first.what));
                if loss::is_in(&report) { loss::mark(text) } else { text }
            });
            let differences = replicas.differences.iter().map(loss::mark);
            Ok(anomalies.chain(differences).chain(ended.complaints).chain(recorder.complaints()).collect())
        })
    }
}

/// Starts a mock object store in this process, and returns it with the settings of a node.
pub fn start_store() -> Outcome<(Arc<MockS3>, Vec<String>)> {
    let store = ObjectStore::start(std::iter::empty())?;
    Ok((Arc::clone(&store.s3), store.broker_settings()))
}

/// The panics and incidents in a node's log. `power_cuts` has the length of that log at each one.
pub fn findings_in_log(log: &Path, node: usize, power_cuts: &[u64]) -> Vec<String> {
    verdict::panics(log, node).into_iter().chain(incidents::unexplained(log, node, power_cuts)).collect()
}
