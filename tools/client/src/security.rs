//! The security settings of a client connection: TLS and SASL credentials.

use std::io;

use jackdaw_security::client::Entrance;
use jackdaw_security::tls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, AlertDescription, pki_types::ServerName};

use crate::authentication::{Fresh, log_in};
use crate::error::ClientError;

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

/// Connects to `host:port`, shakes hands and logs in, as far as the entrance asks for it.
pub async fn enter(address: &str, client_id: &str, entrance: &Entrance) -> Result<Entered, ClientError> {
    let (mut read, mut write) = dial(address, entrance).await?;
    let mut renew_at = None;
    if let Some(login) = &entrance.login {
        let mut fresh = Fresh::new(&mut read, &mut write, client_id);
        let entered = log_in(&mut fresh, login).await;
        let address = address.to_owned();
        renew_at = entered.map_err(|reason| match fresh.lost {
            Some(error) if is_disconnect(&error) => ClientError::Closed { address, api: None, reason },
            // With TLS 1.3, the alert about a rejected client certificate arrives after the handshake.
            Some(error) => ClientError::NoEntry { address, reason: explain(&error) },
            None => ClientError::NoEntry { address, reason },
        })?;
    }
    Ok(Entered { read, write, renew_at })
}

async fn dial(address: &str, entrance: &Entrance) -> Result<(Reader, Writer), ClientError> {
    let failed = |error: io::Error| ClientError::connect(address, &error);
    let stream = TcpStream::connect(address).await.map_err(failed)?;
    if stream.local_addr().is_ok_and(|local| stream.peer_addr().is_ok_and(|peer| peer == local)) {
        // Nothing listens there, and the kernel chose that port for this end, so the socket is connected to itself.
        return Err(failed(io::ErrorKind::ConnectionRefused.into()));
    }
    stream.set_nodelay(true).map_err(failed)?;
    let Some(tls) = &entrance.tls else {
        let (read, write) = stream.into_split();
        return Ok((Box::new(read), Box::new(write)));
    };
    let insecure = |reason: String| ClientError::Insecure { address: address.to_owned(), reason };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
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
fn is_disconnect(error: &io::Error) -> bool {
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

fn of_tls(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// What ended a connection: with TLS, the other side tells only then why it does not take this client.
pub(crate) fn explain(error: &io::Error) -> String {
    of_tls(error).map_or_else(|| error.to_string(), tls::explain)
}
