use std::net::{Ipv4Addr, Ipv6Addr};

use super::*;

#[test]
fn a_host_is_known_by_name_and_by_any_writing_of_its_address() {
    let (here, other) = (IpAddr::from(Ipv4Addr::LOCALHOST), IpAddr::from([10, 0, 0, 1]));
    for host in ["localhost", "127.0.0.1", "::ffff:127.0.0.1"] {
        assert!(is_at(host, here) && !is_at(host, other), "{host}");
    }
    assert!(is_at("[0:0::1]", Ipv6Addr::LOCALHOST.into()));
}

#[test]
fn a_name_without_an_address_is_looked_up_again_while_nobody_asks() {
    // An IP address stands in for a host name here, because `is_at` never adds one to the cache.
    let late = "127.0.0.1";
    look_again(late.to_owned(), Duration::ZERO);
    while !KNOWN.lock().get(late).is_some_and(|known| known.contains(&Ipv4Addr::LOCALHOST.into())) {
        thread::yield_now();
    }
}
