//! Confirms the gaps of a response with further fetches, before it is appended: that compaction has left them, and that
//! they hide no marker of an open transaction.

use std::sync::Arc;

use futures_util::future::try_join_all;
use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::batches::{Bounds, Checked};
use jackdaw_broker_core::mirroring::gaps;
use jackdaw_broker_core::mirroring::markers::{self, OpenTransaction};
use jackdaw_broker_core::mirroring::probes::{self, Mismatch, Probe};
use jackdaw_protocol::records::Batch;

use super::announce::Announcer;
use super::outcome::Next;
use super::reader::Reader;
use crate::mirror::led::Led;
use crate::mirror::source::{Isolation, SourceConnection};
use crate::spawn;

/// The bytes of one fetch in the search for a transaction's batches.
const SEARCH_BYTES: usize = 256 << 10;

/// The usable part of a response for one partition.
pub(super) struct Fetched {
    pub(super) checked: Checked,
    pub(super) bounds: Bounds,
    /// The source's log start offset.
    pub(super) log_start: i64,
    /// The offsets in its gaps that were announced as lost.
    pub(super) lost: i64,
}

/// A response with a gap or after one, and what the source has to confirm.
pub(super) struct Unconfirmed {
    fetched: Fetched,
    probes: Vec<Probe>,
    at_risk: Vec<OpenTransaction>,
    /// Those that an earlier check has not found at the source. A less compacted leader does not change that.
    removed: Vec<OpenTransaction>,
}

impl Unconfirmed {
    /// May wait for the disk.
    pub(super) fn new(led: &Led, fetched: Fetched, removed: Vec<OpenTransaction>) -> Result<Unconfirmed, Next> {
        let (end, batches) = (fetched.bounds.end.offset, &fetched.checked.batches);
        let mut last_local = None;
        if !fetched.bounds.is_empty && batches.first().is_some_and(|first| first.header().base_offset() > end) {
            last_local = led.read(end - 1, 1, end).map_err(retry)?.0.into_iter().next();
        }
        let probes = probes::plan(last_local.as_ref(), end, batches, fetched.log_start);
        let at_risk = markers::at_risk(led.open_transactions(), end, batches, &removed);
        Ok(Unconfirmed { fetched, probes, at_risk, removed })
    }

    /// The bytes that its probes request.
    pub(super) fn probe_bytes(&self) -> usize {
        self.probes.iter().map(|probe| probe.max_bytes).sum()
    }

    /// Returns what to append. The error is how the partition continues otherwise.
    pub(super) async fn confirm(
        self,
        led: Arc<Led>,
        connection: Arc<SourceConnection>,
        announcer: Announcer,
    ) -> Result<Fetched, Next> {
        let Unconfirmed { mut fetched, probes, mut at_risk, mut removed } = self;
        let reader = Reader { led, connection, source_epoch: fetched.bounds.source_epoch };
        let mut calls = Vec::new();
        for probe in &probes {
            calls.push(send(&reader, probe));
        }
        try_join_all(calls).await?;
        let end = fetched.bounds.end.offset;
        let unknown = at_risk.iter().filter(|it| !removed.contains(it)).copied().collect();
        removed.extend(removed_transactions(&reader, unknown, fetched.log_start, end).await?);
        at_risk.retain(|it| removed.contains(it));
        let gaps = gaps::between(end.max(fetched.log_start), &fetched.checked.batches);
        fetched.checked.batches = markers::abort(&at_risk, end, fetched.checked.batches).map_err(|transaction| {
            let reason = format!(
                "partition {}: the source's compaction has removed the records of the transaction at offset {}, and \
                 possibly its marker; `jackdaw mirror rewind` copies the topic again, and `jackdaw mirror failover` \
                 aborts the transaction",
                reader.led.partition.index(),
                transaction.first_offset
            );
            Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None }
        })?;
        if fetched.checked.has_gap {
            fetched.lost = announcer.announce(&reader.led, &gaps).await?;
        }
        Ok(fetched)
    }
}

async fn send(reader: &Reader, probe: &Probe) -> Result<(), Next> {
    let data = reader.fetch(probe.offset, probe.max_bytes, Isolation::ReadUncommitted).await.map_err(retry)?;
    probe.check(&data.records.unwrap_or_default()).map_err(|mismatch| match mismatch {
        Mismatch::Changed => retry(format!("its batch at offset {} has changed", probe.offset)),
        Mismatch::Contradicts(base_offset) => Next::Corrupt(format!(
            "the source's batch at offset {} is corrupt: one response continues at offset {}, but another has a \
             conflicting batch with base offset {base_offset}",
            probe.gap.start, probe.gap.end
        )),
    })
}

/// Those of the transactions that have no batch at the source from `offset` to `end`, in the same order.
async fn removed_transactions(
    reader: &Reader,
    mut missing: Vec<OpenTransaction>,
    mut offset: i64,
    end: i64,
) -> Result<Vec<OpenTransaction>, Next> {
    // The first batch usually suffices.
    let mut max_bytes = 1;
    loop {
        offset = offset.max(missing.iter().map(|it| it.first_offset).min().unwrap_or(end));
        if offset >= end {
            return Ok(missing);
        }
        let data = reader.fetch(offset, max_bytes, Isolation::ReadUncommitted).await.map_err(retry)?;
        let split = move || Batch::split_all(data.records.unwrap_or_default()).collect::<Result<Vec<_>, _>>();
        let batches = spawn::blocking(split).await.map_err(retry)?.map_err(retry)?;
        missing.retain(|it| !batches.iter().any(|batch| it.has_batch(batch, end)));
        let next = batches.last().map(|batch| batch.header().last_offset().saturating_add(1));
        offset = next
            .filter(|next| *next > offset)
            .ok_or_else(|| retry(format!("it returns no batch at offset {offset}")))?;
        max_bytes = SEARCH_BYTES;
    }
}

fn retry(error: impl std::fmt::Display) -> Next {
    Next::Retry(format!("cannot confirm a gap in the source's log: {error}"))
}
