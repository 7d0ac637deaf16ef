//! The metrics of the cluster as a whole: its brokers, its controllers and its partition counts.

use std::time::Duration;

use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_quorum::Quorum;

use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};

/// A voter that has not responded to the active controller for this long is down.
const VOTER_SILENCE: Duration = Duration::from_secs(5);

/// Whether this node reports the values of kafka_exporter that have no leader to report them. That is the unfenced broker
/// with the lowest id, so that scraping the brokers is enough; without one, it is the active controller.
pub(super) fn reports_for_cluster(broker: &Broker, image: &Image) -> bool {
    match image.brokers.iter().find(|(_, state)| !state.fenced) {
        Some((id, _)) => *id == broker.node_id(),
        None => broker.cluster.is_active_controller(),
    }
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, image: &Image) {
    let is_active = broker.cluster.is_active_controller();
    let help = "Whether this node is the active controller";
    scrape.gauge("kafka_controller_kafkacontroller_activecontrollercount", help, is_active);

    // The other nodes report 0, so that sums are right. Without an active controller the counts are unknown.
    let is_known = is_active || broker.cluster.active_controller().is_some_and(|active| active.id != broker.node_id());
    let mut gauge = |name: &str, help: &str, count: &dyn Fn() -> usize| {
        let count = is_known.then(|| if is_active { count() } else { 0 });
        scrape.gauge(&format!("kafka_controller_kafkacontroller_{name}"), help, count);
    };
    let partitions = || image.topics().flat_map(|topic| &topic.partitions);
    let unfenced = image.brokers.values().filter(|state| !state.fenced).count();
    gauge("activebrokercount", "Unfenced brokers", &|| unfenced);
    gauge("fencedbrokercount", "Fenced brokers", &|| image.brokers.len() - unfenced);
    gauge("globaltopiccount", "Topics of the cluster", &|| image.topics().len());
    gauge("globalpartitioncount", "Partitions of the cluster", &|| image.partition_count());
    let offline = || partitions().filter(|it| it.leader == PartitionImage::NO_LEADER).count();
    gauge("offlinepartitionscount", "Partitions without a leader", &offline);
    let imbalanced = || partitions().filter(|it| it.replicas.first() != Some(&it.leader)).count();
    gauge("preferredreplicaimbalancecount", "Partitions whose leader is not the preferred replica", &imbalanced);

    let help = "Unfenced brokers of the cluster, reported by one node";
    scrape.gauge("kafka_brokers", help, reports_for_cluster(broker, image).then_some(unfenced));
    let mut series = scrape.gauges("kafka_broker_info", "The id and address of this broker; always 1");
    let own = image.brokers.get(&broker.node_id());
    if let Some(endpoint) = own.and_then(|own| own.registration.listeners.first()) {
        let address = format!("{}:{}", endpoint.host, endpoint.port);
        series.add(&Labels::new(&[("address", &address), ("id", &broker.node_id())]), 1);
    }
    let help = "Whether the active controller finds the node down: a broker is fenced, or a voter does not respond";
    let nodes = if is_active { node_states(broker, image) } else { Vec::new() };
    scrape.gauge_rows("jackdaw_node_down", help, &nodes, |is_down| *is_down);
}

/// Each broker and each voter, with whether it is down.
fn node_states(broker: &Broker, image: &Image) -> Vec<(Labels, bool)> {
    let brokers = image.brokers.iter();
    let mut nodes: Vec<_> =
        brokers.map(|(id, state)| (Labels::new(&[("node_id", id), ("role", &"broker")]), state.fenced)).collect();
    if let Some(status) = broker.topics.quorum().as_voter().map(Quorum::status) {
        for (id, voter) in status.members.iter().filter(|(_, known)| known.member.voter) {
            let responds = voter.last_error.is_none() && voter.since_contact.is_some_and(|since| since < VOTER_SILENCE);
            let is_down = status.leader != Some(*id) && !responds;
            nodes.push((Labels::new(&[("node_id", id), ("role", &"controller")]), is_down));
        }
    }
    nodes
}
