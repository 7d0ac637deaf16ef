//! IncrementalAlterConfigs, 0 and 1 (KIP-339): some settings of a resource change, the others stay.
//!
//! Version notes: 1 is flexible. AlterConfigs is served here too, in these types.

use std::collections::HashSet;

use jackdaw_broker_core::config::alter::{self, AlterError, Change, Kind, Settings};
use jackdaw_broker_core::config::default_min_isr::{self, MIN_ISR};
use jackdaw_broker_core::config::{ConfigError, ConfigErrors, client_metrics, dynamic, group, protection, topic};
use jackdaw_broker_core::controller::size_rule::{self, SizeConflict};
use jackdaw_broker_core::controller::tiered;
use jackdaw_broker_core::metadata::growth::SharedLimit;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names;
use jackdaw_broker_core::metadata::read_only;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::is_enabled;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use jackdaw_protocol::messages::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, ResponseError, StrBytes,
};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};
use jackdaw_security::tls::requested_keys;
use uuid::Uuid;

use super::errors::{self, Failure};
use super::shared::metadata_share::MetadataShare;
use super::{Context, Forwarded, Handler, Reply};
use crate::broker::Broker;
use crate::loggers;
use crate::tiering::disabling::Comparison;
use crate::topics::{AlterBrokerConfigsError, AlterConfigsError};

/// The settings of topics that are altered together may take so much, and those of one topic more: a change of the metadata is bounded.
const ALTERED_AT_ONCE_BYTES: usize = 1 << 20;

/// What has settings, with the protocol's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Topic = 2,
    Broker = 4,
    BrokerLogger = 8,
    ClientMetrics = 16,
    Group = 32,
}

impl Resource {
    pub(super) fn of(code: i8) -> Option<Resource> {
        use Resource::{Broker, BrokerLogger, ClientMetrics, Group, Topic};
        [Topic, Broker, BrokerLogger, ClientMetrics, Group].into_iter().find(|resource| *resource as i8 == code)
    }
}

/// Whether the settings given are all that shall hold, or change what holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Incremental,
    Replace,
}

impl Mode {
    fn apply(self, kind: Kind, before: &Settings, changes: &[Change]) -> Result<Settings, AlterError> {
        match self {
            Mode::Incremental => alter::apply(kind, before, changes),
            Mode::Replace => alter::replace(kind, changes),
        }
    }
}

/// What is asked for one resource.
struct ResourceChanges {
    resource_type: i8,
    name: StrBytes,
    changes: Vec<Change>,
}

fn changes(resource: AlterConfigsResource) -> ResourceChanges {
    let change = |config: AlterableConfig| Change {
        name: config.name.to_string(),
        operation: config.config_operation,
        value: config.value.map(|value| value.to_string()),
    };
    ResourceChanges {
        resource_type: resource.resource_type,
        name: resource.resource_name,
        changes: resource.configs.into_iter().map(change).collect(),
    }
}

impl Handler for IncrementalAlterConfigsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<IncrementalAlterConfigsResponse> {
        Reply::Now(alter_resources(self, ctx, Mode::Incremental))
    }
}

/// Alters what a request asks for.
pub(super) fn alter_resources(
    request: IncrementalAlterConfigsRequest,
    ctx: &Context<'_>,
    mode: Mode,
) -> IncrementalAlterConfigsResponse {
    let (mut compared, disabled) = (Comparison::forwarded(), disables_tiering(&request, ctx, mode));
    if !disabled.is_empty() {
        let completed = compared.complete(ctx.broker, &disabled);
        compared = ctx.broker.blocking(|| tokio::runtime::Handle::current().block_on(completed));
    }
    let resources: Vec<_> = request.resources.into_iter().map(changes).collect();
    let results = alter_all(ctx, &resources, mode, &compared, request.validate_only);
    let response = |(resource, result): (ResourceChanges, Result<(), Failure>)| {
        let (code, message) = match result {
            Ok(()) => (0, None),
            Err(Failure { error, message, .. }) => {
                (error.code(), message.map(|text| StrBytes::from_string(text.into_owned())))
            }
        };
        AlterConfigsResourceResponse::default()
            .with_error_code(code)
            .with_error_message(message)
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.name)
    };
    let responses = resources.into_iter().zip(results).map(response).collect();
    IncrementalAlterConfigsResponse::default().with_responses(responses)
}

