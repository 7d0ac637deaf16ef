//! The context of a request: the broker and connection state that a handler can use.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, OnceLock};

use jackdaw_protocol::messages::StrBytes;
use jackdaw_security::Principal;

pub(crate) use crate::authentication::Authenticated;
use crate::authentication::Login;
use crate::broker::Broker;
pub use crate::broker::Serving;
use crate::net::Software;
use jackdaw_broker_core::quota::Worked;

/// One client connection, as handlers see it.
pub struct ConnectionInfo {
    /// Unique in this process.
    pub id: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The address that the client dialled.
    pub local: SocketAddr,
    /// Name of the listener, which decides the advertised addresses.
    pub listener: Arc<str>,
    /// What that listener is for.
    pub serving: Serving,
    /// Who it belongs to, once that is known.
    pub authenticated: OnceLock<Authenticated>,
    /// How far its login has got; none where nobody has to log in.
    pub login: Option<Login>,
    /// Thread time that no quota has been charged for.
    pub worked: Worked,
}

impl ConnectionInfo {
    /// Who it belongs to: `User:ANONYMOUS` where nobody has to say.
    pub fn principal(&self) -> &Principal {
        static ANONYMOUS: LazyLock<Principal> = LazyLock::new(Principal::anonymous);
        self.authenticated.get().map_or(&ANONYMOUS, |known| &known.principal)
    }

    /// The principal whose share of a limit this connection uses. None without authentication and authorization, where
    /// clients cannot be distinguished.
    pub(crate) fn share_holder(&self, broker: &Broker) -> Option<String> {
        let principal = self.principal();
        (broker.authorizer.is_some() || *principal != Principal::anonymous()).then(|| principal.to_string())
    }

    /// Whether this node asks itself: then there is no connection, and nobody has sent the request on.
    pub(crate) fn is_this_node(&self) -> bool {
        self.id == 0 && self.authenticated.get().is_none()
    }

    /// Whether its latest authentication used a delegation token.
    pub(crate) fn is_by_token(&self) -> bool {
        match &self.login {
            Some(login) => login.is_by_token(),
            None => self.authenticated.get().is_some_and(|known| known.by_token),
        }
    }
}

/// The surroundings of one request.
pub struct Context<'a> {
    /// The broker.
    pub broker: &'a Arc<Broker>,
    /// The connection that the request came on.
    pub connection: &'a Arc<ConnectionInfo>,
    /// The header's client id.
    pub client_id: Option<&'a StrBytes>,
    /// The API.
    pub api_key: i16,
    /// The request's version, in the served range.
    pub api_version: i16,
}

impl Context<'_> {
    /// The client id, or "" where the client sent none.
    pub fn client_id(&self) -> &str {
        self.client_id.map_or("", |id| id.as_str())
    }

    /// The client's library, if it has sent ApiVersions 3 or later on this connection.
    ///
    /// This takes the lock of the connection registry, so it is not for Produce or Fetch.
    pub(crate) fn client_software(&self) -> Option<Software> {
        self.broker.connections.vitals(self.connection.id)?.software.get().cloned()
    }

    /// Runs `work` for a monitoring request on a blocking thread, once the future is polled. `None` if it panics.
    pub(crate) fn offload<T, F>(&self, work: F) -> impl Future<Output = Option<T>> + Send + use<T, F>
    where
        T: Send + 'static,
        F: FnOnce(&Context<'_>) -> T + Send + 'static,
    {
        let (broker, connection, clients) = (self.broker.clone(), self.connection.clone(), self.broker.clients.clone());
        let (api_key, api_version) = (self.api_key, self.api_version);
        let run =
            move || work(&Context { broker: &broker, connection: &connection, client_id: None, api_key, api_version });
        async move { clients.offload(run).await }
    }

    /// The client's host as group members report it: `/127.0.0.1`, as Kafka prints it.
    pub fn client_host(&self) -> String {
        format!("/{}", self.connection.peer.ip())
    }
}
