//! AlterMirror, 0: creates, alters or deletes a mirror, or changes the state of its topics. The API is specific to Jackdaw.
//!
//! The active controller reads what the decision needs from the source first, so that it never holds the command lock
//! while it waits for another cluster. A promotion is checked by the broker that receives it (`promote`).

mod change;
mod promote;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::{Outcome, Plan, Previous, check_compared, min_isr_warning};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::MirrorState;
use jackdaw_protocol::messages::alter_mirror_response::AlteredMirrorTopic;
use jackdaw_protocol::messages::{AlterMirrorRequest, AlterMirrorResponse, ResponseError, StrBytes, TopicName};
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::shared::group::wire;
use super::shared::response_budget::Room;
use super::{ConnectionInfo, Context, Forwarded, Handler, Reply};
use crate::broker::Broker;
use crate::mirror::discovery::{Found, NO_SETTINGS, inspect};
use crate::mirror::source::SourceError;
use crate::peer::PeerError;
use crate::topics::Caller;
use change::{Action, Change};
use promote::Promote;

/// Shorter than the time for which another broker waits for the response to a forwarded request.
const INSPECTION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a rewind waits for the leaders to compare their logs with the source's, and how often it checks.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(10);
const COMPARISON_POLL: Duration = Duration::from_millis(50);

impl Handler for AlterMirrorRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterMirrorResponse> {
        let allowed = ctx.check_cluster(Operation::Alter);
        match allowed.and_then(|()| Change::parse(&self).map_err(|error| errors::mirror(&error))) {
            Ok(_) if needs_check(&self) => match Promote::new(&self, ctx) {
                Ok(promote) => {
                    Reply::later(
                        async move { promote.run().await.unwrap_or_else(rejected).with_has_applied_tags(true) },
                    )
                }
                Err(failure) => Reply::Now(rejected(failure)),
            },
            Ok(change) => {
                let (broker, connection, api_key) = (ctx.broker.clone(), ctx.connection.clone(), ctx.api_key);
                Reply::later(async move { apply(&broker, &connection, api_key, change).await.unwrap_or_else(rejected) })
            }
            Err(failure) => Reply::Now(rejected(failure)),
        }
    }
}

impl Forwarded for AlterMirrorRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> AlterMirrorResponse {
        rejected(Failure::with(error, message.to_owned()))
    }

    fn is_local(&self, _ctx: &Context<'_>) -> bool {
        needs_check(self)
    }
}

/// A client that sets `is_checked` itself gains nothing: `failover` needs the same permission.
fn needs_check(request: &AlterMirrorRequest) -> bool {
    request.action.as_str() == "promote" && !request.is_checked
}

async fn apply(
    broker: &Arc<Broker>,
    connection: &Arc<ConnectionInfo>,
    api_key: i16,
    change: Change,
) -> Result<AlterMirrorResponse, Failure> {
    if change.action == Action::Rewind {
        await_comparison(broker, &change).await;
    }
    let image = broker.topics.store().active_catalog().map_err(|error| errors::change(&error))?.image().clone();
    let found = match change.mirror_to_inspect(&image).map_err(|error| errors::mirror(&error))? {
        Some(mirror) => {
            if broker.authorizer.is_none() {
                change.check_lent_credentials(&image, &mirror).map_err(|error| errors::mirror(&error))?;
            }
            let inspected = tokio::time::timeout(INSPECTION_TIMEOUT, inspect(broker, &change.name, &mirror)).await;
            let late =
                |_| SourceError::Unavailable(format!("the source did not respond within {INSPECTION_TIMEOUT:?}"));
            Some(inspected.map_err(late).flatten().map_err(|error| source_failure(&error))?)
        }
        None => None,
    };
    let (cluster_id, source) = match &found {
        Some(found) => (found.metadata.cluster_id.as_str(), found.topics.as_slice()),
        None => (image.mirrors.get(&change.name).map_or("", |mirror| mirror.source_cluster_id.as_str()), &[][..]),
    };
    let permit = broker.topics.store().permits(Caller::Admin).acquire().await;
    let mut changed = None;
    let decided = broker.blocking(|| {
        broker.topics.change_mirror(change.validate_only, |catalog, surroundings| {
            let plan = change.decide(catalog, surroundings, cluster_id, source)?;
            changed = found.as_ref().map(|_| plan.applied_to(catalog));
            Ok(plan)
        })
    });
    drop(permit);
    let plan = decided.map_err(|error| errors::change(&error))?.map_err(|error| errors::mirror(&error))?;
    if !change.validate_only && !plan.commands.is_empty() {
        let topics = if change.topics.is_empty() { "all topics".to_owned() } else { change.topics.join(",") };
        let ctx = Context { broker, connection, client_id: None, api_key, api_version: 0 };
        ctx.tell_set(change.verb, &topics, &format!("mirror {}", change.name));
    }
    let mut response = response(&change, &plan).with_source_cluster_id(wire(cluster_id));
    // The tagged fields of a promotion are for the broker that checks it.
    response.has_applied_tags = change.action != Action::Promote;
    if let Some((found, changed)) = found.as_ref().zip(changed).filter(|_| change.skips_topics()) {
        add_findings(changed.image(), &mut response, found);
    }
    Ok(response)
}

