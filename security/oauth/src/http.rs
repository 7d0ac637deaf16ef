//! A minimal HTTP client: one request for each connection, without redirects or proxies.

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use jackdaw_security::sasl::client_credentials::TokenEndpoint;
use jackdaw_security::sasl::oauth::{MAX_RESPONSE_BYTES, REQUEST_TIMEOUT};
use jackdaw_security::tls::{self, Settings};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

/// Downloads the document at an `http` or `https` URL.
///
/// # Errors
/// Why the request failed. The message does not contain the URL.
pub async fn fetch(url: &str, tls: &Settings) -> Result<Vec<u8>, String> {
    let Response { status, body } = send(url, tls, Request::builder(), Bytes::new()).await?;
    if status.is_success() { Ok(body.to_vec()) } else { Err(format!("the HTTP status is {status}")) }
}

/// Sends a token request.
pub(crate) async fn post(endpoint: &TokenEndpoint, tls: &Settings) -> Result<Response, String> {
    let request = Request::builder()
        .method("POST")
        .header(AUTHORIZATION, endpoint.authorization())
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    send(endpoint.url(), tls, request, Bytes::from(endpoint.form().to_owned())).await
}

async fn send(url: &str, tls: &Settings, request: Builder, body: Bytes) -> Result<Response, String> {
    let uri: Uri = url.parse().map_err(|error| format!("the URL is invalid: {error}"))?;
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    // The Host header has no place for a user and password.
    let authority = uri.authority().and_then(|authority| authority.as_str().rsplit('@').next()).unwrap_or("");
    let request = request.uri(path).header(HOST, authority).header(ACCEPT, "application/json");
    let request = request.body(Full::new(body)).map_err(|error| error.to_string())?;
    let response = tokio::time::timeout(REQUEST_TIMEOUT, connect_and_send(&uri, tls, request)).await;
    response.unwrap_or_else(|_| Err(format!("the request timed out after {REQUEST_TIMEOUT:?}")))
}

async fn connect_and_send(uri: &Uri, settings: &Settings, request: Request<Full<Bytes>>) -> Result<Response, String> {
    let host = uri.host().ok_or("the URL has no host")?.trim_matches(['[', ']']);
    let is_secure = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let stream = TcpStream::connect((host, port)).await.map_err(|error| error.to_string())?;
    if !is_secure {
        return exchange(stream, request).await;
    }
    // This may decrypt a key, and read the system's CAs.
    let settings = settings.clone();
    let dialer = tokio::task::spawn_blocking(move || settings.dialer().map_err(|error| error.to_string()));
    let dialer = dialer.await.map_err(|error| error.to_string())??;
    let name = ServerName::try_from(host.to_owned()).map_err(|_| format!("{host} is not a valid host name"))?;
    let stream = TlsConnector::from(dialer.config).connect(name, stream).await.map_err(|error| {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
        cause.map_or_else(|| error.to_string(), tls::explain)
    })?;
    exchange(stream, request).await
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Full<Bytes>>,
) -> Result<Response, String> {
    let describe = |error: hyper::Error| error.to_string();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(describe)?;
    let response = async {
        let response = sender.send_request(request).await.map_err(describe)?;
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
        Ok(Response { status, body: body.map_err(|error| error.to_string())?.to_bytes() })
    };
    tokio::pin!(response, connection);
    tokio::select! {
        biased;
        response = &mut response => response,
        // The connection may end with the last byte of the response.
        _ = &mut connection => response.await,
    }
}
