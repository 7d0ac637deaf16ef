//! Descriptions of the APIs for version discovery and for the members of the controller quorum.

use uuid::Uuid;

use super::StrBytes;
use crate::codec::api;

api! {
    ApiVersions, key 18, flexible 3;
    request 0..=5 {
        pub struct ApiVersionsRequest {
            client_software_name: StrBytes [since 3, ignorable],
            client_software_version: StrBytes [since 3, ignorable],
            cluster_id: Option<StrBytes> [since 5, ignorable] = None,
            node_id: i32 [since 5, ignorable] = -1,
        }
    }
    response 0..=5 {
        pub struct ApiVersionsResponse {
            error_code: i16,
            api_keys: Vec<ApiVersion>,
            throttle_time_ms: i32 [since 1, ignorable],
            supported_features: Vec<SupportedFeatureKey> [since 3, ignorable, tag 0],
            finalized_features_epoch: i64 [since 3, ignorable, tag 1] = -1,
            finalized_features: Vec<FinalizedFeatureKey> [since 3, ignorable, tag 2],
            zk_migration_ready: bool [since 3, ignorable, tag 3],
        }
        pub struct ApiVersion {
            api_key: i16,
            min_version: i16,
            max_version: i16,
        }
        pub struct SupportedFeatureKey {
            name: StrBytes,
            min_version: i16,
            max_version: i16,
        }
        pub struct FinalizedFeatureKey {
            name: StrBytes,
            max_version_level: i16,
            min_version_level: i16,
        }
    }
}

api! {
    AddRaftVoter, key 80, flexible 0;
    request 0..=1 {
        pub struct AddRaftVoterRequest {
            cluster_id: Option<StrBytes>,
            timeout_ms: i32,
            voter_id: i32,
            voter_directory_id: Uuid,
            listeners: Vec<Listener>,
            ack_when_committed: bool [since 1] = true,
        }
        pub struct Listener {
            name: StrBytes,
            host: StrBytes,
            port: u16,
        }
    }
    response 0..=1 {
        pub struct AddRaftVoterResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes>,
        }
    }
}

api! {
    UnregisterController, key 94, flexible 0;
    request 0..=0 {
        pub struct UnregisterControllerRequest {
            controller_id: i32,
        }
    }
    response 0..=0 {
        pub struct UnregisterControllerResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes>,
        }
    }
}
