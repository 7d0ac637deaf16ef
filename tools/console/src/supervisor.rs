//! Runs the console's process (`child`), and restarts it when it ends.
//!
//! The supervisor keeps the listening socket, so the port stays the same, and connections wait in its backlog during a
//! restart. The child gets no other descriptor that this process opened, because all of them close on exec.

use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::child::{self, Setup};

const MIN_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// A process that ran this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(60);

const MIN_MEMORY_BYTES: u64 = 32 << 20;
const MAX_MEMORY_BYTES: u64 = 1 << 30;

/// The running executable, even after its file was replaced or removed.
const OWN_EXECUTABLE: &str = "/proc/self/exe";

/// The variables for logging, CA certificates, Kerberos, name resolution and linking. Any other may hold the broker's secrets.
const INHERITED_VARIABLES: &[&str] = &[
    "HOSTALIASES",
    "JACKDAW_LOG",
    "KRB5CCNAME",
    "KRB5_CONFIG",
    "LD_LIBRARY_PATH",
    "LOCALDOMAIN",
    "NO_COLOR",
    "PATH",
    "RES_OPTIONS",
    "RUST_BACKTRACE",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
];

/// What the supervisor needs from the command that it runs in.
#[derive(Clone, Copy)]
pub struct Supervision {
    /// The memory of the machine or the cgroup, which the console shares with the broker.
    pub total_memory_bytes: Option<u64>,
    /// Reports a failure of the console.
    pub warn: fn(&str),
}

impl Supervision {
    /// The memory limit of the console's process.
    pub(crate) fn console_bytes(self) -> u64 {
        self.total_memory_bytes.map_or(MAX_MEMORY_BYTES, |total| (total / 4).clamp(MIN_MEMORY_BYTES, MAX_MEMORY_BYTES))
    }
}

/// Dropping this ends the console's process and releases its port.
#[must_use]
pub struct Supervisor {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    listener: OwnedFd,
    /// The child's standard input.
    setup: String,
    state: Mutex<State>,
    stopping: Condvar,
}

#[derive(Default)]
struct State {
    is_stopping: bool,
    /// Cleared before the child is reaped, so it never names another process.
    child: Option<Pid>,
}

impl Supervisor {
    pub(crate) fn start(listener: OwnedFd, setup: &Setup, supervision: Supervision) -> io::Result<Supervisor> {
        let setup = serde_json::to_string(setup)? + "\n";
        let shared = Arc::new(Shared { listener, setup, state: Mutex::default(), stopping: Condvar::new() });
        let in_thread = Arc::clone(&shared);
        // The kernel kills the child when the thread that spawned it ends, so that cannot be a thread of a pool.
        let thread = std::thread::Builder::new().name("console".to_owned());
        Ok(Supervisor { shared, thread: Some(thread.spawn(move || in_thread.supervise(supervision))?) })
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.is_stopping = true;
        // The console stores nothing, and it may have exited already.
        if let Some(child) = state.child {
            let _ = kill_process(child, Signal::KILL);
        }
        drop(state);
        self.shared.stopping.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn supervise(&self, supervision: Supervision) {
        let (mut state, mut backoff) = (self.state.lock(), Duration::ZERO);
        while !state.is_stopping {
            let started = Instant::now();
            let ended = self.run_child(&mut state);
            backoff = next_backoff(backoff, started.elapsed());
            if !state.is_stopping
                && let Some(failure) = failure(ended, supervision.console_bytes())
            {
                (supervision.warn)(&format!("restarting the console in {} ms: {failure}", backoff.as_millis()));
            }
            self.stopping.wait_while_for(&mut state, |state| !state.is_stopping, backoff);
        }
    }

    /// Runs one process to its end, and releases the lock while it waits.
    fn run_child(&self, state: &mut MutexGuard<'_, State>) -> io::Result<ExitStatus> {
        let mut child = command().stdin(Stdio::piped()).stdout(self.listener.try_clone()?).spawn()?;
        let pid = Pid::from_child(&child);
        state.child = Some(pid);
        // If either step fails, the child has ended or will end with its input, and `wait` reports how.
        MutexGuard::unlocked(state, || {
            if child.stdin.as_mut().is_some_and(|input| input.write_all(self.setup.as_bytes()).is_ok()) {
                let _ = retry_on_intr(|| waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT));
            }
        });
        state.child = None;
        child.wait()
    }
}

fn command() -> Command {
    // A chroot may lack /proc.
    let fallback = std::env::args_os().next().filter(|_| !Path::new(OWN_EXECUTABLE).exists());
    let mut command = Command::new(fallback.unwrap_or_else(|| OWN_EXECUTABLE.into()));
    command.arg0(child::NAME).arg(child::ARGUMENT).env_clear();
    command.envs(INHERITED_VARIABLES.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    // With an arena for each thread, glibc would count the peak of each against the memory limit.
    command.env("MALLOC_ARENA_MAX", "1");
    command
}

fn next_backoff(previous: Duration, uptime: Duration) -> Duration {
    if uptime >= STABLE_AFTER { MIN_BACKOFF } else { (previous * 2).clamp(MIN_BACKOFF, MAX_BACKOFF) }
}

/// `None` after a signal that requests a shutdown: a service manager sends it to the broker and the console at once.
fn failure(ended: io::Result<ExitStatus>, memory_bytes: u64) -> Option<String> {
    let status = match ended {
        Ok(status) => status,
        Err(error) => return Some(format!("cannot run its process: {error}")),
    };
    let ended_by = |signal: Signal| status.signal() == Some(signal.as_raw());
    if [Signal::TERM, Signal::INT, Signal::HUP].into_iter().any(ended_by) {
        return None;
    }
    let mut failure = format!("its process ended with {status}");
    if ended_by(Signal::ABORT) {
        failure += &format!("; if it needs more than {} MiB, run `jackdaw console` separately", memory_bytes >> 20);
    }
    Some(failure)
}

#[cfg(test)]
mod tests;
