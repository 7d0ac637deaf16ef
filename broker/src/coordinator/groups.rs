//! Consumer groups: the verbs of [`group::Shard`](jackdaw_broker_core::group::shard::Shard) over the partitions of `__consumer_offsets`.

mod eviction;
mod expiry;
mod holders;
mod machine;
mod modern;
mod share;
mod transactional;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::budget::Budget;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::group::classic::{Join, Leaving, Sync as SyncRequest};
use jackdaw_broker_core::group::effects::JobKind;
use jackdaw_broker_core::group::shard::{Commit, CommitApi, DescribedGroup, ListedGroup, Shard};
use jackdaw_broker_core::group::{Answer, GroupError, GroupId, GroupType, JoinRefused, Joined, Step, Synced, Token};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::{deleted_topics, rewinds};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::limit_warning::Full;
use super::outcome::Outcome;
use super::shards::{Cell, Shards};
use crate::topics::Registry;
use machine::{Outside, Released, log_if_limit};
pub(crate) use transactional::TransactionalError;
pub(crate) use transactional::TransactionalProducer;

/// Stands for the principal of a step that no client has requested.
pub(crate) const NO_PRINCIPAL: &str = Shard::NO_PRINCIPAL;

/// One verdict for each thing asked for, in the order asked.
pub(crate) type Verdicts = Vec<Result<(), GroupError>>;

/// All groups that this broker coordinates.
pub struct Groups {
    pub(super) shards: Arc<Shards<Shard>>,
    next_token: AtomicU64,
    /// The metadata image of the last call of [`Groups::follow`].
    pub(super) following: Mutex<Arc<Image>>,
}

