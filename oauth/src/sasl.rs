//! The client side of SASL authentication, for the commands and for connections between nodes. Internal.
//!
//! It joins the requests of `jackdaw_protocol::login`, the mechanisms of `jackdaw_security::sasl::client` and this crate's
//! tokens. The caller sets the timeout, and re-authenticates after the returned delay (KIP-368).

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::login::{self, Ask, LoginError, Step};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::{Credentials, Next};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::tokens;

/// The part of a session's lifetime after which the client re-authenticates.
const RENEW_AT: f64 = 0.8;

/// Reads a file that the settings name.
type ReadFile = fn(&str) -> Result<Vec<u8>, String>;

/// Why an authentication failed.
#[derive(Debug, thiserror::Error)]
pub enum SaslError {
    /// No token is available.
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

/// Authenticates, and returns the delay before the re-authentication; none if the session does not expire.
pub async fn authenticate(
    transport: &mut impl Transport,
    login: &Login,
    read: ReadFile,
) -> Result<Option<Duration>, SaslError> {
    let credentials = credentials(login, read).await.map_err(SaslError::Credentials)?;
    let result = exchange(transport, &credentials).await;
    if let (Err(_), Login::ClientCredentials(endpoint)) = (&result, login) {
        tokens::discard(endpoint);
    }
    result
}

async fn credentials(login: &Login, read: ReadFile) -> Result<Credentials, String> {
    match login {
        Login::With(credentials) => Ok(credentials.clone()),
        Login::TokenFile(path) => {
            let token = read(path).and_then(|bytes| String::from_utf8(bytes).map_err(|error| error.to_string()));
            let token = token.map_err(|error| format!("cannot read the token in {path}: {error}"))?;
            Ok(Credentials::Bearer(token.trim().into()))
        }
        Login::ClientCredentials(endpoint) => Ok(endpoint.credentials(tokens::token(endpoint, read).await?)),
    }
}

async fn exchange(transport: &mut impl Transport, credentials: &Credentials) -> Result<Option<Duration>, SaslError> {
    let (mut mechanism, first) = credentials.begin();
    let is_scram = credentials.mechanism().hash().is_some();
    let (mut login, mut request) = login::Login::begin(credentials.mechanism().name(), first)?;
    loop {
        let response = transport.send(request).await?;
        let advance = move || {
            let step = login.take(response, |message| mechanism.take(message).map(Next::message));
            (step, login, mechanism)
        };
        // The server chooses SCRAM's iterations, which can take a second.
        let step;
        (step, login, mechanism) =
            if is_scram { tokio::task::spawn_blocking(advance).await.map_err(io::Error::other)? } else { advance() };
        match step? {
            Step::Ask(next) => request = next,
            Step::Done(lifetime_ms) => {
                return Ok(lifetime_ms.map(|ms| Duration::from_millis(ms).mul_f64(RENEW_AT)));
            }
        }
    }
}
