//! Runs the binary under test, and writes every command with its output to `transcript.txt`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_client::ClientError;
use serde_json::Value;
use thiserror::Error;

use super::ledger::Violation;

/// The limit for what must succeed. It is generous, because the machine may be overloaded.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
/// The limit for what a fault or a mistake may prevent.
pub(super) const BRIEFLY: Duration = Duration::from_secs(3);

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Why a sequence did not pass.
#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error("{0}")]
    Violation(Violation),
    /// The sequence could not be performed or checked.
    #[error("{0}")]
    Unchecked(String),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("interrupted")]
    Interrupted,
}

impl From<Violation> for Failure {
    fn from(violation: Violation) -> Failure {
        Failure::Violation(violation)
    }
}

pub(super) type Outcome<T = ()> = Result<T, Failure>;

/// Ends all sequences at their next wait.
pub(super) fn interrupt() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

pub(super) fn is_interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

pub(super) fn sleep_ms(ms: u64) -> Outcome {
    std::thread::sleep(Duration::from_millis(ms));
    if is_interrupted() { Err(Failure::Interrupted) } else { Ok(()) }
}

/// Polls with a growing interval, and returns whether the condition became true in time.
pub(super) fn until(limit: Duration, mut condition: impl FnMut() -> Outcome<bool>) -> Outcome<bool> {
    let started = Instant::now();
    while !condition()? {
        if started.elapsed() > limit {
            return Ok(false);
        }
        sleep_ms((started.elapsed().as_millis() as u64 / 3).clamp(40, 500))?;
    }
    Ok(true)
}

/// The elements of a JSON array; none for another value.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A process that is killed when it is dropped.
pub(super) struct Process(pub(super) Child);

impl Process {
    pub(super) fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }

    /// Returns whether the process has ended in time.
    pub(super) fn wait(&mut self, limit: Duration) -> Outcome<bool> {
        let started = Instant::now();
        while self.is_running() && started.elapsed() < limit {
            sleep_ms((started.elapsed().as_millis() as u64 / 8).clamp(2, 50))?;
        }
        Ok(!self.is_running())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) struct Output {
    pub(super) is_ok: bool,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Output {
    /// Null if the command has printed no JSON document.
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_default()
    }

    pub(super) fn require(self, line: &str) -> Outcome<Output> {
        if self.is_ok {
            return Ok(self);
        }
        let reason = if self.stderr.is_empty() { &self.stdout } else { &self.stderr };
        Err(Failure::Unchecked(format!("`jackdaw {line}` failed: {}", reason.trim())))
    }
}

pub(super) struct Shell {
    program: PathBuf,
    /// The working directory of all processes. Paths in commands are relative to it, so they contain no spaces.
    pub(super) directory: PathBuf,
    transcript: File,
}

impl Shell {
    pub(super) fn create(program: &Path, directory: &Path) -> io::Result<Shell> {
        fs::create_dir(directory)?;
        let transcript = File::create(directory.join("transcript.txt"))?;
        Ok(Shell { program: program.to_owned(), directory: directory.to_owned(), transcript })
    }

    pub(super) fn note(&self, text: &str) {
        let line = format!("{:.3} {}\n", jiff::Timestamp::now(), text.trim_end());
        let _ = (&self.transcript).write_all(line.as_bytes());
    }

    /// The environment is empty, so that the user's addresses and credentials cannot reach the process.
    pub(super) fn command(&self, line: &str) -> Command {
        self.note(&format!("$ jackdaw {line}"));
        let mut command = Command::new(&self.program);
        command.args(line.split_whitespace()).env_clear().current_dir(&self.directory).stdin(Stdio::null());
        command
    }

    /// Starts a command. Only one may run at a time.
    pub(super) fn start(&self, line: &str) -> Outcome<Process> {
        let [stdout, stderr] = ["stdout", "stderr"].map(|name| File::create(self.directory.join(name)));
        Ok(Process(self.command(line).stdout(stdout?).stderr(stderr?).spawn()?))
    }

    /// Waits for a command, and kills it at the limit.
    pub(super) fn finish(&self, mut process: Process, limit: Duration) -> Outcome<Output> {
        if !process.wait(limit)? {
            process.0.kill()?;
        }
        let status = process.0.wait()?;
        let [stdout, stderr] = ["stdout", "stderr"].map(|name| fs::read_to_string(self.directory.join(name)));
        let output = Output { is_ok: status.success(), stdout: stdout?, stderr: stderr? };
        let json = output.json();
        let shown = if json.is_null() { output.stdout.clone() } else { format!("{json}\n") };
        self.note(&format!("{status}\n{shown}{}", output.stderr));
        Ok(output)
    }

    pub(super) fn run(&self, line: &str) -> Outcome<Output> {
        self.finish(self.start(line)?, PATIENCE + BRIEFLY)
    }
}
