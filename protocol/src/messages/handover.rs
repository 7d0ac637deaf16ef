//! The description of Jackdaw's own API by which the active controller announces a planned change of leader.

use uuid::Uuid;

use crate::codec::api;

api! {
    PrepareHandover, key 20008, flexible 0;
    request 0..=0 {
        pub struct PrepareHandoverRequest {
            partitions: Vec<HandoverPartition>,
        }
        pub struct HandoverPartition {
            topic_id: Uuid,
            partition_index: i32,
            /// The leader epoch that is about to end.
            leader_epoch: i32,
        }
    }
    response 0..=0 {
        pub struct PrepareHandoverResponse {
            throttle_time_ms: i32,
            error_code: i16,
        }
    }
}
