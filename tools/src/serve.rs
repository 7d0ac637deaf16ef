//! `jackdaw serve`: builds the configuration, starts a broker, and shuts it down cleanly on a signal.

mod declarations;
pub(crate) mod formatted;
pub(crate) mod log_dedup;
pub(crate) mod log_escape;
pub(crate) mod log_filter;
pub(crate) mod notify;

use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use clap::{Args, FromArgMatches};
use jackdaw_broker::start::Running;
use jackdaw_broker::start::StartError;
use jackdaw_broker::start::StartOptions;
use jackdaw_broker::{Broker, count_logged_error};
use jackdaw_broker_core::config::{
    Config, ConfigSources, Listener, Loaded, MIN_NODE_MEMORY, is_in_image, schemas, unused_volumes,
};
use jackdaw_broker_core::limits;
pub(crate) use jackdaw_broker_core::version;
use jackdaw_client::human;
use jackdaw_console::Supervision;
use jackdaw_console::embedded::{self, Embedded, EmbeddedArgs};
use jackdaw_storage::{OpenError, ProcessUsage, StorageError};
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::stop::{is_hangup_ignored, signals_are_handled};
use rustix::process::{Resource, Rlimit, getegid, geteuid, getrlimit, setrlimit};
use signal_hook::consts::{SIGINT, SIGTERM};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::permissions::{keep_new_files_private, make_private_once};
use declarations::{Declarations, Endpoint};
use formatted::Formatted;

/// Start a broker
///
/// Without options, starts a single broker on 127.0.0.1:9092 with its data in ./jackdaw-data. Settings have Kafka's
/// names. They are read from a properties file, from KAFKA_* environment variables (dots become underscores), and from
/// --override; each source overrides the previous one. The exit code is 98 if a port is in use.
#[derive(Args, Debug)]
pub(crate) struct ServeArgs {
    /// A server.properties file in Apache Kafka's format
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
    /// Data directory (log.dirs)
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Address to listen on (listeners); port 0 selects a free port
    #[arg(long, value_name = "HOST:PORT")]
    listen: Vec<String>,
    /// Initial SCRAM user for a cluster that has none, in the syntax of kafka-storage.sh:
    /// SCRAM-SHA-256=[name=admin,password=...]
    ///
    /// Other users of this machine can see the arguments of a process, but not its environment.
    #[arg(long, value_name = "USER", env = "JACKDAW_ADD_SCRAM", hide_env_values = true)]
    add_scram: Vec<String>,
    /// Apply a YAML file of topics and users before reporting ready, as `jackdaw apply` does; may be repeated
    ///
    /// The node connects to itself, with the client properties in the file that JACKDAW_COMMAND_CONFIG names, if any.
    #[arg(long, value_name = "FILE", env = "JACKDAW_APPLY", value_delimiter = ',')]
    apply: Vec<String>,
    /// Exit at once when standard input closes, so that the nodes of `jackdaw dev` do not outlive it
    #[arg(long, hide = true)]
    exit_with_stdin: bool,
    #[command(flatten)]
    console: EmbeddedArgs,
    /// Also log the lines that scripts for Kafka wait for.
    #[arg(skip)]
    logs_as_kafka: bool,
}

impl ServeArgs {
    /// The arguments of `kafka-server-start`.
    pub(crate) fn for_kafka_script(file: &str, overrides: &[&str]) -> Result<ServeArgs, String> {
        let mut arguments = vec!["serve".to_owned(), format!("--config={file}")];
        arguments.extend(overrides.iter().map(|pair| format!("--override={pair}")));
        let matches = ServeArgs::augment_args(clap::Command::new("serve")).try_get_matches_from(arguments);
        match matches.and_then(|matches| ServeArgs::from_arg_matches(&matches)) {
            Ok(args) => Ok(ServeArgs { logs_as_kafka: true, ..args }),
            Err(error) => Err(error.to_string().lines().next().unwrap_or_default().to_owned()),
        }
    }
}

/// Open files that a broker of some hundred partitions and clients does with.
const FEW_OPEN_FILES: u64 = 10_000;

/// The blocking pool without the shares of the log directories: tokio's default.
const BLOCKING_THREADS: usize = 512;

/// `EADDRINUSE`. After this exit code, `packaging/jackdaw.service` does not restart, and `packaging/deb/postinst` disables it.
const PORT_IN_USE_EXIT_CODE: u8 = 98;

