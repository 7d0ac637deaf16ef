//! Compares this broker's logs with the high watermarks of another: both sides of [`COMMITTED_ENDS_TAG`].

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::extensions::{COMMITTED_ENDS_TAG, read_longs, read_partitions, write_longs, write_partitions};
use jackdaw_protocol::messages::ListOffsetsRequest;

use super::{PENDING, POLL_INTERVAL, TIMEOUT, UNKNOWN, epoch_of_unreadable, epochs_before, timeout_for};
use crate::broker::Broker;
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;

/// What the responses of one broker have shown.
#[derive(Default)]
pub(super) struct Findings {
    /// The logs that lack committed records, each with its end offset and the other replica's high watermark. While a log is
    /// pending, these offsets alone decide.
    incomplete: BTreeMap<PartitionId, (i64, i64)>,
    /// Those that were incomplete with both leader epochs known. No later response clears them.
    proven: BTreeSet<PartitionId>,
    /// Those of the last response that were [`PENDING`] on either side.
    pub(super) pending: BTreeSet<PartitionId>,
}

impl Findings {
    /// Notes the comparison of a log with this end offset and last leader epoch.
    pub(super) fn note(&mut self, id: PartitionId, [end, last_epoch]: [i64; 2], [high_watermark, epoch]: [i64; 2]) {
        // A high watermark in an earlier leader epoch is from before an unclean election.
        let is_short = end < high_watermark && !(0..last_epoch).contains(&epoch);
        // An uncommitted tail can reach beyond the records that replaced it.
        let lacks_epoch = (0..epoch).contains(&last_epoch);
        let is_pending = epoch == PENDING || last_epoch == PENDING;
        if is_pending {
            self.pending.insert(id);
        }
        if is_short || lacks_epoch {
            self.incomplete.insert(id, (end, high_watermark));
            if !is_pending {
                self.proven.insert(id);
            }
        } else if !is_pending && end < high_watermark && !self.proven.contains(&id) {
            self.incomplete.remove(&id);
        }
    }

    /// Logs and returns the partitions of which broker `other` has committed records that this one lacks.
    pub(super) fn into_incomplete(self, image: &Image, other: i32) -> Vec<PartitionId> {
        for (&(id, partition), &(end, high_watermark)) in &self.incomplete {
            let topic = image.topic_by_id(id).map_or("", |it| &it.name);
            tracing::warn!(
                %topic, partition, end, high_watermark, other_broker = other,
                "the log has lost records: it lacks some below the high watermark of another replica"
            );
        }
        self.incomplete.into_keys().collect()
    }
}

/// Adds the comparison of these partitions with broker `other` to `findings`; none without a response.
pub(super) async fn compare(
    broker: &Broker,
    other: i32,
    partitions: &[PartitionId],
    findings: &mut Findings,
) -> Option<()> {
    let request =
        ListOffsetsRequest::default().with_unknown_tagged_field(COMMITTED_ENDS_TAG, write_partitions(partitions));
    let began = broker.clock.monotonic();
    let response = loop {
        let peer = broker.channel.broker(&broker.topics.image(), other)?;
        let error = match peer.call(&request, LIST_OFFSETS_VERSION, TIMEOUT).await {
            Ok(response) => break response,
            Err(error) => error,
        };
        if broker.clock.monotonic() >= began + timeout_for(broker, other) {
            tracing::warn!(other_broker = other, %error, "cannot compare logs after an unclean shutdown");
            return None;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    let ends = response.unknown_tagged_fields.get(&COMMITTED_ENDS_TAG).map(read_longs).unwrap_or_default();
    findings.pending.clear();
    for (&(id, index), &committed) in partitions.iter().zip(ends.as_chunks().0) {
        let log = broker.topics.partition_by_id(id, index).map(|it| it.log());
        let Some(log) = log.filter(|it| it.quarantine().is_none()) else { continue };
        let end = log.log_end_offset();
        let [last_epoch] = epochs_before(&log, [end]).unwrap_or([PENDING]);
        findings.note((id, index), [end, last_epoch], committed);
    }
    Some(())
}

/// The response to [`COMMITTED_ENDS_TAG`].
pub(crate) fn committed_ends(broker: &Broker, requested: &Bytes) -> Bytes {
    let end_of = |(id, index): PartitionId| {
        let Some(partition) = broker.topics.partition_by_id(id, index) else {
            return [UNKNOWN, epoch_of_unreadable(broker, (id, index))];
        };
        let log = partition.log();
        let high_watermark = log.high_watermark();
        let [epoch] = epochs_before(&log, [high_watermark]).unwrap_or([PENDING]);
        [high_watermark, epoch]
    };
    write_longs(&read_partitions(requested).into_iter().take(REPORTED_AT_ONCE).flat_map(end_of).collect::<Vec<_>>())
}
