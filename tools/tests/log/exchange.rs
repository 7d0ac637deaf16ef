//! `import` and `export`. `tests/cargo/kafka` imports directories that Kafka itself wrote; here its directories are made by
//! hand.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::{Batch, Record};
use jackdaw_test_support::commands::Ended;
use jackdaw_test_support::message_set::{GZIP, LOG_APPEND_TIME, LZ4, Message, SNAPPY};
use jackdaw_test_support::requests::{
    commit, coordinator, create_topic_with, fetch_request, produce, producer_id, read_all, topic_id,
};
use jackdaw_test_support::{Broker, Cluster, Options, segments, transactions};
use tempfile::TempDir;

use crate::log::{Lines as _, broker_with, contents, dump, log, verify};

pub(super) fn import(from: &Path, to: &Path, more: &[&str]) -> Ended {
    let mut arguments = vec!["import", "--from", from.to_str().unwrap(), "--data-dir", to.to_str().unwrap()];
    arguments.extend(["--yes", "--format", "json"]);
    arguments.extend(more);
    log(&arguments)
}

fn serve(dir: &Path) -> Broker {
    Options::new().data_dir(dir).start()
}

fn values(records: &[Record]) -> Vec<(i64, String)> {
    records.iter().map(|record| (record.offset, record.text().to_owned())).collect()
}

/// A stopped log directory as a broker with ZooKeeper leaves it: folders and no metadata.
fn without_metadata(topic: &str) -> (TempDir, PathBuf, Vec<(i64, String)>) {
    let mut broker = broker_with(topic, 3);
    let mut client = broker.client();
    let (id, epoch) = producer_id(&mut client);
    produce(&mut client, topic, 1, &Batch::of(["last"]).producer(id, epoch, 0));
    let expected = values(&read_all(&mut client, topic, 0));
    assert!(broker.stop().success());
    let scratch = TempDir::new().unwrap();
    let dir = scratch.path().join("kafka");
    std::fs::rename(broker.data_dir(), &dir).unwrap();
    std::fs::remove_dir_all(dir.join("quorum")).unwrap();
    (scratch, dir, expected)
}

const TOPIC_ID: &str = "AAAAAAAAAAAAAAAAAAAAZw";

/// Kafka's metadata of a topic with so many partitions, of leader epoch 4, and a config that we have and one that we
/// have not.
fn add_metadata(dir: &Path, topic: &str, partitions: u8) {
    add_metadata_of(dir, topic, partitions, &[1]);
}

/// The same with these brokers as replicas, all in sync.
fn add_metadata_of(dir: &Path, topic: &str, partitions: u8, brokers: &[i32]) {
    let config =
        |key: &str, value: &str| [&[1, 4, 0, 2][..], &string(topic), &string(key), &string(value), &[0]].concat();
    let mut records = topic_records(topic, 0x67, partitions, brokers);
    records.push(config("max.message.bytes", "1234567"));
    records.push(config("no.such.config", "1"));
    records.push([&[1, 15, 0][..], &1i32.to_be_bytes(), &5i64.to_be_bytes(), &7000i64.to_be_bytes(), &[0]].concat());
    write_metadata(dir, &records);
    for partition in 0..2 {
        let path = dir.join(format!("{topic}-{partition}/partition.metadata"));
        std::fs::write(path, format!("version: 0\ntopic_id: {TOPIC_ID}")).unwrap();
    }
}

#[test]
fn an_import_keeps_the_arrival_times_of_segments() {
    const ARRIVAL_MS: i64 = 1_700_000_000_000;
    let (scratch, source, _) = without_metadata("aged");
    segments::files(&source.join("aged-0")).iter().for_each(|file| segments::set_arrival_ms(file, ARRIVAL_MS));
    let target = scratch.path().join("ours");
    import(&source, &target, &[]).expect(0);
    assert!(serve(&target).stop().success());
    assert_eq!(segments::arrival_ms(&segments::files(&target.join("aged-0"))[0]), ARRIVAL_MS);
}

pub(super) fn string(text: &str) -> Vec<u8> {
    [&[text.len() as u8 + 1], text.as_bytes()].concat()
}

pub(super) fn topic_records(topic: &str, last_of_id: u8, partitions: u8, brokers: &[i32]) -> Vec<Vec<u8>> {
    let mut id = [0; 16];
    id[15] = last_of_id;
    let mut records = vec![[&[1, 2, 0][..], &string(topic), &id, &[0]].concat()];
    for partition in 0..partitions {
        let ids = brokers.iter().flat_map(|id| id.to_be_bytes());
        let replicas: Vec<u8> = std::iter::once(brokers.len() as u8 + 1).chain(ids).collect();
        let numbers = [1i32.to_be_bytes(), 4i32.to_be_bytes(), 9i32.to_be_bytes()].concat();
        let head = [&[1, 3, 0, 0, 0, 0, partition][..], &id].concat();
        records.push([&head[..], &replicas, &replicas, &[1, 1], &numbers, &[0]].concat());
    }
    records
}

