//! One run of a consumer, alone or in a consumer group: passes fetched records to the sink, and commits their offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::consumer::member::{HEARTBEAT_INTERVAL, Member, MemberState};
use jackdaw_client::consumer::start::Start;
use jackdaw_client::consumer::subscription::{Subscription, TopicPartition, label};
use jackdaw_client::{Client, ClientError, Committed, Offsets};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::runtime::BoxedWork;
use jackdaw_terminal::stop::Stop;
use tokio::sync::watch;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval};

pub use super::fetcher::OnOutage;
use super::fetcher::{Fetched, Fetcher, News, REFRESH, Scope};
use super::sink::{Origin, Sink};

const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// The default of `max.partition.fetch.bytes`.
pub const PARTITION_MAX_BYTES: i32 = 1 << 20;

/// What to read.
pub struct Plan {
    pub subscription: Subscription,
    /// The partitions at startup. Those that are added later are read from their beginning.
    pub partitions: BTreeSet<TopicPartition>,
    pub mode: Mode,
    /// The start of partitions without a committed offset.
    pub start: Start,
    /// The exclusive end of each partition, at most its end at startup. Without it, the consumer waits for new records.
    pub end: Option<Start>,
    pub isolation: i8,
    pub partition_max_bytes: i32,
    /// The run ends when no record has arrived for this long.
    pub idle_timeout: Option<Duration>,
    pub on_outage: OnOutage,
}

/// Which of the subscribed partitions this consumer reads.
pub enum Mode {
    /// Only the partitions of the plan.
    Assigned,
    /// All of them.
    Subscribed,
    /// Those that the group assigns to it.
    Group { id: String, commits: bool },
}

/// Why a run ended without an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// The record limit or the end of the partitions was reached.
    Complete,
    /// SIGINT or SIGTERM arrived.
    Stopped,
    /// The idle timeout expired.
    Idle,
}

/// Reads the records of `plan` into `sink`.
pub fn run<'a>(client: Arc<Client>, plan: Plan, sink: Sink<'a>, stop: &'a mut Stop) -> BoxedWork<'a, Ended> {
    Box::pin(execute(client, plan, sink, stop))
}

async fn execute(client: Arc<Client>, plan: Plan, sink: Sink<'_>, stop: &mut Stop) -> Result<Ended, CliError> {
    let follows = matches!(plan.mode, Mode::Subscribed) && plan.end.is_none();
    let scope = Scope {
        client,
        isolation: plan.isolation,
        partition_max_bytes: plan.partition_max_bytes,
        end: plan.end,
        follows: follows.then(|| plan.subscription.clone()),
        on_outage: plan.on_outage,
    };
    let (last_record, activity) = watch::channel(Instant::now());
    let idle = idle(activity, plan.idle_timeout);
    let mut session = Session {
        scope,
        plan: &plan,
        sink,
        last_record,
        awaited: BTreeSet::new(),
        waits_at_end: false,
        positions: Offsets::new(),
        printed: Offsets::new(),
        ends: Offsets::new(),
        stuck: BTreeMap::new(),
    };
    let mut member = match &plan.mode {
        Mode::Group { id, .. } => {
            let existing = plan.partitions.iter().map(|(topic, _)| topic);
            let topics = plan.subscription.names.iter().chain(existing).cloned().collect();
            Some(Member::new(&session.scope.client, id, topics))
        }
        Mode::Assigned | Mode::Subscribed => None,
    };
    let reading = async {
        match &mut member {
            Some(member) => session.read_in_group(member).await,
            None => session.read_alone().await,
        }
    };
    let ended = tokio::select! {
        read = reading => read.map(|()| Ended::Complete),
        () = stop.asked() => Ok(Ended::Stopped),
        () = idle => Ok(Ended::Idle),
    };
    let flushed = session.sink.flush();
    let left = match (&mut member, &plan.mode) {
        (Some(member), Mode::Group { id, commits }) => {
            let positions = if *commits && flushed.is_ok() { session.positions } else { Offsets::new() };
            leave(member, id, &positions, stop).await
        }
        _ => Ok(()),
    };
    let ended = ended?;
    flushed.and(left).map(|()| ended)
}

/// Returns when the last record is older than `timeout`.
async fn idle(last_record: watch::Receiver<Instant>, timeout: Option<Duration>) {
    let Some(timeout) = timeout else { return std::future::pending().await };
    loop {
        let elapsed = last_record.borrow().elapsed();
        if elapsed >= timeout {
            return;
        }
        tokio::time::sleep(timeout - elapsed).await;
    }
}

