//! Who answers, and whether there is a controller: without a majority of the voters there is none, and nothing can be changed.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use jackdaw_protocol::messages::MetadataRequest;
use tokio::time::Instant;

use super::quorum;
use crate::client::{Client, ClientError};

/// Brokers that have not answered by then are called silent.
const WITHIN: Duration = Duration::from_secs(4);
/// While every broker answers, an election may be under way.
const PATIENCE: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(100);

/// The brokers among these that do not answer, and why.
pub(crate) async fn silent(client: &Client, ids: impl IntoIterator<Item = i32>) -> BTreeMap<i32, ClientError> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new())).with_allow_auto_topic_creation(false);
    let ask = async |id| client.broker(id).await?.send(&request).await;
    let ask = |id| {
        let asked = ask(id);
        async move {
            let address = format!("broker {id}");
            let late = ClientError::Timeout { address, api: "Metadata", after: WITHIN };
            let answer = tokio::time::timeout(WITHIN, asked).await.unwrap_or(Err(late));
            answer.err().map(|error| (id, error))
        }
    };
    together(ids.into_iter().map(ask)).await.into_iter().flatten().collect()
}

/// The answer to what only the controller knows. `all_answer`: no broker is known to be silent.
pub(crate) async fn of_controller<T>(
    all_answer: bool,
    ask: impl AsyncFn() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let after = if all_answer { PATIENCE } else { WITHIN };
    let deadline = Instant::now() + after;
    let mut last = ClientError::Timeout { address: "the controller".to_owned(), api: "any request", after };
    loop {
        match tokio::time::timeout_at(deadline, ask()).await {
            Err(_) => return Err(last),
            Ok(Err(error)) if error.is_retriable() => {
                last = error;
                tokio::time::sleep(PAUSE).await;
            }
            Ok(answer) => return answer,
        }
    }
}

/// Whether there is a controller; if not, why.
pub(crate) async fn controller(client: &Client, all_answer: bool) -> Result<(), ClientError> {
    of_controller(all_answer, async || quorum::describe_if_any(client).await).await.map(drop)
}

/// What it means that the controller tells nothing: there is none, unless it has refused to.
pub(crate) fn no_controller(error: &ClientError) -> String {
    if !error.is_retriable() {
        return format!("information from the controller is unavailable: {error}");
    }
    format!(
        "there is no active controller ({error}): topics, configs and replicas cannot be changed, and no \
         leaders can be elected, until a majority of the voters is available"
    )
}

/// Runs all of them at the same time.
async fn together<T>(futures: impl IntoIterator<Item = impl Future<Output = T>>) -> Vec<T> {
    enum Work<F, T> {
        Running(Pin<Box<F>>),
        Done(Option<T>),
    }
    let mut all: Vec<Work<_, T>> = futures.into_iter().map(|future| Work::Running(Box::pin(future))).collect();
    poll_fn(|context| {
        for work in &mut all {
            if let Work::Running(future) = work
                && let Poll::Ready(value) = future.as_mut().poll(context)
            {
                *work = Work::Done(Some(value));
            }
        }
        if all.iter().any(|work| matches!(work, Work::Running(_))) { Poll::Pending } else { Poll::Ready(()) }
    })
    .await;
    let value = |work| if let Work::Done(value) = work { value } else { None };
    all.into_iter().filter_map(value).collect()
}

#[cfg(test)]
mod tests;
