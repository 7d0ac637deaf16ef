//! Follows the leaders of partitions, and hands on what they hold.
//!
//! One task gives each partition to the task that reads from its leader ([`super::leader`]). A partition that cannot be read
//! comes back and is tried again, at whoever leads it then; the others go on meanwhile.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::consumer::range::Range;
use jackdaw_client::consumer::start::Start;
use jackdaw_client::consumer::subscription::{Subscription, TopicPartition, partitions_of};
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::records::Batch;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use super::leader::{self, Places, Position, Report};

/// Answers read ahead of the printer.
const READ_AHEAD: usize = 2;
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// How often new partitions are looked for.
pub(super) const REFRESH: Duration = Duration::from_secs(5);

/// What a consumer does when none of its partitions can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnOutage {
    /// It fails once that has lasted for a while.
    Fail,
    /// It warns and retries without limit, as Kafka's consumers do.
    Retry,
}

impl OnOutage {
    /// How long a partition may fail before it is reported.
    fn report_delay(self) -> Duration {
        Duration::from_secs(if self == OnOutage::Fail { 30 } else { 2 })
    }
}

/// What happens to partitions.
pub(super) enum News {
    /// Reading begins.
    Began(TopicPartition, Range),
    Fetched(Fetched),
    /// It could not be read for a while; it is still tried.
    Stuck(TopicPartition, ClientError),
    /// It can be read again.
    Freed(TopicPartition),
    /// Its topic was deleted. If that is recreated, it is read from its beginning.
    Deleted(TopicPartition),
}

/// What came of one partition.
pub(super) struct Fetched {
    pub(super) partition: TopicPartition,
    pub(super) broker: i32,
    pub(super) batches: Vec<Batch>,
    /// Where the records that were asked for begin; the first batch may begin before.
    pub(super) from: i64,
    /// The offset after these records, or where reading goes on if they are gone.
    pub(super) next: i64,
    /// Transactions that were aborted: first offset and producer id.
    pub(super) aborted: Vec<(i64, i64)>,
}

/// How the partitions are read.
#[derive(Clone)]
pub(super) struct Scope {
    pub(super) client: Arc<Client>,
    pub(super) isolation: i8,
    pub(super) partition_max_bytes: i32,
    /// The exclusive end of each partition, if reading ends.
    pub(super) end: Option<Start>,
    /// The topics whose new partitions are read too.
    pub(super) follows: Option<Subscription>,
    pub(super) on_outage: OnOutage,
}

impl Scope {
    /// Whether reading continues without this topic when it is deleted.
    fn may_lose(&self, topic: &str) -> bool {
        self.follows
            .as_ref()
            .is_some_and(|it| self.on_outage == OnOutage::Retry || it.names.iter().all(|name| name != topic))
    }
}

/// News, or an error that ends it all.
pub(super) type Results = mpsc::Sender<Result<News, ClientError>>;

/// Fetches in the background until dropped.
pub(super) struct Fetcher {
    pub(super) results: mpsc::Receiver<Result<News, ClientError>>,
    task: JoinHandle<()>,
}

impl Drop for Fetcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Fetcher {
    /// Reads these partitions.
    pub(super) fn start(scope: Scope, starts: BTreeMap<TopicPartition, Start>) -> Fetcher {
        let (sender, results) = mpsc::channel(READ_AHEAD);
        let (reports, reported) = mpsc::unbounded_channel();
        let waiting: Places =
            starts.into_iter().map(|(partition, start)| (partition, Position::Start(start))).collect();
        let driver = Driver {
            scope,
            results: sender,
            known: waiting.keys().cloned().collect(),
            waiting,
            leaders: HashMap::new(),
            tasks: JoinSet::new(),
            reports,
            failing: BTreeMap::new(),
        };
        Fetcher { results, task: tokio::spawn(driver.run(reported)) }
    }
}

/// A partition that fails.
struct Failing {
    since: Instant,
    is_told: bool,
}

struct Driver {
    scope: Scope,
    results: Results,
    /// Partitions that have no leader now.
    waiting: Places,
    /// All partitions that are read.
    known: BTreeSet<TopicPartition>,
    leaders: HashMap<i32, mpsc::UnboundedSender<Places>>,
    tasks: JoinSet<()>,
    reports: mpsc::UnboundedSender<Report>,
    failing: BTreeMap<TopicPartition, Failing>,
}

