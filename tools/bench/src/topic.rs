//! The topic of a run: its placement, its creation, and the wait for its leaders.

use std::net::ToSocketAddrs;
use std::thread;
use std::time::{Duration, Instant};

use jackdaw_client::topic_name;
use jackdaw_client::topics::NewTopic;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::metadata_response::MetadataResponseBroker;
use jackdaw_protocol::messages::{BrokerId, ListOffsetsRequest, MetadataRequest, ResponseError};
use uuid::Uuid;

use crate::BenchError;
use crate::args::{Target, resolve};
use crate::control::Control;

const READY_WITHIN: Duration = Duration::from_secs(20);

/// The topic of a run.
#[derive(Debug, Clone)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) id: Uuid,
    pub(crate) partitions: i32,
    /// Brokers that hold each partition, at least.
    pub(crate) replication_factor: usize,
}

impl Topic {
    /// A topic that exists nowhere, for servers that do not look.
    pub(crate) fn imagined(target: &Target) -> Self {
        Self { name: target.topic_name("bare"), id: Uuid::nil(), partitions: target.partitions, replication_factor: 1 }
    }

    /// Creates the topic, unless it is there already, and waits until each of its partitions has a leader.
    pub(crate) fn create(client: &Control, target: &Target, kind: &str) -> Result<Self, BenchError> {
        let name = target.topic_name(kind);
        if target.existing {
            return Self::wait_for_leaders(client, name, target.partitions);
        }
        let mut topic =
            NewTopic { name: name.clone(), configs: target.configs.clone(), ..Self::placed(client, target)? };
        if target.write_caching {
            topic.configs.push(("write.caching".to_owned(), "true".to_owned()));
        }
        match client.create_topic(&topic) {
            Err(error) if target.write_caching && error.code() == Some(ResponseError::InvalidConfig) => {
                topic.configs.pop();
                client.create_topic(&topic)?;
            }
            result => result?,
        }
        Self::wait_for_leaders(client, name, target.partitions)
    }

    /// Partitions that the measured broker leads: the load goes to no other one.
    fn placed(client: &Control, target: &Target) -> Result<NewTopic, BenchError> {
        let nodes = client.send(&MetadataRequest::default().with_topics(Some(Vec::new())))?.brokers;
        let wanted = usize::from(target.replication_factor.unsigned_abs());
        if nodes.len() < 2 && wanted == 1 {
            return Ok(NewTopic {
                partitions: Some(target.partitions),
                replication_factor: Some(1),
                ..NewTopic::default()
            });
        }
        if nodes.len() < wanted {
            let text = format!("--replication-factor {wanted}: the cluster has only {} brokers now", nodes.len());
            return Err(BenchError::Arguments(text));
        }
        let address = resolve(&target.bootstrap_server)?;
        let is_measured = |node: &&MetadataResponseBroker| {
            (node.host.as_str(), node.port as u16)
                .to_socket_addrs()
                .is_ok_and(|mut found| found.any(|at| at == address))
        };
        let measured = nodes.iter().find(is_measured).map(|node| node.node_id).ok_or_else(|| {
            let known: Vec<String> = nodes.iter().map(|node| format!("{}:{}", node.host, node.port)).collect();
            BenchError::Arguments(format!(
                "{address} is not an advertised address of any broker in the cluster: use one of {}",
                known.join(", ")
            ))
        })?;
        let others: Vec<BrokerId> = nodes.iter().map(|node| node.node_id).filter(|&id| id != measured).collect();
        if others.len() + 1 < nodes.len() {
            let why = format!("it lists broker {} more than once", measured.0);
            return Err(BenchError::Malformed { what: "Metadata response", why });
        }
        let assignment = |index: i32| {
            let first = index.unsigned_abs() as usize;
            let followers = (first..first + wanted - 1).map(|at| others[at % others.len()]);
            std::iter::once(measured).chain(followers).map(|id| id.0).collect()
        };
        Ok(NewTopic { assignment: (0..target.partitions).map(assignment).collect(), ..NewTopic::default() })
    }

    fn wait_for_leaders(client: &Control, name: String, partitions: i32) -> Result<Self, BenchError> {
        let asked = MetadataRequestTopic::default().with_name(Some(topic_name(&name)));
        let request = MetadataRequest::default().with_topics(Some(vec![asked])).with_allow_auto_topic_creation(false);
        let deadline = Instant::now() + READY_WITHIN;
        loop {
            let answer = client.send(&request)?;
            let ready = answer.topics.first().filter(|topic| {
                let led = topic.partitions.iter().filter(|p| p.error_code == 0 && p.leader_id.0 >= 0).count();
                topic.error_code == 0 && i32::try_from(led) == Ok(partitions)
            });
            if let Some(topic) = ready
                && Self::is_served(client, &name, partitions)?
            {
                let replicas = topic.partitions.iter().map(|partition| partition.replica_nodes.len());
                let replication_factor = replicas.min().unwrap_or(0);
                return Ok(Self { id: topic.topic_id, name, partitions, replication_factor });
            }
            if Instant::now() >= deadline {
                return Err(BenchError::NotReady { topic: name, seconds: READY_WITHIN.as_secs() });
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Whether the leader knows that it is one: Kafka names it in Metadata a little earlier.
    fn is_served(client: &Control, name: &str, partitions: i32) -> Result<bool, BenchError> {
        let latest = |partition| ListOffsetsPartition::default().with_partition_index(partition).with_timestamp(-1);
        let topic = ListOffsetsTopic::default()
            .with_name(topic_name(name))
            .with_partitions((0..partitions).map(latest).collect());
        let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
        let answer = client.send(&request)?;
        Ok(answer.topics.iter().flat_map(|topic| &topic.partitions).all(|partition| partition.error_code == 0))
    }
}
