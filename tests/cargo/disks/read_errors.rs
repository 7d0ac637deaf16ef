//! A disk that returns EIO for reads: only its log directory goes offline.

use std::collections::BTreeMap;
use std::path::Path;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::log_dirs::{errors, place};
use jackdaw_test_support::messages::FetchRequest;
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Options, requests};
use tempfile::TempDir;

const STORAGE_ERROR: i16 = 56;

/// Fetches records that the disk cannot read. After a restart they are loaded first; otherwise they count as cached.
fn fetch_from_a_failed_disk(restarts: bool, is_offline: bool) {
    let (volume, scratch) = (Volume::new(FileSystem::Ext4, 64), TempDir::new().unwrap());
    let dirs = [scratch.path().join("healthy"), volume.path().join("failing")];
    let mut broker = Options::new()
        .set("balancer.mode", "off")
        .data_dir(Path::new(&dirs.each_ref().map(|dir| dir.to_str().unwrap()).join(",")))
        .start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 2);
    let failing = i32::from(place(&mut client, "t", 0) != "failing");
    for partition in 0..2 {
        requests::produce(&mut client, "t", partition, &Batch::of(["x".repeat(50_000)]));
    }
    if restarts {
        assert!(broker.stop().success());
        broker.start_again();
        client = broker.client();
    }
    volume.fail_device(&dirs[1].join(format!("t-{failing}/00000000000000000000.log")));
    if is_offline {
        let produced = requests::produce_bytes(&mut client, "t", failing, Batch::of(["x"]).bytes());
        assert_eq!(produced.error_code, STORAGE_ERROR);
    }
    let sent = client.send(11, &requests::fetch_request("t", failing, 0, 10_000, 1));
    let response = client.try_recv::<FetchRequest>(11, sent).unwrap_or_else(|| panic!("{}", broker.said()));
    assert_eq!(response.responses[0].partitions[0].error_code, STORAGE_ERROR);
    assert_eq!(errors(&mut client), BTreeMap::from([("failing".to_owned(), STORAGE_ERROR), ("healthy".to_owned(), 0)]));
    requests::produce(&mut client, "t", 1 - failing, &Batch::of(["y"]));
    assert_eq!(requests::read_all(&mut client, "t", 1 - failing).len(), 2);
}

#[test]
fn a_read_error_in_old_records_takes_only_their_directory_offline() {
    fetch_from_a_failed_disk(true, false);
}

#[test]
fn a_read_error_in_recent_records_takes_only_their_directory_offline() {
    fetch_from_a_failed_disk(false, false);
}

#[test]
fn a_fetch_from_an_offline_directory_is_rejected() {
    fetch_from_a_failed_disk(true, true);
}
