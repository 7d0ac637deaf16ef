//! Promotes mirror topics, on the broker that received the request: a controller cannot always call the brokers.
//!
//! The controller first validates the request. This broker then checks that nothing is left to copy, has the controller
//! stop the topics, and checks that the source has not moved meanwhile. The controller sees both requests as the client's.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use jackdaw_broker_core::controller::mirrors::{Event, Report};
use jackdaw_protocol::messages::alter_mirror_response::AlteredMirrorTopic;
use jackdaw_protocol::messages::{
    AlterMirrorRequest, AlterMirrorResponse, Encodable, EnvelopeRequest, ResponseError, TopicName,
};

use crate::api::Context;
use crate::api::errors::Failure;
use crate::api::shared::forward::{envelope, read_answer};
use crate::api::shared::group::wire;
use crate::api::shared::response_budget::Room;
use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::mirror::promotion::{Checked, Conditions, NotReady, Promotion};
use crate::mirror::report_request;

/// For the check before the promotion, and again for the one after it.
const CHECK_TIMEOUT: Duration = Duration::from_secs(12);
const RECHECK_BACKOFF: Duration = Duration::from_millis(200);
/// Retriable: the client may wait for the mirror to catch up.
const NOT_READY: ResponseError = ResponseError::OffsetNotAvailable;
const SOURCE_MOVED: ResponseError = ResponseError::InvalidRequest;

/// A promotion that a client has requested.
pub(super) struct Promote {
    broker: Arc<Broker>,
    promotion: Promotion,
    version: i16,
    validation: EnvelopeRequest,
    /// None for a dry run.
    change: Option<EnvelopeRequest>,
}

impl Promote {
    pub(super) fn new(request: &AlterMirrorRequest, ctx: &Context<'_>) -> Result<Promote, Failure> {
        if !ctx.broker.cluster.roles().broker {
            let message = "only a broker can check a promotion: send it to a broker instead of a controller";
            return Err(Failure::with(ResponseError::InvalidRequest, message));
        }
        let selected: BTreeSet<&str> = request.topics.iter().map(|topic| topic.as_str()).collect();
        let promotion = Promotion::new(ctx.broker.topics.image(), &request.name, &selected, Conditions::of(request));
        let checked = request.clone().with_is_checked(true);
        let checked = checked.with_checked_partitions(promotion.partitions().try_into().unwrap_or(i32::MAX));
        let wrap = |validate_only| as_client(&checked.clone().with_validate_only(validate_only), ctx);
        let (validation, change) = (wrap(true)?, (!request.validate_only).then(|| wrap(false)).transpose()?);
        Ok(Promote { broker: ctx.broker.clone(), promotion, version: ctx.api_version, validation, change })
    }

    pub(super) async fn run(self) -> Result<AlterMirrorResponse, Failure> {
        let Promote { broker, promotion, version, validation, change } = self;
        let effect = forward(&broker, &validation, version).await?;
        if effect.error_code != 0 {
            return Ok(effect);
        }
        let timed_out =
            || NotReady::Unknown(format!("the source or a broker did not respond within {CHECK_TIMEOUT:?}"));
        let check = async {
            let mut checked = promotion.check(&broker).await?;
            if let Some(checked) = checked.as_mut().filter(|_| change.is_some()) {
                checked.delay_writes(&broker).await?;
            }
            Ok(checked)
        };
        let checked = tokio::time::timeout(CHECK_TIMEOUT, check).await;
        let checked = match checked.unwrap_or_else(|_| Err(timed_out())) {
            Ok(checked) => checked,
            Err(NotReady::Unknown(reason)) => return Err(Failure::with(NOT_READY, reason)),
            Err(NotReady::Denied(reason)) => return Err(Failure::with(ResponseError::InvalidConfig, reason)),
            Err(NotReady::Topics(reasons)) => {
                let mut response = with_errors(effect, NOT_READY, "nothing was changed, because of topic", reasons);
                response.topics.iter_mut().for_each(|topic| topic.state = topic.previous_state.clone());
                return Ok(response);
            }
        };
        let Some(change) = change else { return Ok(with_warnings(effect, checked.as_ref())) };
        let response = with_warnings(forward(&broker, &change, version).await?, checked.as_ref());
        match checked.filter(|_| response.error_code == 0) {
            Some(checked) => Ok(recheck(&broker, &checked, response).await),
            None => Ok(response),
        }
    }
}

