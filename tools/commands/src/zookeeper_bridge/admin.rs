//! Executes the requests of Kafka's tools in the cluster, and reads the configs of its topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use jackdaw_client::configs::describe_request;
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS};
use jackdaw_client::{ClientError, Connection, RESOURCE_TOPIC, is_retriable, topic_name};
use jackdaw_protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use jackdaw_protocol::messages::{BrokerId, CreatePartitionsRequest, ResponseError};
use jackdaw_terminal::output::visible;
use tracing::{error, info, warn};
use uuid::Uuid;

use super::poller::Poller;
use super::requests::{self, Request};
use super::tree::Tree;
use super::znodes::Configs;
use crate::topic::SOURCE_TOPIC;

/// Metadata does not reveal a change of configs, so those of all topics are read this often.
const CONFIG_INTERVAL: Duration = Duration::from_secs(30);
const TOPICS_PER_DESCRIBE: usize = 200;

/// The requests that the bridge executes. ZooKeeper authenticates no client, so it lends its principal only if the operator allows it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Permissions {
    pub(super) create: bool,
    pub(super) delete: bool,
    pub(super) alter_configs: bool,
}

pub(super) struct Admin {
    permissions: Permissions,
    /// A topic is missing while its configs are unknown.
    configs: BTreeMap<String, Configs>,
    /// The topics that were described since `described_since`, with their ids.
    described: BTreeMap<String, Uuid>,
    described_since: Instant,
}

/// Why a request was not executed.
enum Failure {
    Rejected(String),
    Retriable(ClientError),
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        // A topic that exists appears in the next view.
        if error.is_retriable() || error.code() == Some(ResponseError::TopicAlreadyExists) {
            Failure::Retriable(error)
        } else {
            Failure::Rejected(error.to_string())
        }
    }
}

impl Admin {
    pub(super) fn new(permissions: Permissions) -> Admin {
        Admin { permissions, configs: BTreeMap::new(), described: BTreeMap::new(), described_since: Instant::now() }
    }

    pub(super) fn configs(&self) -> &BTreeMap<String, Configs> {
        &self.configs
    }

    /// Reads the configs of new topics, or of all when that is due. Returns whether any have changed.
    pub(super) async fn refresh_configs(&mut self, poller: &Poller) -> bool {
        if self.described_since.elapsed() >= CONFIG_INTERVAL {
            self.described.clear();
            self.described_since = Instant::now();
        }
        let topics = &poller.view().topics;
        self.configs.retain(|name, _| topics.contains_key(name));
        let due = topics.iter().filter(|(name, topic)| self.described.get(*name) != Some(&topic.id));
        let due: Vec<&str> = due.map(|(name, _)| name.as_str()).collect();
        let mut changed = false;
        for names in due.chunks(TOPICS_PER_DESCRIBE) {
            let request = describe_request(RESOURCE_TOPIC, names, None);
            let (results, mut failure) = match poller.send(&request).await {
                Ok(response) => (response.results, None),
                Err(error) => {
                    warn!("cannot read the configs of topics: {}", visible(&error.to_string()));
                    break;
                }
            };
            for result in results.into_iter().filter(|result| !is_retriable(result.error_code)) {
                let name = result.resource_name.to_string();
                let Some(topic) = topics.get(&name) else { continue };
                self.described.insert(name.clone(), topic.id);
                if result.error_code != 0 {
                    let message = result.error_message.as_deref();
                    failure = Some(ClientError::kafka(format!("topic {name}"), result.error_code, message));
                    continue;
                }
                let set = result.configs.iter().filter(|config| config.config_source == SOURCE_TOPIC);
                let set = set.filter_map(|config| Some((config.name.to_string(), config.value.as_ref()?.to_string())));
                let configs: Configs = set.collect();
                changed |= self.configs.get(&name) != Some(&configs);
                self.configs.insert(name, configs);
            }
            if let Some(error) = failure {
                warn!("cannot read the configs of {}", visible(&error.to_string()));
            }
        }
        changed
    }