impl Forwarded for IncrementalAlterConfigsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> IncrementalAlterConfigsResponse {
        let message = StrBytes::from_string(message.to_owned());
        let refused = |resource: AlterConfigsResource| {
            AlterConfigsResourceResponse::default()
                .with_error_code(error.code())
                .with_error_message(Some(message.clone()))
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name)
        };
        IncrementalAlterConfigsResponse::default().with_responses(self.resources.into_iter().map(refused).collect())
    }

    fn is_local(&self, _ctx: &Context<'_>) -> bool {
        self.resources.iter().all(|resource| Resource::of(resource.resource_type) == Some(Resource::BrokerLogger))
            && !self.resources.is_empty()
    }

    fn objection(&self, ctx: &Context<'_>) -> Option<Failure> {
        objection(self, ctx, Mode::Incremental)
    }

    fn disables_tiering(&self, ctx: &Context<'_>) -> Vec<Uuid> {
        disables_tiering(self, ctx, Mode::Incremental)
    }
}

/// The topics whose tiering the request would disable, and that the client may alter.
pub(super) fn disables_tiering(request: &IncrementalAlterConfigsRequest, ctx: &Context<'_>, mode: Mode) -> Vec<Uuid> {
    let image = ctx.broker.topics.image();
    let disabled = |resource: &AlterConfigsResource| {
        let topic = image.topic(resource.resource_name.as_str()).filter(|topic| is_enabled(&topic.configs))?;
        let after = mode.apply(Kind::Topic, &topic.configs, &changes(resource.clone()).changes).ok()?;
        let disables = !is_enabled(&after) && tiered::check_settings(&image, topic, &after).is_ok();
        (disables && ctx.would_be_allowed(Operation::AlterConfigs, ResourceType::Topic, &topic.name))
            .then_some(topic.id)
    };
    let topics = request.resources.iter().filter(|it| Resource::of(it.resource_type) == Some(Resource::Topic));
    topics.filter_map(disabled).collect::<HashSet<_>>().into_iter().collect()
}

/// What this broker's own file has against settings for it, or for all brokers, which the controller does not know where an
/// earlier release registered the broker. Clients send the settings of a broker to that broker, alone.
pub(super) fn objection(request: &IncrementalAlterConfigsRequest, ctx: &Context<'_>, mode: Mode) -> Option<Failure> {
    let broker = ctx.broker;
    if let Some(failure) = tls_objection(request, ctx, mode) {
        return Some(failure);
    }
    let [resource] = &request.resources[..] else { return None };
    let id = match resource.resource_name.parse::<i32>() {
        Ok(id) if id == broker.node_id() => Some(id),
        Err(_) if resource.resource_name.is_empty() => None,
        _ => return None,
    };
    if Resource::of(resource.resource_type) != Some(Resource::Broker)
        // The controller refuses it, and tells of nothing.
        || !ctx.would_be_allowed(Operation::AlterConfigs, ResourceType::Cluster, CLUSTER)
    {
        return None;
    }
    let asked = changes(resource.clone());
    let tried = |before: &Settings| mode.apply(Kind::Broker, before, &asked.changes);
    let result = broker.blocking(|| broker.topics.alter_broker_configs(id, true, tried));
    let Err(AlterBrokerConfigsError::Invalid(mut errors)) = result else { return None };
    // The controller knows better what each broker could not fetch.
    errors.0.retain(|error| error.key != "message.max.bytes");
    (!errors.0.is_empty()).then(|| invalid(&errors))
}

