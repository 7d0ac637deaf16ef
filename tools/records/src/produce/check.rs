//! Checks the partitions and timestamps of JSON lines against the topic, before they are written.
//!
//! A load that is written only in part cannot be repeated without duplicates. So a file is checked completely first. A pipe
//! may be endless: its start is held back for the check, and a later violation ends the run at a line that the error names.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::{Client, Topic, human};
use jackdaw_terminal::output::{self, CliError};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::expiry::{Expiry, Retention};
use super::input::{self, Chunk, Input, RecordOptions};

/// The start of a pipe ends with the first of these limits.
const HELD_BYTES: u64 = 16 << 20;
const HELD_LINES: usize = 100_000;
const HELD_TIME: Duration = Duration::from_millis(500);
/// How long a partition may be missing from the metadata: it may have been added just now.
const METADATA_DELAY: Duration = Duration::from_secs(1);
const METADATA_BACKOFF: Duration = Duration::from_millis(100);

type Chunks = mpsc::Receiver<Result<Chunk, CliError>>;

/// The check of one input.
pub(super) struct Check {
    client: Arc<Client>,
    topic: String,
    partitions: i32,
    /// The highest partition so far, and the first line that names it.
    highest: Option<(i32, u64)>,
    /// `None` if timestamps need no check.
    expiry: Option<Expiry>,
    is_file_checked: bool,
}

impl Check {
    pub(super) async fn new(client: &Arc<Client>, topic: &Topic, checks_timestamps: bool) -> Check {
        let retention = if checks_timestamps { Retention::read(client, &topic.name).await } else { Ok(None) };
        Check {
            client: Arc::clone(client),
            topic: topic.name.clone(),
            partitions: topic.partitions.len() as i32,
            highest: None,
            expiry: Expiry::new(&topic.name, retention),
            is_file_checked: false,
        }
    }

    /// Checks the rest of a regular file, and returns to its position. It blocks, because nothing else runs yet.
    pub(super) async fn file(&mut self, mut file: &File, name: &str, options: &RecordOptions) -> Result<(), CliError> {
        let now = human::now_ms();
        let mut scan = || -> io::Result<u64> {
            let start = file.stream_position()?;
            input::scan(file, options, |number, input| self.add(number, input, now))?;
            file.seek(SeekFrom::Start(start))
        };
        scan().map_err(CliError::io(name.to_owned()))?;
        self.verify(true).await.map_err(|reasons| stopped(None, &reasons))?;
        // A record that expires during the load must not interrupt it.
        (self.expiry, self.is_file_checked) = (None, true);
        Ok(())
    }

    /// Passes on the chunks that the topic can take. An error follows the last of them.
    pub(super) fn stream(mut self, chunks: Chunks) -> Chunks {
        let (sender, receiver) = mpsc::channel(1);
        tokio::spawn(async move {
            if let Err(error) = self.forward(chunks, &sender).await {
                // The receiver is gone after a signal.
                let _ = sender.send(Err(error)).await;
            }
        });
        receiver
    }

    async fn forward(
        &mut self,
        mut chunks: Chunks,
        checked: &mpsc::Sender<Result<Chunk, CliError>>,
    ) -> Result<(), CliError> {
        let mut last_passed = None;
        while let Some(first) = chunks.recv().await {
            let mut held = vec![first];
            let is_complete = last_passed.is_none() && !self.is_file_checked && hold(&mut chunks, &mut held).await;
            let (now, mut last) = (human::now_ms(), last_passed);
            for line in held.iter().flatten().flat_map(|chunk| &chunk.lines) {
                last = Some(line.number);
                if let Ok(input) = &line.parsed {
                    self.add(line.number, input, now);
                }
            }
            self.verify(is_complete).await.map_err(|reasons| stopped(last_passed, &reasons))?;
            for chunk in held {
                if checked.send(chunk).await.is_err() {
                    return Ok(());
                }
            }
            last_passed = last;
        }
        self.verify(true).await.map_err(|reasons| CliError::Failed(format!("all lines were sent, but {reasons}")))
    }

    fn add(&mut self, number: u64, input: &Input, now: i64) {
        if input.partition > self.highest.map(|(partition, _)| partition) {
            self.highest = input.partition.map(|partition| (partition, number));
        }
        if let Some(expiry) = &mut self.expiry {
            expiry.add(number, input, now);
        }
    }

    /// Fails with all reasons against the lines so far. `is_complete` means that no line follows.
    async fn verify(&mut self, is_complete: bool) -> Result<(), String> {
        let expired = self.expiry.as_ref().and_then(|expiry| expiry.violation(is_complete));
        let reasons = Vec::from_iter(self.missing_partition().await.into_iter().chain(expired));
        if !reasons.is_empty() {
            return Err(reasons.join(". Also, "));
        }
        if let Some(warning) = self.expiry.as_mut().and_then(Expiry::take_warning) {
            output::complain(&warning);
        }
        Ok(())
    }

    async fn missing_partition(&mut self) -> Option<String> {
        let (partition, line) = self.highest?;
        let started = Instant::now();
        while partition >= self.partitions {
            if started.elapsed() > METADATA_DELAY {
                let Check { topic, partitions, .. } = self;
                return Some(format!(
                    "line {line} names partition {partition}, but the last partition of topic {topic} is {}. Pass \
                     --ignore-partitions to partition by key or --partition to select one, or add partitions with \
                     `jackdaw topic alter {topic} --partitions {}`",
                    *partitions - 1,
                    i64::from(partition) + 1
                ));
            }
            tokio::time::sleep(METADATA_BACKOFF).await;
            if let Ok(topic) = self.client.topic(&self.topic).await {
                self.partitions = topic.partitions.len() as i32;
            }
        }
        None
    }
}

/// Adds the start of a pipe to `held`, and returns whether that is the whole input.
async fn hold(chunks: &mut Chunks, held: &mut Vec<Result<Chunk, CliError>>) -> bool {
    let (deadline, mut lines) = (Instant::now() + HELD_TIME, 0);
    while let Some(Ok(last)) = held.last() {
        lines += last.lines.len();
        if last.position >= HELD_BYTES || lines >= HELD_LINES {
            break;
        }
        match tokio::time::timeout_at(deadline, chunks.recv()).await {
            Ok(Some(chunk)) => held.push(chunk),
            Ok(None) => return true,
            Err(_) => break,
        }
    }
    false
}

fn stopped(last_passed: Option<u64>, reasons: &str) -> CliError {
    CliError::Failed(match last_passed {
        None => format!("nothing was written: {reasons}"),
        Some(last) => format!("stopped after line {last}, and the lines after it were not written: {reasons}"),
    })
}
