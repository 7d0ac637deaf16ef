//! Mirrors with their progress (DescribeMirrors). Every broker has the states, and the progress of the partitions that
//! it leads. `condition` decides whether it is copying, `change` alters it, and
//! `verify` compares it with its source.

pub mod change;
mod compare;
pub mod condition;
pub mod verify;

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::describe_mirrors_response::{
    DescribedMirror, DescribedMirrorPartition, DescribedMirrorTopic, SkippedResource,
};
use jackdaw_protocol::messages::{DescribeMirrorsRequest, DescribeMirrorsResponse, StrBytes};
use jackdaw_protocol::mirror_state::MirrorState;
use serde::Serialize;

use self::condition::Condition;
use crate::survey::{Survey, Unknown};

/// The mirrors of a cluster, by name.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Mirrors {
    pub mirrors: Vec<Mirror>,
    pub unknown: Vec<Unknown>,
}

/// One mirror. It has no credentials, because no response does.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Mirror {
    pub name: String,
    pub state: String,
    pub bootstrap_servers: Vec<String>,
    pub source_cluster_id: String,
    pub security_protocol: String,
    pub(crate) sasl_mechanism: Option<String>,
    pub topic_patterns: Vec<String>,
    pub group_patterns: Vec<String>,
    /// The limit of each broker, if there is one.
    pub throttle_bytes_per_second: Option<i64>,
    pub failback: bool,
    /// Whether writes and commits are forwarded to the source.
    pub forward: bool,
    /// The brokers without an authorizer that forward with the mirror's credentials.
    #[serde(skip)]
    pub(crate) lending_brokers: BTreeSet<i32>,
    /// Of the topics that are not stopped.
    #[serde(flatten)]
    pub progress: Progress,
    /// Why the controller's last poll of the source failed.
    pub poll_error: Option<String>,
    /// The time since the slowest coordinator last copied group offsets.
    pub offsets_age_seconds: Option<f64>,
    pub offsets_error: Option<String>,
    /// Matching topics and groups that are not copied, each with the reason.
    pub skipped_topics: BTreeMap<String, String>,
    pub skipped_groups: BTreeMap<String, String>,
    /// By name, the groups of its topics that have members in either cluster.
    pub active_groups: BTreeMap<String, ActiveGroup>,
    pub topics: Vec<MirrorTopic>,
}

/// A group that has offsets in mirror topics at the source, or has none at all and so may use any topic.
#[derive(Debug, Clone, Default, Serialize)]
pub struct ActiveGroup {
    pub has_source_members: bool,
    pub has_local_members: bool,
    pub topics: BTreeSet<String>,
}

impl ActiveGroup {
    /// Where its members are.
    pub fn place(&self) -> &'static str {
        match (self.has_source_members, self.has_local_members) {
            (true, true) => "in both clusters",
            (true, false) => "at the source",
            (false, _) => "moved",
        }
    }
}

/// One topic of a mirror.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MirrorTopic {
    pub name: String,
    pub state: String,
    /// The kind of its problem, such as `diverged`.
    pub cause: Option<String>,
    pub reason: Option<String>,
    pub partition_count: usize,
    #[serde(flatten)]
    pub progress: Progress,
    /// The partitions whose leaders responded.
    pub partitions: Vec<MirrorPartition>,
}

/// One partition, as its leader reports it.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MirrorPartition {
    pub partition: i32,
    pub leader: i32,
    pub end_offset: Option<i64>,
    /// The source's high watermark at the last contact.
    pub source_end_offset: Option<i64>,
    #[serde(flatten)]
    pub progress: Progress,
    pub error: Option<String>,
    /// The first local offset that the source does not have.
    pub diverged_at: Option<i64>,
    /// How many offsets the source deleted or lost before they were copied.
    pub lost_offsets: i64,
    /// For how long no client has written to the source directly. `i64::MAX` if none ever has.
    pub quiet_ms: Option<i64>,
    /// Whether that time began with a write, and not when the leader began to watch.
    pub has_direct_write: bool,
}

