//! `jackdaw mirror check`: what still uses the source, and what this cluster lacks.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_admin::mirrors::change::{self, Action, Change, Conditions, Effect, Settings};
use jackdaw_admin::mirrors::{Mirror, MirrorTopic};
use jackdaw_client::configs::{RESOURCE_BROKER, describe_request, described};
use jackdaw_client::{Client, ClientError, human, pattern};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::acl::Filter;
use jackdaw_terminal::output::{self, CliError, OutputArgs};
use serde::Serialize;

use super::source::SourceArgs;
use super::{Selection, find, select};
use crate::{acl, user};

/// The broker settings that change what clients get. Those of topics count for the topics that are created later.
const DEFAULTS: [&str; 16] = [
    "auto.create.topics.enable",
    "compression.type",
    "default.replication.factor",
    "group.max.session.timeout.ms",
    "group.min.session.timeout.ms",
    "log.cleanup.policy",
    "log.message.timestamp.type",
    "log.retention.bytes",
    "log.retention.hours",
    "log.retention.ms",
    "message.max.bytes",
    "min.insync.replicas",
    "num.partitions",
    "offsets.retention.minutes",
    "transaction.max.timeout.ms",
    "unclean.leader.election.enable",
];

#[derive(Default, Serialize)]
struct Readiness {
    mirror: String,
    can_promote: bool,
    /// Why `promote` would fail, if no topic is the cause.
    problem: Option<String>,
    topics: Vec<TopicReadiness>,
    missing_users: Vec<String>,
    missing_acls: Vec<String>,
    /// The ACLs that deny, and that only the source has. They may fence it.
    source_denials: Vec<String>,
    differing_defaults: Vec<DifferingDefault>,
    /// The parts that could not be compared, with the reasons.
    unknown: Vec<String>,
}

#[derive(Serialize)]
struct TopicReadiness {
    name: String,
    state: String,
    lag: Option<i64>,
    /// See [`MirrorTopic::quiet_ms`] and [`MirrorTopic::last_write_ms`].
    quiet_ms: Option<i64>,
    last_write_ms: Option<i64>,
    groups_at_source: Vec<String>,
    /// Why it prevents the promotion.
    problem: Option<String>,
}

#[derive(Serialize)]
struct DifferingDefault {
    name: String,
    source: Option<String>,
    local: Option<String>,
}

pub(super) async fn check(
    client: &Client,
    selection: &Selection,
    source: &SourceArgs,
    conditions: Conditions,
    output: OutputArgs,
) -> Result<(), CliError> {
    let mirror = find(client, &selection.name).await?;
    let (topics, source) = (select(&mirror, &selection.topics)?, source.connect(&mirror).await?);
    let names = topics.iter().filter(|_| !selection.topics.is_empty()).map(|topic| topic.name.clone()).collect();
    let change = Change {
        mirror: &mirror.name,
        action: Action::Promote,
        topics: names,
        settings: Settings::default(),
        conditions,
    };
    let mut readiness = Readiness::new(&mirror, &topics, &change::send(client, &change, true).await?);
    readiness.missing_users = readiness.known("users", missing_users(&source, client).await);
    for acl in readiness.known("ACLs", missing_acls(&source, client).await) {
        if acl.permission == "DENY" { &mut readiness.source_denials } else { &mut readiness.missing_acls }
            .push(acl.line());
    }
    readiness.differing_defaults = readiness.known("defaults", differing_defaults(&source, client).await);
    if output.is_json() { output::json(&readiness) } else { readiness.print() }?;
    if !readiness.can_promote || !readiness.missing_users.is_empty() || !readiness.missing_acls.is_empty() {
        return Err(CliError::Reported);
    }
    if readiness.unknown.is_empty() && readiness.source_denials.is_empty() { Ok(()) } else { Err(CliError::Incomplete) }
}

impl Readiness {
    fn new(mirror: &Mirror, topics: &[&MirrorTopic], effect: &Effect) -> Readiness {
        let mut problems =
            BTreeMap::from_iter(effect.topics.iter().filter_map(|it| Some((&*it.name, it.error.clone()?))));
        let problem = effect.rejection.as_ref().filter(|_| problems.is_empty()).map(ToString::to_string);
        let mut groups = BTreeMap::<&str, Vec<String>>::new();
        for (name, group) in mirror.active_groups.iter().filter(|(_, it)| it.has_source_members) {
            for topic in group.topics.iter().chain(topics.iter().map(|it| &it.name).filter(|_| group.topics.is_empty()))
            {
                groups.entry(topic).or_default().push(name.clone());
            }
        }
        let of_topic = |topic: &MirrorTopic, problem| TopicReadiness {
            name: topic.name.clone(),
            state: topic.state.clone(),
            lag: topic.progress.lag,
            quiet_ms: topic.quiet_ms(),
            last_write_ms: topic.last_write_ms(),
            groups_at_source: groups.get(&*topic.name).cloned().unwrap_or_default(),
            problem,
        };
        let mut topics = Vec::from_iter(topics.iter().map(|topic| of_topic(topic, problems.remove(&*topic.name))));
        // The topics of the source that match the mirror and are not copied.
        let absent = |name: &str| MirrorTopic { name: name.to_owned(), ..MirrorTopic::default() };
        topics.extend(problems.into_iter().map(|(name, problem)| of_topic(&absent(name), Some(problem))));
        Readiness {
            mirror: mirror.name.clone(),
            can_promote: effect.rejection.is_none(),
            problem,
            topics,
            ..Readiness::default()
        }
    }

