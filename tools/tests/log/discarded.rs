//! `log discarded`, on a stray partition as an earlier release leaves it.

use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_protocol::records::{BatchBuilder, Codec, EndTransactionMarker};
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::requests::create_topic;
use jackdaw_test_support::{Options, broker};
use serde_json::{Value, json};

use crate::log::log;

/// Writes the batches, each of one record, as partition 1 of `orders`.
fn stray(dir: &Path, batches: &[Vec<u8>]) -> PathBuf {
    let path = dir.join("orders-1.0123-stray");
    std::fs::create_dir(&path).unwrap();
    let numbered =
        batches.iter().zip(0_i64..).flat_map(|(batch, offset)| [&offset.to_be_bytes(), &batch[8..]].concat());
    std::fs::write(path.join("00000000000000000000.log"), numbered.collect::<Vec<u8>>()).unwrap();
    path
}

fn transactional(producer: i64, value: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
    builder.push(1, None, Some(value.as_bytes()), &[]);
    builder.build().to_vec()
}

fn marker(producer_id: i64, committed: bool) -> Vec<u8> {
    EndTransactionMarker { committed, producer_id, producer_epoch: 0, coordinator_epoch: 0 }.to_batch(1).to_vec()
}

fn records(entry: &Path, options: &[&str]) -> Ended {
    log(&[&["discarded", "--records", entry.to_str().unwrap()], options].concat())
}

fn values(printed: &Ended) -> Vec<Value> {
    printed.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["payload"].clone()).collect()
}

#[test]
fn printed_records_are_produced_again_without_any_change() {
    let broker = Options::new().start();
    create_topic(&mut broker.client(), "orders", 2);
    let address = broker.address().to_string();
    let jackdaw = |arguments: &[&str], input: &str| {
        commands::run(Command::new(broker::binary()).args(arguments).args(["-b", &address]), input).expect(0).out
    };
    let original = [
        json!({"partition": 1, "ts": 1_700_000_000_000_i64, "key_base64": "AP8=", "payload": null}),
        json!({"partition": 1, "ts": 1_600_000_000_000_i64, "key": "", "payload_base64": "/w==",
               "headers_base64": ["b", "AP8=", "b", null, "a", ""]}),
        json!({"partition": 1, "ts": 1_700_000_000_001_i64, "key": null, "payload": "{ \"a\" :\n1 }"}),
    ];
    let produce = ["produce", "orders", "--json", "--keep-timestamps"];
    jackdaw(&produce, &original.map(|record| format!("{record}\n")).concat());
    let segment = "00000000000000000000.log";
    let entry = stray(broker.data_dir(), &[]);
    std::fs::copy(broker.data_dir().join("orders-1").join(segment), entry.join(segment)).unwrap();
    let listed: Value =
        serde_json::from_str(&log(&["discarded", "--json", broker.data_dir().to_str().unwrap()]).expect(0).out)
            .unwrap();
    assert_eq!((&listed[0]["reason"], &listed[0]["end_offset"]), (&json!("stray"), &json!(3)));

    jackdaw(&produce, &records(&entry, &[]).expect(0).out);
    let consumed = jackdaw(&["consume", "orders", "--from-beginning", "--exit", "--json"], "");
    let without_offset = |line| {
        Value::from_iter(
            serde_json::from_str::<serde_json::Map<_, _>>(line).unwrap().into_iter().filter(|it| it.0 != "offset"),
        )
    };
    let consumed: Vec<Value> = consumed.lines().map(without_offset).collect();
    assert_eq!((consumed.len(), &consumed[..3]), (6, &consumed[3..]));
}

#[test]
fn aborted_records_are_never_printed_and_open_ones_only_on_request() {
    let temp = tempfile::tempdir().unwrap();
    let batches = [
        transactional(1, "aborted"),
        transactional(2, "committed"),
        marker(1, false),
        marker(2, true),
        transactional(1, "open"),
    ];
    let entry = stray(temp.path(), &batches);
    let undecided = records(&entry, &[]).expect(1);
    assert!(values(&undecided) == ["committed"] && undecided.err.contains("--open-transactions"), "{}", undecided.err);
    assert_eq!(values(&records(&entry, &["--open-transactions", "skip"]).expect(0)), ["committed"]);
    assert_eq!(values(&records(&entry, &["--open-transactions", "print"]).expect(0)), ["committed", "open"]);
    assert_eq!(values(&records(&entry, &["--open-transactions", "print", "--from-offset", "2"]).expect(0)), ["open"]);
}

#[test]
fn a_corrupt_abort_marker_is_reported_and_does_not_revive_its_records() {
    let temp = tempfile::tempdir().unwrap();
    let mut abort = marker(1, false);
    *abort.last_mut().unwrap() ^= 1;
    let entry =
        stray(temp.path(), &[transactional(1, "aborted"), abort, transactional(1, "committed"), marker(1, true)]);
    let printed = records(&entry, &["--open-transactions", "skip"]).expect(1);
    assert!(values(&printed) == ["committed"] && printed.err.contains("unreadable"), "{}", printed.err);
}

#[test]
fn a_missing_segment_is_reported_and_does_not_revive_the_records_that_it_aborted() {
    let temp = tempfile::tempdir().unwrap();
    let batches = [transactional(1, "aborted"), marker(1, false), transactional(1, "committed"), marker(1, true)];
    let entry = stray(temp.path(), &batches);
    let segment = |base: i64| entry.join(format!("{base:020}.log"));
    let bytes = std::fs::read(segment(0)).unwrap();
    std::fs::write(segment(0), &bytes[..batches[0].len()]).unwrap();
    std::fs::write(segment(2), &bytes[batches[0].len() + batches[1].len()..]).unwrap();
    let description = format!(
        "version=1 topic=orders partition=1 topic.id=AAAAAAAAAAAAAAAAAAAAAA reason=stray severity=ordinary time.ms=0 \
         first.offset=0 end.offset=4 kept.from=0 high.watermark=4 log.bytes={}",
        bytes.len()
    );
    std::fs::write(entry.join("discarded.properties"), description.replace(' ', "\n")).unwrap();
    assert_eq!(values(&records(&entry, &["--open-transactions", "skip"]).expect(1)), ["committed"]);
    std::fs::remove_file(segment(2)).unwrap();
    records(&entry, &["--open-transactions", "skip"]).expect(1);
    log(&[Path::new("discarded"), &entry]).expect(1);
}

#[test]
fn a_path_that_is_no_data_directory_or_entry_is_an_error() {
    let temp = tempfile::tempdir().unwrap();
    log(&[Path::new("discarded"), temp.path()]).expect(2);
    records(temp.path(), &[]).expect(2);
}

#[test]
fn directory_of_a_partition_is_printed_from_an_offset() {
    let dir = tempfile::tempdir().unwrap();
    let partition = dir.path().join("orders-1");
    let batches = [transactional(1, "kept"), transactional(1, "lost"), marker(1, true)];
    std::fs::rename(stray(dir.path(), &batches), &partition).unwrap();
    assert_eq!(values(&records(&partition, &["--from-offset", "1"]).expect(0)), [json!("lost")]);
    std::fs::write(dir.path().join("journal-a"), "").unwrap();
    assert!(records(&partition, &[]).expect(1).err.contains("only in the journal"));
}

#[test]
fn the_list_does_not_access_the_directories_of_partitions() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("meta.properties"), "").unwrap();
    // Any access to a link to itself fails.
    std::os::unix::fs::symlink("orders-0", dir.path().join("orders-0")).unwrap();
    assert_eq!(log(&["discarded", dir.path().to_str().unwrap()]).expect(0).out, "no discarded records\n");
}
