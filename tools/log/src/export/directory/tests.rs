use super::*;
use crate::source::FileToCopy;

fn found(topic: &str, partition: i32, files: Vec<FileToCopy>) -> FoundPartition {
    FoundPartition {
        topic: topic.to_owned(),
        partition,
        path: PathBuf::new(),
        id: None,
        node_id: 1,
        files,
        bytes: 0,
        recovery_point: None,
        log_start: None,
        high_watermark: None,
        cleaned: None,
        latest_epoch: 0,
        end: 0,
    }
}

#[test]
fn a_replaced_folder_has_a_name_that_kafka_deletes() {
    let aside = to_be_deleted(&found(&"t".repeat(249), 12, Vec::new()));
    assert_eq!(aside.len(), NAME_MAX);
    assert!(aside.starts_with("ttt") && aside.contains("-12.") && aside.ends_with("-delete"), "{aside}");
}

#[test]
fn whatever_interrupts_an_export_leaves_folders_that_kafka_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let missing = FileToCopy { name: "00000000000000000000.log".to_owned(), path: dir.path().join("gone"), len: 1 };
    let (whole, broken) = (found("t", 0, Vec::new()), found("t", 1, vec![missing]));
    let topic_id = Uuid::from_u128(1);
    let outgoing = [&whole, &broken].map(|found| Outgoing { found, topic_id });
    let staged = outgoing.each_ref().map(|one| dir.path().join(to_be_deleted(one.found)));
    stage(&staged, &outgoing).unwrap_err();
    let left: Vec<String> = files::list(dir.path()).unwrap().into_iter().map(|entry| entry.name).collect();
    assert_eq!(left.len(), 2);
    assert!(left.iter().all(|name| name.starts_with("t-") && name.ends_with("-delete")), "{left:?}");
    let destination = Destination { path: dir.path().to_owned(), is_kafkas: true, node_id: 1, image: None };
    write_all(&destination, &outgoing).unwrap_err();
    assert_eq!(files::list(dir.path()).unwrap().len(), 2, "what fails by itself leaves nothing");
}
