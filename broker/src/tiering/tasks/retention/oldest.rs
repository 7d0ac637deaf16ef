//! The oldest objects of a led partition, kept between the rounds of retention.
//!
//! Retention needs single objects only up to the first that is not nearly due, and the total size of the others. So a page is
//! downloaded when retention approaches it, and a manifest when the head names a new one.

use jackdaw_storage::Span;
use jackdaw_tiered::{Error, Remote, View};

#[derive(Default)]
pub(super) struct Oldest {
    /// What the other fields describe.
    view: Option<View>,
    /// The first objects from the log start offset on.
    pub(super) spans: Vec<Span>,
    /// The size of the objects after them.
    pub(super) later_bytes: u64,
}

impl Oldest {
    /// The offset after the known objects.
    pub(super) fn end(&self) -> Option<i64> {
        self.spans.last().map(|span| span.end_offset)
    }

    /// Follows a change of the head.
    pub(super) async fn update(&mut self, remote: &Remote, view: View) -> Result<(), Error> {
        let before = self.view.replace(view);
        self.spans.retain(|span| span.end_offset > view.start_offset);
        if let Some(end) = self.end() {
            if before.is_some_and(|before| before.manifest == view.manifest) {
                return Ok(());
            }
            if let Some(bytes) = remote.bytes_from(View { start_offset: end, ..view }).await? {
                self.later_bytes = bytes;
                // Otherwise that page would be needed again for each manifest.
                let manifest = remote.manifest(view.partition, view.manifest).await?;
                let is_within_page = manifest.pages.iter().any(|page| page.base_offset < end && end < page.end_offset);
                return if is_within_page { self.extend(remote, view).await } else { Ok(()) };
            }
            self.spans.clear();
        }
        self.extend(remote, view).await
    }

    /// Adds the objects of the next page. Fails if there is none.
    pub(super) async fn extend(&mut self, remote: &Remote, view: View) -> Result<(), Error> {
        let start_offset = self.end().unwrap_or(view.start_offset);
        let ends_early =
            || Error::Invalid(format!("manifest {} has no object at offset {start_offset}", view.manifest));
        let objects = remote.segments_page(View { start_offset, ..view }).await?;
        let end = objects.last().ok_or_else(ends_early)?.end_offset;
        self.later_bytes = remote.bytes_from(View { start_offset: end, ..view }).await?.ok_or_else(ends_early)?;
        self.spans.extend(objects.iter().map(|object| Span {
            end_offset: object.end_offset,
            bytes: object.bytes,
            newest_ms: if object.max_timestamp < 0 { object.written_ms } else { object.max_timestamp },
            written_ms: object.written_ms,
        }));
        Ok(())
    }
}
