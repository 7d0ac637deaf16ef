//! Runs the command of `jackdaw dev -- COMMAND`, and passes signals on to it.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitCode};

use futures_util::future::select_all;
use jackdaw_client::registry::URL_VARIABLE;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::stop;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::signal::unix::{self, SignalKind};

use super::nodes::Nodes;

pub(super) const BOOTSTRAP_VARIABLE: &str = "KAFKA_BOOTSTRAP_SERVERS";

/// The signals that would otherwise end this process before it has cleaned up.
pub(super) struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    pub(super) fn listen() -> io::Result<Signals> {
        let hangup = (!stop::is_hangup_ignored()).then_some(Signal::HUP);
        let wanted = [Signal::INT, Signal::TERM, Signal::QUIT].into_iter().chain(hangup);
        let listen = |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
        wanted.map(listen).collect::<io::Result<_>>().map(Signals).inspect(|_| stop::signals_are_handled())
    }

    pub(super) async fn next(&mut self) -> Signal {
        let (_, index, _) = select_all(self.0.iter_mut().map(|(_, stream)| Box::pin(stream.recv()))).await;
        self.0[index].0
    }
}

/// The exit code that a shell reports for a process that this signal has killed.
pub(super) fn code_of_signal(signal: i32) -> ExitCode {
    u8::try_from(128 + signal).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// Runs the command, and returns its exit code. The first signal is passed on, and the second kills the command.
pub(super) async fn run(
    program: &OsStr,
    arguments: &[OsString],
    bootstrap: &str,
    signals: &mut Signals,
    nodes: &mut Nodes,
) -> Result<ExitCode, CliError> {
    let mut exits = unix::signal(SignalKind::child()).map_err(CliError::io("cannot handle signals"))?;
    let mut command = Command::new(program);
    command.args(arguments).env(BOOTSTRAP_VARIABLE, bootstrap).env("JACKDAW_BOOTSTRAP_SERVER", bootstrap);
    command.envs(nodes.registry_urls().map(|urls| (URL_VARIABLE, urls)));
    command.env_remove("JACKDAW_COMMAND_CONFIG").env_remove(crate::profile::select::VARIABLE);
    // With a terminal, the command must stay in this job, to read input and to get Ctrl-C and Ctrl-Z. Without one, it gets
    // a process group, so that signals reach its own children too.
    let has_group = terminal().is_none();
    if has_group {
        command.process_group(0);
    }
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            output::complain(&format_args!("cannot run {}: {error}", program.display()));
            return Ok(ExitCode::from(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 }));
        }
    };
    let pid = Pid::from_child(&child);
    // It fails only if the processes have exited.
    let send = |signal| _ = if has_group { kill_process_group(pid, signal) } else { kill_process(pid, signal) };
    let (mut is_interrupted, mut has_nodes) = (false, true);
    loop {
        if let Some(status) = child.try_wait().map_err(CliError::io("cannot wait for the command"))? {
            if is_interrupted && has_group {
                send(Signal::KILL);
            }
            let code = status.code().and_then(|code| u8::try_from(code).ok()).map(ExitCode::from);
            return Ok(code.or(status.signal().map(code_of_signal)).unwrap_or(ExitCode::FAILURE));
        }
        tokio::select! {
            _ = exits.recv() => {}
            () = nodes.all_exited(), if has_nodes => has_nodes = false,
            signal = signals.next() => {
                // The terminal has sent these to the command too, and a second Ctrl-C would abort its cleanup.
                let is_from_terminal = [Signal::INT, Signal::QUIT].contains(&signal) && terminal() == Some(Job::Foreground);
                match (is_interrupted, is_from_terminal) {
                    (true, _) => send(Signal::KILL),
                    (false, false) => send(signal),
                    (false, true) => {}
                }
                is_interrupted = true;
            }
        }
    }
}

#[derive(PartialEq, Eq)]
enum Job {
    Foreground,
    Background,
}

/// The place of this process on its controlling terminal, if it has one.
fn terminal() -> Option<Job> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // After the name: state, parent, process group, session, terminal, and the terminal's foreground group.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().take(6).collect();
    let [_, _, group, _, terminal, foreground] = fields[..] else { return None };
    (terminal != "0").then_some(if group == foreground { Job::Foreground } else { Job::Background })
}
