use super::*;

#[test]
fn directory_ids_are_read_as_kafka_writes_them_and_as_uuids() {
    let id = Uuid::from_u128(7);
    assert_eq!(directory_id("AAAAAAAAAAAAAAAAAAAABw"), Ok(id));
    assert_eq!(directory_id(&id.to_string()), Ok(id));
    assert!(directory_id("7").is_err());
}

#[test]
fn addresses_of_controllers_need_a_port() {
    assert_eq!(controller_address("[::1]:9093"), Ok(("::1".to_owned(), 9093)));
    assert!(controller_address("host").is_err() && controller_address("host:x").is_err());
}
