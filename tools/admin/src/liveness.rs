//! Which brokers respond, and whether there is an active controller.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::MetadataRequest;
use tokio::time::Instant;

use crate::quorum;
use crate::survey::{Survey, TIMEOUT};

/// How long to wait for the controller while every broker responds, because an election may be in progress.
pub(crate) const ELECTION: Duration = Duration::from_secs(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// The brokers among these that do not respond, with their errors.
pub async fn silent(client: &Client, ids: &[i32]) -> BTreeMap<i32, ClientError> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new())).with_allow_auto_topic_creation(false);
    let responses = Survey::new(client).send_to_each(ids, &request).await;
    responses.into_iter().filter_map(|(id, response)| Some((id, response.err()?))).collect()
}

/// Retries a request that only the controller can serve. `all_respond` means that no broker is known to be silent.
pub async fn of_controller<T, F: Future<Output = Result<T, ClientError>>>(
    all_respond: bool,
    send: impl Fn() -> F,
) -> Result<T, ClientError> {
    of_controller_within(if all_respond { ELECTION } else { TIMEOUT }, send).await
}

pub(crate) async fn of_controller_within<T, F: Future<Output = Result<T, ClientError>>>(
    after: Duration,
    send: impl Fn() -> F,
) -> Result<T, ClientError> {
    let deadline = Instant::now() + after;
    let mut last = ClientError::Timeout { address: "the controller".to_owned(), api: "any request", after };
    loop {
        match tokio::time::timeout_at(deadline, send()).await {
            Err(_) => return Err(last),
            Ok(Err(error)) if error.is_retriable() => last = error,
            Ok(result) => return result,
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

/// Fails if there is no active controller.
pub async fn controller(client: &Client, all_respond: bool) -> Result<(), ClientError> {
    of_controller(all_respond, || quorum::describe_if_any(client)).await.map(drop)
}

/// The message for a failed request to the controller: there is none, unless it rejected the request.
pub fn no_controller(error: &ClientError) -> String {
    if !error.is_retriable() {
        return format!("information from the controller is unavailable: {error}");
    }
    format!(
        "there is no active controller ({error}): topics, configs and replicas cannot be changed, and no \
         leaders can be elected, until a majority of the voters is available"
    )
}

#[cfg(test)]
mod tests;
