//! The HTTP client that downloads the public keys for OAUTHBEARER tokens.

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, HOST};
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use jackdaw_broker_core::limits;
use jackdaw_security::tls::Settings;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// The body of what stands at an `http` or `https` URL.
pub async fn fetch(url: &str, tls: &Settings) -> Result<Vec<u8>, String> {
    let uri: Uri = url.parse().map_err(|error| format!("the URL is invalid: {error}"))?;
    let fetched = tokio::time::timeout(limits::FETCH, get(&uri, tls)).await;
    fetched.unwrap_or_else(|_| Err(format!("the request timed out after {:?}", limits::FETCH)))
}

async fn get(uri: &Uri, tls: &Settings) -> Result<Vec<u8>, String> {
    let host = uri.host().ok_or("the URL has no host")?.trim_matches(['[', ']']);
    let is_secure = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let stream = TcpStream::connect((host, port)).await.map_err(|error| error.to_string())?;
    if !is_secure {
        return get_over(stream, uri).await;
    }
    let dialer = tls.dialer().map_err(|error| error.to_string())?;
    let name = ServerName::try_from(host.to_owned()).map_err(|_| format!("{host} is not a valid host name"))?;
    let stream = TlsConnector::from(dialer.config).connect(name, stream).await.map_err(|error| error.to_string())?;
    get_over(stream, uri).await
}

async fn get_over(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, uri: &Uri) -> Result<Vec<u8>, String> {
    let say = |error: hyper::Error| error.to_string();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(say)?;
    let asking = async {
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        // The Host header has no place for a user and password.
        let authority = uri.authority().and_then(|authority| authority.as_str().rsplit('@').next()).unwrap_or("");
        let request = Request::get(path).header(HOST, authority).header(ACCEPT, "application/json");
        let request = request.body(Empty::<Bytes>::new()).map_err(|error| error.to_string())?;
        let answer = sender.send_request(request).await.map_err(say)?;
        if !answer.status().is_success() {
            return Err(format!("the HTTP status is {}", answer.status()));
        }
        let body = Limited::new(answer.into_body(), limits::FETCHED_BYTES).collect().await;
        Ok(body.map_err(|error| error.to_string())?.to_bytes().to_vec())
    };
    tokio::pin!(asking, connection);
    tokio::select! {
        biased;
        fetched = &mut asking => fetched,
        // It may end with the last byte of the answer.
        _ = &mut connection => asking.await,
    }
}
