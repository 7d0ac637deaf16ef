//! The balancer's status, its pause, and the topic settings that plans respect.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_balancer::plan::{self, Mobility, Move, Part};
use jackdaw_balancer::status::{LISTED_MOVES, MoveStatus, Status};
use jackdaw_balancer::{LEADER_RACKS, PAUSED, PINNED};
use jackdaw_client::configs::RESOURCE_BROKER;
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::{BrokerId, ListPartitionReassignmentsRequest};

use crate::health::examples;
use crate::status::MIN_ISR;
use crate::survey::{Survey, Unknown};
use crate::{members, settings};

const TIMEOUT_MS: i32 = 30_000;

/// `None` with Apache Kafka, and with a controller of an earlier release.
pub async fn status(client: &Client) -> Result<Option<Status>, ClientError> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(Some(Vec::new()))
        .with_field(fields::WANTS_BALANCER, ());
    let controller = client.controller().await?;
    let response = controller.send(&request).await?;
    ClientError::check("the balancer", response.error_code, response.error_message.as_deref())?;
    let status = response.field(fields::BALANCER).map(|json| json.parse());
    status.transpose().map_err(|_| controller.missing_result::<ListPartitionReassignmentsRequest>())
}

/// Like [`status`], but with the reassignments that are in progress now, which the balancer notices only in its next round.
/// Until then, a move has no size and no reason.
pub async fn status_with_current_moves(client: &Client) -> Result<Option<Status>, ClientError> {
    let Some(mut status) = status(client).await? else { return Ok(None) };
    let ongoing = members::reassignments(client).await?;
    let key = |it: &MoveStatus| (it.topic.clone(), it.partition);
    let mut known = BTreeMap::from_iter(std::mem::take(&mut status.moving).into_iter().map(|it| (key(&it), it)));
    status.moving_count = members::named(&ongoing).count();
    let all = ongoing.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (&topic.name, it)));
    for (topic, it) in all.take(LISTED_MOVES) {
        let without = |ids: &[BrokerId]| it.replicas.iter().filter(|id| !ids.contains(id)).map(|id| id.0).collect();
        let (topic, partition) = (topic.to_string(), it.partition_index);
        let known = known.remove(&(topic.clone(), partition)).unwrap_or_default();
        let (from, to) = (without(&it.adding_replicas), without(&it.removing_replicas));
        status.moving.push(MoveStatus { topic, partition, from, to, ..known });
    }
    Ok(Some(status))
}

/// The number of a broker's replicas, including those of topics that the principal may not describe. `None` as for [`status`].
pub async fn replica_count(client: &Client, broker: i32) -> Result<Option<usize>, ClientError> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(Some(Vec::new()))
        .with_field(fields::WANTS_REPLICA_COUNT, broker);
    let response = client.controller().await?.send(&request).await?;
    ClientError::check(format!("broker {broker}"), response.error_code, response.error_message.as_deref())?;
    Ok(response.field(fields::REPLICA_COUNT).and_then(|count| count.try_into().ok()))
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

/// What a user should know before these moves start. The balancer itself avoids all of these cases.
pub async fn move_warnings(client: &Client, topics: &BTreeMap<String, Topic>, moves: &[Move]) -> Vec<String> {
    let (survey, names) = (Survey::patient(client), BTreeSet::from_iter(moves.iter().map(|it| &*it.topic)));
    let configs = settings::of_topics(&survey, &Vec::from_iter(names), &[PINNED, MIN_ISR]).await;
    let config = |it: &Move, name| configs.get(&*it.topic)?.0.get(name);
    let leader = |it: &Move| Some(topics.get(&*it.topic)?.partitions.get(&it.index)?.leader);
    let warning = |applies: &dyn Fn(&Move) -> bool, text: &str| {
        let names =
            Vec::from_iter(moves.iter().filter(|it| applies(it)).map(|it| format!("{}-{}", it.topic, it.index)));
        (!names.is_empty()).then(|| format!("{text}: {}", examples(&names)))
    };
    let warnings = [
        warning(
            &|it| config(it, MIN_ISR).and_then(|min| min.parse().ok()) > Some(it.from.len()),
            "partitions with fewer replicas than min.insync.replicas reject acks=all during their unthrottled copy",
        ),
        warning(
            &|it| leader(it) < Some(0),
            "partitions without a leader move only when they have one again; if their replicas are lost for good, run \
             `jackdaw topic elect TOPIC --partition N --unclean --replica NODE` for a new replica, which starts empty",
        ),
        warning(&|it| config(it, PINNED).is_some_and(|it| it == "true"), "pinned partitions move too"),
    ];
    let unknown = survey.take_unknown().into_iter().map(|it| format!("cannot check {}: {}", it.what, it.reason));
    warnings.into_iter().flatten().chain(unknown).collect()
}
