//! The `sticky` task assignor.
//!
//! Members get equal numbers of active tasks, within one. Subject to that, a task stays with its member, or else moves to
//! one of its standbys, or else to a member that reports local state for it. No process gets a task twice, because its threads
//! share one state directory.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use super::task_offsets::TaskOffsets;
use super::tasks::{Role, Task, Tasks};

/// What the assignor knows about a member.
pub(super) struct Candidate<'a> {
    pub(super) process: &'a str,
    pub(super) previous: &'a Tasks,
    pub(super) offsets: &'a TaskOffsets,
}

/// Returns the tasks of each member, in the order of `members`. Each task comes with whether it has state; only those
/// get standbys.
pub(super) fn assign(members: &[Candidate], tasks: &[(Task, bool)], standby_replicas: usize) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let histories = histories(members, tasks);
    let mut placement = Placement::new(members, tasks);
    // Visiting partition by partition lets a member keep tasks of every subtopology when it has too many.
    let mut order: Vec<usize> = (0..tasks.len()).collect();
    order.sort_by_key(|&task| tasks[task].0.partition);

    let mut quota = Quota::new(tasks.len(), &placement);
    for &task in &order {
        if let Some(member) = histories[task].active.filter(|&member| quota.take(placement.load(member))) {
            placement.place(task, member, Role::Active);
        }
    }
    for &task in &order {
        if placement.holders[task].is_empty()
            && let Some(&member) = histories[task].copies.iter().find(|&&member| quota.take(placement.load(member)))
        {
            placement.place(task, member, Role::Active);
        }
    }
    for task in 0..tasks.len() {
        placement.fill(task, 1, Role::Active);
    }

    let standbys = standby_replicas.min(placement.processes.len() - 1);
    order.retain(|&task| tasks[task].1);
    let mut quota = Quota::new(tasks.len() + standbys * order.len(), &placement);
    for &task in order.iter().rev() {
        for &member in histories[task].active.iter().chain(&histories[task].copies) {
            let holders = &placement.holders[task];
            if holders.len() <= standbys
                && !holders.contains(&placement.process_of[member])
                && quota.take(placement.load(member))
            {
                placement.place(task, member, Role::Standby);
            }
        }
    }
    order.sort_unstable();
    for task in order {
        placement.fill(task, 1 + standbys, Role::Standby);
    }
    placement.assigned
}

/// The members that have the state of a task.
#[derive(Clone, Default)]
struct History {
    active: Option<usize>,
    /// Its standbys and then the members with local state, each from the highest offset down.
    copies: Vec<usize>,
}

fn histories(members: &[Candidate], tasks: &[(Task, bool)]) -> Vec<History> {
    let index: HashMap<&Task, usize> = tasks.iter().enumerate().map(|(at, (task, _))| (task, at)).collect();
    let mut histories = vec![History::default(); tasks.len()];
    for (member, candidate) in members.iter().enumerate() {
        for &task in candidate.previous.active.iter().filter_map(|task| index.get(task)) {
            histories[task].active = Some(member);
        }
        for &task in candidate.previous.standby.iter().filter_map(|task| index.get(task)) {
            histories[task].copies.push(member);
        }
        let local = candidate.offsets.entries().iter().filter(|(task, _)| !candidate.previous.has(task));
        for &task in local.filter_map(|(task, _)| index.get(task)) {
            histories[task].copies.push(member);
        }
    }
    for (history, (task, _)) in histories.iter_mut().zip(tasks) {
        history.copies.sort_by_cached_key(|&member| {
            let candidate = &members[member];
            Reverse((candidate.previous.standby.contains(task), candidate.offsets.get(task)))
        });
    }
    histories
}

/// How many tasks a member may keep: `base`, and one more for the first `spare` members.
struct Quota {
    base: usize,
    spare: usize,
}

impl Quota {
    fn new(tasks: usize, placement: &Placement) -> Quota {
        let members = placement.assigned.len();
        let base = tasks / members;
        let above = placement.assigned.iter().filter(|tasks| tasks.len() > base).count();
        Quota { base, spare: (tasks % members).saturating_sub(above) }
    }

    /// Whether a member with `load` tasks may get another one, which is then counted.
    fn take(&mut self, load: usize) -> bool {
        let uses_spare = load == self.base && self.spare > 0;
        self.spare -= usize::from(uses_spare);
        load < self.base || uses_spare
    }
}

#[derive(Default)]
struct Process {
    /// Its members by load.
    members: BTreeSet<(usize, usize)>,
    tasks: u64,
}

/// The load of the least loaded member, the average load in millionths, the process, and that member.
type Rank = (usize, u64, usize, usize);

impl Process {
    fn rank(&self, index: usize) -> Rank {
        let &(load, member) = self.members.first().expect("a process has a member");
        (load, self.tasks * 1_000_000 / self.members.len() as u64, index, member)
    }
}

/// An assignment in progress. Members, processes and tasks are indexes.
struct Placement<'a> {
    tasks: &'a [(Task, bool)],
    assigned: Vec<Tasks>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    ranks: BTreeSet<Rank>,
    /// The processes that have each task.
    holders: Vec<Vec<usize>>,
}

impl<'a> Placement<'a> {
    fn new(members: &[Candidate], tasks: &'a [(Task, bool)]) -> Placement<'a> {
        let (mut index, mut processes, mut process_of) = (HashMap::new(), Vec::new(), Vec::new());
        for (member, candidate) in members.iter().enumerate() {
            let process = *index.entry(candidate.process).or_insert_with(|| {
                processes.push(Process::default());
                processes.len() - 1
            });
            processes[process].members.insert((0, member));
            process_of.push(process);
        }
        let ranks = processes.iter().enumerate().map(|(index, process)| process.rank(index)).collect();
        let (assigned, holders) = (vec![Tasks::default(); members.len()], vec![Vec::new(); tasks.len()]);
        Placement { tasks, assigned, process_of, processes, ranks, holders }
    }

    fn load(&self, member: usize) -> usize {
        self.assigned[member].len()
    }

    fn place(&mut self, task: usize, member: usize, role: Role) {
        let (index, load) = (self.process_of[member], self.load(member));
        let process = &mut self.processes[index];
        self.ranks.remove(&process.rank(index));
        process.members.remove(&(load, member));
        process.members.insert((load + 1, member));
        process.tasks += 1;
        self.ranks.insert(process.rank(index));
        self.holders[task].push(index);
        let tasks = match role {
            Role::Active => &mut self.assigned[member].active,
            Role::Standby => &mut self.assigned[member].standby,
        };
        tasks.insert(self.tasks[task].0.clone());
    }

    /// Gives the task to the least loaded members until `copies` processes have it.
    fn fill(&mut self, task: usize, copies: usize, role: Role) {
        while self.holders[task].len() < copies
            && let Some(&(.., member)) = self.ranks.iter().find(|rank| !self.holders[task].contains(&rank.2))
        {
            self.place(task, member, role);
        }
    }
}

#[cfg(test)]
mod tests;
