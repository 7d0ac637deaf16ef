//! Tasks, the units of work that a Streams group assigns.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::GroupError;

/// Bytes of a subtopology's id. The Java client uses numbers.
pub(crate) const MAX_SUBTOPOLOGY_ID: usize = 255;

/// Checks the id in a member's list of tasks. Comparing many tasks with a long id would be slow.
pub fn check_subtopology_id(id: &str) -> Result<(), GroupError> {
    if id.len() > MAX_SUBTOPOLOGY_ID {
        let message = format!("A subtopology id exceeds the limit of {MAX_SUBTOPOLOGY_ID} bytes.");
        return Err(GroupError::InvalidRequest(message));
    }
    Ok(())
}

/// One partition of each input topic of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Task {
    /// The subtopology's id.
    pub subtopology: Arc<str>,
    /// The partition's index.
    pub partition: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Active,
    Standby,
}

/// The tasks of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tasks {
    /// The tasks that it processes.
    pub active: BTreeSet<Task>,
    /// The tasks whose state it replicates.
    pub standby: BTreeSet<Task>,
}

impl Tasks {
    pub(super) fn len(&self) -> usize {
        self.active.len() + self.standby.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Task, Role)> {
        let active = self.active.iter().map(|task| (task, Role::Active));
        active.chain(self.standby.iter().map(|task| (task, Role::Standby)))
    }

    /// Whether it has the task in either role.
    pub(super) fn has(&self, task: &Task) -> bool {
        self.active.contains(task) || self.standby.contains(task)
    }

    /// Whether both have a task in the same role.
    pub(super) fn intersects(&self, other: &Tasks) -> bool {
        !self.active.is_disjoint(&other.active) || !self.standby.is_disjoint(&other.standby)
    }
}

/// Groups sorted tasks by subtopology, as messages and records list them.
pub fn by_subtopology<'a>(tasks: impl IntoIterator<Item = &'a Task>) -> Vec<(&'a Arc<str>, Vec<i32>)> {
    let mut grouped: Vec<(&Arc<str>, Vec<i32>)> = Vec::new();
    for task in tasks {
        match grouped.last_mut() {
            Some((id, partitions)) if **id == task.subtopology => partitions.push(task.partition),
            _ => grouped.push((&task.subtopology, vec![task.partition])),
        }
    }
    grouped
}

/// The tasks of one subtopology.
pub fn of_subtopology(id: Arc<str>, partitions: impl IntoIterator<Item = i32>) -> impl Iterator<Item = Task> {
    partitions.into_iter().map(move |partition| Task { subtopology: id.clone(), partition })
}
