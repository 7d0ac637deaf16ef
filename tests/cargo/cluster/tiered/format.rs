//! The buckets and data directories that releases have written stay readable. Each archive in `format/` has `bucket/` and
//! `data/` of a broker that was shut down cleanly. CONTRIBUTING.md says how the next one is written.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::repository;
use jackdaw_test_support::{Broker, requests, transactions};
use tempfile::TempDir;

use super::restore::{committed, end_offset, jackdaw, options, restored, wait_restorable, wait_served};
use super::support::{Bucket, TIERED, assert_history, fill, read, tiered_topic, until, wait_local_start};

/// It names a new archive, without its extension.
const WRITE_TO: &str = "JACKDAW_FIXTURES";
/// The records of the topic `paged`. Each has an object, so the manifest has a page.
const PAGED: i64 = 260;

fn large(offset: i64) -> String {
    format!("{offset:<1200}")
}

fn run(command: &mut Command) {
    assert!(command.status().unwrap().success(), "{command:?}");
}

fn write(archive: &Path) {
    let (bucket, scratch) = (Bucket::new(), TempDir::new().unwrap());
    let options = options(&bucket).set("remote.log.sweep.grace.ms", 20);
    let mut broker = options.set(transactions::UNVERIFIED.0, false).data_dir(&scratch.path().join("data")).start();
    let client = &mut broker.client();
    tiered_topic(client, "orders", 60);
    requests::delete_records(client, "orders", 0, 5);
    for topic in ["paged", "transactions"] {
        requests::create_topic_with(client, topic, 1, TIERED);
    }
    for offset in 0..=PAGED {
        requests::produce(client, "paged", 0, &Batch::of([large(offset)]));
    }
    for (producer, outcome) in [(7, "committed"), (8, "aborted")] {
        assert_eq!(transactions::write(client, "transactions", producer, 0, outcome), 0);
        assert_eq!(transactions::end(client, "transactions", producer, outcome == "committed"), 0);
    }
    fill(client, "transactions", 0, 4..30);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", "orders", 20, "so far"), 0);
    wait_local_start(client, "paged", 0, PAGED);
    wait_local_start(client, "transactions", 0, 15);
    wait_restorable(&bucket, "everything", |it| end_offset(it, "paged") == Some(PAGED) && it["groups"][0].is_object());
    until("the sweeper to catch up", || (bucket.objects().len() < PAGED as usize + 25).then_some(()));
    assert!(broker.stop().success());
    run(Command::new("cp").arg("-r").arg(bucket.path()).arg(scratch.path().join("bucket")));
    run(Command::new("tar").args(["--sparse", "-czf"]).arg(archive).arg("-C").arg(scratch.path()).arg("."));
}

/// Checks the records that were tiered when the archive was written.
fn check(broker: &Broker) {
    let client = &mut broker.client();
    assert_history(client, "orders", 0, 5..45);
    // The first offsets are in the page, and the last ones in the manifest itself.
    for offsets in [0..2, PAGED - 6..PAGED] {
        let values: Vec<String> = read(client, "paged", 0, offsets.clone()).iter().map(|it| it.text().into()).collect();
        assert_eq!(values, offsets.map(large).collect::<Vec<_>>());
    }
    let visible = jackdaw(broker, &["consume", "transactions", "--from-beginning", "--exit"]);
    assert!(visible.starts_with("committed\nrecord 4 "), "{visible}");
}

#[test]
fn stored_buckets_are_read_with_their_data_directory_and_restored_without_it() {
    if let Some(name) = std::env::var_os(WRITE_TO) {
        write(Path::new(&format!("{}.tar.gz", name.to_string_lossy())));
    }
    let archives = std::fs::read_dir(repository().join("tests/cargo/cluster/tiered/format")).unwrap();
    let archives: Vec<_> = archives.map(|entry| entry.unwrap().path()).collect();
    assert!(!archives.is_empty());
    for archive in archives {
        let (scratch, buckets) = (TempDir::new().unwrap(), [Bucket::new(), Bucket::new()]);
        run(Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(scratch.path()));
        for bucket in &buckets {
            run(Command::new("cp").arg("-r").arg(scratch.path().join("bucket/.")).arg(bucket.path()));
        }

        let upgraded = options(&buckets[0]).data_dir(&scratch.path().join("data")).start();
        check(&upgraded);
        fill(&mut upgraded.client(), "orders", 0, 60..90);
        wait_local_start(&mut upgraded.client(), "orders", 0, 75);
        assert_history(&mut upgraded.client(), "orders", 0, 5..90);

        let (new, _dir) = restored(&buckets[1], options(&buckets[1]), "orders");
        for topic in ["paged", "transactions"] {
            wait_served(&mut new.client(), topic);
        }
        check(&new);
        assert_eq!(committed(&mut new.client(), "readers"), [("orders".to_owned(), 20, "so far".to_owned())]);
    }
}
