//! Descriptions of the ACL APIs.

use super::StrBytes;
use crate::codec::api;

api! {
    DescribeAcls, key 29, flexible 2;
    request 0..=3 {
        pub struct DescribeAclsRequest {
            resource_type_filter: i8,
            resource_name_filter: Option<StrBytes>,
            pattern_type_filter: i8 [since 1] = 3,
            principal_filter: Option<StrBytes>,
            host_filter: Option<StrBytes>,
            operation: i8,
            permission_type: i8,
        }
    }
    response 0..=3 {
        pub struct DescribeAclsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes>,
            resources: Vec<DescribeAclsResource>,
        }
        pub struct DescribeAclsResource {
            resource_type: i8,
            resource_name: StrBytes,
            pattern_type: i8 [since 1] = 3,
            acls: Vec<AclDescription>,
        }
        pub struct AclDescription {
            principal: StrBytes,
            host: StrBytes,
            operation: i8,
            permission_type: i8,
        }
    }
}

api! {
    CreateAcls, key 30, flexible 2;
    request 0..=3 {
        pub struct CreateAclsRequest {
            creations: Vec<AclCreation>,
        }
        pub struct AclCreation {
            resource_type: i8,
            resource_name: StrBytes,
            resource_pattern_type: i8 [since 1] = 3,
            principal: StrBytes,
            host: StrBytes,
            operation: i8,
            permission_type: i8,
        }
    }
    response 0..=3 {
        pub struct CreateAclsResponse {
            throttle_time_ms: i32,
            results: Vec<AclCreationResult>,
        }
        pub struct AclCreationResult {
            error_code: i16,
            error_message: Option<StrBytes>,
        }
    }
}

api! {
    DeleteAcls, key 31, flexible 2;
    request 0..=3 {
        pub struct DeleteAclsRequest {
            filters: Vec<DeleteAclsFilter>,
        }
        pub struct DeleteAclsFilter {
            resource_type_filter: i8,
            resource_name_filter: Option<StrBytes>,
            pattern_type_filter: i8 [since 1] = 3,
            principal_filter: Option<StrBytes>,
            host_filter: Option<StrBytes>,
            operation: i8,
            permission_type: i8,
        }
    }
    response 0..=3 {
        pub struct DeleteAclsResponse {
            throttle_time_ms: i32,
            filter_results: Vec<DeleteAclsFilterResult>,
        }
        pub struct DeleteAclsFilterResult {
            error_code: i16,
            error_message: Option<StrBytes>,
            matching_acls: Vec<DeleteAclsMatchingAcl>,
        }
        pub struct DeleteAclsMatchingAcl {
            error_code: i16,
            error_message: Option<StrBytes>,
            resource_type: i8,
            resource_name: StrBytes,
            pattern_type: i8 [since 1] = 3,
            principal: StrBytes,
            host: StrBytes,
            operation: i8,
            permission_type: i8,
        }
    }
}
