//! Keeps Fetch responses small enough for the source's quota.
//!
//! Kafka empties a response that would exceed the quota of its window, about ten seconds' worth, and does not count it. A
//! request for that much succeeds only in an empty window, so repeating it wastes the quota and leaves long gaps.

/// Smaller responses would be mostly overhead. The source returns the first batch whatever the limit is.
const MIN_BYTES: usize = 8 << 10;

/// The limit of one fetcher. There is none until a response is throttled.
#[derive(Default)]
pub(super) struct QuotaLimit {
    limit: Option<usize>,
    /// The size of the last request.
    requested: usize,
}

impl QuotaLimit {
    /// The size to request instead of `wanted`.
    pub(super) fn apply(&mut self, wanted: usize) -> usize {
        self.limit.take_if(|limit| *limit >= wanted);
        self.requested = self.limit.unwrap_or(wanted);
        self.requested
    }

    /// Halves the limit after a response that the quota has emptied, and raises it gradually while responses fill it.
    pub(super) fn update(&mut self, is_throttled: bool, received: usize) {
        if is_throttled {
            self.limit = Some((self.requested / 2).max(MIN_BYTES));
        } else if let Some(limit) = self.limit.as_mut().filter(|limit| received >= **limit / 2) {
            *limit += *limit / 4;
        }
    }
}
