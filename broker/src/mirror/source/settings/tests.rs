use super::*;

#[test]
fn long_credentials_lower_the_limit_of_bootstrap_servers() {
    let credentials = |bytes| BTreeMap::from([("sasl.jaas.config".to_owned(), "x".repeat(bytes))]);
    assert!(check_size(1000, &credentials(2000)).is_ok());
    assert!(check_size(8, &credentials(500_000)).is_ok());
    assert!(check_size(9, &credentials(500_000)).is_err());
}
