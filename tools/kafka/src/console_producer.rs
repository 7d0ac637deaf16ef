//! `kafka-console-producer`: lines of standard input to records.

mod reader;

use std::io::{self, BufReader, IsTerminal, Write};

use indicatif::ProgressBar;
use jackdaw_records::produce::batches::{self, Settings};
use jackdaw_records::produce::input::{Chunk, Line, next_line};
use jackdaw_terminal::output::CliError;
use tokio::sync::{mpsc, oneshot};

use crate::client_properties::ClientProperties;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::talk;
use reader::LineReader;

const READ_BUFFER: usize = 256 << 10;
/// Records are passed on in chunks of at most this many, or as soon as the input pauses.
const CHUNK_RECORDS: usize = 1000;
const LINE_READERS: [&str; 3] = [
    "org.apache.kafka.tools.LineMessageReader",
    "kafka.tools.LineMessageReader",
    "kafka.tools.ConsoleProducer$LineMessageReader",
];

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-console-producer",
    about: "Produce each line of standard input as a record",
    syntax: Syntax::Jopt,
    flags: &[&[
        Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to").or(&["broker-list"]),
        Flag::value("topic", "TOPIC", "The topic to produce to"),
        Flag::value("command-config", "FILE", "Producer properties").or(&["producer.config"]),
        Flag::value("command-property", "KEY=VALUE", "A producer property").or(&["producer-property"]),
        Flag::value("reader-config", "FILE", "Properties of the line format"),
        Flag::value("reader-property", "KEY=VALUE", "A property of the line format, such as parse.key=true")
            .or(&["property"]),
        Flag::value("line-reader", "CLASS", "Only Kafka's LineMessageReader"),
        Flag::switch("sync", "Send one record at a time, and stop at the first failure"),
        Flag::optional("compression-codec", "CODEC", "none, gzip, snappy, lz4 or zstd; gzip without a value"),
        Flag::value("request-required-acks", "ACKS", "0, 1 or all"),
        Flag::value("batch-size", "BYTES", "Sets batch.size").or(&["max-partition-memory-bytes"]),
        Flag::value("timeout", "MS", "Sets linger.ms"),
        Flag::value("max-block-ms", "MS", "How long to wait for the brokers and the topic"),
        Flag::value("message-send-max-retries", "COUNT", "No effect: delivery.timeout.ms limits the retries"),
        Flag::value("request-timeout-ms", "MS", "No effect: delivery.timeout.ms limits a request"),
        Flag::value("retry-backoff-ms", "MS", "No effect"),
        Flag::value("metadata-expiry-ms", "MS", "No effect"),
        Flag::value("max-memory-bytes", "BYTES", "No effect"),
        Flag::value("socket-buffer-size", "BYTES", "No effect"),
    ]],
    run: |options| talk(run(options)),
};

async fn run(options: &Options) -> Result<(), CliError> {
    let topic = options.required("topic")?;
    options.required("bootstrap-server")?;
    if let Some(class) = options.value("line-reader")?.filter(|class| !LINE_READERS.contains(class)) {
        return Err(usage(format!("--line-reader {class} is not supported: Jackdaw cannot load Java classes")));
    }
    let reader = LineReader::new(&options.properties("reader-config", "reader-property")?)?;
    let properties = producer_properties(options)?;
    let settings = Settings { is_synchronous: options.has("sync"), ..properties.producer_settings()? };
    let (sender, mut chunks) = mpsc::channel(8);
    let (first_record, has_records) = oneshot::channel();
    std::thread::spawn(move || {
        if let Err(error) = read_input(&reader, &sender, first_record) {
            // The receiver is closed if the run has already ended.
            let _ = sender.blocking_send(Err(error));
        }
    });
    // Without a record, Kafka's tool neither needs a broker nor creates the topic.
    if has_records.await.is_err() {
        return chunks.recv().await.transpose().map(drop);
    }
    let (client, topic) = properties.producer(options, topic).await?;
    let written = batches::write(&client, topic, settings, chunks, &ProgressBar::hidden()).await?;
    if io::stdin().is_terminal() { Ok(()) } else { written.check_complete() }
}

fn producer_properties(options: &Options) -> Result<ClientProperties, CliError> {
    let mut properties = ClientProperties::read(options, "console-producer")?;
    properties.reject("transactional.id")?;
    for (key, flag) in [
        ("acks", "request-required-acks"),
        ("batch.size", "batch-size"),
        ("linger.ms", "timeout"),
        ("max.block.ms", "max-block-ms"),
    ] {
        properties.set_from(key, options, flag)?;
    }
    if options.has("compression-codec") {
        let codec = options.value("compression-codec")?.filter(|codec| !codec.is_empty());
        properties.set("compression.type", codec.unwrap_or("gzip"));
    }
    Ok(properties)
}

/// Reads standard input to its end or its first invalid line. The records before an error are still sent.
fn read_input(
    reader: &LineReader,
    chunks: &mpsc::Sender<Result<Chunk, CliError>>,
    first_record: oneshot::Sender<()>,
) -> Result<(), CliError> {
    let has_prompt = io::stdin().is_terminal() && io::stdout().is_terminal();
    let mut input = BufReader::with_capacity(READ_BUFFER, io::stdin());
    let (mut number, mut first_record) = (0, Some(first_record));
    // Appends the records up to the next line feed, and returns whether more can be read without waiting.
    let mut read = |lines: &mut Vec<Line>| -> Result<Option<bool>, CliError> {
        if has_prompt {
            write!(io::stdout(), ">").and_then(|()| io::stdout().flush()).map_err(CliError::stdout)?;
        }
        let text = next_line(&mut input, number + 1).map_err(CliError::io("standard input"))?;
        if text.is_empty() {
            return Ok(None);
        }
        for line in reader::split_lines(&text) {
            number += 1;
            lines.push(Line { number, parsed: Ok(reader.parse(line, number).map_err(CliError::Failed)?) });
        }
        Ok(Some(input.buffer().contains(&b'\n')))
    };
    loop {
        let mut lines = Vec::new();
        let mut state = read(&mut lines);
        while matches!(state, Ok(Some(true))) && lines.len() < CHUNK_RECORDS {
            state = read(&mut lines);
        }
        if !lines.is_empty() {
            let is_open = first_record.take().is_none_or(|first| first.send(()).is_ok());
            if !is_open || chunks.blocking_send(Ok(Chunk { lines, position: 0 })).is_err() {
                return Ok(());
            }
        }
        if state?.is_none() {
            return Ok(());
        }
    }
}
