//! After a power failure, a broker that stays down is the last one in its ISRs, and leads them until the controller fences it.
//! A client that is sent there waits for its whole request timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::registration::suspects::is_counted_on;
use jackdaw_protocol::messages::ApiVersionsRequest;

use crate::broker::Broker;
use crate::peer::Peer;

const TIMEOUT: Duration = Duration::from_secs(4);

/// Waits until each broker that may lead in place of this one has responded, refused the connection, or been fenced.
pub(super) async fn wait_until_fenced(broker: &Broker) {
    let (image, node) = (broker.topics.image(), broker.node_id());
    let mut others = BTreeSet::new();
    for partition in image.topics().flat_map(|topic| &topic.partitions).filter(|it| is_counted_on(it, node)) {
        others.extend(partition.isr.iter().copied().filter(|replica| *replica != node));
    }
    let probe = |other: i32| {
        let (host, port) = broker.channel.broker_address(&image, other)?;
        let peer = Peer::new(host, port, broker.channel.peer_config());
        let call = async move { drop(peer.call(&ApiVersionsRequest::default(), 0, TIMEOUT).await) };
        Some(broker.topics.call_while(move |image| image.is_active(other), call))
    };
    let probes: Vec<_> = others.into_iter().filter_map(probe).collect();
    join_all(probes).await;
}
