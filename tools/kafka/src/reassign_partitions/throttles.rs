//! The configs that throttle a reassignment: rates on brokers, and lists of replicas on topics (KIP-73).

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::{Client, ClientError, RESOURCE_BROKER, RESOURCE_TOPIC};
use jackdaw_terminal::output::CliError;

use super::plan::{self, Assignment, Plan, plural};
use super::state::Reassignments;
use crate::json_file::TopicPartition;
use crate::printing::{joined, print};

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const LOG_DIR_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

/// The brokers that a partition is copied from, and those that it is copied to.
type Transfer = [BTreeSet<i32>; 2];

/// The transfers of the reassignments in progress and of the proposed ones, because a topic has one list for all.
fn transfers<'a>(
    ongoing: &'a Reassignments,
    current: &Assignment,
    proposed: &'a Assignment,
) -> BTreeMap<&'a TopicPartition, Transfer> {
    let mut transfers = BTreeMap::new();
    for (partition, it) in ongoing {
        let sources = it.replicas.iter().copied().filter(|id| !it.adding.contains(id));
        transfers.insert(partition, [sources.collect(), it.adding.iter().copied().collect()]);
    }
    for (partition, replicas) in proposed {
        let [sources, destinations]: &mut Transfer = transfers
            .entry(partition)
            .or_insert_with(|| [current.get(partition).into_iter().flatten().copied().collect(), BTreeSet::new()]);
        *destinations = replicas.iter().copied().filter(|id| !sources.contains(id)).collect();
    }
    transfers
}

/// Changes the configs of a broker through that broker. One that is down has them changed by the controller.
async fn alter_broker(client: &Client, id: i32, changes: &[(&str, Option<&str>)]) -> Result<(), ClientError> {
    let connection = match client.broker(id).await {
        Ok(connection) => connection,
        Err(_) => client.controller().await?,
    };
    connection.alter_configs((RESOURCE_BROKER, &id.to_string()), changes, false).await
}

pub(super) async fn limit_replication(
    client: &Client,
    (ongoing, current, proposed): (&Reassignments, &Assignment, &Assignment),
    rate: i64,
) -> Result<(), CliError> {
    let transfers = transfers(ongoing, current, proposed);
    let mut lists = BTreeMap::<&str, [BTreeSet<String>; 2]>::new();
    for (partition, transfer) in &transfers {
        for (list, brokers) in lists.entry(&partition.topic).or_default().iter_mut().zip(transfer) {
            list.extend(brokers.iter().map(|id| format!("{}:{id}", partition.index)));
        }
    }
    let controller = client.controller().await?;
    for (topic, lists) in lists {
        let [leaders, followers] = lists.map(|list| joined(list, ","));
        let changes = [(LEADER_REPLICAS, Some(leaders.as_str())), (FOLLOWER_REPLICAS, Some(followers.as_str()))];
        controller.alter_configs((RESOURCE_TOPIC, topic), &changes, false).await?;
    }
    let rate = rate.to_string();
    for &id in transfers.values().flatten().flatten().collect::<BTreeSet<_>>() {
        alter_broker(client, id, &[(LEADER_RATE, Some(&rate)), (FOLLOWER_RATE, Some(&rate))]).await?;
    }
    print(&format!("The inter-broker throttle limit was set to {rate} B/s"))
}

pub(super) async fn limit_directory_moves(client: &Client, plan: &Plan, rate: i64) -> Result<(), CliError> {
    for id in plan.moving_brokers() {
        alter_broker(client, id, &[(LOG_DIR_RATE, Some(&rate.to_string()))]).await?;
    }
    print(&format!("The replica-alter-dir throttle limit was set to {rate} B/s"))
}

/// Removes the throttles of these brokers, and of the plan's brokers and topics. One failure does not keep the others.
pub(super) async fn clear(client: &Client, plan: &Plan, mut brokers: BTreeSet<i32>) -> Result<(), CliError> {
    brokers.extend(plan::brokers(&plan.replicas));
    print(&format!("Clearing broker-level throttles on broker{} {}", plural(brokers.len()), joined(&brokers, ",")))?;
    let mut result = Ok(());
    for id in brokers {
        let cleared =
            alter_broker(client, id, &[(LEADER_RATE, None), (FOLLOWER_RATE, None), (LOG_DIR_RATE, None)]).await;
        result = result.and(cleared);
    }
    let (topics, controller) = (plan.topics(), client.controller().await?);
    print(&format!("Clearing topic-level throttles on topic{} {}", plural(topics.len()), joined(&topics, ",")))?;
    for topic in topics {
        let changes = [(LEADER_REPLICAS, None), (FOLLOWER_REPLICAS, None)];
        result = result.and(controller.alter_configs((RESOURCE_TOPIC, topic), &changes, false).await);
    }
    Ok(result?)
}
