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
    assert_eq!(host_and_port("[::1]:9093"), Ok(("::1".to_owned(), 9093)));
    assert!(host_and_port("host").is_err() && host_and_port("host:x").is_err());
}
