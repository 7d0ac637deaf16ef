//! `jackdaw console`: a web console for any Kafka cluster.
//!
//! The console is an ordinary client with an HTTP server (axum), and reads the cluster through `admin`. A request
//! passes `server` (limits on connections), `gate` (`origin` checks, the session, response headers) and then a handler
//! in `pages`, which reads the cluster with the `viewer`'s credentials and renders an askama template from
//! `tools/console/templates` on the server. The scripts in `tools/console/assets` only fetch those pages again and draw the charts;
//! there is no build step.
//!
//! Reading order: `server`, `gate`, `viewer`, `visit`, `pages`; then `embedded`, `supervisor` and `child`. `top`, the live
//! view for a terminal, is independent of them.
//!
//! # Invariants
//!
//! - Every request passes `gate.rs`: Host and Origin checks, the session, `--read-only`, a time limit, and the
//!   response's security headers.
//! - A console with credentials of its own requires a token (`access.rs`). A session with a user's password ends when the
//!   cluster no longer has that credential (`viewer.rs`).
//! - Connections, cached results and history belong to one set of credentials (`viewer.rs`). Nothing is read
//!   while the console is unused.
//! - A number that may be a bound, stale or unknown is rendered only by `show/figure.rs`.
//! - A refresh does not repeat a request that the viewer was denied (`pages/refresh.rs`).
//! - When a TLS file changes, each viewer reconnects, and keeps its session and history (`transport.rs`).
//! - A GET creates no topic and joins no group.
//! - An administrative change writes only after `Change::confirm` has matched its effect with the preview
//!   (`pages/change.rs`). No page contains a password.
//! - A form is applied once, however often it is submitted (`once.rs`).
//! - All HTML passes `visit::html`. Templates escape every value, and use `|safe` only for other templates and for
//!   `editable`, which escapes form values itself. Scripts never build markup from strings.
//! - The console of `serve` and `dev` is a child process with limited memory, so no fault in it ends a broker
//!   (`supervisor.rs`). It connects through a listener, and is never given the broker's credentials (`embedded.rs`).

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod access;
mod assets;
pub mod child;
mod contents;
mod decoding;
pub mod embedded;
mod gate;
mod history;
mod once;
mod options;
mod origin;
mod pages;
mod payload;
mod server;
mod sessions;
mod show;
mod supervisor;
pub mod top;
mod transport;
mod viewer;
mod visit;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use jackdaw_terminal::output::{self, CliError, ConnectArgs};
use jackdaw_terminal::runtime;
use jackdaw_terminal::stop::Stop;

use self::access::{Access, AccessInputs};
use self::child::Setup;
use self::gate::Gate;
pub use self::options::Options;
use self::origin::Hosts;
pub use self::supervisor::{Supervision, Supervisor};
use self::transport::Reloader;

/// Serve a web console for a cluster
///
/// The console works with Jackdaw and with Apache Kafka, and has the permissions of --command-config. If it has
/// credentials, users sign in with a token, which it generates and prints unless you pass one. On an address other than
/// a loopback address, it always requires a token or Kafka credentials.
#[derive(Args, Debug)]
pub struct ConsoleArgs {
    /// Address to serve the console on; port 0 selects a free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8080")]
    listen: String,
    /// Do not allow any change to the cluster, including producing records
    #[arg(long)]
    read_only: bool,
    /// Require the token in this file to sign in; JACKDAW_CONSOLE_TOKEN can hold the token instead
    #[arg(long, value_name = "FILE", conflicts_with = "kafka_auth")]
    token_file: Option<PathBuf>,
    /// Require a Kafka user name and password to sign in, and give each session that user's permissions
    #[arg(long)]
    kafka_auth: bool,
    /// A host name under which browsers reach the console, such as that of a proxy; may be repeated
    #[arg(long, value_name = "HOST[:PORT]")]
    allow_host: Vec<String>,
    /// Schema Registry URLs, separated by commas [default without --kafka-auth: schema.registry.url in
    /// --command-config, or $SCHEMA_REGISTRY_URL]
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// A console whose port is bound. Binding is a step of its own, so that a mistake is reported before a broker starts.
pub struct Console {
    listener: TcpListener,
    address: SocketAddr,
    access: Access,
    inputs: AccessInputs,
    /// The token, if the console has generated it.
    new_token: Option<String>,
    hosts: Hosts,
    options: Options,
}

impl Console {
    /// Checks the options and binds the port.
    pub fn bind(options: &Options) -> Result<Console, CliError> {
        let (access, inputs) = Access::read(options).map_err(CliError::Usage)?;
        Console::bind_with(options, access, inputs)
    }

