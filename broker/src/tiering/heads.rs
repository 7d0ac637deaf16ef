//! Proposes changes of tiered partitions' heads to the active controller, and translates them to and from the wire.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::tiered::{Advance, Change, Rejection, Upload};
use jackdaw_protocol::messages::advance_tiered_heads_request::TieredHeadAdvance;
use jackdaw_protocol::messages::{AdvanceTieredHeadsRequest, ResponseError, StrBytes};

use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::errors::reason;

/// The most partitions in one request.
pub(crate) const MAX_PARTITIONS: usize = 1000;
const TIMEOUT: Duration = Duration::from_secs(5);
const PUBLICATION_POLL: Duration = Duration::from_millis(2);
const UNKNOWN_SIZE: i64 = -1;

const CODES: [(Rejection, ResponseError); 7] = [
    (Rejection::UnknownPartition, ResponseError::UnknownTopicId),
    (Rejection::NotTiered, ResponseError::InvalidConfig),
    (Rejection::NotLeader, ResponseError::FencedLeaderEpoch),
    (Rejection::Fenced, ResponseError::PolicyViolation),
    (Rejection::StaleGeneration, ResponseError::InvalidUpdateVersion),
    (Rejection::NotContiguous, ResponseError::OffsetOutOfRange),
    (Rejection::Malformed, ResponseError::InvalidRequest),
];

/// Why a change of a head is not known to be committed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NotCommitted {
    #[error("the controller rejected the change: {0}")]
    Rejected(Rejection),
    /// It may be committed. Proposing it again is harmless.
    #[error("the controller did not confirm the change: {0}")]
    Unknown(String),
}

/// Returns the result of each advance, in order, once this broker's metadata has the accepted ones or a timeout has passed.
pub(crate) async fn propose(broker: &Arc<Broker>, advances: &[Advance]) -> Vec<Result<(), NotCommitted>> {
    let mut results = Vec::with_capacity(advances.len());
    for chunk in advances.chunks(MAX_PARTITIONS) {
        match send(broker, chunk).await {
            Ok(codes) => results.extend(codes.into_iter().map(result)),
            Err(error) => {
                results.resize(advances.len(), Err(NotCommitted::Unknown(error)));
                break;
            }
        }
    }
    results
}

async fn send(broker: &Arc<Broker>, advances: &[Advance]) -> Result<Vec<i16>, String> {
    let request = AdvanceTieredHeadsRequest::default()
        .with_broker_id(broker.node_id())
        .with_broker_epoch(broker.lifecycle.epoch())
        .with_partitions(advances.iter().map(encode).collect());
    let response = call_controller(broker, &request, TIMEOUT).await.map_err(|error| error.to_string())?;
    if response.error_code != 0 {
        return Err(reason(response.error_code, None));
    }
    if response.partitions.len() != advances.len() {
        return Err(format!("{} results for {} partitions", response.partitions.len(), advances.len()));
    }
    let version = u64::try_from(response.metadata_version).unwrap_or(0);
    let published = async {
        while broker.topics.image().version < version {
            tokio::time::sleep(PUBLICATION_POLL).await;
        }
    };
    // The changes are committed in any case. An upload that builds on an older head is only rejected.
    let _ = tokio::time::timeout(TIMEOUT, published).await;
    Ok(response.partitions.iter().map(|partition| partition.error_code).collect())
}

fn result(code: i16) -> Result<(), NotCommitted> {
    match CODES.iter().find(|(_, error)| error.code() == code) {
        Some((rejection, _)) => Err(NotCommitted::Rejected(*rejection)),
        None if code == 0 => Ok(()),
        None => Err(NotCommitted::Unknown(reason(code, None))),
    }
}

/// The error code of a partition in the response.
pub(crate) fn code(result: Result<(), Rejection>) -> i16 {
    let Err(rejection) = result else { return 0 };
    CODES
        .iter()
        .find(|(known, _)| *known == rejection)
        .map_or(ResponseError::InvalidRequest, |(_, error)| *error)
        .code()
}

fn encode(advance: &Advance) -> TieredHeadAdvance {
    let wire = TieredHeadAdvance::default()
        .with_topic_id(advance.topic)
        .with_index(advance.partition)
        .with_leader_epoch(advance.leader_epoch);
    match &advance.change {
        Change::Upload(upload) => wire
            .with_manifest(StrBytes::from_string(upload.manifest.to_string()))
            .with_generation(upload.generation as i64)
            .with_start_offset(upload.first_offset)
            .with_end_offset(upload.end)
            .with_last_epoch(upload.last_epoch)
            .with_size_bytes(upload.bytes as i64)
            .with_uploaded_ms(upload.uploaded_ms),
        Change::LogStart { offset, generation, bytes } => wire
            .with_generation(*generation as i64)
            .with_start_offset(*offset)
            .with_size_bytes(bytes.map_or(UNKNOWN_SIZE, |bytes| bytes as i64)),
    }
}

/// The advance that a request carries.
pub(crate) fn decode(wire: &TieredHeadAdvance) -> Advance {
    // No head reaches the generation that a negative number stands for.
    let generation = u64::try_from(wire.generation).unwrap_or(u64::MAX);
    let bytes = u64::try_from(wire.size_bytes).ok();
    let change = match wire.manifest.as_str() {
        "" => Change::LogStart { offset: wire.start_offset, generation, bytes },
        manifest => Change::Upload(Upload {
            generation,
            first_offset: wire.start_offset,
            end: wire.end_offset,
            last_epoch: wire.last_epoch,
            bytes: bytes.unwrap_or(0),
            manifest: manifest.into(),
            uploaded_ms: wire.uploaded_ms,
        }),
    };
    Advance { topic: wire.topic_id, partition: wire.index, leader_epoch: wire.leader_epoch, change }
}
