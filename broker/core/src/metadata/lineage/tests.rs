use uuid::Uuid;

use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::record::Registration;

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
