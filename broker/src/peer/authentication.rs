//! Authenticates this node to another before the first request on a connection, and re-authenticates before the session
//! expires.

use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::config::read_named_file;
use jackdaw_broker_core::limits;
use jackdaw_oauth::sasl::{self, NewConnection, SaslError, Transport};
use jackdaw_protocol::login::Ask;
use jackdaw_security::client::Login;
use tokio::io::{AsyncRead, AsyncWrite};

use super::connection::{Exclusive, Link};

/// The shortest interval between two authentications. A broker rejects re-authentications that are less than a second
/// apart.
const MIN_INTERVAL: Duration = Duration::from_millis(1100);

/// The SASL transport for re-authenticating an open connection. It holds back other requests, because Apache Kafka
/// closes the connection if one arrives during the SASL exchange.
struct InUse<'a> {
    link: &'a Link,
    /// The exclusive use of the connection. It begins only with the first SASL request, so that other calls do not wait
    /// for an OAuth server or a KDC.
    exclusive: Option<Exclusive<'a>>,
}

impl Transport for InUse<'_> {
    async fn send(&mut self, request: Ask) -> Result<Bytes, SaslError> {
        let exclusive = match self.exclusive.take() {
            Some(exclusive) => exclusive,
            None => self.link.exclusive().await,
        };
        let response = self.exclusive.insert(exclusive).call(request.key, request.version, request.body).await;
        response.map_err(|error| SaslError::NoResponse(error.to_string()))
    }
}

/// Authenticates, and returns the delay before the re-authentication; `None` if the session does not expire.
async fn authenticate(transport: &mut impl Transport, host: &str, login: &Login) -> Result<Option<Duration>, String> {
    let delay = sasl::authenticate(transport, host, login, read_named_file).await.map_err(|error| error.to_string())?;
    Ok(delay.map(|delay| delay.max(MIN_INTERVAL)))
}

/// Authenticates a new connection, and returns the delay for [`renew`].
pub(crate) async fn first<S: AsyncRead + AsyncWrite + Send + Unpin>(
    stream: &mut S,
    host: &str,
    login: &Login,
    client_id: &str,
) -> Result<Option<Duration>, String> {
    authenticate(&mut NewConnection::new(stream, client_id, limits::LOGIN_BYTES), host, login).await
}

/// Re-authenticates before each session expires, until the connection ends.
pub(crate) async fn renew(link: Weak<Link>, host: String, login: Login, mut delay: Duration) {
    loop {
        tokio::time::sleep(delay).await;
        let Some(link) = link.upgrade().filter(|link| link.is_open()) else { return };
        let mut in_use = InUse { link: &link, exclusive: None };
        match authenticate(&mut in_use, &host, &login).await {
            Ok(Some(next)) => delay = next,
            Ok(None) => return,
            Err(error) => {
                tracing::debug!(error, "re-authentication with another node failed; reconnecting");
                return link.close();
            }
        }
    }
}
