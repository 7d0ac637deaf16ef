//! The harness's admin client: leaders, ISRs, elections, reassignments and quorum voters.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jackdaw_client::topics::NewTopic;
use jackdaw_client::{ClientError, LATEST, READ_COMMITTED, Topic, text, topic_name};
use jackdaw_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use jackdaw_protocol::messages::elect_leaders_request::TopicPartitions;
use jackdaw_protocol::messages::{
    AddRaftVoterRequest, AlterPartitionReassignmentsRequest, BrokerId, DescribeQuorumRequest,
    DescribeTopicPartitionsRequest, ElectLeadersRequest, RemoveRaftVoterRequest, ResponseError, StrBytes,
    add_raft_voter_request,
};
use uuid::Uuid;

use super::workloads::client::{ChaosClient, attempt};

const PAUSE: Duration = Duration::from_millis(100);
const METADATA: &str = "__cluster_metadata";

/// Asks whoever answers, again and again until its patience ends.
pub(super) struct Admin {
    client: ChaosClient,
    /// One for each node, which asks no other.
    pub(super) each: Vec<ChaosClient>,
}

/// What one node knows.
pub(super) struct View {
    /// Node ids of the brokers that are not fenced.
    pub(super) brokers: Vec<i32>,
    pub(super) topics: BTreeMap<String, Topic>,
}

/// Replicas that may lead although they are not in sync, of each partition that has some.
pub(super) type Eligible = BTreeMap<(String, i32), Vec<i32>>;

/// A voter of the metadata quorum.
#[derive(Debug, Clone)]
pub(super) struct Voter {
    pub(super) id: i32,
    pub(super) directory: Uuid,
}

impl Admin {
    pub(super) fn new(bootstrap: &[String]) -> Admin {
        let each = bootstrap.iter().map(|address| ChaosClient::new(std::slice::from_ref(address), 0)).collect();
        Admin { client: ChaosClient::new(bootstrap, 0), each }
    }

    /// What each node knows of the others and of all topics, in the order of their ids; the first error, if one does not say.
    pub(super) async fn views(&mut self) -> Result<Vec<View>, ClientError> {
        let mut views = Vec::new();
        for client in &mut self.each {
            let asked = async {
                let client = client.get().await?;
                Ok(View { brokers: client.nodes().await?, topics: client.topics().await? })
            };
            match attempt(asked).await {
                Ok(view) => views.push(view),
                Err(error) => {
                    client.forget();
                    return Err(error);
                }
            }
        }
        Ok(views)
    }

    /// Whether every leader of a topic answers as one.
    pub(super) async fn all_lead(&mut self, topic: &Topic) -> Result<(), ClientError> {
        let wanted: Vec<(i32, i64)> = topic.partitions.keys().map(|index| (*index, LATEST)).collect();
        let asked = async { self.client.get().await?.list_offsets(&topic.name, &wanted, READ_COMMITTED).await };
        let found = attempt(asked).await;
        if found.is_err() {
            self.client.forget();
        }
        found.map(drop)
    }

