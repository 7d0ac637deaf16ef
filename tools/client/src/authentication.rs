//! SASL authentication of a new connection, and re-authentication before its session expires (KIP-368).

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::login::{self, Ask, LoginError, Step};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::{Credentials, Next};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

use crate::error::code_name;
use crate::properties::read_file;
use crate::security::{Reader, Writer};

/// Of the time that a login holds, this part may pass before the next.
const RENEW_AT: f64 = 0.85;
/// No answer of a login is longer.
const MAX_ANSWER: usize = 1 << 20;

/// Sends a request, and gives the body of its answer. Nothing else is sent meanwhile.
pub(crate) trait Way {
    async fn ask(&mut self, ask: Ask) -> Result<Bytes, String>;
}

/// A connection on which nothing else happens yet.
pub(crate) struct Fresh<'a> {
    read: &'a mut Reader,
    write: &'a mut Writer,
    client_id: &'a str,
    input: BytesMut,
    asked: i32,
    /// The error that ended the connection, if one did.
    pub(crate) lost: Option<io::Error>,
}

impl<'a> Fresh<'a> {
    pub(crate) fn new(read: &'a mut Reader, write: &'a mut Writer, client_id: &'a str) -> Fresh<'a> {
        Fresh { read, write, client_id, input: BytesMut::new(), asked: 0, lost: None }
    }

    fn lose(&mut self, error: io::Error) -> String {
        let reason =
            format!("authentication was interrupted ({error}); check that security.protocol matches the listener's");
        self.lost = Some(error);
        reason
    }
}

impl Way for Fresh<'_> {
    async fn ask(&mut self, ask: Ask) -> Result<Bytes, String> {
        self.asked += 1;
        self.write.write_all(&ask.frame(self.asked, self.client_id)).await.map_err(|error| self.lose(error))?;
        self.write.flush().await.map_err(|error| self.lose(error))?;
        loop {
            if let Some(answer) = login::answer(&mut self.input, MAX_ANSWER, self.asked).map_err(explain)? {
                return Ok(answer);
            }
            if self.read.read_buf(&mut self.input).await.map_err(|error| self.lose(error))? == 0 {
                return Err(self.lose(io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }
}

/// Authenticates, and returns when to re-authenticate; none if the session does not expire.
pub(crate) async fn log_in(way: &mut impl Way, login: &Login) -> Result<Option<Instant>, String> {
    let result = authenticate(way, &credentials(login).await?).await;
    if let (Err(_), Login::ClientCredentials(endpoint)) = (&result, login) {
        jackdaw_oauth::discard(endpoint);
    }
    result
}

async fn authenticate(way: &mut impl Way, credentials: &Credentials) -> Result<Option<Instant>, String> {
    let (mut exchange, first) = credentials.begin();
    let mut take = |message: &[u8]| exchange.take(message).map(Next::message);
    let (mut login, mut ask) = login::Login::begin(credentials.mechanism().name(), first).map_err(explain)?;
    let begun = Instant::now();
    loop {
        let answer = way.ask(ask).await?;
        match login.take(answer, &mut take).map_err(explain)? {
            Step::Ask(next) => ask = next,
            Step::Done(session) => {
                return Ok(session.map(|ms| begun + Duration::from_millis(ms).mul_f64(RENEW_AT)));
            }
        }
    }
}

/// Why a login failed, and what the client's settings can do about it.
fn explain(error: LoginError) -> String {
    match error {
        LoginError::Mechanism { asked, served } => {
            format!("SASL mechanism {asked} is not enabled: set sasl.mechanism to one of {}", served.join(", "))
        }
        LoginError::Handshake(code) => {
            let code = code_name(code);
            format!("{code}: the listener may not use SASL; if so, set security.protocol to PLAINTEXT or SSL")
        }
        LoginError::Refused { code, message } => format!("{}: {message}", code_name(code)),
        LoginError::Answer(why) => why,
    }
}

async fn credentials(login: &Login) -> Result<Credentials, String> {
    match login {
        Login::With(credentials) => Ok(credentials.clone()),
        Login::TokenFile(path) => {
            let token = std::fs::read_to_string(path);
            let token = token.map_err(|error| format!("cannot read the token in {path}: {error}"))?;
            Ok(Credentials::Bearer(token.trim().into()))
        }
        Login::ClientCredentials(endpoint) => {
            Ok(endpoint.credentials(jackdaw_oauth::token(endpoint, read_file).await?))
        }
    }
}
