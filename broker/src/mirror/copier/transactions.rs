//! Checks that the open transactions of a log are open at the same offset of the source's.
//!
//! A response that is appended whole preserves that. But an append may end between a gap and the markers for it, and a rewind
//! or a failback may leave a transaction that the source has ended earlier, or never had.

use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::markers::OpenTransaction;
use jackdaw_protocol::messages::fetch_response::PartitionData;

use super::audit::{Auditor, READ_BYTES, end_of, retry, split};
use super::outcome::Next;
use crate::mirror::led::Led;
use crate::mirror::source::Isolation;
use crate::spawn;

/// A transaction that spans more offsets may be hanging. One request to the source then saves reading the log since it began.
const LONG_TRANSACTION: i64 = 10_000;

/// The open transactions of a log that ends at `end` that the source has no batch of. `None` if they must be checked first.
pub(super) fn removed(led: &Led, end: i64) -> Option<Vec<OpenTransaction>> {
    if let Some((_, removed)) = led.removed_transactions.lock().as_ref().filter(|(checked, _)| *checked == end) {
        return Some(removed.clone());
    }
    let may_differ = led.stored.is_adopted || led.has_unchecked_gap();
    (!may_differ || !led.partition.log().has_open_transaction_before(end)).then(Vec::new)
}

impl Auditor {
    /// Finds the result of [`removed`]. The error is how the partition continues otherwise.
    pub(super) async fn check_transactions(&self, source_start: i64) -> Result<(), Next> {
        let (led, owned) = (&self.reader.led, self.reader.led.clone());
        let read = move || (owned.position().offset, owned.open_transactions());
        let (end, open) = spawn::blocking(read).await.map_err(retry)?;
        let first = open.iter().map(|it| it.first_offset).min().unwrap_or(end);
        let (start, mut removed) = (first.max(source_start), Vec::new());
        let is_hanging = end - start > LONG_TRANSACTION && {
            let data = self.reader.fetch(start, 1, Isolation::ReadUncommitted).await.map_err(retry)?;
            is_uncompacted(&data, start, end)
        };
        if !is_hanging && (led.stored.is_adopted || self.has_local_gap(first, end).await?) {
            removed = self.search(&open, start, end).await?;
        }
        *led.removed_transactions.lock() = Some((end, removed));
        Ok(())
    }

    /// Those of `open` without a batch at the source from `start` to `end`. A marker there fails the topic.
    async fn search(&self, open: &[OpenTransaction], start: i64, end: i64) -> Result<Vec<OpenTransaction>, Next> {
        let (mut removed, mut offset) = (open.to_vec(), start);
        while offset < end {
            let data = self.reader.fetch(offset, READ_BYTES, Isolation::ReadUncommitted).await.map_err(retry)?;
            if is_uncompacted(&data, start, end) {
                return Ok(Vec::new());
            }
            let records = data.records.unwrap_or_default();
            self.throttle(records.len()).await;
            let batches = spawn::blocking(move || split(records)).await.map_err(retry)??;
            for batch in &batches {
                if batch.header().is_control()
                    && let Some(ended) = open.iter().find(|it| it.has_batch(batch, end))
                {
                    return Err(missed_marker(&self.reader.led, ended, batch.header().base_offset()));
                }
                removed.retain(|it| !it.has_batch(batch, end));
            }
            let next = end_of(&batches).filter(|next| *next > offset);
            offset = next.ok_or_else(|| retry(format!("the source returns no batch at offset {offset}")))?;
        }
        Ok(removed)
    }
}

/// Whether the source has all its batches from `start` to `end`: no cleaner passes the last stable offset.
fn is_uncompacted(data: &PartitionData, start: i64, end: i64) -> bool {
    data.high_watermark >= end && (0..=start).contains(&data.last_stable_offset)
}

fn missed_marker(led: &Led, transaction: &OpenTransaction, offset: i64) -> Next {
    let reason = format!(
        "partition {}: the transaction at offset {} is open here, but the source has a marker for it at offset {offset}, \
         which was not copied; `jackdaw mirror rewind` copies the topic again, and `jackdaw mirror failover` aborts the \
         transaction",
        led.partition.index(),
        transaction.first_offset
    );
    Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None }
}
