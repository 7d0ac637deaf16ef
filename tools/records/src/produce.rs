//! `jackdaw produce`: lines to records.
//!
//! A thread reads and parses lines ([`input`]), and [`check`] compares their partitions and timestamps with the
//! topic ([`expiry`]). This task sorts them into batches by partition ([`batches`],
//! [`jackdaw_client::partitioner`]), one task for each partition sends them ([`sender`]), and one for each broker combines them
//! into requests ([`requests`]). The bytes between these are bounded, so that a stream of any length takes a bounded amount of memory.

pub mod batches;
mod check;
mod encode;
mod expiry;
pub mod input;
mod producer_id;
mod requests;
mod sender;
pub mod transaction;

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};
use jackdaw_client::{Client, ClientError, Topic, registry};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::Codec;
use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output::{self, CliError, ConnectArgs};
use jackdaw_terminal::registry::ClientConfig;
use jackdaw_terminal::runtime;
use tokio::sync::mpsc;

use batches::Settings;
use check::Check;
use encode::EncodeArgs;
use input::{Chunk, Layout, RecordOptions, Schemas};

/// Produce records to a topic, one per input line
///
/// By default a line is the value. With --key-delimiter it is a key, the delimiter and a value. With --json it is an
/// object such as {"key":"k","value":"v","headers":{"h":"1"},"partition":0,"timestamp":1700000000000}, in which every
/// field is optional. With either option, blank lines are skipped.
///
/// With --json, nothing is written if a line names a partition that does not exist, or if the topic's retention would
/// delete its record at once. A file is checked completely first. Of a pipe, only the start is, and a later line stops the
/// command.
#[derive(Debug, Args)]
pub struct ProduceArgs {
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
    /// The key of each record whose line has none
    #[arg(short, long, allow_negative_numbers = true)]
    key: Option<String>,
    /// Add this header to each record; may be repeated. The name ends at the first : or =
    #[arg(short = 'H', long, value_name = "NAME:VALUE", value_parser = header)]
    header: Vec<(String, String)>,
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
    /// Ignore the partitions in JSON lines, and partition by key as Java clients do (murmur2)
    #[arg(long, requires = "json", conflicts_with = "partition")]
    ignore_partitions: bool,
    /// Ignore the timestamps in JSON lines, and write each record with the current time
    #[arg(long, requires = "json")]
    renew_timestamps: bool,
    /// Write the timestamps in JSON lines even if a topic that ignores arrival times, as in Kafka, would delete the records at once
    #[arg(long, requires = "json", conflicts_with = "renew_timestamps")]
    keep_timestamps: bool,
    /// Size at which a batch is sent, before compression
    #[arg(long, default_value_t = 256 << 10, value_name = "BYTES")]
    batch_bytes: usize,
    /// How long to wait for more records before sending a batch (linger.ms)
    #[arg(long, default_value = "10", value_name = "MS", value_parser = |text: &str| Unit::Milliseconds.parse(text))]
    linger_ms: Duration,
    /// Delivery timeout of a record, including retries, such as 30 or 2m
    #[arg(long, default_value = "30", value_name = "SECONDS", value_parser = |text: &str| Unit::Seconds.parse(text))]
    timeout: Duration,
    #[command(flatten)]
    schemas: EncodeArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    pub fn codec(self) -> Codec {
        match self {
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Snappy => Codec::Snappy,
            Compression::Lz4 => Codec::Lz4,
            Compression::Zstd => Codec::Zstd,
        }
    }
}

/// Parses rpk's `NAME:VALUE`, or kcat's `NAME=VALUE`.
fn header(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once([':', '=']).ok_or("write NAME:VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Parses the `acks` of a producer.
pub fn acks(text: &str) -> Result<i16, String> {
    match text {
        "0" => Ok(0),
        "1" => Ok(1),
        "all" | "-1" => Ok(-1),
        _ => Err("choose 0, 1 or all".to_owned()),
    }
}

/// Runs `jackdaw produce`.
pub fn run(args: ProduceArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: ProduceArgs) -> Result<(), CliError> {
    let source = Source::open(args.file.as_ref())?;
    if args.schemas.has_key_schema() && !args.json && args.key_delimiter.is_none() && args.key.is_none() {
        return Err(CliError::Usage(
            "a key schema needs records with keys: pass --key, --key-delimiter or --json".to_owned(),
        ));
    }
    let config = ClientConfig::read(args.connect.command_config.as_deref())?;
    let encoders = args.schemas.encoders(&config).await?;
    let client = Arc::new(Client::connect_by(&args.connect.bootstrap_server, config.security).await?);
    let topic = topic(&client, &args.topic).await?;
    if let Some(partition) = args.partition {
        topic.partition(partition)?;
    }
    let layout = layout(&args)?;
    let settings = Settings {
        acks: args.acks,
        codec: args.compression.codec(),
        batch_bytes: args.batch_bytes,
        linger: args.linger_ms,
        timeout: args.timeout,
        partition: args.partition,
        sticky_bytes: 0,
        is_synchronous: false,
        observer: None,
        transactions: None,
    };
    let options = RecordOptions {
        key: args.key,
        headers: args.header,
        empty_is_null: args.empty_is_null,
        ignores_partitions: args.ignore_partitions || args.partition.is_some(),
        renews_timestamps: args.renew_timestamps,
    };
    let checks_timestamps = !args.renew_timestamps && !args.keep_timestamps;
    let mut check = if args.json { Some(Check::new(&client, &topic, checks_timestamps).await) } else { None };
    if let Some(check) = check.as_mut().filter(|_| source.length().is_some()) {
        check.file(&source.file, &source.name, &options).await?;
    }
    let progress = source.progress();
    let is_typed = source.file.is_terminal();
    let mut chunks = source.read(layout, options, encoders);
    if let Some(check) = check {
        chunks = check.stream(chunks);
    }
    let written = batches::write(&client, topic, settings, chunks, &progress).await?;
    if !is_typed {
        written.check_complete()?;
    }
    if !progress.is_hidden() {
        output::complain(&format_args!("{} records written to {}", written.count, args.topic));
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

    /// `None` unless it is a regular file.
    fn length(&self) -> Option<u64> {
        self.file.metadata().ok().filter(|meta| meta.is_file()).map(|meta| meta.len())
    }

    /// A bar on the terminal if the end is known; otherwise none is shown.
    fn progress(&self) -> ProgressBar {
        let style = "{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}";
        match (self.length(), ProgressStyle::with_template(style)) {
            (Some(length), Ok(style)) if io::stderr().is_terminal() => ProgressBar::new(length).with_style(style),
            _ => ProgressBar::hidden(),
        }
    }

    fn read(
        self,
        layout: Layout,
        options: RecordOptions,
        [key, value]: [Option<registry::Encoder>; 2],
    ) -> mpsc::Receiver<Result<Chunk, CliError>> {
        let (sender, mut raw) = mpsc::channel(8);
        let (named, receiver) = mpsc::channel(1);
        let Source { file, name } = self;
        std::thread::spawn(move || {
            let schemas = Schemas { key: key.as_ref(), value: value.as_ref() };
            input::read_lines(file, &layout, &options, schemas, &sender);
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
