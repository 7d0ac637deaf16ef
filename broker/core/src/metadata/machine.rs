//! What the quorum replicates: commands of records, applied to the catalog on every node, and the news of it for those
//! who publish.
//!
//! A command is the records of one change and the version of the state that it was decided on. It is carried out whole, and
//! only on that state: so a change that another one overtook is refused, the same on every node.

use std::collections::HashSet;
use std::sync::Arc;

use jackdaw_quorum::{At, Command, Machine, Reply};
use parking_lot::{Condvar, Mutex};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use uuid::Uuid;

use super::balancer;
use super::catalog::Catalog;
use super::copy_ids;
use super::record::Record;
use super::snapshot;
use super::write_times::{self, WriteTimes};

/// The version of commands that this release writes, and the highest it reads.
const VERSION: u16 = 0;

/// Partitions that one command changes.
const CHANGES_AT_ONCE: usize = 1_000;

#[derive(Deserialize)]
struct Envelope<'a> {
    v: u16,
    base: u64,
    #[serde(borrow)]
    records: Vec<&'a RawValue>,
    #[serde(default)]
    write_times: WriteTimes,
    copy_ids: Option<copy_ids::Change>,
    balancer: Option<balancer::State>,
}

/// What became of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CommandResult {
    /// It was carried out, and this is the version now.
    Applied(u64),
    /// It was decided on another state than this.
    Stale(u64),
    /// It does not fit the state, or is not understood.
    Refused(String),
}

/// The command of a change that was decided on version `base`.
pub fn command(base: u64, records: &[Record]) -> Command {
    let mut text = format!("{{\"v\":{VERSION},\"base\":{base},\"records\":[");
    for (at, record) in records.iter().enumerate() {
        if at > 0 {
            text.push(',');
        }
        text.push_str(&String::from_utf8_lossy(&record.encode()));
    }
    text.push_str("]}");
    // The quorum keeps it until the next snapshot, and counts only its length.
    text.shrink_to_fit();
    Command(text)
}

/// The command that records these [`write_times`], whatever the version of the state. Internal to Jackdaw.
#[doc(hidden)]
pub fn write_times_command(times: &WriteTimes) -> Command {
    let times = serde_json::to_string(times).expect("write times are maps of strings and numbers");
    Command(format!("{{\"v\":{VERSION},\"base\":{},\"records\":[],\"write_times\":{times}}}", u64::MAX))
}

/// The command that applies `change` after its [`copy_ids::carrier`], on version `base`. Internal to Jackdaw.
#[doc(hidden)]
pub fn copy_ids_command(base: u64, carrier: &Record, change: &copy_ids::Change) -> Command {
    let (record, change) = (carrier.encode(), serde_json::to_string(change).expect("copy ids are numbers"));
    let record = String::from_utf8_lossy(&record);
    Command(format!("{{\"v\":{VERSION},\"base\":{base},\"records\":[{record}],\"copy_ids\":{change}}}"))
}

/// The command that applies `records` and replaces the balancer's state, on version `base`. Internal to Jackdaw.
#[doc(hidden)]
pub fn balancer_command(base: u64, records: &[Record], state: &balancer::State) -> Command {
    let (Command(text), state) =
        (command(base, records), serde_json::to_string(state).expect("the state is plain data"));
    Command(format!("{},\"balancer\":{state}}}", text.trim_end_matches('}')))
}

/// The records of a change by the commands that they go in. Partitions that change are many when a broker comes or goes, and
/// each stands for itself: all in one command, they would keep the quorum from its heartbeats, and might not fit into its
/// log. All else is carried out whole: also where one partition changes twice, since both changes were decided on one state, and
/// may name two leaders for one epoch.
pub fn by_command(records: &[Record]) -> impl Iterator<Item = &[Record]> {
    let mut changed = HashSet::new();
    let stand_alone = records.iter().all(|record| match record {
        Record::PartitionChanged { id, partition, .. } => changed.insert((*id, *partition)),
        _ => false,
    });
    records.chunks(if stand_alone { CHANGES_AT_ONCE } else { records.len().max(1) })
}

/// Reads an answer of the machine.
pub fn result_of(reply: &Reply) -> CommandResult {
    serde_json::from_str(&reply.0)
        .unwrap_or_else(|error| CommandResult::Refused(format!("{:?} is not a valid result: {error}", reply.0)))
}

/// The metadata as the quorum's state machine.
pub struct MetadataMachine {
    catalog: Arc<Catalog>,
    news: Arc<News>,
    /// Why nothing can be applied any more: a later release wrote what this one does not know.
    stuck: Option<String>,
}

impl MetadataMachine {
    /// A machine that knows nothing yet, and tells `news` of what it learns.
    pub fn new(news: Arc<News>) -> MetadataMachine {
        MetadataMachine { catalog: Arc::default(), news, stuck: None }
    }

    /// The state. Later changes do not affect it, and share its memory.
    pub fn catalog(&self) -> Arc<Catalog> {
        self.catalog.clone()
    }

