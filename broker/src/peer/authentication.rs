//! Authenticates this node to another before the first request on a connection, and re-authenticates before the session
//! expires.

use std::sync::Weak;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jackdaw_broker_core::config::read_named_file;
use jackdaw_broker_core::config::sasl::NodeLogin;
use jackdaw_broker_core::limits;
use jackdaw_protocol::login::{self, Ask, Login, Step};
use jackdaw_security::sasl::client::{Credentials, Next};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::connection::{Exclusive, Link};

/// Of the time that a login holds, this part may pass before the next.
const RENEW_AT: f64 = 0.8;
/// A login that holds for less is renewed no sooner: the other side would refuse it.
const LEAST: Duration = Duration::from_millis(1100);

/// Sends a request, and returns the body of its answer.
trait Way {
    async fn ask(&mut self, ask: Ask) -> Result<Bytes, String>;
}

/// A connection on which nothing else happens yet.
struct Fresh<'a, S> {
    stream: &'a mut S,
    client_id: &'a str,
    input: BytesMut,
    asked: i32,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Way for Fresh<'_, S> {
    async fn ask(&mut self, ask: Ask) -> Result<Bytes, String> {
        let gone = |error: std::io::Error| format!("the connection ended during authentication: {error}");
        self.asked += 1;
        self.stream.write_all(&ask.frame(self.asked, self.client_id)).await.map_err(gone)?;
        self.stream.flush().await.map_err(gone)?;
        loop {
            let answer = login::answer(&mut self.input, limits::LOGIN_BYTES, self.asked);
            if let Some(answer) = answer.map_err(|error| error.to_string())? {
                return Ok(answer);
            }
            if self.stream.read_buf(&mut self.input).await.map_err(gone)? == 0 {
                return Err("the peer closed the connection during authentication".to_owned());
            }
        }
    }
}

/// A connection that is in use. Apache Kafka closes it if another request arrives within the SASL exchange.
struct InUse<'a> {
    link: &'a Link,
    /// Taken by the first request, so that other calls do not wait for an OAuth server.
    exclusive: Option<Exclusive<'a>>,
}

impl Way for InUse<'_> {
    async fn ask(&mut self, ask: Ask) -> Result<Bytes, String> {
        let exclusive = match self.exclusive.take() {
            Some(exclusive) => exclusive,
            None => self.link.exclusive().await,
        };
        self.exclusive.insert(exclusive).call(ask.key, ask.version, ask.body).await.map_err(|error| error.to_string())
    }
}

/// Authenticates, and returns the lifetime of the session; none if it does not expire.
async fn log_in(way: &mut impl Way, login: &NodeLogin) -> Result<Option<Duration>, String> {
    let NodeLogin::ClientCredentials(endpoint) = login else { return authenticate(way, &login.credentials()?).await };
    let token = jackdaw_oauth::token(endpoint, read_named_file).await?;
    authenticate(way, &endpoint.credentials(token)).await.inspect_err(|_| jackdaw_oauth::discard(endpoint))
}

async fn authenticate(way: &mut impl Way, credentials: &Credentials) -> Result<Option<Duration>, String> {
    let (mut exchange, first) = credentials.begin();
    let mut take = |message: &[u8]| exchange.take(message).map(Next::message);
    let begun = Login::begin(credentials.mechanism().name(), first);
    let (mut login, mut ask) = begun.map_err(|error| error.to_string())?;
    loop {
        let answer = way.ask(ask).await?;
        match login.take(answer, &mut take).map_err(|error| error.to_string())? {
            Step::Ask(next) => ask = next,
            Step::Done(session_ms) => return Ok(session_ms.map(Duration::from_millis)),
        }
    }
}

/// Logs in on a connection that was just made.
pub(crate) async fn first<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    login: &NodeLogin,
    client_id: &str,
) -> Result<Option<Duration>, String> {
    let mut fresh = Fresh { stream, client_id, input: BytesMut::new(), asked: 0 };
    log_in(&mut fresh, login).await
}

/// Re-authenticates before each session expires, until the connection ends.
pub(crate) async fn renew(link: Weak<Link>, login: NodeLogin, mut session: Duration) {
    loop {
        tokio::time::sleep(session.mul_f64(RENEW_AT).max(LEAST)).await;
        let Some(link) = link.upgrade().filter(|link| link.is_open()) else { return };
        let mut in_use = InUse { link: &link, exclusive: None };
        match log_in(&mut in_use, &login).await {
            Ok(Some(next)) => session = next,
            Ok(None) => return,
            Err(error) => {
                tracing::debug!(error, "re-authentication with another node failed; reconnecting");
                return link.close();
            }
        }
    }
}
