use super::*;

#[test]
fn an_api_versions_response_always_has_the_oldest_header() {
    let key = ApiVersionsRequest::KEY;
    assert!((0..=5).all(|version| response_header_version(key, version) == Some(0)));
    assert_eq!(is_flexible(key, 2), Some(false));
    assert_eq!(is_flexible(key, 3), Some(true));
}

#[test]
fn headers_follow_the_first_flexible_version() {
    assert_eq!(is_flexible(ProduceRequest::KEY, 8), Some(false));
    assert_eq!(is_flexible(ProduceRequest::KEY, 9), Some(true));
    assert_eq!(response_header_version(ProduceRequest::KEY, 8), Some(0));
    assert_eq!(response_header_version(ProduceRequest::KEY, 9), Some(1));
    assert_eq!(is_flexible(SaslHandshakeRequest::KEY, 1), Some(false));
    assert_eq!(is_flexible(4, 0), None);
}

#[test]
fn versions_are_those_the_request_decoder_takes() {
    assert_eq!(request_versions::<OffsetCommitRequest>(), 0..=10);
    assert_eq!(request_versions::<OffsetFetchRequest>(), 0..=10);
    assert_eq!(request_versions::<InitProducerIdRequest>(), 0..=5);
}
