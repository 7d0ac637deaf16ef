//! Computes and stores the target assignment.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::{ConsumerGroup, values};
use crate::group::assignors::{self, Assignment, Assignor, Racks};
use crate::group::effects::JobKind;
use crate::group::modern::{Context, encode_target};
use crate::group::{GroupError, MemberId};
use crate::metadata::image::Image;

/// The largest number of members, subscriptions and partitions that is assigned under the shard's lock.
const MAX_INLINE_SIZE: usize = 5000;

/// What an assignor needs. It shares its large parts with the group.
struct Input {
    assignor: Assignor,
    members: Vec<InputMember>,
    topic_ids: HashMap<Arc<str>, Uuid>,
    partition_counts: BTreeMap<Uuid, i32>,
    /// The metadata, if members and brokers have racks.
    image: Option<Arc<Image>>,
    /// Whether consumers can fetch from followers.
    selects_replicas: bool,
}

struct InputMember {
    id: MemberId,
    instance_id: Option<Arc<str>>,
    rack: Option<Arc<str>>,
    /// The topics that it names, and those that match its regular expression.
    topics: [Arc<[Arc<str>]>; 2],
    target: Option<Arc<Assignment>>,
}

impl Input {
    /// The targets that change.
    fn assign(&self) -> Vec<(MemberId, Assignment)> {
        let mut subscriptions = HashMap::new();
        for member in &self.members {
            subscriptions.entry(&member.topics).or_insert_with(|| -> Vec<Uuid> {
                let names = member.topics.iter().flat_map(|names| names.iter());
                names.filter_map(|name| self.topic_ids.get(name).copied()).collect()
            });
        }
        let nothing = Assignment::new();
        let members = self.members.iter().map(|member| assignors::Member {
            id: &member.id,
            instance_id: member.instance_id.as_deref(),
            topics: &subscriptions[&member.topics],
            current: member.target.as_deref().unwrap_or(&nothing),
        });
        let of_partition = |topic, index| self.racks_of(topic, index).unwrap_or_default();
        let of_members = || self.members.iter().map(|member| member.rack.as_deref()).collect();
        let racks = self.image.is_some().then(|| Racks { of_members: of_members(), of_partition: &of_partition });
        let targets = self.assignor.assign(&members.collect::<Vec<_>>(), &self.partition_counts, racks.as_ref());
        let changed = self.members.iter().zip(targets).filter(|(member, new)| member.target.as_deref() != Some(new));
        changed.map(|(member, target)| (member.id.clone(), target)).collect()
    }

    /// The racks of the replicas that serve consumers. The preferred leader counts, so that a failover moves nothing.
    fn racks_of(&self, topic: Uuid, index: i32) -> Option<Vec<&str>> {
        let image = self.image.as_ref()?;
        let replicas = &image.topic_by_id(topic)?.partitions.get(usize::try_from(index).ok()?)?.replicas;
        let serving = replicas.iter().take(if self.selects_replicas { replicas.len() } else { 1 });
        Some(serving.filter_map(|id| image.brokers.get(id)?.registration.rack.as_deref()).collect())
    }
}

impl ConsumerGroup {
    /// Starts a group epoch if the subscribed topics changed, and computes the target assignment if one is due.
    pub(super) fn update_target(&mut self, cx: &mut Context) -> Result<(), GroupError> {
        if let Some(next) = self.next_epochs(false, cx) {
            cx.write_subscription([values::metadata(&next)], self.topics.demand())?;
            self.epochs = next;
        }
        if !self.epochs.is_assigning() || self.is_computing {
            return Ok(());
        }
        let partitions: usize = self.topics.partition_counts().values().map(|count| *count as usize).sum();
        if !self.epochs.is_assignment_due(cx, self.members.len() + partitions) {
            return Ok(());
        }
        let (epoch, input) = (self.epochs.group, self.input(cx));
        let subscriptions = input.members.iter().flat_map(|member| &member.topics).map(|topics| topics.len());
        if input.members.len() + subscriptions.sum::<usize>() + partitions <= MAX_INLINE_SIZE {
            return self.put_target(epoch, input.assign(), cx);
        }
        self.is_computing = true;
        cx.offload(
            JobKind::Assignment,
            move || input.assign(),
            move |group: &mut ConsumerGroup, targets, cx| {
                group.is_computing = false;
                if let Err(error) = group.put_target(epoch, targets, cx) {
                    tracing::warn!(group = ?cx.group(), %error, "cannot store the group's target assignment; retrying");
                    group.epochs.target_ms = cx.now_ms();
                }
            },
        );
        Ok(())
    }

    fn input(&self, cx: &Context) -> Input {
        let members = self.members.iter().map(|(id, member)| InputMember {
            id: id.clone(),
            instance_id: member.spec.instance_id.clone(),
            rack: member.spec.rack_id.clone(),
            topics: [member.spec.topics.clone(), self.regexes.topics_of(&member.spec.regex)],
            target: self.targets.get(id).cloned(),
        });
        let has_racks = self.members.iter().any(|(_, member)| member.spec.rack_id.is_some())
            && cx.image().brokers.values().any(|broker| broker.registration.rack.is_some());
        Input {
            image: has_racks.then(|| cx.image().clone()),
            selects_replicas: cx.broker().selects_replica_by_rack,
            assignor: self.assignor(&cx.broker().consumer_groups.assignors),
            members: members.collect(),
            topic_ids: self.topics.names().filter_map(|name| Some((name.clone(), self.topics.get(name)?.0))).collect(),
            partition_counts: self.topics.partition_counts().clone(),
        }
    }

    /// Stores the targets that were computed for `epoch`, except those of members that have left since.
    fn put_target(
        &mut self,
        epoch: i32,
        mut targets: Vec<(MemberId, Assignment)>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        targets.retain(|(id, _)| self.members.get(id).is_some());
        self.epochs.write_target(epoch, targets.iter().map(|(id, target)| encode_target(id, target)).collect(), cx)?;
        self.is_target_partial = false;
        self.targets.extend(targets.into_iter().map(|(id, target)| (id, Arc::new(target))));
        Ok(())
    }
}
