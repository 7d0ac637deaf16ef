//! Encodes the result of a Fetch.

use bytes::Bytes;
use jackdaw_broker_core::fetch::session::{NO_SESSION, SessionError, TopicKey};
use jackdaw_protocol::extensions::fields;
use jackdaw_protocol::fetch::{
    BATCHES_SINCE, FLEXIBLE_SINCE, LEADER_HINTS_SINCE, PartitionBody, PartitionHead, ResponseHead, ResponseWriter,
};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::produce::Node;
use jackdaw_storage::{MapFaults, check_records};
use uuid::Uuid;

use crate::api::shared::leader_hints::LeaderHints;
use crate::api::shared::topic_failures;
use crate::api::{ConnectionInfo, errors};
use crate::broker::Broker;
use crate::metrics::requests::ErrorCounts;
use crate::net::Outgoing;
use crate::partition::fetch_set::{FetchSet, Visit};
use crate::partition::read::{Offsets, PartitionRead, ReadFailure};
use crate::partition::traffic::Flow;

/// Below this Fetch version, a disk error is reported as NOT_LEADER_OR_FOLLOWER, which those clients retry.
const STORAGE_ERROR_SINCE: i16 = 6;

/// An encoded response body.
pub(super) struct Response {
    pub(super) parts: Vec<Bytes>,
    len: usize,
    throttle_time_ms: i32,
    errors: ErrorCounts,
    /// A memory map fault during encoding, after which the response must not be sent.
    fault: Option<std::io::Error>,
}

impl Response {
    fn new(writer: ResponseWriter, head: ResponseHead, nodes: &[Node], mut errors: ErrorCounts) -> Response {
        errors.add(head.error_code);
        let (parts, len) = writer.finish(nodes);
        Response { parts, len, throttle_time_ms: head.throttle_time_ms, errors, fault: None }
    }

    /// A response without partitions.
    pub(super) fn empty(version: i16, head: ResponseHead) -> Response {
        Response::new(ResponseWriter::new(version, head, 0, 0), head, &[], ErrorCounts::default())
    }

    pub(super) fn session_error(version: i16, error: SessionError) -> Response {
        let (error, session_id) = match error {
            SessionError::NotFound => (ResponseError::FetchSessionIdNotFound, NO_SESSION),
            SessionError::InvalidEpoch { session_id } => (ResponseError::InvalidFetchSessionEpoch, session_id),
            SessionError::TopicIdMismatch => (ResponseError::FetchSessionTopicIdError, NO_SESSION),
        };
        Response::empty(version, ResponseHead { error_code: error.code(), session_id, ..ResponseHead::default() })
    }

    /// Appends the response to `out`. An error is the reason to close the connection instead.
    pub(super) fn write(self, correlation_id: i32, version: i16, out: &mut Outgoing) -> Result<(), String> {
        if let Some(fault) = self.fault {
            return Err(fault.to_string());
        }
        out.frame_of_parts(correlation_id, version >= FLEXIBLE_SINCE, self.parts, self.len);
        out.errors = self.errors;
        out.pause(self.throttle_time_ms);
        Ok(())
    }

    /// Like [`Response::write`], but into a new buffer, for a request that has waited.
    pub(super) fn into_outgoing(self, correlation_id: i32, version: i16) -> Outgoing {
        let mut out = Outgoing::default();
        self.write(correlation_id, version, &mut out).map_or_else(Outgoing::broken, |()| out)
    }
}

/// The context that is needed to encode a Fetch response.
pub(super) struct Encoder<'a> {
    pub(super) broker: &'a Broker,
    pub(super) connection: &'a ConnectionInfo,
    pub(super) version: i16,
    pub(super) read_committed: bool,
}

