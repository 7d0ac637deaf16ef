//! The values of Kafka's records 17, 19, 21 and 22. Record 20 is shared by all kinds, and 23 is the topology.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::reconcile::{Current, State};
use super::tasks::{self, Task, Tasks};
use super::topology::KeyValue;
use crate::group::modern::MemberEpoch;

const STANDBY_REPLICAS: &str = "num.standby.replicas";

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    /// What a member has reported about itself (record 19).
    #[derive(Eq)]
    pub struct Profile {
        instance_id: Option<Arc<str>> = None,
        rack_id: Option<Arc<str>> = None,
        client_id: Arc<str>,
        client_host: Arc<str>,
        rebalance_timeout_ms: i32 = -1,
        topology_epoch: i32,
        process_id: Arc<str>,
        endpoint: Option<Endpoint> = None,
        client_tags: Vec<KeyValue>,
    }
    /// Where an application serves interactive queries (`application.server`).
    #[derive(Eq)]
    pub struct Endpoint {
        host: Arc<str>,
        port: u16,
    }
    pub(super) struct MetadataValue {
        epoch: i32,
        metadata_hash: i64,
        validated_topology_epoch: i32 [tag 0] = -1,
        assignment_configs: Option<Vec<KeyValue>> [tag 1] = None,
    }
    pub(super) struct TargetValue {
        active: Vec<TaskIds>,
        standby: Vec<TaskIds>,
        warmup: Vec<TaskIds>,
    }
    pub(super) struct CurrentValue {
        epoch: i32,
        previous_epoch: i32,
        state: i8,
        active: Vec<TaskIds>,
        standby: Vec<TaskIds>,
        warmup: Vec<TaskIds>,
        revoking_active: Vec<TaskIds>,
        revoking_standby: Vec<TaskIds>,
        revoking_warmup: Vec<TaskIds>,
    }
    pub(super) struct TaskIds {
        subtopology: Arc<str>,
        partitions: Vec<i32>,
        // Only in the active tasks of record 22.
        epochs: Option<Vec<i32>> [tag 0] = None,
    }
}

/// What the group epoch depends on, apart from the members and the topics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Basis {
    /// The topology's epoch, if its topics are ready.
    pub(super) validated_topology_epoch: Option<i32>,
    pub(super) standby_replicas: usize,
}

impl MetadataValue {
    pub(super) fn new(epoch: i32, metadata_hash: i64, basis: Basis) -> MetadataValue {
        let standbys = basis.standby_replicas.to_string();
        let standbys = KeyValue::default().with_key(STANDBY_REPLICAS.into()).with_value(standbys.into());
        MetadataValue {
            epoch,
            metadata_hash,
            validated_topology_epoch: basis.validated_topology_epoch.unwrap_or(-1),
            assignment_configs: Some(vec![standbys]),
            ..MetadataValue::default()
        }
    }

    pub(super) fn basis(&self) -> Basis {
        let standbys = self.assignment_configs.iter().flatten().find(|config| &*config.key == STANDBY_REPLICAS);
        Basis {
            validated_topology_epoch: Some(self.validated_topology_epoch).filter(|epoch| *epoch != -1),
            standby_replicas: standbys.and_then(|config| config.value.parse().ok()).unwrap_or(0),
        }
    }
}

fn list(tasks: &BTreeSet<Task>) -> Vec<TaskIds> {
    let lists = tasks::by_subtopology(tasks).into_iter();
    lists.map(|(id, partitions)| TaskIds::default().with_subtopology(id.clone()).with_partitions(partitions)).collect()
}

fn list_with_epochs(tasks: &BTreeSet<Task>, since: &BTreeMap<Task, i32>) -> Vec<TaskIds> {
    let mut epochs = tasks.iter().map(|task| since.get(task).copied().unwrap_or(0));
    let mut lists = list(tasks);
    for ids in &mut lists {
        ids.epochs = Some(epochs.by_ref().take(ids.partitions.len()).collect());
    }
    lists
}

fn each(ids: &TaskIds) -> impl Iterator<Item = Task> {
    tasks::of_subtopology(ids.subtopology.clone(), ids.partitions.iter().copied())
}

/// No release of Kafka assigns warm-up tasks, so there are none to read.
fn to_tasks(active: &[TaskIds], standby: &[TaskIds]) -> Tasks {
    Tasks { active: active.iter().flat_map(each).collect(), standby: standby.iter().flat_map(each).collect() }
}

impl From<&Tasks> for TargetValue {
    fn from(tasks: &Tasks) -> TargetValue {
        TargetValue::default().with_active(list(&tasks.active)).with_standby(list(&tasks.standby))
    }
}

impl From<TargetValue> for Tasks {
    fn from(value: TargetValue) -> Tasks {
        to_tasks(&value.active, &value.standby)
    }
}

impl From<&Current> for CurrentValue {
    fn from(current: &Current) -> CurrentValue {
        CurrentValue {
            epoch: current.epoch.current,
            previous_epoch: current.epoch.previous,
            state: current.state as i8,
            active: list_with_epochs(&current.assigned.active, &current.since),
            standby: list(&current.assigned.standby),
            revoking_active: list_with_epochs(&current.revoking.active, &current.since),
            revoking_standby: list(&current.revoking.standby),
            ..CurrentValue::default()
        }
    }
}

impl From<CurrentValue> for Current {
    fn from(value: CurrentValue) -> Current {
        let mut since = BTreeMap::new();
        for ids in value.active.iter().chain(&value.revoking_active) {
            // Kafka 4.1 stores no epochs.
            let epochs = ids.epochs.iter().flatten().copied().chain(std::iter::repeat(value.epoch.max(0)));
            since.extend(each(ids).zip(epochs));
        }
        Current {
            epoch: MemberEpoch { current: value.epoch, previous: value.previous_epoch },
            // From an unknown state, the safe way forward is to revoke what is pending.
            state: match value.state {
                1 => State::Stable,
                3 => State::Unreleased,
                _ => State::Unrevoked,
            },
            assigned: to_tasks(&value.active, &value.standby),
            revoking: to_tasks(&value.revoking_active, &value.revoking_standby),
            since,
        }
    }
}
