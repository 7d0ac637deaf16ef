//! Carries moves out, so many partitions at a time, and shows how far they are.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use jackdaw_admin::{liveness, members};
use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::extensions::ELECT_REPLICA;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_protocol::messages::elect_leaders_request::TopicPartitions;
use jackdaw_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, ResponseError};
use jackdaw_terminal::output::{self, CliError, Tally};
use jackdaw_terminal::report::Report;
use serde::Serialize;

use super::plan::Move;
use super::{MovingArgs, state, throttle};

const TIMEOUT_MS: i32 = 30_000;
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long the cluster may fail to answer before a command that moves partitions ends.
const PATIENCE: Duration = Duration::from_secs(600);
/// How often the brokers are asked for a sign of life that partitions move to.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// By then every broker knows what the controller has decided.
const SETTLED: Duration = Duration::from_secs(5);

/// Which replica an election chooses.
#[derive(Clone, Copy)]
pub enum Election {
    Preferred,
    /// The best of the active replicas.
    Unclean,
    /// This one, uncleanly.
    Replica(i32),
}

/// A partition and the replicas it shall have; none to give up what is under way.
pub type Reassignment = (String, i32, Option<Vec<i32>>);

/// The result of a request for each of its partitions.
pub type PartitionResults = Vec<((String, i32), Result<(), ClientError>)>;

/// Reports the failures, and returns the other partitions.
fn succeeded(results: PartitionResults, tally: &mut Tally) -> Vec<(String, i32)> {
    let keep = |(partition, result): (_, Result<(), ClientError>)| {
        result.inspect_err(|error| tally.failed(error)).ok().map(|()| partition)
    };
    results.into_iter().filter_map(keep).collect()
}

/// Asks the controller for other replicas; refusals are told and counted. Gives the partitions it took.
pub(crate) async fn reassign(
    client: &Client,
    reassignments: &[Reassignment],
    tally: &mut Tally,
) -> Result<Vec<(String, i32)>, ClientError> {
    Ok(succeeded(request_reassignments(client, reassignments, true).await?, tally))
}

/// Starts or cancels reassignments. Unless `may_resize`, the controller rejects a change of the replication factor.
pub async fn request_reassignments(
    client: &Client,
    reassignments: &[Reassignment],
    may_resize: bool,
) -> Result<PartitionResults, ClientError> {
    let mut by_topic: BTreeMap<&str, Vec<ReassignablePartition>> = BTreeMap::new();
    for (topic, index, replicas) in reassignments {
        let replicas = replicas.as_ref().map(|ids| ids.iter().copied().map(BrokerId).collect());
        let partition = ReassignablePartition::default().with_partition_index(*index).with_replicas(replicas);
        by_topic.entry(topic).or_default().push(partition);
    }
    let topic =
        |(name, all): (&str, Vec<_>)| ReassignableTopic::default().with_name(topic_name(name)).with_partitions(all);
    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_allow_replication_factor_change(may_resize)
        .with_topics(by_topic.into_iter().map(topic).collect());
    let answer = client.controller().await?.send(&request).await?;
    ClientError::check("reassignment", answer.error_code, answer.error_message.as_deref())?;
    let mut results = Vec::new();
    for topic in &answer.responses {
        for partition in &topic.partitions {
            let what = format!("{}[{}]", topic.name.as_str(), partition.partition_index);
            let result = ClientError::check(what, partition.error_code, partition.error_message.as_deref());
            results.push(((topic.name.to_string(), partition.partition_index), result));
        }
    }
    Ok(results)
}

/// Elects the preferred leaders of these partitions, or of all. Gives those that changed; one that has its leader already is
/// no failure.
pub(crate) async fn elect(
    client: &Client,
    election: Election,
    partitions: Option<&[(String, i32)]>,
    tally: &mut Tally,
) -> Result<Vec<(String, i32)>, ClientError> {
    let mut results = request_elections(client, election, partitions).await?;
    results
        .retain(|(_, result)| !matches!(result, Err(error) if error.code() == Some(ResponseError::ElectionNotNeeded)));
    Ok(succeeded(results, tally))
}

