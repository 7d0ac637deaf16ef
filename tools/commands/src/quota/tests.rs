use super::*;

#[test]
fn a_rate_of_bytes_may_have_a_unit_and_nothing_else_has() {
    assert_eq!(limit("producer_byte_rate=1MiB"), Ok(("producer_byte_rate".to_owned(), 1_048_576.0)));
    assert_eq!(limit("request_percentage=12.5"), Ok(("request_percentage".to_owned(), 12.5)));
    assert!(limit("request_percentage=1K").is_err());
    assert!(limit("producer_byte_rate").is_err());
}
