use jackdaw_client::text;

use super::*;

#[test]
fn the_address_of_a_broker_is_one_that_can_be_given_to_a_command() {
    let of = |host: &str| Broker::of(&DescribeClusterBroker::default().with_host(text(host)).with_port(9092)).address;
    assert_eq!([of("::1"), of("host")], ["[::1]:9092", "host:9092"]);
}
