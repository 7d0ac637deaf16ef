//! The description of Jackdaw's own API for the state of tiered storage. ApiVersions lists it only to
//! [`OWN_SOFTWARE_NAME`](crate::extensions::OWN_SOFTWARE_NAME). A number that the node cannot determine is -1.

use super::{StrBytes, TopicName};
use crate::codec::api;

api! {
    DescribeTiering, key 20006, flexible 0;
    request 0..=0 {
        pub struct DescribeTieringRequest {
            /// Empty for all topics. A topic that is missing or not tiered is left out of the response.
            topics: Vec<TopicName>,
        }
    }
    response 0..=0 {
        pub struct DescribeTieringResponse {
            throttle_time_ms: i32,
            error_code: i16,
            /// Whether this node has an object store.
            is_enabled: bool,
            /// Whether a cluster that was restored from the bucket has fenced this one.
            is_fenced: bool,
            /// Why this node's last request to the store failed; null after a success.
            store_error: Option<StrBytes> = None,
            /// The time since the bucket last had a current checkpoint, on the active controller.
            checkpoint_age_ms: i64 = -1,
            /// Why its last attempt to write one failed.
            checkpoint_error: Option<StrBytes> = None,
            /// The tiered topics that the principal may describe.
            topics: Vec<DescribedTieredTopic>,
        }
        pub struct DescribedTieredTopic {
            name: TopicName,
            is_copy_disabled: bool,
            /// The partitions that this node leads.
            partitions: Vec<DescribedTieredPartition>,
        }
        pub struct DescribedTieredPartition {
            index: i32,
            local_start_offset: i64 = -1,
            /// The offset after the last tiered record; -1 before the first upload.
            tiered_end_offset: i64 = -1,
            local_bytes: i64 = -1,
            remote_bytes: i64 = -1,
            /// The part of the local bytes that is not uploaded yet.
            pending_bytes: i64 = -1,
            /// How long the oldest records that are due for upload have waited.
            lag_ms: i64 = -1,
            /// Why the last upload failed; null after a success.
            error: Option<StrBytes> = None,
        }
    }
}
