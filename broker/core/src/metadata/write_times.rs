//! The last write time that each log directory has reported. A directory that starts with an earlier one was rolled back.
//!
//! Earlier releases skip the times. They leave the image's version alone,
//! so they are not published and make no other command stale.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::image::Image;

/// Milliseconds by the broker's clock, by directory id.
pub type DirTimes = BTreeMap<String, i64>;

/// By broker.
pub type WriteTimes = BTreeMap<i32, DirTimes>;

/// The recorded times of a broker's directories.
pub fn of(image: &Image, broker: i32) -> DirTimes {
    image.write_times.get(&broker).cloned().unwrap_or_default()
}

/// Those of `reported` that are of the broker's registered directories, and later than the recorded ones.
pub fn unrecorded(image: &Image, broker: i32, mut reported: DirTimes) -> DirTimes {
    let registered = image.brokers.get(&broker).map_or(&[][..], |it| &it.registration.dirs);
    let recorded = |dir: &String| image.write_times.get(&broker).and_then(|it| it.get(dir)).copied().unwrap_or(0);
    reported.retain(|dir, time| registered.contains(dir) && *time > recorded(dir));
    reported
}

/// Records the later times, and forgets the directories that their brokers no longer have.
pub(super) fn record(image: &mut Image, reported: WriteTimes) {
    for (broker, times) in reported {
        let Some(registered) = image.brokers.get(&broker).map(|it| &it.registration.dirs) else { continue };
        let known = image.log_dirs.get(&broker);
        let recorded = Arc::make_mut(&mut image.write_times).entry(broker).or_default();
        merge(recorded, times);
        recorded.retain(|dir, _| registered.contains(dir) || known.is_some_and(|it| it.contains_key(dir)));
    }
}

/// Keeps the later time of each directory.
pub fn merge(times: &mut DirTimes, others: DirTimes) {
    for (dir, time) in others {
        times.entry(dir).and_modify(|it| *it = time.max(*it)).or_insert(time);
    }
}

#[cfg(test)]
mod tests;
