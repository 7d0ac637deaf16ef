//! `jackdaw consume`: records to lines.
//!
//! Tasks fetch from the leaders ([`fetcher`], [`leader`]). This task prints ([`sink`], [`format`]), and in a consumer group
//! it sends heartbeats, commits and rebalances ([`member`], [`assignor`]). [`start`] determines the first offsets.
//! A share group has its own loop ([`share`]).

pub(crate) mod assignor;
mod fetcher;
mod format;
mod leader;
pub(crate) mod member;
pub(crate) mod range;
mod share;
mod sink;
pub(crate) mod start;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::client::share::AcknowledgeType;
use crate::client::{ClientError, Committed, READ_COMMITTED, READ_UNCOMMITTED, Topic};
use crate::output::{self, CliError, ConnectArgs};
use crate::stop::Stop;
use crate::timestamp::{self, TimeArgument};
use fetcher::{Fetched, Fetcher, News, REFRESH, Scope};
use format::Printer;
use member::{HEARTBEAT_INTERVAL, Member, MemberState};
use sink::{Origin, Sink};
use start::Start;

const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Consume records from a topic and print them
///
/// Format tokens, as in kcat: %s value, %S its length, %R its length as 4 binary bytes, %k key, %K its length, %t
/// topic, %p partition, %o offset, %T timestamp in ms, %h headers; and \n \r \t \0 \xHH.
///
/// On a terminal, control characters in records are escaped. A pipe or a file gets the exact bytes.
#[derive(Debug, Args)]
pub(crate) struct ConsumeArgs {
    topic: String,
    #[command(flatten)]
    connect: ConnectArgs,
    /// Start at the earliest offset (with --group: only in partitions without a committed offset)
    #[arg(long, conflicts_with_all = ["offset", "timestamp"])]
    from_beginning: bool,
    /// Start at offset N, N records before the end, the beginning, or the end [default: end; beginning with --exit]
    #[arg(short, long, value_name = "N|-N|beginning|end", allow_hyphen_values = true, value_parser = start::parse_offset)]
    offset: Option<Start>,
    /// Start at the first record at or after this time: 2026-01-31, 2026-01-31T12:00:00Z, -5m (five minutes ago), or
    /// milliseconds since 1970
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = timestamp::parse, conflicts_with = "offset")]
    timestamp: Option<TimeArgument>,
    /// Join this consumer group, and commit the offsets of the printed records
    #[arg(short, long, conflicts_with_all = ["offset", "timestamp", "partition"])]
    group: Option<String>,
    /// Join this share group, and accept each record after it is printed. The members share the records like a queue
    #[arg(long, value_name = "GROUP", conflicts_with = "group")]
    share_group: Option<String>,
    /// Reject the printed records instead of accepting them, which sends them to the group's dead-letter topic, if any
    #[arg(long, requires = "share_group", conflicts_with = "group")]
    reject: bool,
    /// Read this partition only; may be repeated
    #[arg(short, long)]
    partition: Vec<i32>,
    /// Exit at the current end of the partitions
    #[arg(short, long)]
    exit: bool,
    /// Exit after this many records
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_messages: Option<u64>,
    /// Format string for each record
    #[arg(short, long, default_value = "%s\\n", allow_hyphen_values = true, value_parser = format::parse)]
    format: Printer,
    /// Print each record as a JSON object, as kcat -J does
    #[arg(short = 'J', long, conflicts_with = "format")]
    json: bool,
    /// Isolation level: whether to show records of open and aborted transactions [default: committed]
    #[arg(long, value_enum)]
    isolation: Option<Isolation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Isolation {
    /// Only committed records, up to the last stable offset.
    #[value(alias = "read_committed")]
    Committed,
    /// All records.
    #[value(alias = "read_uncommitted")]
    Uncommitted,
}

/// Runs `jackdaw consume`.
pub(crate) async fn run(args: ConsumeArgs) -> Result<(), CliError> {
    check_share_group_options(&args)?;
    if let Some(ambiguity) = args.timestamp.as_ref().and_then(|time| time.ambiguity.as_ref()) {
        output::complain(&format_args!("--timestamp is read as milliseconds: {ambiguity}"));
    }
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let found = async {
        let client = Arc::new(args.connect.client().await?);
        let topic = client.ready_topic(&args.topic, false).await?;
        Ok::<_, CliError>((client, topic))
    };
    let (client, topic) = tokio::select! {
        found = found => found?,
        () = stop.asked() => return Ok(()),
    };
    let sink = Sink::new(if args.json { Printer::Json } else { args.format.clone() }, args.max_messages);
    if let Some(group) = &args.share_group {
        let kind = if args.reject { AcknowledgeType::Reject } else { AcknowledgeType::Accept };
        return share::run(&client, group, topic, sink, kind, args.exit, &mut stop).await;
    }
    let isolation = if args.isolation == Some(Isolation::Uncommitted) { READ_UNCOMMITTED } else { READ_COMMITTED };
    let session = Session {
        sink,
        start: chosen_start(&args),
        awaited: BTreeSet::new(),
        positions: BTreeMap::new(),
        printed: BTreeMap::new(),
        ends: BTreeMap::new(),
        stuck: BTreeMap::new(),
        scope: Scope {
            client,
            topic: args.topic.as_str().into(),
            isolation,
            until_end: args.exit,
            grows: args.group.is_none() && args.partition.is_empty() && !args.exit,
        },
    };
    match &args.group {
        Some(group) => session.run_in_group(group, topic.partitions.len() as i32, &mut stop).await,
        None => session.run_alone(&partitions(&topic, &args.partition)?, &mut stop).await,
    }
}