/// Rejects unusable TLS settings for this broker. The controller cannot: the keystores and truststores are files of this broker.
fn tls_objection(request: &IncrementalAlterConfigsRequest, ctx: &Context<'_>, mode: Mode) -> Option<Failure> {
    let (broker, id) = (ctx.broker, ctx.broker.node_id());
    let is_own = |resource: &&AlterConfigsResource| {
        Resource::of(resource.resource_type) == Some(Resource::Broker)
            && resource.resource_name.parse::<i32>() == Ok(id)
    };
    let own = request.resources.iter().find(is_own)?;
    if !ctx.would_be_allowed(Operation::AlterConfigs, ResourceType::Cluster, CLUSTER) {
        return None;
    }
    let before = broker.topics.image().broker_configs.get(&id).cloned().unwrap_or_default();
    let after = mode.apply(Kind::Broker, &before, &changes(own.clone()).changes).ok()?;
    broker.blocking(|| check_tls(broker, Some(id), &before, &after)).err().map(|error| refusal(&error))
}

/// Checks changed TLS settings of one broker, or of all. For this broker, that includes the files that they name.
fn check_tls(broker: &Broker, id: Option<i32>, before: &Settings, after: &Settings) -> Result<(), AlterError> {
    dynamic::check_tls_change(id, before, after)?;
    requested_keys::check(after, Some(before)).map_err(|error| AlterError::Request(error.to_string()))?;
    let is_changed = |name: &String| name.contains(".ssl.") && before.get(name) != after.get(name);
    if id != Some(broker.node_id()) || !before.keys().chain(after.keys()).any(is_changed) {
        return Ok(());
    }
    let all = Settings::clone(&broker.topics.image().cluster_configs);
    let [before, after] = [before, after].map(|own| broker.config().with_stored_dynamic(all.clone(), own.clone()).0);
    let now_s = u64::try_from(broker.clock.now_ms()).unwrap_or(0) / 1000;
    broker
        .tls
        .validate(&before, &after, now_s)
        .map_err(|error| AlterError::Request(format!("Invalid TLS settings for {error}")))
}

/// Alters each resource by itself: one that fails leaves the others alone.
fn alter_all(
    ctx: &Context<'_>,
    resources: &[ResourceChanges],
    mode: Mode,
    compared: &Comparison,
    validate_only: bool,
) -> Vec<Result<(), Failure>> {
    let broker = ctx.broker;
    let twice = named_twice(resources);
    let mut share = MetadataShare::of(ctx);
    let admit = |resource: &ResourceChanges| {
        if twice.contains(&(resource.resource_type, resource.name.as_str())) {
            return Err(Failure::with(ResponseError::InvalidRequest, "Each resource must appear at most once."));
        }
        check(ctx, Operation::AlterConfigs, resource.resource_type, &resource.name)?;
        let (limit, kind) = match Resource::of(resource.resource_type) {
            Some(Resource::Topic) => (SharedLimit::TopicConfigs, Kind::Topic),
            Some(Resource::Group) => (SharedLimit::GroupConfigs, Kind::Group),
            _ => return Ok(()),
        };
        share.reserve_configs(limit, &resource.name, |before| mode.apply(kind, before, &resource.changes).ok())
    };
    let mut results: Vec<_> = resources.iter().map(admit).collect();
    let is_a = |kind: Resource, resource: &ResourceChanges| Resource::of(resource.resource_type) == Some(kind);
    let admitted = resources.iter().enumerate().filter(|(at, _)| results[*at].is_ok());
    let (topics, others): (Vec<_>, Vec<_>) = admitted.partition(|(_, resource)| is_a(Resource::Topic, resource));
    if !topics.is_empty() {
        let altered = broker.blocking(|| alter_topics(broker, &topics, mode, compared, validate_only));
        topics.iter().zip(altered).for_each(|((at, _), result)| results[*at] = result);
    }
    for (at, resource) in others {
        let is_broker = is_a(Resource::Broker, resource);
        results[at] = broker.blocking(|| alter_one(ctx, resource, mode, validate_only));
        if is_broker && !validate_only && results[at].is_ok() {
            tell(ctx, resource, mode);
        }
    }
    results
}

/// The audit log has which settings of brokers changed: the right to do it is one on the cluster, and names no broker.
fn tell(ctx: &Context<'_>, resource: &ResourceChanges, mode: Mode) {
    let whose = if resource.name.is_empty() { "all brokers".to_owned() } else { format!("broker {}", resource.name) };
    if mode == Mode::Replace {
        ctx.tell_set("removed", "all settings", &whose);
    }
    for Change { name, operation, .. } in &resource.changes {
        let is_removed = alter::Operation::of(*operation) == Some(alter::Operation::Delete);
        ctx.tell_set(if is_removed { "removed" } else { "set" }, name, &whose);
    }
}

