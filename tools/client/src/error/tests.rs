use super::*;

#[test]
fn codes_have_the_names_of_kafka() {
    assert_eq!(code_name(3), "UNKNOWN_TOPIC_OR_PARTITION");
    assert_eq!(code_name(0), "NONE");
    assert_eq!(code_name(9999), "error code 9999");
}

#[test]
fn an_error_names_what_failed_and_what_helps() {
    let error = ClientError::kafka("topic orders", 3, None);
    assert_eq!(
        error.to_string(),
        "topic orders: UNKNOWN_TOPIC_OR_PARTITION (it does not exist; `jackdaw topic list` shows the existing topics)"
    );
    let refused = ClientError::connect("localhost:1", &io::Error::from_raw_os_error(111));
    assert!(refused.to_string().starts_with("cannot connect to localhost:1: connection refused; is a broker running"));
}
