//! Automatic topic creation on brokers that are not the active controller: they send the request to the controller.
//!
//! Creation is asynchronous. As in Kafka, the response reports that the topic does not exist yet, and the client
//! retries.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use jackdaw_protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, Decodable, EnvelopeRequest, Request, ResponseError, StrBytes, TopicName,
};

use super::call::call_controller;
use crate::broker::Broker;
use crate::coordinator;
use crate::errors::reason;
use crate::spawn;

/// Topics that are asked for at the same time.
const IN_FLIGHT: usize = 10_000;

/// How long the reason for a failed creation is kept.
const FAILURE_RETENTION: Duration = Duration::from_secs(60);

/// The version of CreateTopics in an Envelope. From version 6 on, the controller rejects the topics beyond a quota.
pub(crate) const ENVELOPED_VERSION: i16 = 7;

/// Says in the log why a topic that a client mentioned is not made, once for each topic and reason in a row.
pub(crate) fn tell_not_made(broker: &Broker, topic: &str, why: &dyn std::fmt::Display) {
    let what = format!("{topic}: {why}");
    let mut told = broker.creations.told.lock();
    if *told != what {
        tracing::warn!(topic, error = %why, "cannot auto-create a topic");
        *told = what;
    }
}

/// Leaves it to the active controller to make topics, unless this node is it; whether it did.
pub(crate) fn leave_to_controller(broker: &Arc<Broker>, topics: impl IntoIterator<Item = String>) -> bool {
    let is_elsewhere = !broker.channel.is_active();
    if is_elsewhere {
        request_topics(broker, topics, |name| with_defaults(broker, name), |_| None);
    }
    is_elsewhere
}

/// Whether the topic of a coordinator is there, or can be made here; if not, the controller has been asked for it.
///
/// # Errors
/// Says that it is being made.
pub(crate) fn check_coordinators_topic(broker: &Arc<Broker>, name: &str) -> Result<(), String> {
    if broker.topics.topic(name).is_some() || !leave_to_controller(broker, [name.to_owned()]) {
        return Ok(());
    }
    Err(format!("{name} is being created"))
}

/// Requests the creation of topics from the active controller, except for those whose creation is already in flight.
/// `define` returns the settings of each topic. If `wrap` returns an Envelope, that is sent instead, and the controller
/// charges the client that it names.
pub(crate) fn request_topics(
    broker: &Arc<Broker>,
    topics: impl IntoIterator<Item = String>,
    define: impl Fn(&str) -> CreatableTopic,
    wrap: impl FnOnce(&CreateTopicsRequest) -> Option<EnvelopeRequest>,
) {
    let mut asked = broker.creations.asked.lock();
    let mut new = Vec::new();
    for topic in topics {
        if asked.len() < IN_FLIGHT && asked.insert(topic.clone()) {
            new.push(topic);
        }
    }
    drop(asked);
    if new.is_empty() {
        return;
    }
    let within = Duration::from_millis(broker.config().request_timeout_ms);
    let request = CreateTopicsRequest::default()
        .with_topics(new.iter().map(|topic| define(topic)).collect())
        .with_timeout_ms(i32::try_from(within.as_millis()).unwrap_or(i32::MAX));
    let (broker, envelope) = (broker.clone(), wrap(&request));
    spawn::task(async move {
        let response = match envelope {
            Some(envelope) => forward(&broker, &envelope, within).await,
            None => call_controller(&broker, &request, within).await.map_err(|error| error.to_string()),
        };
        note_failures(&broker, &new, response);
        let mut asked = broker.creations.asked.lock();
        for topic in &new {
            asked.remove(topic);
        }
    });
}

async fn forward(
    broker: &Arc<Broker>,
    envelope: &EnvelopeRequest,
    within: Duration,
) -> Result<CreateTopicsResponse, String> {
    let response = call_controller(broker, envelope, within).await.map_err(|error| error.to_string())?;
    let error_code = response.error_code;
    let mut data = response.response_data.filter(|_| error_code == 0).ok_or_else(|| reason(error_code, None))?;
    guard::check_response(CreateTopicsRequest::KEY, ENVELOPED_VERSION, &data).map_err(|error| error.to_string())?;
    CreateTopicsResponse::decode(&mut data, ENVELOPED_VERSION).map_err(|error| error.to_string())
}

/// Logs the topics that were not created, and keeps the reasons for [`last_failure`].
fn note_failures(broker: &Broker, requested: &[String], response: Result<CreateTopicsResponse, String>) {
    let mut failures = Vec::new();
    match response {
        Ok(response) => {
            for topic in response.topics {
                let is_fine = matches!(
                    ResponseError::try_from_code(topic.error_code),
                    None | Some(ResponseError::TopicAlreadyExists | ResponseError::ThrottlingQuotaExceeded)
                );
                if !is_fine {
                    let reason = reason(topic.error_code, topic.error_message.map(|message| message.to_string()));
                    tracing::warn!(topic = %topic.name.as_str(), reason, "the controller rejected the auto-creation of a topic");
                    failures.push((topic.name.to_string(), format!("{reason:.500}")));
                }
            }
        }
        Err(error) => {
            tracing::warn!(%error, "cannot auto-create topics");
            failures.extend(requested.iter().map(|topic| (topic.clone(), format!("{error:.500}"))));
        }
    }
    let (now, mut failed) = (broker.clock.monotonic(), broker.creations.failed.lock());
    failed.retain(|_, (at, _)| now.saturating_sub(*at) < FAILURE_RETENTION);
    for topic in requested {
        failed.remove(topic);
    }
    let capacity = IN_FLIGHT.saturating_sub(failed.len());
    failed.extend(failures.into_iter().take(capacity).map(|(topic, reason)| (topic, (now, reason))));
}

/// How long ago and why the last attempt to create `topic` failed, if it did recently.
pub(crate) fn last_failure(broker: &Broker, topic: &str) -> Option<(Duration, String)> {
    let (at, reason) = broker.creations.failed.lock().get(topic)?.clone();
    Some((broker.clock.monotonic().saturating_sub(at), reason)).filter(|(age, _)| *age < FAILURE_RETENTION)
}

/// A topic with this broker's default settings, or an internal topic with the settings that its coordinator needs.
pub(crate) fn with_defaults(broker: &Broker, name: &str) -> CreatableTopic {
    let config = broker.config();
    // With -1, the controller's default applies.
    let command = coordinator::coordinators_topic(&config, name, false).unwrap_or_else(|| CreateTopic {
        partitions: if config.is_num_partitions_set { config.num_partitions } else { -1 },
        replication_factor: if config.is_default_replication_factor_set {
            config.default_replication_factor
        } else {
            -1
        },
        ..CreateTopic::with_defaults(name)
    });
    let text = StrBytes::from_string;
    let configs = command.configs.into_iter();
    CreatableTopic::default()
        .with_name(TopicName(text(command.name)))
        .with_num_partitions(command.partitions)
        .with_replication_factor(command.replication_factor)
        .with_configs(
            configs
                .map(|(key, value)| CreatableTopicConfig::default().with_name(text(key)).with_value(value.map(text)))
                .collect(),
        )
}
