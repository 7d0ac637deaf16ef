//! Rebuilds the list of a lost manifest or page from the trailers of the segment objects.
//!
//! The directory also has uploads that were never committed. Those of a deposed leader repeat committed records, but those of
//! a replaced cluster may not. So a rebuild fails if two objects fit one place and differ in their records, or if
//! the next owner has continued another leader epoch than an object ends in.

use std::collections::HashMap;

use futures_util::{StreamExt, TryStreamExt, stream};

use super::{Remote, View};
use crate::error::{Error, Result};
use crate::layout::names::{Kind, ObjectId, parse_key};
use crate::layout::segment::{EndState, SegmentRef, TRAILER_LEN};
use crate::store::Listed;

const CONCURRENT_TRAILERS: usize = 8;

/// Whether `earlier` can have been committed with `later`, or before it.
fn may_precede(earlier: ObjectId, later: ObjectId) -> bool {
    let writer = |id: ObjectId| (id.owner, id.leader_epoch);
    if earlier.generation == later.generation {
        return writer(earlier) == writer(later);
    }
    earlier.generation < later.generation && writer(earlier) <= writer(later)
}

impl Remote {
    /// What [`Remote::segments`] would return for a view that ends at `end_offset`, without its manifest. `None` if an object
    /// is missing too, or the objects are ambiguous. It costs a request for each object.
    pub async fn rebuild_segments(&self, view: View, end_offset: i64) -> Result<Option<Vec<SegmentRef>>> {
        let listed = stream::iter(self.store.list(&view.partition.dir()).await?);
        let mut trailers = listed.map(|object| self.trailer(object)).buffered(CONCURRENT_TRAILERS);
        let mut by_end: HashMap<i64, Vec<SegmentRef>> = HashMap::new();
        while let Some(trailer) = trailers.try_next().await? {
            if let Some(segment) = trailer {
                by_end.entry(segment.end_offset).or_default().push(segment);
            }
        }
        let (mut segments, mut end, mut later) = (Vec::new(), end_offset, view.manifest);
        while end > view.start_offset {
            let mut fitting = by_end.remove(&end).unwrap_or_default();
            fitting.retain(|segment| may_precede(segment.id, later));
            // An upload is repeated until it is committed.
            fitting.sort_by_key(|segment| (segment.id.owner, segment.id.generation, segment.id.leader_epoch));
            let Some(segment) = fitting.pop() else { return Ok(None) };
            for other in fitting {
                if self.index(view.partition, other).await? != self.index(view.partition, segment).await? {
                    return Ok(None);
                }
            }
            if segment.id.owner != later.owner && !self.is_continued(view, &segment, segments.last()).await? {
                return Ok(None);
            }
            (end, later) = (segment.base_offset, segment.id);
            segments.push(segment);
        }
        segments.reverse();
        Ok(Some(segments))
    }

    /// Whether the view's manifest is missing, and its oldest and newest objects exist. Another owner deletes none in between.
    pub(super) async fn has_both_ends(&self, view: View) -> Result<bool> {
        let mut segments = Vec::new();
        for object in self.store.list(&view.partition.dir()).await? {
            match parse_key(&object.key) {
                Some((_, Kind::Manifest, id)) if id == view.manifest => return Ok(false),
                Some((_, Kind::Segment, id)) if may_precede(id, view.manifest) => {
                    segments.push((id.generation, object))
                }
                _ => {}
            }
        }
        let generations = || segments.iter().map(|(generation, _)| *generation);
        let (oldest, newest) = (generations().min(), generations().max());
        if newest != Some(view.manifest.generation) {
            return Ok(false);
        }
        segments.retain(|(generation, _)| Some(*generation) == oldest);
        for (_, object) in segments {
            if self.trailer(object).await?.is_some_and(|segment| segment.base_offset <= view.start_offset) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a later owner has taken over `segment`. That owner wrote `next`, or else the view's manifest.
    async fn is_continued(&self, view: View, segment: &SegmentRef, next: Option<&SegmentRef>) -> Result<bool> {
        // Only a restore writes a manifest without an object of its own, and it uses this epoch.
        let Some(next) = next else { return Ok(view.manifest.leader_epoch == 0) };
        let last_epoch =
            |state: EndState| state.epochs.iter().rfind(|it| it.start_offset < segment.end_offset).map(|it| it.epoch);
        let own = last_epoch(self.end_state(view.partition, segment).await?);
        Ok(own == last_epoch(self.end_state(view.partition, next).await?))
    }

    /// `None` unless the object is a segment with an intact trailer.
    async fn trailer(&self, object: Listed) -> Result<Option<SegmentRef>> {
        let Listed { key, size, .. } = object;
        let (Some((_, Kind::Segment, id)), Some(start)) = (parse_key(&key), size.checked_sub(TRAILER_LEN as u64))
        else {
            return Ok(None);
        };
        let sealed = self.store.get_range(&key, size, start..size).await;
        match sealed.and_then(|sealed| SegmentRef::from_trailer(&key, sealed)) {
            Ok(segment) => Ok((segment.id == id && segment.object_len() == size).then_some(segment)),
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
