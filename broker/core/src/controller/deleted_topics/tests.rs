#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::testing::Cluster;
use crate::metadata::record_versions::{self, Unread};

fn delete(cluster: &mut Cluster, name: &str, deleted_ms: i64) -> Uuid {
    let id = cluster.image().topic(name).unwrap().id;
    cluster.apply(&Record::TopicSoftDeleted { id, deleted_ms });
    id
}

#[test]
fn only_the_best_copies_are_eligible_or_else_the_running_replicas() {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3], &[1, 2, 3], &[3]]);
    let before = cluster.image().clone();
    let id = delete(&mut cluster, "t", 0);
    cluster.fence(3);
    let catalog = Catalog::restored(cluster.image().clone());
    let undelete = |name, best: &[BestCopies]| undeletion(&catalog, id, name, best, &|_, _| Ok(()));
    let best = [vec![2, 9], vec![], vec![]].map(|replicas| BestCopies { replicas, truncated_at: None });
    assert_eq!(undelete("u", &[]), Err(DeletedTopicError::PartitionCount { actual: 3, given: 0 }));
    assert!(undelete(names::CONSUMER_OFFSETS, &best).is_err() && undelete("a/b", &best).is_err());
    cluster.apply(&undelete("u", &best).unwrap());
    assert_eq!([0, 1, 2].map(|index| cluster.partition("u", index).elr().to_vec()), [vec![2], vec![1, 2], vec![3]]);
    assert_eq!(cluster.image().topics_removed_since(&before).count(), 1, "its former name is gone");
}

#[test]
fn partition_that_waits_for_its_only_replica_keeps_its_committed_offsets() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1], &[2]]);
    let id = delete(&mut cluster, "t", 0);
    cluster.fence(2);
    let catalog = Catalog::restored(cluster.image().clone());
    let no_copies = vec![BestCopies { replicas: Vec::new(), truncated_at: Some(0) }; 2];
    cluster.apply(&undeletion(&catalog, id, "t", &no_copies, &|_, _| Ok(())).unwrap());
    assert_eq!(deleted_topics::undeletion(cluster.image(), id).unwrap().truncated, [(0, 0)].into());
}

#[test]
fn oldest_deletions_expire_by_time_and_above_the_limit() {
    let mut cluster = Cluster::of(1);
    let ids = [10, 20, 30].map(|deleted_ms| {
        cluster.topic("t", &[&[1], &[1]]);
        delete(&mut cluster, "t", deleted_ms)
    });
    let expired =
        |by_ms, partitions| Vec::from_iter(deleted_topics::expired(cluster.image(), by_ms, partitions, usize::MAX));
    assert_eq!([expired(9, 6), expired(10, 6), expired(9, 3)], [&ids[..0], &ids[..1], &ids[..2]]);
}

#[test]
fn silent_voter_blocks_the_first_soft_deletion_only_in_an_upgraded_cluster() {
    let mut cluster = Cluster::of(1);
    let records = [Record::TopicSoftDeleted { id: Uuid::nil(), deleted_ms: 0 }];
    let check = |image: &Image, reads| record_versions::check(image, &records, 1, || [(9, reads)].into());
    assert_eq!(check(cluster.image(), None), Err(Unread { node: 9 }));
    cluster.apply(&Record::SoftDeletionIsDefault);
    assert_eq!([None, Some(7)].map(|reads| check(cluster.image(), reads)), [Ok(()), Err(Unread { node: 9 })]);
}