impl Driver {
    async fn run(mut self, mut reported: mpsc::UnboundedReceiver<Report>) {
        let ended = loop {
            if let Err(error) = self.place().await {
                break error;
            }
            let pause = match (self.waiting.is_empty(), self.scope.follows.is_some()) {
                (false, _) => RETRY_BACKOFF,
                (true, true) if self.known.is_empty() => RETRY_BACKOFF,
                (true, true) => REFRESH,
                (true, false) => Duration::MAX,
            };
            let heard = tokio::select! {
                Some(report) = reported.recv() => self.hear(report).await,
                () = tokio::time::sleep(pause) => Ok(()),
                () = self.results.closed() => return,
            };
            if let Err(error) = heard {
                break error;
            }
        };
        // Nobody may listen any more.
        let _ = self.results.send(Err(ended)).await;
    }

    /// Finds new partitions, and passes the waiting ones to the tasks of their leaders.
    async fn place(&mut self) -> Result<(), ClientError> {
        if let Some(subscription) = &self.scope.follows
            && let Ok(topics) = subscription.topics(&self.scope.client).await
        {
            for partition in partitions_of(&topics) {
                if self.known.insert(partition.clone()) {
                    self.waiting.insert(partition, Position::Start(Start::Beginning));
                }
            }
        }
        let waiting = std::mem::take(&mut self.waiting);
        let topics = describe(&self.scope.client, &waiting).await;
        let mut by_leader: HashMap<i32, Places> = HashMap::new();
        for (partition, place) in waiting {
            let topic = topics[&partition.0].as_ref().map_err(ClientError::clone);
            match topic.and_then(|topic| topic.leader(partition.1)) {
                Ok(leader) => drop(by_leader.entry(leader).or_default().insert(partition, place)),
                Err(error) if error.is_unknown_topic() && self.scope.may_lose(&partition.0) => {
                    self.known.remove(&partition);
                    self.failing.remove(&partition);
                    self.tell(News::Deleted(partition)).await;
                }
                Err(error) => {
                    self.waiting.insert(partition.clone(), place);
                    self.fail(partition, error).await?;
                }
            }
        }
        for (leader, places) in by_leader {
            let task = self.leaders.entry(leader).or_insert_with(|| {
                let (sender, given) = mpsc::unbounded_channel();
                let (scope, results, reports) = (self.scope.clone(), self.results.clone(), self.reports.clone());
                self.tasks.spawn(leader::read(scope, leader, given, results, reports));
                sender
            });
            // The task runs as long as this one.
            let _ = task.send(places);
        }
        Ok(())
    }

    async fn hear(&mut self, report: Report) -> Result<(), ClientError> {
        match report {
            Report::Read(partitions) => {
                for partition in partitions {
                    if self.failing.remove(&partition).is_some_and(|failing| failing.is_told) {
                        self.tell(News::Freed(partition)).await;
                    }
                }
            }
            Report::Failed(places, error) => {
                for (partition, place) in places {
                    self.waiting.insert(partition.clone(), place);
                    self.fail(partition, error.clone()).await?;
                }
                // Another leader is known only a moment later.
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        }
        Ok(())
    }

    async fn fail(&mut self, partition: TopicPartition, error: ClientError) -> Result<(), ClientError> {
        if !error.is_retriable() {
            return Err(error);
        }
        let failing =
            self.failing.entry(partition.clone()).or_insert_with(|| Failing { since: Instant::now(), is_told: false });
        if !failing.is_told && failing.since.elapsed() > self.scope.on_outage.report_delay() {
            failing.is_told = true;
            self.tell(News::Stuck(partition, error)).await;
        }
        Ok(())
    }

    async fn tell(&self, news: News) {
        // Nobody may listen any more.
        let _ = self.results.send(Ok(news)).await;
    }
}

/// The metadata of each topic in `places`, or why it is not available.
async fn describe(client: &Client, places: &Places) -> BTreeMap<String, Result<Topic, ClientError>> {
    let mut names: Vec<&str> = places.keys().map(|(name, _)| name.as_str()).collect();
    names.dedup();
    client.each_topic(&names).await
}