/// Waits until all partitions of a rewind are compared. After a timeout, the decision's own check names the partition.
async fn await_comparison(broker: &Broker, change: &Change) {
    let compared = async {
        while check_compared(&broker.topics.image(), &change.name, &change.topics).is_err() {
            tokio::time::sleep(COMPARISON_POLL).await;
        }
    };
    let _ = tokio::time::timeout(COMPARISON_TIMEOUT, compared).await;
}

/// Adds the topics that the source does not let the mirror read, and the warnings. `image` has the change.
fn add_findings(image: &Image, response: &mut AlterMirrorResponse, found: &Found) {
    response.error_message = found.warning.as_deref().map(wire);
    let at_source: HashMap<_, _> =
        found.topics.iter().filter_map(|it| Some((it.name.as_str(), it.configs.as_ref()?))).collect();
    for topic in response.topics.iter_mut().filter(|topic| topic.error_code == 0) {
        if found.without_settings.contains(topic.name.as_str()) {
            topic.error_message = Some(StrBytes::from_static_str(NO_SETTINGS));
        } else if let Some(source) = at_source.get(topic.name.as_str()) {
            let overrides = image.topic(&topic.name).map(|local| local.configs.clone()).unwrap_or_default();
            topic.error_message = min_isr_warning(image, &overrides, source).as_deref().map(wire);
        }
    }
    for (name, reason) in &found.skipped {
        let partitions = found.metadata.topic(name).map_or(0, |topic| topic.partitions.len());
        let topic = AlteredMirrorTopic::default()
            .with_name(TopicName(wire(name)))
            .with_partitions(i32::try_from(partitions).unwrap_or(i32::MAX))
            .with_error_code(ResponseError::InvalidRequest.code())
            .with_error_message(Some(wire(reason)));
        response.topics.push(topic);
    }
}

/// None of these codes is retriable: the operator has to check the source.
fn source_failure(error: &SourceError) -> Failure {
    let code = match error {
        SourceError::Settings(_) | SourceError::Unsupported { .. } => ResponseError::InvalidConfig,
        SourceError::OtherCluster { .. } => ResponseError::InconsistentClusterId,
        _ => ResponseError::BrokerNotAvailable,
    };
    // A listener that expects TLS or SASL closes the connection, or responds with a TLS alert.
    let hint = match error {
        SourceError::Peer(PeerError::Closed { .. } | PeerError::Malformed { .. }) => {
            "; check that security.protocol in the client properties (--from-config) matches that listener"
        }
        _ => "",
    };
    Failure::with(code, format!("cannot use the source: {error}{hint}"))
}

fn response(change: &Change, plan: &Plan) -> AlterMirrorResponse {
    let response = match plan.first_error().filter(|_| !change.skips_topics()) {
        Some((topic, error)) => {
            let shown: String = topic.chars().take(249).collect();
            let message = format!("nothing was changed, because of topic {shown:?}: {error}");
            rejected(Failure::with(errors::mirror_topic(error).error, message))
        }
        None => AlterMirrorResponse::default(),
    };
    let mut room = Room::for_messages();
    response.with_topics(plan.outcomes.iter().map(|outcome| topic(outcome, &mut room)).collect())
}

fn topic(outcome: &Outcome, room: &mut Room) -> AlteredMirrorTopic {
    let (previous, unchanged) = match outcome.previous {
        Previous::Missing => ("", None),
        Previous::Local => ("local", None),
        Previous::Mirrored(state) => (state.name(), Some(state)),
    };
    let state = outcome.result.as_ref().map_or(unchanged, |state| *state);
    let failure = outcome.result.as_ref().err().map(errors::mirror_topic);
    AlteredMirrorTopic::default()
        .with_name(TopicName(wire(&outcome.topic)))
        .with_partitions(i32::try_from(outcome.partitions).unwrap_or(i32::MAX))
        .with_error_code(failure.as_ref().map_or(0, |failure| failure.error.code()))
        .with_error_message(failure.and_then(|failure| room.message(&failure)))
        .with_previous_state(StrBytes::from_static_str(previous))
        .with_state(StrBytes::from_static_str(state.map_or("", MirrorState::name)))
}

fn rejected(failure: Failure) -> AlterMirrorResponse {
    let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
    AlterMirrorResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}
