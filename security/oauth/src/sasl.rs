//! The client side of SASL authentication, for the commands and for connections between nodes.
//!
//! It joins the requests of `jackdaw_protocol::login`, the mechanisms of `jackdaw_security::sasl::client` and this crate's
//! tokens. The caller sets the timeout, and re-authenticates after the returned delay (KIP-368).

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::login::{self, Ask, LoginError, Step};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::{Credentials, Next};
use jackdaw_security::sasl::{Mechanism, kerberos};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::tokens;

/// The part of a session's lifetime after which the client re-authenticates.
const RENEW_AT: f64 = 0.8;

/// Reads a file that the settings name.
type ReadFile = fn(&str) -> Result<Vec<u8>, String>;

/// Why an authentication failed.
#[derive(Debug, thiserror::Error)]
pub enum SaslError {
    /// No token or ticket is available.
    #[error("{0}")]
    Credentials(String),
    /// The server rejected the client, or its response is invalid.
    #[error(transparent)]
    Exchange(#[from] LoginError),
    /// A new connection ended.
    #[error("the connection ended during authentication: {0}")]
    Io(#[from] io::Error),
    /// A connection in use gave no response.
    #[error("{0}")]
    NoResponse(String),
}

/// A connection that carries a SASL exchange, and no other request meanwhile.
pub trait Transport {
    /// Sends a request, and returns the body of its response.
    fn send(&mut self, request: Ask) -> impl Future<Output = Result<Bytes, SaslError>> + Send;
}

/// A connection before its first request.
pub struct NewConnection<'a, S> {
    stream: S,
    client_id: &'a str,
    max_response_bytes: usize,
    input: BytesMut,
    correlation_id: i32,
}

impl<'a, S> NewConnection<'a, S> {
    pub fn new(stream: S, client_id: &'a str, max_response_bytes: usize) -> Self {
        NewConnection { stream, client_id, max_response_bytes, input: BytesMut::new(), correlation_id: 0 }
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Transport for NewConnection<'_, S> {
    async fn send(&mut self, request: Ask) -> Result<Bytes, SaslError> {
        self.correlation_id += 1;
        self.stream.write_all(&request.frame(self.correlation_id, self.client_id)).await?;
        self.stream.flush().await?;
        loop {
            if let Some(response) = login::answer(&mut self.input, self.max_response_bytes, self.correlation_id)? {
                return Ok(response);
            }
            if self.stream.read_buf(&mut self.input).await? == 0 {
                return Err(SaslError::Io(io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }
}

/// Authenticates to `host`, and returns the delay before the re-authentication; none if the session does not expire.
pub async fn authenticate(
    transport: &mut impl Transport,
    host: &str,
    login: &Login,
    read: ReadFile,
) -> Result<Option<Duration>, SaslError> {
    let credentials = match login {
        Login::Kerberos(client) => return Box::pin(with_kerberos(transport, host, client)).await,
        Login::With(credentials) => Ok(credentials.clone()),
        Login::TokenFile(path) => read_token(path, read),
        Login::OAuth(endpoint) => tokens::token(endpoint, read).await.map(|token| endpoint.credentials(token)),
    };
    let credentials = credentials.map_err(SaslError::Credentials)?;
    let (mechanism, (mut state, first)) = (credentials.mechanism(), credentials.begin());
    let respond: Respond = Box::new(move |message| state.take(message).map(Next::message));
    // The server chooses SCRAM's iterations, which can take a second.
    let may_block = mechanism.hash().is_some();
    let result = exchange(transport, Begun { mechanism: mechanism.name(), first, respond, may_block }).await;
    if let (Err(_), Login::OAuth(endpoint)) = (&result, login) {
        tokens::discard(endpoint);
    }
    result
}

async fn with_kerberos(
    transport: &mut impl Transport,
    host: &str,
    client: &kerberos::Client,
) -> Result<Option<Duration>, SaslError> {
    let (mut state, first) = jackdaw_kerberos::client::begin(client, host).await.map_err(SaslError::Credentials)?;
    let respond: Respond = Box::new(move |message| state.step(message));
    let result =
        exchange(transport, Begun { mechanism: Mechanism::Gssapi.name(), first, respond, may_block: true }).await;
    if matches!(result, Err(SaslError::Exchange(LoginError::Refused { .. }))) {
        jackdaw_kerberos::client::note_rejection(client, host).await;
    }
    result
}

fn read_token(path: &str, read: ReadFile) -> Result<Credentials, String> {
    let token = read(path).and_then(|bytes| String::from_utf8(bytes).map_err(|error| error.to_string()));
    let token = token.map_err(|error| format!("cannot read the token in {path}: {error}"))?;
    Ok(Credentials::Bearer(token.trim().into()))
}

/// Takes the server's message, and returns the client's next one, if any.
type Respond = Box<dyn FnMut(&[u8]) -> Result<Option<Vec<u8>>, String> + Send>;

/// The client's side of a mechanism, with its first message.
struct Begun {
    mechanism: &'static str,
    first: Vec<u8>,
    respond: Respond,
    may_block: bool,
}

async fn exchange(transport: &mut impl Transport, begun: Begun) -> Result<Option<Duration>, SaslError> {
    let Begun { mechanism, first, mut respond, may_block } = begun;
    let (mut login, mut request) = login::Login::begin(mechanism, first)?;
    loop {
        let response = transport.send(request).await?;
        let advance = move || {
            let step = login.take(response, &mut respond);
            (step, login, respond)
        };
        let step;
        (step, login, respond) =
            if may_block { tokio::task::spawn_blocking(advance).await.map_err(io::Error::other)? } else { advance() };
        match step? {
            Step::Ask(next) => request = next,
            Step::Done(lifetime_ms) => {
                return Ok(lifetime_ms.map(|ms| Duration::from_millis(ms).mul_f64(RENEW_AT)));
            }
        }
    }
}