/// Runs a broker until SIGTERM, SIGINT or SIGHUP.
pub(crate) fn run(args: ServeArgs) -> ExitCode {
    keep_new_files_private();
    if args.exit_with_stdin {
        std::thread::spawn(|| {
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            std::process::exit(0);
        });
    }
    if let Err(error) = exit_on_signals_while_loading() {
        return fail(&error);
    }
    let mut env = ConfigSources::process_env();
    let declarations = match Declarations::read(&args.apply, &mut env) {
        Ok(declarations) => declarations,
        Err(error) => return fail(&error),
    };
    let sources = ConfigSources {
        file: args.config,
        env: env.clone(),
        overrides: args.overrides,
        data_dir: args.data_dir,
        listen: args.listen,
        add_scram: args.add_scram,
        memory_bytes: ProcessUsage::memory_limit(),
    };
    let loaded = match load(sources) {
        Ok(loaded) => loaded,
        Err(errors) => return fail(&errors),
    };
    for note in &loaded.notes {
        tracing::info!("{note}");
    }
    for warning in &loaded.warnings {
        tracing::warn!("{warning}");
    }
    match unused_volumes(&loaded.config, &env) {
        Ok(messages) => messages.iter().for_each(|message| tracing::error!("{message}")),
        Err(error) => return fail(&error),
    }
    let console = match args.console.bind(listeners_for_console(&loaded.config), registry_for_console(&loaded.config)) {
        Ok(console) => console,
        Err(error) if matches!(&error, CliError::Io { error, .. } if error.kind() == std::io::ErrorKind::AddrInUse) => {
            return fail_on_used_port(&error);
        }
        Err(error) => return fail(&error),
    };
    raise_open_files();
    let runtime = match request_runtime(&loaded.config) {
        Ok(runtime) => runtime,
        Err(error) => return fail(&error),
    };
    formatted::remove_placeholders(&loaded.config.log_dirs);
    runtime.block_on(serve(loaded.config, console, &declarations, args.logs_as_kafka || is_in_image(&env)))
}

/// Whether this process runs in Jackdaw's container image.
pub(crate) fn runs_in_image() -> bool {
    is_in_image(&ConfigSources::process_env())
}

/// The `node.memory.bytes` of each of several nodes that share this machine or container.
pub(crate) fn memory_share(nodes: usize) -> Option<u64> {
    ProcessUsage::memory_limit().map(|bytes| (bytes / nodes as u64).max(MIN_NODE_MEMORY))
}

/// Cleared when the runtime handles the signals.
static IS_LOADING: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| Arc::new(AtomicBool::new(true)));

/// Loading the configuration reads from the data directories, whose disk may hang.
fn exit_on_signals_while_loading() -> std::io::Result<()> {
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register_conditional_shutdown(signal, 0, IS_LOADING.clone())?;
    }
    signals_are_handled();
    Ok(())
}

/// Loads the configuration, with what `kafka-storage format` has recorded in its data directories.
fn load(mut sources: ConfigSources) -> Result<Loaded, String> {
    let loaded = Config::load(&sources).map_err(|errors| errors.to_string())?;
    let Some(formatted) = Formatted::read(&loaded.config.log_dirs)? else { return Ok(loaded) };
    formatted.add_to(&mut sources, &loaded.config);
    Config::load(&sources).map_err(|errors| errors.to_string())
}

fn listener_for_console(config: &Config, listener: &Listener) -> embedded::Listener {
    embedded::Listener {
        name: listener.name.clone(),
        protocol: listener.protocol.name(),
        is_inter_broker: listener.name.eq_ignore_ascii_case(&config.inter_broker_listener_name),
        advertised_host: listener.advertised_host.clone(),
        advertised_port: listener.advertised_port,
    }
}

fn listeners_for_console(config: &Config) -> Vec<embedded::Listener> {
    config.listeners.iter().map(|listener| listener_for_console(config, listener)).collect()
}

fn registry_for_console(config: &Config) -> Option<embedded::LocalRegistry> {
    let schemas::Endpoint { host, port, has_tls, security } = config.schema_registry.clone()?;
    Some(embedded::LocalRegistry { host, port, has_tls, security: listener_for_console(config, &security) })
}

/// Whether no other broker will come. The only controller of a new cluster is alone too at first, but it has a listener
/// for the others. A single broker of Kafka has one as well, and is recognized by its one replica of the offsets.
fn is_standalone(broker: &Broker) -> bool {
    let config = broker.config();
    broker.is_alone() && (config.controller_listeners.is_empty() || config.offsets_topic_replication_factor == 1)
}

fn endpoints(running: &Running) -> Vec<Endpoint> {
    let describe = |listener: &Listener| {
        let (name, bound) = running.listening.iter().find(|(name, _)| *name == listener.name)?;
        let advertised_host = running.broker.advertised(name).map(|(host, _)| host.to_string());
        Some(Endpoint { protocol: listener.protocol.name(), bound: *bound, advertised_host })
    };
    running.broker.config().listeners.iter().filter_map(describe).collect()
}