/// Whether the client may see, or alter, settings of that resource.
pub(super) fn check(ctx: &Context<'_>, operation: Operation, resource_type: i8, name: &str) -> Result<(), Failure> {
    match Resource::of(resource_type) {
        Some(Resource::Topic) => ctx.check(operation, ResourceType::Topic, name),
        Some(Resource::Group) => ctx.check(operation, ResourceType::Group, name),
        Some(Resource::Broker | Resource::BrokerLogger | Resource::ClientMetrics) => ctx.check_cluster(operation),
        // It is refused anyway.
        None => Ok(()),
    }
}

fn named_twice(resources: &[ResourceChanges]) -> HashSet<(i8, &str)> {
    let mut seen = HashSet::new();
    let names = resources.iter().map(|resource| (resource.resource_type, resource.name.as_str()));
    names.filter(|name| !seen.insert(*name)).collect()
}

fn alter_one(ctx: &Context<'_>, resource: &ResourceChanges, mode: Mode, validate_only: bool) -> Result<(), Failure> {
    let broker = ctx.broker;
    alter::check_shape(&resource.changes).map_err(|error| refusal(&error))?;
    let changed = |kind: Kind, before: &Settings| mode.apply(kind, before, &resource.changes);
    let name = resource.name.as_str();
    match Resource::of(resource.resource_type) {
        Some(Resource::Broker) if name.is_empty() => alter_broker(broker, name, validate_only, |before| {
            let names_min_isr = mode == Mode::Incremental && resource.changes.iter().any(|it| it.name == MIN_ISR);
            let mut after = changed(Kind::Broker, before)?;
            default_min_isr::mark_for_cluster(before, &mut after, names_min_isr);
            Ok(after)
        }),
        Some(Resource::Broker) => alter_broker(broker, name, validate_only, |before| changed(Kind::Broker, before)),
        Some(Resource::Group) => alter_group(broker, name, validate_only, |before| changed(Kind::Group, before)),
        // AlterConfigs of old never knew loggers.
        Some(Resource::BrokerLogger) if mode == Mode::Incremental => alter_loggers(ctx, resource, validate_only),
        Some(Resource::ClientMetrics) => {
            alter_client_metrics(broker, name, validate_only, |before| changed(Kind::ClientMetrics, before))
        }
        _ => {
            let message = format!("Unknown resource type {}", resource.resource_type);
            Err(Failure::with(ResponseError::InvalidRequest, message))
        }
    }
}

/// Changes the log levels of this node. A request that also has other resources is handled by the active controller.
fn alter_loggers(ctx: &Context<'_>, resource: &ResourceChanges, validate_only: bool) -> Result<(), Failure> {
    let reject = |message: String| Err(Failure::with(ResponseError::InvalidRequest, message));
    let node = ctx.broker.node_id();
    match resource.name.parse::<i32>() {
        Ok(id) if id == node => {}
        Ok(id) => {
            return reject(format!(
                "Unexpected node id. Expected {node}, but received {id}. Send this resource alone to node {id}."
            ));
        }
        Err(_) => return reject(format!("Node id must be an integer, but it is: {}", resource.name)),
    }
    let on_applied = || {
        let (principal, host) = (ctx.connection.principal(), ctx.connection.peer.ip());
        for Change { name, operation, value } in &resource.changes {
            match value.as_ref().filter(|_| *operation == alter::Operation::Set as i8) {
                Some(level) => {
                    tracing::info!(target: loggers::LEVEL_CHANGES, %principal, %host, "Updated the log level of {name} to {level}");
                }
                None => {
                    tracing::info!(target: loggers::LEVEL_CHANGES, %principal, %host, "Unset the log level of {name}")
                }
            }
        }
        for (_, vitals) in ctx.broker.connections.all() {
            vitals.activity.set_logged(loggers::logs_requests());
        }
    };
    loggers::alter(&resource.changes, validate_only, on_applied).map_err(|error| refusal(&error))
}

