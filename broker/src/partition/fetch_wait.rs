//! Decides when a fetch responds, and waits until then.

use std::ops::ControlFlow;
use std::pin::pin;
use std::time::Duration;

use tokio::time::sleep;

use super::FetchWaiter;

/// How long past its deadline a consumer's fetch waits for the disk, instead of responding without records.
const COLD_READ_GRACE: Duration = Duration::from_secs(5);

/// What a fetch found in one round of reads, that is, one pass over its pending partitions.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    /// Bytes of records.
    pub(crate) bytes: usize,
    /// The fetch must respond at once: it has an error or a redirect, or no partition to wait for.
    pub(super) is_urgent: bool,
    /// The response omits records that the consumer may read, because of a size limit, the end of a segment or a pending disk
    /// read. Waiting for appends would not help.
    pub(crate) leaves_records: bool,
    /// A consumer's records are being loaded or downloaded, so its fetch may wait past the deadline. A follower's fetch never
    /// does, because the follower would report its leader as unresponsive.
    pub(super) awaits_disk: bool,
    /// The slot of a partition whose records are being loaded from the disk for a consumer.
    pub(crate) cold_slot: Option<usize>,
    /// How long to wait for records before responding to a follower with only the high watermark. Set if the follower's last known high
    /// watermark of some partition is below the log end offset, because the high watermark has then advanced or soon will.
    pub(super) high_watermark_pause: Option<Duration>,
    /// A response would give a follower a newer high watermark.
    pub(super) has_high_watermark: bool,
}

/// The event that triggers a round of reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wakeup {
    /// The request has arrived, or one of its partitions has changed.
    Change,
    /// `Progress::high_watermark_pause` has passed without new records, so a follower may get a response with only the high watermark.
    Pause,
    /// The request's maximum wait time has passed.
    Deadline,
    /// The fetch must respond, even if records are still being loaded from the disk.
    Final,
}

impl Progress {
    /// Whether the fetch responds with this round.
    pub(crate) fn is_complete(&self, wakeup: Wakeup, min_bytes: usize) -> bool {
        self.is_urgent
            || self.bytes >= min_bytes
            || (self.bytes > 0 && self.leaves_records)
            || match wakeup {
                Wakeup::Change => false,
                Wakeup::Pause => self.has_high_watermark,
                Wakeup::Deadline => self.bytes > 0 || !self.awaits_disk,
                Wakeup::Final => true,
            }
    }
}

/// Runs `round` at each wakeup until it returns the response, which it must for [`Wakeup::Final`]. `progress` is that of
/// the previous round.
pub(crate) async fn wait<T>(
    waiter: &FetchWaiter,
    max_wait: Duration,
    mut progress: Progress,
    stopping: impl Future<Output = ()>,
    mut round: impl FnMut(Wakeup) -> ControlFlow<T, Progress>,
) -> T {
    let mut is_overdue = max_wait.is_zero();
    let mut deadline = pin!(sleep(if is_overdue { COLD_READ_GRACE } else { max_wait }));
    let (mut stopping, mut backoff) = (pin!(stopping), 1);
    loop {
        let pause = progress.high_watermark_pause.map(|pause| pause.saturating_mul(backoff));
        let wakeup = tokio::select! {
            () = waiter.satisfied() => if is_overdue { Wakeup::Deadline } else { Wakeup::Change },
            () = async move { sleep(pause.unwrap_or_default()).await }, if pause.is_some() => Wakeup::Pause,
            () = &mut deadline => if is_overdue { Wakeup::Final } else { Wakeup::Deadline },
            () = &mut stopping => Wakeup::Final,
        };
        progress = match round(wakeup) {
            ControlFlow::Break(response) => return response,
            ControlFlow::Continue(progress) => progress,
        };
        if wakeup == Wakeup::Pause {
            backoff = backoff.saturating_mul(2);
        } else if wakeup == Wakeup::Deadline && !is_overdue {
            is_overdue = true;
            deadline.set(sleep(COLD_READ_GRACE));
        }
    }
}
