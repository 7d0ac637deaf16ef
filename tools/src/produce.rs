//! `jackdaw produce`: lines to records.
//!
//! A thread reads and parses lines ([`input`]), this task sorts them into batches by partition ([`partitioner`]), and
//! one task for each partition sends them ([`sender`]). Every queue between them is bounded, so that a stream of any
//! length takes a bounded amount of memory.

mod input;
pub(crate) mod partitioner;
mod sender;
mod text;

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufReader, IsTerminal};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::client::{Client, ClientError, Topic};
use crate::output::{self, CliError, ConnectArgs};
use crate::stop::Stop;
use input::{Chunk, Input, Layout, Line};
use partitioner::{Sticky, partition_of_key};
use sender::{PartitionSender, Sealed, Shared};
use text::Text;

/// Records in batches that are being filled, before all of them are sent.
const FILLING_BYTES: usize = 16 << 20;
/// Batches that are being sent.
const SENDING_BYTES: usize = 32 << 20;
/// What a record takes beside key, value and headers, at most.
const RECORD_OVERHEAD: usize = 32;
const READ_BUFFER: usize = 256 << 10;
/// How often it is looked whether the topic has other partitions or leaders.
const REFRESH: Duration = Duration::from_secs(5);
/// Requests have room for no longer time: 24 days, in seconds.
const LONGEST_TIMEOUT: u64 = i32::MAX as u64 / 1000;
/// How long a partition is looked for that a line names: it may have been added just now.
const HEARSAY: Duration = Duration::from_secs(1);

/// Produce records to a topic, one per input line
///
/// By default a line is the value. With --key-delimiter it is a key, the delimiter and a value. With --json it is an
/// object such as {"key":"k","value":"v","headers":{"h":"1"},"partition":0,"timestamp":1700000000000}, in which every
/// field is optional.
#[derive(Debug, Args)]
pub(crate) struct ProduceArgs {
    topic: String,
    #[command(flatten)]
    connect: ConnectArgs,
    /// Read this file instead of standard input
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// Split each line into key and value at this separator; a tab if no value is given
    #[arg(
        short = 'K',
        long,
        value_name = "TEXT",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "\t",
        conflicts_with = "json"
    )]
    key_delimiter: Option<String>,
    /// Parse each line as a JSON object
    #[arg(long)]
    json: bool,
    /// Treat empty keys and values as null (tombstones)
    #[arg(short = 'Z', long)]
    empty_is_null: bool,
    /// Compression codec
    #[arg(short = 'z', long, value_enum, default_value = "none")]
    compression: Compression,
    /// Required acknowledgments: none (0), the leader (1), or all in-sync replicas (all)
    #[arg(short, long, default_value = "all", value_parser = acks)]
    acks: i16,
    /// Produce all records to this partition
    #[arg(short, long)]
    partition: Option<i32>,
    /// Size at which a batch is sent, before compression
    #[arg(long, default_value_t = 256 << 10, value_name = "BYTES")]
    batch_bytes: usize,
    /// How long to wait for more records before sending a batch (linger.ms)
    #[arg(long, default_value_t = 10, value_name = "MS")]
    linger_ms: u64,
    /// Delivery timeout of a record, including retries
    #[arg(long, default_value_t = 30, value_name = "SECONDS")]
    timeout: u64,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    fn codec(self) -> Codec {
        match self {
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Snappy => Codec::Snappy,
            Compression::Lz4 => Codec::Lz4,
            Compression::Zstd => Codec::Zstd,
        }
    }
}

/// kcat takes the delimiter of keys right behind its option (`-K:`), where ours needs an equals sign between them.
pub(crate) fn like_kcat(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = arguments.collect();
    if arguments.get(1).is_some_and(|command| command == "produce") {
        for argument in &mut arguments[2..] {
            let delimiter = argument.to_str().and_then(|text| text.strip_prefix("-K"));
            if let Some(delimiter) = delimiter.filter(|text| !text.is_empty() && !text.starts_with('=')) {
                *argument = format!("-K={delimiter}").into();
            }
        }
    }
    arguments
}

fn acks(text: &str) -> Result<i16, String> {
    match text {
        "0" => Ok(0),
        "1" => Ok(1),
        "all" | "-1" => Ok(-1),
        _ => Err("choose 0, 1 or all".to_owned()),
    }
}

