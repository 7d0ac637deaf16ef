//! Runs the group coordinator's jobs: initializes, alters and deletes the state of a share group at the share coordinators.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::share::{Job, JobOutcome, JobPlan};
use jackdaw_broker_core::group::{GroupError, GroupId, Token};
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::share::coordinator::{Command, NO_STATE_EPOCH};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{ShareKey, StateError, UNINITIALIZED_OFFSET};
use uuid::Uuid;

use super::{call, call_each, histories, keys, replace};
use crate::broker::Broker;
use crate::coordinator::NO_PRINCIPAL;
use crate::spawn;

/// A job waits for the group's previous one for at most this many pauses. Then the client retries.
const BUSY_RETRIES: u32 = 100;
const BUSY_PAUSE: Duration = Duration::from_millis(20);

/// Clients get no error while partitions cannot be initialized, so the log has the reason.
static LOG: LogThrottle = LogThrottle::new();
/// One lost partition of `__share_group_state` affects many share partitions.
static LOSS_LOG: LogThrottle = LogThrottle::new();

/// Start offsets by topic id and partition.
pub(crate) type StartOffsets = BTreeMap<(Uuid, i32), i64>;

/// The new start offsets, each with the history of the log that it refers to.
type Resets = BTreeMap<(Uuid, i32), (i64, Option<EpochHistory>)>;

/// The results of a job's calls.
#[derive(Default)]
pub(crate) struct Report {
    /// The topics whose state the job tried to delete.
    pub(crate) deletions: BTreeMap<Uuid, Result<(), StateError>>,
    /// The partitions that it failed to initialize.
    pub(crate) failures: BTreeMap<(Uuid, i32), StateError>,
    /// The partitions that it did not alter, because their leaders did not respond.
    pub(crate) leaderless: BTreeSet<(Uuid, i32)>,
}

impl Report {
    fn first_error(&self) -> Option<&StateError> {
        self.deletions.values().filter_map(|result| result.as_ref().err()).chain(self.failures.values()).next()
    }
}

/// Runs the job for which a heartbeat has reserved the group. The group retries it after a failure.
pub(crate) async fn initialize(broker: Arc<Broker>, group: GroupId, token: Token) {
    let error = match run(&broker, NO_PRINCIPAL, &group, token, Job::Initialize, &Resets::new()).await {
        Ok(report) => report.first_error().map(StateError::to_string),
        Err(GroupError::NotCoordinator | GroupError::LoadInProgress) => None,
        Err(error) => Some(error.to_string()),
    };
    if let Some(error) = error.filter(|_| LOG.is_due(broker.clock.coarse_ms())) {
        let group = &group[..group.floor_char_boundary(256)];
        tracing::warn!(group, %error, "cannot initialize the partitions of a share group, so they are not assigned; retrying");
    }
}

/// Replaces start offsets. `job` is [`Job::Alter`] for AlterShareGroupOffsets, and [`Job::Copy`] for a mirror.
pub(crate) async fn alter(
    broker: Arc<Broker>,
    principal: String,
    group: GroupId,
    offsets: StartOffsets,
    job: fn(Assignment) -> Job,
) -> Result<Report, GroupError> {
    // Only a positive start offset finishes records.
    let positive: Vec<_> = offsets.iter().filter(|(_, offset)| **offset > 0).map(|(id, _)| *id).collect();
    let mut histories = histories::read(&broker, positive).await;
    let (mut partitions, mut resets, mut leaderless) = (Assignment::new(), Resets::new(), BTreeSet::new());
    for (id @ (topic, partition), offset) in offsets {
        let history = histories.remove(&id);
        if offset > 0 && history.is_none() {
            leaderless.insert(id);
        } else {
            partitions.entry(topic).or_default().insert(partition);
            resets.insert(id, (offset, history));
        }
    }
    if resets.is_empty() {
        return Ok(Report { leaderless, ..Report::default() });
    }
    let report = run_detached(broker, principal, group, job(partitions), resets).await?;
    Ok(Report { leaderless, ..report })
}

