//! `jackdaw serve --console`: a console in a child process, which connects to the broker as any client does.
//!
//! It never uses the broker's own credentials. It also avoids the inter-broker listener where there is another one,
//! because an unauthenticated connection there often has the permissions of a broker.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use jackdaw_client::host_in_address;
use jackdaw_terminal::output::CliError;

use crate::access::Access;
use crate::{Console, Options, Supervision, Supervisor};

/// The console options of `jackdaw serve`.
#[derive(Args, Debug)]
#[command(next_help_heading = "Console")]
pub struct EmbeddedArgs {
    /// Also serve the web console on this address, such as 127.0.0.1:8080
    #[arg(long, value_name = "HOST:PORT")]
    console: Option<String>,
    /// Do not allow any change to the cluster in the console, including producing records
    #[arg(long, requires = "console")]
    console_read_only: bool,
    /// Require the token in this file to sign in; JACKDAW_CONSOLE_TOKEN can hold the token instead
    #[arg(long, value_name = "FILE", requires = "console", conflicts_with = "console_kafka_auth")]
    console_token_file: Option<PathBuf>,
    /// Require a Kafka user name and password to sign in; the default on a SASL listener without client properties
    #[arg(long, requires = "console")]
    console_kafka_auth: bool,
    /// A host name under which browsers reach the console, such as that of a proxy; may be repeated
    #[arg(long, value_name = "HOST[:PORT]", requires = "console")]
    console_allow_host: Vec<String>,
    /// Kafka client properties with which the console connects to the broker
    #[arg(long, value_name = "FILE", requires = "console")]
    console_command_config: Option<PathBuf>,
    /// Schema Registry URLs for the console, separated by commas [default: this node's schema.registry.listener]
    #[arg(long, value_name = "URL", requires = "console")]
    console_schema_registry: Option<String>,
}

/// One of the broker's listeners.
#[derive(Debug, Clone)]
pub struct Listener {
    pub name: Arc<str>,
    /// Kafka's name of the security protocol.
    pub protocol: &'static str,
    pub is_inter_broker: bool,
    pub advertised_host: Option<String>,
    pub advertised_port: Option<u16>,
}

/// The Schema Registry that the broker serves.
#[derive(Debug, Clone)]
pub struct LocalRegistry {
    /// The host that it is bound to; empty for all addresses.
    pub host: String,
    pub port: u16,
    pub has_tls: bool,
    /// The listener whose TLS settings and users apply to it.
    pub security: Listener,
}

impl LocalRegistry {
    /// `None` unless it authenticates as the console's listener does. Otherwise the console's users could get the
    /// permissions of another principal, such as an anonymous one.
    fn url_for(&self, listener: &Listener) -> Option<String> {
        let is_everywhere = self.host.is_empty() || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
        let bound = if is_everywhere { "127.0.0.1" } else { self.host.as_str() };
        // A certificate is valid for the advertised name, not for the bound address.
        let host = self.security.advertised_host.as_deref().filter(|_| self.has_tls).unwrap_or(bound);
        let scheme = if self.has_tls { "https" } else { "http" };
        (self.security.protocol == listener.protocol && self.port != 0)
            .then(|| format!("{scheme}://{}:{}", host_in_address(host), self.port))
    }
}

/// A console that waits for its broker to start.
pub struct Embedded {
    console: Console,
    listener: Listener,
}

impl EmbeddedArgs {
    /// Binds the console's port, if the arguments ask for a console.
    pub fn bind(self, listeners: Vec<Listener>, registry: Option<LocalRegistry>) -> Result<Option<Embedded>, CliError> {
        let Some(listen) = self.console else { return Ok(None) };
        let options = Options {
            listen,
            read_only: self.console_read_only,
            token_file: self.console_token_file,
            kafka_auth: self.console_kafka_auth,
            allow_host: self.console_allow_host,
            command_config: self.console_command_config,
            schema_registry: self.console_schema_registry,
            flag_prefix: "--console-",
        };
        Embedded::bind(options, listeners, registry).map(Some)
    }
}

impl Embedded {
    /// Binds the console's port, and selects the listener that the console will connect to.
    pub(crate) fn bind(
        mut options: Options,
        listeners: Vec<Listener>,
        registry: Option<LocalRegistry>,
    ) -> Result<Embedded, CliError> {
        let (mut access, mut inputs) = Access::read(&options).map_err(CliError::Usage)?;
        let (inter_broker, mut listeners): (Vec<_>, Vec<_>) = listeners.into_iter().partition(|it| it.is_inter_broker);
        // SASL credentials decide the permissions on any listener.
        if listeners.is_empty() || protocol_of(&access).starts_with("SASL_") {
            listeners.extend(inter_broker);
        }
        let find = |protocol: &str| listeners.iter().find(|listener| listener.protocol == protocol);
        let has_no_settings = matches!(access, Access::Open(_)) && options.command_config.is_none();
        if has_no_settings && find("PLAINTEXT").is_none() && find("SASL_PLAINTEXT").is_some() {
            options.kafka_auth = true;
            (access, inputs) = Access::read(&options).map_err(CliError::Usage)?;
        }
        let protocol = protocol_of(&access);
        let Some(listener) = find(protocol).cloned() else {
            let fix = match options.kafka_auth {
                true if find("SASL_SSL").is_some() => {
                    "pass --console-command-config FILE with security.protocol=SASL_SSL"
                }
                true => {
                    "signing in with a password needs a listener with SASL, so add one or remove --console-kafka-auth"
                }
                false => "pass --console-command-config FILE with the security.protocol of a listener",
            };
            return Err(CliError::Usage(format!(
                "the console would connect with {protocol}, but this node has no such listener for clients; {fix}"
            )));
        };
        if inputs.registry_urls.is_none() {
            inputs.registry_urls = registry.and_then(|it| inputs.if_usable(it.url_for(&listener)?, &access));
        }
        Ok(Embedded { console: Console::bind_with(&options, access, inputs)?, listener })
    }

    /// Starts the console once the broker listens on these addresses, and returns its URL and its supervisor.
    pub fn spawn(
        self,
        listening: &[(Arc<str>, SocketAddr)],
        supervision: Supervision,
    ) -> Result<(String, Supervisor), CliError> {
        let Embedded { console, listener } = self;
        let bound = listening.iter().find(|(name, _)| *name == listener.name).map(|(_, address)| *address);
        let mut address = bound.ok_or_else(|| CliError::Failed(format!("listener {} is not bound", listener.name)))?;
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        // A certificate is valid for the advertised name, not for the bound address.
        let bootstrap = match listener.advertised_host.filter(|_| console.access.security().tls.is_some()) {
            Some(host) => format!("{}:{}", host_in_address(&host), listener.advertised_port.unwrap_or(address.port())),
            None => address.to_string(),
        };
        Ok((console.url(), console.spawn(vec![bootstrap], supervision)?))
    }
}

fn protocol_of(access: &Access) -> &'static str {
    let security = access.security();
    match (security.tls.is_some(), security.login.is_some() || matches!(access, Access::Kafka(_))) {
        (false, false) => "PLAINTEXT",
        (true, false) => "SSL",
        (false, true) => "SASL_PLAINTEXT",
        (true, true) => "SASL_SSL",
    }
}