/// How far some partitions are behind the source. A value is unknown if it is unknown for any of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Progress {
    /// The sum of the offsets that are left to copy.
    pub lag: Option<i64>,
    /// The largest lag in time.
    pub lag_seconds: Option<f64>,
    /// The longest time since the source last responded.
    pub last_contact_seconds: Option<f64>,
}

impl Progress {
    fn sum(parts: impl Iterator<Item = Progress>) -> Progress {
        let longer = |one: Option<f64>, other: Option<f64>| Some(one?.max(other?));
        let add = |sum: Progress, part: Progress| Progress {
            lag: sum.lag.zip(part.lag).map(|(sum, lag)| sum.saturating_add(lag)),
            lag_seconds: longer(sum.lag_seconds, part.lag_seconds),
            last_contact_seconds: longer(sum.last_contact_seconds, part.last_contact_seconds),
        };
        parts.reduce(add).unwrap_or_default()
    }
}

impl Mirror {
    fn new(it: &DescribedMirror) -> Mirror {
        let texts = |list: &[StrBytes]| list.iter().map(ToString::to_string).collect();
        let mut topics: Vec<MirrorTopic> = it.topics.iter().map(MirrorTopic::new).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        Mirror {
            name: it.name.to_string(),
            state: it.state.to_string(),
            bootstrap_servers: texts(&it.bootstrap_servers),
            source_cluster_id: it.source_cluster_id.to_string(),
            security_protocol: it.security_protocol.to_string(),
            sasl_mechanism: Some(it.sasl_mechanism.to_string()).filter(|mechanism| !mechanism.is_empty()),
            topic_patterns: texts(&it.topic_patterns),
            group_patterns: texts(&it.group_patterns),
            throttle_bytes_per_second: Some(it.throttle_bytes_per_second).filter(|rate| *rate > 0),
            failback: it.failback,
            forward: it.forward,
            topics,
            ..Mirror::default()
        }
    }

    /// Adds what only the broker `node` knows.
    fn add_report(&mut self, node: i32, it: &DescribedMirror) {
        let skipped = |it: &SkippedResource| (it.name.to_string(), it.reason.to_string());
        self.skipped_topics.extend(it.skipped_topics.iter().map(skipped));
        self.skipped_groups.extend(it.skipped_groups.iter().map(skipped));
        self.poll_error = self.poll_error.take().or_else(|| optional(it.poll_error.as_ref()));
        self.offsets_error = self.offsets_error.take().or_else(|| optional(it.offsets_error.as_ref()));
        self.offsets_age_seconds =
            self.offsets_age_seconds.into_iter().chain(seconds(it.offsets_age_ms)).reduce(f64::max);
        self.lending_brokers.extend(it.lends_credentials.then_some(node));
        for reported in &it.active_groups {
            let group = self.active_groups.entry(reported.name.to_string()).or_default();
            group.has_source_members |= reported.has_source_members;
            group.has_local_members |= reported.has_local_members;
            group.topics.extend(reported.topics.iter().map(|topic| topic.to_string()));
        }
        for reported in &it.topics {
            if let Ok(at) = self.topics.binary_search_by(|topic| topic.name.as_str().cmp(reported.name.as_str())) {
                let topic = &mut self.topics[at];
                topic.partitions.extend(reported.partitions.iter().map(|it| MirrorPartition::new(node, it)));
                // A reason without a cause is a warning of the controller, which only one broker has.
                if topic.reason.is_none() && reported.cause.is_none() {
                    topic.reason = optional(reported.reason.as_ref());
                }
            }
        }
    }

    fn sum_up(&mut self) {
        for topic in &mut self.topics {
            // Of two brokers that report a partition, the one with the later metadata is first.
            topic.partitions.sort_by_key(|it| it.partition);
            topic.partitions.dedup_by_key(|it| it.partition);
            if topic.is(MirrorState::Stopped) {
                topic.partitions.iter_mut().for_each(|it| it.progress = Progress::default());
            } else if topic.partitions.len() >= topic.partition_count {
                topic.progress = Progress::sum(topic.partitions.iter().map(|it| it.progress));
            }
        }
        let following = self.topics.iter().filter(|topic| !topic.is(MirrorState::Stopped));
        self.progress = Progress::sum(following.map(|topic| topic.progress));
    }

