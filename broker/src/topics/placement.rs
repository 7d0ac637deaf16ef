//! Pure: which log directory a new partition goes to.

/// Free space is rounded to this many steps, so that similar disks take turns.
const STEPS: u64 = 8;

/// A log directory as far as placement looks at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    /// Partitions that it has.
    pub(super) partitions: usize,
    /// The bytes that fit below `balancer.disk.max.percent`; none if they are unknown or do not count.
    pub(super) free: Option<u64>,
    /// It takes writes.
    pub(super) is_online: bool,
    /// Its disk has no room left, for now.
    pub(super) is_full: bool,
    /// `cordoned.log.dirs` names it (KIP-1066): it gets no new partition.
    pub(super) is_cordoned: bool,
}

/// The directory that was wished for, if it takes writes; else the one with the fewest partitions for its free space, of several the first.
/// Full ones are no choice while another is online. Cordoned ones come after those that are not: the creation of topics has been refused if there is no other, and what a topic has
/// already must be somewhere. `None` if no directory takes writes.
pub(super) fn choose(dirs: &[Candidate], wish: Option<usize>) -> Option<usize> {
    let online = || dirs.iter().enumerate().filter(|(_, dir)| dir.is_online);
    let step =
        online().filter(|(_, dir)| !dir.is_cordoned).filter_map(|(_, dir)| dir.free).max().unwrap_or(0) / STEPS + 1;
    let load = |dir: &Candidate| {
        let weight = dir.free.map_or(STEPS, |free| free.div_ceil(step));
        (weight == 0, (dir.partitions as u64 + 1) * STEPS * STEPS / weight.max(1))
    };
    wish.filter(|&wish| dirs.get(wish).is_some_and(|dir| dir.is_online))
        .or_else(|| online().min_by_key(|(_, dir)| (dir.is_full, dir.is_cordoned, load(dir))).map(|(at, _)| at))
}

#[cfg(test)]
mod tests;
