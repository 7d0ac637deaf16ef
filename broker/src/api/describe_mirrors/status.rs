//! The part of DescribeMirrors that the poller and the offset copier report.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_protocol::messages::describe_mirrors_response::{
    ActiveGroup, DescribedMirror, DescribedMirrorTopic, SkippedResource,
};
use jackdaw_protocol::messages::{DescribeMirrorsRequest, Request, StrBytes};
use jackdaw_security::acl::{Operation, ResourceType};

use crate::api::Context;
use crate::api::shared::group::wire;
use crate::broker::Broker;
use crate::cluster::channel::Active;
use crate::mirror::discovery::NO_SETTINGS;
use crate::mirror::forwarding;
use crate::mirror::source::topic_name;
use crate::mirror::status::MirrorStatus;

const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(2);

/// What a request has waited for, in addition to this node's own status.
#[derive(Default)]
pub(super) struct Gathered {
    /// The result of the copy of offsets that the request asked for.
    copied: Option<Result<(), String>>,
    /// The mirrors as the active controller describes them, if clients cannot reach it.
    of_controller: HashMap<String, DescribedMirror>,
}

impl Gathered {
    pub(super) async fn for_request(broker: &Broker, request: &DescribeMirrorsRequest) -> Gathered {
        if !request.delay_writes_of.is_empty() {
            forwarding::delay(broker, request.delay_writes_of.iter().map(|topic| topic.as_str())).await;
            return Gathered::default();
        }
        if request.copy_offsets_of.is_empty() {
            return Gathered { copied: None, of_controller: relay(broker, request).await.unwrap_or_default() };
        }
        let topics = request.copy_offsets_of.iter().map(|topic| Arc::from(topic.as_str())).collect();
        let left_groups = request.left_groups.iter().map(ToString::to_string).collect();
        let copied = match request.names.as_slice() {
            [name] => broker.mirror_status.copy_offsets(name, topics, left_groups).await,
            _ => Err("a request for a copy of offsets must name one mirror".to_owned()),
        };
        Gathered { copied: Some(copied), ..Gathered::default() }
    }

    pub(super) fn status(&self, broker: &Broker, mirror: &str) -> MirrorStatus {
        let mut status = broker.mirror_status.of(mirror);
        if let Some(copied) = &self.copied {
            status.offsets_error = copied.clone().err();
        }
        if let Some(described) = self.of_controller.get(mirror) {
            let skipped = described.skipped_topics.iter();
            let warned = described.topics.iter().filter(|topic| topic.cause.is_none() && topic.reason.is_some());
            status.poll_error = described.poll_error.as_ref().map(ToString::to_string);
            status.skipped_topics = skipped.map(|topic| (topic.name.to_string(), topic.reason.to_string())).collect();
            status.without_settings = warned.map(|topic| topic.name.as_str().to_owned()).collect();
        }
        status
    }
}

/// Clients send their requests to brokers, so the first active broker reports for a controller that is no broker.
async fn relay(broker: &Broker, request: &DescribeMirrorsRequest) -> Option<HashMap<String, DescribedMirror>> {
    let (Active::At(controller), image) = (broker.channel.active(), broker.topics.image()) else { return None };
    let first = image.brokers.keys().copied().filter(|id| image.is_active(*id)).min();
    if image.mirrors.is_empty() || image.is_active(controller.id) || first != Some(broker.node_id()) {
        return None;
    }
    let peer = broker.channel.controller_for(DescribeMirrorsRequest::KEY, &controller);
    let mirrors = peer.call(request, 0, CONTROLLER_TIMEOUT).await.ok()?.mirrors;
    Some(mirrors.into_iter().map(|mirror| (mirror.name.to_string(), mirror)).collect())
}

/// Gives the topics without settings a reason, unless they have a problem.
pub(super) fn add_warnings(topics: &mut [DescribedMirrorTopic], status: &MirrorStatus) {
    for topic in topics.iter_mut().filter(|topic| status.without_settings.contains(topic.name.as_str())) {
        topic.reason.get_or_insert(StrBytes::from_static_str(NO_SETTINGS));
    }
}

/// Adds the status, with the topics and groups that the principal may describe.
pub(super) fn with_status(mirror: DescribedMirror, status: &MirrorStatus, ctx: &Context<'_>) -> DescribedMirror {
    let visible = |skipped: &BTreeMap<String, String>, kind| {
        let visible = skipped.iter().filter(|(name, _)| ctx.would_be_allowed(Operation::Describe, kind, name));
        visible
            .map(|(name, reason)| SkippedResource::default().with_name(wire(name)).with_reason(wire(reason)))
            .collect()
    };
    let may_describe = |kind, name: &str| ctx.would_be_allowed(Operation::Describe, kind, name);
    let active = status.active_groups.iter().flat_map(|groups| groups.iter());
    let active = active.filter(|group| may_describe(ResourceType::Group, &group.name)).map(|group| {
        let topics = group.topics.iter().filter(|topic| may_describe(ResourceType::Topic, topic));
        ActiveGroup::default()
            .with_name(wire(&group.name))
            .with_has_source_members(group.has_source_members)
            .with_has_local_members(group.has_local_members)
            .with_topics(topics.map(|topic| topic_name(topic)).collect())
    });
    let age = status.offsets_copied_at.map(|at| ctx.broker.clock.monotonic().saturating_sub(at));
    mirror
        .with_poll_error(status.poll_error.as_deref().map(wire))
        .with_skipped_topics(visible(&status.skipped_topics, ResourceType::Topic))
        .with_skipped_groups(visible(&status.skipped_groups, ResourceType::Group))
        .with_active_groups(active.collect())
        .with_offsets_age_ms(age.map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX)))
        .with_offsets_error(status.offsets_error.as_deref().map(wire))
}
