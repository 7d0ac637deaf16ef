//! The checks of `import` and `export` reject what may lose records, and nothing else.

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::Cluster;
use jackdaw_test_support::batch::Batch;
use tempfile::TempDir;

use super::exchange::{import, string, topic_records, with_open_transaction, write_metadata};
use crate::log::{Lines as _, dump, log};

/// A log directory after a clean shutdown. Each segment has its partition, its base offset and its bytes.
fn kafka_with(segments: &[(&str, i64, Vec<u8>)]) -> TempDir {
    let dir = TempDir::new().unwrap();
    let write = |name: &str, bytes: &[u8]| std::fs::write(dir.path().join(name), bytes).unwrap();
    for (partition, base, bytes) in segments {
        std::fs::create_dir_all(dir.path().join(partition)).unwrap();
        write(&format!("{partition}/{base:020}.log"), bytes);
    }
    write("meta.properties", b"version=1\nnode.id=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n");
    write(".kafka_cleanshutdown", b"");
    dir
}

fn batch(offset: i64, leader_epoch: i32) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, Some(b"key"), Some(b"value"), &[]);
    let mut bytes = builder.build().to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[12..16].copy_from_slice(&leader_epoch.to_be_bytes());
    bytes
}

#[test]
fn a_log_that_kafka_has_continued_in_a_lower_epoch_is_imported() {
    let kafka = kafka_with(&[("t-0", 0, batch(0, 9)), ("t-0", 1, batch(1, 2))]);
    import(kafka.path(), TempDir::new().unwrap().path(), &[]).expect(0);
}

#[test]
fn a_gap_between_segments_fails_an_import_unless_the_topic_is_compacted() {
    for (policy, code) in [("delete", 1), ("compact", 0)] {
        let kafka = kafka_with(&[("t-0", 0, batch(0, 0)), ("t-0", 5, batch(5, 0))]);
        let config = [&[1, 4, 0, 2][..], &string("t"), &string("cleanup.policy"), &string(policy), &[0]].concat();
        write_metadata(kafka.path(), &[topic_records("t", 0x67, 1, &[1]), vec![config]].concat());
        import(kafka.path(), TempDir::new().unwrap().path(), &[]).expect(code);
    }
}

#[test]
fn an_open_transaction_is_aborted_only_if_the_transaction_state_is_complete_and_intact() {
    let mut corrupt = batch(0, 0);
    corrupt[68] ^= 1;
    for (partition, state, expected) in [
        ("unrelated-0", Vec::new(), "transactions are open in open-0"),
        ("__transaction_state-1", Vec::new(), "transactions are open in open-0"),
        ("__transaction_state-0", corrupt, "transactions are open in open-0"),
        ("__transaction_state-0", Vec::new(), "was aborted"),
    ] {
        let kafka = kafka_with(&[("open-0", 0, with_open_transaction(7)), (partition, 0, state)]);
        let ended = import(kafka.path(), TempDir::new().unwrap().path(), &[]);
        assert!(ended.err.contains(expected), "{partition}: {}", ended.err);
    }
}

#[test]
fn a_cluster_can_be_exported_one_broker_at_a_time() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("spread", 3, 1, &[]);
    cluster.create_topic("copied", 1, 3, &[]);
    cluster.wait_for("a copy on node 1", |cluster| cluster.data_dir(1).join("copied-0").exists().then_some(()));
    assert!(cluster.stop(1).success());
    let export = |more: &[&str]| {
        let target = TempDir::new().unwrap();
        let (from, to) = (cluster.data_dir(1).to_str().unwrap(), target.path().to_str().unwrap());
        log(&[&["export", "--data-dir", from, "--to", to], more].concat())
    };
    assert!(export(&["--topic", "copied", "old-*"]).expect(0).out.contains("--topic old-* matches no topic"));
    assert!(export(&[]).expect(2).out.contains("found 1 partitions of topic spread"));
    export(&["--yes"]).expect(0);
}

#[test]
fn the_replica_with_the_latest_records_is_exported_in_epoch_0() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic_on("t", &[1, 2, 3], &[]);
    cluster.wait_isr("t", 0, &[1, 2, 3]);
    cluster.produce("t", 0, &Batch::of(["first"]));
    assert!(cluster.stop(1).success());
    cluster.produce("t", 0, &Batch::of(["second"]));
    assert!(cluster.stop(2).success() && cluster.stop(3).success());
    let target = TempDir::new().unwrap();
    let mut arguments = vec!["export", "--yes", "--topic", "t", "--to", target.path().to_str().unwrap()];
    arguments.extend([1, 2, 3].into_iter().flat_map(|id| ["--data-dir", cluster.data_dir(id).to_str().unwrap()]));
    log(&arguments).expect(0);
    let epochs = |dir: &std::path::Path| -> Vec<i64> {
        let batches = dump(&dir.join("t-0")).expect(0).of_type("batch");
        batches.iter().map(|batch| batch["leader_epoch"].as_i64().unwrap()).collect()
    };
    assert!(epochs(cluster.data_dir(2))[1] > 0);
    assert_eq!(epochs(target.path()), [0, 0]);
    assert_eq!(std::fs::read_to_string(target.path().join("t-0/leader-epoch-checkpoint")).unwrap(), "0\n1\n0 0\n");
}
