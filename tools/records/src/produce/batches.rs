//! Sorts records into batches by partition, and passes the batches to their senders.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::ProgressBar;
use jackdaw_client::partitioner::{Sticky, partition_of_key};
use jackdaw_client::{Client, Topic, human, text};
use jackdaw_protocol::messages::ProduceRequest;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::runtime::BoxedWork;
use jackdaw_terminal::stop::Stop;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::input::{Chunk, Input, Line};
use super::producer_id::LatestId;
use super::requests::{Destination, Requests};
use super::sender::{Observer, PartitionSender, Sealed, Shared};
use super::transaction::Transactions;

/// Records in batches that are being filled, before all of them are sent.
const FILLING_BYTES: usize = 16 << 20;
/// Batches that are being sent.
const SENDING_BYTES: usize = 32 << 20;
/// The most bytes that a record takes in addition to its key, value and headers.
const RECORD_OVERHEAD: usize = 32;
/// How often it is looked whether the topic has other partitions or leaders.
const REFRESH: Duration = Duration::from_secs(5);
/// What a response may take beyond the time that the broker was given.
const GRACE: Duration = Duration::from_secs(2);
/// Requests have room for no longer time: 24 days, in seconds.
const LONGEST_TIMEOUT: u64 = i32::MAX as u64 / 1000;

/// How records are batched and sent.
pub struct Settings {
    pub acks: i16,
    pub codec: Codec,
    pub batch_bytes: usize,
    pub linger: Duration,
    /// The delivery timeout of a batch, including retries.
    pub timeout: Duration,
    /// The partition of all records.
    pub partition: Option<i32>,
    /// Records without a key move to another partition after at least this many bytes.
    pub sticky_bytes: usize,
    /// Each record waits for its acknowledgment, and the first failure ends the input.
    pub is_synchronous: bool,
    pub observer: Option<Observer>,
    /// Requires `acks=all`. The first failure aborts the current transaction and ends the input.
    pub transactions: Option<Transactions>,
}

/// The result of a run in which every record that was read has been written.
pub struct Written {
    pub(crate) count: u64,
    /// The number of the last line that was read, if a signal ended the run before the input ended.
    pub stopped_after: Option<u64>,
}

impl Written {
    /// Fails if the end of the input was not reached.
    pub fn check_complete(&self) -> Result<(), CliError> {
        let Some(last) = self.stopped_after else { return Ok(()) };
        Err(CliError::Failed(format!("stopped after line {last}: the lines after it were not written")))
    }
}

/// Writes the records of `chunks` to a topic, until they end or a signal arrives, and waits for the acknowledgments.
pub fn write<'a>(
    client: &'a Arc<Client>,
    topic: Topic,
    settings: Settings,
    chunks: mpsc::Receiver<Result<Chunk, CliError>>,
    progress: &'a ProgressBar,
) -> BoxedWork<'a, Written> {
    Box::pin(write_chunks(client, topic, settings, chunks, progress))
}

async fn write_chunks(
    client: &Arc<Client>,
    topic: Topic,
    settings: Settings,
    chunks: mpsc::Receiver<Result<Chunk, CliError>>,
    progress: &ProgressBar,
) -> Result<Written, CliError> {
    let timeout = settings.timeout.min(Duration::from_secs(LONGEST_TIMEOUT));
    let empty = ProduceRequest::default()
        .with_transactional_id(settings.transactions.as_ref().map(|transactions| text(&transactions.id).into()))
        .with_acks(settings.acks)
        .with_timeout_ms(timeout.as_millis() as i32);
    let destination =
        Destination { client: Arc::clone(client), topic: topic.name.clone(), empty, timeout: timeout + GRACE };
    let shared = Arc::new(Shared {
        client: Arc::clone(client),
        topic: topic.name.clone(),
        acks: settings.acks,
        timeout,
        observer: settings.observer,
        transactions: settings.transactions,
        producer_id: LatestId::default(),
        requests: Requests::new(destination),
        written: AtomicU64::new(0),
        failed: AtomicU64::new(0),
    });
    let mut batches = Batches {
        shared: Arc::clone(&shared),
        codec: settings.codec,
        limit: batch_limit(client, &topic.name, settings.batch_bytes).await,
        fixed: settings.partition,
        is_synchronous: settings.is_synchronous,
        partitions: topic.partitions.len() as i32,
        sticky: Sticky::new(led(&topic)),
        sticky_bytes: settings.sticky_bytes,
        sticky_sent: 0,
        topic: follow(client, topic),
        filling: BTreeMap::new(),
        filling_bytes: 0,
        oldest: None,
        transaction_start: None,
        budget: Arc::new(Semaphore::new(SENDING_BYTES)),
        senders: HashMap::new(),
        tasks: JoinSet::new(),
        taken: 0,
        last_line: 0,
        now_ms: None,
    };
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let stopped = tokio::select! {
        read = batches.fill_from(chunks, settings.linger, progress) => read.map(|()| false),
        () = stop.asked() => Ok(true),
    };
    let settled = tokio::select! {
        finished = batches.finish() => Some(finished),
        () = stop.asked() => None,
    };
    progress.finish_and_clear();
    let (written, failed) = (shared.written.load(Ordering::Relaxed), shared.failed.load(Ordering::Relaxed));
    let Some(finished) = settled else {
        let unknown = batches.taken.saturating_sub(written + failed);
        return Err(CliError::Failed(format!(
            "stopped immediately: {written} records were written, {failed} were not, and {unknown} may have been"
        )));
    };
    finished?;
    let stopped_after = stopped?.then_some(batches.last_line);
    if failed > 0 {
        return Err(CliError::Failed(format!("{failed} of {} records were not written", written + failed)));
    }
    Ok(Written { count: written, stopped_after })
}

