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
use uuid::Uuid;

use super::access::{AccessChange, ScramUsers};
use super::catalog::Catalog;
use super::record::Record;
use super::{codec, snapshot};

/// Partitions that one command changes.
const CHANGES_AT_ONCE: usize = 1_000;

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

/// Splits the records of a change into commands. Partitions that change are many when a broker comes or goes, and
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
        let records = match codec::decode(command) {
            Ok((base, records)) if base.is_none_or(|base| base == self.catalog.image().version) => records,
            Ok(_) => return CommandResult::Stale(self.catalog.image().version),
            Err(error) => {
                let reason = error.to_string();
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
        let version = catalog.image().version;
        self.news.tell(version, touched);
        CommandResult::Applied(version)
    }
}

impl Machine for MetadataMachine {
    fn apply(&mut self, _: At, command: Command) -> Reply {
        let result = self.carry_out(&command);
        Reply(serde_json::to_string(&result).expect("a result is a number or text"))
    }

    fn has_read_all(&self) -> bool {
        self.stuck.is_none()
    }

    fn snapshot(&self) -> Box<dyn FnOnce() -> Vec<u8> + Send> {
        let image = self.catalog.image().clone();
        Box::new(move || snapshot::encode(&image))
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let image = snapshot::decode(snapshot).map_err(|error| error.to_string())?;
        let version = image.version;
        let removed_credentials = replaced_credentials(&self.catalog.image().access.scram, &image.access.scram);
        self.catalog = Arc::new(Catalog::restored(image));
        self.stuck = None;
        self.news.tell(version, Touched { everything: true, removed_credentials, ..Touched::default() });
        Ok(())
    }
}

/// SCRAM credentials, by user and mechanism.
pub type RemovedCredentials = HashSet<(String, String)>;

/// The credentials that a snapshot lacks or has changed. It does not show whether a changed one was removed in between.
fn replaced_credentials(before: &ScramUsers, after: &ScramUsers) -> RemovedCredentials {
    let mut replaced = RemovedCredentials::new();
    for (user, old, new) in after.changes_since(before) {
        for (mechanism, credential) in old.into_iter().flatten() {
            if new.and_then(|new| new.get(mechanism)) != Some(credential) {
                replaced.insert((user.clone(), mechanism.clone()));
            }
        }
    }
    replaced
}

/// What may be different.
#[derive(Default)]
pub struct Touched {
    pub topics: HashSet<Uuid>,
    /// Any topic.
    pub everything: bool,
    /// Also those that exist again, which a comparison of images would miss.
    pub removed_credentials: RemovedCredentials,
}

impl Touched {
    fn note(&mut self, record: &Record) {
        match record {
            Record::TopicCreated { id, .. }
            | Record::PartitionsAdded { id, .. }
            | Record::TopicRemoved { id }
            | Record::TopicSoftDeleted { id, .. }
            | Record::TopicUndeleted { id, .. }
            | Record::LeaderEpochsRaised { id, .. }
            | Record::PartitionChanged { id, .. }
            | Record::MirrorTopicChanged { id, .. }
            | Record::TopicConfigsChanged { id, .. } => {
                self.topics.insert(*id);
            }
            Record::BrokerStarted { .. }
            | Record::BrokerRegistered { .. }
            | Record::BrokerFenced { .. }
            | Record::BrokerUnfenced { .. }
            | Record::BrokerInControlledShutdown { .. }
            | Record::BrokerUnregistered { .. } => self.everything = true,
            Record::AccessChanged { change: AccessChange::ScramCredential { user, mechanism, credential: None } } => {
                self.removed_credentials.insert((user.clone(), mechanism.clone()));
            }
            Record::BrokerConfigsChanged { .. }
            | Record::GroupConfigsChanged { .. }
            | Record::ClientMetricsChanged { .. }
            | Record::ProducerIdsAllocated { .. }
            | Record::FeatureLevelChanged { .. }
            | Record::BrokerCordoned { .. }
            | Record::LogDirsChanged { .. }
            | Record::AccessChanged { .. }
            | Record::MirrorChanged { .. }
            | Record::TieredHeadChanged { .. }
            | Record::TieredOwnerChanged { .. }
            | Record::TopicPurged { .. }
            | Record::BackupChanged { .. }
            | Record::StampsChanged(_)
            | Record::CopyIdsChanged(_)
            | Record::WriteTimesReported(_)
            | Record::BalancerChanged(_)
            | Record::SoftDeletionIsDefault => {}
        }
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
        state.touched.everything |= touched.everything;
        state.touched.topics.extend(touched.topics);
        state.touched.removed_credentials.extend(touched.removed_credentials);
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
