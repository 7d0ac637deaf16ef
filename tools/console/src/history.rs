//! The recent samples that the charts show, in bounded memory. Pure.

use std::collections::{BTreeMap, HashMap, VecDeque};

use jackdaw_admin::figure::Figure;
use jackdaw_admin::groups::Groups;
use jackdaw_admin::groups::lag::GroupLag;
use jackdaw_admin::rates::{NodeRates, Rates, Traffic};

use crate::show::Number;

const MAX_AGE_MS: i64 = 10 * 60 * 1000;
const MAX_POINTS: usize = 300;
const MAX_TRACKS: usize = 100;
/// This many of the busiest topics and of the groups with the most lag are tracked before their page is opened.
const TRACKED_IN_ADVANCE: usize = 30;

const TRAFFIC_COLUMNS: [&str; 5] = ["records_in", "bytes_in", "bytes_out", "requests", "errors"];
/// `NAME_bound` is -1 where `NAME` is a lower bound, and 1 where it is an upper bound.
const LAG_COLUMNS: [&str; 4] = ["lag", "lag_seconds", "lag_bound", "lag_seconds_bound"];

/// What a chart is about.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    Cluster,
    Broker(i32),
    Topic(String),
    AllGroups,
    Group(String),
}

/// Columns of equal length by name. `time` is in seconds since 1970, and `None` is a gap.
pub(crate) type Series = BTreeMap<&'static str, Vec<Option<f64>>>;

/// In the order of the subject's columns.
type Values = [Option<f64>; 5];

#[derive(Default)]
struct Track {
    points: VecDeque<(i64, Values)>,
    /// The number of the latest view, or 0.
    viewed: u64,
}

#[derive(Default)]
pub(crate) struct History {
    tracks: HashMap<Subject, Track>,
    views: u64,
}

impl History {
    /// The samples of a subject, which is tracked from now on. That may evict the least recently viewed one.
    pub(crate) fn view(&mut self, subject: Subject) -> Series {
        if self.tracks.len() >= MAX_TRACKS && !self.tracks.contains_key(&subject) {
            let evictable = self.tracks.iter().filter(|(it, _)| !matches!(it, Subject::Cluster | Subject::AllGroups));
            if let Some(oldest) = evictable.min_by_key(|(_, track)| track.viewed).map(|(it, _)| it.clone()) {
                self.tracks.remove(&oldest);
            }
        }
        let is_lag = matches!(subject, Subject::AllGroups | Subject::Group(_));
        let columns: &[&'static str] = if is_lag { &LAG_COLUMNS } else { &TRAFFIC_COLUMNS };
        self.views += 1;
        let track = self.tracks.entry(subject).or_default();
        track.viewed = self.views;
        let mut series =
            Series::from([("time", track.points.iter().map(|(ms, _)| Some(*ms as f64 / 1000.0)).collect())]);
        for (index, name) in columns.iter().enumerate() {
            series.insert(name, track.points.iter().map(|(_, values)| values[index]).collect());
        }
        series
    }

    pub(crate) fn add_traffic(&mut self, time_ms: i64, rates: &Rates) {
        self.track([Subject::Cluster].into_iter().chain(rates.nodes.keys().copied().map(Subject::Broker)));
        self.track(
            busiest_topics(rates).into_iter().take(TRACKED_IN_ADVANCE).map(|(name, _)| Subject::Topic(name.clone())),
        );
        let values = |it: Traffic, requests, errors| [it.messages_in, it.bytes_in, it.bytes_out, requests, errors];
        let sum = |rate: fn(&NodeRates) -> Option<f64>| rates.nodes.values().filter_map(rate).reduce(|a, b| a + b);
        self.add(time_ms, |subject| match subject {
            Subject::Cluster => Some(values(rates.total, sum(|node| node.requests), sum(|node| node.errors))),
            Subject::Broker(id) => Some(
                rates.nodes.get(id).map(|node| values(node.traffic, node.requests, node.errors)).unwrap_or_default(),
            ),
            Subject::Topic(name) => Some(values(rates.topic(name), None, None)),
            Subject::AllGroups | Subject::Group(_) => None,
        });
    }

    /// `None` if the groups could not be read.
    pub(crate) fn add_lag(&mut self, time_ms: i64, groups: Option<&Groups>) {
        let all = groups.map(most_lagging).unwrap_or_default();
        let named = all.iter().take(TRACKED_IN_ADVANCE).map(|it| Subject::Group(it.group.group.clone()));
        self.track([Subject::AllGroups].into_iter().chain(named));
        let values =
            |lag: Figure<i64>, seconds: Figure<f64>| [lag.number(), seconds.number(), bound(lag), bound(seconds), None];
        self.add(time_ms, |subject| match subject {
            Subject::AllGroups => Some(values(groups.map(Groups::lag).unwrap_or_default(), Figure::Unknown)),
            Subject::Group(name) => {
                let group = all.iter().find(|it| it.group.group == *name);
                Some(group.map(|it| values(it.lag(), it.lag_seconds())).unwrap_or_default())
            }
            Subject::Cluster | Subject::Broker(_) | Subject::Topic(_) => None,
        });
    }

    /// Starts tracking these subjects, as far as that evicts nothing.
    fn track(&mut self, subjects: impl Iterator<Item = Subject>) {
        for subject in subjects {
            if self.tracks.len() < MAX_TRACKS {
                self.tracks.entry(subject).or_default();
            }
        }
    }

    fn add(&mut self, time_ms: i64, values: impl Fn(&Subject) -> Option<Values>) {
        for (subject, Track { points, .. }) in &mut self.tracks {
            let Some(values) = values(subject) else { continue };
            // The clock may have been set back.
            points.retain(|(ms, _)| (time_ms - MAX_AGE_MS..time_ms).contains(ms));
            if points.len() >= MAX_POINTS {
                points.pop_front();
            }
            points.push_back((time_ms, values));
        }
    }
}

fn bound<T>(figure: Figure<T>) -> Option<f64> {
    match figure {
        Figure::AtLeast(_) => Some(-1.0),
        Figure::Between(..) => Some(1.0),
        _ => None,
    }
}

/// The topics that have traffic, those with the most records first.
pub(crate) fn busiest_topics(rates: &Rates) -> Vec<(&String, &Traffic)> {
    let rank = |it: &Traffic| (it.messages_in.unwrap_or(0.0), it.bytes_out.unwrap_or(0.0));
    let mut topics: Vec<_> = rates.topics.iter().filter(|(_, traffic)| rank(traffic) > (0.0, 0.0)).collect();
    topics.sort_by(|(_, left), (_, right)| rank(right).partial_cmp(&rank(left)).unwrap_or(std::cmp::Ordering::Equal));
    topics
}

/// All groups, the one with the most lag first.
pub(crate) fn most_lagging(groups: &Groups) -> Vec<&GroupLag> {
    let mut ranked: Vec<(f64, &GroupLag)> = groups.groups.iter().map(|it| (lag_rank(it, it.lag()), it)).collect();
    ranked.sort_by(|left, right| right.0.total_cmp(&left.0));
    ranked.into_iter().map(|(_, group)| group).collect()
}

/// The number by which a lag of this group is sorted. An offset beyond the log end is worse than any lag.
pub(crate) fn lag_rank(group: &GroupLag, lag: impl Number) -> f64 {
    match group.is_beyond_end() {
        true => f64::INFINITY,
        false if group.offsets.is_empty() && !group.is_partial => 0.0,
        false => lag.rank(),
    }
}

#[cfg(test)]
mod tests;