    fn bind_with(options: &Options, mut access: Access, mut inputs: AccessInputs) -> Result<Console, CliError> {
        let hosts = Hosts::new(&options.listen, &options.allow_host).map_err(CliError::Usage)?;
        let new_token = access.protect_credentials(&mut inputs).map_err(CliError::Usage)?;
        let addresses = access.permitted_addresses(options).map_err(CliError::Usage)?;
        let bind = || {
            let listener = TcpListener::bind(&addresses[..])?;
            listener.set_nonblocking(true)?;
            Ok((listener.local_addr()?, listener))
        };
        let (address, listener) =
            bind().map_err(CliError::io(format!("the console cannot listen on {}", options.listen)))?;
        Ok(Console { listener, address, access, inputs, new_token, hosts, options: options.clone() })
    }

    /// Uses a registry that has started after this console was bound, unless the options name another.
    pub fn with_local_registry(mut self, urls: Option<String>) -> Console {
        self.inputs.registry_urls = self.inputs.registry_urls.or(urls);
        self
    }

    /// The URL for a browser on this machine.
    pub fn url(&self) -> String {
        match self.address.ip().is_unspecified() {
            true => format!("http://127.0.0.1:{}", self.address.port()),
            false => format!("http://{}", self.address),
        }
    }

    /// Writes to standard error, because scripts parse standard output, and log lines have no secrets.
    fn print_new_token(&self) {
        if let Some(token) = &self.new_token {
            output::complain(&format_args!("console token: {token}"));
        }
    }

    /// Serves the cluster at `bootstrap` in a child process, until the result is dropped or this process ends.
    pub fn spawn(self, bootstrap: Vec<String>, supervision: Supervision) -> Result<Supervisor, CliError> {
        self.print_new_token();
        let Options { listen, allow_host, read_only, .. } = self.options;
        let (port, memory_bytes) = (self.address.port(), supervision.console_bytes());
        let setup = Setup { access: self.inputs, listen, allow_host, port, read_only, bootstrap, memory_bytes };
        Supervisor::start(self.listener.into(), &setup, supervision).map_err(CliError::io("cannot start the console"))
    }
}

/// Runs the console until SIGINT or SIGTERM.
pub fn run(args: ConsoleArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: ConsoleArgs) -> Result<(), CliError> {
    let ConsoleArgs { listen, read_only, token_file, kafka_auth, allow_host, schema_registry, connect } = args;
    let ConnectArgs { bootstrap_server, command_config } = connect;
    let options = Options {
        listen,
        read_only,
        token_file,
        kafka_auth,
        allow_host,
        command_config,
        schema_registry,
        flag_prefix: "--",
    };
    let mut stop = Stop::listen().map_err(CliError::io("cannot handle signals"))?;
    let (access, mut inputs) = Access::read(&options).map_err(CliError::Usage)?;
    if inputs.registry_urls.is_none() {
        inputs.registry_urls = inputs.default_registry(&access);
    }
    let console = Console::bind_with(&options, access, inputs)?;
    console.print_new_token();
    let ready = format!("ready: console for {} at {}", bootstrap_server.join(","), console.url());
    let reloader = Reloader::new(console.inputs).map_err(CliError::Usage)?;
    let gate = Gate::new(console.access, reloader, console.hosts, bootstrap_server, console.address.port(), read_only);
    output::line(&ready)?;
    tokio::select! {
        result = server::serve(console.listener.into(), gate) => result,
        () = stop.asked() => Ok(()),
    }
}
