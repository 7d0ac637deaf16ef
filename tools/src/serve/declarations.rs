//! Applies the files of `serve --apply` and the topics of `KAFKA_CREATE_TOPICS`, as a client of this node.
//!
//! The node serves meanwhile, and only its readiness waits, so nodes that need each other for replicas cannot deadlock.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use jackdaw_client::{Entrance, host_in_address, read_entrance};
use jackdaw_commands::apply::{self, Declared};
use jackdaw_terminal::output::CliError;

const TOPICS: &str = "KAFKA_CREATE_TOPICS";
const SEPARATOR: &str = "KAFKA_CREATE_TOPICS_SEPARATOR";
const COMMAND_CONFIG: &str = "JACKDAW_COMMAND_CONFIG";
/// How long the topics of the variable wait for enough brokers.
const TOPICS_WAIT: Duration = Duration::from_secs(60);

/// A listener of this node.
pub(super) struct Endpoint {
    /// Kafka's name of the security protocol.
    pub(super) protocol: &'static str,
    pub(super) bound: SocketAddr,
    pub(super) advertised_host: Option<String>,
}

pub(super) struct Declarations {
    files: Option<Declared>,
    topics: Option<Declared>,
    command_config: Option<String>,
}

impl Declarations {
    /// Reads the files, and takes the variables out of `env`, where they would be unknown settings.
    pub(super) fn read(files: &[String], env: &mut BTreeMap<String, String>) -> Result<Declarations, CliError> {
        let files = Vec::from_iter(files.iter().filter(|name| !name.is_empty()).map(PathBuf::from));
        let mut take = |name| env.remove(name).filter(|value| !value.is_empty());
        // Compose files write a line break as a shell would. One always separates entries.
        let separator = take(SEPARATOR).map_or(",".to_owned(), |it| it.replace("$'\\n'", ""));
        let topics = take(TOPICS).map(|value| Declared::from_variable(TOPICS, &value, &separator));
        Ok(Declarations {
            files: (!files.is_empty()).then(|| Declared::read(&files)).transpose()?,
            topics: topics.and_then(|topics| topics.inspect_err(|error| log_topics_failure(error)).ok()),
            command_config: take(COMMAND_CONFIG),
        })
    }

    /// A node that is only a controller has no listener for clients, and leaves this to the brokers.
    pub(super) async fn apply(&self, endpoints: &[Endpoint]) -> Result<(), CliError> {
        if endpoints.is_empty() {
            return Ok(());
        }
        if let Some(files) = &self.files {
            self.send(files, endpoints, Duration::MAX).await?;
        }
        if let Some(topics) = &self.topics {
            self.send(topics, endpoints, TOPICS_WAIT)
                .await
                .unwrap_or_else(|error| log_topics_failure(&error.to_string()));
        }
        Ok(())
    }

    async fn send(&self, declared: &Declared, endpoints: &[Endpoint], wait: Duration) -> Result<(), CliError> {
        super::notify::status("starting: applying the declared topics and users");
        let entrance = self.command_config.as_ref().map(|path| read_entrance(Path::new(path)));
        let entrance = entrance.transpose().map_err(CliError::Usage)?.unwrap_or_default();
        let address = own_address(endpoints, &entrance)?;
        for line in apply::at_startup(declared, address, entrance, wait, |message| tracing::warn!("{message}")).await? {
            tracing::info!("applied: {line}");
        }
        Ok(())
    }
}

/// Most other images ignore the variable, so compose files that work have values that cannot be applied.
fn log_topics_failure(error: &str) {
    tracing::error!("cannot create the topics of {TOPICS}: {error}");
}

/// The address of a listener with the client's security protocol.
fn own_address(endpoints: &[Endpoint], entrance: &Entrance) -> Result<String, CliError> {
    let sasl = if entrance.login.is_some() { "SASL_" } else { "" };
    let protocol = format!("{sasl}{}", if entrance.tls.is_some() { "SSL" } else { "PLAINTEXT" });
    let Some(Endpoint { bound, advertised_host, .. }) = endpoints.iter().find(|it| it.protocol == protocol) else {
        return Err(CliError::Usage(format!(
            "this node has no {protocol} listener: set {COMMAND_CONFIG} to a file with the client properties of an administrator"
        )));
    };
    Ok(match advertised_host {
        // A certificate is valid for the advertised name. The advertised port may exist only outside a container.
        Some(host) if entrance.tls.is_some() => format!("{}:{}", host_in_address(host), bound.port()),
        _ if bound.ip().is_unspecified() => format!("{}:{}", Ipv4Addr::LOCALHOST, bound.port()),
        _ => bound.to_string(),
    })
}
