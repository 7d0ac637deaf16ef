//! The configs of topics, brokers and groups, with their sources.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{
    Client, ClientError, RESOURCE_BROKER, RESOURCE_BROKER_LOGGER, RESOURCE_GROUP, RESOURCE_TOPIC, resource_name,
};
use jackdaw_protocol::messages::DescribeConfigsRequest;
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use serde::Serialize;

use crate::survey::Survey;

/// The most topics in one DescribeConfigs request.
const TOPICS_PER_REQUEST: usize = 2_000;

/// Something that has configs.
#[derive(Debug, Clone, Copy)]
pub enum Resource<'a> {
    Topic(&'a str),
    Broker(i32),
    /// The log levels of a broker or a controller.
    Loggers(i32),
    Group(&'a str),
}

/// The effective value of a config.
#[derive(Debug, Clone, Serialize)]
pub struct Setting {
    /// The resource: `topic orders`, `broker 1`.
    pub of: String,
    pub key: String,
    /// `None` if it is null or secret.
    pub value: Option<String>,
    /// Kafka's name of the source, such as `DYNAMIC_TOPIC_CONFIG` or `DEFAULT_CONFIG`.
    pub source: &'static str,
    /// The name of the synonym that gave the value, if it has another name.
    pub from: Option<String>,
    pub meaning: Option<String>,
    pub(crate) read_only: bool,
    pub(crate) sensitive: bool,
}

impl Setting {
    fn new(of: &str, config: DescribeConfigsResourceResult) -> Setting {
        let key = config.name.to_string();
        let strongest = config.synonyms.first().map(|synonym| synonym.name.to_string());
        Setting {
            of: of.to_owned(),
            value: config.value.map(|value| value.to_string()),
            source: source_name(config.config_source),
            from: strongest.filter(|name| *name != key),
            meaning: config.documentation.map(|text| text.to_string()).filter(|text| !text.is_empty()),
            read_only: config.read_only,
            sensitive: config.is_sensitive,
            key,
        }
    }

    /// The value, or why there is none.
    pub fn value_text(&self) -> String {
        match &self.value {
            Some(value) => value.clone(),
            None if self.sensitive => "(hidden)".to_owned(),
            None => "(none)".to_owned(),
        }
    }

    /// The source in words, with the synonym that gave the value.
    pub fn source_text(&self) -> String {
        let source = match self.source {
            "DYNAMIC_TOPIC_CONFIG" => "topic",
            "DYNAMIC_BROKER_CONFIG" => "broker, set at run time",
            "DYNAMIC_DEFAULT_BROKER_CONFIG" => "all brokers, set at run time",
            "STATIC_BROKER_CONFIG" => "broker, set at startup",
            "DEFAULT_CONFIG" => "default",
            "DYNAMIC_GROUP_CONFIG" => "group",
            "DYNAMIC_BROKER_LOGGER_CONFIG" => "logger",
            other => other,
        };
        match &self.from {
            Some(from) => format!("{source} ({from})"),
            None => source.to_owned(),
        }
    }
}

/// Kafka's name of a config source.
pub fn source_name(source: i8) -> &'static str {
    match source {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        5 => "DEFAULT_CONFIG",
        6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
        7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}

/// All configs of a resource, by key.
pub async fn describe(client: &Client, of: Resource<'_>) -> Result<Vec<Setting>, ClientError> {
    let (kind, name) = match of {
        Resource::Topic(name) => (RESOURCE_TOPIC, name.to_owned()),
        Resource::Broker(id) => (RESOURCE_BROKER, id.to_string()),
        Resource::Loggers(id) => (RESOURCE_BROKER_LOGGER, id.to_string()),
        Resource::Group(name) => (RESOURCE_GROUP, name.to_owned()),
    };
    let request = describe_request(kind, &[&name], None).with_include_synonyms(true).with_include_documentation(true);
    let response = match of {
        // Each broker knows only its own configs.
        Resource::Broker(id) => Survey::new(client).send(id, &request).await?,
        Resource::Loggers(id) => client.for_loggers(id).await?.send(&request).await?,
        _ => client.ask(&request).await?,
    };
    let what = resource_name(kind, &name);
    let mut settings: Vec<_> =
        described(&what, response)?.into_iter().map(|config| Setting::new(&what, config)).collect();
    settings.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(settings)
}

/// The values of some configs of one topic or broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct Values(pub(crate) BTreeMap<String, String>);

impl Values {
    pub(crate) fn new(configs: Vec<DescribeConfigsResourceResult>) -> Values {
        Values(configs.into_iter().filter_map(|it| Some((it.name.to_string(), it.value?.to_string()))).collect())
    }

    /// The values in a broker's static configuration, also those that a dynamic value overrides.
    pub(crate) fn in_file(configs: &[DescribeConfigsResourceResult]) -> Values {
        let synonyms = configs.iter().flat_map(|config| &config.synonyms);
        let in_file = synonyms.filter(|it| source_name(it.source) == "STATIC_BROKER_CONFIG");
        Values(in_file.filter_map(|it| Some((it.name.to_string(), it.value.as_ref()?.trim().to_owned()))).collect())
    }

    pub(crate) fn number(&self, key: &str) -> Option<i64> {
        self.0.get(key)?.parse().ok()
    }
}

/// Some configs of many topics. A topic whose configs are unknown is missing.
pub(crate) async fn of_topics(survey: &Survey<'_>, names: &[&str], keys: &[&str]) -> BTreeMap<String, Values> {
    described_topics(survey, names, keys)
        .await
        .into_iter()
        .map(|(name, configs)| (name, Values::new(configs)))
        .collect()
}

/// [`of_topics`], with the source of each value.
pub(crate) async fn described_topics(
    survey: &Survey<'_>,
    names: &[&str],
    keys: &[&str],
) -> BTreeMap<String, Vec<DescribeConfigsResourceResult>> {
    let (mut allowed, mut found, mut errors) = (Vec::new(), BTreeMap::new(), Vec::new());
    for &name in names {
        match survey.client.denial::<DescribeConfigsRequest>(name) {
            Some(error) => errors.push(error),
            None => allowed.push(name),
        }
    }
    let requests: Vec<_> =
        allowed.chunks(TOPICS_PER_REQUEST).map(|names| describe_request(RESOURCE_TOPIC, names, Some(keys))).collect();
    let responses = join_all(requests.iter().map(|request| survey.client.ask(request))).await;
    for response in responses {
        for result in response.map_err(|error| errors.push(error)).into_iter().flat_map(|it| it.results) {
            let name = result.resource_name.to_string();
            if result.error_code != 0 {
                let what = resource_name(RESOURCE_TOPIC, &name);
                let error = ClientError::kafka(what, result.error_code, result.error_message.as_deref());
                survey.client.note_denial::<DescribeConfigsRequest>(&name, &error);
                errors.push(error);
                continue;
            }
            found.insert(name, result.configs);
        }
    }
    // A topic that was deleted meanwhile has no configs to know.
    errors.retain(|error| !error.is_unknown_topic());
    survey.failed_many("the configs of some topics", &errors);
    found
}

/// Some configs of these brokers. A broker whose configs are unknown is missing.
pub(crate) async fn of_brokers(survey: &Survey<'_>, brokers: &[i32], keys: &[&str]) -> BTreeMap<i32, Values> {
    let described = described_brokers(survey, brokers, keys).await;
    described.into_iter().map(|(id, configs)| (id, Values::new(configs))).collect()
}

/// [`of_brokers`], with the synonyms of each value.
pub(crate) async fn described_brokers(
    survey: &Survey<'_>,
    brokers: &[i32],
    keys: &[&str],
) -> BTreeMap<i32, Vec<DescribeConfigsResourceResult>> {
    let describe = |id: i32| async move {
        let (name, what) = (id.to_string(), format!("broker {id}"));
        let request = describe_request(RESOURCE_BROKER, &[&name], Some(keys)).with_include_synonyms(true);
        let send = async { described(&what, survey.send(id, &request).await?) };
        let configs = survey.client.unless_denied::<DescribeConfigsRequest, _>(&what, send).await;
        let configs = configs.inspect_err(|error| survey.failed(format!("the configs of {what}"), error));
        Some((id, configs.ok()?))
    };
    join_all(brokers.iter().copied().map(describe)).await.into_iter().flatten().collect()
}
