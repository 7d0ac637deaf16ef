//! Retries requests to the metadata quorum while it elects a leader.

use std::time::Duration;

use jackdaw_client::ClientError;
use jackdaw_protocol::messages::ResponseError;
use tokio::time::Instant;

const TIMEOUT: Duration = Duration::from_secs(20);
const BACKOFF: Duration = Duration::from_millis(100);

/// Sends a request, and retries it if it reached a node that does not lead the quorum. `send` learns whether it is a retry.
pub(super) async fn retry<T>(send: impl AsyncFn(bool) -> Result<T, ClientError>) -> Result<T, ClientError> {
    let deadline = Instant::now() + TIMEOUT;
    let mut result = send(false).await;
    if !matches!(&result, Err(error) if error.code() == Some(ResponseError::NotLeaderOrFollower)) {
        return result;
    }
    while result.as_ref().is_err_and(ClientError::is_retriable) && Instant::now() < deadline {
        tokio::time::sleep(BACKOFF).await;
        result = send(true).await;
    }
    result
}

/// Changes the voters. A leader that steps down may have made the change, and then the retry fails with `already_done`.
pub(super) async fn change_voters(
    already_done: ResponseError,
    send: impl AsyncFn() -> Result<(), ClientError>,
) -> Result<(), ClientError> {
    retry(async |is_retry| match send().await {
        Err(error) if is_retry && error.code() == Some(already_done) => Ok(()),
        result => result,
    })
    .await
}

#[cfg(test)]
mod tests;
