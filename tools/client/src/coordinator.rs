//! Retries requests while a group's coordinator moves or loads its state.

use jackdaw_protocol::messages::{Request, ResponseError};
use tokio::time::Instant;

use crate::{Client, ClientError, PATIENCE, RETRY_BACKOFF};

/// Whether the coordinator rejected a request without acting on it, and another attempt may succeed.
fn is_not_ready(error: Option<ResponseError>) -> bool {
    use ResponseError::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
    matches!(error, Some(NotCoordinator | CoordinatorLoadInProgress | CoordinatorNotAvailable))
}

/// Repeats `attempt`, which must look the coordinator up each time, while the coordinator is not ready.
pub async fn retry_while_loading<T, F: Future<Output = Result<T, ClientError>>>(
    attempt: impl Fn() -> F,
) -> Result<T, ClientError> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match attempt().await {
            Err(error) if is_not_ready(error.code()) && Instant::now() < deadline => {}
            result => return result,
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

impl Client {
    /// Sends an idempotent request to a group's coordinator, and retries while one of the error codes that `codes`
    /// finds in the response means that the coordinator is not ready.
    pub async fn send_to_coordinator<R: Request>(
        &self,
        group: &str,
        request: &R,
        codes: fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, ClientError> {
        retry_while_loading(|| async move {
            let response = self.coordinator(group).await?.send(request).await?;
            match codes(&response).into_iter().find(|code| is_not_ready(ResponseError::try_from_code(*code))) {
                Some(code) => Err(ClientError::kafka(format!("group {group}"), code, None)),
                None => Ok(response),
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests;
