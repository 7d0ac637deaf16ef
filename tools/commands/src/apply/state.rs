//! Reads the topics and users of a cluster, in a few requests.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_admin::settings::source_name;
use jackdaw_client::configs::describe_request;
use jackdaw_client::topics::TIMEOUT_MS;
use jackdaw_client::{Client, ClientError, Connection, RESOURCE_TOPIC};
use jackdaw_protocol::messages::{ListPartitionReassignmentsRequest, ResponseError};
use jackdaw_security::acl::{Acl, Filter};

use super::declared::Declared;
use super::schema::{self, QUOTAS};
use crate::user::Mechanism;
use crate::{acl, quota, user};

/// The response, about 2 KB for each topic, must fit the `admin.response.max.bytes` of a small node.
const TOPICS_PER_REQUEST: usize = 250;

#[derive(Default)]
pub(super) struct State {
    pub(super) topics: BTreeMap<String, Topic>,
    pub(super) users: BTreeMap<String, User>,
    pub(super) has_authorizer: bool,
    /// What no document can express.
    pub(super) omitted: Vec<String>,
}

#[derive(Default)]
pub(super) struct Topic {
    pub(super) partitions: usize,
    /// The replication factor after the reassignments in progress.
    pub(super) replicas: usize,
    pub(super) overrides: BTreeMap<String, String>,
    /// The effective values of the declared configs that have no override.
    pub(super) defaults: BTreeMap<String, String>,
}

#[derive(Default)]
pub(super) struct User {
    /// Each with its number of iterations.
    pub(super) credentials: Vec<(Mechanism, i32)>,
    pub(super) acls: BTreeSet<Acl>,
    pub(super) quotas: BTreeMap<String, f64>,
}

impl State {
    /// Reads what a plan for `declared` needs, or else everything but the internal topics.
    pub(super) async fn read(
        client: &Client,
        controller: &Connection,
        declared: Option<&Declared>,
    ) -> Result<State, ClientError> {
        let mut state = State::default();
        state.read_topics(client, controller, declared).await?;
        state.read_configs(controller, declared).await?;
        if declared.is_none_or(|declared| !declared.users.is_empty()) {
            state.read_users(client).await?;
        }
        Ok(state)
    }

    async fn read_topics(
        &mut self,
        client: &Client,
        controller: &Connection,
        declared: Option<&Declared>,
    ) -> Result<(), ClientError> {
        let mut topics = client.topics().await?;
        topics.retain(|name, topic| declared.map_or(!topic.internal, |declared| declared.topics.contains_key(name)));
        // A principal that may not describe the cluster gets an empty list, and can still manage its topics.
        let request = ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(None);
        for moving in controller.send(&request).await?.topics {
            let Some(topic) = topics.get_mut(moving.name.as_str()) else { continue };
            for it in moving.partitions {
                let target = it.replicas.iter().filter(|id| !it.removing_replicas.contains(id)).map(|id| id.0);
                topic
                    .partitions
                    .entry(it.partition_index)
                    .and_modify(|partition| partition.replicas = target.collect());
            }
        }
        for (name, topic) in topics {
            let (partitions, replicas) = (topic.partitions.len(), topic.replication_factor());
            if topic.partitions.values().any(|partition| partition.replicas.len() != replicas) {
                self.omitted.push(format!("the lower replication factor of some partitions of topic {name}"));
            }
            self.topics.insert(name, Topic { partitions, replicas, ..Topic::default() });
        }
        Ok(())
    }

    async fn read_configs(&mut self, broker: &Connection, declared: Option<&Declared>) -> Result<(), ClientError> {
        let names = Vec::from_iter(self.topics.keys().map(String::as_str));
        let requests =
            Vec::from_iter(names.chunks(TOPICS_PER_REQUEST).map(|it| describe_request(RESOURCE_TOPIC, it, None)));
        for request in requests {
            for result in broker.send(&request).await?.results {
                let name = result.resource_name.as_str();
                ClientError::check(
                    format!("configs of topic {name}"),
                    result.error_code,
                    result.error_message.as_deref(),
                )?;
                let Some(topic) = self.topics.get_mut(name) else { continue };
                let wanted = declared.and_then(|declared| declared.topics.get(name));
                for config in &result.configs {
                    let (key, is_override) =
                        (config.name.as_str(), source_name(config.config_source) == "DYNAMIC_TOPIC_CONFIG");
                    if is_override || wanted.is_some_and(|wanted| wanted.configs.contains_key(key)) {
                        let values = if is_override { &mut topic.overrides } else { &mut topic.defaults };
                        match &config.value {
                            Some(value) => drop(values.insert(key.to_owned(), value.to_string())),
                            None => self.omitted.push(format!("the hidden config {key} of topic {name}")),
                        }
                    }
                }
            }
        }
        Ok(())
    }

    async fn read_users(&mut self, client: &Client) -> Result<(), ClientError> {
        for it in user::credentials(client, None).await? {
            match Mechanism::ALL.into_iter().find(|mechanism| mechanism.name() == it.mechanism) {
                Some(mechanism) => self.users.entry(it.user).or_default().credentials.push((mechanism, it.iterations)),
                None => self.omitted.push(format!("a credential of user {} with an unknown mechanism", it.user)),
            }
        }
        for listed in quota::quotas(client, &[], false).await? {
            let entity = Vec::from_iter(listed.entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())));
            for (key, value) in listed.quotas {
                match entity[..] {
                    [(quota::USER, Some(name))] if schema::word(&QUOTAS, &key).is_some() => {
                        self.users.entry(name.to_owned()).or_default().quotas.insert(key, value);
                    }
                    _ => self.omitted.push(format!("the quota {key}={value} of {}", quota::named(&entity))),
                }
            }
        }
        let resources = match acl::describe(client, &Filter::any()).await {
            Err(error) if error.code() == Some(ResponseError::SecurityDisabled) => return Ok(()),
            resources => resources?,
        };
        self.has_authorizer = true;
        for (resource, entry) in acl::each_acl(&resources) {
            match acl::parse(resource, entry).filter(schema::can_express) {
                Some(acl) => drop(self.users.entry(acl.principal.name.clone()).or_default().acls.insert(acl)),
                None => self.omitted.push(format!("the ACL {}", acl::Shown::read(resource, entry).line())),
            }
        }
        Ok(())
    }
}
