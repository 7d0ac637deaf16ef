use super::*;

#[test]
fn an_address_is_split_at_its_last_colon_and_loses_its_brackets() {
    for (address, host_name, port) in [("a:9092", "a", 9092), ("[::1]:1", "::1", 1), ("::1:65535", "::1", 65535)] {
        assert_eq!(split(address), Some((host_name, port)));
        assert_eq!(split_remote(address), Some((host_name, port)));
        assert_eq!(host(address), host_name);
    }
}

#[test]
fn only_a_listener_may_lack_a_host_or_have_port_0() {
    assert_eq!([":1", "a:0"].map(split), [Some(("", 1)), Some(("a", 0))]);
    assert_eq!([":1", "a:0"].map(split_remote), [None, None]);
}

#[test]
fn an_address_without_a_valid_port_is_not_split() {
    assert_eq!(["a", "a:", "a:65536", "a:-1", "[::1]"].map(split), [None; 5]);
    assert_eq!(["a", "[::1]"].map(host), ["a", "::1"]);
}
