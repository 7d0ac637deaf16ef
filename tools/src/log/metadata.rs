//! Reads the metadata of a stopped broker for `log export`, without changing a file.

use std::path::Path;
use std::sync::Arc;

use jackdaw_broker_core::metadata::machine::MetadataMachine;
use jackdaw_log_tools::export::{Metadata, TopicMetadata};
use jackdaw_quorum::Recovery;

/// The metadata in a `quorum` directory.
pub(super) fn read(quorum: &Path) -> Result<Metadata, String> {
    let mut machine = MetadataMachine::new(Arc::default());
    let node = Recovery::open(quorum, &mut machine).map_err(|error| error.to_string())?.survivor().node;
    let catalog = machine.catalog();
    let image = catalog.image();
    let topics = image.topics().map(|topic| {
        let replicas = topic.partitions.iter().map(|partition| partition.replicas.to_vec()).collect();
        let known = TopicMetadata { id: topic.id, replicas, configs: topic.configs.clone() };
        (topic.name.to_string(), known)
    });
    let mut broker_settings = (*image.cluster_configs).clone();
    let node = i32::try_from(node).ok();
    let own = node.and_then(|node| image.broker_configs.get(&node));
    broker_settings.extend(own.cloned().unwrap_or_default());
    Ok(Metadata { nodes: node.into_iter().collect(), topics: topics.collect(), broker_settings })
}
