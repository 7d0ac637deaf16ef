//! Compares this broker's logs with the high watermarks of another: both sides of [`COMMITTED_ENDS_TAG`].

use std::collections::BTreeSet;

use bytes::Bytes;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_protocol::extensions::{COMMITTED_ENDS_TAG, read_longs, read_partitions, write_longs, write_partitions};
use jackdaw_protocol::messages::ListOffsetsRequest;

use super::{PENDING, POLL_INTERVAL, TIMEOUT, UNKNOWN, epoch_of_unreadable, epochs_before, timeout_for};
use crate::broker::Broker;
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;

/// The partitions of which broker `other` has committed records that this one lacks, and those for which that is
/// [pending](PENDING); none without a response. Unless the caller `retries`, the end offsets alone decide for a locked log.
pub(super) async fn compare(
    broker: &Broker,
    other: i32,
    partitions: &[PartitionId],
    retries: bool,
) -> Option<(Vec<PartitionId>, BTreeSet<PartitionId>)> {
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
    let (mut incomplete, mut pending) = (Vec::new(), BTreeSet::new());
    for (&(id, index), &[high_watermark, epoch]) in partitions.iter().zip(ends.as_chunks().0) {
        let Some(partition) = broker.topics.partition_by_id(id, index) else { continue };
        let log = partition.log();
        let end = log.log_end_offset();
        // A high watermark in an earlier leader epoch is from before an unclean election.
        let [last_epoch] = epochs_before(&log, [end]).unwrap_or([PENDING]);
        let is_short = end < high_watermark && !(0..last_epoch).contains(&epoch);
        // An uncommitted tail can reach beyond the records that replaced it.
        let lacks_epoch = (0..epoch).contains(&last_epoch);
        let is_pending = epoch == PENDING || last_epoch == PENDING;
        if (is_short || lacks_epoch) && log.quarantine().is_none() && !(is_pending && retries) {
            tracing::warn!(
                topic = %partition.topic(), partition = index, end, high_watermark, other_broker = other,
                "the log has lost records: it lacks some below the high watermark of another replica"
            );
            incomplete.push((id, index));
        } else if is_pending {
            pending.insert((id, index));
        }
    }
    Some((incomplete, pending))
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