fn request_runtime(config: &Config) -> std::io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    // One worker always stays out of appends, in case a write hangs. A small machine needs an extra one for that, or it could
    // not append on all of its cores.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    if cores <= 2 && std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
        builder.worker_threads(cores + 1);
    }
    builder.max_blocking_threads(BLOCKING_THREADS + limits::THREADS_PER_DIRECTORY * config.log_dirs.len());
    // A worker's queue holds 256 tasks. Sockets that a larger poll wakes would overflow it, and wait behind newer requests.
    builder.max_io_events_per_tick(128).max_io_events_per_busy_tick(32);
    builder.enable_all().thread_name("worker").build()
}

fn fail(error: &dyn std::fmt::Display) -> ExitCode {
    let lines: Vec<String> = error.to_string().split('\n').map(jackdaw_terminal::output::visible).collect();
    // The terminal may be gone; then there is nobody to tell.
    let _ = writeln!(std::io::stderr(), "jackdaw serve: {}", lines.join("\n"));
    ExitCode::FAILURE
}

fn fail_on_used_port(error: &dyn std::fmt::Display) -> ExitCode {
    let _ = fail(error);
    ExitCode::from(PORT_IN_USE_EXIT_CODE)
}

/// A further line for an error about the permissions of a log directory.
fn chown_hint(error: &StartError, log_dirs: &[PathBuf]) -> Option<String> {
    let StartError::LogDir(OpenError::Storage(StorageError::Io { path, source, .. })) = error else { return None };
    let is_denied = source.kind() == std::io::ErrorKind::PermissionDenied;
    let dir = log_dirs.iter().find(|dir| is_denied && (path.starts_with(dir) || dir.starts_with(path)))?;
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    let word = jackdaw_client::escape::shell_word(&std::path::absolute(dir).ok()?.to_string_lossy());
    let fix = match runs_in_image() {
        true => {
            format!("For the host's directory that is mounted for {word}, run: sudo chown -R {user}:{group} DIRECTORY")
        }
        false => format!("Run: sudo mkdir -p {word} && sudo chown -R {user}:{group} {word}"),
    };
    Some(format!("\nThe broker runs with user id {user}. {fix}"))
}

/// Raises the limit of open files to the hard one: the usual soft limit of 1,024 is for programs that use `select`.
fn raise_open_files() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let limit = if raised.is_ok() { maximum } else { current };
    if let Some(limit) = limit.filter(|limit| *limit < FEW_OPEN_FILES) {
        tracing::warn!(
            limit,
            "the open file limit is low: each active partition and each connection needs at least one file \
             descriptor. Raise the hard limit: LimitNOFILE=1048576 in a systemd service, --ulimit nofile=1048576 \
             for a container, ulimit -Hn in a shell"
        );
    }
}

/// The signals that ask for a clean stop.
struct Stop {
    terminate: Signal,
    interrupt: Signal,
    hangup: Option<Signal>,
}

impl Stop {
    fn listen() -> std::io::Result<Stop> {
        // An operator who has it ignored (nohup) wants the broker to outlive the terminal.
        let hangup = if is_hangup_ignored() { None } else { Some(signal(SignalKind::hangup())?) };
        Ok(Stop { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())?, hangup })
    }

    async fn asked(&mut self) {
        let hung_up = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
            _ = hung_up => {}
        }
    }
}