/// Requests elections for these partitions, or for all.
pub async fn request_elections(
    client: &Client,
    election: Election,
    partitions: Option<&[(String, i32)]>,
) -> Result<PartitionResults, ClientError> {
    let topics = partitions.map(|partitions| {
        let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for (topic, index) in partitions {
            by_topic.entry(topic).or_default().push(*index);
        }
        let topic = |(name, all): (&str, Vec<i32>)| {
            TopicPartitions::default().with_topic(topic_name(name)).with_partitions(all)
        };
        by_topic.into_iter().map(topic).collect()
    });
    let request = ElectLeadersRequest::default().with_topic_partitions(topics).with_timeout_ms(TIMEOUT_MS);
    let request = match election {
        Election::Preferred => request.with_election_type(0),
        Election::Unclean => request.with_election_type(1),
        Election::Replica(id) => request.with_election_type(ELECT_REPLICA).with_field(fields::REPLICA, id),
    };
    let answer = client.controller().await?.send(&request).await?;
    let results =
        || answer.replica_election_results.iter().flat_map(|t| t.partition_result.iter().map(move |p| (t, p)));
    if results().next().is_none() {
        ClientError::check("election", answer.error_code, None)?;
    }
    let mut elections = Vec::new();
    for (topic, partition) in results() {
        let what = format!("{}[{}]", topic.topic.as_str(), partition.partition_id);
        let result = ClientError::check(what, partition.error_code, partition.error_message.as_deref());
        elections.push(((topic.topic.to_string(), partition.partition_id), result));
    }
    Ok(elections)
}

/// Moves on their way.
struct Journey<'a> {
    client: &'a Client,
    at_once: usize,
    waiting: VecDeque<&'a Move>,
    moving: BTreeMap<(String, i32), Moving<'a>>,
    ended: Vec<Ended<'a>>,
    /// When the brokers were asked last, and who did not answer.
    asked: Instant,
    silent: BTreeSet<i32>,
}

struct Moving<'a> {
    step: &'a Move,
    /// Since when the controller does not name it any more.
    over: Option<Instant>,
}

/// A move and what became of it.
#[derive(Serialize)]
pub(super) struct Ended<'a> {
    #[serde(flatten)]
    pub(super) step: &'a Move,
    pub(super) result: &'static str,
}

const MOVED: &str = "moved";
const REFUSED: &str = "refused";
const GIVEN_UP: &str = "given up";
const TOPIC_DELETED: &str = "topic deleted";

