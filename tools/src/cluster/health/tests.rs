use super::*;

#[test]
fn who_may_not_ask_the_controller_is_not_told_that_there_is_none() {
    let (denied, moved) = (ClientError::kafka("quorum", 31, None), ClientError::kafka("quorum", 41, None));
    assert!(no_controller(&denied).contains("CLUSTER_AUTHORIZATION_FAILED"));
    assert!(!no_controller(&denied).contains("there is no active controller"));
    assert!(no_controller(&moved).contains("there is no active controller"));
}
