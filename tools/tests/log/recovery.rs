//! What `verify` reports about lost transaction indexes and corrupt journals, and what the next startup does about them.

use std::path::Path;

use jackdaw_test_support::Options;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::kafka::files;
use jackdaw_test_support::requests::{create_topic_with, produce};
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use serde_json::Value;

use crate::log::{Lines as _, broker_with, flip, log, verify};

/// The findings of one kind, as "file: text".
fn findings(dir: &Path, exit_code: i32, kind: &str) -> Vec<String> {
    let text = |line: &Value| format!("{}: {}", line["file"].as_str().unwrap(), line["what"].as_str().unwrap());
    verify(dir).expect(exit_code).of_type(kind).iter().map(text).collect()
}

#[test]
fn abort_markers_without_index_entries_are_reported_and_startup_rebuilds_the_entries() {
    let mut broker = Options::new().set(UNVERIFIED.0, UNVERIFIED.1).start();
    let mut client = broker.client();
    create_topic_with(&mut client, "t", 1, &[("retention.ms", "-1"), ("internal.segment.bytes", "500")]);
    for sequence in 0..8 {
        assert_eq!(transactions::write(&mut client, "t", 7, sequence, "value"), 0);
        assert_eq!(transactions::end(&mut client, "t", 7, sequence == 1), 0);
    }
    assert!(broker.stop().success());
    let (root, partition) = (broker.data_dir().to_owned(), broker.data_dir().join("t-0"));
    assert_eq!(findings(&root, 0, "note"), [] as [String; 0]);
    let index = partition.join("00000000000000000000.txnindex");
    let intact = std::fs::read(&index).unwrap();
    assert_eq!(intact.len(), 2 * 34);

    let mut late_start = intact.clone();
    late_start[34 + 17] += 1; // the first offset of the second entry
    for wrong in [&intact[..34], &late_start] {
        std::fs::write(&index, wrong).unwrap();
        let damages = findings(&root, 1, "damage");
        assert!(matches!(&damages[..], [one] if one.contains("producer 7 at offset 5")), "{damages:?}");
    }
    std::fs::remove_file(&index).unwrap();
    let notes = findings(&root, 0, "note");
    assert!(matches!(&notes[..], [one] if one.contains("0.txnindex: is missing")), "{notes:?}");
    let temp = tempfile::tempdir().unwrap();
    let exported = temp.path().join("kafka");
    log(&["export", "--data-dir", root.to_str().unwrap(), "--to", exported.to_str().unwrap()]).expect(0);
    let names =
        |dir: &Path, kind| Vec::from_iter(files(dir, kind).iter().map(|file| file.file_name().unwrap().to_owned()));
    assert_eq!(names(&exported.join("t-0"), "index"), names(&partition, "index")[1..], "so that Kafka rebuilds both");
    assert!(names(&exported.join("t-0"), "aborts").is_empty());
    std::fs::remove_file(index.with_extension("aborts")).unwrap();
    assert_eq!(findings(&root, 1, "damage").len(), 1, "startup would not notice it");

    for file in ["index", "timeindex", "txnindex"].iter().flat_map(|kind| files(&partition, kind)) {
        std::fs::remove_file(file).unwrap();
    }
    verify(&root).expect(0);
    broker.start_again();
    let fetched = transactions::fetch(&mut broker.client(), 12, "t", COMMITTED, 0, 1 << 20);
    assert_eq!(transactions::aborted(&fetched), Some(vec![(7, 0), (7, 4)]));
    assert!(broker.stop().success());
    assert_eq!(findings(&root, 0, "note"), [] as [String; 0]);
}

#[test]
fn a_corrupt_journal_frame_is_reported_by_verify_and_by_startup() {
    let mut broker = broker_with("t", 1);
    let journal = broker.data_dir().join("journal-a");
    let frames = || {
        let bytes = std::fs::read(&journal).unwrap_or_default();
        bytes.chunks(4096).filter(|block| block.starts_with(&bytes[8..16])).count()
    };
    let mut client = broker.client();
    broker.wait_for("three journal frames", || {
        produce(&mut client, "t", 0, &Batch::of(["x"]));
        frames() >= 3
    });
    broker.kill();
    verify(broker.data_dir()).expect(0);
    flip(&journal, 4096 + 60);
    let damages = findings(broker.data_dir(), 1, "damage");
    assert!(
        matches!(&damages[..], [one] if one.contains("journal-a: a synced journal frame is corrupt")),
        "{damages:?}"
    );
    broker.start_again();
    broker.wait_for_log("a synced journal frame is corrupt");
    broker.wait_for_log("replayed the journal");
    assert!(broker.data_dir().join("journal-a.corrupt").is_file());
}

#[test]
fn a_quorum_directory_that_cannot_be_checked_is_not_taken_for_missing() {
    let mut broker = broker_with("t", 1);
    assert!(broker.stop().success());
    let quorum = broker.data_dir().join("quorum");
    std::fs::rename(&quorum, broker.data_dir().join("aside")).unwrap();
    std::os::unix::fs::symlink("quorum", &quorum).unwrap();
    let refused = Options::new().data_dir(broker.data_dir()).refused();
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(said.contains(&format!("cannot stat {}", quorum.display())), "{said}");
}
