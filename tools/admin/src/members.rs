//! The brokers of a cluster, and the reassignments between them.

use jackdaw_client::{Client, ClientError, host_in_address};
use jackdaw_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use jackdaw_protocol::messages::list_partition_reassignments_response::OngoingTopicReassignment;
use jackdaw_protocol::messages::{
    DescribeClusterRequest, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

const TIMEOUT_MS: i32 = 30_000;
/// From this version on, DescribeCluster can include fenced brokers.
const FENCED_SINCE: i16 = 2;

/// One broker.
#[derive(Debug, Clone)]
pub struct Broker {
    pub id: i32,
    pub address: String,
    pub rack: Option<String>,
    /// It is registered, but its heartbeats have timed out.
    pub fenced: bool,
}

impl Broker {
    fn of(described: &DescribeClusterBroker) -> Broker {
        Broker {
            id: described.broker_id.0,
            address: format!("{}:{}", host_in_address(&described.host), described.port),
            rack: described.rack.as_ref().map(ToString::to_string),
            fenced: described.is_fenced,
        }
    }
}

/// The cluster's id, its controller and its brokers.
#[derive(Debug, Clone)]
pub struct Members {
    pub cluster_id: String,
    pub(crate) controller: i32,
    pub brokers: Vec<Broker>,
}

impl Members {
    /// The ids of the brokers that are not fenced.
    pub fn active(&self) -> Vec<i32> {
        self.brokers.iter().filter(|broker| !broker.fenced).map(|broker| broker.id).collect()
    }
}

/// The members of the cluster.
pub async fn members(client: &Client) -> Result<Members, ClientError> {
    let has_fenced = client.any().await?.version::<DescribeClusterRequest>()? >= FENCED_SINCE;
    let request = DescribeClusterRequest::default().with_include_fenced_brokers(has_fenced);
    let response = client.ask(&request).await?;
    ClientError::check("cluster", response.error_code, response.error_message.as_deref())?;
    let mut brokers: Vec<Broker> = response.brokers.iter().map(Broker::of).collect();
    brokers.sort_by_key(|broker| broker.id);
    Ok(Members { cluster_id: response.cluster_id.to_string(), controller: response.controller_id.0, brokers })
}

/// The partitions that are being reassigned.
pub async fn reassignments(client: &Client) -> Result<ListPartitionReassignmentsResponse, ClientError> {
    let request = ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(None);
    // With ZooKeeper, other brokers do not forward this request.
    let response = client.controller().await?.send(&request).await?;
    ClientError::check("reassignments", response.error_code, response.error_message.as_deref())?;
    Ok(response)
}

/// The partitions in a response of [`reassignments`].
pub fn named(ongoing: &ListPartitionReassignmentsResponse) -> impl Iterator<Item = (String, i32)> {
    let named = |topic: &OngoingTopicReassignment| {
        let name = topic.name.to_string();
        topic.partitions.iter().map(move |partition| (name.clone(), partition.partition_index)).collect::<Vec<_>>()
    };
    ongoing.topics.iter().flat_map(named)
}

#[cfg(test)]
mod tests;