    fn known<T>(&mut self, what: &str, result: Result<Vec<T>, ClientError>) -> Vec<T> {
        result.inspect_err(|error| self.unknown.push(format!("cannot compare the {what}: {error}"))).unwrap_or_default()
    }

    fn print(&self) -> Result<(), CliError> {
        let row = |it: &TopicReadiness| {
            let age = |ms: i64| if ms < 1000 { "0s".to_owned() } else { human::duration(ms / 1000 * 1000) };
            let last_write = match it.quiet_ms {
                None => String::new(),
                Some(i64::MAX) => "never".to_owned(),
                Some(ms) if it.last_write_ms == Some(ms) => format!("{} ago", age(ms)),
                Some(ms) => format!("over {} ago", age(ms)),
            };
            let groups = pattern::some(&Vec::from_iter(it.groups_at_source.iter().map(String::as_str)));
            vec![it.name.clone(), it.state.clone(), super::cell(it.lag), last_write, groups]
        };
        let headings = ["TOPIC", "STATE", "LAG", "LAST-WRITE-AT-SOURCE", "GROUPS-AT-SOURCE"];
        output::table(&headings, &Vec::from_iter(self.topics.iter().map(row)))?;
        let of_topics =
            self.topics.iter().filter_map(|it| Some(format!("topic {}: {}", it.name, it.problem.as_ref()?)));
        self.problem.iter().cloned().chain(of_topics).try_for_each(|it| output::field("problem  ", it))?;
        for name in &self.missing_users {
            output::field(
                "missing  ",
                format!(
                    "user {name}, with a mechanism that it has at the source: run `jackdaw user import` or `jackdaw user add`"
                ),
            )?;
        }
        let command = if self.source_denials.is_empty() { "mirror copy-acls" } else { "acl add" };
        for acl in &self.missing_acls {
            output::field("missing  ", format!("ACL {acl}: run `jackdaw {command}`"))?;
        }
        for acl in &self.source_denials {
            output::field("denial   ", format!("ACL {acl}: add it here, unless it fences the source"))?;
        }
        for DifferingDefault { name, source, local } in &self.differing_defaults {
            let [source, local] = [source, local].map(|value| value.as_deref().unwrap_or("not set"));
            output::field("default  ", format!("{name} is {source} at the source, and {local} here"))?;
        }
        self.unknown.iter().try_for_each(|it| output::field("unknown  ", it))?;
        output::line(if self.can_promote { "promote would succeed" } else { "promote would fail" })
    }
}

/// The users of the source that have none of their mechanisms here.
async fn missing_users(source: &Client, client: &Client) -> Result<Vec<String>, ClientError> {
    let of = async |cluster| {
        let credentials = user::credentials(cluster, None).await?;
        Ok::<_, ClientError>(BTreeSet::from_iter(credentials.into_iter().map(|it| (it.user, it.mechanism))))
    };
    let (theirs, local) = (of(source).await?, of(client).await?);
    let present = BTreeSet::from_iter(theirs.intersection(&local).map(|(user, _)| user));
    let all = BTreeSet::from_iter(theirs.iter().map(|(user, _)| user));
    Ok(all.difference(&present).copied().cloned().collect())
}

async fn missing_acls(source: &Client, client: &Client) -> Result<Vec<acl::Shown>, ClientError> {
    let of = async |cluster| match acl::find(cluster, &[Filter::any()]).await {
        Err(error) if error.code() == Some(ResponseError::SecurityDisabled) => Ok(BTreeSet::new()),
        found => found,
    };
    Ok(of(source).await?.difference(&of(client).await?).cloned().collect())
}

async fn differing_defaults(source: &Client, client: &Client) -> Result<Vec<DifferingDefault>, ClientError> {
    let (theirs, mut local) = (defaults(source).await?, defaults(client).await?);
    let pairs = theirs
        .into_iter()
        .filter_map(|(name, source)| Some(DifferingDefault { local: local.remove(&name)?, name, source }));
    Ok(pairs.filter(|it| it.source != it.local).collect())
}

/// The [`DEFAULTS`] of a cluster's first broker.
async fn defaults(cluster: &Client) -> Result<BTreeMap<String, Option<String>>, ClientError> {
    let node = cluster.nodes().await?.first().copied().unwrap_or_default();
    let request = describe_request(RESOURCE_BROKER, &[&node.to_string()], Some(&DEFAULTS));
    let configs = described(&format!("configs of broker {node}"), cluster.broker(node).await?.send(&request).await?)?;
    Ok(configs.into_iter().map(|it| (it.name.to_string(), it.value.map(|value| value.to_string()))).collect())
}