    /// Tries until it succeeds or time is up.
    pub(super) async fn insist<T>(
        &mut self,
        patience: Duration,
        mut once: impl AsyncFnMut(&mut ChaosClient) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let deadline = Instant::now() + patience;
        loop {
            match attempt(once(&mut self.client)).await {
                Ok(found) => return Ok(found),
                Err(error) => {
                    self.client.forget();
                    if Instant::now() > deadline {
                        return Err(error);
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    /// Makes a topic; that it is there already is fine.
    pub(super) async fn create(
        &mut self,
        name: &str,
        partitions: i32,
        replicas: i16,
        configs: &[(String, String)],
        patience: Duration,
    ) -> Result<(), ClientError> {
        let topic = NewTopic {
            partitions: Some(partitions),
            replication_factor: Some(replicas),
            configs: configs.to_vec(),
            ..NewTopic::named(name)
        };
        self.insist(patience, async |client| {
            match client.get().await?.controller().await?.create_topic(&topic, 3_000).await {
                Err(error) if error.code() == Some(ResponseError::TopicAlreadyExists) => Ok(()),
                result => result,
            }
        })
        .await
    }

    /// All topics, as whoever answers at once sees them.
    pub(super) async fn topics(&mut self) -> Result<BTreeMap<String, Topic>, ClientError> {
        self.topics_within(Duration::ZERO).await
    }

    pub(super) async fn topics_within(&mut self, patience: Duration) -> Result<BTreeMap<String, Topic>, ClientError> {
        self.insist(patience, async |client| client.get().await?.topics().await).await
    }

    /// The brokers that are not fenced, as whoever answers sees them.
    pub(super) async fn brokers(&mut self) -> Result<Vec<i32>, ClientError> {
        self.insist(Duration::ZERO, async |client| client.get().await?.nodes().await).await
    }

    /// Leader of the metadata quorum, and its voters.
    pub(super) async fn quorum(&mut self, patience: Duration) -> Result<(i32, Vec<Voter>), ClientError> {
        self.insist(patience, async |client| ask_quorum(client).await).await
    }

    /// What one node knows: the topics, and the leader of the quorum, -1 if it knows of none; none if it does not say.
    pub(super) async fn seen_by(&mut self, node: usize) -> Option<(BTreeMap<String, Topic>, i32)> {
        let client = &mut self.each[node - 1];
        let topics = attempt(async { client.get().await?.topics().await }).await;
        if topics.is_err() {
            client.forget();
        }
        let topics = topics.ok()?;
        let controller = attempt(ask_quorum(client)).await.map(|(leader, _)| leader);
        if controller.is_err() {
            client.forget();
        }
        Some((topics, controller.unwrap_or(-1)))
    }

    /// What one node knows of replicas that may lead although they are not in sync (KIP-966). None where the broker does not
    /// tell.
    pub(super) async fn eligible(&mut self, node: usize) -> Eligible {
        // All topics: one answer holds 2000 partitions, more than a run has.
        let request = DescribeTopicPartitionsRequest::default();
        let client = &mut self.each[node - 1];
        let asked = attempt(async { client.get().await?.any().await?.send(&request).await }).await;
        if asked.is_err() {
            client.forget();
        }
        let mut eligible = Eligible::new();
        for topic in asked.map(|answer| answer.topics).unwrap_or_default() {
            let name = topic.name.as_ref().map(|name| name.to_string()).unwrap_or_default();
            for partition in topic.partitions {
                let ids: Vec<i32> = partition.eligible_leader_replicas.iter().flatten().map(|id| id.0).collect();
                if !ids.is_empty() {
                    eligible.insert((name.clone(), partition.partition_index), ids);
                }
            }
        }
        eligible
    }

    /// The broker that coordinates a group.
    pub(super) async fn coordinator(&mut self, group: &str, patience: Duration) -> Result<i32, ClientError> {
        self.coordinator_of(0, group, patience).await
    }

    /// The broker that coordinates what has this name: of a group, or of a transactional id.
    pub(super) async fn coordinator_of(
        &mut self,
        key_type: i8,
        name: &str,
        patience: Duration,
    ) -> Result<i32, ClientError> {
        use jackdaw_protocol::messages::FindCoordinatorRequest;
        let request = FindCoordinatorRequest::default().with_key_type(key_type).with_coordinator_keys(vec![text(name)]);
        self.insist(patience, async |client| {
            let answer = client.get().await?.any().await?.send(&request).await?;
            let found = answer.coordinators.first();
            let found = found.ok_or_else(|| ClientError::NoLeader { what: name.to_owned() })?;
            ClientError::check("coordinator", found.error_code, None)?;
            Ok(found.node_id.0)
        })
        .await
    }

    /// Ends of the partitions of a topic, for those who read everything or what is committed.
    pub(super) async fn ends(
        &mut self,
        topic: &Topic,
        isolation: i8,
        patience: Duration,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let wanted: Vec<(i32, i64)> = topic.partitions.keys().map(|index| (*index, LATEST)).collect();
        self.insist(patience, async |client| client.get().await?.list_offsets(&topic.name, &wanted, isolation).await)
            .await
    }

    /// Gives leadership back to the first replicas.
    pub(super) async fn elect_preferred(&mut self) -> Result<(), ClientError> {
        let request = ElectLeadersRequest::default()
            .with_election_type(0)
            .with_topic_partitions(None::<Vec<TopicPartitions>>)
            .with_timeout_ms(2_000);
        let asked = async {
            let answer = self.client.get().await?.controller().await?.send(&request).await?;
            ClientError::check("election", answer.error_code, None)
        };
        let done = attempt(asked).await;
        if done.is_err() {
            self.client.forget();
        }
        done
    }

    /// Moves partitions of a topic to these replicas.
    pub(super) async fn reassign(&mut self, name: &str, to: &BTreeMap<i32, Vec<i32>>) -> Result<(), ClientError> {
        self.reassign_within(name, to, Duration::ZERO).await
    }

    pub(super) async fn reassign_within(
        &mut self,
        name: &str,
        to: &BTreeMap<i32, Vec<i32>>,
        patience: Duration,
    ) -> Result<(), ClientError> {
        let partitions = to.iter().map(|(index, replicas)| {
            let replicas = replicas.iter().map(|id| BrokerId(*id)).collect();
            ReassignablePartition::default().with_partition_index(*index).with_replicas(Some(replicas))
        });
        let topic = ReassignableTopic::default().with_name(topic_name(name)).with_partitions(partitions.collect());
        let request = AlterPartitionReassignmentsRequest::default().with_timeout_ms(3_000).with_topics(vec![topic]);
        self.insist(patience, async |client| {
            let answer = client.get().await?.controller().await?.send(&request).await?;
            ClientError::check("reassignment", answer.error_code, answer.error_message.as_deref())?;
            let mut partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            partitions.try_for_each(|partition| ClientError::check("reassignment", partition.error_code, None))
        })
        .await
    }

    pub(super) async fn remove_voter(&mut self, voter: &Voter) -> Result<(), ClientError> {
        let request = RemoveRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(voter.id)
            .with_voter_directory_id(voter.directory);
        self.insist(Duration::ZERO, async |client| {
            let answer = client.get().await?.any().await?.send(&request).await?;
            ClientError::check("remove voter", answer.error_code, answer.error_message.as_deref())
        })
        .await
    }

    /// Adds a node with whatever directory it has.
    pub(super) async fn add_voter(&mut self, id: i32, address: &str) -> Result<(), ClientError> {
        let (host, port) = jackdaw_protocol::address::split(address).unwrap_or((address, 0));
        let listener = add_raft_voter_request::Listener::default()
            .with_name(StrBytes::from_static_str("CONTROLLER"))
            .with_host(text(host))
            .with_port(port);
        let request = AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_timeout_ms(3_000)
            .with_voter_id(id)
            .with_voter_directory_id(Uuid::nil())
            .with_listeners(vec![listener]);
        self.insist(Duration::ZERO, async |client| {
            let answer = client.get().await?.any().await?.send(&request).await?;
            ClientError::check("add voter", answer.error_code, answer.error_message.as_deref())
        })
        .await
    }

    /// What any node still misses, or any leader.
    pub(super) async fn missing(&mut self) -> Option<String> {
        let views = match self.views().await {
            Ok(views) => views,
            Err(error) => return Some(error.to_string()),
        };
        let incomplete = (1..).zip(&views).find_map(|(node, view)| {
            let why = incomplete(view, views.len())?;
            Some(format!("node {node} reports: {why}"))
        });
        if incomplete.is_some() {
            return incomplete;
        }
        let topics = views.into_iter().next().map(|view| view.topics).unwrap_or_default();
        for topic in topics.values() {
            if let Err(error) = self.all_lead(topic).await {
                return Some(error.to_string());
            }
        }
        None
    }
}

fn incomplete(view: &View, nodes: usize) -> Option<String> {
    if view.brokers.len() < nodes {
        return Some(format!("only brokers {:?} are available", view.brokers));
    }
    view.topics.iter().find_map(|(name, topic)| {
        topic.partitions.iter().find_map(|(index, partition)| {
            let (is, all) = (&partition.in_sync, &partition.replicas);
            if partition.leader < 0 {
                Some(format!("{name}-{index} has no leader"))
            } else if is.len() < all.len() {
                Some(format!("{name}-{index} is under-replicated: ISR {is:?}, replicas {all:?}"))
            } else {
                None
            }
        })
    })
}

async fn ask_quorum(client: &mut ChaosClient) -> Result<(i32, Vec<Voter>), ClientError> {
    let topic =
        TopicData::default().with_topic_name(topic_name(METADATA)).with_partitions(vec![PartitionData::default()]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    let answer = client.get().await?.any().await?.send(&request).await?;
    ClientError::check("describe quorum", answer.error_code, None)?;
    let partition = answer.topics.first().and_then(|topic| topic.partitions.first());
    let partition = partition.ok_or_else(|| ClientError::NoLeader { what: METADATA.to_owned() })?;
    ClientError::check("describe quorum", partition.error_code, None)?;
    let voters = partition.current_voters.iter();
    let voters = voters.map(|voter| Voter { id: voter.replica_id.0, directory: voter.replica_directory_id });
    Ok((partition.leader_id.0, voters.collect()))
}