/// Runs `jackdaw produce`.
pub(crate) async fn run(args: ProduceArgs) -> Result<(), CliError> {
    let source = Source::open(args.file.as_ref())?;
    let client = Arc::new(args.connect.client().await?);
    let topic = topic(&client, &args.topic).await?;
    if let Some(partition) = args.partition {
        topic.partition(partition)?;
    }
    let layout = layout(&args)?;
    let shared = Arc::new(Shared {
        client: Arc::clone(&client),
        topic: args.topic.clone(),
        acks: args.acks,
        timeout: Duration::from_secs(args.timeout.min(LONGEST_TIMEOUT)),
        written: AtomicU64::new(0),
        failed: AtomicU64::new(0),
    });
    let mut batches = Batches {
        shared: Arc::clone(&shared),
        codec: args.compression.codec(),
        limit: batch_limit(&client, &args.topic, args.batch_bytes).await,
        fixed: args.partition,
        partitions: topic.partitions.len() as i32,
        sticky: Sticky::new(led(&topic)),
        topic: follow(&client, topic),
        missing: None,
        filling: HashMap::new(),
        filling_bytes: 0,
        oldest: None,
        budget: Arc::new(Semaphore::new(SENDING_BYTES)),
        senders: HashMap::new(),
        tasks: JoinSet::new(),
        taken: 0,
        last_line: 0,
    };
    let progress = source.progress();
    let is_typed = source.file.is_terminal();
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let chunks = source.read(layout, args.empty_is_null);
    let linger = Duration::from_millis(args.linger_ms);
    let read = tokio::select! {
        read = batches.fill_from(chunks, linger, &progress) => read.map(|()| Ended::Whole),
        () = stop.asked() => Ok(Ended::Stopped),
    };
    let settled = tokio::select! {
        () = batches.finish() => true,
        () = stop.asked() => false,
    };
    progress.finish_and_clear();
    let (written, failed) = (shared.written.load(Ordering::Relaxed), shared.failed.load(Ordering::Relaxed));
    if !settled {
        let unknown = batches.taken.saturating_sub(written + failed);
        return Err(CliError::Failed(format!(
            "stopped immediately: {written} records were written, {failed} were not, and {unknown} may have been"
        )));
    }
    let ended = read?;
    if failed > 0 {
        return Err(CliError::Failed(format!("{failed} of {} records were not written", written + failed)));
    }
    if ended == Ended::Stopped && !is_typed {
        let last = batches.last_line;
        return Err(CliError::Failed(format!("stopped after line {last}: the lines after it were not written")));
    }
    if !progress.is_hidden() {
        output::complain(&format_args!("{written} records written to {}", args.topic));
    }
    Ok(())
}

/// What a line holds.
fn layout(args: &ProduceArgs) -> Result<Layout, CliError> {
    match &args.key_delimiter {
        _ if args.json => Ok(Layout::Json),
        Some(delimiter) if delimiter.is_empty() => Err(CliError::Usage("--key-delimiter must not be empty".to_owned())),
        Some(delimiter) => Ok(Layout::Keyed(delimiter.replace("\\t", "\t"))),
        None => Ok(Layout::Value),
    }
}

/// The topic; where it was not there, that is told: a typo would go unseen otherwise.
async fn topic(client: &Client, name: &str) -> Result<Topic, ClientError> {
    match client.ready_topic(name, false).await {
        Err(error) if error.code() == Some(ResponseError::UnknownTopicOrPartition) => {}
        found => return found,
    }
    let made = client.ready_topic(name, true).await?;
    output::complain(&format_args!(
        "topic {name} did not exist: the broker created it, partitions: {}",
        made.partitions.len()
    ));
    Ok(made)
}

/// The topic as it changes, until nobody listens.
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

/// Where lines come from.
struct Source {
    file: File,
    name: String,
}

impl Source {
    fn open(path: Option<&PathBuf>) -> Result<Source, CliError> {
        match path {
            Some(path) => {
                let name = path.display().to_string();
                let file = File::open(path).map_err(CliError::io(name.clone()))?;
                Ok(Source { file, name })
            }
            None => {
                let name = "standard input".to_owned();
                let own = io::stdin().as_fd().try_clone_to_owned().map_err(CliError::io(name.clone()))?;
                Ok(Source { file: File::from(own), name })
            }
        }
    }

    /// A bar on the terminal if the end is known; otherwise none is shown.
    fn progress(&self) -> ProgressBar {
        let length = self.file.metadata().ok().filter(|meta| meta.is_file()).map(|meta| meta.len());
        let style = "{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}";
        match (length, ProgressStyle::with_template(style)) {
            (Some(length), Ok(style)) if io::stderr().is_terminal() => ProgressBar::new(length).with_style(style),
            _ => ProgressBar::hidden(),
        }
    }

