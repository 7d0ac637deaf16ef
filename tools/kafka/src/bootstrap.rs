//! How the admin tools connect: to brokers, or to the active controller (KIP-919).

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use jackdaw_client::{Client, ClientError, ClientSecurity, host_in_address};
use jackdaw_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse, ResponseError};
use jackdaw_terminal::output::CliError;

use crate::exception;
use crate::options::{Flag, Options, addresses, retry, usage};
use crate::printing::print;

/// The flags of a tool that connects to brokers.
pub(crate) const BROKERS: &[Flag] = &[
    Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to"),
    Flag::value("command-config", "FILE", "Client properties for TLS and SASL"),
];

/// The additional flag of a tool that can connect to controllers.
pub(crate) const CONTROLLERS: &[Flag] = &[Flag::value(
    "bootstrap-controller",
    "HOST:PORT,...",
    "The controller listeners to connect to, instead of brokers",
)];

/// The default of `default.api.timeout.ms`.
const API_TIMEOUT: Duration = Duration::from_secs(60);
/// Lets the last attempt end with its own error, which names the cause.
const LAST_ATTEMPT: Duration = Duration::from_secs(2);
/// The endpoint type of controllers in DescribeCluster.
const CONTROLLER_ENDPOINTS: i8 = 2;

/// The addresses and the client properties of a command line.
pub(crate) struct Bootstrap {
    addresses: Vec<String>,
    security: ClientSecurity,
    pub(crate) is_controller: bool,
    /// Whether `--bootstrap-server` may also be a controller listener, as for the loggers of a dedicated controller.
    pub(crate) accepts_any_listener: bool,
    /// The contents of `--command-config`, which may be a pipe and is read only once.
    pub(crate) properties: BTreeMap<String, String>,
    pub(crate) timeout: Duration,
}

impl Bootstrap {
    pub(crate) fn new(options: &Options) -> Result<Bootstrap, CliError> {
        Bootstrap::with_file(options, "command-config")
    }

    /// For a tool that still accepts `--command-config` under a deprecated name, and prints a warning for it.
    pub(crate) fn with_deprecated(options: &Options, flag: &str) -> Result<Bootstrap, CliError> {
        if !options.has(flag) {
            return Bootstrap::new(options);
        }
        options.exclude(flag, &["command-config"])?;
        print(&format!(
            "Option --{flag} has been deprecated and will be removed in a future version. Use --command-config instead."
        ))?;
        Bootstrap::with_file(options, flag)
    }

    fn with_file(options: &Options, flag: &str) -> Result<Bootstrap, CliError> {
        options.exclude("bootstrap-controller", &["bootstrap-server"])?;
        let is_controller = options.has("bootstrap-controller");
        let list = options.required(if is_controller { "bootstrap-controller" } else { "bootstrap-server" })?;
        let addresses = addresses(list)?;
        let read = options.value(flag)?.map(|path| jackdaw_client::read_connection(Path::new(path))).transpose();
        let (security, properties) = read.map_err(usage)?.unwrap_or_default();
        let timeout = jackdaw_client::api_timeout(&properties).map_err(usage)?.unwrap_or(API_TIMEOUT);
        Ok(Bootstrap { addresses, security, is_controller, accepts_any_listener: false, properties, timeout })
    }

    /// Waits for a broker, or for the active controller, until the timeout.
    pub(crate) async fn client(&self) -> Result<Client, CliError> {
        retry(Some(self.timeout), async || self.connect().await).await
    }

    /// Connects and reads, and retries both until the timeout. Health checks rely on that limit.
    pub(crate) async fn read<T>(&self, read: impl AsyncFn(Client) -> Result<T, CliError>) -> Result<T, CliError> {
        let attempts = retry(Some(self.timeout), async || read(self.connect().await?).await);
        tokio::time::timeout(self.timeout.saturating_add(LAST_ATTEMPT), attempts).await.unwrap_or_else(|_| {
            let (addresses, ms) = (self.addresses.join(","), self.timeout.as_millis());
            let message = format!("no result from {addresses} within {ms} ms (default.api.timeout.ms)");
            Err(exception::failure(ResponseError::RequestTimedOut, &message))
        })
    }

    async fn connect(&self) -> Result<Client, CliError> {
        let client = Client::connect_by(&self.addresses, self.security.clone()).await?;
        let connection = client.any().await?;
        let mismatch = |kind: &str, fix: &str| {
            let message = format!("{} is the listener of a {kind}: {fix}", connection.address());
            Err(exception::failure(ResponseError::MismatchedEndpointType, &message))
        };
        match (self.is_controller, connection.is_controller_listener() && !self.accepts_any_listener) {
            (false, false) => Ok(client),
            (true, true) => self.controller(&client, None).await,
            (true, false) => mismatch("broker", "pass it to --bootstrap-server"),
            (false, true) => {
                mismatch("controller", "pass it to --bootstrap-controller if the tool has that, or use a broker's")
            }
        }
    }

    /// A client of the controller with this id, or of the active one.
    pub(crate) async fn controller(&self, client: &Client, id: Option<i32>) -> Result<Client, CliError> {
        let cluster = self.describe_cluster(client, false).await?;
        let wanted = id.unwrap_or(cluster.controller_id.0);
        let Some(node) = cluster.brokers.iter().find(|node| node.broker_id.0 == wanted) else {
            return Err(match id {
                Some(id) => usage(format!("Node {id} is not a controller; kafka-cluster list-endpoints lists them")),
                None => ClientError::NoLeader { what: "the metadata quorum".to_owned() }.into(),
            });
        };
        let address = format!("{}:{}", host_in_address(&node.host), node.port);
        Ok(Client::connect_by(&[address], self.security.clone()).await?)
    }

    /// The cluster id, with the brokers or the controllers, sorted by id.
    pub(crate) async fn describe_cluster(
        &self,
        client: &Client,
        include_fenced: bool,
    ) -> Result<DescribeClusterResponse, ClientError> {
        let mut request = DescribeClusterRequest::default().with_include_fenced_brokers(include_fenced);
        if self.is_controller {
            request.endpoint_type = CONTROLLER_ENDPOINTS;
        }
        let mut response = client.ask(&request).await?;
        ClientError::check("cluster", response.error_code, response.error_message.as_deref())?;
        response.brokers.sort_by_key(|node| node.broker_id.0);
        Ok(response)
    }
}
