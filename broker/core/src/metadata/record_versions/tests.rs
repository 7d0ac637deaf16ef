#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::mirrors::Mirror;
use crate::metadata::record::Registration;
use crate::metadata::snapshot;

fn news() -> Record {
    Record::ClientMetricsChanged { name: "m".into(), configs: [("interval.ms".into(), "100".into())].into() }
}

#[test]
fn a_newer_kind_of_record_waits_until_every_node_can_read_it() {
    let mut cluster = Cluster::of(2);
    let old = Registration { reads: 0, ..registration(3, 9) };
    registered(3, old).iter().for_each(|record| cluster.apply(record));
    let check = |cluster: &Cluster, record: Record, voters: &[(i32, Option<u16>)]| {
        check(cluster.image(), &[record], 1, || voters.iter().copied().collect())
    };
    assert_eq!(check(&cluster, news(), &[]), Err(Unread { node: 3 }));
    assert_eq!(check(&cluster, Record::BrokerUnregistered { broker: 2 }, &[]), Ok(()), "every release reads that");
    assert_eq!(
        check(&cluster, news(), &[(3, Some(1))]),
        Ok(()),
        "it was upgraded, and registered with an old controller"
    );
    cluster.apply(&Record::BrokerUnregistered { broker: 3 });
    assert_eq!(check(&cluster, news(), &[(1, Some(0)), (2, None)]), Ok(()));
    assert_eq!(check(&cluster, news(), &[(4, None)]), Err(Unread { node: 4 }), "a controller that is no broker");
    assert_eq!(check(&cluster, news(), &[(4, Some(0))]), Err(Unread { node: 4 }));
    cluster.apply(&news());
    assert_eq!(check(&cluster, news(), &[(4, None)]), Ok(()), "such a record stands already");
}

#[test]
fn the_generation_stays_after_the_last_mirror_or_tiered_topic_is_deleted() {
    let mirror = |mirror| Record::MirrorChanged { name: "m".into(), mirror };
    let (id, configs) = (uuid::Uuid::from_u128(7), [("remote.storage.enable".into(), "true".into())].into());
    let tiered = Record::TopicCreated { name: "t".into(), id, assignments: vec![vec![1]], configs };
    let mut cluster = Cluster::of(1);
    for (records, generation) in
        [([mirror(Some(Mirror::default())), mirror(None)], 3), ([tiered, Record::TopicRemoved { id }], 4)]
    {
        records.iter().for_each(|record| cluster.apply(record));
        let bytes = snapshot::encode(cluster.image());
        assert!(bytes.starts_with(format!("{{\"v\":{generation},").as_bytes()), "an earlier release rejects it");
        assert_eq!([of(cluster.image()), of(&snapshot::decode(&bytes).unwrap())], [generation; 2]);
    }
}