async fn serve(
    config: Config,
    console: Option<Embedded>,
    declarations: &Declarations,
    logs_as_kafka: bool,
) -> ExitCode {
    // Before the start, so that no signal is missed; each of them hears all.
    let (mut stop, mut stop_start) = match Stop::listen().and_then(|stop| Ok((stop, Stop::listen()?))) {
        Ok(both) => both,
        Err(error) => return fail(&error),
    };
    IS_LOADING.store(false, Ordering::SeqCst);
    // A long recovery leaves this thread no time to hear one. For the next start, this is one more crash.
    let while_starting = tokio::spawn(async move {
        stop_start.asked().await;
        tracing::info!("stopped before it was ready");
        std::process::exit(0);
    });
    let log_dirs = config.log_dirs.clone();
    let options = StartOptions { progress: |step| notify::status(&format!("starting: {step}")), is_held: true };
    let started = Broker::start(config, options).await;
    while_starting.abort();
    let running = match started {
        Ok(running) => running,
        Err(error) if error.is_port_in_use() => return fail_on_used_port(&error),
        Err(error) => return fail(&format_args!("{error}{}", chown_hint(&error, &log_dirs).unwrap_or_default())),
    };
    // After the startup, which has shown that these directories belong to this node.
    let metadata_dir = running.broker.config().metadata_log_dir.clone();
    log_dirs.iter().chain(&metadata_dir).for_each(|dir| make_private_once(dir));
    let supervision =
        Supervision { total_memory_bytes: ProcessUsage::memory_limit(), warn: |failure| tracing::warn!("{failure}") };
    let console = console.map(|console| console.spawn(&running.listening, supervision));
    // The broker is useful without its console.
    let (console_url, _supervisor) =
        console.and_then(|it| it.inspect_err(|error| tracing::error!("{error}")).ok()).unzip();
    let serving = async {
        if let Err(error) = declarations.apply(&endpoints(&running), is_standalone(&running.broker)).await {
            return format!("cannot apply the declared topics and users: {error}");
        }
        running.release_readiness();
        announce(&running, console_url);
        if logs_as_kafka {
            announce_as_kafka(&running.broker.config());
        }
        notify::status("");
        notify::tell(notify::READY);
        std::future::pending().await
    };
    let refused = tokio::select! {
        biased;
        error = serving => Some(error),
        () = stop.asked() => None,
        refused = running.broker.lifecycle.refused() => Some(refused.to_string()),
    };
    tracing::info!("stopping: beginning a controlled shutdown");
    notify::tell(notify::STOPPING);
    if let Err(error) = running.stop_unless_stuck().await {
        let _ = fail(&error);
        // Dropping the runtime would wait for the stuck thread.
        std::process::exit(1);
    }
    tracing::info!("stopped: the shutdown is complete");
    refused.map_or(ExitCode::SUCCESS, |refused| fail(&refused))
}

/// Says what is served and how to try it; the line that begins with `ready:` tells scripts that clients may come.
fn announce(running: &Running, console_url: Option<String>) {
    let broker = &running.broker;
    let config = broker.config();
    let dirs: Vec<String> = config.log_dirs.iter().map(|dir| dir.display().to_string()).collect();
    let mut lines = vec![format!(
        "jackdaw {} node {} of cluster {}, data in {}",
        version::full(),
        config.node_id,
        broker.cluster_id(),
        dirs.join(", ")
    )];
    if let Some((name, _)) = running.listening.first()
        && let Some((host, port)) = broker.advertised(name)
    {
        let address = jackdaw_client::escape::shell_word(&to_try(&host, port));
        lines.push(format!("try:   echo hello | jackdaw produce greetings -b {address}"));
        lines.push(format!("       jackdaw consume greetings --from-beginning --exit -b {address}"));
    }
    lines.extend(console_url.map(|url| format!("console: {url}")));
    let every = |address: &SocketAddr| match address.ip().is_unspecified() {
        true => format!("0.0.0.0:{}", address.port()),
        false => address.to_string(),
    };
    let mut listening: Vec<String> =
        running.listening.iter().map(|(name, address)| format!("{name}://{}", every(address))).collect();
    if listening.is_empty() {
        // A node that is only a controller.
        listening.extend(config.controller_listeners.iter().map(ToString::to_string));
    }
    lines.push(format!("ready: listening on {}", listening.join(", ")));
    // Standard output may be closed (a daemon): the broker serves all the same.
    let mut out = std::io::stdout().lock();
    for line in lines {
        let _ = writeln!(out, "{}", jackdaw_terminal::output::visible(&line));
    }
    let _ = out.flush();
}

/// Prints the lines of Kafka's log for which scripts and Testcontainers wait.
fn announce_as_kafka(config: &Config) {
    let node = config.node_id;
    let mut lines = String::new();
    if config.process_roles.broker {
        lines = format!(
            "[BrokerLifecycleManager id={node}] The broker has been unfenced. Transitioning from RECOVERY to RUNNING.\n\
             [KafkaServer id={node}] started (kafka.server.KafkaServer)\n"
        );
    }
    // Standard output may be closed.
    let _ = writeln!(
        std::io::stdout(),
        "{lines}[KafkaRaftServer nodeId={node}] Kafka Server started (kafka.server.KafkaRaftServer)"
    );
}

/// An address that a client on this machine can use, of the one that clients are told.
fn to_try(host: &str, port: u16) -> String {
    match host {
        "" | "0.0.0.0" | "::" => format!("127.0.0.1:{port}"),
        host if host.contains(':') => format!("[{host}]:{port}"),
        host => format!("{host}:{port}"),
    }
}

#[cfg(test)]
mod tests;
