//! Copies the start offsets of share groups, so that they skip no unfinished record after a promotion or a failover.
//!
//! The source reports no delivery state, so the finished records above a start offset are delivered again. A copy follows the
//! source in both directions, until a member or a reset initializes its partition here ([`Job::Copy`]).

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::config::group::SHARE_OFFSET_RESET;
use jackdaw_broker_core::controller::internal_topics;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::share::Job;
use jackdaw_broker_core::group::{GroupError, GroupId};
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{IncrementalAlterConfigsRequest, ResponseError, StrBytes};

use super::{Copier, Report, Targets};
use crate::control_plane::call::call_controller;
use crate::coordinator::NO_PRINCIPAL;
use crate::mirror::source::{SourceError, SourceGroup, SourceOffset};
use crate::replication::leader_offsets::ByPartition;
use crate::share::state::jobs::{self, StartOffsets};
use crate::share::state::lag::summaries;

const GROUP_RESOURCE: i8 = 32;
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// The start offsets that each group had at the source when they were last compared with the local ones.
pub(super) type Seen = HashMap<GroupId, ByPartition<i64>>;

/// What the groups of one copy have in common.
pub(super) struct Round<'a> {
    pub(super) image: &'a Image,
    /// The topics that still mirror the source topic of the same name.
    pub(super) targets: &'a Targets,
    pub(super) high_watermarks: &'a ByPartition<i64>,
    pub(super) is_exact: bool,
    pub(super) is_failback: bool,
}

/// A start offset of the source.
struct Start {
    at_source: i64,
    /// How far the holdback lets the copy advance; `None` if not at all.
    released: Option<i64>,
    high_watermark: i64,
}

impl Start {
    /// The value of a copy that replaces `local`.
    fn copy(&self, local: i64) -> i64 {
        self.released.unwrap_or(local.max(0)).min(self.at_source).min(self.high_watermark)
    }
}

