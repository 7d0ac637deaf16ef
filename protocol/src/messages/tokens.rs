//! Descriptions of the delegation token APIs.

use bytes::Bytes;

use super::StrBytes;
use crate::codec::api;

api! {
    CreateDelegationToken, key 38, flexible 2;
    request 0..=3 {
        pub struct CreateDelegationTokenRequest {
            owner_principal_type: Option<StrBytes> [since 3],
            owner_principal_name: Option<StrBytes> [since 3],
            renewers: Vec<CreatableRenewers>,
            max_lifetime_ms: i64,
        }
        pub struct CreatableRenewers {
            principal_type: StrBytes,
            principal_name: StrBytes,
        }
    }
    response 0..=3 {
        pub struct CreateDelegationTokenResponse {
            error_code: i16,
            principal_type: StrBytes,
            principal_name: StrBytes,
            token_requester_principal_type: StrBytes [since 3],
            token_requester_principal_name: StrBytes [since 3],
            issue_timestamp_ms: i64,
            expiry_timestamp_ms: i64,
            max_timestamp_ms: i64,
            token_id: StrBytes,
            hmac: Bytes,
            throttle_time_ms: i32,
        }
    }
}

api! {
    RenewDelegationToken, key 39, flexible 2;
    request 0..=2 {
        pub struct RenewDelegationTokenRequest {
            hmac: Bytes,
            renew_period_ms: i64,
        }
    }
    response 0..=2 {
        pub struct RenewDelegationTokenResponse {
            error_code: i16,
            expiry_timestamp_ms: i64,
            throttle_time_ms: i32,
        }
    }
}

api! {
    ExpireDelegationToken, key 40, flexible 2;
    request 0..=2 {
        pub struct ExpireDelegationTokenRequest {
            hmac: Bytes,
            expiry_time_period_ms: i64,
        }
    }
    response 0..=2 {
        pub struct ExpireDelegationTokenResponse {
            error_code: i16,
            expiry_timestamp_ms: i64,
            throttle_time_ms: i32,
        }
    }
}

api! {
    DescribeDelegationToken, key 41, flexible 2;
    request 0..=3 {
        pub struct DescribeDelegationTokenRequest {
            owners: Option<Vec<DescribeDelegationTokenOwner>>,
        }
        pub struct DescribeDelegationTokenOwner {
            principal_type: StrBytes,
            principal_name: StrBytes,
        }
    }
    response 0..=3 {
        pub struct DescribeDelegationTokenResponse {
            error_code: i16,
            tokens: Vec<DescribedDelegationToken>,
            throttle_time_ms: i32,
        }
        pub struct DescribedDelegationToken {
            principal_type: StrBytes,
            principal_name: StrBytes,
            token_requester_principal_type: StrBytes [since 3],
            token_requester_principal_name: StrBytes [since 3],
            issue_timestamp: i64,
            expiry_timestamp: i64,
            max_timestamp: i64,
            token_id: StrBytes,
            hmac: Bytes,
            renewers: Vec<DescribedDelegationTokenRenewer>,
        }
        pub struct DescribedDelegationTokenRenewer {
            principal_type: StrBytes,
            principal_name: StrBytes,
        }
    }
}
