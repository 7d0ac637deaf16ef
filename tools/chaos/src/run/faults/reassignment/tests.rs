use super::*;

#[test]
fn a_reassignment_that_moves_nothing_did_not_bite() {
    assert_eq!(told(3, None).ok().as_deref(), Some("3 reassignments"));
    let missed = told(0, Some("no".to_owned())).err().map(|Missed(why)| why);
    assert_eq!(missed.as_deref(), Some("0 reassignments; last error: no"));
}
