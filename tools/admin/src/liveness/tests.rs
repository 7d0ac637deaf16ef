use super::*;

#[test]
fn a_denied_request_is_not_reported_as_a_missing_controller() {
    let (denied, moved) = (ClientError::kafka("quorum", 31, None), ClientError::kafka("quorum", 41, None));
    assert!(no_controller(&denied).contains("CLUSTER_AUTHORIZATION_FAILED"));
    assert!(!no_controller(&denied).contains("there is no active controller"));
    assert!(no_controller(&moved).contains("there is no active controller"));
}
