//! The description of Jackdaw's own API by which leaders commit uploads and log start offsets of tiered partitions.

use uuid::Uuid;

use super::StrBytes;
use crate::codec::api;

api! {
    AdvanceTieredHeads, key 20005, flexible 0;
    request 0..=0 {
        pub struct AdvanceTieredHeadsRequest {
            broker_id: i32,
            broker_epoch: i64,
            partitions: Vec<TieredHeadAdvance>,
        }
        pub struct TieredHeadAdvance {
            topic_id: Uuid,
            index: i32,
            leader_epoch: i32,
            /// The id of the uploaded manifest; empty if only the log start offset rises.
            manifest: StrBytes,
            /// The generation of the upload, or that of the head from which `size_bytes` was computed.
            generation: i64,
            /// The first uploaded offset, or the new log start offset.
            start_offset: i64,
            /// The offset after the upload.
            end_offset: i64,
            /// The leader epoch of the last uploaded batch.
            last_epoch: i32,
            /// The size of the partition's objects afterwards; -1 if it is unknown.
            size_bytes: i64,
            uploaded_ms: i64,
        }
    }
    response 0..=0 {
        pub struct AdvanceTieredHeadsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            /// A version of the metadata that contains the accepted changes.
            metadata_version: i64,
            /// In the order of the request.
            partitions: Vec<TieredHeadResult>,
        }
        pub struct TieredHeadResult {
            error_code: i16,
        }
    }
}
