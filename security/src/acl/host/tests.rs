use super::*;

fn contains(host: &str, client: &str) -> bool {
    host.parse::<Host>().unwrap().contains(client.parse().unwrap())
}

#[test]
fn a_subnet_contains_its_first_and_last_address_and_no_neighbor() {
    for (subnet, inside, outside) in [
        ("10.1.0.0/16", ["10.1.0.0", "10.1.255.255"], ["10.0.255.255", "10.2.0.0"]),
        ("10.0.0.77/25", ["10.0.0.0", "10.0.0.127"], ["9.255.255.255", "10.0.0.128"]),
        ("10.0.0.1/32", ["10.0.0.1", "::ffff:10.0.0.1"], ["10.0.0.0", "10.0.0.2"]),
        ("0.0.0.0/0", ["0.0.0.0", "255.255.255.255"], ["::", "::1"]),
        ("2001:db8::/32", ["2001:db8::", "2001:db8:ffff::1"], ["2001:db9::", "32.1.13.184"]),
        ("::1/128", ["::1", "0:0:0:0:0:0:0:1"], ["::", "0.0.0.1"]),
        ("::/0", ["::", "ffff::1"], ["10.0.0.1", "::ffff:10.0.0.1"]),
        ("::ffff:10.0.0.0/104", ["10.0.0.1", "::ffff:10.255.0.1"], ["11.0.0.0", "::10.0.0.1"]),
    ] {
        assert_eq!(inside.map(|client| contains(subnet, client)), [true; 2], "{subnet}");
        assert_eq!(outside.map(|client| contains(subnet, client)), [false; 2], "{subnet}");
    }
}

#[test]
fn a_malformed_subnet_cannot_be_stored_but_a_host_name_can() {
    for text in ["10.0.0.0/33", "::/129", "10.0.0.0/", "/8", "10.0.0/8", "10.0.0.0/+8", "10.0.0.0/8/8", "desk/8", "*/0"]
    {
        assert_eq!(Host::check_storable(text), Err(HostError::InvalidSubnet(text.to_owned())));
    }
    assert_eq!("desk".parse::<Host>(), Err(HostError::NotAnAddress("desk".to_owned())));
    assert_eq!(Host::check_storable("desk"), Ok(()));
}
