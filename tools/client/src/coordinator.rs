//! Finds coordinators, and retries requests while a group's coordinator moves or loads its state.

use std::collections::HashMap;
use std::time::Duration;

use jackdaw_protocol::messages::{FindCoordinatorRequest, Request, ResponseError};
use tokio::time::Instant;

use crate::{Client, ClientError, PATIENCE, RETRY_BACKOFF, text};

/// The most keys in one FindCoordinator request.
const KEYS_PER_REQUEST: usize = 1_000;
/// The first version of FindCoordinator with several keys (KIP-699).
const MANY_KEYS_SINCE: i16 = 4;

/// What a coordinator is responsible for, with Kafka's numbers.
#[derive(Debug, Clone, Copy)]
pub enum KeyType {
    Group = 0,
    Transaction = 1,
}

impl KeyType {
    /// The subject of an error about a key.
    fn subject(self, key: &str) -> String {
        match self {
            KeyType::Group => format!("coordinator of group {key}"),
            KeyType::Transaction => format!("transactional id {key}"),
        }
    }

    fn unavailable(self, key: &str) -> ClientError {
        ClientError::kafka(self.subject(key), ResponseError::CoordinatorNotAvailable.code(), None)
    }
}

/// Whether the coordinator rejected a request without acting on it, and another attempt may succeed.
fn is_not_ready(error: Option<ResponseError>) -> bool {
    use ResponseError::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
    matches!(error, Some(NotCoordinator | CoordinatorLoadInProgress | CoordinatorNotAvailable))
}

async fn retry_for<T, F: Future<Output = Result<T, ClientError>>>(
    limit: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, ClientError> {
    let deadline = Instant::now() + limit;
    loop {
        match attempt().await {
            Err(error) if is_not_ready(error.code()) && Instant::now() < deadline => {}
            result => return result,
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

impl Client {
    /// Repeats `attempt`, which must look the coordinator up each time, while the coordinator is not ready.
    pub async fn retry_while_loading<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        retry_for(self.wait_limit(PATIENCE), attempt).await
    }

    /// The node id of a group's coordinator.
    pub async fn find_coordinator(&self, group: &str) -> Result<i32, ClientError> {
        let found = self.find_coordinators(KeyType::Group, &[group]).await?.pop();
        found.unwrap_or_else(|| Err(KeyType::Group.unavailable(group)))
    }

    /// The node id of each key's coordinator, in the order of the keys.
    pub async fn find_coordinators(
        &self,
        kind: KeyType,
        keys: &[&str],
    ) -> Result<Vec<Result<i32, ClientError>>, ClientError> {
        let mut nodes = Vec::with_capacity(keys.len());
        while nodes.len() < keys.len() {
            let batch = &keys[nodes.len()..keys.len().min(nodes.len() + KEYS_PER_REQUEST)];
            let request = |version| {
                let request = FindCoordinatorRequest::default().with_key_type(kind as i8);
                match version {
                    ..MANY_KEYS_SINCE => request.with_key(text(batch[0])),
                    _ => request.with_coordinator_keys(batch.iter().copied().map(text).collect()),
                }
            };
            let response = self.ask_in_version(request).await?;
            if response.coordinators.is_empty() {
                let message = response.error_message.as_deref();
                let checked = ClientError::check(kind.subject(batch[0]), response.error_code, message);
                nodes.push(checked.map(|()| response.node_id.0));
                continue;
            }
            let by_key: HashMap<_, _> = response.coordinators.iter().map(|it| (it.key.as_str(), it)).collect();
            for &key in batch {
                nodes.push(by_key.get(key).ok_or_else(|| kind.unavailable(key)).and_then(|it| {
                    ClientError::check(kind.subject(key), it.error_code, it.error_message.as_deref())?;
                    Ok(it.node_id.0)
                }));
            }
        }
        Ok(nodes)
    }

    /// Sends an idempotent request to a group's coordinator, and retries while one of the error codes that `codes`
    /// finds in the response means that the coordinator is not ready.
    pub async fn send_to_coordinator<R: Request>(
        &self,
        group: &str,
        request: &R,
        codes: fn(&R::Response) -> Vec<i16>,
    ) -> Result<R::Response, ClientError> {
        self.retry_while_loading(|| async move {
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
