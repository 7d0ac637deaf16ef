//! Reads a partition from both clusters for an [`Audit`].

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::gaps::{Audit, Finding, Span, end_without_gap};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::records::Batch;

use super::outcome::Next;
use super::reader::Reader;
use crate::mirror::led::Led;
use crate::mirror::source::Isolation;
use crate::spawn;

/// The bytes of one read from either log.
pub(super) const READ_BYTES: usize = 1 << 20;

/// The audit of one partition.
pub(super) struct Auditor {
    pub(super) reader: Reader,
    /// Bytes per second; 0 for no limit.
    pub(super) rate: u64,
}

impl Auditor {
    /// Compares the logs from the source's log start offset on. The error is how the partition continues otherwise.
    pub(super) async fn run(&self, source_start: i64) -> Result<(), Next> {
        let led = self.reader.led.clone();
        let begin = move || Audit::new(led.position().offset, led.open_transactions());
        let audit = spawn::blocking(begin).await.map_err(retry)?;
        let needed =
            self.read(audit, source_start).await?.finish().map_err(|finding| failure(&self.reader.led, &finding))?;
        self.reader.led.watch.lock().audited(needed);
        Ok(())
    }

    /// Checks the keys of a log that continues to copy, below `end`.
    pub(super) async fn recheck(&self, source_start: i64, end: i64) -> Result<(), Next> {
        let led = self.reader.led.clone();
        // Until its marker is copied, an aborted record would count as a value that the source lacks.
        if spawn::blocking(move || led.partition.log().has_open_transaction_before(end)).await.map_err(retry)? {
            return Err(Next::Continue);
        }
        if !self.has_local_gap(0, end).await? {
            return Ok(());
        }
        let mut previous = None;
        loop {
            match self.read(Audit::recheck(end), source_start).await?.finish() {
                Ok(_) => return Ok(()),
                Err(finding) if previous.as_ref() == Some(&finding) => return Err(failure(&self.reader.led, &finding)),
                // The local cleaner may have removed the value and its tombstone between the reads of the two.
                Err(finding) => previous = Some(finding),
            }
        }
    }

    /// A log without a gap has every tombstone and marker, so the source need not be read.
    pub(super) async fn has_local_gap(&self, mut offset: i64, end: i64) -> Result<bool, Next> {
        while self.reader.led.is_current() {
            let led = self.reader.led.clone();
            offset = led.partition.log().log_start_offset().max(offset);
            if offset >= end {
                return Ok(false);
            }
            let read = move || led.read(offset, READ_BYTES, end).map_err(retry);
            let (batches, _) = spawn::blocking(read).await.map_err(retry)??;
            let Some(next) = end_without_gap(offset, &batches).filter(|next| *next > offset) else { return Ok(true) };
            offset = next;
        }
        Err(Next::Superseded)
    }

    /// Runs all passes of an audit.
    async fn read(&self, mut audit: Audit, source_start: i64) -> Result<Audit, Next> {
        loop {
            audit = self.pass(audit, source_start).await?;
            if !audit.next_pass() {
                return Ok(audit);
            }
        }
    }

    async fn pass(&self, mut audit: Audit, source_start: i64) -> Result<Audit, Next> {
        let mut offset = self.reader.led.partition.log().log_start_offset().max(source_start);
        while offset < i64::MAX && !audit.is_decided(offset) {
            let data = self.reader.fetch(offset, READ_BYTES, Isolation::ReadCommitted).await.map_err(retry)?;
            let (led, bytes) = (self.reader.led.clone(), data.records.as_ref().map_or(0, Bytes::len));
            let step = move || compare(&led, &mut audit, offset, data).map(|next| (audit, next));
            (audit, offset) = spawn::blocking(step).await.map_err(retry)??;
            self.throttle(bytes).await;
        }
        Ok(audit)
    }

    /// Waits for as long as `bytes` take at the mirror's rate.
    pub(super) async fn throttle(&self, bytes: usize) {
        if let Some(ms) = (bytes as u64 * 1000).checked_div(self.rate) {
            tokio::time::sleep(Duration::from_millis(ms)).await;
        }
    }
}

/// Adds the response to a fetch from `offset`, and the same offsets of the local log. Returns the next offset to fetch, or
/// `i64::MAX` at the source's last stable offset, which its cleaner does not pass.
fn compare(led: &Led, audit: &mut Audit, mut offset: i64, data: PartitionData) -> Result<i64, Next> {
    let at_source = split(data.records.unwrap_or_default())?;
    let next = match end_of(&at_source).filter(|next| *next > offset) {
        Some(next) => next,
        None if (0..audit.end()).contains(&data.last_stable_offset) => {
            return Err(retry("a transaction is open at the source"));
        }
        None if offset >= data.last_stable_offset => i64::MAX,
        None => return Err(retry(format!("the source returns no batch at offset {offset}"))),
    };
    let log = Arc::clone(&led.partition.log());
    while offset < next.min(log.log_end_offset()) {
        let (batches, tiered_aborted) = led.read(offset, READ_BYTES, next).map_err(retry)?;
        let Some(end) = end_of(&batches) else { break };
        // A record that may yet be aborted replaces no value. These are read first, because one may end meanwhile.
        let open = if end > audit.end() { led.open_transactions() } else { Vec::new() };
        let open = open.iter().map(|it| (it.first_offset, it.producer_id));
        let is_local = tiered_aborted.is_none();
        let aborted = tiered_aborted.map_or_else(|| log.aborted_transactions(offset, end).map_err(retry), Ok)?;
        if is_local && batches[0].header().last_offset() < log.local_start_offset() {
            // Local retention has deleted the transaction index since the batches were read.
            continue;
        }
        let aborted = aborted.iter().map(|it| (it.first_offset, it.producer_id)).chain(open).collect();
        audit.add_local(Span { batches, aborted }).map_err(|finding| failure(led, &finding))?;
        offset = end;
    }
    let aborted = data.aborted_transactions.iter().flatten().map(|it| (it.first_offset, it.producer_id.0)).collect();
    audit.add_source(Span { batches: at_source, aborted }).map_err(|finding| failure(led, &finding))?;
    Ok(next)
}

pub(super) fn split(records: Bytes) -> Result<Vec<Batch>, Next> {
    Batch::split_all(records).collect::<Result<_, _>>().map_err(retry)
}

pub(super) fn end_of(batches: &[Batch]) -> Option<i64> {
    batches.last().map(|batch| batch.header().last_offset().saturating_add(1))
}

pub(super) fn retry(error: impl std::fmt::Display) -> Next {
    Next::Retry(format!("cannot check for missing tombstones and markers: {error}"))
}

fn failure(led: &Led, finding: &Finding) -> Next {
    let reason = format!(
        "partition {} was compacted at the source while the mirror lagged, and the source may have had a lower \
         delete.retention.ms or an unclean election: {finding}; `jackdaw mirror rewind` copies the topic again",
        led.partition.index()
    );
    Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None }
}
