//! Creates `_schemas` for the first write, or adopts the topic of another registry.

use std::sync::Arc;

use jackdaw_broker_core::config::schemas::{TOPIC, TOPIC_SETTINGS, is_managed};
use jackdaw_broker_core::controller::internal_topics;
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, ResponseError, StrBytes, TopicName,
};

use super::state::LOG_TIMEOUT;
use crate::broker::Broker;
use crate::control_plane::call::call_controller;

const TOPIC_RESOURCE: i8 = 2;
/// The active segment is never compacted, and every node reads it at startup.
const SEGMENT_BYTES: usize = 16 << 20;

/// The registry uses only the first partition, but another writer may have used all.
pub(super) fn check_partitions(topic: &TopicImage) -> Result<(), String> {
    match topic.partitions.len() {
        count @ 2.. if !is_managed(&topic.configs) => {
            Err(format!("it has {count} partitions: save any records that it has, and recreate it with one"))
        }
        _ => Ok(()),
    }
}

/// Fails if the controller has the topic: another node may have created it a moment ago.
pub(super) async fn confirm_missing(broker: &Arc<Broker>) -> Result<(), String> {
    let resource =
        DescribeConfigsResource::default().with_resource_type(TOPIC_RESOURCE).with_resource_name(TOPIC.into());
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = call_controller(broker, &request, LOG_TIMEOUT).await.map_err(|error| error.to_string())?;
    match response.results.first().and_then(|it| ResponseError::try_from_code(it.error_code)) {
        Some(ResponseError::UnknownTopicOrPartition) => Ok(()),
        Some(error) => Err(format!("the controller cannot describe it: {error}")),
        None => Err("this node's metadata does not have it yet".to_owned()),
    }
}

/// The replication factor is that of `__consumer_offsets`, and grows with the cluster in the same way.
pub(super) async fn create(broker: &Arc<Broker>) -> Result<(), String> {
    let required = internal_topics::required_of_schemas(&broker.config());
    let (replicas, min_isr) =
        if broker.is_alone() { (1, 1) } else { (required.replicas, required.min_isr.unwrap_or(1)) };
    let sized = [("min.insync.replicas", min_isr.to_string()), ("segment.bytes", SEGMENT_BYTES.to_string())];
    let configs = TOPIC_SETTINGS.into_iter().map(|(name, value)| (name, value.to_owned())).chain(sized);
    let config = |(name, value): (&'static str, String)| {
        CreatableTopicConfig::default().with_name(name.into()).with_value(Some(value.into()))
    };
    let topic = CreatableTopic::default()
        .with_name(TopicName(TOPIC.into()))
        .with_num_partitions(1)
        .with_replication_factor(replicas as i16)
        .with_configs(configs.map(config).collect());
    let request =
        CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(LOG_TIMEOUT.as_millis() as i32);
    let response = call_controller(broker, &request, LOG_TIMEOUT).await.map_err(|error| error.to_string())?;
    let created = response.topics.into_iter().try_for_each(|it| outcome(it.error_code, it.error_message));
    created.map_err(|reason| format!("it cannot be created with {}={replicas}: {reason}", required.setting))
}

/// Gives the existing topic the settings that protect it.
pub(super) async fn adopt(broker: &Arc<Broker>) -> Result<(), String> {
    let set = |(name, value): (&'static str, &'static str)| {
        AlterableConfig::default().with_name(name.into()).with_value(Some(value.into()))
    };
    let resource = AlterConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(TOPIC.into())
        .with_configs(TOPIC_SETTINGS.map(set).into());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = call_controller(broker, &request, LOG_TIMEOUT).await.map_err(|error| error.to_string())?;
    let altered = response.responses.into_iter().try_for_each(|it| outcome(it.error_code, it.error_message));
    altered.map_err(|reason| format!("its settings cannot be changed: {reason}"))?;
    tracing::info!("the Schema Registry has adopted {TOPIC}: it is compacted, and rejects other writers");
    Ok(())
}

fn outcome(code: i16, message: Option<StrBytes>) -> Result<(), String> {
    match ResponseError::try_from_code(code) {
        None | Some(ResponseError::TopicAlreadyExists) => Ok(()),
        Some(error) => Err(message.map_or_else(|| error.to_string(), |it| it.to_string())),
    }
}