    fn carry_out(&mut self, command: &Command) -> CommandResult {
        if let Some(stuck) = &self.stuck {
            return CommandResult::Refused(stuck.clone());
        }
        let (records, copy_ids, balancer) = match decode(command) {
            Ok(Decoded::Records { base, records, copy_ids, balancer }) if base == self.catalog.image().version => {
                (records, copy_ids, balancer)
            }
            Ok(Decoded::WriteTimes(times)) => {
                write_times::record(Arc::make_mut(&mut self.catalog).image_mut(), times);
                return CommandResult::Applied(self.catalog.image().version);
            }
            Ok(_) => return CommandResult::Stale(self.catalog.image().version),
            Err(reason) => {
                tracing::error!(
                    reason,
                    "the quorum committed metadata that this release cannot read; this node stops applying metadata"
                );
                self.stuck = Some(reason.clone());
                return CommandResult::Refused(reason);
            }
        };
        // A command is atomic: if a record fails, those before it are rolled back. The clone copies only pointers.
        let before = (records.len() > 1).then(|| Catalog::clone(&self.catalog));
        let catalog = Arc::make_mut(&mut self.catalog);
        let mut touched = Touched::default();
        for record in &records {
            touched.note(record);
            if let Err(error) = catalog.apply(record) {
                tracing::error!(%error, "skipping a metadata change that does not apply to the current state");
                if let Some(before) = before {
                    *catalog = before;
                }
                return CommandResult::Refused(error.to_string());
            }
        }
        if let Some(change) = copy_ids {
            copy_ids::apply(catalog.image_mut(), change);
        }
        if let Some(state) = balancer {
            catalog.image_mut().balancer = Arc::new(state);
        }
        let version = catalog.image().version;
        self.news.tell(version, touched);
        CommandResult::Applied(version)
    }
}

enum Decoded {
    Records { base: u64, records: Vec<Record>, copy_ids: Option<copy_ids::Change>, balancer: Option<balancer::State> },
    WriteTimes(WriteTimes),
}

fn decode(command: &Command) -> Result<Decoded, String> {
    let envelope: Envelope<'_> = serde_json::from_str(&command.0).map_err(|error| error.to_string())?;
    if envelope.v > VERSION {
        return Err(format!("a command of version {}, this release reads up to {VERSION}", envelope.v));
    }
    if !envelope.write_times.is_empty() {
        return Ok(Decoded::WriteTimes(envelope.write_times));
    }
    let records = envelope.records.iter().map(|raw| Record::decode(raw.get().as_bytes()));
    let records: Result<Vec<Record>, _> = records.collect();
    let records = records.map_err(|error| error.to_string())?;
    Ok(Decoded::Records { base: envelope.base, records, copy_ids: envelope.copy_ids, balancer: envelope.balancer })
}

impl Machine for MetadataMachine {
    fn apply(&mut self, _: At, command: Command) -> Reply {
        let result = self.carry_out(&command);
        Reply(serde_json::to_string(&result).expect("a result is a number or text"))
    }

    fn follows(&self) -> bool {
        self.stuck.is_none()
    }

    fn snapshot(&self) -> Box<dyn FnOnce() -> Vec<u8> + Send> {
        let image = self.catalog.image().clone();
        Box::new(move || snapshot::encode(&image))
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let image = snapshot::decode(snapshot).map_err(|error| error.to_string())?;
        let version = image.version;
        self.catalog = Arc::new(Catalog::restored(image));
        self.stuck = None;
        self.news.tell(version, Touched { everything: true, ..Touched::default() });
        Ok(())
    }
}

/// What may be different.
#[derive(Default)]
pub struct Touched {
    pub topics: HashSet<Uuid>,
    /// Any topic.
    pub everything: bool,
}

impl Touched {
    fn note(&mut self, record: &Record) {
        match record {
            Record::TopicCreated { id, .. }
            | Record::PartitionsAdded { id, .. }
            | Record::TopicRemoved { id }
            | Record::LeaderEpochsRaised { id, .. }
            | Record::PartitionChanged { id, .. }
            | Record::MirrorTopicChanged { id, .. }
            | Record::TopicConfigsChanged { id, .. } => {
                self.topics.insert(*id);
            }
            Record::BrokerConfigsChanged { .. }
            | Record::GroupConfigsChanged { .. }
            | Record::ClientMetricsChanged { .. }
            | Record::ProducerIdsAllocated { .. }
            | Record::FeatureLevelChanged { .. }
            | Record::BrokerCordoned { .. }
            | Record::LogDirsChanged { .. }
            | Record::MirrorChanged { .. }
            | Record::TieredHeadChanged { .. }
            | Record::TieredOwnerChanged { .. }
            | Record::AccessChanged { .. } => {}
            Record::BrokerStarted { .. }
            | Record::BrokerRegistered { .. }
            | Record::BrokerFenced { .. }
            | Record::BrokerUnfenced { .. }
            | Record::BrokerInControlledShutdown { .. }
            | Record::BrokerUnregistered { .. } => self.everything = true,
        }
    }

    fn add(&mut self, other: Touched) {
        self.everything |= other.everything;
        self.topics.extend(other.topics);
    }
}

/// What was applied and not published yet.
#[derive(Default)]
pub struct News {
    state: Mutex<Unpublished>,
    changed: Condvar,
}

#[derive(Default)]
struct Unpublished {
    version: u64,
    touched: Touched,
    closed: bool,
}

impl News {
    fn tell(&self, version: u64, touched: Touched) {
        let mut state = self.state.lock();
        state.version = version;
        state.touched.add(touched);
        drop(state);
        self.changed.notify_all();
    }

    /// Waits until there is something beyond `version`; false when there will be nothing any more.
    pub fn wait_beyond(&self, version: u64) -> bool {
        let mut state = self.state.lock();
        while state.version <= version && !state.closed {
            self.changed.wait(&mut state);
        }
        !state.closed
    }

    /// Takes what may be different since the last time.
    pub fn take(&self) -> Touched {
        std::mem::take(&mut self.state.lock().touched)
    }

    /// Nobody publishes any more.
    pub fn close(&self) {
        self.state.lock().closed = true;
        self.changed.notify_all();
    }
}

#[cfg(test)]
mod tests;
