//! The balancer's status, its pause, and the topic settings that plans respect.

use std::collections::BTreeMap;

use jackdaw_balancer::plan::{self, Mobility, Part};
use jackdaw_balancer::status::Status;
use jackdaw_balancer::{LEADER_RACKS, PAUSED, PINNED};
use jackdaw_client::configs::RESOURCE_BROKER;
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::extensions::BALANCER_TAG;
use jackdaw_protocol::messages::ListPartitionReassignmentsRequest;

use crate::settings;
use crate::survey::{Survey, Unknown};

const TIMEOUT_MS: i32 = 30_000;

/// `None` with Apache Kafka, and with a controller of an earlier release.
pub async fn status(client: &Client) -> Result<Option<Status>, ClientError> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_field(BALANCER_TAG, Default::default());
    let controller = client.controller().await?;
    let response = controller.send(&request).await?;
    ClientError::check("the balancer", response.error_code, response.error_message.as_deref())?;
    let status = response.unknown_tagged_fields.get(&BALANCER_TAG).map(|json| serde_json::from_slice(json));
    status.transpose().map_err(|_| controller.missing_result::<ListPartitionReassignmentsRequest>())
}

/// Pauses or resumes the balancer. Moves in progress continue.
pub async fn set_paused(client: &Client, is_paused: bool) -> Result<(), ClientError> {
    client.alter_configs((RESOURCE_BROKER, ""), &[(PAUSED.to_owned(), is_paused.to_string())], &[], false).await
}

/// Adds the pins and the preferred racks of their topics to `parts`. Returns what could not be read.
pub async fn apply_topic_settings(
    client: &Client,
    topics: &BTreeMap<String, Topic>,
    parts: &mut [Part],
) -> Vec<Unknown> {
    let (survey, names) = (Survey::patient(client), Vec::from_iter(topics.keys().map(String::as_str)));
    let configs = settings::of_topics(&survey, &names, &[PINNED, LEADER_RACKS]).await;
    for part in parts {
        let value = |name| configs.get(&*part.topic).and_then(|values| values.0.get(name)).map_or("", |it| it);
        part.leader_racks = plan::leader_racks(value(LEADER_RACKS));
        if value(PINNED) == "true" {
            part.mobility = Mobility::Fixed;
        }
    }
    survey.take_unknown()
}
