//! Kafka's messages. Most come from the `kafka-protocol` crate, which is used only through this module. An API of which
//! that crate lacks a version is described here instead ([`crate::codec`]), and its types shadow the crate's.
//!
//! The crate's decoders trust the counts that a body claims, so untrusted bytes go through [`crate::guard`] first, and
//! always as [`bytes::Bytes`]: strings and records are then slices of the frame, not copies. They keep the whole
//! frame alive; values that outlive a request must be copied out.

use std::ops::RangeInclusive;

pub use kafka_protocol::error::ResponseError;
pub use kafka_protocol::messages::*;
pub use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
pub use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, Request, StrBytes, VersionRange};

use crate::guard::{self, shape};

mod acls;
mod cluster;
pub mod error_codes;
mod groups;
mod log_dirs;
mod mirrors;
mod monitoring;
mod partitions;
mod share_fetch;
mod share_state;
mod streams;
mod tiered_heads;
mod tiering_status;
mod tokens;
mod topics;
mod transactions;

/// Exports the described APIs under the names that `kafka-protocol` uses, and lists their shapes for the guard.
macro_rules! described {
    ($($file:ident: $($api:ident),*;)*) => { pastey::paste! {
        $($(pub use $file::{
            [<$api:snake _request>], [<$api:snake _request>]::[<$api Request>],
            [<$api:snake _response>], [<$api:snake _response>]::[<$api Response>],
        };)*)*

        pub(crate) const SHAPES: &[shape::Api] = &[$($($file::[<$api:snake:upper>],)*)*];
    }};
}

described! {
    acls: DescribeAcls, CreateAcls, DeleteAcls;
    cluster: ApiVersions, AddRaftVoter, UnregisterController;
    groups: OffsetCommit, OffsetFetch, DeleteGroups;
    log_dirs: AlterReplicaLogDirs, DescribeLogDirs;
    mirrors: AlterMirror, DescribeMirrors, ReportMirrorPartitions;
    monitoring: DescribeClients, DescribeNode;
    partitions: ListOffsets, OffsetForLeaderEpoch;
    share_fetch: ShareFetch, ShareAcknowledge;
    share_state: WriteShareGroupState, ReadShareGroupStateSummary, DescribeShareGroupOffsets;
    streams: StreamsGroupHeartbeat, StreamsGroupDescribe, StreamsGroupTopologyDescriptionUpdate;
    tiered_heads: AdvanceTieredHeads;
    tiering_status: DescribeTiering;
    tokens: CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken, DescribeDelegationToken;
    topics: CreateTopics, DeleteTopics, DescribeConfigs;
    transactions: WriteTxnMarkers, TxnOffsetCommit;
}

/// The versions of request `R` that the codec can decode.
///
/// `ApiKey::valid_versions` is not that: it lacks the versions that are described here, and reports InitProducerId 6,
/// which only the response has.
pub const fn request_versions<R: Request>() -> RangeInclusive<i16> {
    R::VERSIONS.min..=R::VERSIONS.max
}

/// Whether version `version` of a request carries tagged fields, in its header too (header version 2, KIP-482).
/// `None` for an API that the codec does not know.
pub fn is_flexible(api_key: i16, version: i16) -> Option<bool> {
    Some(guard::api(api_key)?.request_header_version(version) >= 2)
}

/// The header version of the response to version `version` of a request: 1 (tagged fields) or 0. ApiVersions
/// answers with 0 always, since its client does not know yet what the broker speaks (KIP-511).
/// `None` for an API that the codec does not know.
pub fn response_header_version(api_key: i16, version: i16) -> Option<i16> {
    Some(guard::api(api_key)?.response_header_version(version))
}

#[cfg(test)]
mod tests;