    fn read(self, layout: Layout, empty_is_null: bool) -> mpsc::Receiver<Result<Chunk, CliError>> {
        let (sender, mut raw) = mpsc::channel(8);
        let (named, receiver) = mpsc::channel(1);
        let Source { file, name } = self;
        std::thread::spawn(move || {
            input::read_lines(BufReader::with_capacity(READ_BUFFER, Text::new(file)), &layout, empty_is_null, &sender);
        });
        tokio::spawn(async move {
            while let Some(chunk) = raw.recv().await {
                let chunk = chunk.map_err(CliError::io(name.clone()));
                if named.send(chunk).await.is_err() {
                    return;
                }
            }
        });
        receiver
    }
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
    partitions: i32,
    sticky: Sticky,
    topic: watch::Receiver<Topic>,
    /// The first partition that was looked for in vain.
    missing: Option<i32>,
    filling: HashMap<i32, Filling>,
    filling_bytes: usize,
    /// When the oldest record in `filling` came.
    oldest: Option<Instant>,
    budget: Arc<Semaphore>,
    senders: HashMap<i32, mpsc::Sender<Sealed>>,
    tasks: JoinSet<()>,
    /// Lines taken, and the number of the last one.
    taken: u64,
    last_line: u64,
}

/// Why no more lines are taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ended {
    /// There are none.
    Whole,
    /// A signal came first.
    Stopped,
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
                        for line in lines {
                            self.take(line).await;
                        }
                        progress.set_position(position);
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
        if let (None, Ok(Input { partition: Some(index), .. })) = (self.fixed, &line.parsed) {
            self.look_for(*index).await;
        }
        let placed = line.parsed.and_then(|input| Ok((self.place(&input)?, input)));
        let (partition, input) = match placed {
            Ok(placed) => placed,
            Err(reason) => {
                self.count(line.number);
                self.shared.failed.fetch_add(1, Ordering::Relaxed);
                return output::complain(&format_args!("line {} not written: {reason}", line.number));
            }
        };
        let size = size_of(&input);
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
        let timestamp = input.timestamp.unwrap_or_else(|| jiff::Timestamp::now().as_millisecond());
        filling.builder.push(timestamp, input.key.as_deref(), input.value.as_deref(), &headers);
        filling.lines.push(line.number);
        self.filling_bytes += size;
        self.oldest.get_or_insert_with(Instant::now);
    }

    fn count(&mut self, line: u64) {
        self.taken += 1;
        self.last_line = line;
    }

    fn spread_over(&mut self, topic: &Topic) {
        self.partitions = topic.partitions.len() as i32;
        self.sticky.choose_among(led(topic));
        self.missing = None;
    }

    async fn look_for(&mut self, index: i32) {
        let started = Instant::now();
        while index >= self.partitions && self.missing.is_none_or(|missing| index < missing) {
            if let Ok(topic) = self.shared.client.topic(&self.shared.topic).await {
                self.spread_over(&topic);
            }
            if started.elapsed() > HEARSAY {
                self.missing = Some(index);
            } else if index >= self.partitions {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }

    fn place(&self, input: &Input) -> Result<i32, String> {
        let last = self.partitions - 1;
        match (self.fixed.or(input.partition), &input.key) {
            (Some(partition), _) if partition > last => {
                Err(format!("partition {partition} does not exist, the last is {last}"))
            }
            (Some(partition), _) => Ok(partition),
            (None, Some(key)) => Ok(partition_of_key(key, self.partitions)),
            (None, None) => Ok(self.sticky.current()),
        }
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
        // Neither the semaphore nor the channel is ever closed on the other side.
        let budget = Arc::clone(&self.budget).acquire_many_owned(size.min(SENDING_BYTES) as u32).await;
        let sender = self.sender(partition).clone();
        let (Ok(budget), Ok(place)) = (budget, sender.reserve().await) else { return };
        let Some(Filling { builder, lines }) = self.filling.remove(&partition) else { return };
        self.sticky.sent(partition);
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

    /// Sends what is left and waits for every answer.
    async fn finish(&mut self) {
        self.seal_all().await;
        self.senders.clear();
        while self.tasks.join_next().await.is_some() {}
    }
}

fn size_of(input: &Input) -> usize {
    let field = |field: &Option<Vec<u8>>| field.as_ref().map_or(0, Vec::len);
    let headers: usize = input.headers.iter().map(|(key, value)| key.len() + field(value) + 10).sum();
    field(&input.key) + field(&input.value) + headers + RECORD_OVERHEAD
}