/// Alters topics, each named once. Many of them are one change of the metadata: each change costs a commit of the quorum, and
/// tools name all topics that they move.
fn alter_topics(
    broker: &Broker,
    topics: &[(usize, &ResourceChanges)],
    mode: Mode,
    compared: &Comparison,
    validate_only: bool,
) -> Vec<Result<(), Failure>> {
    let mut results = Vec::with_capacity(topics.len());
    while results.len() < topics.len() {
        let changed = broker.topics.change(|catalog| {
            let (mut records, mut altered, mut bytes) = (Vec::new(), Vec::new(), 0);
            for (_, topic) in topics.iter().skip(results.len()) {
                if bytes >= ALTERED_AT_ONCE_BYTES {
                    break;
                }
                altered.push(altered_topic(broker, catalog.image(), topic, mode, compared).map(|changed| {
                    if let Some((id, configs)) = changed.filter(|_| !validate_only) {
                        bytes += configs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
                        records.push(Record::TopicConfigsChanged { id, configs });
                    }
                }));
            }
            (records, altered)
        });
        match changed {
            Ok(altered) => results.extend(altered),
            Err(error) => results.resize(topics.len(), Err(errors::change(&error))),
        }
    }
    results
}

/// The topic's id, and what its settings are to be; none if they are so already.
fn altered_topic(
    broker: &Broker,
    image: &Image,
    resource: &ResourceChanges,
    mode: Mode,
    compared: &Comparison,
) -> Result<Option<(Uuid, Settings)>, Failure> {
    alter::check_shape(&resource.changes).map_err(|error| refusal(&error))?;
    let name = resource.name.as_str();
    if name.is_empty() {
        return Err(Failure::with(ResponseError::InvalidRequest, "Default topic resources are not allowed."));
    }
    names::check(name).map_err(|error| Failure::with(ResponseError::InvalidTopicException, error.to_string()))?;
    let (known, none) = (image.topic(name), Settings::new());
    let before = known.map_or(&none, |topic| &topic.configs);
    let mut after = mode.apply(Kind::Topic, before, &resource.changes).map_err(|error| refusal(&error))?;
    default_min_isr::keep(before, &mut after);
    topic::validate_all(name, &after, &broker.config()).map_err(|error| config(&error))?;
    let fits = size_rule::check_topic(image, name, &after);
    fits.map_err(|conflict| refusal(&breaks("max.message.bytes", &conflict)))?;
    // Settings that could never hold are the first thing to say, also of a topic that does not exist.
    let Some(topic) = known else {
        let message = format!("The topic '{name}' does not exist.");
        return Err(Failure::with(ResponseError::UnknownTopicOrPartition, message));
    };
    read_only::check_settings(image, topic, &after).map_err(|error| errors::read_only(&error))?;
    if mode == Mode::Replace {
        protection::check_replacement(topic, &after).map_err(|error| config(&error))?;
    }
    protection::check_topic(image, &broker.config(), topic, &after).map_err(|error| config(&error))?;
    tiered::check_settings(image, topic, &after).map_err(|error| config(&error))?;
    if is_enabled(&topic.configs) && !is_enabled(&after) {
        compared.check(image, topic).map_err(|error| Failure::with(ResponseError::InvalidConfig, error.to_string()))?;
    }
    Ok((after != topic.configs).then(|| (topic.id, after)))
}

fn alter_broker(
    broker: &Broker,
    name: &str,
    validate_only: bool,
    change: impl Fn(&Settings) -> Result<Settings, AlterError>,
) -> Result<(), Failure> {
    let node = broker.node_id();
    let id = match name {
        "" => None,
        name => Some(check_node(name, node, &broker.topics.image())?),
    };
    // This may decrypt a key, so it is repeated under the command lock only if the settings have changed meanwhile.
    let seen: Settings = broker.topics.image().broker_configs.get(&node).cloned().unwrap_or_default();
    let early = (id == Some(node)).then(|| change(&seen).and_then(|after| check_tls(broker, id, &seen, &after)));
    let checked = |before: &Settings| {
        let after = change(before)?;
        early.filter(|_| *before == seen).unwrap_or_else(|| check_tls(broker, id, before, &after))?;
        let fits = size_rule::check_configs(&broker.topics.image(), id, &after);
        fits.map_err(|conflict| breaks("message.max.bytes", &conflict))?;
        // The applied state: the published one may lack the last change of a topic.
        protection::check_defaults(broker.topics.quorum().catalog().image(), &broker.config(), id, &after)?;
        Ok::<_, AlterError>(after)
    };
    broker.topics.alter_broker_configs(id, validate_only, checked).map_err(|error| match error {
        AlterBrokerConfigsError::Refused(error) => refusal(&error),
        AlterBrokerConfigsError::Invalid(errors) => invalid(&errors),
        AlterBrokerConfigsError::Storage(error) => errors::not_changed(&error),
    })
}