pub(super) fn write_metadata(dir: &Path, records: &[Vec<u8>]) {
    let mut builder = BatchBuilder::new(Codec::None);
    records.iter().for_each(|record| builder.push(1, None, Some(record), &[]));
    let metadata = dir.join("__cluster_metadata-0");
    std::fs::create_dir(&metadata).unwrap();
    std::fs::write(metadata.join("00000000000000000000.log"), builder.build()).unwrap();
    std::fs::write(metadata.join("quorum-state"), "{}").unwrap();
}

#[test]
fn topics_of_a_directory_without_metadata_come_with_their_data() {
    let (scratch, source, expected) = without_metadata("old");
    let before = contents(&source);
    let target = scratch.path().join("ours");
    let told = import(&source, &target, &[]).expect(0);
    assert_eq!(told.of_type("topic")[0]["partitions"], 2);
    assert_eq!(contents(&source), before, "the source is only read");
    verify(&target).expect(0);
    let created = dump(&target).expect(0).of_type("record");
    assert!(created.iter().any(|line| line["record"] == "topic_created"), "our own metadata is decoded");
    let mut broker = serve(&target);
    let mut client = broker.client();
    assert_eq!(values(&read_all(&mut client, "old", 0)), expected);
    let (id, _) = producer_id(&mut client);
    assert!(id >= 1000, "producer ids in the copies are not given out again: {id}");
    assert!(broker.stop().success());
}

#[test]
fn ids_configs_and_epochs_come_from_kafkas_metadata() {
    let (scratch, source, expected) = without_metadata("kraft");
    add_metadata(&source, "kraft", 2);
    let target = scratch.path().join("ours");
    let told = import(&source, &target, &[]).expect(0);
    assert_eq!(told.of_type("topic")[0]["configs"], serde_json::json!({"max.message.bytes": "1234567"}));
    assert!(told.out.contains("no.such.config"), "{}", told.out);
    let broker = serve(&target);
    let mut client = broker.client();
    assert_eq!(values(&read_all(&mut client, "kraft", 0)), expected);
    let described = topic_id(&mut client, "kraft");
    assert_eq!(described.topic_id.as_u128(), 0x67);
    assert!(described.partitions.iter().all(|partition| partition.leader_epoch > 4), "{described:?}");
    assert!(producer_id(&mut client).0 >= 7000);
}

#[test]
fn a_dry_run_does_nothing_and_a_missing_partition_is_named() {
    let (scratch, source, _) = without_metadata("partial");
    add_metadata(&source, "partial", 3);
    let target = scratch.path().join("ours");
    let refused = import(&source, &target, &[]).expect(2);
    assert!(refused.err.contains("missing in the sources: 2."), "{}", refused.err);
    import(&source, &target, &["--create-missing", "--dry-run"]).expect(0);
    assert!(!target.exists());
    import(&source, &target, &["--create-missing"]).expect(0);
    assert_eq!(read_all(&mut serve(&target).client(), "partial", 2).len(), 0);
}

