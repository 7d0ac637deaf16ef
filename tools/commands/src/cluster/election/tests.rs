use std::cell::RefCell;

use ResponseError::{NotLeaderOrFollower, RequestTimedOut, VoterNotFound};

use super::*;

/// Removes a voter from a quorum that responds with these errors, and then with success.
async fn remove(errors: impl Iterator<Item = ResponseError>) -> Result<(), Option<ResponseError>> {
    let errors = RefCell::new(errors);
    let send = async || ClientError::check("voter 2", errors.borrow_mut().next().map_or(0, |error| error.code()), None);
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
