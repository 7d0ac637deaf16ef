use super::*;
use crate::run::faults::cluster_changes::numbers;

#[test]
fn records_that_are_damaged_or_gone_are_never_right_and_a_leader_that_moved_is() {
    let read = |bytes: Vec<u8>| values("chaos-0", 0, bytes.into(), &mut Committed::new(&[]));
    let mut bytes = numbers(7..8, 10, None).to_vec();
    assert_eq!(read(bytes.clone()).unwrap(), (vec![(0, 7)], 1));
    *bytes.last_mut().unwrap() ^= 1;
    assert!(loss::is_read_error(&read(bytes).unwrap_err()), "its checksum is wrong");
    let answer = |code: ResponseError| ClientError::check("chaos-0", code.code(), None).unwrap_err();
    assert!(loss::is_read_error(&answer(ResponseError::OffsetOutOfRange)));
    assert!(!loss::is_read_error(&answer(ResponseError::NotLeaderOrFollower)));
}
