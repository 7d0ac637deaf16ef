//! Where interactive queries find each partition: one entry for each `application.server`.
//!
//! The threads of an instance share an entry, because the Java client up to 4.3 keeps only the last entry of an endpoint
//! (KAFKA-20782). An entry is rebuilt only when one of its members has changed, and responses share it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::layout::{Consumed, Layout};
use super::records::Endpoint;
use super::tasks::Tasks;
use crate::group::MemberId;

/// The charge for a task covers a cached partition of this many input topics.
const CACHED_INPUTS: usize = 4;
/// The epoch of the empty list, on every coordinator.
pub(super) const EMPTY_EPOCH: i32 = 0;

/// The partitions that the members with one endpoint serve, by topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// The members' endpoint.
    pub endpoint: Endpoint,
    /// The inputs of their active tasks.
    pub active: Vec<(Arc<str>, Vec<i32>)>,
    /// The inputs of their standby tasks.
    pub standby: Vec<(Arc<str>, Vec<i32>)>,
}

/// The entries of a group at one endpoint epoch.
#[derive(Clone, Debug)]
pub struct EndpointList(pub(super) Arc<[Arc<Entry>]>);

impl EndpointList {
    /// The entries by host and port. This may have to expand them, so the shard should not be locked.
    pub fn entries(&self) -> impl Iterator<Item = Cow<'_, EndpointPartitions>> {
        self.0.iter().map(|entry| entry.partitions())
    }
}

impl PartialEq for EndpointList {
    fn eq(&self, other: &EndpointList) -> bool {
        self.entries().eq(other.entries())
    }
}

impl Eq for EndpointList {}

#[derive(Debug)]
pub(super) enum Entry {
    Expanded(EndpointPartitions),
    /// Its partitions would take far more memory than its tasks, so each response expands them.
    Compact {
        endpoint: Endpoint,
        active: Consumed,
        standby: Consumed,
    },
}

impl Entry {
    fn new(endpoint: Endpoint, members: &[&Tasks], layout: &Layout) -> Entry {
        let active = layout.consumed(members.iter().flat_map(|tasks| &tasks.active));
        let standby = layout.consumed(members.iter().flat_map(|tasks| &tasks.standby));
        let is_wide = active.most_inputs().max(standby.most_inputs()) > CACHED_INPUTS;
        let compact = Entry::Compact { endpoint, active, standby };
        if is_wide { compact } else { Entry::Expanded(compact.partitions().into_owned()) }
    }

    fn partitions(&self) -> Cow<'_, EndpointPartitions> {
        match self {
            Entry::Expanded(partitions) => Cow::Borrowed(partitions),
            Entry::Compact { endpoint, active, standby } => Cow::Owned(EndpointPartitions {
                endpoint: endpoint.clone(),
                active: active.by_topic(),
                standby: standby.by_topic(),
            }),
        }
    }
}

#[derive(Debug, Default)]
struct Instance {
    members: Vec<MemberId>,
    entry: Option<Arc<Entry>>,
}

/// The endpoints of a group's members.
#[derive(Debug, Default)]
pub(super) struct Endpoints {
    /// The epoch of the list unless it is empty.
    pub(super) counter: i32,
    instances: BTreeMap<(Arc<str>, u16), Instance>,
    list: Option<EndpointList>,
}

impl Endpoints {
    pub(super) fn epoch(&self) -> i32 {
        if self.instances.is_empty() { EMPTY_EPOCH } else { self.counter }
    }

    /// Follows a member that joins, leaves or changes its endpoint.
    pub(super) fn move_member(&mut self, id: &MemberId, old: Option<&Endpoint>, new: Option<&Endpoint>) {
        if old == new {
            return;
        }
        if let Some(old) = old {
            let members = &mut self.invalidate(old).members;
            members.retain(|member| member != id);
            members.shrink_to(2 * members.len());
            if members.is_empty() {
                self.instances.remove(&(old.host.clone(), old.port));
            }
        }
        if let Some(new) = new {
            self.invalidate(new).members.push(id.clone());
        }
        self.advance();
    }

    /// The tasks of a member with this endpoint have changed.
    pub(super) fn tasks_changed(&mut self, endpoint: &Endpoint) {
        self.invalidate(endpoint);
        self.advance();
    }

    /// The partitions of any task may have changed.
    pub(super) fn layout_changed(&mut self) {
        self.instances.values_mut().for_each(|instance| instance.entry = None);
        self.advance();
    }

    /// The current list. `assigned` returns the tasks of a member.
    pub(super) fn list<'a>(
        &mut self,
        layout: &Layout,
        assigned: impl Fn(&MemberId) -> Option<&'a Tasks>,
    ) -> EndpointList {
        let entries = self.instances.iter_mut().map(|((host, port), Instance { members, entry })| {
            let build = || {
                let tasks: Vec<&Tasks> = members.iter().filter_map(&assigned).collect();
                Arc::new(Entry::new(Endpoint::default().with_host(host.clone()).with_port(*port), &tasks, layout))
            };
            entry.get_or_insert_with(build).clone()
        });
        self.list.get_or_insert_with(|| EndpointList(entries.collect())).clone()
    }

    fn invalidate(&mut self, endpoint: &Endpoint) -> &mut Instance {
        let instance = self.instances.entry((endpoint.host.clone(), endpoint.port)).or_default();
        instance.entry = None;
        instance
    }

    fn advance(&mut self) {
        let next = self.counter.wrapping_add(1);
        (self.counter, self.list) = (if next == EMPTY_EPOCH { next + 1 } else { next }, None);
    }
}
