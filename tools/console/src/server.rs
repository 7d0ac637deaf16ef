//! Accepts HTTP connections, and bounds their number and their duration.

use std::os::fd::OwnedFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use jackdaw_terminal::output::CliError;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use crate::gate::{Gate, REQUEST_TIMEOUT};
use crate::pages;

const MAX_CONNECTIONS: usize = 256;
/// The size limit of a request's line and headers.
const MAX_HEAD_BYTES: usize = 64 << 10;
/// The time for a request's headers, which is also how long an idle connection stays open.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// The age at which a connection is closed, so that a client that does not read its response cannot keep it.
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(120);

/// Serves a non-blocking listener until the future is dropped. Connections beyond the limit wait in the backlog.
pub(crate) async fn serve(listener: OwnedFd, gate: Gate) -> Result<(), CliError> {
    let listener = TcpListener::from_std(listener.into()).map_err(CliError::io("cannot start the console"))?;
    let gate = Arc::new(gate);
    tokio::spawn(Arc::clone(&gate).expire_sessions());
    let router = pages::router(gate);
    let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        match listener.accept().await {
            Ok((stream, _)) => {
                let router = router.clone();
                tokio::spawn(async move {
                    serve_connection(stream, router).await;
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "console: cannot accept a connection; retrying");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
    }
    Ok(())
}

/// The errors of a connection concern only its client, so they are not reported.
async fn serve_connection(stream: TcpStream, router: Router) {
    let _ = stream.set_nodelay(true);
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(MAX_HEAD_BYTES);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), TowerToHyperService::new(router)));
    if tokio::time::timeout(MAX_CONNECTION_AGE, connection.as_mut()).await.is_err() {
        connection.as_mut().graceful_shutdown();
        let _ = tokio::time::timeout(2 * REQUEST_TIMEOUT, connection).await;
    }
}