/// Rejects the options that a share group decides for all of its members, and names the alternative.
fn check_share_group_options(args: &ConsumeArgs) -> Result<(), CliError> {
    let Some(group) = &args.share_group else { return Ok(()) };
    let start = || {
        let command = share::config_command(group, "share.auto.offset.reset=earliest");
        format!(
            "its members share one position. For a new group, run {command}; for an existing one, `jackdaw group reset`"
        )
    };
    let (option, reason) = if args.from_beginning {
        ("--from-beginning", start())
    } else if args.offset.is_some() {
        ("--offset", start())
    } else if args.timestamp.is_some() {
        ("--timestamp", start())
    } else if !args.partition.is_empty() {
        ("--partition", "the coordinator assigns the partitions".to_owned())
    } else if let Some(isolation) = args.isolation {
        let level = if isolation == Isolation::Committed { "read_committed" } else { "read_uncommitted" };
        let command = share::config_command(group, &format!("share.isolation.level={level}"));
        ("--isolation", format!("the isolation level is a config of the group. Run {command}"))
    } else {
        return Ok(());
    };
    Err(CliError::Usage(format!("{option} cannot be used with --share-group: {reason}")))
}

fn chosen_start(args: &ConsumeArgs) -> Start {
    let explicit = args.offset.or(args.timestamp.as_ref().map(|time| Start::Time(time.ms)));
    let otherwise = if args.from_beginning || args.exit { Start::Beginning } else { Start::End };
    explicit.unwrap_or(otherwise)
}

fn partitions(topic: &Topic, chosen: &[i32]) -> Result<Vec<i32>, CliError> {
    if chosen.is_empty() {
        return Ok(topic.partitions.keys().copied().collect());
    }
    for &partition in chosen {
        topic.partition(partition)?;
    }
    Ok(chosen.to_vec())
}

/// Whether to go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    More,
    Done,
}

/// One run of `consume`.
struct Session {
    scope: Scope,
    sink: Sink,
    start: Start,
    /// Partitions of which it is not known yet where they begin.
    awaited: BTreeSet<i32>,
    /// The offset after what was printed.
    positions: BTreeMap<i32, i64>,
    /// The same of partitions that were ours before the group rebalanced.
    printed: BTreeMap<i32, i64>,
    /// Where the records end that were there at the start.
    ends: BTreeMap<i32, i64>,
    /// Partitions that could not be read for a while, and why.
    stuck: BTreeMap<i32, ClientError>,
}

impl Session {
    async fn run_alone(mut self, partitions: &[i32], stop: &mut Stop) -> Result<(), CliError> {
        let mut fetcher = self.fetch(partitions.iter().map(|&index| (index, self.start)).collect());
        while self.flow() == Flow::More {
            tokio::select! {
                news = fetcher.results.recv() => match news {
                    Some(news) => self.take(news?, fetcher.results.is_empty())?,
                    None => break,
                },
                () = stop.asked() => return self.sink.flush(),
            }
        }
        self.sink.flush()?;
        self.completeness()
    }

    async fn run_in_group(mut self, group: &str, partitions: i32, stop: &mut Stop) -> Result<(), CliError> {
        let mut member = Member::new(&self.scope.client, group, &self.scope.topic);
        let ran = tokio::select! {
            ran = self.follow_group(&mut member, partitions) => ran,
            () = stop.asked() => Ok(()),
        };
        let flushed = self.sink.flush();
        // Whatever ended the run: the printed records are committed, and the others need not wait for our session.
        let parting = async {
            let committed = match &flushed {
                Ok(()) => member.commit_last(&self.positions).await,
                Err(_) => Ok(()),
            };
            let left = member.leave().await;
            committed.and(left).map_err(CliError::from)
        };
        let parted = tokio::select! {
            parted = parting => parted,
            () = stop.asked() => {
                let text = format!("stopped immediately: group {group} may receive the last printed records again");
                Err(CliError::Failed(text))
            }
        };
        ran.and(flushed)?;
        parted
    }

