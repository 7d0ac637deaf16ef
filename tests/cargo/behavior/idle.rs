//! The memory that an idle broker uses.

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

/// Anonymous memory: unlike the pages of the program and of the logs, the kernel cannot reclaim it.
fn anonymous_kib(broker: &Broker) -> u64 {
    number(&std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap(), "RssAnon:")
}

#[test]
fn an_idle_broker_stays_small_and_serves_its_client_again() {
    const LIMIT_KIB: u64 = 10 << 10;
    let broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 1);
    // Long enough for two runs of the periodic tasks.
    std::thread::sleep(Duration::from_secs(2));
    let began = Instant::now();
    while anonymous_kib(&broker) > LIMIT_KIB {
        assert!(began.elapsed() < PATIENCE, "{} KiB of anonymous memory", anonymous_kib(&broker));
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(requests::produce_bytes(&mut client, "t", 0, Batch::of(["after idling"]).bytes()).error_code, 0);
}
