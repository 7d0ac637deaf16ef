//! Runs librdkafka clients concurrently with the built-in ones, each in a Python helper process that uses confluent-kafka.
//!
//! The helper writes a line before each operation and waits for a response, so the invocation is in the history before anything is
//! sent. It writes another line on completion. The harness assigns the timestamps. A line that starts with `complain` reports an error
//! that no fault can explain.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{Entry, EntryType};
use jackdaw_terminal::output;
use rustix::process::{Pid, Signal, kill_process};

use super::history::Recorder;
use super::load::Load;
use super::transactional_producer::TIMEOUT;
use crate::run::exit::RunError;

const PROGRAM: &str = include_str!("rdkafka.py");
/// What a helper may take to end after it was told to.
const END: Duration = Duration::from_secs(60);
/// What it may take when nodes and network are well.
const END_IN_PEACE: Duration = Duration::from_secs(10);

/// What a helper does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Idempotent, several records under way.
    Producer,
    /// One of the members of one group, which commits.
    Member,
    /// Writes in transactions, by the protocol before KIP-890.
    Writer,
    /// Keeps the same clients through all faults, while the other roles replace theirs after an error.
    LongLived,
}

impl Role {
    /// Whether it ends when nothing more is to be written.
    pub(crate) fn writes(self) -> bool {
        matches!(self, Role::Producer | Role::Writer)
    }
}

/// The helpers of a run. One without transactions has no writer.
pub(crate) const ROLES: &[Role] =
    &[Role::Producer, Role::Producer, Role::Member, Role::Member, Role::Writer, Role::LongLived];

/// The group of the members.
pub(crate) const GROUP: &str = "librdkafka";

/// A helper and the thread that listens to it.
pub(crate) struct Helper {
    listener: JoinHandle<()>,
    process: Option<Pid>,
    is_stuck: Arc<AtomicBool>,
    pub(crate) role: Role,
}

/// The Python that has confluent-kafka, if there is one: where `tests/clients` installs it, or on the path.
pub(crate) fn python() -> Option<PathBuf> {
    let home = std::env::var_os("CLIENTS_HOME").map(PathBuf::from).or_else(|| {
        let home = std::env::var_os("HOME").map(PathBuf::from);
        home.map(|home| home.join(".cache/clients"))
    });
    let installed = home.map(|home| home.join("confluent-kafka/bin/python"));
    installed.into_iter().chain([PathBuf::from("python3")]).find(|python| {
        let tried = Command::new(python).args(["-c", "import confluent_kafka"]).stdin(Stdio::null()).output();
        tried.is_ok_and(|output| output.status.success())
    })
}

impl Helper {
    pub(crate) fn start(
        python: &Path,
        role: Role,
        number: u32,
        load: &Arc<Load>,
        recorder: &Arc<Recorder>,
        stop: &Arc<AtomicBool>,
    ) -> Result<Helper, RunError> {
        let keys = if role == Role::Writer { &load.sources } else { &load.keys };
        let topics: Vec<&str> = keys.iter().map(|key| key.topic.as_str()).collect();
        let name = match role {
            Role::Producer => "producer",
            Role::Member => "member",
            Role::Writer => "writer",
            Role::LongLived => "long-lived",
        };
        let options = serde_json::json!({
            "role": name, "bootstrap": load.bootstrap.join(","), "seed": load.seed ^ u64::from(number),
            "keys": keys.iter().map(|key| (&key.name, &key.topic, key.partition)).collect::<Vec<_>>(),
            "topics": topics, "acks": load.acks, "pause": load.pause.as_secs_f64() * 4.0, "group": GROUP,
            "codec": load.drawn.codec.name(), "in_flight": load.drawn.in_flight,
            "transaction_ms": TIMEOUT.as_millis(), "assignor": load.drawn.assignor.name(),
        });
        let mut child = Command::new(python)
            .args(["-u", "-c", PROGRAM])
            .arg(options.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| RunError::system("cannot start the librdkafka helper", error))?;
        let group = (role == Role::Member).then(|| GROUP.to_owned());
        if role == Role::Member {
            recorder.group(GROUP, &load.keys);
        }
        let (recorder, stop) = (Arc::clone(recorder), Arc::clone(stop));
        let (process, is_stuck) =
            (i32::try_from(child.id()).ok().and_then(Pid::from_raw), Arc::new(AtomicBool::new(false)));
        let was_stuck = Arc::clone(&is_stuck);
        let listener = std::thread::Builder::new()
            .name(format!("librdkafka-{number}"))
            .spawn(move || {
                let was_told = listen(&mut child, number, group.as_deref(), &recorder, &stop);
                if let Some(why) = finish(child, was_told).filter(|_| !was_stuck.load(Ordering::Relaxed)) {
                    recorder.complain(&format!("process {number}, librdkafka {name}: {why}"));
                }
            })
            .map_err(|error| RunError::system("cannot start a thread", error))?;
        Ok(Helper { listener, process, is_stuck, role })
    }

    /// Waits for its end. A librdkafka that waits for itself, as it may in a rebalance, is ended, and that is told.
    pub(crate) fn join(self) {
        let deadline = Instant::now() + END_IN_PEACE;
        while !self.listener.is_finished() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(10));
        }
        if !self.listener.is_finished() {
            self.is_stuck.store(true, Ordering::Relaxed);
            output::complain(&"killed the librdkafka helper because it stopped responding");
            // It may have ended just now.
            let _ = self.process.map(|process| kill_process(process, Signal::KILL));
        }
        let _ = self.listener.join();
    }
}

/// Writes what the helper says, and answers each question: a number of values that nobody else sends, or the word to stop.
/// Returns when the helper says no more: whether it was told to stop.
fn listen(child: &mut Child, number: u32, group: Option<&str>, recorder: &Recorder, stop: &AtomicBool) -> bool {
    let mut was_told = false;
    let (Some(stdout), Some(mut stdin)) = (child.stdout.take(), child.stdin.take()) else { return was_told };
    for line in BufReader::new(stdout).lines() {
        let Ok(line) = line else { return was_told };
        let answer = if let Some(count) = line.strip_prefix("values ").and_then(|count| count.parse().ok()) {
            was_told = stop.load(Ordering::Relaxed);
            if was_told { "stop".to_owned() } else { recorder.values(count).to_string() }
        } else if let Some(what) = line.strip_prefix("complain ") {
            recorder.complain(&format!("process {number}, librdkafka: {what}"));
            continue;
        } else if let Ok(entry) = serde_json::from_str::<Entry>(&line) {
            let is_first = entry.kind == Some(EntryType::Invoke);
            recorder.write(Entry { process: Some(number), group: group.map(str::to_owned), ..entry });
            if !is_first {
                continue;
            }
            "go".to_owned()
        } else {
            continue;
        };
        if writeln!(stdin, "{answer}").is_err() {
            return was_told;
        }
    }
    was_told
}

/// Waits for the end of a helper; what is wrong with it, if anything is.
fn finish(mut child: Child, was_told: bool) -> Option<String> {
    let deadline = Instant::now() + END;
    loop {
        match child.try_wait() {
            Ok(Some(status)) if status.success() && was_told => return None,
            Ok(Some(status)) => return Some(format!("exited unexpectedly ({status})")),
            Ok(None) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(10)),
            _ => break,
        }
    }
    let _ = child.kill();
    let _ = child.wait();
    Some(format!("did not exit within {} s", END.as_secs()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
