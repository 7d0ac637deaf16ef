use std::cell::Cell;

use super::*;

/// Fails with each of `errors` in turn, and then returns the number of attempts.
async fn attempts(errors: &[ResponseError]) -> Result<usize, ClientError> {
    let count = Cell::new(0);
    retry_for(PATIENCE, || {
        let error = errors.get(count.replace(count.get() + 1));
        std::future::ready(error.map_or(Ok(count.get()), |error| Err(ClientError::kafka("group", error.code(), None))))
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_moving_or_loading_coordinator_is_retried() {
    assert_eq!(attempts(&[ResponseError::NotCoordinator, ResponseError::CoordinatorLoadInProgress]).await.unwrap(), 3);
}

#[tokio::test(start_paused = true)]
async fn other_errors_and_endless_loading_are_returned() {
    assert!(attempts(&[ResponseError::NonEmptyGroup]).await.is_err());
    let error = attempts(&[ResponseError::CoordinatorLoadInProgress; 1000]).await.unwrap_err();
    assert_eq!(error.code(), Some(ResponseError::CoordinatorLoadInProgress));
}
