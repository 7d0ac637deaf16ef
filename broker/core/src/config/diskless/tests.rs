use crate::config::{Config, ConfigSources, topic};

fn load(name: &str, value: &str) -> Result<Config, String> {
    let sources = ConfigSources { overrides: vec![(name.to_owned(), value.to_owned())], ..ConfigSources::default() };
    Config::load(&sources).map(|loaded| loaded.config).map_err(|errors| errors.to_string())
}

#[test]
fn an_address_is_in_the_rack_of_its_smallest_network() {
    let config = load("client.rack.networks", "b = 10.0.16.0/20, a=10.0.0.0/8, c=fd00::/8").unwrap();
    let rack = |address: &str| config.rack_of_address(address.parse().unwrap()).unwrap_or_default();
    let addresses = ["10.0.15.255", "10.0.16.0", "::ffff:10.0.31.255", "10.0.32.0", "fd12::1", "11.0.0.1"];
    assert_eq!(addresses.map(rack), ["a", "b", "b", "a", "c", ""]);
}

#[test]
fn a_malformed_network_fails_startup() {
    for entry in ["10.0.0.0/8", "=10.0.0.0/8", "a=10.0.0.0", "a=10.0.0.0/33", "a=host/8"] {
        let error = load("client.rack.networks", entry).unwrap_err();
        assert!(error.contains(entry) && error.contains("RACK=ADDRESS/BITS"), "{error}");
    }
}

#[test]
fn diskless_topics_need_an_object_store() {
    assert!(load("log.diskless.enable", "true").unwrap_err().contains("remote.log.storage.url"));
    let own = [("diskless.enable".to_owned(), "true".to_owned())].into();
    let error = topic::validate_all("t", &own, &Config::default()).unwrap_err();
    assert!(error.to_string().contains("remote.log.storage.url"));
    topic::validate_all("t", &own, &load("remote.log.storage.url", "file:///bucket").unwrap()).unwrap();
}
