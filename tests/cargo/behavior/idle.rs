//! What a broker takes while nobody asks it anything.

use std::time::{Duration, Instant};

use jackdaw_test_support::Broker;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::PATIENCE;
use jackdaw_test_support::requests;

/// A number of the `status` of a process.
fn number(status: &str, name: &str) -> u64 {
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

fn mapped_kib(broker: &Broker) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
    // The program may lie in a file system of the memory.
    number(&status, "RssFile:") + number(&status, "RssShmem:")
}

#[test]
fn a_silent_client_does_not_keep_the_broker_large_and_is_served_again() {
    let broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 1);
    let (started_kib, began) = (mapped_kib(&broker), Instant::now());
    while mapped_kib(&broker) > started_kib * 9 / 10 {
        assert!(began.elapsed() < PATIENCE, "it keeps {} of {started_kib} KiB", mapped_kib(&broker));
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(requests::produce_bytes(&mut client, "t", 0, Batch::of(["after the rest"]).bytes()).error_code, 0);
}