/// The request as the client's, for the controller.
fn as_client(request: &AlterMirrorRequest, ctx: &Context<'_>) -> Result<EnvelopeRequest, Failure> {
    let mut body = BytesMut::new();
    let encoded = request.encode(&mut body, ctx.api_version);
    encoded.map_err(|error| Failure::with(ResponseError::InvalidRequest, error.to_string()))?;
    Ok(envelope::<AlterMirrorRequest>(ctx, &body.freeze()))
}

async fn forward(
    broker: &Arc<Broker>,
    request: &EnvelopeRequest,
    version: i16,
) -> Result<AlterMirrorResponse, Failure> {
    let response = call_controller(broker, request, Duration::from_millis(broker.config().request_timeout_ms)).await;
    let response = response.map_err(|error| Failure::with(ResponseError::RequestTimedOut, error.to_string()))?;
    let error = ResponseError::try_from_code(response.error_code);
    let error = || error.unwrap_or_else(|| crate::errors::unexpected(&"the controller's response is unreadable"));
    let decoded = response.response_data.and_then(|data| read_answer::<AlterMirrorRequest>(version, &data));
    decoded.ok_or_else(|| Failure::with(error(), "the controller did not accept the request"))
}

/// Adds to the response of a promotion, and stores with its topics, that the source has moved or may have.
async fn recheck(broker: &Arc<Broker>, checked: &Checked, response: AlterMirrorResponse) -> AlterMirrorResponse {
    // Without these, the controller compares with the ends that it reads first.
    if let Err(error) = report_request::send(broker, &checked.source_ends()).await {
        tracing::warn!(error, "cannot store where the source ended at a promotion");
    }
    let mut last_error = "it did not respond".to_owned();
    let retrying = async {
        loop {
            match checked.moved().await {
                Ok(moved) => return moved,
                Err(error) => last_error = error.to_string(),
            }
            tokio::time::sleep(RECHECK_BACKOFF).await;
        }
    };
    let moved = tokio::time::timeout(CHECK_TIMEOUT, retrying).await;
    let Ok(reasons) = moved else {
        let message = format!(
            "the topics are promoted, but the source could not be read again to confirm that it received nothing \
             meanwhile: {last_error}"
        );
        return response.with_error_code(SOURCE_MOVED.code()).with_error_message(Some(wire(&message)));
    };
    if reasons.is_empty() {
        return response;
    }
    let (mut reports, image) = (Vec::new(), broker.topics.image());
    for (name, reason) in reasons.clone() {
        let Some(topic) = image.topic(&name) else { continue };
        reports.push(Report { topic: topic.id, partition: 0, leader_epoch: -1, event: Event::SourceMoved { reason } });
    }
    if let Err(error) = report_request::send(broker, &reports).await {
        tracing::warn!(error, topics = ?reasons, "cannot store that the source moved during a promotion");
    }
    with_errors(response, SOURCE_MOVED, "the topics are promoted, but check topic", reasons)
}

/// A warning is a message without an error code.
fn with_warnings(mut response: AlterMirrorResponse, checked: Option<&Checked>) -> AlterMirrorResponse {
    for topic in response.topics.iter_mut().filter(|topic| topic.error_code == 0) {
        if let Some(warnings) = checked.and_then(|checked| checked.warnings.get(topic.name.as_str())) {
            topic.error_message = Some(wire(&warnings.join("; ")));
        }
    }
    response
}

/// Sets `error` on the topics of `reasons`, and on the response with the first of them.
fn with_errors(
    mut response: AlterMirrorResponse,
    error: ResponseError,
    prefix: &str,
    mut reasons: BTreeMap<String, String>,
) -> AlterMirrorResponse {
    response.error_code = error.code();
    response.error_message =
        reasons.first_key_value().map(|(topic, reason)| wire(&format!("{prefix} {topic:?}: {reason}")));
    let mut room = Room::for_messages();
    let mut failed = |topic: &mut AlteredMirrorTopic, reason: String| {
        (topic.error_code, topic.error_message) = (error.code(), room.message(&Failure::with(error, reason)));
    };
    for topic in &mut response.topics {
        if let Some(reason) = reasons.remove(topic.name.as_str()) {
            failed(topic, reason);
        }
    }
    for (name, reason) in reasons {
        let mut topic = AlteredMirrorTopic::default().with_name(TopicName(wire(&name)));
        failed(&mut topic, reason);
        response.topics.push(topic);
    }
    response
}
