use jackdaw_protocol::messages::ResponseError;

use super::*;

#[test]
fn what_is_asked_again_is_added_to_what_was_asked_first() {
    let sums = once(vec![("b", 1), ("a", 2), ("b", 3)], |asked| asked.0, |first, again| first.1 += again.1);
    assert_eq!(sums, [("b", 4), ("a", 2)]);
}

#[test]
fn explanations_end_where_there_is_no_more_room() {
    let mut room = Room::for_messages();
    let failure = Failure::with(ResponseError::InvalidRequest, "x".repeat(limits::MESSAGES_BYTES / 3));
    let told = (0..10).map(|_| room.message(&failure).is_some()).collect::<Vec<_>>();
    assert_eq!(told.iter().filter(|told| **told).count(), 3);
    assert!(told[..3].iter().all(|told| *told));
    assert!(room.message(&Failure::from(ResponseError::InvalidRequest)).is_none());
}