    /// Executes the requests in the tree. Returns the topics whose request must stay in the tree, because it will be
    /// retried or the view does not show its result yet.
    pub(super) async fn execute(&mut self, tree: &Tree, poller: &mut Poller) -> BTreeSet<String> {
        let mut pending = BTreeSet::new();
        for (name, request) in requests::find(tree, poller.view(), &self.configs) {
            let action = match &request {
                Request::Create { .. } => "create",
                Request::AddPartitions { .. } => "add partitions to",
                Request::AlterConfigs(_) => "alter the configs of",
                Request::Delete(_) => "delete",
                Request::Invalid(_) => "create, alter or delete",
            };
            let what = visible(&format!("the request to {action} topic {name}"));
            match self.send(&name, &request, poller).await {
                Ok(()) => {
                    info!("executed {what}");
                    poller.expect_change();
                    if let Request::AlterConfigs(changes) = request {
                        let configs = self.configs.entry(name).or_default();
                        configs.retain(|key, _| !changes.contains_key(key));
                        configs.extend(changes.into_iter().filter_map(|(key, value)| Some((key, value?))));
                    } else {
                        pending.insert(name);
                    }
                }
                Err(Failure::Rejected(reason)) => error!("rejected {what}: {}", visible(&reason)),
                Err(Failure::Retriable(error)) => {
                    warn!("will retry {what}: {}", visible(&error.to_string()));
                    poller.expect_change();
                    pending.insert(name);
                }
            }
        }
        pending
    }

    async fn send(&self, name: &str, request: &Request, poller: &Poller) -> Result<(), Failure> {
        let needs = |flag: &str| Err(Failure::Rejected(format!("the bridge runs without {flag}")));
        let result = match request {
            Request::Invalid(reason) => return Err(Failure::Rejected(reason.clone())),
            Request::Create { .. } | Request::AddPartitions { .. } if !self.permissions.create => {
                return needs("--allow-create");
            }
            Request::Delete(_) if !self.permissions.delete => return needs("--allow-delete"),
            Request::AlterConfigs(_) if !self.permissions.alter_configs => return needs("--allow-alter-configs"),
            Request::Create { assignment, configs } => {
                let (assignment, configs) = (assignment.clone(), configs.clone().into_iter().collect());
                let topic = NewTopic { assignment, configs, ..NewTopic::named(name) };
                poller.connection()?.create_topic(&topic, TIMEOUT_MS).await
            }
            Request::AddPartitions { total, assignment } => {
                add_partitions(poller.connection()?, name, *total, assignment).await
            }
            Request::AlterConfigs(changes) => {
                let changes: Vec<_> = changes.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
                poller.connection()?.alter_configs((RESOURCE_TOPIC, name), &changes, false).await
            }
            Request::Delete(id) => poller.connection()?.delete_topic_by_id(*id, TIMEOUT_MS).await,
        };
        result.map_err(|error| match error {
            // The log line already names the topic.
            ClientError::Kafka { code, message, .. } => {
                ClientError::kafka("the cluster responded", code, message.as_deref()).into()
            }
            other => other.into(),
        })
    }
}

fn broker_ids(replicas: &[i32]) -> Vec<BrokerId> {
    replicas.iter().copied().map(BrokerId).collect()
}

async fn add_partitions(
    connection: &Connection,
    name: &str,
    total: usize,
    assignment: &[Vec<i32>],
) -> Result<(), ClientError> {
    let assignments =
        assignment.iter().map(|replicas| CreatePartitionsAssignment::default().with_broker_ids(broker_ids(replicas)));
    let topic = CreatePartitionsTopic::default()
        .with_name(topic_name(name))
        .with_count(i32::try_from(total).unwrap_or(i32::MAX))
        .with_assignments(Some(assignments.collect()));
    let request = CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS);
    let result = connection.send(&request).await?.results.pop();
    let result = result.ok_or_else(|| connection.missing_result::<CreatePartitionsRequest>())?;
    ClientError::check(format!("topic {name}"), result.error_code, result.error_message.as_deref())
}
