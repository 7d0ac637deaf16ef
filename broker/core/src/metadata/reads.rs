//! What nodes can read of the metadata. A kind of record that came with a later release is written only when every node can read
//! it: one that cannot would follow no further.

use std::collections::BTreeMap;

use super::image::Image;
use super::record::Record;

/// The generation of records that this release reads: 1 has access rules and subscriptions to client metrics.
pub const READS: u16 = 1;

/// A node could not read the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "node {node} cannot read this change of the metadata, or has not said that it can: start it again with the release of the active \
     controller, or unregister it, then try again"
)]
pub struct Unread {
    /// Its id.
    pub node: i32,
}

/// The generation that a record came with.
fn generation(record: &Record) -> u16 {
    match record {
        Record::AccessChanged { .. } | Record::ClientMetricsChanged { .. } => 1,
        _ => 0,
    }
}

/// What a node must be able to read to know all of this.
pub fn of(image: &Image) -> u16 {
    u16::from(!image.access.is_empty() || !image.client_metrics.is_empty())
}

/// Whether all nodes can read the records. Brokers have said it when they registered, `voters` when they answered node `own`,
/// which decides.
pub fn check(
    image: &Image,
    records: &[Record],
    own: i32,
    voters: impl FnOnce() -> BTreeMap<i32, Option<u16>>,
) -> Result<(), Unread> {
    let needed = records.iter().map(generation).max().unwrap_or_default();
    if needed == 0 || needed <= of(image) {
        return Ok(());
    }
    let mut nodes = voters();
    for (id, known) in image.brokers.iter() {
        let reads = nodes.entry(*id).or_default();
        *reads = (*reads).max(Some(known.registration.reads));
    }
    match nodes.into_iter().find(|(node, reads)| *node != own && reads.is_none_or(|reads| reads < needed)) {
        Some((node, _)) => Err(Unread { node }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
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
}