    pub(crate) fn is(&self, state: MirrorState) -> bool {
        self.state == state.name()
    }

    pub fn topic(&self, name: &str) -> Option<&MirrorTopic> {
        self.topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok().map(|at| &self.topics[at])
    }

    /// The groups whose offsets are not copied, except those that need none because they have moved here.
    pub fn skipped_groups(&self) -> impl Iterator<Item = (&String, &String)> {
        self.skipped_groups
            .iter()
            .filter(|(name, _)| self.active_groups.get(*name).is_none_or(|it| it.has_source_members))
    }

    /// The number of topics in each state, such as `1 failed, 3 mirroring, 1 stalled`.
    pub fn topic_states(&self) -> String {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for topic in &self.topics {
            let is_stalled = matches!(self.condition_of(topic), Condition::Stalled | Condition::SourceUnreachable);
            *counts.entry(if is_stalled { "stalled" } else { &topic.state }).or_default() += 1;
        }
        let counts: Vec<String> = counts.iter().map(|(state, count)| format!("{count} {state}")).collect();
        if counts.is_empty() { "none".to_owned() } else { counts.join(", ") }
    }

    /// The security protocol, with the SASL mechanism.
    pub fn security(&self) -> String {
        let mechanism = self.sasl_mechanism.as_ref().map(|mechanism| format!(" with {mechanism}"));
        format!("{}{}", self.security_protocol, mechanism.unwrap_or_default())
    }
}

impl MirrorTopic {
    fn new(it: &DescribedMirrorTopic) -> MirrorTopic {
        MirrorTopic {
            name: it.name.to_string(),
            state: it.state.to_string(),
            cause: optional(it.cause.as_ref()),
            reason: optional(it.reason.as_ref()),
            partition_count: usize::try_from(it.partition_count).unwrap_or(0),
            ..MirrorTopic::default()
        }
    }

    pub fn is(&self, state: MirrorState) -> bool {
        self.state == state.name()
    }

    /// How many offsets the source deleted or lost before they were copied.
    pub fn lost_offsets(&self) -> i64 {
        self.partitions.iter().map(|it| it.lost_offsets).fold(0, i64::saturating_add)
    }

    /// The shortest [`MirrorPartition::quiet_ms`], if all partitions have one.
    pub fn quiet_ms(&self) -> Option<i64> {
        self.partitions
            .iter()
            .map(|it| it.quiet_ms)
            .min()
            .flatten()
            .filter(|_| self.partitions.len() >= self.partition_count)
    }

    /// The time since the last direct write at the source that a leader has seen.
    pub fn last_write_ms(&self) -> Option<i64> {
        self.partitions.iter().filter(|it| it.has_direct_write).filter_map(|it| it.quiet_ms).min()
    }

    /// Why it has failed, or else the first error of a partition, or else a warning.
    pub fn problem(&self) -> Option<String> {
        let error = |it: &MirrorPartition| Some(format!("partition {}: {}", it.partition, it.error.as_ref()?));
        self.partitions.iter().filter(|_| self.cause.is_none()).find_map(error).or_else(|| self.reason.clone())
    }
}

impl MirrorPartition {
    fn new(leader: i32, it: &DescribedMirrorPartition) -> MirrorPartition {
        let (end_offset, source_end_offset) = (known(it.end_offset), known(it.source_high_watermark));
        let lag = source_end_offset.zip(end_offset).map(|(source, end)| (source - end).max(0));
        let progress = Progress {
            // With an error, 0 would hide what the source has received since.
            lag: lag.filter(|lag| *lag > 0 || it.error.is_none()),
            lag_seconds: seconds(it.lag_ms),
            last_contact_seconds: seconds(it.last_contact_ms),
        };
        MirrorPartition {
            partition: it.index,
            leader,
            end_offset,
            source_end_offset,
            progress,
            error: optional(it.error.as_ref()),
            diverged_at: known(it.diverged_at),
            lost_offsets: it.lost_offsets.max(0),
            quiet_ms: known(it.quiet_ms),
            has_direct_write: it.has_direct_write,
        }
    }
}

fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

