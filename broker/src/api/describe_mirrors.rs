//! DescribeMirrors, 0: the mirrors of the cluster, with the progress of the partitions that this node leads. The API is
//! specific to Jackdaw.
//!
//! The response is built on a blocking thread. It has no client property but the security protocol and the SASL mechanism.

mod status;

use std::collections::HashSet;

use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState, MirrorTopic};
use jackdaw_broker_core::mirroring::progress::MirrorProgress;
use jackdaw_protocol::messages::describe_mirrors_response::{
    DescribedMirror, DescribedMirrorPartition, DescribedMirrorTopic,
};
use jackdaw_protocol::messages::{DescribeMirrorsRequest, DescribeMirrorsResponse, StrBytes, TopicName};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::Failure;
use super::shared::group::wire;
use super::shared::response_budget::{ResponseLimit, TooLarge};
use super::{Context, Handler, Reply};
use crate::errors;
use crate::mirror::offsets::local_groups;
use crate::mirror::replica::{UNCHECKED, is_unchecked, mirror_progress};
use crate::partition::Partition;
use crate::topics::Registry;
use status::Gathered;

impl Handler for DescribeMirrorsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeMirrorsResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(rejected(denied));
        }
        if !(self.copy_offsets_of.is_empty() && self.delay_writes_of.is_empty())
            && let Err(denied) = ctx.check_cluster(Operation::ClusterAction)
        {
            return Reply::Now(rejected(denied));
        }
        let (broker, connection) = (ctx.broker.clone(), ctx.connection.clone());
        let (api_key, api_version) = (ctx.api_key, ctx.api_version);
        Reply::later(async move {
            let gathered = Gathered::for_request(&broker, &self).await;
            let describe = move |ctx: &Context<'_>| describe(ctx, &self, &gathered);
            let response = Context { broker: &broker, connection: &connection, client_id: None, api_key, api_version }
                .offload(describe);
            match response.await {
                Some(response) => response.unwrap_or_else(|error| rejected(error.into())),
                None => rejected(errors::job_failed().into()),
            }
        })
    }
}

fn describe(
    ctx: &Context<'_>,
    request: &DescribeMirrorsRequest,
    gathered: &Gathered,
) -> Result<DescribeMirrorsResponse, TooLarge> {
    let (registry, mut limit) = (ctx.broker.topics.registry(), ResponseLimit::new(ctx));
    let (image, names) = (&registry.image, request.names.iter().map(StrBytes::as_str).collect::<HashSet<_>>());
    let (mut mirrors, now_ms) = (Vec::new(), ctx.broker.clock.now_ms());
    for (name, stored) in image.mirrors.by_name.iter() {
        if !names.is_empty() && !names.contains(name.as_str()) {
            continue;
        }
        let topics = image.mirrors.topics_of(name).filter_map(|(id, state)| Some((image.topic_by_id(id)?, state)));
        let visible = topics.filter(|(it, _)| ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, &it.name));
        let mut topics = limit.collect(visible.map(|(image, state)| topic(&registry, image, state, now_ms)))?;
        topics.sort_unstable_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
        let status = gathered.status(ctx.broker, name);
        status::add_warnings(&mut topics, &status);
        let mut groups = if request.wants_local_groups { local_groups(ctx.broker, image, name) } else { Vec::new() };
        groups.retain(|group| ctx.would_be_allowed(Operation::Describe, ResourceType::Group, group));
        let lends_credentials = ctx.broker.authorizer.is_none() && stored.forwards_with_credentials();
        let described = || {
            mirror(name, stored)
                .with_lends_credentials(lends_credentials)
                .with_local_groups(groups.iter().map(|group| wire(group)).collect())
        };
        mirrors.push(limit.admit(|| status::with_status(described(), &status, ctx))?.with_topics(topics));
    }
    Ok(DescribeMirrorsResponse::default()
        .with_node_id(ctx.broker.node_id())
        .with_metadata_version(image.version.cast_signed())
        .with_mirrors(mirrors))
}

fn mirror(name: &str, mirror: &Mirror) -> DescribedMirror {
    let texts = |list: &[String]| list.iter().map(|text| wire(text)).collect();
    let property = |name: &str| mirror.properties.0.get(name).map(|value| value.trim().to_ascii_uppercase());
    let protocol = property("security.protocol").unwrap_or_else(|| "PLAINTEXT".to_owned());
    let mechanism = property("sasl.mechanism").filter(|_| protocol.starts_with("SASL")).unwrap_or_default();
    DescribedMirror::default()
        .with_name(wire(name))
        .with_state(StrBytes::from_static_str(mirror.state.name()))
        .with_bootstrap_servers(texts(&mirror.bootstrap_servers))
        .with_source_cluster_id(wire(&mirror.source_cluster_id))
        .with_security_protocol(StrBytes::from_string(protocol))
        .with_sasl_mechanism(StrBytes::from_string(mechanism))
        .with_topic_patterns(texts(&mirror.topic_patterns))
        .with_group_patterns(texts(&mirror.group_patterns))
        .with_throttle_bytes_per_second(i64::try_from(mirror.throttle).unwrap_or(i64::MAX))
        .with_failback(mirror.failback)
        .with_forward(mirror.forward)
}

fn topic(registry: &Registry, image: &TopicImage, state: &MirrorTopic, now_ms: i64) -> DescribedMirrorTopic {
    let hosted = registry.topic_by_id(image.id).into_iter().flat_map(|topic| topic.partitions());
    let led: Vec<_> = hosted.filter(|partition| partition.is_leader()).collect();
    let warning =
        (!state.state.is_final() && led.iter().any(|led| is_unchecked(led, image, state))).then_some(UNCHECKED);
    DescribedMirrorTopic::default()
        .with_name(TopicName(wire(&image.name)))
        .with_source_topic_id(state.source_id)
        .with_state(StrBytes::from_static_str(state.state.name()))
        .with_cause(state.problem.as_ref().map(|problem| StrBytes::from_static_str(problem.cause.name())))
        .with_reason(
            state.problem.as_ref().map(|problem| wire(&problem.reason)).or(warning.map(StrBytes::from_static_str)),
        )
        .with_partition_count(i32::try_from(image.partitions.len()).unwrap_or(i32::MAX))
        .with_partitions(led.into_iter().map(|led| partition(led, state, now_ms)).collect())
}

fn partition(partition: &Partition, state: &MirrorTopic, now_ms: i64) -> DescribedMirrorPartition {
    let stored = state.partition(partition.index());
    let mut progress = mirror_progress(partition, now_ms);
    if state.state == MirrorState::Stopped {
        progress = MirrorProgress { end_offset: progress.end_offset, ..MirrorProgress::default() };
    }
    DescribedMirrorPartition::default()
        .with_index(partition.index())
        .with_end_offset(progress.end_offset)
        .with_source_high_watermark(progress.source_high_watermark.unwrap_or(-1))
        .with_lag_ms(progress.lag_ms.unwrap_or(-1))
        .with_last_contact_ms(progress.last_contact_ms.unwrap_or(-1))
        .with_error(progress.error.as_deref().map(wire))
        .with_diverged_at(stored.diverged_at.unwrap_or(-1))
        .with_lost_offsets(stored.lost_offsets.unwrap_or(0))
        .with_quiet_ms(progress.quiet.map_or(-1, |quiet| quiet.for_ms))
        .with_has_direct_write(progress.quiet.is_some_and(|quiet| quiet.has_direct_write))
}

fn rejected(failure: Failure) -> DescribeMirrorsResponse {
    let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
    DescribeMirrorsResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}