/// Kafka's code for it, though the request is well-formed (KAFKA-13609).
fn invalid(errors: &ConfigErrors) -> Failure {
    let reasons = errors.0.iter().map(ToString::to_string).collect::<Vec<_>>();
    Failure::with(ResponseError::InvalidRequest, reasons.join("; ").replace(".; ", ". "))
}

/// This broker or another one that is registered.
fn check_node(name: &str, node: i32, image: &Image) -> Result<i32, Failure> {
    let message = match name.parse::<i32>() {
        Ok(id) if id == node || image.brokers.contains_key(&id) => return Ok(id),
        Ok(_) if image.brokers.len() < 2 => format!("Unexpected broker id, expected {node}, but received {name}"),
        Ok(_) => format!("Unexpected broker id: no broker {name} is registered"),
        Err(_) => format!("Node id must be an integer, but it is: {name}"),
    };
    Err(Failure::with(ResponseError::InvalidRequest, message))
}

fn breaks(key: &str, conflict: &SizeConflict) -> AlterError {
    AlterError::Config(ConfigError::new(key, None, conflict.to_string()))
}

fn alter_group(
    broker: &Broker,
    name: &str,
    validate_only: bool,
    change: impl Fn(&Settings) -> Result<Settings, AlterError>,
) -> Result<(), Failure> {
    if name.is_empty() {
        return Err(Failure::with(ResponseError::InvalidRequest, "Default group resources are not allowed."));
    }
    let checked = |before: &Settings| {
        let after = change(before)?;
        group::validate_all(&after, &broker.config())?;
        Ok::<_, AlterError>(after)
    };
    if validate_only {
        return only_check(broker.topics.image().group_configs.get(name), checked);
    }
    broker.topics.alter_group_configs(name, checked).map_err(not_altered)
}

/// They are kept for the tools that make them: clients are asked for no metrics.
fn alter_client_metrics(
    broker: &Broker,
    name: &str,
    validate_only: bool,
    change: impl Fn(&Settings) -> Result<Settings, AlterError>,
) -> Result<(), Failure> {
    if name.is_empty() {
        return Err(Failure::with(ResponseError::InvalidRequest, "Subscription name can't be empty"));
    }
    let checked = |before: &Settings| {
        let after = change(before)?;
        client_metrics::validate_all(&after)?;
        Ok::<_, AlterError>(after)
    };
    if validate_only {
        return only_check(broker.topics.image().client_metrics.get(name), checked);
    }
    broker.topics.alter_client_metrics(name, checked).map_err(not_altered)
}

/// The result of a change that is only checked.
fn only_check(
    before: Option<&Settings>,
    checked: impl FnOnce(&Settings) -> Result<Settings, AlterError>,
) -> Result<(), Failure> {
    checked(before.unwrap_or(&Settings::new())).map(drop).map_err(|error| refusal(&error))
}

fn not_altered(error: AlterConfigsError<AlterError>) -> Failure {
    match error {
        AlterConfigsError::Refused(error) => refusal(&error),
        AlterConfigsError::Storage(error) => errors::not_changed(&error),
    }
}

fn refusal(error: &AlterError) -> Failure {
    match error {
        AlterError::Request(message) => Failure::with(ResponseError::InvalidRequest, message.clone()),
        AlterError::Config(error) => config(error),
    }
}

fn config(error: &ConfigError) -> Failure {
    Failure::with(ResponseError::InvalidConfig, error.to_string())
}

#[cfg(test)]
mod tests;
