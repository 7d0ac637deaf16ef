use std::sync::Arc;

use uuid::Uuid;

use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::mirrors::MirrorTopic;
use crate::metadata::record::Registration;
use crate::metadata::tiered::Head;

fn restarted(incarnation: u128) -> Cluster {
    let mut cluster = Cluster::of(1);
    let epoch = cluster.image().version as i64 + 1;
    let registration = Registration { incarnation: Uuid::from_u128(incarnation), ..registration(1, epoch) };
    registered(1, registration).iter().for_each(|record| cluster.apply(record));
    cluster
}

#[test]
fn a_started_backup_is_recognized_after_its_version_has_overtaken_the_checkpoint() {
    let (before, live, mut backup) = (Cluster::of(1), restarted(100), restarted(200));
    backup.topic("later", &[&[1]]);
    assert!(descends_from(live.image(), before.image()) && descends_from(live.image(), live.image()));
    assert!(!descends_from(before.image(), live.image()));
    assert!(!descends_from(backup.image(), live.image()));
}

#[test]
fn only_a_topic_that_a_mirror_has_recreated_may_lack_its_head() {
    let mut cluster = Cluster::of(1);
    cluster.topic("orders", &[&[1]]);
    let (mut checkpoint, mut image) = (cluster.image().clone(), cluster.image().clone());
    let id = image.topic("orders").unwrap().id;
    checkpoint.tiered.set_head(id, 0, Head { generation: 1, ..Head::default() });
    assert!(!descends_from(&image, &checkpoint));
    Arc::make_mut(&mut image.mirrors.topics).insert(id, MirrorTopic::default());
    assert!(descends_from(&image, &checkpoint));
}
