//! The control connection: a blocking form of the client's connection to the measured broker.

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;

use jackdaw_client::topics::NewTopic;
use jackdaw_client::{ClientError, ClientSecurity, Connection};
use jackdaw_protocol::messages::{Request, request_versions};
use tokio::runtime::{Builder, Runtime};

use crate::BenchError;
use crate::wire::CLIENT_ID;

const TIMEOUT_MS: i32 = 20_000;

/// It has no thread, so it runs only during a control request and takes nothing from the load.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| Builder::new_current_thread().enable_all().build());

/// A connection for the requests before and after a measurement.
pub(crate) struct Control {
    runtime: &'static Runtime,
    connection: Connection,
}

impl Control {
    /// Connects, and waits for the response to ApiVersions.
    pub(crate) fn connect(address: SocketAddr) -> Result<Self, BenchError> {
        let runtime = RUNTIME.as_ref().map_err(io::Error::other)?;
        let connection =
            runtime.block_on(Connection::open(&address.to_string(), CLIENT_ID, &ClientSecurity::default()))?;
        Ok(Self { runtime, connection })
    }

    /// Checks that the broker still responds.
    pub(crate) fn ping(&mut self) -> Result<(), ClientError> {
        self.runtime.block_on(self.connection.negotiate())
    }

    pub(crate) fn send<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.runtime.block_on(self.connection.send(request))
    }

    pub(crate) fn create_topic(&self, topic: &NewTopic) -> Result<(), ClientError> {
        self.runtime.block_on(self.connection.create_topic(topic, TIMEOUT_MS))
    }

    /// Also purges it, so that it does not displace the deleted topics of users.
    pub(crate) fn delete_topic(&self, name: &str, id: uuid::Uuid) -> Result<(), ClientError> {
        let results = self.runtime.block_on(self.connection.delete_topics(&[name], TIMEOUT_MS))?;
        results.into_iter().try_for_each(|(_, result)| result)?;
        // It expires anyway, and an error here would hide the run's result.
        drop(self.runtime.block_on(self.connection.purge_topic(id)));
        Ok(())
    }

    /// The newest version of `R` that both sides know; `wanted` instead if given and served.
    pub(crate) fn version<R: Request>(&self, wanted: Option<i16>) -> Result<i16, BenchError> {
        let ours = request_versions::<R>();
        let theirs = self.connection.supported_versions::<R>();
        let theirs = theirs
            .ok_or_else(|| BenchError::Arguments(format!("the broker does not support the API with key {}", R::KEY)))?;
        let version = wanted.unwrap_or_else(|| *ours.end().min(theirs.end()));
        if ours.contains(&version) && theirs.contains(&version) {
            return Ok(version);
        }
        Err(BenchError::Arguments(format!(
            "version {version} of the API with key {}: the broker supports {}-{}, this tool {}-{}",
            R::KEY,
            theirs.start(),
            theirs.end(),
            ours.start(),
            ours.end()
        )))
    }
}