/// DeleteShareGroupOffsets. A topic without state is missing from the report.
pub(crate) async fn delete_topics(
    broker: Arc<Broker>,
    group: GroupId,
    topics: BTreeSet<Uuid>,
) -> Result<Report, GroupError> {
    if topics.is_empty() {
        // A job would wait for the previous one, which lasts long while the share coordinator is unavailable.
        let has_members = !broker.groups.describe_share_group(&group)?.members.is_empty();
        return if has_members { Err(GroupError::NonEmptyGroup) } else { Ok(Report::default()) };
    }
    run_detached(broker, NO_PRINCIPAL.into(), group, Job::DeleteTopics(topics), Resets::new()).await
}

/// DeleteGroups: deletes the state, and then the group.
pub(crate) async fn delete_group(broker: Arc<Broker>, group: GroupId) -> Result<(), GroupError> {
    let report =
        run_detached(broker.clone(), NO_PRINCIPAL.into(), group.clone(), Job::DeleteAll, Resets::new()).await?;
    match report.first_error() {
        Some(error) => Err(GroupError::NotAvailable(error.to_string())),
        None => broker.groups.delete_group(&group).wait().await,
    }
}

/// Runs a job on its own task, so that a closed connection does not leave the group reserved.
async fn run_detached(
    broker: Arc<Broker>,
    principal: String,
    group: GroupId,
    job: Job,
    resets: Resets,
) -> Result<Report, GroupError> {
    let task = spawn::task(async move { run(&broker, &principal, &group, broker.groups.token(), job, &resets).await });
    task.await.unwrap_or(Err(GroupError::NotCoordinator))
}

async fn run(
    broker: &Arc<Broker>,
    principal: &str,
    group: &GroupId,
    token: Token,
    job: Job,
    resets: &Resets,
) -> Result<Report, GroupError> {
    // Read before the job begins. A job that was superseded meanwhile would otherwise outbid its successor's state epoch.
    let epochs = &stored_epochs(broker, group, &job).await;
    let plan = match begin(broker, principal, group, token, &job).await {
        Ok(plan) => plan,
        Err(error) => {
            // This releases the group if the job has reserved it, and does nothing otherwise.
            drop(broker.groups.finish_share_job(group, token, &JobOutcome::default()));
            return Err(error);
        }
    };
    let initialized = &broker.groups.inspect(group, |shard| shard.initialized_share_partitions(group))?;
    let (mut report, mut outcome) = (Report::default(), JobOutcome::default());
    report.deletions = delete(broker, group, &plan.delete).await;
    outcome.deleted = report.deletions.iter().filter(|(_, result)| result.is_ok()).map(|(topic, _)| *topic).collect();
    let (deletions, state_epoch) = (&report.deletions, plan.state_epoch);
    let added = &plan.added;
    let results = call_each(keys(group, &plan.initialize), |key| {
        let id = (key.topic_id, key.partition);
        let altered = resets.get(&id).cloned().zip(epochs.get(&id).cloned());
        async move {
            deletions.get(&key.topic_id).cloned().unwrap_or(Ok(()))?;
            let Some(((start_offset, history), stored_epoch)) = altered else {
                return initialize_partition(broker, &key, state_epoch, Absence::of(&key, initialized, added)).await;
            };
            // Imported state can have a higher epoch than its group. A concurrent rewind takes the next epoch, and must lose.
            let state_epoch = state_epoch.max(stored_epoch?.saturating_add(2));
            alter_partition(broker, &key, state_epoch, start_offset, history).await
        }
    });
    for (key, result) in results.await {
        match result {
            Ok(()) if matches!(job, Job::Copy(_)) => {}
            Ok(()) => outcome.initialized.entry(key.topic_id).or_default().extend([key.partition]),
            Err(error) => drop(report.failures.insert((key.topic_id, key.partition), error)),
        }
    }
    outcome.is_complete = report.first_error().is_none();
    broker.groups.finish_share_job(group, token, &outcome).wait().await?;
    Ok(report)
}