/// Publishes the topic as it changes, until the receiver is dropped.
fn follow(client: &Arc<Client>, topic: Topic) -> watch::Receiver<Topic> {
    let client = Arc::clone(client);
    let (sender, receiver) = watch::channel(topic);
    tokio::spawn(async move {
        loop {
            tokio::select! {
                () = tokio::time::sleep(REFRESH) => {}
                () = sender.closed() => return,
            }
            let name = sender.borrow().name.clone();
            if let Ok(topic) = client.topic(&name).await {
                sender.send_replace(topic);
            }
        }
    });
    receiver
}

/// The partitions that have a leader; all if none has.
fn led(topic: &Topic) -> Vec<i32> {
    let led: Vec<i32> = topic.partitions.keys().copied().filter(|&index| topic.leader(index).is_ok()).collect();
    if led.is_empty() { topic.partitions.keys().copied().collect() } else { led }
}

/// The size of batches that the topic takes. Records that compress well might go in larger batches, but need not.
async fn batch_limit(client: &Client, topic: &str, wanted: usize) -> usize {
    let configs = client.topic_configs(topic, Some(&["max.message.bytes"])).await.unwrap_or_default();
    let allowed = configs.iter().find_map(|config| config.value.as_ref()?.parse::<usize>().ok());
    wanted.min(allowed.unwrap_or(usize::MAX)).max(1)
}

/// A batch that is being filled.
struct Filling {
    builder: BatchBuilder,
    lines: Vec<u64>,
}

/// Batches by partition, and those who send them.
struct Batches {
    shared: Arc<Shared>,
    codec: Codec,
    limit: usize,
    fixed: Option<i32>,
    is_synchronous: bool,
    partitions: i32,
    sticky: Sticky,
    sticky_bytes: usize,
    /// The bytes sent to the current sticky partition.
    sticky_sent: usize,
    topic: watch::Receiver<Topic>,
    filling: BTreeMap<i32, Filling>,
    filling_bytes: usize,
    /// When the oldest record in `filling` came.
    oldest: Option<Instant>,
    /// When the first record after the last commit came.
    transaction_start: Option<Instant>,
    budget: Arc<Semaphore>,
    senders: HashMap<i32, mpsc::Sender<Sealed>>,
    tasks: JoinSet<()>,
    /// Lines taken, and the number of the last one.
    taken: u64,
    last_line: u64,
    /// The time for records without a timestamp. The clock is read again after each wait.
    now_ms: Option<i64>,
}