#[test]
fn a_topic_that_is_there_is_refused_and_another_comes_beside_it() {
    let (scratch, source, expected) = without_metadata("first");
    let target = scratch.path().join("ours");
    import(&source, &target, &[]).expect(0);
    let before = contents(&target);
    let refused = import(&source, &target, &[]).expect(2);
    assert!(refused.err.contains("with these names or ids: first"), "{}", refused.err);
    assert_eq!(contents(&target).keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
    let (_scratch, second, _) = without_metadata("second");
    import(&second, &target, &["--topic", "sec*"]).expect(0);
    let broker = serve(&target);
    assert_eq!(values(&read_all(&mut broker.client(), "first", 0)), expected);
    assert_eq!(read_all(&mut broker.client(), "second", 1).len(), 1);
}

#[test]
fn a_source_that_runs_or_was_not_stopped_in_order_is_refused() {
    let mut broker = broker_with("busy", 2);
    let target = TempDir::new().unwrap();
    std::fs::rename(broker.data_dir().join("quorum"), broker.data_dir().join("hidden")).unwrap();
    assert!(import(broker.data_dir(), target.path(), &[]).expect(2).err.contains("a broker is running on"));
    broker.kill();
    // Kafka has no journal either.
    let journals = ["journal-a", "journal-b"].map(|name| broker.data_dir().join(name));
    journals.iter().filter(|path| path.exists()).for_each(|path| std::fs::remove_file(path).unwrap());
    assert!(import(broker.data_dir(), target.path(), &[]).expect(2).err.contains("--unclean"));
    let segment = crate::log::segment(&broker, "busy");
    let torn = [std::fs::read(&segment).unwrap(), vec![7; 33]].concat();
    std::fs::write(&segment, &torn).unwrap();
    let told = import(broker.data_dir(), target.path(), &["--unclean"]).expect(0);
    assert!(told.err.contains("busy-0: truncated a torn write of 33 bytes in the copy"), "{}", told.err);
    assert_eq!(std::fs::read(&segment).unwrap(), torn, "not in the source");
    assert_eq!(read_all(&mut serve(target.path()).client(), "busy", 0).len(), 6);
}

#[test]
fn old_message_formats_are_converted_and_keep_their_offsets() {
    let (scratch, source, _) = without_metadata("aged");
    let plain = |magic, offset: i64, base: i64| Message::of(magic, offset - base, offset.to_string()).bytes();
    let stamped =
        |message: Message| Message { attributes: message.attributes | LOG_APPEND_TIME, timestamp: 5, ..message };
    let mut current = BatchBuilder::new(Codec::None).base_offset(30).leader_epoch(2);
    current.push(jackdaw_test_support::batch::now_ms(), None, Some(b"30"), &[]);
    let first = [
        plain(0, 0, 0),
        plain(0, 3, 0),
        Message::wrapping(0, 7, LZ4, &[plain(0, 5, 0), plain(0, 7, 0)].concat()).bytes(),
    ];
    let second = [
        Message::wrapping(1, 24, SNAPPY, &[plain(1, 21, 20), plain(1, 24, 20)].concat()).bytes(),
        stamped(Message::wrapping(1, 25, GZIP, &plain(1, 25, 25))).bytes(),
        plain(1, 29, 0),
        current.build().to_vec(),
    ];
    let partition = source.join("aged-2");
    std::fs::create_dir(&partition).unwrap();
    let sealed = partition.join("00000000000000000000.log");
    std::fs::write(&sealed, first.concat()).unwrap();
    std::fs::write(partition.join("00000000000000000020.log"), second.concat()).unwrap();
    std::fs::write(partition.join("00000000000000000031.log"), "").unwrap();
    std::fs::write(partition.join("leader-epoch-checkpoint"), "0\n1\n2 30\n").unwrap();
    std::fs::write(source.join("recovery-point-offset-checkpoint"), "0\n1\naged 2 31\n").unwrap();

    let target = scratch.path().join("ours");
    import(&source, &target, &[]).expect(0);
    let modified = |path: &Path| std::fs::metadata(path).unwrap().modified().unwrap();
    assert_eq!(modified(&target.join("aged-2/00000000000000000000.log")), modified(&sealed));
    log(&["verify", target.to_str().unwrap()]).expect(0);
    let broker = Options::new().data_dir(&target).set("log.retention.ms", -1).start();
    let records = read_all(&mut broker.client(), "aged", 2);
    assert_eq!(values(&records), [0, 3, 5, 7, 21, 24, 25, 29, 30].map(|offset| (offset, offset.to_string())));
    assert_eq!((records[0].timestamp, records[6].timestamp), (-1, 5));

    let mut corrupt = first.concat();
    corrupt[53] ^= 1;
    std::fs::write(&sealed, corrupt).unwrap();
    let target = scratch.path().join("corrupt");
    let rejected = import(&source, &target, &[]).expect(1);
    assert!(rejected.err.contains("aged-2/00000000000000000000.log at byte 27"), "{}", rejected.err);
    assert!(!target.exists());
}

#[test]
fn old_messages_after_a_batch_are_converted_too() {
    let (scratch, source, _) = without_metadata("lowered");
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(jackdaw_test_support::batch::now_ms(), None, Some(b"0"), &[]);
    let partition = source.join("lowered-2");
    std::fs::create_dir(&partition).unwrap();
    let segment = [batch.build().to_vec(), Message::of(1, 1, "1").bytes()].concat();
    std::fs::write(partition.join("00000000000000000000.log"), segment).unwrap();
    std::fs::write(partition.join("00000000000000000002.log"), "").unwrap();
    let target = scratch.path().join("ours");
    import(&source, &target, &[]).expect(0);
    let broker = Options::new().data_dir(&target).set("log.retention.ms", -1).start();
    let records = read_all(&mut broker.client(), "lowered", 2);
    assert_eq!(values(&records), [0, 1].map(|offset| (offset, offset.to_string())));
}

#[test]
fn every_format_and_codec_that_kafka_wrote_is_imported_and_a_torn_write_is_truncated() {
    let (scratch, source, _) = without_metadata("mixed");
    let (partition, segment) = (source.join("mixed-2"), include_bytes!("old_formats/segment.bin"));
    std::fs::create_dir(&partition).unwrap();
    std::fs::write(partition.join("00000000000000000000.log"), [&segment[..], &segment[..20]].concat()).unwrap();
    let target = scratch.path().join("ours");
    import(&source, &target, &[]).expect(1);
    std::fs::remove_file(source.join(".kafka_cleanshutdown")).unwrap();
    let imported = import(&source, &target, &["--unclean"]).expect(0);
    assert!(imported.err.contains("mixed-2: truncated a torn write of 20 bytes"), "{}", imported.err);
    let broker = Options::new().data_dir(&target).set("log.retention.ms", -1).start();
    let records = read_all(&mut broker.client(), "mixed", 2);
    let offsets = (0..12).flat_map(|batch| [4 * batch, 4 * batch + 3]);
    assert_eq!(values(&records), offsets.map(|offset: i64| (offset, offset.to_string())).collect::<Vec<_>>());
    assert!(
        records.iter().all(|record| record.timestamp == if record.offset < 16 { -1 } else { 1000 + record.offset })
    );
    log(&["verify", target.to_str().unwrap()]).expect(0);
}

#[test]
fn a_damaged_source_leaves_nothing_half_made() {
    let (scratch, source, _) = without_metadata("damaged");
    let target = scratch.path().join("ours");
    let segment = source.join("damaged-0/00000000000000000000.log");
    let len = std::fs::metadata(&segment).unwrap().len();
    std::fs::File::options().write(true).open(&segment).unwrap().set_len(len - 5).unwrap();
    import(&source, &target, &[]).expect(1);
    assert!(!target.exists());
    std::fs::create_dir(&target).unwrap();
    import(&source, &target, &[]).expect(1);
    assert_eq!(contents(&target).len(), 0);
}

#[test]
fn an_import_that_was_interrupted_keeps_brokers_away_and_is_undone_by_the_next() {
    let (scratch, source, expected) = without_metadata("cut");
    let target = scratch.path().join("ours");
    let (_other, other, _) = without_metadata("before");
    import(&other, &target, &[]).expect(0);
    // As it stands between the renames and the metadata.
    let folder = |name: &str| target.join(name);
    std::fs::create_dir(folder("cut-0")).unwrap();
    std::fs::write(folder("cut-0/00000000000000000000.log"), "").unwrap();
    let mark = format!(r#"{{"topics":["{TOPIC_ID}"],"partitions":[["cut",0],["cut",1]]}}"#);
    std::fs::write(folder("import-unfinished"), mark).unwrap();
    let refused = Options::new().data_dir(&target).refused();
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(error.contains("was interrupted") && error.contains("run `jackdaw log import` into it again"));
    import(&source, &target, &[]).expect(0);
    let broker = serve(&target);
    assert_eq!(values(&read_all(&mut broker.client(), "cut", 0)), expected);
    assert_eq!(read_all(&mut broker.client(), "before", 0).len(), 9);
}

#[test]
fn serve_refuses_kafkas_directory_names_the_import_and_changes_nothing() {
    let (_scratch, source, _) = without_metadata("kafkas");
    for name in ["__cluster_metadata-0", "@metadata-0"] {
        let metadata = source.join(name);
        std::fs::create_dir(&metadata).unwrap();
        std::fs::write(metadata.join("quorum-state"), "{}").unwrap();
        let before = contents(&source);
        let refused = Options::new().data_dir(&source).refused();
        let said = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(said.contains("belongs to Apache Kafka") && said.contains("jackdaw log import --from"), "{said}");
        assert_eq!(contents(&source), before);
        std::fs::remove_dir_all(&metadata).unwrap();
    }
}

#[test]
fn what_was_exported_is_byte_for_byte_what_was_written_and_can_be_imported() {
    let mut broker = broker_with("out", 5);
    let mut client = broker.client();
    let (id, epoch) = producer_id(&mut client);
    for sequence in 0..3 {
        produce(&mut client, "out", 1, &Batch::of(["idempotent"]).producer(id, epoch, sequence));
    }
    let data_dir = broker.data_dir().to_owned();
    let scratch = TempDir::new().unwrap();
    let to = scratch.path().join("out");
    let arguments =
        ["export", "--data-dir", data_dir.to_str().unwrap(), "--to", to.to_str().unwrap(), "--topic-id", TOPIC_ID];
    assert!(log(&arguments).expect(2).err.contains("a broker is running on"));
    assert!(broker.stop().success());
    log(&arguments).expect(0);
    for partition in ["out-0", "out-1"] {
        for suffix in ["log", "index", "timeindex"] {
            let name = format!("{partition}/00000000000000000000.{suffix}");
            assert_eq!(std::fs::read(to.join(&name)).unwrap(), std::fs::read(data_dir.join(&name)).unwrap(), "{name}");
        }
        let id = std::fs::read_to_string(to.join(partition).join("partition.metadata")).unwrap();
        assert!(id.contains(TOPIC_ID), "{id}");
    }
    let snapshot = std::fs::read(to.join("out-1/00000000000000000003.snapshot")).unwrap();
    assert_eq!(snapshot.len(), 10 + 46, "one producer, and nothing behind it");
    assert!(std::fs::read_to_string(to.join("replication-offset-checkpoint")).unwrap().contains("out 0 15\n"));
    assert!(log(&arguments).expect(2).err.contains("neither empty nor a Kafka log directory"), "a second time");
    let ours = scratch.path().join("ours");
    import(&to, &ours, &["--unclean"]).expect(0);
    assert_eq!(read_all(&mut serve(&ours).client(), "out", 0).len(), 15);
}

#[test]
fn an_export_of_one_of_several_log_directories_says_that_partitions_are_missing() {
    let mut broker = broker_with("spread", 1);
    assert!(broker.stop().success());
    let scratch = TempDir::new().unwrap();
    let (from, to) = (broker.data_dir().to_str().unwrap(), scratch.path().join("out"));
    let export = || log(&["export", "--data-dir", from, "--to", to.to_str().unwrap(), "--dry-run"]).expect(0).out;
    assert!(!export().contains("note: "), "all are here");
    std::fs::rename(broker.data_dir().join("spread-0"), scratch.path().join("spread-0")).unwrap();
    assert!(export().contains("note: found 1 partitions of topic spread, but it has at least 2"));
}

#[test]
fn an_export_says_whose_transactions_nobody_will_end() {
    let (setting, off) = transactions::UNVERIFIED;
    let mut broker = Options::new().set(setting, off).start();
    let mut client = broker.client();
    create_topic_with(&mut client, "undecided", 1, &[("retention.ms", "-1")]);
    let (ended, open) = (producer_id(&mut client).0, producer_id(&mut client).0);
    assert_eq!(transactions::write(&mut client, "undecided", ended, 0, "yes"), 0);
    assert_eq!(transactions::end(&mut client, "undecided", ended, true), 0);
    assert_eq!(transactions::write(&mut client, "undecided", open, 0, "maybe"), 0);
    assert!(broker.stop().success());
    let to = TempDir::new().unwrap();
    let (from, to) = (broker.data_dir().to_str().unwrap(), to.path().to_str().unwrap());
    let told = log(&["export", "--data-dir", from, "--to", to, "--dry-run"]).expect(0).out;
    assert!(
        told.contains(&format!("the transaction of producer {open} in undecided-0 has been open since offset 2")),
        "{told}"
    );
    assert_eq!(told.matches("note: ").count(), 1, "{told}");
}

#[test]
fn an_export_says_that_groups_do_not_go_on_where_they_stood() {
    let mut broker = broker_with("read", 1);
    let mut client = broker.client();
    coordinator(&mut client, "readers");
    assert_eq!(commit(&mut client, "readers", "read", 2, ""), 0);
    assert!(broker.stop().success());
    let to = TempDir::new().unwrap();
    let (from, to) = (broker.data_dir().to_str().unwrap(), to.path().to_str().unwrap());
    let told = log(&["export", "--data-dir", from, "--to", to, "--dry-run"]).expect(0).out;
    assert!(told.contains("note: committed offsets are not exported"), "{told}");
}

#[test]
fn an_export_from_one_of_several_brokers_says_that_others_may_have_more() {
    let mut cluster = Cluster::start(3);
    cluster.jackdaw(&["topic", "create", "copied", "-p", "1", "-r", "3"]);
    cluster.wait_for("a copy on node 1", |cluster| cluster.data_dir(1).join("copied-0").exists().then_some(()));
    assert!(cluster.stop(1).success());
    let to = TempDir::new().unwrap();
    let (from, to) = (cluster.data_dir(1).to_str().unwrap(), to.path().to_str().unwrap());
    let told = log(&["export", "--data-dir", from, "--to", to, "--dry-run"]).expect(0).out;
    assert!(told.contains("is part of a cluster"), "{told}");
}

#[test]
fn an_unclean_import_keeps_what_lies_behind_a_gap_that_kafkas_cleaner_left() {
    let mut broker = Options::new().start();
    let mut client = broker.client();
    create_topic_with(&mut client, "gaps", 1, &[("internal.segment.bytes", "300"), ("retention.ms", "-1")]);
    for i in 0..12 {
        produce(&mut client, "gaps", 0, &Batch::of([format!("value {i}")]));
    }
    let all = values(&read_all(&mut client, "gaps", 0));
    assert!(broker.stop().success());
    let dir = broker.data_dir();
    std::fs::remove_dir_all(dir.join("quorum")).unwrap();
    std::fs::remove_file(dir.join(".kafka_cleanshutdown")).unwrap();
    let checkpoints = ["recovery-point-offset-checkpoint", "cleaner-offset-checkpoint"].map(|name| dir.join(name));
    std::fs::write(&checkpoints[0], "0\n0\n").unwrap();
    let mut bases: Vec<i64> = std::fs::read_dir(dir.join("gaps-0"))
        .unwrap()
        .filter_map(|entry| entry.unwrap().file_name().to_str().unwrap().strip_suffix(".log")?.parse().ok())
        .collect();
    bases.sort_unstable();
    let [_, gone, next, .., last] = bases[..] else { panic!("{bases:?}") };
    std::fs::remove_file(dir.join(format!("gaps-0/{gone:020}.log"))).unwrap();
    std::fs::write(&checkpoints[1], format!("0\n1\ngaps 0 {last}\n")).unwrap();
    let left: Vec<_> = all.into_iter().filter(|(offset, _)| !(gone..next).contains(offset)).collect();
    let imported = || {
        let target = TempDir::new().unwrap();
        import(dir, target.path(), &["--unclean"]).expect(0);
        values(&read_all(&mut serve(target.path()).client(), "gaps", 0))
    };
    assert_eq!(imported(), left);
    // A backup may lack both files.
    checkpoints.iter().for_each(|file| std::fs::remove_file(file).unwrap());
    assert_eq!(imported(), left);
}

/// A transactional batch, and one of nobody behind it.
pub(super) fn with_open_transaction(producer: i64) -> Vec<u8> {
    let mut open = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
    open.push(1, Some(b"k"), Some(b"undecided"), &[]);
    let mut plain = BatchBuilder::new(Codec::None);
    plain.push(1, Some(b"k"), Some(b"plain"), &[]);
    let mut plain = plain.build().to_vec();
    plain[7] = 1; // its offset
    [open.build().to_vec(), plain].concat()
}

#[test]
fn transactions_that_were_open_end_as_their_coordinator_would_have_ended_them() {
    const PREPARE_COMMIT: u8 = 2;
    let (source, target) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let write = |folder: &str, bytes: &[u8]| {
        std::fs::create_dir(source.path().join(folder)).unwrap();
        std::fs::write(source.path().join(folder).join("00000000000000000000.log"), bytes).unwrap();
    };
    write("open-0", &with_open_transaction(7));
    write("open-1", &with_open_transaction(8));
    let key = [&[0, 0, 0, 1][..], b"x"].concat();
    let state = [&[0, 0][..], &8i64.to_be_bytes(), &[0, 0, 0, 0, 0, 9, PREPARE_COMMIT], &[0; 4], &[0; 16]].concat();
    let mut states = BatchBuilder::new(Codec::None);
    states.push(1, Some(&key), Some(&state), &[]);
    write("__transaction_state-0", &states.build());
    let told = import(source.path(), target.path(), &["--unclean"]).expect(0);
    for said in [
        "open-0: the transaction of producer 7, open since offset 0, was aborted",
        "open-1: the transaction of producer 8, open since offset 0, was committed",
    ] {
        assert!(told.err.contains(said), "{}", told.err);
    }
    let broker = serve(target.path());
    let mut client = broker.client();
    for (partition, aborted) in [(0, 1), (1, 0)] {
        let request = fetch_request("open", partition, 0, 0, 0).with_isolation_level(1);
        let answer = client.call(11, &request).responses.remove(0).partitions.remove(0);
        assert_eq!((answer.last_stable_offset, answer.high_watermark), (3, 3), "nobody waits");
        assert_eq!(answer.aborted_transactions.unwrap_or_default().len(), aborted);
    }
}

#[test]
fn a_transaction_that_may_have_been_committed_is_not_aborted_unasked() {
    let (source, target) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let write = |name: &str, bytes: &[u8]| std::fs::write(source.path().join(name), bytes).unwrap();
    std::fs::create_dir(source.path().join("open-0")).unwrap();
    write("open-0/00000000000000000000.log", &with_open_transaction(7));
    write("meta.properties", b"version=1\nnode.id=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n");
    write(".kafka_cleanshutdown", b"");
    // Another broker has what was decided.
    let records = [topic_records("open", 0x67, 1, &[1]), topic_records("__transaction_state", 0x68, 1, &[2])];
    write_metadata(source.path(), &records.concat());
    let refused = import(source.path(), target.path(), &[]).expect(1);
    assert!(refused.err.contains("transactions are open in open-0"), "{}", refused.err);
    assert_eq!(contents(target.path()).len(), 0);
    assert!(import(source.path(), target.path(), &["--unclean"]).expect(0).err.contains("was aborted"));
}

#[test]
fn an_export_goes_into_a_kafka_whose_cleaner_never_ran_and_a_dry_run_finds_what_would_stop_it() {
    let (scratch, kafka, expected) = without_metadata("pay");
    add_metadata(&kafka, "pay", 2);
    let ours = scratch.path().join("ours");
    import(&kafka, &ours, &[]).expect(0);
    std::fs::write(kafka.join("cleaner-offset-checkpoint"), "").unwrap();
    let export = |how: &str| {
        let (from, to) = (ours.to_str().unwrap(), kafka.to_str().unwrap());
        log(&["export", "--data-dir", from, "--to", to, "--topic", "pay", "--replace", how])
    };
    let checkpoint = kafka.join("replication-offset-checkpoint");
    let sound = std::fs::read(&checkpoint).unwrap();
    std::fs::write(&checkpoint, "0\n7\n").unwrap();
    let before = contents(&kafka);
    for how in ["--dry-run", "--yes"] {
        assert!(export(how).expect(2).err.contains("replication-offset-checkpoint"), "{how}");
        assert_eq!(contents(&kafka), before, "{how}");
    }
    std::fs::write(&checkpoint, sound).unwrap();
    export("--dry-run").expect(0);
    export("--yes").expect(0);
    let again = scratch.path().join("again");
    import(&kafka, &again, &[]).expect(0);
    assert_eq!(values(&read_all(&mut serve(&again).client(), "pay", 0)), expected);
}

#[test]
fn an_export_beside_replicas_that_may_lead_without_it_is_asked_about_and_one_into_the_last_in_sync_is_not() {
    for (brokers, code) in [(&[1, 2][..], 2), (&[1], 0)] {
        let (scratch, kafka, _) = without_metadata("pay");
        add_metadata_of(&kafka, "pay", 2, brokers);
        let ours = scratch.path().join("ours");
        import(&kafka, &ours, &[]).expect(0);
        // Nothing is replaced, which would be asked about as well.
        for partition in ["pay-0", "pay-1"] {
            std::fs::remove_dir_all(kafka.join(partition)).unwrap();
        }
        let export = |more: &[&str]| {
            let arguments = ["export", "--data-dir", ours.to_str().unwrap(), "--to", kafka.to_str().unwrap()];
            log(&[&arguments[..], more].concat())
        };
        let told = export(&["--dry-run"]).expect(0).out;
        assert_eq!(
            told.contains("also includes brokers 2,") && told.contains("--replica-assignment 1,1)"),
            code == 2,
            "{told}"
        );
        export(&[]).expect(code);
        assert_eq!(kafka.join("pay-0").exists(), code == 0);
        if code == 2 {
            export(&["--yes"]).expect(0);
        }
    }
}

#[test]
fn a_reader_that_has_seen_enough_stops_neither_an_import_nor_an_export() {
    let (scratch, source, expected) = without_metadata("unread");
    let (ours, out) = (scratch.path().join("ours"), scratch.path().join("out"));
    for (verb, options, dirs) in
        [("import", ["--from", "--data-dir"], [&source, &ours]), ("export", ["--data-dir", "--to"], [&ours, &out])]
    {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.args(["log", verb, "--yes"]).arg(options[0]).arg(dirs[0]).arg(options[1]).arg(dirs[1]);
        assert_eq!(command.stdin(Stdio::null()).stdout(writer).status().unwrap().code(), Some(0), "{verb}");
    }
    assert!(out.join("unread-0").exists());
    assert_eq!(values(&read_all(&mut serve(&ours).client(), "unread", 0)), expected);
}

/// A directory name that a shell would split and a terminal would interpret, and how commands print it.
const ODD_NAME: &str = "a b\n\u{1b}[31m\u{202e}";
const ODD_NAME_ESCAPED: &str = r"a b\n\u{1b}[31m\u{202e}";

/// Runs `jackdaw log` on a pseudo-terminal, with `$ODD` set to a path, and confirms. Both output streams are in `out`.
fn confirmed_on_terminal(arguments: &str, odd: &Path) -> String {
    let line = format!("'{}' log {arguments}", jackdaw_test_support::broker::binary().display());
    let mut script = Command::new("script");
    jackdaw_test_support::commands::run(script.args(["-qec", &line, "/dev/null"]).env("ODD", odd), "y\n").expect(0).out
}

#[test]
fn import_and_verify_escape_paths_and_the_suggested_command_is_quoted() {
    let (scratch, source, _) = without_metadata("odd");
    let target = scratch.path().join(ODD_NAME);
    let shown = confirmed_on_terminal(&format!("import --from '{}' --data-dir \"$ODD\"", source.display()), &target);
    assert!(shown.contains(&format!("{ODD_NAME_ESCAPED}? [y/N]")), "{shown:?}");
    assert!(!shown.contains('\u{202e}'), "{shown:?}");
    let argument = shown.split("jackdaw serve --data-dir ").nth(1).unwrap().trim_end();
    let read = Command::new("bash").args(["-c", &format!("printf %s {argument}")]).output().unwrap();
    assert_eq!(read.stdout, target.to_str().unwrap().as_bytes());

    let table = log(&[Path::new("verify"), &target]).expect(0).out;
    assert!(table.contains(&format!("{ODD_NAME_ESCAPED}: intact")), "{table:?}");
    let json = verify(&target).expect(0);
    assert!(!json.out.contains('\u{202e}'), "{json:?}");
    assert_eq!(json.of_type("summary")[0]["dir"], target.to_str().unwrap());

    let not_utf8 = scratch.path().join(std::ffi::OsStr::from_bytes(b"\xff"));
    std::fs::rename(&target, &not_utf8).unwrap();
    assert!(verify(&not_utf8).expect(0).of_type("summary")[0]["dir"].as_str().unwrap().ends_with('\u{fffd}'));
}

#[test]
fn export_escapes_the_path_in_its_prompt() {
    let mut broker = broker_with("leaving", 1);
    assert!(broker.stop().success());
    let (scratch, kafka, _) = without_metadata("leaving");
    add_metadata(&kafka, "leaving", 2);
    let target = scratch.path().join(ODD_NAME);
    std::fs::rename(&kafka, &target).unwrap();
    let arguments = format!("export --data-dir '{}' --to \"$ODD\" --replace", broker.data_dir().display());
    let shown = confirmed_on_terminal(&arguments, &target);
    assert!(shown.contains(&format!("{ODD_NAME_ESCAPED}, replacing")) && !shown.contains('\u{202e}'), "{shown:?}");
}

#[test]
fn the_import_hint_of_serve_quotes_the_directory() {
    let (scratch, source, _) = without_metadata("hinted");
    add_metadata(&source, "hinted", 2);
    std::fs::write(source.join("__cluster_metadata-0/quorum-state"), "{}").unwrap();
    let directory = scratch.path().join("kafka's logs");
    std::fs::rename(&source, &directory).unwrap();
    let error = String::from_utf8(Options::new().data_dir(&directory).refused().stderr).unwrap();
    let hint = format!(r"--from '{}/kafka'\''s logs' --data-dir", scratch.path().display());
    assert!(error.contains(&hint), "{error}");
}

#[test]
fn each_topic_with_missing_partitions_gets_an_unindented_line() {
    let (scratch, source, _) = without_metadata("present");
    write_metadata(&source, &[topic_records("first", 1, 1, &[1]), topic_records("second", 2, 1, &[1])].concat());
    let error = import(&source, &scratch.path().join("ours"), &[]).expect(2).err;
    assert!(error.contains("--create-missing\npartitions of topic second"), "{error}");
}

#[test]
fn imported_topics_keep_the_retention_that_they_inherited_in_kafka() {
    let (scratch, source, _) = without_metadata("kept");
    let plan = |more: &[&str]| import(&source, &scratch.path().join("ours"), &[&["--dry-run"], more].concat());
    let configs = |more: &[&str]| plan(more).expect(0).of_type("topic")[0]["configs"].clone();
    assert_eq!(configs(&[])["retention.ms"], "-1", "without metadata, the retention is unknown");

    add_metadata(&source, "kept", 2);
    assert!(plan(&[]).out.contains("inherit their retention from Kafka's server.properties: kept."));
    let target = scratch.path().join("ours");
    let error =
        log(&[Path::new("import"), Path::new("--from"), &source, Path::new("--data-dir"), &target]).expect(2).err;
    assert!(error.contains("may delete records") && error.contains("--yes") && !target.exists(), "{error}");
    let file = scratch.path().join("server.properties");
    std::fs::write(&file, "log.retention.hours=1000\n").unwrap();
    assert_eq!(configs(&["--source-config", file.to_str().unwrap()])["retention.ms"], "3600000000");

    std::fs::remove_dir_all(source.join("__cluster_metadata-0")).unwrap();
    let default = [&[1, 4, 0, 4][..], &string(""), &string("log.retention.ms"), &string("-1"), &[0]].concat();
    write_metadata(&source, &[topic_records("kept", 0x67, 2, &[1]), vec![default]].concat());
    assert_eq!(configs(&[])["retention.ms"], "-1");
    assert!(plan(&["--topic", "kept", "misspelled"]).expect(0).out.contains("--topic misspelled matches no topic"));
}

#[test]
fn a_corrupt_batch_in_a_closed_segment_fails_an_export_and_an_import() {
    let mut broker = Options::new().start();
    create_topic_with(&mut broker.client(), "t", 1, &[("internal.segment.bytes", "300")]);
    for _ in 0..12 {
        produce(&mut broker.client(), "t", 0, &Batch::of(["value"]));
    }
    assert!(broker.stop().success());
    let segment = crate::log::segment(&broker, "t");
    let mut bytes = std::fs::read(&segment).unwrap();
    bytes[68] ^= 1;
    std::fs::write(segment, bytes).unwrap();
    let target = TempDir::new().unwrap();
    let (from, to) = (broker.data_dir().to_str().unwrap(), target.path().to_str().unwrap());
    let exported = log(&["export", "--data-dir", from, "--to", to, "--yes"]);
    std::fs::remove_dir_all(broker.data_dir().join("quorum")).unwrap();
    for ended in [exported, import(broker.data_dir(), target.path(), &[])] {
        assert!(ended.expect(1).err.contains("t-0/00000000000000000000.log"));
    }
    assert_eq!(contents(target.path()).len(), 0);
}

#[test]
fn an_export_without_the_last_partition_fails_and_names_the_retention_that_kafka_lacks() {
    let mut broker = broker_with("pay", 1);
    assert!(broker.stop().success());
    let (scratch, kafka, _) = without_metadata("pay");
    add_metadata(&kafka, "pay", 2);
    let from = broker.data_dir().to_str().unwrap();
    let export = |to: &Path, how| log(&["export", "--data-dir", from, "--to", to.to_str().unwrap(), "--replace", how]);
    assert!(export(&kafka, "--dry-run").expect(0).out.contains("set retention.ms=-1 on the topic in Kafka"));

    std::fs::remove_dir_all(broker.data_dir().join("pay-1")).unwrap();
    let empty = scratch.path().join("out");
    assert!(export(&empty, "--yes").expect(1).err.contains("(missing: 1)"));
    export(&empty, "--accept-data-loss").expect(0);
}
