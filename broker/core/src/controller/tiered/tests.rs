#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::mirrors::MirrorTopic;
use crate::metadata::record::Registration;
use crate::metadata::record_versions::{self, Unread};
use crate::metadata::snapshot;
use crate::metadata::tiered::Owner;

/// Topic `t`, whose partition 0 is led by broker 1 and partition 1 by broker 2.
fn tiered() -> (Cluster, Uuid) {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2], &[2, 1]]);
    cluster.configure("t", ENABLE, "true");
    let id = cluster.image().topic("t").unwrap().id;
    (cluster, id)
}

fn upload(generation: u64, first_offset: i64, end: i64) -> Change {
    let manifest = format!("{generation}-{first_offset}-{end}").into();
    Change::Upload(Upload { generation, first_offset, end, last_epoch: 0, bytes: 1000, manifest, uploaded_ms: 7 })
}

fn log_start(offset: i64) -> Change {
    Change::LogStart { offset, generation: 0, bytes: None }
}

/// Proposes a change of partition 0, and applies the stored form of its records.
fn propose(cluster: &mut Cluster, broker: i32, leader_epoch: i32, change: Change) -> Result<(), Rejection> {
    let topic = cluster.image().topic("t").unwrap().id;
    let (records, results) = decide(cluster.image(), broker, &[Advance { topic, partition: 0, leader_epoch, change }]);
    records.iter().for_each(|record| cluster.apply(&Record::decode(&record.encode()).unwrap()));
    results[0]
}

fn head(cluster: &Cluster) -> Head {
    cluster.image().tiered.head(cluster.image().topic("t").unwrap().id, 0).unwrap().clone()
}

#[test]
fn a_head_never_passes_an_upload_that_failed() {
    let (mut cluster, _) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 20, 30)), Err(Rejection::NotContiguous));
    assert_eq!(propose(&mut cluster, 1, 0, upload(3, 10, 30)), Err(Rejection::StaleGeneration));
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 10)), Err(Rejection::Malformed));
    assert_eq!(head(&cluster).end, 10);
}

#[test]
fn a_new_leader_continues_at_the_tiered_end_without_overlap() {
    let (mut cluster, _) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    cluster.fence(1);
    let epoch = cluster.partition("t", 0).leader_epoch;
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 20)), Err(Rejection::NotLeader));
    assert_eq!(propose(&mut cluster, 1, 0, log_start(5)), Err(Rejection::NotLeader));
    assert_eq!(propose(&mut cluster, 2, 0, upload(2, 10, 20)), Err(Rejection::NotLeader));
    assert_eq!(propose(&mut cluster, 2, epoch, upload(2, 7, 20)), Err(Rejection::NotContiguous));
    propose(&mut cluster, 2, epoch, upload(2, 10, 20)).unwrap();
    assert!(head(&cluster).contains(0) && head(&cluster).contains(19) && !head(&cluster).contains(20));
}

#[test]
fn a_retry_after_a_lost_response_succeeds_and_changes_nothing() {
    let (mut cluster, _) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    let version = cluster.image().version;
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    assert_eq!(propose(&mut cluster, 1, 0, upload(1, 0, 12)), Err(Rejection::StaleGeneration));
    assert_eq!(cluster.image().version, version);
}

#[test]
fn uploads_resume_at_a_log_start_beyond_the_tiered_end() {
    let (mut cluster, _) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 3, 10)).unwrap();
    assert_eq!(head(&cluster).log_start, 3);
    propose(&mut cluster, 1, 0, log_start(25)).unwrap();
    assert!(head(&cluster).is_empty() && head(&cluster).bytes == 0);
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 30)), Err(Rejection::StaleGeneration));
    assert_eq!(propose(&mut cluster, 1, 0, upload(3, 10, 30)), Err(Rejection::NotContiguous));
    propose(&mut cluster, 1, 0, upload(3, 25, 30)).unwrap();
}

#[test]
fn the_log_start_only_rises_and_a_size_counts_only_for_its_generation() {
    let (mut cluster, _) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    for (offset, generation, expected) in [(4, 0, (4, 1000)), (2, 1, (4, 1000)), (4, 1, (4, 600))] {
        propose(&mut cluster, 1, 0, Change::LogStart { offset, generation, bytes: Some(600) }).unwrap();
        assert_eq!((head(&cluster).log_start, head(&cluster).bytes), expected);
    }
}