impl Batches {
    /// Takes all lines. May be dropped at any moment: then it takes no more, and those taken can still be sent.
    async fn fill_from(
        &mut self,
        mut chunks: mpsc::Receiver<Result<Chunk, CliError>>,
        linger: Duration,
        progress: &ProgressBar,
    ) -> Result<(), CliError> {
        loop {
            let due = self.oldest.map(|oldest| oldest + linger);
            let waited = async {
                match due {
                    Some(due) => tokio::time::sleep_until(due).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                chunk = chunks.recv() => match chunk {
                    None => return Ok(()),
                    Some(chunk) => {
                        let Chunk { lines, position } = chunk?;
                        self.now_ms = None;
                        for line in lines {
                            self.take(line).await;
                            if self.is_synchronous {
                                self.flush().await?;
                            }
                        }
                        progress.set_position(position);
                        if self.is_transaction_over() {
                            self.finish().await?;
                        }
                        if self.filling_bytes > FILLING_BYTES {
                            self.seal_all().await;
                        }
                    }
                },
                () = waited => self.seal_all().await,
                Ok(()) = self.topic.changed() => {
                    let topic = self.topic.borrow_and_update().clone();
                    self.spread_over(&topic);
                }
            }
        }
    }

    /// Takes a line, or nothing of it if it is dropped before its end.
    async fn take(&mut self, line: Line) {
        let input = match line.parsed {
            Ok(input) => input,
            Err(reason) => {
                self.count(line.number);
                self.shared.failed.fetch_add(1, Ordering::Relaxed);
                return output::complain(&format_args!("line {} not written: {reason}", line.number));
            }
        };
        let (partition, size) = (self.place(&input), size_of(&input));
        if self.filling.get(&partition).is_some_and(|filling| filling.builder.size() + size > self.limit) {
            self.seal(partition).await;
        }
        self.count(line.number);
        let codec = self.codec;
        let filling = self
            .filling
            .entry(partition)
            .or_insert_with(|| Filling { builder: BatchBuilder::new(codec), lines: Vec::new() });
        let headers: Vec<(&str, Option<&[u8]>)> =
            input.headers.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
        let timestamp = input.timestamp.unwrap_or_else(|| *self.now_ms.get_or_insert_with(human::now_ms));
        filling.builder.push(timestamp, input.key.as_deref(), input.value.as_deref(), &headers);
        filling.lines.push(line.number);
        self.filling_bytes += size;
        self.oldest.get_or_insert_with(Instant::now);
    }

    fn count(&mut self, line: u64) {
        self.taken += 1;
        self.last_line = line;
        self.transaction_start.get_or_insert_with(Instant::now);
    }

    fn is_transaction_over(&self) -> bool {
        self.shared.transactions.as_ref().zip(self.transaction_start).is_some_and(|(transactions, start)| {
            start.elapsed() >= transactions.duration || self.shared.failed.load(Ordering::Relaxed) > 0
        })
    }

    fn spread_over(&mut self, topic: &Topic) {
        self.partitions = topic.partitions.len() as i32;
        self.sticky.choose_among(led(topic));
    }

    fn place(&self, input: &Input) -> i32 {
        match (self.fixed.or(input.partition), &input.key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_of_key(key, self.partitions),
            (None, None) => self.sticky.current(),
        }
    }

    /// Sends all records and waits for their responses. Fails if one was not written.
    async fn flush(&mut self) -> Result<(), CliError> {
        self.seal_all().await;
        // Each batch holds a part of the budget until its result is counted.
        drop(self.budget.acquire_many(SENDING_BYTES as u32).await);
        if self.shared.failed.load(Ordering::Relaxed) > 0 {
            return Err(CliError::Failed(format!("stopped at line {}, which failed", self.last_line)));
        }
        Ok(())
    }

    async fn seal_all(&mut self) {
        let partitions: Vec<i32> = self.filling.keys().copied().collect();
        for partition in partitions {
            self.seal(partition).await;
        }
        self.oldest = None;
        self.filling_bytes = 0;
    }

    /// Hands a batch to its sender, waiting while too much is under way. If it is dropped meanwhile, the batch stays
    /// here.
    async fn seal(&mut self, partition: i32) {
        let Some(size) = self.filling.get(&partition).map(|filling| filling.builder.size()) else { return };
        self.now_ms = None;
        // Neither the semaphore nor the channel is ever closed on the other side.
        let budget = Arc::clone(&self.budget).acquire_many_owned(size.min(SENDING_BYTES) as u32).await;
        let sender = self.sender(partition).clone();
        let (Ok(budget), Ok(place)) = (budget, sender.reserve().await) else { return };
        let Some(Filling { builder, lines }) = self.filling.remove(&partition) else { return };
        if partition == self.sticky.current() {
            self.sticky_sent += size;
            if self.sticky_sent >= self.sticky_bytes {
                self.sticky_sent = 0;
                self.sticky.sent(partition);
            }
        }
        self.filling_bytes = self.filling_bytes.saturating_sub(size);
        place.send(Sealed { builder, lines, budget });
    }

    fn sender(&mut self, partition: i32) -> &mpsc::Sender<Sealed> {
        self.senders.entry(partition).or_insert_with(|| {
            let (sender, receiver) = mpsc::channel(1);
            self.tasks.spawn(PartitionSender::new(Arc::clone(&self.shared), partition).run(receiver));
            sender
        })
    }

    /// Sends what is left, waits for every response, and ends the transaction, if any. Only another transaction may
    /// follow: its records get new senders, whose sequences start at 0 again.
    async fn finish(&mut self) -> Result<(), CliError> {
        self.seal_all().await;
        self.senders.clear();
        while self.tasks.join_next().await.is_some() {}
        let Some(transactions) = self.shared.transactions.as_ref().filter(|_| self.transaction_start.is_some()) else {
            return Ok(());
        };
        let failed = self.shared.failed.load(Ordering::Relaxed);
        let ended = transactions.end(failed == 0).await;
        self.transaction_start = None;
        if failed > 0 {
            return Err(CliError::Failed(format!(
                "the transaction was not committed: {failed} records were not written"
            )));
        }
        Ok(ended?)
    }
}

fn size_of(input: &Input) -> usize {
    let field = |field: &Option<Vec<u8>>| field.as_ref().map_or(0, Vec::len);
    let headers: usize = input.headers.iter().map(|(key, value)| key.len() + field(value) + 10).sum();
    field(&input.key) + field(&input.value) + headers + RECORD_OVERHEAD
}