impl Encoder<'_> {
    /// Encodes a response. An incremental response lists the partitions that were read. A full one also lists the idle ones, with
    /// the offsets that the fetch set has cached.
    pub(super) fn encode(
        &self,
        head: ResponseHead,
        set: &FetchSet,
        visits: Vec<Visit>,
        is_incremental: bool,
    ) -> Response {
        let visited: Vec<usize>;
        let slots = if is_incremental {
            visited = visits.iter().map(|visit| visit.slot).collect();
            &visited
        } else {
            set.partitions.listing()
        };
        let wanted = |slot: usize| set.partitions.entry(slot).wanted();
        let topics: Vec<&[usize]> = slots.chunk_by(|a, b| wanted(*a).topic == wanted(*b).topic).collect();
        let mut writer = ResponseWriter::new(self.version, head, topics.len(), slots.len());
        // The writer copies small slices of memory-mapped segments. A page that cannot be read (a map fault) would corrupt the copy.
        let faults = MapFaults::watch();
        // `visits` has the same order as `slots`.
        let (mut visits, mut hints, mut errors) = (visits.into_iter(), None, ErrorCounts::default());
        for slots in topics {
            let (name, id) = match &wanted(slots[0]).topic {
                TopicKey::Name(name) => (&**name, Uuid::nil()),
                TopicKey::Id(id) => ("", *id),
            };
            writer.topic(name, id, slots.len());
            for &slot in slots {
                let index = wanted(slot).partition;
                if visits.as_slice().first().is_none_or(|visit| visit.slot != slot) {
                    writer.empty_partition(&head_of(index, set.idle_offsets(slot)), self.read_committed);
                    continue;
                }
                let mut result = visits.next().expect("the next visit was just compared").result;
                if let Ok(read) = &result
                    && let Err(error) = check_records(&read.records)
                {
                    result = Err(ReadFailure::Records(error));
                }
                match result {
                    Ok(read) => writer.partition(&head_of(index, read.offsets), body_of(read)),
                    Err(failure) => {
                        let head = self.failed(index, &failure);
                        errors.add(head.error_code);
                        if let Some(partition) = set.partition(slot) {
                            topic_failures::count(partition.traffic(), Flow::FailedFetchRequests, head.error_code);
                        }
                        let mut body = PartitionBody::default();
                        if let ReadFailure::MovedToTieredStorage { local_start } = failure {
                            body.extensions.push(fields::LOCAL_START.encode(&local_start));
                        }
                        if self.version >= LEADER_HINTS_SINCE && needs_leader(head.error_code) {
                            let hints = hints.get_or_insert_with(|| LeaderHints::new(self.broker, self.connection));
                            body.current_leader = match head.error_code == ResponseError::FencedLeaderEpoch.code() {
                                true => hints.newer_epoch(name, id, index),
                                false => hints.leader(name, id, index),
                            };
                        }
                        writer.partition(&head, body);
                    }
                }
            }
        }
        let mut response = Response::new(writer, head, &hints.map_or_else(Vec::new, LeaderHints::nodes), errors);
        response.fault = faults.check().err();
        response
    }

    fn failed(&self, index: i32, failure: &ReadFailure) -> PartitionHead {
        let mut error_code = errors::read_failure(failure);
        if error_code == ResponseError::KafkaStorageError.code() && self.version < STORAGE_ERROR_SINCE {
            error_code = ResponseError::NotLeaderOrFollower.code();
        }
        if self.version < BATCHES_SINCE {
            error_code = errors::for_message_set_client(error_code);
        }
        let log_start_offset = match failure {
            ReadFailure::OutOfRange { log_start_offset: Some(offset) } => *offset,
            _ => -1,
        };
        PartitionHead { index, error_code, high_watermark: -1, last_stable_offset: -1, log_start_offset }
    }
}

/// Whether the error calls for a leader hint: another broker is the leader, or the client has an older leader epoch.
fn needs_leader(error_code: i16) -> bool {
    error_code == ResponseError::NotLeaderOrFollower.code() || error_code == ResponseError::FencedLeaderEpoch.code()
}

fn head_of(index: i32, offsets: Offsets) -> PartitionHead {
    let Offsets { high_watermark, last_stable_offset, log_start_offset } = offsets;
    PartitionHead { index, error_code: 0, high_watermark, last_stable_offset, log_start_offset }
}

fn body_of(mut read: PartitionRead) -> PartitionBody {
    let mut extensions = Vec::new();
    extensions.extend(read.compaction.replicated_offset.map(|offset| fields::REPLICATED_OFFSET.encode(&offset)));
    extensions.extend(read.compaction.removal_offset.map(|offset| fields::REMOVAL_OFFSET.encode(&offset)));
    extensions.extend(read.compaction.must_start_over.then(|| fields::START_OVER.encode(&())));
    extensions.extend(read.compaction.source.map(|source| fields::COPY_SOURCE.encode(&source)));
    if read.has_pointers {
        extensions.push((fields::POINTERS.tag, std::mem::take(&mut read.records)));
    }
    extensions.extend(read.arrival_ms.map(|arrival_ms| fields::ARRIVAL.encode(&arrival_ms)));
    PartitionBody {
        aborted: read.aborted.map(|txns| txns.iter().map(|txn| (txn.producer_id, txn.first_offset)).collect()),
        preferred_replica: read.preferred_replica,
        records: read.records,
        diverging_epoch: read.divergence.map(|divergence| (divergence.epoch, divergence.end_offset)),
        current_leader: None,
        extensions,
    }
}