impl<'a> Journey<'a> {
    fn new(client: &'a Client, moves: &'a [Move], under_way: &'a [Move], at_once: usize) -> Journey<'a> {
        let moving = under_way.iter().map(|step| (step.key(), Moving { step, over: None })).collect();
        let (waiting, ended) = (moves.iter().collect(), Vec::new());
        Journey { client, at_once, waiting, moving, ended, asked: Instant::now(), silent: BTreeSet::new() }
    }

    /// Tells of brokers that have fallen silent: what moves there waits for them, however long that takes.
    async fn look_for_silence(&mut self, bar: &ProgressBar) {
        if self.moving.is_empty() || self.asked.elapsed() < ASK_EVERY {
            return;
        }
        let targets: BTreeSet<i32> = self.moving.values().flat_map(|moving| &moving.step.to).copied().collect();
        let silent = liveness::silent(self.client, &Vec::from_iter(targets)).await;
        for (id, error) in silent.iter().filter(|(id, _)| !self.silent.contains(*id)) {
            let complaint = format!("broker {id} is not responding, and reassignments to it are waiting: {error}");
            bar.suspend(|| output::complain(&complaint));
        }
        self.silent = silent.into_keys().collect();
        self.asked = Instant::now();
    }

    /// After `--cancel` in another terminal, the next batch must not start.
    fn is_cancelled(&self) -> bool {
        self.ended.iter().any(|ended| ended.result == GIVEN_UP)
    }

    fn is_over(&self) -> bool {
        (self.waiting.is_empty() || self.is_cancelled()) && self.moving.is_empty()
    }

    /// Sends the next ones on their way, and looks which have arrived. After an error nothing is lost or done twice.
    async fn go_on(&mut self, tally: &mut Tally) -> Result<(), ClientError> {
        let free = if self.is_cancelled() { 0 } else { self.at_once.saturating_sub(self.moving.len()) };
        let next: Vec<&Move> = self.waiting.iter().take(free).copied().collect();
        if !next.is_empty() {
            let reassignments: Vec<Reassignment> =
                next.iter().map(|m| (m.topic.to_string(), m.index, Some(m.to.clone()))).collect();
            let taken: BTreeSet<(String, i32)> =
                reassign(self.client, &reassignments, tally).await?.into_iter().collect();
            self.waiting.drain(..next.len());
            for step in next {
                if taken.contains(&step.key()) {
                    self.moving.insert(step.key(), Moving { step, over: None });
                } else {
                    self.ended.push(Ended { step, result: REFUSED });
                }
            }
        }
        let still: BTreeSet<(String, i32)> = members::named(&members::reassignments(self.client).await?).collect();
        if self.moving.keys().all(|key| still.contains(key)) {
            return Ok(());
        }
        let topics = self.client.topics().await?;
        let ended = &mut self.ended;
        self.moving.retain(|key, moving| {
            if still.contains(key) {
                moving.over = None;
                return true;
            }
            let partition = topics.get(&key.0).and_then(|topic| topic.partitions.get(&key.1));
            let is_settled = moving.over.get_or_insert_with(Instant::now).elapsed() > SETTLED;
            let end = end_of(moving.step, partition.map(|partition| &*partition.replicas), is_settled);
            ended.extend(end.map(|result| Ended { step: moving.step, result }));
            end.is_none()
        });
        Ok(())
    }

    fn arrived(&self) -> impl Iterator<Item = &'a Move> {
        self.ended.iter().filter(|ended| ended.result == MOVED).map(|ended| ended.step)
    }
}

/// What became of a move that is over, by the replicas that the partition has. They are told by another broker than the one that
/// decides: until all is settled it may tell the old ones.
fn end_of(step: &Move, replicas: Option<&[i32]>, is_settled: bool) -> Option<&'static str> {
    let sorted = |ids: &[i32]| ids.iter().copied().collect::<BTreeSet<i32>>();
    match replicas {
        Some(now) if sorted(now) == sorted(&step.to) => Some(MOVED),
        _ if !is_settled => None,
        Some(_) => Some(GIVEN_UP),
        None => Some(TOPIC_DELETED),
    }
}