impl Groups {
    /// No partition yet: [`follow`](Groups::follow) brings them.
    pub fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) -> Groups {
        let budget = Budget::new("group.state.max.bytes", config.load().memory.group_bytes);
        let full = Full::new("a new group", clock.clone(), budget);
        Groups {
            shards: Arc::new(Shards::new(config, clock, Outside::new(full))),
            next_token: AtomicU64::new(1),
            following: Mutex::default(),
        }
    }

    /// The id of the topic whose partitions are open; `None` if it must be made first.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.shards.topic_id()
    }

    /// The memory budget of the groups, which also covers the state of share partitions.
    pub(crate) fn budget(&self) -> Arc<Budget> {
        self.shards.outside.full.budget.clone()
    }

    /// A fresh name for a request that may be parked.
    pub fn token(&self) -> Token {
        Token(self.next_token.fetch_add(1, Ordering::Relaxed))
    }

    /// JoinGroup, within the share of `principal`.
    pub(crate) fn join(&self, principal: &str, group: &GroupId, join: Join) -> Outcome<Result<Joined, JoinRefused>> {
        let token = join.token;
        self.parkable(
            group,
            token,
            |_| true,
            |shard, step| shard.on_behalf_of(principal, |shard| shard.join(group, join, step)),
            |answer| match answer {
                Answer::Join(answer) => answer,
                Answer::Sync(_) => Err(GroupError::NotCoordinator.into()),
            },
        )
    }

    /// SyncGroup, within the share of `principal`.
    pub(crate) fn sync(
        &self,
        principal: &str,
        group: &GroupId,
        sync: SyncRequest,
    ) -> Outcome<Result<Synced, GroupError>> {
        let token = sync.token;
        self.parkable(
            group,
            token,
            // As in Kafka, who only asks again for what is assigned to it gets it while replicas are missing.
            |shard| !shard.is_stable(group),
            |shard, step| shard.on_behalf_of(principal, |shard| shard.sync(group, sync, step)),
            |answer| match answer {
                Answer::Sync(answer) => answer,
                Answer::Join(_) => Err(GroupError::NotCoordinator),
            },
        )
    }

    /// Heartbeat.
    pub fn heartbeat(
        &self,
        group: &GroupId,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Outcome<Result<(), GroupError>> {
        let verb =
            |shard: &mut Shard, step: &mut Step| shard.heartbeat(group, member_id, instance_id, generation, step);
        // The response describes only this moment, so it waits for no disk and no replica.
        match self.shards.run_now(group, verb) {
            // The member keeps its state through the load; a later heartbeat reports any rebalance.
            Err(GroupError::LoadInProgress) => Outcome::Now(Ok(())),
            Err(error) if error.depends_on_group_state() => self.shards.confirmed(group, Outcome::Now(Err(error))),
            result => Outcome::Now(result),
        }
    }

    /// Checks the member and epoch of an OffsetFetch. The fetch itself reports a coordinator that is unavailable.
    pub(crate) fn admit_fetch(&self, group: &str, member_id: &str, epoch: i32) -> Result<(), GroupError> {
        self.inspect(group, |shard| Ok(shard.admit_fetch(group, member_id, epoch))).unwrap_or(Ok(()))
    }

    /// LeaveGroup.
    pub fn leave(&self, group: &GroupId, leaving: &[Leaving]) -> Outcome<Result<Verdicts, GroupError>> {
        self.step(group, |shard, step| Ok(shard.leave(group, leaving, step)))
    }

    /// OffsetCommit, within the share of `principal`.
    pub(crate) fn commit(
        &self,
        principal: &str,
        api: CommitApi,
        commit: Commit,
    ) -> Outcome<Result<Verdicts, GroupError>> {
        let group = commit.group.clone();
        if let Err(error) = self.shards.check_min_isr(&group) {
            return Outcome::Now(Err(error.into()));
        }
        self.step(&group, |shard, step| {
            self.tell_if_full(&group, shard.on_behalf_of(principal, |shard| shard.commit(api, commit, step)))
        })
    }

    /// Logs a commit that a limit rejected, as a whole or in part.
    fn tell_if_full<T>(
        &self,
        group: &GroupId,
        result: Result<Vec<Result<T, GroupError>>, GroupError>,
    ) -> Result<Vec<Result<T, GroupError>>, GroupError> {
        let first_error = match &result {
            Ok(offsets) => offsets.iter().find_map(|offset| offset.as_ref().err()),
            Err(error) => Some(error),
        };
        if let Some(error) = first_error {
            log_if_limit(&self.shards.outside, group, error);
        }
        result
    }

    /// OffsetDelete.
    pub(crate) fn delete_partition_offsets(
        &self,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) -> Outcome<Result<Verdicts, GroupError>> {
        self.step(group, |shard, step| shard.delete_partition_offsets(group, partitions, step))
    }

    /// DeleteGroups, one of them.
    pub fn delete_group(&self, group: &GroupId) -> Outcome<Result<(), GroupError>> {
        self.step(group, |shard, step| shard.delete_group(group, step))
    }

    /// DescribeGroups, one of them; `None` if there is no such group.
    pub fn describe(&self, group: &GroupId) -> Outcome<Result<Option<DescribedGroup>, GroupError>> {
        if self.topic_id().is_none() {
            return Outcome::Now(Ok(None));
        }
        // The list of members is true of the moment, as in the answer to a heartbeat.
        let ran = self.shards.run_operation(group, |shard, _| match shard.group_type(group) {
            None | Some(GroupType::Classic) => Ok(shard.describe(group)),
            Some(_) => Err(GroupError::wrong_type(group, GroupType::Classic)),
        });
        Outcome::Now(ran.and_then(|ran| ran.result))
    }

    /// ListGroups. An error if a partition is not loaded yet: the list would not be whole.
    pub fn list(&self) -> Result<Vec<ListedGroup>, GroupError> {
        let mut listed = Vec::new();
        self.shards.each(|shard| listed.extend(shard.list()))?;
        Ok(listed)
    }

    /// Follows the metadata: takes over the partitions of `__consumer_offsets` that this broker leads now, and gives up
    /// those that others lead. Offsets that groups committed in topics that are gone are forgotten. To be called after each
    /// publication.
    pub fn follow(&self, registry: &Registry, node: i32) {
        let mut before = self.following.lock();
        let gone: Vec<_> = registry.image.topics_removed_since(&before).map(|topic| topic.name.clone()).collect();
        let (resized, list_changed) = registry.image.topics_resized_since(&before);
        let is_rewound = !rewinds::all(&registry.image).eq(rewinds::all(&before));
        let deleted_changed = deleted_topics::changed_since(&registry.image, &before).next().is_some();
        *before = registry.image.clone();
        self.shards.outside.image.store(registry.image.clone());
        self.shards.outside.full.budget.set_limit(self.shards.with_config(|config| config.memory.group_bytes));
        self.shards.follow(registry, node);
        drop(before);
        if is_rewound {
            self.shards.housekeep_all(|_, shard, step| shard.lower_rewound_offsets(step));
        }
        if !resized.is_empty() {
            let list_version = list_changed.then_some(registry.image.version);
            self.shards.housekeep_all(move |_, shard, _| shard.topics_changed(&resized, list_version));
        }
        if !gone.is_empty() || deleted_changed {
            self.shards.housekeep_all(move |_, shard, step| {
                shard.reconcile_after_deletions(&gone, step);
                // By the latest metadata: on a slow disk, the topics may have been recreated by now.
                let image = step.config.environment.image.clone();
                let successor = |name: &Arc<str>| (name.clone(), image.topic(name).map(|topic| topic.id));
                shard.topics_deleted(&gone.iter().map(successor).collect(), step);
            });
        }
    }

    /// Reads the partitions that [`follow`](Groups::follow) found records in. Waits for the disk; groups of a partition are
    /// served as soon as it is read.
    pub fn load(&self) {
        self.shards.load(|cell| self.forget_replaced(cell));
    }

    /// Nobody told this shard of topics that were deleted before it was read.
    fn forget_replaced(&self, cell: &Arc<Cell<Shard>>) {
        self.shards.housekeeping(cell, |shard, step| {
            shard.reconcile_saved_offsets(step);
            let image = step.config.environment.image.clone();
            shard.forget_replaced(&|topic| image.topic(topic).map(|topic| topic.id), step);
        });
    }

    /// Whether this broker can coordinate the group now.
    pub(crate) fn coordinates(&self, group: &str) -> Result<(), GroupError> {
        Ok(self.shards.coordinates(group)?)
    }

    /// Whether this broker leads the group's partition and has not loaded it yet.
    pub(crate) fn is_loading(&self, group: &str) -> bool {
        self.shards.is_loading(group)
    }

    /// Reads the partition that holds the group again if it could not be written and can be again. Waits for the disk.
    pub fn resume(&self, group: &str) {
        self.shards.resume(group, |cell| self.forget_replaced(cell));
    }

    /// Stops: parked clients are sent to look for the coordinator again.
    pub fn stop(&self) {
        self.shards.stop();
    }

    /// The timer task: fires the timers of all groups and expires offsets, until it is dropped.
    pub(crate) async fn run_timers(self: Arc<Self>) {
        let groups = self.clone();
        tokio::join!(
            self.shards.run(move || groups.load()),
            self.run_jobs(JobKind::Assignment),
            self.run_jobs(JobKind::Regex),
            self.log_holders()
        );
    }

    /// A verb that only reads, and is told below which offset records count. That is all of them, and the answer waits
    /// until they are committed. But while replicas are missing nobody knows when that will be: then only what is
    /// committed counts, and what the last coordinator has written for this group.
    pub(super) fn read<T: Send + 'static>(
        &self,
        group: &str,
        verb: impl FnOnce(&Shard, i64) -> T,
    ) -> Outcome<Result<T, GroupError>> {
        let look = || -> Result<_, GroupError> {
            let cell = self.shards.cell(group)?;
            let inner = cell.ready()?;
            let (below, until) = if cell.partition.has_min_isr() {
                (i64::MAX, inner.machine.depends_on(group))
            } else {
                (cell.partition.acknowledged_offset(), inner.machine.read_to(group))
            };
            let answer = verb(&inner.machine, below);
            drop(inner);
            Ok((cell, until, answer))
        };
        match look() {
            Ok((cell, until, answer)) => cell.when_committed(until, Ok(answer)),
            Err(error) => Outcome::Now(Err(error)),
        }
    }

    /// A verb whose answer is known at once, and given when what it rests on is safe.
    pub(crate) fn step<T: Send + 'static>(
        &self,
        group: &str,
        verb: impl FnOnce(&mut Shard, &mut Step) -> Result<T, GroupError>,
    ) -> Outcome<Result<T, GroupError>> {
        self.shards.step(group, verb)
    }

    /// A verb whose answer may come in a later step. Where it `may_write`, the replicas that this takes must be there.
    fn parkable<T: Send + 'static, E: From<GroupError> + Send + 'static>(
        &self,
        group: &str,
        token: Token,
        may_write: impl FnOnce(&Shard) -> bool,
        verb: impl FnOnce(&mut Shard, &mut Step),
        unpack: impl Fn(Answer) -> Result<T, E> + Send + 'static,
    ) -> Outcome<Result<T, E>> {
        let (cell, mut receiver) = match self.park(group, token, may_write, verb) {
            Ok(parked) => parked,
            Err(error) => return Outcome::Now(Err(error.into())),
        };
        let given = |cell: &Arc<Cell<Shard>>, Released { answer, until }: Released| match &answer {
            Answer::Join(result) => {
                let is_final = result.as_ref().is_err_and(|refused| refused.error.depends_on_group_state());
                cell.confirmed_if(is_final, cell.when_durable(until, Ok::<_, GroupError>(answer)))
            }
            Answer::Sync(result) => {
                let is_final = result.as_ref().is_err_and(GroupError::depends_on_group_state);
                cell.confirmed_if(is_final, cell.when_stored(until, Ok(answer)))
            }
        };
        let unpack = move |answer: Result<Answer, GroupError>| unpack(answer?);
        match receiver.try_recv() {
            Ok(released) => given(&cell, released).map(unpack),
            Err(oneshot::error::TryRecvError::Closed) => Outcome::Now(Err(GroupError::NotCoordinator.into())),
            Err(oneshot::error::TryRecvError::Empty) => Outcome::Later(Box::pin(async move {
                let Ok(released) = receiver.await else { return Err(GroupError::NotCoordinator.into()) };
                let answer = given(&cell, released).wait().await;
                unpack(answer)
            })),
        }
    }

    fn park(
        &self,
        group: &str,
        token: Token,
        may_write: impl FnOnce(&Shard) -> bool,
        verb: impl FnOnce(&mut Shard, &mut Step),
    ) -> Result<(Arc<Cell<Shard>>, oneshot::Receiver<Released>), GroupError> {
        let cell = self.shards.cell(group)?;
        let mut inner = cell.ready()?;
        if may_write(&inner.machine) {
            cell.check_min_isr()?;
        }
        let (sender, receiver) = oneshot::channel();
        inner.per_shard.insert(token, sender);
        let _ = self.shards.take_step(&cell, &mut inner, group, verb);
        self.shards.publish_due(&cell, &inner);
        drop(inner);
        Ok((cell, receiver))
    }

    /// Whether the group is coordinated here, as far as this broker can know ([`Partition::leadership_confirmed`]). Clients
    /// ask again after `LoadInProgress`; after other codes, some give up.
    ///
    /// [`Partition::leadership_confirmed`]: crate::partition::Partition::leadership_confirmed
    pub(super) fn coordination_confirmed(&self, group: &str) -> Result<(), GroupError> {
        if self.shards.cell(group)?.partition.leadership_confirmed() { Ok(()) } else { Err(GroupError::LoadInProgress) }
    }

    /// Whether this broker takes itself for the group's coordinator, without a recent sign of it.
    pub(crate) fn is_unconfirmed(&self, group: &str) -> bool {
        self.coordination_confirmed(group) == Err(GroupError::LoadInProgress)
    }
}
