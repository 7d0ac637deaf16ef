//! Retries requests to the metadata quorum while it elects a leader.

use std::time::Duration;

use jackdaw_protocol::messages::ResponseError;
use tokio::time::Instant;

use crate::client::ClientError;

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
mod tests {
    use std::cell::RefCell;

    use ResponseError::{NotLeaderOrFollower, RequestTimedOut, VoterNotFound};

    use super::*;

    /// Removes a voter from a quorum that responds with these errors, and then with success.
    async fn remove(errors: impl Iterator<Item = ResponseError>) -> Result<(), Option<ResponseError>> {
        let errors = RefCell::new(errors);
        let send =
            async || ClientError::check("voter 2", errors.borrow_mut().next().map_or(0, |error| error.code()), None);
        change_voters(VoterNotFound, send).await.map_err(|error| error.code())
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_of_voters_survives_an_election() {
        assert_eq!(remove([NotLeaderOrFollower, RequestTimedOut].into_iter()).await, Ok(()));
        assert_eq!(remove([NotLeaderOrFollower, VoterNotFound].into_iter()).await, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn other_errors_and_an_endless_election_fail_the_change() {
        assert_eq!(remove([VoterNotFound].into_iter()).await, Err(Some(VoterNotFound)));
        assert_eq!(remove([RequestTimedOut].into_iter()).await, Err(Some(RequestTimedOut)));
        assert_eq!(remove(std::iter::repeat(NotLeaderOrFollower)).await, Err(Some(NotLeaderOrFollower)));
    }
}