/// Carries the moves out, at most `--at-once` partitions at a time, until the last has arrived, and those that are under way
/// already; then the preferred leaders of these partitions lead. It waits while an obstacle passes, such as an election of the
/// controller.
pub(crate) async fn carry_out(
    client: &Client,
    moves: &[Move],
    under_way: &[Move],
    args: &MovingArgs,
    report: &mut Report,
) -> Result<(), CliError> {
    if let Some(rate) = args.throttle {
        throttle::set(client, rate, report).await?;
    }
    let count = moves.len() + under_way.len();
    let bar = ProgressBar::new(moves.iter().chain(under_way).filter_map(|m| m.bytes).sum());
    if let Ok(style) = ProgressStyle::with_template("{bar:30} {bytes}/{total_bytes} {bytes_per_sec}, {eta} left, {msg}")
    {
        bar.set_style(style);
    }
    let mut journey = Journey::new(client, moves, under_way, usize::from(args.at_once));
    let mut failing: Option<Instant> = None;
    let result = loop {
        match journey.go_on(report.tally()).await {
            Ok(()) => failing = None,
            Err(error) if error.is_retriable() && failing.is_none_or(|since| since.elapsed() < PATIENCE) => {
                if failing.is_none() {
                    bar.suspend(|| {
                        output::complain(&format!("{error}; the reassignment continues, retrying the progress check"))
                    });
                }
                failing.get_or_insert_with(Instant::now);
            }
            Err(error) => break Err(error),
        }
        bar.set_message(format!("{} of {count} partitions", journey.arrived().count()));
        bar.set_position(
            journey.arrived().filter_map(|m| m.bytes).sum::<u64>() + underway(client, &journey.moving, &bar).await,
        );
        if journey.is_over() {
            break Ok(());
        }
        journey.look_for_silence(&bar).await;
        tokio::time::sleep(LOOK_EVERY).await;
    };
    bar.finish_and_clear();
    if args.throttle.is_some() && result.is_ok() {
        throttle::remove(client).await;
    }
    if journey.is_cancelled() && !journey.waiting.is_empty() {
        report.failed(&format!(
            "{} reassignments were not started, because others were cancelled",
            journey.waiting.len()
        ));
    }
    let arrived: Vec<(String, i32)> = journey.arrived().map(Move::key).collect();
    let led = lead(client, &arrived).await;
    let bytes = total_size(journey.arrived());
    report.say(format!(
        "moved {} of {count} partitions ({bytes}), and then elected {led} preferred leaders",
        arrived.len()
    ))?;
    for ended in &journey.ended {
        if ended.result == GIVEN_UP {
            let (topic, index) = ended.step.key();
            report.failed(&format!(
                "{topic}[{index}] was not moved: another client cancelled or replaced its reassignment"
            ));
        }
        report.entry(ended)?;
    }
    result.map_err(|error| {
        let (moving, waiting) = (journey.moving.len(), journey.waiting.len());
        CliError::Failed(format!(
            "{error}; {moving} reassignments continue, and {waiting} have not started: run this command again"
        ))
    })
}

/// How much these moves copy: a size, a lower bound if some sizes are unknown, or "an unknown size".
pub fn total_size<'a>(moves: impl IntoIterator<Item = &'a Move>) -> String {
    let sizes: Vec<Option<u64>> = moves.into_iter().map(|m| m.bytes).collect();
    match (sizes.iter().flatten().sum::<u64>(), sizes.contains(&None)) {
        (known, false) => HumanBytes(known).to_string(),
        (0, true) => "an unknown size".to_owned(),
        (known, true) => format!("at least {}", HumanBytes(known)),
    }
}

/// Lets the preferred leaders lead; gives how many do now. One that cannot yet will when leaders are balanced next: the move has
/// succeeded all the same.
async fn lead(client: &Client, partitions: &[(String, i32)]) -> usize {
    if partitions.is_empty() {
        return 0;
    }
    match elect(client, Election::Preferred, Some(partitions), &mut Tally::default()).await {
        Ok(changed) => changed.len(),
        Err(error) => {
            output::complain(&format!("the preferred leaders have not been elected yet: {error}"));
            0
        }
    }
}

/// What has been copied of the partitions that are moving. It is only shown: bytes that a broker does not tell are not
/// counted.
async fn underway(client: &Client, moving: &BTreeMap<(String, i32), Moving<'_>>, bar: &ProgressBar) -> u64 {
    if bar.is_hidden() || moving.is_empty() {
        return 0;
    }
    let Ok(members) = members::members(client).await else { return 0 };
    let Ok(sizes) = state::sizes(client, &members, &BTreeMap::new()).await else { return 0 };
    let copied = |((topic, index), Moving { step: m, .. }): (&(String, i32), &Moving<'_>)| {
        let new = m.to.iter().filter(|id| !m.from.contains(id));
        let bytes: u64 = new.filter_map(|id| sizes.get(topic)?.get(&(*id, *index))).sum();
        bytes.min(m.bytes.unwrap_or(0))
    };
    moving.iter().map(copied).sum()
}

#[cfg(test)]
mod tests;
