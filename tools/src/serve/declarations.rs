//! Applies the files of `serve --apply` and the topics of `KAFKA_CREATE_TOPICS`, as a client of this node.
//!
//! The node serves meanwhile, and only its readiness waits, so nodes that need each other for replicas cannot deadlock.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use jackdaw_client::topics::NewTopic;
use jackdaw_client::{ClientSecurity, host_in_address, read_security};
use jackdaw_commands::apply::variable::{self, SEPARATOR, TOPICS};
use jackdaw_commands::apply::{self, Declared};
use jackdaw_terminal::output::CliError;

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
    topics: Vec<NewTopic>,
    command_config: Option<String>,
}

impl Declarations {
    /// Reads the files, and takes the variables out of `env`, where they would be unknown settings.
    pub(super) fn read(files: &[String], env: &mut BTreeMap<String, String>) -> Result<Declarations, CliError> {
        let files = Vec::from_iter(files.iter().filter(|name| !name.is_empty()).map(PathBuf::from));
        let mut take = |name| env.remove(name).filter(|value| !value.is_empty());
        let separator = take(SEPARATOR);
        Ok(Declarations {
            files: (!files.is_empty()).then(|| Declared::read(&files)).transpose()?,
            topics: variable::parse(&take(TOPICS).unwrap_or_default(), separator.as_deref()),
            command_config: take(COMMAND_CONFIG),
        })
    }

    /// A node that is only a controller has no listener for clients, and leaves this to the brokers.
    pub(super) async fn apply(&self, endpoints: &[Endpoint], is_standalone: bool) -> Result<(), CliError> {
        if endpoints.is_empty() {
            return Ok(());
        }
        if let Some(mut files) = self.files.clone() {
            if is_standalone && files.limit_replicas(1) {
                tracing::warn!(
                    "lowering the replicas and min.insync.replicas of the declared topics to 1: this broker is standalone"
                );
            }
            let (address, security) = self.connection(endpoints)?;
            let warn = |message: &str| tracing::warn!("{message}");
            for line in apply::at_startup(&files, address, security, Duration::MAX, warn).await? {
                tracing::info!("applied: {line}");
            }
        }
        // Most other images ignore the variable, so compose files that work have values that cannot be applied.
        if !self.topics.is_empty()
            && let Err(error) = self.create_topics(endpoints, is_standalone).await
        {
            tracing::error!("cannot create all topics of {TOPICS}: {error}");
        }
        Ok(())
    }

    async fn create_topics(&self, endpoints: &[Endpoint], is_standalone: bool) -> Result<(), CliError> {
        let mut topics = self.topics.clone();
        for topic in &mut topics {
            if is_standalone && variable::limit_to_one_replica(topic) {
                tracing::warn!(
                    "{TOPICS}: lowering the replicas of topic {} to 1: this broker is standalone",
                    topic.name
                );
            }
        }
        let (address, security) = self.connection(endpoints)?;
        variable::create(topics, address, security, TOPICS_WAIT).await
    }

    fn connection(&self, endpoints: &[Endpoint]) -> Result<(String, ClientSecurity), CliError> {
        super::notify::status("starting: applying the declared topics and users");
        let security = self.command_config.as_ref().map(|path| read_security(Path::new(path)));
        let security = security.transpose().map_err(CliError::Usage)?.unwrap_or_default();
        Ok((own_address(endpoints, &security)?, security))
    }
}

/// The address of a listener with the client's security protocol.
fn own_address(endpoints: &[Endpoint], security: &ClientSecurity) -> Result<String, CliError> {
    let sasl = if security.login.is_some() { "SASL_" } else { "" };
    let protocol = format!("{sasl}{}", if security.tls.is_some() { "SSL" } else { "PLAINTEXT" });
    let Some(Endpoint { bound, advertised_host, .. }) = endpoints.iter().find(|it| it.protocol == protocol) else {
        return Err(CliError::Usage(format!(
            "this node has no {protocol} listener: set {COMMAND_CONFIG} to a file with the client properties of an administrator"
        )));
    };
    Ok(match advertised_host {
        // A certificate is valid for the advertised name. The advertised port may exist only outside a container.
        Some(host) if security.tls.is_some() => format!("{}:{}", host_in_address(host), bound.port()),
        _ if bound.ip().is_unspecified() => format!("{}:{}", Ipv4Addr::LOCALHOST, bound.port()),
        _ => bound.to_string(),
    })
}
