//! The requests to an OAuth server, each on a connection of its own.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper::{Request, Uri};
use jackdaw_security::sasl::client_credentials::TokenEndpoint;
use jackdaw_security::sasl::oauth::{MAX_RESPONSE_BYTES, REQUEST_TIMEOUT};
use jackdaw_security::tls::{self, Settings};
use tokio::net::TcpStream;

pub(crate) use crate::connection::Response;
use crate::connection::{self, Connection, HttpError};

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
    uri.host().ok_or("the URL has no host")?;
    let is_secure = uri.scheme_str() == Some("https");
    let address = connection::address(uri, is_secure);
    let addresses = jackdaw_dns::resolve_address(&address).await.map_err(|error| error.to_string())?;
    let socket = TcpStream::connect(&addresses[..]).await.map_err(|error| error.to_string())?;
    let mut tls = None;
    if is_secure {
        // This may decrypt a key, and read the system's CAs.
        let settings = settings.clone();
        let dialer = tokio::task::spawn_blocking(move || settings.dialer().map_err(|error| error.to_string()));
        tls = Some(dialer.await.map_err(|error| error.to_string())??.config);
    }
    let mut connection = Connection::open(socket, &address, tls).await.map_err(|error| explain(&error))?;
    connection.send(request, MAX_RESPONSE_BYTES).await.map_err(|error| explain(&error))
}

fn explain(error: &HttpError) -> String {
    let cause = if let HttpError::Tls(error) = error { error.get_ref() } else { None };
    cause.and_then(|cause| cause.downcast_ref()).map_or_else(|| error.to_string(), tls::explain)
}
