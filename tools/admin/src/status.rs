//! The state of a cluster: its quorum, its nodes, and the partitions that lack a leader or replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_client::{Client, ClientError, Partition};
use jackdaw_protocol::messages::DescribeQuorumRequest;
use serde::Serialize;

use crate::disks::{self, Disk};
use crate::figure::Figure;
use crate::members::{self, Members};
use crate::nodes::{self, NodeStats};
use crate::offsets::Topics;
use crate::quorum::{self, Quorum};
use crate::replicas::{Adding, Replicas};
use crate::survey::{Cause, Survey, TIMEOUT, Unknown};
use crate::{elections, liveness, settings};

pub(crate) const MIN_ISR: &str = "min.insync.replicas";

/// The state of a cluster.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Status {
    pub cluster_id: String,
    /// Whether `jackdaw cluster restore --drill` has created it.
    pub drill: bool,
    /// -1 if there is none.
    pub controller: i32,
    /// `None` without an active controller, without the permission to describe it, or with ZooKeeper.
    pub quorum: Option<Quorum>,
    pub brokers: usize,
    pub fenced_brokers: Vec<i32>,
    pub nodes: Vec<Node>,
    pub topics: usize,
    pub partitions: usize,
    pub without_leader: usize,
    /// By [`Replicas::is_under_replicated`].
    pub under_replicated: usize,
    pub not_led_by_preferred: usize,
    /// The number of partitions that are being reassigned, which only the controller knows.
    pub moving: Option<usize>,
    /// The partitions that have no leader or are under-replicated.
    pub troubled: Vec<Troubled>,
    /// Which brokers leader elections wait for, if they do.
    #[serde(skip)]
    pub election_wait: Option<String>,
    pub unknown: Vec<Unknown>,
    /// Why the controller did not respond. A retriable error means that there is none.
    #[serde(skip)]
    pub controller_error: Option<ClientError>,
}

impl Status {
    /// Whether leaders, ISRs and the states of brokers are only the last known ones, because no controller updates them.
    pub fn is_stale(&self) -> bool {
        self.controller < 0
    }

    /// The number of under-replicated partitions.
    pub fn under_replicated(&self) -> Figure<usize> {
        self.trouble_count(self.under_replicated)
    }

    /// The number of partitions without a leader.
    pub fn offline(&self) -> Figure<usize> {
        self.trouble_count(self.without_leader)
    }

    /// A count of partitions in trouble is incomplete until a silent broker is fenced.
    fn trouble_count(&self, count: usize) -> Figure<usize> {
        let all_respond = self.nodes.iter().all(|node| node.silent.is_none());
        Figure::Exact(count).at_least_unless(all_respond).stale_if(self.is_stale())
    }

    /// Why the quorum and the reassignments are unknown, if they are.
    pub(crate) fn controller_unknown(&self) -> Option<Unknown> {
        self.controller_error.as_ref().map(|error| Unknown::new("the state of the controller", error))
    }
}

/// A broker, a controller, or both.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Node {
    pub id: i32,
    pub address: Option<String>,
    pub rack: Option<String>,
    /// `active` or `fenced`, if the node is a broker.
    pub broker: Option<&'static str>,
    /// The error, if an active broker does not respond.
    pub silent: Option<String>,
    /// `leader`, `follower` or `observer`.
    pub quorum: Option<&'static str>,
    /// The number of metadata records that the node lacks.
    pub lag: Option<i64>,
    pub heard_ms_ago: Option<i64>,
    pub leading: usize,
    pub replicas: usize,
    /// The number of its replicas that are not in the ISR, without those that a reassignment is adding.
    pub out_of_sync: usize,
    /// The number of its replicas that a reassignment is adding.
    #[serde(skip)]
    pub adding: usize,
    pub directory_id: Option<String>,
    /// Only a Jackdaw broker reports its version.
    pub version: Option<String>,
    /// `None` before version 0.2.0, and for a build that does not know it.
    pub commit: Option<String>,
    pub disks: Option<Vec<Disk>>,
    #[serde(skip)]
    pub stats: Option<NodeStats>,
}

impl Node {
    /// The version with the commit, as one word.
    pub fn full_version(&self) -> Option<&str> {
        self.stats.as_ref().map(|stats| stats.version.as_str())
    }

    /// Whether the node is a broker that is not fenced and responds.
    pub fn is_serving(&self) -> bool {
        self.broker == Some("active") && self.silent.is_none()
    }