#[test]
fn advances_of_one_request_are_decided_in_order_and_fail_separately() {
    let (cluster, topic) = tiered();
    let of = |partition, change| Advance { topic, partition, leader_epoch: 0, change };
    let advances = [of(0, upload(1, 0, 10)), of(1, log_start(1)), of(-100, log_start(1)), of(0, upload(1, 0, 12))];
    let (records, results) = decide(cluster.image(), 1, &advances);
    let errors = [Rejection::NotLeader, Rejection::UnknownPartition, Rejection::StaleGeneration].map(Err);
    assert_eq!((records.len(), results[0], &results[1..]), (1, Ok(()), &errors[..]));
}

#[test]
fn disabling_empties_the_heads_and_rejects_uploads_in_flight() {
    let (mut cluster, id) = tiered();
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    let before = cluster.image().tiered.clone();
    cluster.configure("t", DELETE_ON_DISABLE, "true");
    assert_eq!(head(&cluster), Head { generation: 2, ..Head::default() });
    let changed: Vec<_> = cluster.image().tiered.changed_since(&before).map(|(id, index, _)| (id, index)).collect();
    assert_eq!(changed, [(id, 0), (id, 1)]);
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 20)), Err(Rejection::NotTiered));
    cluster.configure("t", ENABLE, "true");
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 20)), Err(Rejection::StaleGeneration));
    propose(&mut cluster, 1, 0, upload(3, 8, 20)).unwrap();
}

#[test]
fn disabling_needs_consent_and_a_mirror_topic_can_be_tiered() {
    let (mut cluster, id) = tiered();
    let check = |cluster: &Cluster, name: &str| {
        let after = Configs::from([(name.to_owned(), "true".to_owned())]);
        check_settings(cluster.image(), cluster.image().topic("t").unwrap(), &after).map_err(|error| error.to_string())
    };
    assert!(check(&cluster, "preallocate").unwrap_err().contains("remote.log.delete.on.disable=true"));
    assert_eq!(check(&cluster, DELETE_ON_DISABLE), Ok(()));
    let topic = Some(MirrorTopic { mirror: "m".to_owned(), ..MirrorTopic::default() });
    cluster.apply(&Record::MirrorTopicChanged { id, topic });
    assert_eq!((check(&cluster, ENABLE), crate::metadata::record_versions::of(cluster.image())), (Ok(()), 6));
}

