//! Finds the garbage among the objects of one partition, without downloading what an earlier scan has read.
//!
//! A scan remembers how many of the listed objects were in use: in all, and in the generations that each page spans. While the
//! listing has that number, it has no new garbage there. A wrong conclusion of this kind can only keep an object.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;

use crate::{Kind, ObjectId, Remote, Result, SegmentRef, View};

/// An object within its partition.
pub(super) type Object = (Kind, ObjectId);

/// Owner number and generation, which rise with the offsets of segment objects.
type Age = (u32, u64);

/// What a scan has found to be in use.
#[derive(Debug)]
pub(super) struct InUse {
    view: View,
    objects: usize,
    /// Whether an unused segment object may repeat the records of one in use.
    pub(super) has_duplicates: bool,
    /// For each page, the ages of its segment objects, and the number of those in use with such an age.
    pages: HashMap<ObjectId, (RangeInclusive<Age>, usize)>,
}

impl InUse {
    /// Whether the listing has only what was in use before.
    pub(super) fn is_all(&self, view: View, listed: &[Object]) -> bool {
        self.view == view && self.objects == listed.len()
    }
}

/// Splits `listed` into garbage and what reads of `view` can need.
pub(super) async fn split(
    remote: &Remote,
    view: View,
    listed: &[Object],
    before: Option<&InUse>,
) -> Result<(Vec<Object>, InUse)> {
    let manifest = remote.manifest(view.partition, view.manifest).await?;
    let mut segments: Vec<Object> = listed.iter().copied().filter(|(kind, _)| *kind == Kind::Segment).collect();
    segments.sort_unstable_by_key(|(_, id)| age(id));
    let mut used = HashSet::from([(Kind::Manifest, view.manifest)]);
    used.extend(manifest.tail_from(view.start_offset).iter().map(object));
    let mut pages: Vec<(ObjectId, RangeInclusive<Age>)> = Vec::new();
    for page in manifest.pages_from(view.start_offset) {
        used.insert((Kind::Page, page.id));
        // Objects of the oldest age in use may have expired since.
        let unchanged = before.and_then(|before| before.pages.get(&page.id)).filter(|(ages, count)| {
            pages.first().is_some_and(|(_, oldest)| oldest.start() < ages.start())
                && with_age(&segments, ages).len() == *count
        });
        if let Some((ages, _)) = unchanged {
            used.extend(with_age(&segments, ages));
            pages.push((page.id, ages.clone()));
            continue;
        }
        let entries = remote.page(view.partition, page, view.start_offset).await?;
        used.extend(entries.iter().map(object));
        let ages = entries.iter().map(|entry| age(&entry.id));
        pages.extend(ages.clone().min().zip(ages.max()).map(|(oldest, newest)| (page.id, oldest..=newest)));
    }
    used.extend(possible_copies(&used, &segments));
    let garbage: Vec<Object> = listed.iter().copied().filter(|object| !used.contains(object)).collect();
    segments.retain(|object| used.contains(object));
    let pages = pages.into_iter().map(|(id, ages)| (id, (ages.clone(), with_age(&segments, &ages).len()))).collect();
    let oldest = segments.first().map(|(_, id)| age(id));
    let has_duplicates = garbage.iter().any(|(kind, id)| *kind == Kind::Segment && Some(age(id)) >= oldest);
    let in_use = InUse { view, objects: listed.len() - garbage.len(), has_duplicates, pages };
    Ok((garbage, in_use))
}

/// The listed segment objects that may be the last copy of a missing one, because an upload was repeated.
fn possible_copies(used: &HashSet<Object>, segments: &[Object]) -> Vec<Object> {
    let needed = || used.iter().filter(|(kind, _)| *kind == Kind::Segment);
    let listed: HashSet<&Object> = segments.iter().collect();
    let is_complete = needed().all(|object| listed.contains(object));
    let oldest = needed().map(|(_, id)| age(id)).min().filter(|_| !is_complete);
    oldest.map_or_else(Vec::new, |oldest| with_age(segments, &(oldest..=(u32::MAX, u64::MAX))).to_vec())
}

fn object(segment: &SegmentRef) -> Object {
    (Kind::Segment, segment.id)
}

fn age(id: &ObjectId) -> Age {
    (id.owner, id.generation)
}

fn with_age<'a>(sorted: &'a [Object], ages: &RangeInclusive<Age>) -> &'a [Object] {
    let from = sorted.partition_point(|(_, id)| age(id) < *ages.start());
    &sorted[from..sorted.partition_point(|(_, id)| age(id) <= *ages.end())]
}
