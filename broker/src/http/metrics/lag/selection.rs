//! Chooses the series of groups that fit into the limit of a metric. No I/O.
//!
//! The alerts take the maximum over a group's partitions in a topic. So each lagging topic of a group keeps its worst partition
//! before any other partition gets a series. The sums of a topic cover all its partitions.

use std::cmp::Reverse;

use uuid::Uuid;

/// The progress of one group in one topic.
pub(super) struct Progress {
    /// The group's index in its reading.
    pub(super) group: usize,
    pub(super) has_members: bool,
    pub(super) topic: Uuid,
    pub(super) partitions: Vec<Offset>,
}

/// The progress of one group in one partition.
#[derive(Clone, Copy)]
pub(super) struct Offset {
    pub(super) index: i32,
    /// The committed offset, or the start offset of a share group.
    pub(super) offset: i64,
    /// The lag, if it is known.
    pub(super) records: Option<i64>,
}

/// The sums over all partitions of a [`Progress`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sums {
    pub(crate) offsets: i64,
    /// Unknown if the lag of one partition is.
    pub(crate) records: Option<i64>,
}

impl Progress {
    fn sums(&self) -> Sums {
        let offsets = self.partitions.iter().map(|it| it.offset).fold(0, i64::saturating_add);
        let records = self.partitions.iter().try_fold(0i64, |sum, it| Some(sum.saturating_add(it.records?)));
        Sums { offsets, records }
    }

    /// The lag of the worst partition, and its position in `partitions`; none if no partition lags.
    fn worst(&self) -> Option<(i64, usize)> {
        self.partitions.iter().enumerate().filter_map(|(at, it)| Some((it.records.filter(|lag| *lag > 0)?, at))).max()
    }
}

/// Keeps at most `limit` topics, and `limit` partitions in all. Lagging topics come first: those of groups without members,
/// whose consumers may have crashed, and then those that lag most. Ties keep the order of `topics`.
pub(super) fn select(mut topics: Vec<Progress>, limit: usize) -> Vec<(Progress, Sums)> {
    topics.sort_by_cached_key(|it| Reverse(it.worst().map(|(records, _)| (!it.has_members, records))));
    topics.truncate(limit);

    let (mut lags, mut others_left) = (Vec::new(), limit);
    for topic in &topics {
        let worst = topic.worst().map(|(_, at)| at);
        others_left -= usize::from(worst.is_some());
        let others = topic.partitions.iter().enumerate().filter(|(at, _)| Some(*at) != worst);
        lags.extend(others.map(|(_, it)| rank(it)));
    }
    // The other partitions are kept if they rank above the first one that does not fit, and those equal to it while any fit.
    let cutoff = if lags.len() > others_left {
        *lags.select_nth_unstable_by_key(others_left, |it| Reverse(*it)).1
    } else {
        i64::MIN
    };
    let mut ties_left = others_left - lags.iter().filter(|it| **it > cutoff).count();

    let select_partitions = |mut topic: Progress| {
        let (sums, worst) = (topic.sums(), topic.worst().map(|(_, at)| topic.partitions[at].index));
        topic.partitions.retain(|it| {
            if Some(it.index) == worst || rank(it) > cutoff {
                return true;
            }
            let fits = rank(it) == cutoff && ties_left > 0;
            ties_left -= usize::from(fits);
            fits
        });
        (topic, sums)
    };
    topics.into_iter().map(select_partitions).collect()
}

/// A partition whose lag is unknown has no series of lag, so it is dropped first.
fn rank(partition: &Offset) -> i64 {
    partition.records.unwrap_or(-1)
}

#[cfg(test)]
mod tests;