/// The state epochs of the partitions that `job` alters.
async fn stored_epochs(
    broker: &Arc<Broker>,
    group: &GroupId,
    job: &Job,
) -> BTreeMap<(Uuid, i32), Result<i32, StateError>> {
    let (Job::Alter(partitions) | Job::Copy(partitions)) = job else { return BTreeMap::new() };
    let read = call_each(keys(group, partitions), |key| async move { call(broker, &key, Command::Summary).await });
    let summaries = read.await.into_iter();
    summaries.map(|(key, state)| ((key.topic_id, key.partition), state.map(|state| state.state_epoch))).collect()
}

async fn begin(broker: &Broker, principal: &str, group: &str, token: Token, job: &Job) -> Result<JobPlan, GroupError> {
    for _ in 0..BUSY_RETRIES {
        match broker.groups.begin_share_job(principal, group, token, job).wait().await {
            Err(GroupError::LoadInProgress) => tokio::time::sleep(BUSY_PAUSE).await,
            result => return result,
        }
    }
    Err(GroupError::LoadInProgress)
}

async fn delete(
    broker: &Arc<Broker>,
    group: &GroupId,
    topics: &BTreeSet<Uuid>,
) -> BTreeMap<Uuid, Result<(), StateError>> {
    let image = broker.topics.image();
    let count = |id| match image.topic_by_id(id) {
        Some(topic) => topic.partitions.len(),
        None => deleted_topics::get(&image, id).map_or(0, |topic| topic.partitions.len()),
    };
    let partitions: Assignment = topics.iter().map(|id| (*id, (0..count(*id) as i32).collect())).collect();
    let mut results: BTreeMap<_, _> = topics.iter().map(|topic| (*topic, Ok(()))).collect();
    let deleted = call_each(keys(group, &partitions), |key| async move { call(broker, &key, Command::Delete).await });
    for (key, result) in deleted.await {
        if let Err(error) = result {
            results.insert(key.topic_id, Err(error));
        }
    }
    results
}

/// Replaces the partition's state.
async fn alter_partition(
    broker: &Arc<Broker>,
    key: &ShareKey,
    state_epoch: i32,
    start_offset: i64,
    history: Option<EpochHistory>,
) -> Result<(), StateError> {
    replace(broker, key, state_epoch, start_offset, history).await?;
    // Concurrent jobs can derive the same epoch from imported state, and then only the first takes effect.
    let stored = call(broker, key, Command::Summary).await?;
    if stored.start_offset == start_offset { Ok(()) } else { Err(StateError::FencedStateEpoch) }
}

/// Why a partition can lack state, which decides where the group starts in it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// The group begins to consume the topic.
    NewTopic,
    /// The partition was added to a topic that the group consumes.
    AddedPartition,
    /// The partition had state.
    LostState,
}

impl Absence {
    fn of(key: &ShareKey, initialized: &Assignment, added: &Assignment) -> Absence {
        let is_in = |set: &Assignment| set.get(&key.topic_id).is_some_and(|indexes| indexes.contains(&key.partition));
        if is_in(initialized) {
            Absence::LostState
        } else if is_in(added) {
            Absence::AddedPartition
        } else {
            Absence::NewTopic
        }
    }
}

/// Creates the partition's state if it is missing.
async fn initialize_partition(
    broker: &Arc<Broker>,
    key: &ShareKey,
    state_epoch: i32,
    absence: Absence,
) -> Result<(), StateError> {
    let stored = call(broker, key, Command::Summary).await?;
    if (stored.state_epoch, stored.start_offset) != (NO_STATE_EPOCH, UNINITIALIZED_OFFSET) {
        return Ok(());
    }
    if absence == Absence::LostState && LOSS_LOG.is_due(broker.clock.coarse_ms()) {
        tracing::warn!(
            group = ?key.group, topic_id = %key.topic_id, partition = key.partition,
            "the state of a share partition is missing: delivering its records again from the log start offset"
        );
    }
    let start_offset = match absence {
        Absence::NewTopic => UNINITIALIZED_OFFSET,
        // `share.auto.offset.reset` would skip records that the group has not finished.
        Absence::AddedPartition | Absence::LostState => 0,
    };
    match call(broker, key, Command::Initialize { state_epoch, start_offset }).await {
        Ok(_) | Err(StateError::FencedStateEpoch) => Ok(()),
        Err(error) => Err(error),
    }
}
