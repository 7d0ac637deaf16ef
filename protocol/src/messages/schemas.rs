//! The description of Jackdaw's own API by which a node reads `_schemas` from its leader, or appends to it.

use bytes::Bytes;
use uuid::Uuid;

use super::StrBytes;
use crate::codec::api;

api! {
    SyncSchemas, key 20007, flexible 0;
    request 0..=0 {
        pub struct SyncSchemasRequest {
            topic_id: Uuid,
            /// The offset after the records that the node has applied.
            offset: i64,
            /// The leader epoch of the last of those records; -1 if there is none.
            last_epoch: i32,
            /// How long the leader may wait for records.
            max_wait_ms: i32,
            /// Batches that are appended only if the log ends at `offset`. Empty for a read.
            records: Bytes,
        }
    }
    response 0..=0 {
        pub struct SyncSchemasResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes>,
            high_watermark: i64,
            /// Committed batches, from the requested offset on.
            records: Bytes,
        }
    }
}
