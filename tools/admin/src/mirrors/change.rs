//! Changes of a mirror (AlterMirror). The active controller decides them, and can return the effect without applying it.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::{Client, ClientError, code_name, is_retriable, text, topic_name};
use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::alter_mirror_response::AlteredMirrorTopic;
use jackdaw_protocol::messages::{AlterMirrorRequest, ResponseError};
use serde::Serialize;

use super::optional;

/// The controller may have to contact the source first.
const TIMEOUT: Duration = Duration::from_secs(90);

/// What is done to a mirror.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Create,
    Alter,
    Delete,
    Pause,
    Resume,
    Promote,
    Failover,
    Rewind,
}

impl Action {
    /// Its name in the request and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Action::Create => "create",
            Action::Alter => "alter",
            Action::Delete => "delete",
            Action::Pause => "pause",
            Action::Resume => "resume",
            Action::Promote => "promote",
            Action::Failover => "failover",
            Action::Rewind => "rewind",
        }
    }
}

/// The settings of `create` and `alter`. `None` keeps the current value. They contain secrets, and so have no `Debug`.
#[derive(Default)]
pub struct Settings {
    pub bootstrap_servers: Option<Vec<String>>,
    pub properties: Option<BTreeMap<String, String>>,
    pub topic_patterns: Option<Vec<String>>,
    pub group_patterns: Option<Vec<String>>,
    /// Bytes per second; 0 for no limit.
    pub throttle: Option<i64>,
    pub failback: bool,
    pub forward: Option<bool>,
    /// Allows forwarding with credentials in a cluster without an authorizer.
    pub without_authorizer: bool,
}

/// The use of the source that a promotion accepts.
#[derive(Debug, Clone, Default)]
pub struct Conditions {
    /// For how long the source must have had no direct write.
    pub quiet_ms: i64,
    /// Patterns of the groups that stay at the source.
    pub left_groups: Vec<String>,
}

/// One change of one mirror.
pub struct Change<'a> {
    pub mirror: &'a str,
    pub action: Action,
    /// Empty for the whole mirror.
    pub topics: Vec<String>,
    pub settings: Settings,
    pub conditions: Conditions,
}

/// What a change does.
#[derive(Debug, Clone, Default)]
pub struct Effect {
    /// Why the controller rejected the whole change.
    pub rejection: Option<ClientError>,
    /// A problem of the whole mirror that does not prevent the change.
    pub warning: Option<String>,
    pub source_cluster_id: String,
    pub topics: Vec<TopicEffect>,
}

/// What a change does to one topic.
#[derive(Debug, Clone, Serialize)]
pub struct TopicEffect {
    pub name: String,
    pub partitions: i32,
    /// `None` for a new topic, and `local` for one that becomes a mirror topic.
    pub previous_state: Option<String>,
    /// `None` for a topic that is not a mirror topic afterwards.
    pub state: Option<String>,
    /// Why the topic is not changed.
    pub error: Option<String>,
    /// What is left out of a change that succeeds, such as the topic's settings.
    pub warning: Option<String>,
    #[serde(skip)]
    error_code: i16,
}

impl TopicEffect {
    fn new(it: &AlteredMirrorTopic) -> TopicEffect {
        let message = || optional(it.error_message.as_ref()).unwrap_or_else(|| code_name(it.error_code));
        TopicEffect {
            name: it.name.to_string(),
            partitions: it.partitions,
            previous_state: optional(Some(&it.previous_state)),
            state: optional(Some(&it.state)),
            error: (it.error_code != 0).then(message),
            warning: optional(it.error_message.as_ref()).filter(|_| it.error_code == 0),
            error_code: it.error_code,
        }
    }
}

impl Effect {
    /// Whether the change was rejected only for reasons that may pass, such as lag.
    pub fn is_retriable(&self) -> bool {
        self.rejection.as_ref().is_some_and(ClientError::is_retriable)
            && self.topics.iter().all(|topic| topic.error_code == 0 || is_retriable(topic.error_code))
    }

    /// The topics that are changed.
    pub fn changed(&self) -> impl Iterator<Item = &TopicEffect> {
        self.topics.iter().filter(|topic| topic.error.is_none())
    }
}

/// Applies a change, or only returns its effect. After an `Err` it is unknown whether it was applied.
pub async fn send(client: &Client, change: &Change<'_>, validate_only: bool) -> Result<Effect, ClientError> {
    let settings = &change.settings;
    let texts = |list: &Option<Vec<String>>| list.as_ref().map(|list| list.iter().map(|it| text(it)).collect());
    let property = |(name, value): (&String, &String)| {
        MirrorProperty::default().with_name(text(name)).with_value(value.clone().into())
    };
    let request = AlterMirrorRequest::default()
        .with_name(text(change.mirror))
        .with_action(text(change.action.name()))
        .with_validate_only(validate_only)
        .with_topics(change.topics.iter().map(|name| topic_name(name)).collect())
        .with_bootstrap_servers(texts(&settings.bootstrap_servers))
        .with_properties(settings.properties.as_ref().map(|all| all.iter().map(property).collect()))
        .with_topic_patterns(texts(&settings.topic_patterns))
        .with_group_patterns(texts(&settings.group_patterns))
        .with_throttle_bytes_per_second(settings.throttle.unwrap_or(-1))
        .with_failback(settings.failback)
        .with_forward(settings.forward.map_or(-1, i8::from))
        .with_without_authorizer(settings.without_authorizer)
        .with_quiet_ms(change.conditions.quiet_ms)
        .with_left_groups(change.conditions.left_groups.iter().map(|it| text(it)).collect());
    let response = client.controller().await?.send_within(&request, TIMEOUT).await?;
    let what = format!("mirror {}", change.mirror);
    let ignored = match change.action {
        _ if response.error_code != 0 || response.has_applied_tags => None,
        Action::Promote if change.conditions.quiet_ms > 0 => Some("cannot check that the source is unused"),
        _ => (settings.forward == Some(true)).then_some("has ignored --forward, but no other option"),
    };
    let rejection = match ignored {
        Some(ignored) => {
            let message = format!("a node of an earlier release {ignored}: upgrade all nodes, then retry");
            Some(ClientError::kafka(what, ResponseError::UnsupportedVersion.code(), Some(&message)))
        }
        None => ClientError::check(what, response.error_code, response.error_message.as_deref()).err(),
    };
    let mut topics: Vec<TopicEffect> = response.topics.iter().map(TopicEffect::new).collect();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    let warning = optional(response.error_message.as_ref()).filter(|_| rejection.is_none());
    Ok(Effect { rejection, warning, source_cluster_id: response.source_cluster_id.to_string(), topics })
}