    /// Reads as a member of the group until all is printed that was asked for. May be dropped at any moment.
    async fn follow_group(&mut self, member: &mut Member, known: i32) -> Result<(), CliError> {
        loop {
            let mut fetcher = self.join(member, known).await?;
            let (mut heartbeat, mut commit) = (ticks(HEARTBEAT_INTERVAL), ticks(COMMIT_INTERVAL));
            let mut refresh = ticks(REFRESH);
            loop {
                if self.flow() == Flow::Done {
                    return self.completeness();
                }
                let state = tokio::select! {
                    news = fetcher.results.recv() => {
                        let Some(news) = news else { return Ok(()) };
                        let began = matches!(news, Ok(News::Began(..)));
                        self.take(news?, fetcher.results.is_empty())?;
                        // A group stands where it began, also if it ends before the first commit is due.
                        if began && self.awaited.is_empty() { self.commit(member).await? } else { MemberState::Member }
                    }
                    _ = heartbeat.tick() => member.heartbeat().await?,
                    _ = commit.tick() => self.commit(member).await?,
                    _ = refresh.tick() => member.look_for_partitions().await,
                };
                if state == MemberState::JoinAgain {
                    // The members that take over our partitions go on where we stopped printing.
                    drop(fetcher);
                    self.commit(member).await?;
                    break;
                }
            }
        }
    }

    /// Joins the group. Partitions from `known` on were added since this run began: nobody has seen any of their records.
    async fn join(&mut self, member: &mut Member, known: i32) -> Result<Fetcher, CliError> {
        // Until the new assignment is known nothing is ours to commit.
        let partitions = {
            let partitions = member.join().await?;
            self.printed.append(&mut self.positions);
            partitions
        };
        let committed = member.committed(&partitions).await?;
        let start = |&index: &i32| {
            let otherwise = if index < known { self.start } else { Start::Beginning };
            // A commit may have failed while the coordinator moved: printed records are not printed again.
            let reached = committed.get(&index).max(self.printed.get(&index));
            (index, reached.map_or(otherwise, |&offset| Start::Committed(offset)))
        };
        Ok(self.fetch(partitions.iter().map(start).collect()))
    }

    async fn commit(&mut self, member: &mut Member) -> Result<MemberState, CliError> {
        self.sink.flush()?;
        Ok(member.commit(&self.positions).await?)
    }

    fn fetch(&mut self, starts: BTreeMap<i32, Start>) -> Fetcher {
        self.awaited = starts.keys().copied().collect();
        self.positions.clear();
        self.ends.clear();
        self.stuck.clear();
        Fetcher::start(self.scope.clone(), &starts)
    }

    fn flow(&self) -> Flow {
        let is_over = |index: &i32| self.has_reached_end(*index) || self.stuck.contains_key(index);
        let all_over = || self.awaited.iter().chain(self.positions.keys()).all(is_over);
        let done = self.sink.is_full() || self.scope.until_end && all_over();
        if done { Flow::Done } else { Flow::More }
    }

    fn has_reached_end(&self, index: i32) -> bool {
        self.positions.get(&index).zip(self.ends.get(&index)).is_some_and(|(position, end)| position >= end)
    }

    /// Whether everything was printed that was asked for.
    fn completeness(&self) -> Result<(), CliError> {
        if self.sink.is_full() {
            return Ok(());
        }
        match self.stuck.iter().find(|(index, _)| !self.has_reached_end(**index)) {
            None => Ok(()),
            Some((index, error)) => {
                let what = format!("{}[{index}]", self.scope.topic);
                Err(CliError::Failed(format!("{what} was not read to its end, but the other partitions were: {error}")))
            }
        }
    }

    /// Takes what is heard of a partition; `idle` says that nothing more is at hand, so that a reader should see it now.
    fn take(&mut self, news: News, idle: bool) -> Result<(), CliError> {
        match news {
            News::Began(index, range) => {
                self.awaited.remove(&index);
                self.positions.insert(index, range.offset);
                self.ends.insert(index, range.end);
            }
            News::Fetched(fetched) => self.print(fetched, idle)?,
            News::Freed(index) => drop(self.stuck.remove(&index)),
            News::Stuck(index, error) => {
                let all = self.awaited.union(&self.positions.keys().copied().collect()).count();
                if !self.scope.until_end && self.stuck.len() + 1 >= all {
                    return Err(error.into());
                }
                output::complain(&format_args!("cannot read {}[{index}], retrying: {error}", self.scope.topic));
                self.stuck.insert(index, error);
            }
        }
        Ok(())
    }

    fn print(&mut self, fetched: Fetched, idle: bool) -> Result<(), CliError> {
        let end = if self.scope.until_end { self.ends.get(&fetched.partition).copied() } else { None };
        let end = end.unwrap_or(i64::MAX);
        let mut filter = Committed::new(&fetched.aborted);
        for batch in fetched.batches.iter().take_while(|batch| batch.header().base_offset() < end) {
            if filter.admits(batch) {
                let origin = Origin { topic: &self.scope.topic, partition: fetched.partition, broker: fetched.broker };
                self.sink.print(
                    origin,
                    batch,
                    |offset| offset >= fetched.from,
                    |offset| {
                        self.positions.insert(fetched.partition, offset + 1);
                    },
                )?;
            }
            if self.sink.is_full() {
                break;
            }
        }
        // Past control batches and holes too, but never past a record that was not printed.
        if !self.sink.is_full() {
            self.positions.insert(fetched.partition, fetched.next.min(end));
        }
        if idle {
            self.sink.flush()?;
        }
        Ok(())
    }
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
