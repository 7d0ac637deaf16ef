//! What a broker takes while nobody asks it anything.

use std::time::{Duration, Instant};

use jackdaw_test_support::Broker;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::PATIENCE;
use jackdaw_test_support::requests;

/// A number of the `status` of a process or a thread.
fn number(status: &str, name: &str) -> u64 {
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

fn mapped_kib(broker: &Broker) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
    // The program may lie in a file system of the memory.
    number(&status, "RssFile:") + number(&status, "RssShmem:")
}

/// How often the threads that it has now have gone to sleep.
fn sleeps(broker: &Broker) -> u64 {
    let threads = std::fs::read_dir(format!("/proc/{}/task", broker.pid())).unwrap();
    let statuses = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("status")).ok());
    statuses.map(|status| number(&status, "voluntary_ctxt_switches:")).sum()
}

#[test]
fn a_silent_client_keeps_the_broker_neither_large_nor_awake_and_is_served_again() {
    const SECONDS: u64 = 6;
    let broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 1);
    let (started_kib, began) = (mapped_kib(&broker), Instant::now());
    while mapped_kib(&broker) > started_kib * 9 / 10 {
        assert!(began.elapsed() < PATIENCE, "it keeps {} of {started_kib} KiB", mapped_kib(&broker));
        std::thread::sleep(Duration::from_millis(100));
    }
    // Some stretches have the checkpoint of the new topic in them, or the first look of the cleaner.
    let is_calm = |_| {
        let before = sleeps(&broker);
        std::thread::sleep(Duration::from_secs(SECONDS));
        sleeps(&broker).saturating_sub(before) <= 2 * SECONDS
    };
    assert!((0..4).any(is_calm), "it wakes more than twice a second");
    assert_eq!(requests::produce_bytes(&mut client, "t", 0, Batch::of(["after the rest"]).bytes()).error_code, 0);
}
