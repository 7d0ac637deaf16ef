//! The security settings of a client connection: TLS and SASL credentials.

use std::io;

use jackdaw_oauth::sasl::{self, NewConnection, SaslError, Transport};
use jackdaw_protocol::login::LoginError;
use jackdaw_security::client::{ClientSecurity, Login};
use jackdaw_security::tls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, AlertDescription, pki_types::ServerName};

use crate::error::{ClientError, code_name};
use crate::properties::read_file;

const MAX_SASL_RESPONSE: usize = 1 << 20;
const NO_SASL_HINT: &str = "the listener may not use SASL; if so, set security.protocol to PLAINTEXT or SSL";
const NO_TLS_HINT: &str = "if the listener does not use TLS, set security.protocol to PLAINTEXT or SASL_PLAINTEXT";

/// The two ends of a connection.
pub(crate) type Reader = Box<dyn AsyncRead + Send + Sync + Unpin>;
pub(crate) type Writer = Box<dyn AsyncWrite + Send + Sync + Unpin>;

/// A connection on which the client is let in.
pub struct Entered {
    pub read: Reader,
    pub write: Writer,
    /// When to log in again, if ever.
    pub(crate) renew_at: Option<Instant>,
}

/// Connects to `host:port`, with the TLS handshake and the authentication that `security` requires.
pub async fn enter(address: &str, client_id: &str, security: &ClientSecurity) -> Result<Entered, ClientError> {
    let (mut read, mut write) = dial(address, security).await?;
    let mut renew_at = None;
    if let Some(login) = &security.login {
        let mut connection = NewConnection::new(tokio::io::join(&mut read, &mut write), client_id, MAX_SASL_RESPONSE);
        renew_at = authenticate(&mut connection, address, login).await.map_err(|error| sasl_failure(address, error))?;
    }
    Ok(Entered { read, write, renew_at })
}

/// Authenticates, and returns when to re-authenticate; none if the session does not expire.
pub(crate) async fn authenticate(
    transport: &mut impl Transport,
    address: &str,
    login: &Login,
) -> Result<Option<Instant>, SaslError> {
    let started = Instant::now();
    Ok(sasl::authenticate(transport, jackdaw_protocol::address::host(address), login, read_file)
        .await?
        .map(|delay| started + delay))
}

/// A lost connection is retriable, and a rejection is not.
pub(crate) fn sasl_failure(address: &str, error: SaslError) -> ClientError {
    let address = address.to_owned();
    match error {
        SaslError::Io(error) if is_disconnect(&error) => {
            let reason = format!(
                "authentication was interrupted ({error}); check that security.protocol matches the listener's"
            );
            ClientError::Closed { address, api: None, reason }
        }
        SaslError::NoResponse(reason) => ClientError::Closed { address, api: None, reason },
        // With TLS 1.3, the alert about a rejected client certificate arrives after the handshake.
        SaslError::Io(error) => ClientError::NoEntry { address, reason: explain(&error) },
        SaslError::Exchange(error) => ClientError::NoEntry { address, reason: explain_rejection(error) },
        SaslError::Credentials(reason) => ClientError::NoEntry { address, reason },
    }
}

impl ClientError {
    /// Whether a broker has rejected SASL itself, before it saw any credentials.
    pub fn is_sasl_disabled(&self) -> bool {
        matches!(self, ClientError::NoEntry { reason, .. } if reason.ends_with(NO_SASL_HINT))
    }
}

/// Why a login failed, and what the client's settings can do about it.
fn explain_rejection(error: LoginError) -> String {
    match error {
        LoginError::Mechanism { asked, served } => {
            format!("SASL mechanism {asked} is not enabled: set sasl.mechanism to one of {}", served.join(", "))
        }
        LoginError::Handshake(code) => format!("{}: {NO_SASL_HINT}", code_name(code)),
        LoginError::Refused { code, message } => format!("{}: {message}", code_name(code)),
        LoginError::Answer(why) => why,
    }
}

async fn dial(address: &str, security: &ClientSecurity) -> Result<(Reader, Writer), ClientError> {
    let failed = |error: io::Error| ClientError::connect(address, &error);
    let stream = crate::dial::connect(address).await.map_err(failed)?;
    if stream.local_addr().is_ok_and(|local| stream.peer_addr().is_ok_and(|peer| peer == local)) {
        // Nothing listens there, and the kernel chose that port for this end, so the socket is connected to itself.
        return Err(failed(io::ErrorKind::ConnectionRefused.into()));
    }
    stream.set_nodelay(true).map_err(failed)?;
    let Some(tls) = &security.tls else {
        let (read, write) = stream.into_split();
        return Ok((Box::new(read), Box::new(write)));
    };
    let insecure = |reason: String| ClientError::Insecure { address: address.to_owned(), reason };
    let host = jackdaw_protocol::address::host(address);
    let name =
        ServerName::try_from(host.to_owned()).map_err(|_| insecure(format!("{host:?} is not a valid host name")))?;
    let stream = TlsConnector::from(tls.config.clone()).connect(name, stream).await;
    let stream = stream.map_err(|error| {
        if !is_disconnect(&error) {
            return insecure(no_handshake(&error));
        }
        let reason = format!("the TLS handshake was interrupted ({error}); {NO_TLS_HINT}");
        ClientError::Closed { address: address.to_owned(), api: None, reason }
    })?;
    let (read, write) = tokio::io::split(stream);
    Ok((Box::new(read), Box::new(write)))
}

/// Whether the connection ended without a rejection, as it does when a broker shuts down. A retry may succeed.
pub(crate) fn is_disconnect(error: &io::Error) -> bool {
    use AlertDescription::{CloseNotify, UserCanceled};
    matches!(of_tls(error), None | Some(rustls::Error::AlertReceived(CloseNotify | UserCanceled)))
}

/// Why a handshake failed. A listener without TLS may respond with bytes that are no TLS message.
fn no_handshake(error: &io::Error) -> String {
    match of_tls(error) {
        Some(error) if !matches!(error, rustls::Error::InvalidMessage(_)) => tls::explain(error),
        _ => format!("{error}; {NO_TLS_HINT}"),
    }
}

pub(crate) fn of_tls(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// What ended a connection: with TLS, the other side tells only then why it does not take this client.
pub(crate) fn explain(error: &io::Error) -> String {
    of_tls(error).map_or_else(|| error.to_string(), tls::explain)
}
