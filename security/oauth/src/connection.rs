//! An HTTP/1.1 connection, for OAuth servers and Schema Registries.
//!
//! It follows no redirect and uses no proxy, so credentials reach only the configured host. It sends a path as it is: clients
//! that parse URLs as browsers do, such as reqwest, would send a request for the subject `..` to another resource.

use std::io;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("{0:?} is not a valid host name")]
    HostName(String),
    #[error(transparent)]
    Tls(io::Error),
    #[error(transparent)]
    Exchange(#[from] hyper::Error),
    #[error("the response exceeds {0} bytes")]
    TooLarge(usize),
    #[error("{0}")]
    Body(String),
}

pub struct Response {
    pub status: StatusCode,
    pub body: Bytes,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Reads and writes the socket, until the connection ends.
type Driver = Pin<Box<http1::Connection<TokioIo<Box<dyn Stream>>, Full<Bytes>>>>;

/// It has no task of its own, and runs only during its methods.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    driver: Option<Driver>,
}

/// The `HOST:PORT` of a URL's server.
pub fn address(url: &Uri, is_secure: bool) -> String {
    format!("{}:{}", url.host().unwrap_or_default(), url.port_u16().unwrap_or(if is_secure { 443 } else { 80 }))
}

impl Connection {
    /// Completes the handshakes on a socket that is connected to `address`.
    pub async fn open(
        socket: TcpStream,
        address: &str,
        tls: Option<Arc<ClientConfig>>,
    ) -> Result<Connection, HttpError> {
        let stream: Box<dyn Stream> = match tls {
            None => Box::new(socket),
            Some(tls) => {
                let host = jackdaw_protocol::address::host(address).to_owned();
                let name = ServerName::try_from(host.clone()).map_err(|_| HttpError::HostName(host))?;
                Box::new(TlsConnector::from(tls).connect(name, socket).await.map_err(HttpError::Tls)?)
            }
        };
        let (sender, driver) = http1::handshake(TokioIo::new(stream)).await?;
        Ok(Connection { sender, driver: Some(Box::pin(driver)) })
    }

    /// Whether it can take another request.
    pub async fn is_usable(&mut self) -> bool {
        drive(&mut self.driver, self.sender.ready()).await.is_ok() && self.driver.is_some()
    }

    /// Sends a request, and reads a response of at most `max_bytes`.
    pub async fn send(&mut self, request: Request<Full<Bytes>>, max_bytes: usize) -> Result<Response, HttpError> {
        let response = self.sender.send_request(request);
        let exchange = async {
            let (head, body) = response.await?.into_parts();
            match Limited::new(body, max_bytes).collect().await {
                Ok(body) => Ok(Response { status: head.status, body: body.to_bytes() }),
                Err(error) if error.is::<LengthLimitError>() => Err(HttpError::TooLarge(max_bytes)),
                Err(error) => Err(HttpError::Body(error.to_string())),
            }
        };
        drive(&mut self.driver, exchange).await
    }
}

/// Runs the connection during `work`. It may end with the last byte of a response, and its errors reach the request.
async fn drive<T>(driver: &mut Option<Driver>, work: impl Future<Output = T>) -> T {
    tokio::pin!(work);
    if let Some(running) = driver.as_mut() {
        tokio::select! {
            biased;
            _ = running => {}
            result = &mut work => return result,
        }
    }
    *driver = None;
    work.await
}
