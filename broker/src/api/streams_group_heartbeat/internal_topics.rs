//! Creates the repartition and changelog topics of a Streams group in the background, as the member's principal. So its
//! ACLs and its `controller_mutation_rate` apply, and `auto.create.topics.enable` does not.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_broker_core::group::streams::topology::{InternalTopic, summarize};
use jackdaw_protocol::messages::TopicName;
use jackdaw_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use jackdaw_security::acl::Operation;

use crate::api::Context;
use crate::api::shared::forward;
use crate::api::shared::group::wire;
use crate::control_plane::auto_create;

/// The time after a failed creation before the next attempt.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// Topics that one heartbeat requests; later heartbeats request the rest.
const TOPICS_PER_HEARTBEAT: usize = 500;

/// Starts creating `missing`. Returns the text to append to the status: why some of the topics cannot be created.
pub(super) fn create(missing: &[InternalTopic], ctx: &Context<'_>) -> String {
    let (allowed, denied): (Vec<_>, Vec<_>) = missing
        .iter()
        .take(TOPICS_PER_HEARTBEAT)
        .partition(|topic| ctx.is_allowed_here_or_everywhere(Operation::Create, &topic.name));
    let (mut due, mut failed) = (BTreeMap::new(), Vec::new());
    for topic in allowed {
        if let Some(reason) = ctx.broker.topics.image().mirrors.reservation(&topic.name) {
            failed.push(format!("{} ({reason})", topic.name));
            continue;
        }
        let failure = auto_create::last_failure(ctx.broker, &topic.name);
        if failure.as_ref().is_none_or(|(age, _)| *age >= RETRY_AFTER) {
            due.insert(&*topic.name, topic);
        }
        failed.extend(failure.map(|(_, reason)| format!("{} ({reason})", topic.name)));
    }
    let names = due.keys().map(|name| (*name).to_owned());
    auto_create::request_topics(ctx.broker, names, |name| creatable(due[name]), |it| forward::as_client(it, ctx));
    let mut problems = String::new();
    if !denied.is_empty() {
        problems += &format!("; Unauthorized to CREATE on topics {}.", summarize(denied.iter().map(|it| &it.name)));
    }
    if !failed.is_empty() {
        problems += &format!("; Creation failed: {}.", summarize(failed.iter()));
    }
    problems
}

fn creatable(topic: &InternalTopic) -> CreatableTopic {
    let configs = topic.configs.iter();
    let configs =
        configs.map(|it| CreatableTopicConfig::default().with_name(wire(&it.key)).with_value(Some(wire(&it.value))));
    CreatableTopic::default()
        .with_name(TopicName(wire(&topic.name)))
        .with_num_partitions(topic.partitions)
        .with_replication_factor(if topic.replication_factor == 0 { -1 } else { topic.replication_factor })
        .with_configs(configs.collect())
}
