//! The process that serves the console of `jackdaw serve` and `jackdaw dev`.
//!
//! Its standard input has one line with the [`Setup`], and stays open while its parent lives. Its standard output is the
//! listening socket, because safe Rust can take over only the three standard descriptors. Both processes run the same
//! executable, so the setup needs no version.

use std::io;
use std::os::fd::AsFd;
use std::process::ExitCode;

use jackdaw_terminal::output::CliError;
use jackdaw_terminal::runtime;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, set_parent_process_death_signal, setrlimit, setsid};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use crate::access::{Access, AccessInputs};
use crate::gate::{Gate, scans_within};
use crate::origin::Hosts;
use crate::server;
use crate::transport::Reloader;

/// The only argument of the process.
pub const ARGUMENT: &str = "--embedded-console";
/// The name that `ps` shows.
pub(crate) const NAME: &str = "jackdaw-console";

/// What the process needs to know. It holds secrets.
#[derive(Serialize, Deserialize)]
pub(crate) struct Setup {
    pub(crate) access: AccessInputs,
    pub(crate) listen: String,
    pub(crate) allow_host: Vec<String>,
    /// The bound port.
    pub(crate) port: u16,
    pub(crate) read_only: bool,
    pub(crate) bootstrap: Vec<String>,
    pub(crate) memory_bytes: u64,
}

/// Serves the console until the parent ends.
pub fn run() -> ExitCode {
    match serve() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("console: {error}");
            ExitCode::FAILURE
        }
    }
}

fn serve() -> Result<(), CliError> {
    detach();
    let Some(setup) = read_setup().map_err(CliError::io("cannot read the setup from standard input"))? else {
        return Ok(());
    };
    limit_memory(setup.memory_bytes).map_err(CliError::io("cannot limit its memory"))?;
    exit_with_stdin().map_err(CliError::io("cannot start a thread"))?;
    let listener = io::stdout().as_fd().try_clone_to_owned().map_err(CliError::io("cannot use its socket"))?;
    let access = Access::new(&setup.access).map_err(CliError::Failed)?;
    let hosts = Hosts::new(&setup.listen, &setup.allow_host).map_err(CliError::Failed)?;
    let reloader = Reloader::new(setup.access).map_err(CliError::Failed)?;
    let mut gate = Gate::new(access, reloader, hosts, setup.bootstrap, setup.port, setup.read_only);
    gate.scans = Semaphore::new(scans_within(setup.memory_bytes));
    runtime::block_on(Box::pin(server::serve(listener, gate)))
}

/// The console works without each of these steps, so a sandbox may deny them.
fn detach() {
    // The signals of a terminal are for the parent.
    let _ = setsid();
    // Unlike the end of standard input, this also ends a stopped process.
    let _ = set_parent_process_death_signal(Some(Signal::KILL));
    let _ = std::fs::write("/proc/self/comm", NAME);
}

/// `None` if the parent has ended.
fn read_setup() -> io::Result<Option<Setup>> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    Ok(if line.ends_with('\n') { Some(serde_json::from_str(&line)?) } else { None })
}

/// An allocation beyond the limit aborts the process.
fn limit_memory(bytes: u64) -> io::Result<()> {
    if let Err(error) = std::fs::write("/proc/self/oom_score_adj", "1000") {
        tracing::warn!(%error, "console: cannot set oom_score_adj, so the OOM killer may select the broker first");
    }
    let bytes = Some(getrlimit(Resource::Data).current.map_or(bytes, |inherited| inherited.min(bytes)));
    setrlimit(Resource::Data, Rlimit { current: bytes, maximum: bytes })?;
    // Repeated core dumps could fill the broker's disk.
    Ok(setrlimit(Resource::Core, Rlimit { current: Some(0), ..getrlimit(Resource::Core) })?)
}

/// Covers a parent that ended before [`detach`].
fn exit_with_stdin() -> io::Result<()> {
    let watch = || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    };
    std::thread::Builder::new().spawn(watch).map(drop)
}
