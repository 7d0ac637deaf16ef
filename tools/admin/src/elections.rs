//! The elections that the active controller has not decided yet, with the logs that the replicas have reported.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::{Client, ClientError, human, topic_name};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use jackdaw_protocol::messages::{ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse};
use serde::{Deserialize, Serialize};

const TIMEOUT_MS: i32 = 30_000;

/// The elections of the partitions that have no leader.
#[derive(Deserialize)]
pub struct Overview {
    /// The number of partitions that get a leader once the `awaited` brokers have reported their logs.
    waiting: usize,
    awaited: Vec<i32>,
    /// The shortest time until one of them is elected without these brokers.
    remaining_ms: Option<u64>,
    /// The first partitions, including those that need an operator.
    pub listed: Vec<Status>,
    #[serde(default)]
    offline_leaders: BTreeMap<String, BTreeSet<i32>>,
}

impl Overview {
    /// Whether the log of the partition's leader is offline. The metadata of other brokers does not show that.
    pub fn has_offline_leader(&self, topic: &str, partition: i32) -> bool {
        self.offline_leaders.get(topic).is_some_and(|partitions| partitions.contains(&partition))
    }
}

/// The election of one partition.
#[derive(Deserialize)]
pub struct Status {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<Replica>,
    /// The active replica with the best log.
    pub best: Option<i32>,
}

impl Status {
    /// Whether an unclean election may find a leader: the `named` replica, or else any.
    pub fn has_candidate(&self, named: Option<i32>) -> bool {
        let is_candidate = |it: &Replica| !matches!(&*it.state, "absent" | "offline");
        self.replicas.iter().filter(|it| named.is_none_or(|named| named == it.broker)).any(is_candidate)
    }
}

/// What the controller knows about the log of one replica.
#[derive(Deserialize, Serialize)]
pub struct Replica {
    pub broker: i32,
    state: String,
    last_epoch: Option<i32>,
    end_offset: Option<i64>,
    pub description: String,
}

/// The reassignments and the elections of these partitions, which are sorted by topic, or of all. The elections are `None`
/// with Apache Kafka and with a controller of an earlier release.
pub async fn with_reassignments(
    client: &Client,
    partitions: Option<&[(String, i32)]>,
) -> Result<(ListPartitionReassignmentsResponse, Option<Overview>), ClientError> {
    let topic = |same: &[(String, i32)]| {
        let topic = ListPartitionReassignmentsTopics::default().with_name(topic_name(&same[0].0));
        topic.with_partition_indexes(same.iter().map(|(_, index)| *index).collect())
    };
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(partitions.map(|all| all.chunk_by(|one, other| one.0 == other.0).map(topic).collect()))
        .with_field(fields::WANTS_ELECTIONS, ());
    let response = client.controller().await?.send(&request).await?;
    ClientError::check("reassignments", response.error_code, response.error_message.as_deref())?;
    let elections = response.field(fields::ELECTIONS).and_then(|json| json.parse().ok());
    Ok((response, elections))
}

/// A sentence that names the awaited brokers, if there are any.
pub fn describe_wait(overview: &Overview) -> Option<String> {
    let brokers: Vec<String> = overview.awaited.iter().map(|id| format!("broker {id}")).collect();
    let subject = match overview.waiting {
        0 => return None,
        1 => "the leader election of 1 partition waits".to_owned(),
        count => format!("the leader elections of {count} partitions wait"),
    };
    let limit = overview.remaining_ms.map(|ms| human::duration(i64::try_from(ms).unwrap_or(i64::MAX)));
    let limit = limit.map(|left| format!(", for another {left}")).unwrap_or_default();
    Some(format!("{subject} for the logs of {}{limit}", brokers.join(", ")))
}