#[test]
fn snapshots_keep_heads_and_the_owner_whose_fencing_stops_commits() {
    let (mut cluster, id) = tiered();
    let survives = |image: &Image| snapshot::decode(&snapshot::encode(image)).unwrap() == *image;
    assert!(survives(cluster.image()) && snapshot::encode(cluster.image()).starts_with(br#"{"v":4,"#));
    propose(&mut cluster, 1, 0, upload(1, 0, 10)).unwrap();
    let owner = Owner { number: 2, token: Uuid::from_u128(5), fenced: true };
    cluster.apply(&Record::TieredOwnerChanged { owner });
    assert!(survives(cluster.image()));
    assert_eq!(propose(&mut cluster, 1, 0, upload(2, 10, 20)), Err(Rejection::Fenced));
    cluster.apply(&Record::TopicRemoved { id });
    assert!(survives(cluster.image()) && cluster.image().tiered.heads().next().is_none());
}

#[test]
fn a_topic_is_tiered_only_when_every_node_can_read_heads() {
    let mut cluster = Cluster::of(1);
    registered(2, Registration { reads: 3, ..registration(2, 9) }).iter().for_each(|record| cluster.apply(record));
    let configs = Configs::from([(ENABLE.to_owned(), "true".to_owned())]);
    let created =
        Record::TopicCreated { name: "t".into(), id: Uuid::from_u128(9), assignments: vec![vec![1]], configs };
    assert_eq!(record_versions::check(cluster.image(), &[created], 1, BTreeMap::new), Err(Unread { node: 2 }));
}

/// Proposes a change of the backup of partition 0, and returns its end.
fn back_up(cluster: &mut Cluster, change: Change) -> Result<Option<i64>, Rejection> {
    let topic = cluster.image().topic("t").unwrap().id;
    let advance = Advance { topic, partition: Series::Backup(0).encode(), leader_epoch: 0, change };
    let (records, results) = decide(cluster.image(), 1, &[advance]);
    records.iter().for_each(|record| cluster.apply(record));
    results[0].map(|()| backups::of(&cluster.image().tiered, topic, 0).map(|head| head.end))
}

#[test]
fn a_backup_is_replaced_only_by_the_next_generation_with_no_lower_end() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    for change in [upload(1, 0, 10), upload(1, 0, 10), upload(2, 5, 10)] {
        assert_eq!(back_up(&mut cluster, change), Ok(Some(10)));
    }
    assert_eq!(back_up(&mut cluster, upload(2, 5, 20)), Err(Rejection::StaleGeneration));
    assert_eq!(back_up(&mut cluster, upload(3, 5, 9)), Err(Rejection::NotContiguous));
    assert_eq!(back_up(&mut cluster, upload(3, 4, 20)), Err(Rejection::NotContiguous));
    let stored = snapshot::decode(&snapshot::encode(cluster.image())).unwrap();
    assert_eq!((&stored.tiered, record_versions::of(&stored)), (&cluster.image().tiered, backups::GENERATION));

    cluster.configure("t", "remote.backup.enable", "false");
    assert_eq!(back_up(&mut cluster, upload(4, 0, 20)), Err(Rejection::NotTiered));
    cluster.configure("t", "remote.backup.enable", "true");
    assert_eq!(back_up(&mut cluster, upload(3, 5, 20)), Err(Rejection::StaleGeneration));
}

#[test]
fn backups_keep_their_stored_form_and_are_not_among_the_tiered_heads() {
    let mut cluster = Cluster::of(1);
    cluster.topic("t", &[&[1], &[1]]);
    let (id, before) = (cluster.image().topic("t").unwrap().id, cluster.image().tiered.clone());
    let head = Head { generation: 1, log_start: 5, end: 10, last_epoch: 3, ..Head::default() };
    cluster.apply(&Record::head_changed(id, Series::Backup(1), head.clone()));
    cluster.configure("t", "remote.backup.enable", "false");
    cluster.configure("t", "remote.backup.enable", "true");
    cluster.apply(&Record::head_changed(id, Series::Backup(0), head.clone()));

    let tiered = &cluster.image().tiered;
    assert_eq!((tiered.heads().count(), tiered.changed_since(&before).count(), tiered.head(id, -1)), (0, 0, None));
    assert_eq!(Vec::from_iter(backups::of_topic(tiered, id)), [(0, &head)]);
    let deleted = Head { generation: 2, log_start: -5, end: -10, ..head.clone() };
    assert_eq!(serde_json::to_value(tiered).unwrap()["topics"][0][1], serde_json::json!([[-2, deleted], [-1, head]]));
}

#[test]
fn the_end_of_a_deleted_backup_is_kept_until_another_history_can_replace_it() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    let id = cluster.image().topic("t").unwrap().id;
    let deleted = |image: &Image| backups::deleted(&image.tiered, id, 0).map(|head| head.log_start..head.end);
    for (generation, end) in [(1, 10), (3, 20)] {
        cluster.configure("t", "remote.backup.enable", "true");
        assert_eq!(back_up(&mut cluster, upload(generation, 5, end)), Ok(Some(end)));
        assert_eq!(deleted(cluster.image()), None);
        cluster.configure("t", "remote.backup.enable", "false");
        assert_eq!(deleted(&snapshot::decode(&snapshot::encode(cluster.image())).unwrap()), Some(5..end));
    }
    cluster.configure("t", "remote.storage.enable", "true");
    cluster.apply(&Record::TieredHeadChanged {
        id,
        partition: 0,
        head: advanced(&Head::default(), &upload(1, 5, 8)).unwrap(),
    });
    cluster.configure("t", "remote.storage.enable", "false");
    assert_eq!(deleted(cluster.image()), None);
}