fn seconds(ms: i64) -> Option<f64> {
    known(ms).map(|ms| ms as f64 / 1000.0)
}

fn optional(text: Option<&StrBytes>) -> Option<String> {
    text.map(ToString::to_string).filter(|text| !text.is_empty())
}

/// The mirrors with these names that exist, or all if no name is given.
pub async fn describe(client: &Client, names: &[&str]) -> Result<Mirrors, ClientError> {
    gather(&Survey::new(client), &client.nodes().await?, names).await
}

/// The groups that have committed or consume in this cluster, in the topics of a mirror that are not stopped. It fails unless
/// every broker responds.
pub async fn local_groups(client: &Client, name: &str) -> Result<BTreeSet<String>, ClientError> {
    let request = DescribeMirrorsRequest::default().with_names(vec![text(name)]).with_wants_local_groups(true);
    let mut groups = BTreeSet::new();
    for (_, response) in Survey::new(client).send_to_each(&client.nodes().await?, &request).await {
        let mirrors = response.and_then(checked)?.mirrors;
        groups.extend(mirrors.iter().flat_map(|mirror| &mirror.local_groups).map(ToString::to_string));
    }
    Ok(groups)
}

/// [`describe`] from these brokers. It fails if none responds.
pub(crate) async fn gather(survey: &Survey<'_>, brokers: &[i32], names: &[&str]) -> Result<Mirrors, ClientError> {
    let request = DescribeMirrorsRequest::default().with_names(names.iter().map(|name| text(name)).collect());
    let (mut responses, mut unknown) = (Vec::new(), Vec::new());
    let mut failure = ClientError::NoLeader { what: "mirrors".to_owned() };
    for (node, response) in survey.send_to_each(brokers, &request).await {
        match response.and_then(checked) {
            Ok(response) => responses.push(response),
            Err(error) => {
                unknown.push(Unknown::new(format!("the mirror partitions of broker {node}"), &error));
                failure = error;
            }
        }
    }
    if responses.is_empty() {
        return Err(failure);
    }
    let mirrors = merge(responses);
    if mirrors.is_empty() {
        unknown.clear();
    }
    Ok(Mirrors { mirrors, unknown })
}

fn checked(response: DescribeMirrorsResponse) -> Result<DescribeMirrorsResponse, ClientError> {
    ClientError::check("mirrors", response.error_code, response.error_message.as_deref()).map(|()| response)
}

/// Takes the states from the broker with the latest metadata, and the progress from all.
fn merge(mut responses: Vec<DescribeMirrorsResponse>) -> Vec<Mirror> {
    responses.sort_by_key(|response| std::cmp::Reverse(response.metadata_version));
    let mut mirrors: Vec<Mirror> = responses.iter().take(1).flat_map(|it| &it.mirrors).map(Mirror::new).collect();
    mirrors.sort_by(|one, other| one.name.cmp(&other.name));
    for response in &responses {
        for reported in &response.mirrors {
            if let Ok(at) = mirrors.binary_search_by(|mirror| mirror.name.as_str().cmp(reported.name.as_str())) {
                mirrors[at].add_report(response.node_id, reported);
            }
        }
    }
    mirrors.iter_mut().for_each(Mirror::sum_up);
    mirrors
}

/// The mirror of a topic, and the topic's state in it.
#[derive(Debug, Clone, Serialize)]
pub struct Membership {
    pub name: String,
    pub state: String,
    pub read_only: bool,
    pub reason: Option<String>,
}

/// The mirror topics by name, as any one broker knows them.
pub async fn memberships(client: &Client) -> Result<BTreeMap<String, Membership>, ClientError> {
    let mut found = BTreeMap::new();
    let describe = async { checked(client.ask(&DescribeMirrorsRequest::default()).await?) };
    for mirror in client.unless_denied::<DescribeMirrorsRequest, _>("", describe).await?.mirrors {
        for topic in mirror.topics.iter().map(MirrorTopic::new) {
            let (name, read_only) = (mirror.name.to_string(), !topic.is(MirrorState::Stopped));
            found.insert(topic.name, Membership { name, state: topic.state, read_only, reason: topic.reason });
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests;