/// Commits, and leaves the group so that the other members need not wait for the session timeout.
async fn leave(member: &mut Member, group: &str, positions: &Offsets, stop: &mut Stop) -> Result<(), CliError> {
    let leaving = async {
        let committed = member.commit_last(positions).await;
        let left = member.leave().await;
        committed.and(left).map_err(CliError::from)
    };
    tokio::select! {
        left = leaving => left,
        () = stop.asked() => {
            let text = format!("stopped immediately: group {group} may receive the last printed records again");
            Err(CliError::Failed(text))
        }
    }
}

struct Session<'a, 'b> {
    scope: Scope,
    plan: &'a Plan,
    sink: Sink<'b>,
    /// When the sink last received a record.
    last_record: watch::Sender<Instant>,
    /// Partitions whose first offset is not known yet.
    awaited: BTreeSet<TopicPartition>,
    /// Whether any partition starts at its end, and the consumer waits for new records.
    waits_at_end: bool,
    /// The offset after the printed records.
    positions: Offsets,
    /// The positions before the group rebalanced.
    printed: Offsets,
    /// The exclusive ends, which apply only if the plan has an end.
    ends: Offsets,
    /// Partitions that could not be read for a while, and why.
    stuck: BTreeMap<TopicPartition, ClientError>,
}

impl Session<'_, '_> {
    /// Reads without a group until the plan is complete. May be cancelled at any await.
    async fn read_alone(&mut self) -> Result<(), CliError> {
        let starts = self.plan.partitions.iter().map(|partition| (partition.clone(), self.plan.start)).collect();
        let mut fetcher = self.fetch(starts);
        while !self.is_done() {
            let Some(news) = fetcher.results.recv().await else { break };
            self.take(news?, fetcher.results.is_empty()).await?;
        }
        self.completeness()
    }

    /// Reads as a member of the group until the plan is complete. May be cancelled at any await.
    async fn read_in_group(&mut self, member: &mut Member) -> Result<(), CliError> {
        loop {
            let mut fetcher = match self.join(member).await {
                Err(CliError::Client(error)) if error.is_retriable() && self.plan.on_outage == OnOutage::Retry => {
                    output::complain(&format_args!("cannot join the group, retrying: {error}"));
                    continue;
                }
                joined => joined?,
            };
            let (mut heartbeat, mut commit) = (ticks(HEARTBEAT_INTERVAL), ticks(COMMIT_INTERVAL));
            let mut refresh = ticks(REFRESH);
            loop {
                if self.is_done() {
                    return self.completeness();
                }
                let state = tokio::select! {
                    news = fetcher.results.recv() => {
                        let Some(news) = news else { return Ok(()) };
                        let began = matches!(news, Ok(News::Began(..)));
                        self.take(news?, fetcher.results.is_empty()).await?;
                        // The start offsets are committed even if the process is killed before the first interval.
                        if began && self.awaited.is_empty() { self.commit(member).await? } else { MemberState::Member }
                    }
                    _ = heartbeat.tick() => member.heartbeat().await?,
                    _ = commit.tick() => self.commit(member).await?,
                    _ = refresh.tick() => member.check_topics(&self.plan.subscription).await,
                };
                if state == MemberState::JoinAgain {
                    // The members that take over these partitions continue after the last printed record.
                    drop(fetcher);
                    self.commit(member).await?;
                    break;
                }
            }
        }
    }

    async fn join(&mut self, member: &mut Member) -> Result<Fetcher, CliError> {
        let started = Instant::now();
        let partitions = member.join().await?;
        // The old positions must not be committed in the new generation, nor apply to a recreated topic.
        self.printed.append(&mut self.positions);
        self.printed.retain(|(topic, _), _| member.is_subscribed(topic));
        self.sink.rebalanced(started.elapsed());
        let committed = member.committed(&partitions).await?;
        let start = |partition: TopicPartition| {
            let otherwise = if self.plan.partitions.contains(&partition) { self.plan.start } else { Start::Beginning };
            // A commit may have failed while the coordinator moved: printed records are not printed again.
            let reached = committed.get(&partition).max(self.printed.get(&partition)).copied();
            (partition, reached.map_or(otherwise, Start::Committed))
        };
        let starts = partitions.into_iter().map(start).collect();
        Ok(self.fetch(starts))
    }

