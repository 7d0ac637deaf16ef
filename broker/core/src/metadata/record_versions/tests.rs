#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::record::Registration;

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
