//! `jackdaw bench start`: from the start of a broker's process to its first answer, then what it needs when idle.

use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use jackdaw_terminal::duration::Unit;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::args::{Observe, resolve};
use crate::control::Control;
use crate::process::{Usage, Wakeups};
use crate::{BenchError, relay, report};

/// Between two attempts to reach the broker.
const RETRY: Duration = Duration::from_micros(200);
/// At the threads of an idle broker, which does not wake them.
const LOOKS_A_SECOND: u32 = 10;
const STOP_WITHIN: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
pub(crate) struct StartArgs {
    /// Address that the broker will listen on.
    #[arg(long, default_value = "127.0.0.1:9092", value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// Kafka client properties for TLS or SASL authentication.
    #[arg(long, value_name = "FILE", env = "JACKDAW_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,
    /// How long to measure the idle broker with one idle client connected.
    #[arg(long, default_value_t = 10, value_name = "SECONDS", value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    idle: u64,
    /// How long to measure it afterwards with no client connected.
    #[arg(long, default_value_t = 0, value_name = "SECONDS", value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    idle_alone: u64,
    /// Number of connections to open, use once and leave idle, to measure the cost of each.
    #[arg(long, default_value_t = 0, value_name = "CONNECTIONS")]
    idle_connections: usize,
    /// Fail if the broker has not responded within this time.
    #[arg(long, default_value_t = 60, value_name = "SECONDS", value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    within: u64,
    #[command(flatten)]
    observe: Observe,
    /// Program and arguments that start the broker in the foreground.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

pub(crate) fn run(args: &StartArgs) -> Result<(), BenchError> {
    let address = resolve(&args.bootstrap_server)?;
    if TcpStream::connect(address).is_ok() {
        let text = format!("a server is already listening on {address}: stop it, or use another --bootstrap-server");
        return Err(BenchError::Arguments(text));
    }
    let address = match &args.command_config {
        None => address,
        Some(properties) => relay::open(&args.bootstrap_server, properties)?,
    };
    let (program, arguments) =
        args.command.split_first().ok_or_else(|| BenchError::Arguments("no command given".to_owned()))?;
    let started = Instant::now();
    let mut child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|source| BenchError::File { path: program.clone(), source })?;
    let report = observe(args, address, &mut child, started);
    stop(&mut child)?;
    report::finish(&report?, args.observe.json.as_deref())
}

fn observe(args: &StartArgs, address: SocketAddr, child: &mut Child, started: Instant) -> Result<Value, BenchError> {
    let mut client = first_answer(args, address, child, started)?;
    let first_answer = started.elapsed();
    let pid = args.observe.broker_pid.unwrap_or(child.id());
    let cpu = Usage::of(pid)?.cpu_seconds();
    let mut report = json!({
        "command": "start",
        "first_answer_ms": first_answer.as_secs_f64() * 1_000.0,
        "start_cpu_seconds": cpu,
    });
    if args.idle > 0 {
        report["idle"] = idle(pid, args.idle)?;
    }
    if args.idle_alone > 0 {
        drop(client);
        report["idle_alone"] = idle(pid, args.idle_alone)?;
        client = Control::connect(address)?;
    }
    if args.idle_connections > 0 {
        let before = Usage::of(pid)?;
        let mut clients = Vec::new();
        for _ in 0..args.idle_connections {
            clients.push(Control::connect(address)?);
        }
        let after = Usage::of(pid)?;
        let each = |now: u64, then: u64| now.saturating_sub(then) as f64 * 1024.0 / args.idle_connections as f64;
        report["idle_connections"] = json!({
            "count": args.idle_connections,
            "rss_bytes_each": each(after.rss_kib, before.rss_kib),
            "anonymous_bytes_each": each(after.anonymous_kib, before.anonymous_kib),
        });
    }
    client.ping()?;
    Ok(report)
}

/// What a process uses in so many seconds in which nothing is asked of it.
fn idle(pid: u32, seconds: u64) -> Result<Value, BenchError> {
    // The work that a start leaves behind (compilation, first flush) is no cost of idling.
    thread::sleep(Duration::from_secs(2));
    let before = Usage::of(pid)?;
    let (mut wakeups, began) = (Wakeups::start(pid)?, Instant::now());
    while let Some(left) = Duration::from_secs(seconds).checked_sub(began.elapsed()) {
        thread::sleep(left.min(Duration::from_secs(1) / LOOKS_A_SECOND));
        wakeups.look()?;
    }
    let after = Usage::of(pid)?;
    Ok(json!({
        "seconds": seconds,
        "cpu_percent": (after.cpu_seconds() - before.cpu_seconds()) / seconds as f64 * 100.0,
        "switches": wakeups.count,
        "wakeups_per_second": wakeups.count as f64 / seconds as f64,
        "rss_kib": after.rss_kib,
        "anonymous_kib": after.anonymous_kib,
        "threads": after.threads,
    }))
}

/// Tries again and again until ApiVersions is answered.
fn first_answer(
    args: &StartArgs,
    address: SocketAddr,
    child: &mut Child,
    started: Instant,
) -> Result<Control, BenchError> {
    let within = Duration::from_secs(args.within);
    loop {
        if let Ok(client) = Control::connect(address) {
            return Ok(client);
        }
        if started.elapsed() > within || child.try_wait()?.is_some() {
            return Err(BenchError::NoStart { seconds: args.within, command: args.command.join(" ") });
        }
        thread::sleep(RETRY);
    }
}

/// Asks the process to end, and ends it if it does not.
fn stop(child: &mut Child) -> Result<(), BenchError> {
    if let Some(pid) = i32::try_from(child.id()).ok().and_then(Pid::from_raw) {
        // A process that has ended already needs no signal.
        let _ = kill_process(pid, Signal::TERM);
    }
    let asked = Instant::now();
    while child.try_wait()?.is_none() {
        if asked.elapsed() > STOP_WITHIN {
            child.kill()?;
        }
        thread::sleep(Duration::from_millis(5));
    }
    Ok(())
}
