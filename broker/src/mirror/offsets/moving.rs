//! Lets the groups of a mirror that forwards move in either direction, so that each runs in one cluster at a time.
//!
//! # Invariants
//!
//! - The source wins: while a group has members there that may use a topic that is not stopped, it has none here.
//! - A group starts here only when its offsets are copied in full (`mirror/holds.rs`).
//! - Local commits are copied to the source, which accepts them only while the group is empty there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::shard::CommitOffset;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, ResponseError, StrBytes};

use super::{Copier, Reading, Report, Targets, targets_in};
use crate::mirror::source::{SourceError, SourceGroup, SourceOffset, group_id, topic_name};

/// No broker lists a group while its coordinator changes. A held one stays held for this long then.
const UNLISTED_HOLD: Duration = Duration::from_secs(30);

impl Copier<'_> {
    /// Removes the local members of the groups that run at the source.
    pub(super) async fn give_way(&self, groups: &[SourceGroup], report: &mut Report) {
        for SourceGroup { id, .. } in groups.iter().filter(|it| runs_at_source(it) && self.has_local_members(&it.id)) {
            tracing::info!(mirror = self.name, group = ?id, "removing the members of a group that runs at the source");
            let removed = self.broker.groups.step(id, |shard, step| {
                shard.remove_members(id, step);
                Ok(())
            });
            if let Err(error) = removed.wait().await {
                report.fail(id, error);
            }
        }
    }

    /// Publishes which groups may not start here. `groups` is a complete reading in the mirroring topics, which began at
    /// `began_at` and has been stored.
    pub(super) async fn publish_holds(
        &self,
        (image, mirror): (&Image, &Mirror),
        groups: &[SourceGroup],
        targets: &Targets,
        began_at: Duration,
    ) {
        let states = [MirrorState::Paused, MirrorState::Failed, MirrorState::Rewinding];
        let suspended: Targets = states.into_iter().flat_map(|state| targets_in(image, self.name, state)).collect();
        let (mut of_suspended, mut report) = (Vec::new(), Report::default());
        if !suspended.is_empty() {
            match self.read(image, mirror, &suspended, Reading::Periodic, &mut report).await {
                Ok(groups) if report.error.is_none() => of_suspended = groups,
                _ => return,
            }
            self.give_way(&of_suspended, &mut report).await;
        }
        let mut held = self.broker.mirror_holds.held(self.name);
        let is_listed = |id: &GroupId| groups.binary_search_by(|group| group.id.cmp(id)).is_ok();
        held.retain(|id| {
            !is_listed(id) && self.histories.get(id).is_some_and(|(_, at)| began_at < *at + UNLISTED_HOLD)
        });
        held.extend(groups.iter().chain(&of_suspended).filter(|it| self.is_held(it, targets)).map(|it| it.id.clone()));
        self.broker.mirror_holds.publish(self.name, began_at, held);
    }

    fn is_held(&self, group: &SourceGroup, targets: &Targets) -> bool {
        let is_copied = |it: &SourceOffset| {
            let local = self
                .broker
                .groups
                .inspect(&group.id, |shard| Ok(shard.committed_offset(&group.id, &it.topic, it.partition)));
            // An offset beyond the end of the log is copied as that end.
            let released = || self.holdback.released(&group.id, &targets.get(&it.topic)?.commit(it));
            local.ok().flatten().is_some_and(|local| {
                local >= it.offset || released().is_some_and(|released| released.offset == it.offset)
            })
        };
        match &group.offsets {
            Ok(offsets) => runs_at_source(group) || !offsets.iter().all(is_copied),
            Err(ResponseError::GroupIdNotFound | ResponseError::GroupAuthorizationFailed) => false,
            Err(_) => true,
        }
    }

    /// Commits the local offsets at the source, for the groups that are empty or missing there.
    pub(super) async fn forward_commits(
        &mut self,
        mirror: &Mirror,
        groups: &[SourceGroup],
        targets: &Targets,
        report: &mut Report,
    ) {
        let listed: HashSet<&GroupId> = groups.iter().map(|group| &group.id).collect();
        let idle = groups.iter().filter(|group| !group.has_members);
        let idle = idle.filter_map(|it| Some((&it.id, it.offsets.as_deref().ok()?, Some(it.coordinator))));
        let is_missing =
            |id: &GroupId| mirror.matches_group(id) && !listed.contains(id) && !self.denied.contains_key(id);
        let missing = self.broker.groups.ids(&is_missing);
        let mut calls = Vec::new();
        for (id, at_source, coordinator) in idle.chain(missing.iter().map(|id| (id, &[][..], None))) {
            let due = self.due(id, at_source, targets);
            if !due.is_empty() {
                calls.push(self.commit_at_source(id.clone(), due, coordinator));
            }
        }
        let (results, now) = (join_all(calls).await, self.broker.clock.monotonic());
        for (id, result) in results {
            match result {
                Ok(accepted) if accepted.is_empty() => {}
                Ok(accepted) => {
                    let (history, at) = self.histories.entry(id).or_default();
                    accepted.iter().for_each(|commit| history.note_forwarded(commit));
                    *at = now;
                }
                Err(error) => report.fail(&id, format_args!("its commits are not copied to the source: {error}")),
            }
        }
    }

    fn due(&self, id: &GroupId, at_source: &[SourceOffset], targets: &Targets) -> Vec<CommitOffset> {
        let at_source: HashMap<_, _> = at_source.iter().map(|it| ((&*it.topic, it.partition), it.offset)).collect();
        let (unknown, history) = (Default::default(), self.histories.get(id).map(|(history, _)| history));
        let due = self.broker.groups.inspect(id, |shard| {
            let topic = |name: &str| targets.get(name).map(|target| (target.id, target.since_ms));
            let at_source = |topic: &str, partition| at_source.get(&(topic, partition)).copied();
            Ok(shard.offsets_to_forward(id, &topic, &at_source, history.unwrap_or(&unknown)))
        });
        due.unwrap_or_default()
    }

    /// Returns the offsets that the source has accepted. Without a `coordinator`, it tries every broker.
    async fn commit_at_source(
        &self,
        id: GroupId,
        offsets: Vec<CommitOffset>,
        coordinator: Option<i32>,
    ) -> (GroupId, Result<Vec<CommitOffset>, SourceError>) {
        use ResponseError::{
            CoordinatorLoadInProgress, IllegalGeneration, NotCoordinator, RebalanceInProgress, UnknownMemberId,
        };
        let request = commit_request(&id, &offsets);
        let commit = async {
            for connection in
                coordinator.map_or_else(|| self.source.brokers(), |id| Vec::from_iter(self.source.broker(id)))
            {
                let response = connection.call(&request).await?;
                let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
                match codes.find_map(ResponseError::try_from_code) {
                    None => return Ok(offsets),
                    Some(NotCoordinator) => {}
                    // The next reading shows what has changed, such as a new member.
                    Some(CoordinatorLoadInProgress | UnknownMemberId | IllegalGeneration | RebalanceInProgress) => {
                        break;
                    }
                    Some(error) => return Err(SourceError::Rejected { api: "OffsetCommit", error }),
                }
            }
            Ok(Vec::new())
        };
        (id, commit.await)
    }
}

fn runs_at_source(group: &SourceGroup) -> bool {
    group.has_members && group.may_use_topics()
}

fn commit_request(group: &str, offsets: &[CommitOffset]) -> OffsetCommitRequest {
    let mut topics = BTreeMap::<&str, Vec<_>>::new();
    for it in offsets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(it.partition)
            .with_committed_offset(it.offset)
            .with_committed_leader_epoch(it.leader_epoch)
            .with_committed_metadata(Some(StrBytes::from_string(it.metadata.to_string())));
        topics.entry(&it.topic).or_default().push(partition);
    }
    let topic = |(name, partitions)| {
        OffsetCommitRequestTopic::default().with_name(topic_name(name)).with_partitions(partitions)
    };
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics.into_iter().map(topic).collect())
}
