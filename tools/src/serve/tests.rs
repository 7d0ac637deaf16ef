use super::*;

#[test]
fn the_address_to_try_is_one_that_can_be_connected_to() {
    assert_eq!(to_try("", 9092), "127.0.0.1:9092");
    assert_eq!(to_try("::1", 9092), "[::1]:9092");
    assert_eq!(to_try("broker.example", 19092), "broker.example:19092");
}