    /// The size of all its logs.
    pub fn log_bytes(&self) -> Option<u64> {
        self.disks.as_ref()?.iter().try_fold(0_u64, |sum, disk| Some(sum.saturating_add(disk.log_bytes?)))
    }

    /// The used share of its fullest disk, from 0 to 1.
    pub fn disk_used_share(&self) -> Option<f64> {
        self.disks.as_ref()?.iter().filter_map(Disk::used_share).reduce(f64::max)
    }
}

/// A partition that has no leader or is under-replicated.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Troubled {
    pub topic: String,
    pub partition: i32,
    /// -1 if there is none.
    pub leader: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The topic's `min.insync.replicas`.
    pub(crate) min_in_sync: Option<usize>,
    /// The replicas that a reassignment is adding, which are expected to be out of sync.
    pub adding: Vec<i32>,
}

impl Troubled {
    pub(crate) fn replicas(&self) -> Replicas<'_> {
        Replicas { leader: self.leader, assigned: &self.replicas, in_sync: &self.in_sync, adding: &self.adding }
    }
}

/// The state of the cluster.
pub async fn status(client: &Client) -> Result<Status, ClientError> {
    Ok(gather(&Survey::new(client), TIMEOUT).await?.0)
}

/// The same, but while all brokers respond it waits for the end of a controller election.
pub async fn status_after_election(client: &Client) -> Result<Status, ClientError> {
    Ok(gather(&Survey::new(client), liveness::ELECTION).await?.0)
}

/// The status, and the topics that it was computed from. `patience` applies to the controller if all brokers respond.
pub(crate) async fn gather(survey: &Survey<'_>, patience: Duration) -> Result<(Status, Topics), ClientError> {
    let client = survey.client;
    let members = members::members(client).await?;
    let mut topics = client.topics().await?;
    let active = members.active();
    let silent = liveness::silent(client, &active).await;
    silent.iter().for_each(|(id, error)| survey.skip(*id, error.clone()));
    let mut status = count(&members, &topics);
    let troubled: BTreeSet<&str> = status.troubled.iter().map(|it| it.topic.as_str()).collect();
    let troubled = Vec::from_iter(troubled);
    let side = client.for_controller().await;
    let patience = if silent.is_empty() { patience } else { TIMEOUT };
    let controller = liveness::of_controller_within(patience, || of_controller(&side));
    let (controller, mut disks, mut stats, configs) = tokio::join!(
        client.unless_denied::<DescribeQuorumRequest, _>("", controller),
        disks::describe(survey, &active, None),
        nodes::describe(survey, &active, false),
        settings::of_topics(survey, &troubled, &[MIN_ISR]),
    );
    // A reassignment that has ended since the topics were read is no longer listed, so its new replica would seem out of sync.
    if !status.troubled.is_empty()
        && silent.is_empty()
        && let Ok(later) = client.topics().await
    {
        take_recovered(&mut topics, &later);
        status = count(&members, &topics);
    }
    let mut adding = Adding::default();
    match controller {
        Ok((quorum, found, overview)) => {
            (status.quorum, status.moving, adding) = (quorum, Some(found.partitions()), found);
            if let Some(overview) = overview {
                add_elections(&mut status, &overview, &topics);
            }
        }
        Err(error) => {
            if error.is_retriable() {
                status.controller = -1;
            }
            status.controller_error = Some(error);
        }
    }
    for it in &mut status.troubled {
        it.min_in_sync = configs.get(&it.topic).and_then(|values| usize::try_from(values.number(MIN_ISR)?).ok());
        it.adding = adding.of(&it.topic, it.partition).to_vec();
    }
    status.under_replicated = status.troubled.iter().filter(|it| it.replicas().is_under_replicated()).count();
    status.drill = stats.values().any(|it| it.is_drill);
    status.nodes = nodes(&members, status.quorum.as_ref(), &topics, &adding);
    for node in &mut status.nodes {
        node.silent = silent.get(&node.id).map(ToString::to_string);
        node.disks = disks.remove(&node.id);
        node.stats = stats.remove(&node.id);
        let mut parts = node.stats.iter().flat_map(|stats| stats.version.splitn(2, '+')).map(str::to_owned);
        (node.version, node.commit) = (parts.next(), parts.next());
    }
    for id in &status.fenced_brokers {
        survey.note(Unknown::because(disks::subject(*id), Cause::Unavailable, "it is fenced"));
        survey.note(Unknown::because(nodes::subject(*id), Cause::Unavailable, "it is fenced"));
    }
    for node in status.nodes.iter().filter(|node| node.broker.is_none()) {
        survey.note(Unknown::because(nodes::subject(node.id), Cause::Unsupported, "it has no listener for clients"));
    }
    status.unknown = status.controller_unknown().into_iter().chain(survey.take_unknown()).collect();
    Ok((status, topics))
}

