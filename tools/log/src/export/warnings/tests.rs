use std::collections::BTreeMap;

use jackdaw_storage::inspect::{DirectoryMeta, encode_directory_meta};
use uuid::Uuid;

use super::*;
use crate::image::{Image, KafkaPartition, KafkaTopic};

#[test]
fn a_partition_that_kafka_has_in_another_log_directory_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let (here, there) = (Uuid::from_u128(1000), Uuid::from_u128(2000));
    let meta = DirectoryMeta { cluster_id: "c".to_owned(), node_id: 1, directory_id: here };
    std::fs::write(dir.path().join("meta.properties"), encode_directory_meta(&meta)).unwrap();
    let known = |directory| KafkaPartition { replicas: vec![1], directories: vec![directory], ..Default::default() };
    let partitions = BTreeMap::from([(0, known(here)), (1, known(there))]);
    let topics = BTreeMap::from([("t".to_owned(), KafkaTopic { id: Uuid::from_u128(7), partitions })]);
    let image = Some(Image { topics, ..Image::default() });
    let destination = Destination { path: dir.path().to_owned(), is_kafkas: true, node_id: 1, image };
    let found = [0, 1].map(|partition| FoundPartition {
        topic: "t".to_owned(),
        partition,
        path: PathBuf::new(),
        id: None,
        node_id: 1,
        files: Vec::new(),
        bytes: 0,
        recovery_point: None,
        log_start: None,
        high_watermark: None,
        cleaned: None,
        latest_epoch: 0,
        end: 0,
    });
    let notes = other_directories(&Topics::from([("t", found.iter().collect())]), &destination).unwrap();
    assert!(notes.len() == 1 && notes[0].contains("has t-1 in another"), "{notes:?}");
}