impl Copier<'_> {
    pub(super) async fn store_share_groups(&mut self, groups: &[SourceGroup], round: &Round<'_>, report: &mut Report) {
        let mut copies = Vec::with_capacity(groups.len());
        for group in groups {
            copies.push(self.store_share_group(group, round));
        }
        let results = join_all(copies).await;
        for (group, (seen, Report { skipped, error, .. })) in groups.iter().zip(results) {
            if matches!(group.offsets, Err(ResponseError::GroupAuthorizationFailed)) && error.is_none() {
                self.denied.insert(group.id.clone(), self.broker.clock.monotonic());
            }
            self.seen_starts.entry(group.id.clone()).or_default().extend(seen);
            skipped.into_iter().for_each(|(id, reason)| report.skip(&id, reason));
            report.error = report.error.take().or(error);
        }
        if report.error.is_none() {
            let listed: HashSet<_> = groups.iter().map(|group| &group.id).collect();
            self.seen_starts.retain(|id, _| listed.contains(id));
        }
    }

    /// Also returns the source's start offsets that need no further comparison.
    async fn store_share_group(&self, group: &SourceGroup, round: &Round<'_>) -> (ByPartition<i64>, Report) {
        let (id, mut report) = (&group.id, Report::default());
        let rejected = |error| SourceError::Rejected { api: "DescribeShareGroupOffsets", error }.to_string();
        let obstacle = match (&group.offsets, self.local_obstacle(round.image)) {
            // It was deleted after it was listed.
            (Err(ResponseError::GroupIdNotFound), _) => None,
            (_, Some(obstacle)) => Some(obstacle),
            (Ok(offsets), None) => match self.copy_start_offsets(id, offsets, round, &mut report).await {
                Ok(seen) => return (seen, report),
                Err(error @ GroupError::WrongGroupType(_)) => {
                    report.skip(id, error);
                    None
                }
                Err(error) => {
                    report.fail(id, error);
                    None
                }
            },
            (Err(error), None) if error.is_retriable() => {
                report.fail(id, rejected(*error));
                // A failover does not wait for the source to recover.
                (!self.broker.groups.is_share_group(id)).then(|| rejected(*error))
            }
            (Err(error), None) => Some(rejected(*error)),
        };
        if let Some(obstacle) = obstacle {
            report.skip(id, format!("its start offsets are not copied, so it repeats finished records: {obstacle}"));
            if let Err(error) = self.start_at_beginning(id, round.image).await {
                report.fail(id, format_args!("cannot set {SHARE_OFFSET_RESET}=earliest on it: {error}"));
            }
        }
        (ByPartition::new(), report)
    }

    /// Why this cluster cannot store the state of any share group.
    fn local_obstacle(&self, image: &Image) -> Option<String> {
        if !SHARE_VERSION.is_enabled(image) {
            return Some(format!("{} is 0 in this cluster", SHARE_VERSION.name));
        }
        let [.., required] = internal_topics::all_required(&self.broker.config());
        let has_brokers = self.broker.cluster.is_alone() || image.brokers.len() >= required.replicas;
        (!has_brokers && image.topic(required.topic).is_none())
            .then(|| format!("this cluster has fewer brokers than {}={}", required.setting, required.replicas))
    }

    /// Starts a group without copied start offsets at the beginning of all topics, unless it has its own setting.
    async fn start_at_beginning(&self, group: &str, image: &Image) -> Result<(), String> {
        if has_own_reset(image, group) {
            return Ok(());
        }
        let config =
            AlterableConfig::default().with_name(SHARE_OFFSET_RESET.into()).with_value(Some("earliest".into()));
        let resource = AlterConfigsResource::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(StrBytes::from_string(group.to_owned()))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = call_controller(self.broker, &request, CONTROLLER_TIMEOUT).await.map_err(|it| it.to_string())?;
        let error = response.responses.iter().find_map(|it| ResponseError::try_from_code(it.error_code));
        error.map_or(Ok(()), |error| Err(error.to_string()))
    }

    /// All local partitions of the group's topics, and the start offsets that the source has in them.
    fn starts(
        &self,
        group: &GroupId,
        offsets: &[SourceOffset],
        round: &Round<'_>,
        report: &mut Report,
    ) -> (Assignment, ByPartition<Start>) {
        let (mut partitions, mut starts) = (Assignment::new(), ByPartition::new());
        for offset in offsets {
            let target = round.targets.get(&offset.topic);
            if let Some(topic) = target.and_then(|target| round.image.topic_by_id(target.id)) {
                partitions.entry(topic.id).or_insert_with(|| (0..).take(topic.partitions.len()).collect());
            }
            match target.and_then(|it| Some((it, *round.high_watermarks.get(&(it.id, offset.partition))?))) {
                None => report.fail_partition(group, offset),
                Some(_) if offset.offset < 0 => {}
                Some((target, high_watermark)) => {
                    let commit = target.commit(offset);
                    let released = if round.is_exact { Some(commit) } else { self.holdback.released(group, &commit) };
                    let start =
                        Start { at_source: offset.offset, released: released.map(|it| it.offset), high_watermark };
                    starts.insert((target.id, offset.partition), start);
                }
            }
        }
        (partitions, starts)
    }

    async fn copy_start_offsets(
        &self,
        group: &GroupId,
        offsets: &[SourceOffset],
        round: &Round<'_>,
        report: &mut Report,
    ) -> Result<ByPartition<i64>, GroupError> {
        let (partitions, starts) = self.starts(group, offsets, round, report);
        let states: BTreeMap<_, _> = summaries(self.broker, group, &partitions).await.into_iter().collect();
        let present = self.broker.groups.inspect(group, |shard| {
            Ok((!shard.describe_share_group(group)?.members.is_empty(), shard.initialized_share_partitions(group)?))
        });
        let (has_members, initialized) = match present {
            Err(GroupError::GroupIdNotFound) => (false, Assignment::new()),
            present => present?,
        };
        let (mut due, mut seen) = (StartOffsets::new(), ByPartition::new());
        for (key @ (topic, index), state) in states {
            let local = state.map_err(|error| GroupError::NotAvailable(error.to_string()))?.start_offset;
            let is_copy = initialized.get(&topic).is_none_or(|indexes| !indexes.contains(&index));
            let is_replaceable = is_copy || !has_members;
            let Some(start) = starts.get(&key) else {
                // Kafka may store no start offset until the first acknowledgement, although records are unfinished.
                if local < 0 && is_replaceable && !has_own_reset(round.image, group) {
                    due.insert(key, 0);
                }
                continue;
            };
            let previous = self.seen_starts.get(group).and_then(|seen| seen.get(&key));
            let is_overtaken =
                previous.map_or(round.is_failback, |it| *it != start.at_source && start.at_source > local);
            if is_replaceable {
                seen.insert(key, start.at_source);
            }
            let is_due = if is_copy { start.copy(local) != local } else { local < 0 || is_overtaken };
            if is_due && is_replaceable {
                due.insert(key, start.copy(local));
            } else if !is_copy && local != start.at_source {
                let name = round.image.topic_by_id(topic).map_or("", |topic| &topic.name);
                let at_source = start.at_source;
                let reason =
                    format!("its start offset in {name}-{index} is {local} here, and {at_source} at the source");
                report.skip(group, reason);
            }
        }
        if due.is_empty() {
            return Ok(seen);
        }
        let stored = jobs::alter(self.broker.clone(), NO_PRINCIPAL.into(), group.clone(), due, Job::Copy).await?;
        match stored.failures.values().next() {
            Some(error) => Err(GroupError::NotAvailable(error.to_string())),
            None if stored.leaderless.is_empty() => Ok(seen),
            None => Err(GroupError::NotAvailable("one of its partitions has no leader here".to_owned())),
        }
    }
}

fn has_own_reset(image: &Image, group: &str) -> bool {
    image.group_configs.get(group).is_some_and(|configs| configs.contains_key(SHARE_OFFSET_RESET))
}