    async fn commit(&mut self, member: &mut Member) -> Result<MemberState, CliError> {
        self.flush()?;
        if !matches!(self.plan.mode, Mode::Group { commits: true, .. }) {
            return Ok(MemberState::Member);
        }
        Ok(member.commit(&self.positions).await?)
    }

    fn fetch(&mut self, starts: BTreeMap<TopicPartition, Start>) -> Fetcher {
        self.awaited = starts.keys().cloned().collect();
        self.waits_at_end = self.plan.end.is_none() && starts.values().any(|start| *start == Start::End);
        self.positions.clear();
        self.ends.clear();
        self.stuck.clear();
        Fetcher::start(self.scope.clone(), starts)
    }

    fn is_done(&self) -> bool {
        let is_over =
            |partition: &TopicPartition| self.has_reached_end(partition) || self.stuck.contains_key(partition);
        let all_over = || self.awaited.iter().chain(self.positions.keys()).all(is_over);
        self.sink.is_full() || self.plan.end.is_some() && all_over()
    }

    fn has_reached_end(&self, partition: &TopicPartition) -> bool {
        self.positions.get(partition).zip(self.ends.get(partition)).is_some_and(|(position, end)| position >= end)
    }

    /// Fails if a partition could not be read to its end.
    fn completeness(&self) -> Result<(), CliError> {
        if self.sink.is_full() {
            return Ok(());
        }
        match self.stuck.iter().find(|(partition, _)| !self.has_reached_end(partition)) {
            None => Ok(()),
            Some((partition, error)) => {
                let what = label(partition);
                Err(CliError::Failed(format!("{what} was not read to its end, but the other partitions were: {error}")))
            }
        }
    }

    /// Handles one message of the fetcher. If it is the last one queued, the output is flushed.
    async fn take(&mut self, news: News, is_last: bool) -> Result<(), CliError> {
        match news {
            News::Began(partition, range) => {
                self.awaited.remove(&partition);
                self.positions.insert(partition.clone(), range.offset);
                self.ends.insert(partition, range.end);
                if self.waits_at_end && self.awaited.is_empty() {
                    self.sink.waits_at_end(matches!(self.plan.mode, Mode::Group { .. }));
                }
            }
            News::Fetched(fetched) => self.print(&fetched).await?,
            News::Freed(partition) => drop(self.stuck.remove(&partition)),
            News::Deleted(partition) => {
                output::complain(&format_args!("{} was deleted", label(&partition)));
                self.awaited.remove(&partition);
                self.positions.remove(&partition);
                self.stuck.remove(&partition);
            }
            News::Stuck(partition, error) => {
                let is_outage = self.stuck.len() + 1 >= self.awaited.len() + self.positions.len();
                if is_outage && self.plan.end.is_none() && self.plan.on_outage == OnOutage::Fail {
                    return Err(error.into());
                }
                output::complain(&format_args!("cannot read {}, retrying: {error}", label(&partition)));
                self.stuck.insert(partition, error);
            }
        }
        if is_last {
            self.flush()?;
        }
        // With a slow reader of the output, the next message is always ready, and signals would not be polled.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// The wait for a slow reader of the output does not count towards the idle timeout.
    fn flush(&mut self) -> Result<(), CliError> {
        let started = Instant::now();
        self.sink.flush()?;
        self.last_record.send_modify(|last| *last += started.elapsed());
        Ok(())
    }

    async fn print(&mut self, fetched: &Fetched) -> Result<(), CliError> {
        let end = self.plan.end.and(self.ends.get(&fetched.partition).copied());
        // A group may have committed an offset after the end. Its position must not move back.
        let wanted = fetched.from..end.unwrap_or(i64::MAX).max(fetched.from);
        let origin = Origin { topic: &fetched.partition.0, partition: fetched.partition.1, broker: fetched.broker };
        let mut filter = Committed::new(&fetched.aborted);
        let position = self.positions.entry(fetched.partition.clone()).or_insert(fetched.from);
        let mut has_printed = false;
        let batches = fetched.batches.iter().take_while(|batch| batch.header().base_offset() < wanted.end);
        for batch in batches.filter(|batch| filter.admits(batch)) {
            let on_printed = |offset| (*position, has_printed) = (offset + 1, true);
            self.sink.print(origin, batch, |offset| wanted.contains(&offset), on_printed).await?;
        }
        if has_printed {
            self.last_record.send_replace(Instant::now());
        }
        // The position passes control batches and gaps, but never a record that was not printed.
        if !self.sink.is_full() {
            *position = fetched.next.min(wanted.end);
        }
        Ok(())
    }
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
