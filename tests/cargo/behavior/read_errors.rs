//! Another program truncates a segment under the broker. That fails its map as a read error does, and needs no root.

use std::path::Path;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::log_dirs::{errors, place};
use jackdaw_test_support::messages::{FetchRequest, ShareFetchRequest};
use jackdaw_test_support::share_consumer::{ShareConsumer, try_initialize};
use jackdaw_test_support::{Broker, message_set, requests};

use crate::log_dirs::Dirs;

const STORAGE_ERROR: i16 = 56;
const PAGE: u64 = 4096;

/// Without buffers, from which a fetch could get intact records that the segment has lost.
fn start(dirs: &Dirs, names: &[&str]) -> Broker {
    dirs.options(names).set("log.journal.buffer.bytes", "0").start()
}

/// Writes a batch for each of the sizes, and truncates the segment to `kept` bytes. Returns its log directory.
fn write_and_truncate(broker: &Broker, dirs: &Dirs, topic: &str, sizes: &[usize], kept: u64) -> String {
    let mut client = broker.client();
    for size in sizes {
        requests::produce(&mut client, topic, 0, &Batch::of(["x".repeat(*size)]));
    }
    let dir = place(&mut client, topic, 0);
    truncate(&dirs.path(&dir).join(format!("{topic}-0/00000000000000000000.log")), kept);
    dir
}

fn truncate(file: &Path, len: u64) {
    std::fs::File::options().write(true).open(file).unwrap().set_len(len).unwrap();
}

#[test]
fn unreadable_records_take_only_their_directory_offline_and_reach_no_consumer() {
    // The code that meets the missing page; the sizes of the batches; the bytes that remain; the version of Fetch.
    let cases: [(&str, &[usize], u64, i16); 5] = [
        ("header", &[100], 0, 11),
        ("encoder", &[3900, 300], PAGE, 11),
        ("writev", &[12_000], PAGE, 11),
        ("sendfile", &[400_000], PAGE, 11),
        ("down-conversion", &[12_000], PAGE, 3),
    ];
    let dirs = Dirs::new();
    let mut broker = start(&dirs, &["a", "b", "c", "d", "e", "f"]);
    let mut admin = broker.client();
    for topic in ["healthy"].into_iter().chain(cases.map(|(topic, ..)| topic)) {
        requests::create_topic(&mut admin, topic, 1);
    }
    for (failed, (topic, sizes, kept, version)) in (1..).zip(cases) {
        let dir = write_and_truncate(&broker, &dirs, topic, sizes, kept);
        let request = requests::fetch_request(topic, 0, sizes.len() as i64 - 1, 5000, 1);
        let mut client = broker.client();
        let result = if version == 3 {
            message_set::send_fetch(&mut client, version, topic, &[0], 1 << 20, 5000);
            message_set::recv_fetch(&mut client, version).pop().map(|(error, _, messages)| (error, messages))
        } else {
            let sent = client.send(version, &request);
            let response = client.try_recv::<FetchRequest>(version, sent);
            response.map(|response| (response.responses[0].partitions[0].error_code, requests::fetched(&response)))
        };
        // Once a response has begun, only closing the connection can stop it.
        if let Some((error, records)) = result {
            assert!(records.is_empty(), "{topic}: zeros were served as records");
            assert_ne!(error, 0, "{topic}");
        }
        assert!(broker.is_running(), "{topic}: {}", broker.said());
        let offline: Vec<_> = errors(&mut admin).into_iter().filter(|(_, error)| *error != 0).collect();
        assert!(offline.len() == failed && offline.contains(&(dir, STORAGE_ERROR)), "{topic}: {offline:?}");
        assert_eq!(admin.call(11, &request).responses[0].partitions[0].error_code, STORAGE_ERROR, "{topic}");
        requests::produce(&mut admin, "healthy", 0, &Batch::of([topic]));
    }
    assert_eq!(requests::texts(&mut admin, "healthy", 0), cases.map(|(topic, ..)| topic));
    assert!(!broker.said().contains("corrupt"), "{}", broker.said());
}

#[test]
fn a_share_consumer_acquires_nothing_from_an_unreadable_segment() {
    let dirs = Dirs::new();
    let mut broker = start(&dirs, &["a", "b"]);
    let mut admin = broker.client();
    requests::create_topic(&mut admin, "t", 1);
    broker.wait_for("the share state", || try_initialize(&mut admin, "g", "t", 1, 0));
    let mut consumer = ShareConsumer::new(broker.client(), "g", "t");
    requests::produce(&mut admin, "t", 0, &Batch::of(["first"]));
    assert_eq!(consumer.fetch(1), [(0, 0, 1)]);
    // The first header is readable, so only the share partition meets the missing page.
    let dir = write_and_truncate(&broker, &dirs, "t", &[5000, 100], PAGE);
    let request = consumer.request(500, 5000);
    let response = consumer.client.call::<ShareFetchRequest>(1, &request);
    let partition = &response.responses[0].partitions[0];
    assert_eq!((partition.error_code, partition.acquired_records.len()), (STORAGE_ERROR, 0));
    assert_eq!(errors(&mut admin)[&dir], STORAGE_ERROR);
    assert!(broker.is_running());
}