/// Replaces the troubled partitions that are healthy in a later reading.
fn take_recovered(topics: &mut Topics, later: &Topics) {
    for (name, topic) in topics {
        for (index, partition) in topic.partitions.iter_mut().filter(|(_, it)| is_troubled(it)) {
            let now = later.get(name).and_then(|topic| topic.partitions.get(index));
            if let Some(recovered) = now.filter(|it| !is_troubled(it)) {
                partition.clone_from(recovered);
            }
        }
    }
}

/// Adds the awaited brokers, and counts a partition whose leader's log is offline as one without a leader.
fn add_elections(status: &mut Status, overview: &elections::Overview, topics: &Topics) {
    status.election_wait = elections::describe_wait(overview);
    // An only replica stays in the ISR, so the metadata shows no trouble.
    for topic in topics.values() {
        let is_hidden =
            |(index, it): &(&i32, &Partition)| !is_troubled(it) && overview.has_offline_leader(&topic.name, **index);
        status
            .troubled
            .extend(topic.partitions.iter().filter(is_hidden).map(|(index, it)| troubled(&topic.name, *index, it)));
    }
    status.troubled.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    for it in &mut status.troubled {
        if it.leader >= 0 && overview.has_offline_leader(&it.topic, it.partition) {
            it.leader = -1;
            status.without_leader += 1;
        }
    }
}

async fn of_controller(client: &Client) -> Result<(Option<Quorum>, Adding, Option<elections::Overview>), ClientError> {
    let quorum = quorum::describe_if_any(client).await?;
    let (reassignments, overview) = elections::with_reassignments(client, None).await?;
    Ok((quorum, Adding::new(&reassignments), overview))
}

/// The part of the status that follows from the metadata.
fn count(members: &Members, topics: &Topics) -> Status {
    let mut status = Status {
        cluster_id: members.cluster_id.clone(),
        controller: members.controller,
        brokers: members.brokers.len(),
        fenced_brokers: members.brokers.iter().filter(|broker| broker.fenced).map(|broker| broker.id).collect(),
        topics: topics.len(),
        ..Status::default()
    };
    for topic in topics.values() {
        for (&index, partition) in &topic.partitions {
            status.partitions += 1;
            status.without_leader += usize::from(partition.leader < 0);
            status.not_led_by_preferred += usize::from(partition.replicas.first() != Some(&partition.leader));
            if is_troubled(partition) {
                status.troubled.push(troubled(&topic.name, index, partition));
            }
        }
    }
    status
}

fn is_troubled(partition: &Partition) -> bool {
    partition.leader < 0 || partition.in_sync.len() < partition.replicas.len()
}

fn troubled(topic: &str, index: i32, partition: &Partition) -> Troubled {
    Troubled {
        topic: topic.to_owned(),
        partition: index,
        leader: partition.leader,
        replicas: partition.replicas.clone(),
        in_sync: partition.in_sync.clone(),
        ..Troubled::default()
    }
}

fn nodes(members: &Members, quorum: Option<&Quorum>, topics: &Topics, adding: &Adding) -> Vec<Node> {
    let mut nodes: BTreeMap<i32, Node> = BTreeMap::new();
    for broker in &members.brokers {
        let node = nodes.entry(broker.id).or_default();
        node.address = Some(broker.address.clone());
        node.rack.clone_from(&broker.rack);
        node.broker = Some(if broker.fenced { "fenced" } else { "active" });
    }
    for member in quorum.iter().flat_map(|quorum| &quorum.members) {
        let node = nodes.entry(member.node).or_default();
        node.quorum = Some(member.role);
        node.lag = Some(member.lag).filter(|lag| *lag >= 0);
        node.heard_ms_ago = member.heard_ms_ago;
        node.directory_id = Some(member.directory_id.clone());
    }
    for replicas in topics.values().flat_map(|topic| adding.replicas(topic)) {
        for id in replicas.assigned {
            let Some(node) = nodes.get_mut(id) else { continue };
            node.replicas += 1;
            node.leading += usize::from(replicas.leader == *id);
            node.out_of_sync += usize::from(replicas.out_of_sync().any(|other| other == *id));
            node.adding += usize::from(replicas.adding.contains(id));
        }
    }
    nodes.into_iter().map(|(id, node)| Node { id, ..node }).collect()
}
